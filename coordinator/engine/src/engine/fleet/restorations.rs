//! Commits what a restored object needs in addition to its definition: its decision state, its past
//! maintenance, and a status page's posts and subscribers.

use std::sync::Arc;

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::maintenance::{LogChange, Target};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::status_page::StatusPage;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::{decide, heartbeat};
use vigilmon_store::Change;
use vigilmon_store::undo::{ObjectKind, Removed, Version};

use super::{Changes, ProjectFleet};
use crate::engine::configuration::{Plan, PlanExtras, Save};
use crate::engine::directory::{Directory, PublicPage};

/// The restorations of a plan.
pub(super) struct Restorations<'a> {
    pub(super) extras: &'a PlanExtras,
    /// The sequence number of the store's newest ping.
    pub(super) last_ping: u64,
}

impl Restorations<'_> {
    pub(super) fn monitor_state(&self, monitor: &CompactMonitor) -> Option<Box<decide::Durable>> {
        let removed = self
            .extras
            .restored(ObjectKind::Monitor, monitor.spec.name.as_str())?;
        Some(Box::new(removed.state.monitor(monitor.id)))
    }

    pub(super) fn heartbeat_state(&self, heartbeat: &Heartbeat) -> Option<Box<heartbeat::Durable>> {
        let removed = self
            .extras
            .restored(ObjectKind::Heartbeat, heartbeat.spec.name.as_str())?;
        Some(Box::new(removed.state.heartbeat(
            heartbeat.id,
            self.last_ping,
            heartbeat.updated_at,
        )))
    }

    fn page(&self, page: &StatusPage) -> Option<&Removed> {
        self.extras
            .restored(ObjectKind::StatusPage, page.slug.as_str())
    }

    /// Gives the restored pages their post numbers and titles. Subscribers are then not sent the old
    /// posts, because mailings start after the newest number.
    pub(super) fn keep_posts(&self, plan: &mut Plan) {
        for Save { after: page, .. } in &mut plan.status_pages {
            let Some(Version::StatusPage(former, stored)) = self.page(page).map(|it| &it.version)
            else {
                continue;
            };
            page.last_post_number = former.last_post_number;
            let new = Save {
                before: None,
                after: PageDetails::default(),
            };
            let details = &mut plan.page_details.entry(page.id).or_insert(new).after;
            details.posts.clone_from(&stored.posts);
            details.regroup(former, page);
        }
    }

    pub(super) fn changes<'a>(&'a self, plan: &'a Plan) -> Changes<'a> {
        let monitors = plan.monitors.iter().filter_map(|save| {
            Some(Change::PutDurable(
                save.after.id,
                self.monitor_state(&save.after)?,
            ))
        });
        let heartbeats = plan.heartbeats.iter().filter_map(|save| {
            Some(Change::PutHeartbeatDurable(
                save.after.id,
                self.heartbeat_state(&save.after)?,
            ))
        });
        let pages = plan
            .status_pages
            .iter()
            .filter_map(|save| Some((save.after.id, self.page(&save.after)?)));
        let pages = pages.flat_map(|(id, removed)| {
            let posts = removed
                .posts
                .iter()
                .map(move |it| Change::PutPost(id, Box::new(it.clone())));
            posts.chain(
                removed
                    .subscribers
                    .iter()
                    .map(move |it| Change::Subscriber(id, it.clone())),
            )
        });
        Box::new(monitors.chain(heartbeats).chain(pages))
    }

    /// Adds the posts and subscribers, before the plan's pages replace these.
    pub(super) fn apply(&self, plan: &Plan, directory: &mut Directory) {
        for Save { after: page, .. } in &plan.status_pages {
            if let Some(removed) = self.page(page) {
                let (id, page, posts) = (page.id, page.clone(), removed.posts.clone());
                directory.put_public_page(PublicPage { page, posts });
                directory.change_subscribers(id, removed.subscribers.clone());
            }
        }
    }
}

impl ProjectFleet<'_> {
    /// Whether the records that a plan restores are still the current ones. The etag does not cover them.
    pub(super) fn has_records(&self, extras: &PlanExtras) -> bool {
        let (directory, now) = (self.directory.read(), self.context.clock.now());
        extras.restorations().all(|it| {
            let current = directory.removals().get(&it.record.id, now);
            current.is_some_and(|current| Arc::ptr_eq(current, &it.record))
        })
    }

    /// Keeps the past maintenance of the objects that return with other labels.
    pub(super) fn restored_identities(&self, plan: &Plan, extras: &PlanExtras) -> Vec<LogChange> {
        let monitors = plan
            .monitors
            .iter()
            .map(|save| (ObjectKind::Monitor, Target::from(&*save.after)));
        let heartbeats = plan
            .heartbeats
            .iter()
            .map(|save| (ObjectKind::Heartbeat, Target::from(&*save.after)));
        let (log, mut elapsed) = (self.project.maintenance.read(), None);
        let changed = |(kind, new): (ObjectKind, Target<'_>)| {
            let former = match &extras.restored(kind, new.identity.name.as_str())?.version {
                Version::Monitor(it) => Target::from(&**it),
                Version::Heartbeat(it) => Target::from(&**it),
                _ => return None,
            };
            let former = Some(former).filter(|it| it.identity != new.identity)?;
            let elapsed = elapsed.get_or_insert_with(|| log.at(self.context.clock.now()));
            elapsed.identity_changed(former, new.identity)
        };
        monitors.chain(heartbeats).filter_map(changed).collect()
    }
}
