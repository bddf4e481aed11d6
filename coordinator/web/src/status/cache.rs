//! Caches the rendered documents of each status page, because an outage causes a traffic spike.
//!
//! A page is rendered again when its content changes, and after a minute for time-dependent values.
//! The engine's change counter grows with each batch of results, so it only triggers revalidation
//! ([`PublicPages::refresh`]). It does not grow when a maintenance window starts or ends, so a
//! rendered page also expires at that time.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_api::texts::Texts;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::name::composed;
use vigilmon_common::status_page::EntryStatus;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;

use super::document::Document;
use super::kuma::{self, Endpoint};
use super::page::Content;
use super::request::Mount;
use super::view::View;
use super::workers::Workers;
use super::{PublicPages, badge, feed, page};

/// How stale time-dependent values, such as today's uptime, may be.
const MAX_AGE: Duration = Duration::from_secs(60);
/// A page's notices are evicted when it has this many cached documents.
const DOCUMENTS_MAX: usize = 200;

pub(super) struct Cache {
    rendered: Mutex<HashMap<StatusPageId, Arc<Rendered>>>,
    workers: Workers,
    /// Distinguishes the marks of this process from those of others.
    boot: u64,
    marks: AtomicU64,
}

/// A snapshot of a page, with lazily rendered documents.
pub(super) struct Rendered {
    one: Arc<PublicPage>,
    statuses: Vec<Option<EntryStatus>>,
    pub(super) mark: String,
    view: View,
    /// The monotonic time of the snapshot.
    at: Duration,
    /// The next start or end of a maintenance window.
    pub(super) expires_at: Option<Time>,
    /// Reveals a window that was created and ended since then, which only the feed and uptime show.
    maintenance_version: u64,
    /// The engine's change counter at the last revalidation.
    seen: AtomicU64,
    documents: Mutex<HashMap<DocumentKey, Arc<Document>>>,
}

/// Identifies a cached document of a page.
#[derive(Clone, Copy, Eq, Hash, PartialEq)]
pub(super) enum DocumentKey {
    Page(Mount),
    History(Mount),
    /// The notice that has this number, or a post with it.
    Notice(Mount, u64),
    Summary,
    Feed,
    Kuma(Endpoint),
}

impl Cache {
    pub(super) fn new() -> Self {
        Self {
            rendered: Mutex::default(),
            workers: Workers::new(),
            boot: random::number(),
            marks: AtomicU64::new(0),
        }
    }
}

impl PublicPages {
    /// The page's snapshot, rebuilt if it is stale.
    pub(super) async fn current(&self, public: &Arc<PublicPage>) -> Arc<Rendered> {
        self.read(public, Some, |_, rendered| rendered).await
    }

    /// A document of the page's current snapshot, or `None` if there is no such document.
    pub(super) async fn document(
        &self,
        public: &Arc<PublicPage>,
        key: DocumentKey,
    ) -> Option<Arc<Document>> {
        let cached = move |rendered: Arc<Rendered>| rendered.cached(key).map(Some);
        let render =
            move |pages: &Self, rendered: Arc<Rendered>| rendered.render(key, &pages.0.public_url);
        self.read(public, cached, render).await
    }

    /// Returns the result of `cached` for a current snapshot. Without a snapshot or a result, runs
    /// `render` on a blocking thread.
    async fn read<T: Send + 'static>(
        &self,
        public: &Arc<PublicPage>,
        cached: impl Fn(Arc<Rendered>) -> Option<T>,
        render: impl FnOnce(&Self, Arc<Rendered>) -> T + Send + 'static,
    ) -> T {
        // Read before the wait. During an outage, each waiting visitor would otherwise rebuild the page.
        let change = *self.0.access.changes(public).borrow();
        let cached = move || cached(self.validated_since(public, change)?);
        let (pages, own) = (self.clone(), Arc::clone(public));
        let work = move || {
            let current = pages.validated_since(&own, change);
            render(&pages, current.unwrap_or_else(|| pages.refresh(&own)))
        };
        let workers = &self.0.cache.workers;
        workers.cached_or_run(public.page.id, cached, work).await
    }

    /// The unexpired snapshot of exactly this version of the page. That of a newer version may need
    /// a password, and that of an older one may show a removed entry.
    fn last(&self, public: &Arc<PublicPage>) -> Option<Arc<Rendered>> {
        let last = self.0.cache.rendered.lock().get(&public.page.id).cloned()?;
        let now = self.0.access.clock().now();
        let is_valid = Arc::ptr_eq(&last.one, public) && last.expires_at.is_none_or(|at| now < at);
        is_valid.then_some(last)
    }

    fn is_fresh(&self, last: &Rendered) -> bool {
        let access = &self.0.access;
        access.clock().monotonic().saturating_sub(last.at) < MAX_AGE
            && last.maintenance_version == access.maintenance_version(&last.one)
    }

    /// The snapshot, if it is fresh and reflects this value of the engine's change counter.
    fn validated_since(&self, public: &Arc<PublicPage>, change: u64) -> Option<Arc<Rendered>> {
        self.last(public)
            .filter(|last| self.is_fresh(last) && last.seen.load(Ordering::Relaxed) >= change)
    }

    /// Revalidates or rebuilds the snapshot. It blocks, and requires the page's lock.
    fn refresh(&self, public: &Arc<PublicPage>) -> Arc<Rendered> {
        let inner = &self.0;
        let change = *inner.access.changes(public).borrow();
        let now = inner.access.clock().monotonic();
        let wall_time = inner.access.clock().now();
        let maintenance_version = inner.access.maintenance_version(public);
        let last = self.last(public);
        // The windows are read first, so that the expiry is never later than a change of a status.
        let windows = inner.access.windows(public);
        let statuses = inner.access.entry_statuses(public);
        let last = last.filter(|last| last.statuses == statuses && last.view.windows == windows);
        if let Some(last) = last.as_ref().filter(|last| self.is_fresh(last)) {
            last.seen.store(change, Ordering::Relaxed);
            return Arc::clone(last);
        }
        let boundaries = windows.iter().flat_map(|it| [it.starts_at, it.ends_at]);
        let expires_at = boundaries.filter(|at| *at > wall_time).min();
        let view = View::of(public, &statuses, windows, &inner.access);
        let last = last.filter(|last| last.view.completed_windows == view.completed_windows);
        let mark = match last {
            Some(last) => last.mark.clone(),
            None => {
                let number = inner.cache.marks.fetch_add(1, Ordering::Relaxed);
                format!("{:x}-{number}", inner.cache.boot)
            }
        };
        let rendered = Arc::new(Rendered {
            view,
            expires_at,
            maintenance_version,
            one: Arc::clone(public),
            statuses,
            mark,
            at: now,
            seen: AtomicU64::new(change),
            documents: Mutex::default(),
        });
        // `exists` can wait for a directory, so it runs without the lock that all pages share.
        let all = &inner.cache.rendered;
        let ids = Vec::from_iter(all.lock().keys().copied());
        for id in ids.into_iter().filter(|id| !inner.access.is_public(*id)) {
            all.lock().remove(&id);
        }
        all.lock().insert(public.page.id, Arc::clone(&rendered));
        rendered
    }
}

impl Rendered {
    fn cached(&self, key: DocumentKey) -> Option<Arc<Document>> {
        self.documents.lock().get(&key).cloned()
    }

    /// Renders a document, unless it is cached. It blocks, and requires the page's lock.
    fn render(&self, key: DocumentKey, public_url: &str) -> Option<Arc<Document>> {
        if let Some(document) = self.cached(key) {
            return Some(document);
        }
        let (one, view, mark) = (&self.one, &self.view, &self.mark);
        let document: Arc<Document> = match key {
            DocumentKey::Page(mount) => page::page(one, view, mount, mark, Content::Status)?.into(),
            DocumentKey::History(mount) => {
                page::page(one, view, mount, mark, Content::History)?.into()
            }
            DocumentKey::Notice(mount, number) => {
                let notice = view.details.notice(&one.posts, number)?;
                // The posts of a notice share its document.
                let shared = DocumentKey::Notice(mount, notice.number);
                let html = || page::page(one, view, mount, mark, Content::Notice(&notice));
                let document = self.cached(shared).or_else(|| html().map(Arc::new))?;
                self.store(shared, document)
            }
            DocumentKey::Summary => feed::summary(one, view)?.into(),
            DocumentKey::Feed => feed::feed(one, view, &one.page.url(public_url))?.into(),
            DocumentKey::Kuma(Endpoint::Page) => kuma::page(one, view).into(),
            DocumentKey::Kuma(Endpoint::Heartbeats) => kuma::heartbeats(view).into(),
        };
        Some(self.store(key, document))
    }

    fn store(&self, key: DocumentKey, document: Arc<Document>) -> Arc<Document> {
        let mut all = self.documents.lock();
        if all.len() >= DOCUMENTS_MAX {
            all.retain(|key, _| !matches!(key, DocumentKey::Notice(..)));
        }
        all.insert(key, Arc::clone(&document));
        document
    }

    /// The badge of the first entry with this percent-encoded name, in `group` if one is specified. It
    /// shows the state, or the uptime over `days`.
    pub(super) fn badge(
        &self,
        name: &str,
        group: Option<&str>,
        days: Option<usize>,
    ) -> Option<Document> {
        let name = percent_decode_str(name).decode_utf8().ok()?;
        let name = composed(name.trim());
        let group = group.map(|group| composed(group.trim()));
        let entry = self.view.entries.iter().find(|entry| {
            entry.name == name && group.as_ref().is_none_or(|group| entry.group == *group)
        })?;
        let uptime = days.map(|days| entry.uptime.daily.uptime(days));
        badge::badge(entry, Texts::of(self.one.page.language), uptime)
    }
}
