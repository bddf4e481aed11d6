//! Indexes status pages by ID, slug and custom domain. Pages omit removed monitors and heartbeats.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::name::Name;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::{Post, StatusPage};
use vigilmon_common::time::Time;
use vigilmon_store::State;

use super::{Directory, Key};

/// A status page with its posts.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PublicPage {
    pub page: StatusPage,
    /// Oldest first.
    pub posts: Vec<Post>,
}

#[derive(Debug, Default)]
pub(super) struct StatusPages {
    pages: BTreeMap<StatusPageId, Arc<PublicPage>>,
    details: HashMap<StatusPageId, Arc<PageDetails>>,
    /// Pages with a custom domain. Consulted on every request.
    by_host: HashMap<String, StatusPageId>,
}

impl StatusPages {
    fn put(&mut self, one: PublicPage) {
        let id = one.page.id;
        self.by_host.retain(|_, page_id| *page_id != id);
        let host = one.page.host.clone();
        self.by_host.extend(host.map(|host| (host, id)));
        self.pages.insert(id, Arc::new(one));
    }
}

impl Directory {
    pub(super) fn load_status_page(&mut self, page: &StatusPage, state: &State) {
        let mut page = page.clone();
        page.remove_deleted(|id| self.watched_name(*id).is_none());
        if let Some(subscribers) = state.subscribers.get(&page.id) {
            self.subscribers.insert(page.id, subscribers.clone());
        }
        let posts = state.posts.range((page.id, 0)..=(page.id, u64::MAX));
        let posts = posts.map(|(_, post)| post.clone()).collect();
        self.put_public_page(PublicPage { page, posts });
    }

    /// The name of a monitor or heartbeat.
    #[must_use]
    pub fn watched_name(&self, id: MonitorId) -> Option<Name> {
        let monitor = self.monitor_by_id(id).map(|one| &one.spec.name);
        let heartbeat = || self.heartbeat_by_id(id).map(|one| &one.spec.name);
        monitor.or_else(heartbeat).cloned()
    }

    /// The creation time of a monitor or heartbeat.
    #[must_use]
    pub fn watched_since(&self, id: MonitorId) -> Option<Time> {
        let monitor = self.monitor_by_id(id).map(|one| one.created_at);
        monitor.or_else(|| Some(self.heartbeat_by_id(id)?.created_at))
    }

    /// Finds a monitor or heartbeat by name or ID.
    #[must_use]
    pub fn find_watched(&self, reference: &str) -> Option<(MonitorId, Name)> {
        let monitor = self.monitor(reference);
        let monitor = monitor.map(|one| (one.id, one.spec.name.clone()));
        let heartbeat = || {
            let one = self.heartbeat(reference)?;
            Some((one.id, one.spec.name.clone()))
        };
        monitor.or_else(heartbeat)
    }

    /// A status page by ID or slug.
    #[must_use]
    pub fn status_page(&self, reference: &str) -> Option<&Arc<PublicPage>> {
        let by_id = reference
            .parse()
            .ok()
            .and_then(|id| self.status_pages.pages.get(&id));
        let named = |one: &&Arc<PublicPage>| one.page.slug.as_str() == reference;
        by_id.or_else(|| self.status_pages.pages.values().find(named))
    }

    /// The status page of a custom domain, ignoring case and a trailing dot.
    #[must_use]
    pub fn status_page_of_host(&self, host: &str) -> Option<&Arc<PublicPage>> {
        let by_host = &self.status_pages.by_host;
        if by_host.is_empty() {
            return None;
        }
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let id = by_host.get(&host)?;
        self.status_pages.pages.get(id)
    }

    #[must_use]
    pub const fn status_pages(&self) -> &BTreeMap<StatusPageId, Arc<PublicPage>> {
        &self.status_pages.pages
    }

    /// The website and footer of a page, and the details of its posts.
    #[must_use]
    pub fn page_details(&self, id: StatusPageId) -> Arc<PageDetails> {
        let details = self.status_pages.details.get(&id);
        details.cloned().unwrap_or_default()
    }

    /// After the start, also put the page under the same lock, because caches compare its address.
    pub(crate) fn put_page_details(&mut self, id: StatusPageId, details: PageDetails) {
        self.status_pages.details.insert(id, Arc::new(details));
    }

    /// Inserts or replaces a page, keeping its posts.
    pub(crate) fn put_status_page(&mut self, page: StatusPage) {
        let former = self.status_pages.pages.get(&page.id);
        let posts = former.map(|one| one.posts.clone()).unwrap_or_default();
        self.put_public_page(PublicPage { page, posts });
    }

    pub(crate) fn put_public_page(&mut self, one: PublicPage) {
        let keys = keys(&one.page);
        self.remove_page_keys(one.page.id, &keys);
        keys.into_iter().for_each(|key| self.entries.add(key));
        self.status_pages.put(one);
    }

    /// Removes a page's keys from the index. `apply` may already have moved a key to another page.
    fn remove_page_keys(&self, id: StatusPageId, except: &[Key]) {
        let Some(former) = self.status_pages.pages.get(&id) else {
            return;
        };
        let has_moved = |key: &Key| match key {
            Key::Host(host) => self.status_pages.by_host.get(host) != Some(&id),
            _ => false,
        };
        for key in keys(&former.page) {
            if !except.contains(&key) && !has_moved(&key) {
                self.entries.remove(&key);
            }
        }
    }

    pub(crate) fn remove_status_page(&mut self, id: StatusPageId) {
        self.remove_page_keys(id, &[]);
        self.status_pages.pages.remove(&id);
        self.status_pages.details.remove(&id);
        self.subscribers.remove(&id);
        self.status_pages
            .by_host
            .retain(|_, page_id| *page_id != id);
    }
}

fn keys(page: &StatusPage) -> Vec<Key> {
    let mut keys = vec![Key::StatusPage(page.id), Key::Slug(page.slug.to_string())];
    keys.extend(page.host.as_deref().map(Key::host));
    keys
}
