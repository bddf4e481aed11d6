//! Handle methods that manage status pages and read the data that they show.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::maintenance::{LISTED_AHEAD, PublicWindow};
use vigilmon_common::status_page::notice::PostDraft;
use vigilmon_common::status_page::{EntryStatus, Post, PostStatus, StatusPage, StatusPageDraft};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::ComponentUptime;

use super::Handle;
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::engine::directory::PublicPage;

/// The number of members at which a read of uptime releases its locks, for which writers wait.
const MEMBERS_PER_READ: usize = 20;
/// A read-write lock only wakes a waiting writer. Without a pause, the next read would overtake it.
const PAUSE_BETWEEN_READS: Duration = Duration::from_millis(1);

impl Handle {
    /// The status that pages show for each monitor and heartbeat, or `None` for one that was deleted.
    /// A flapping monitor is degraded while it is up, and inactive entries differ from unknown ones.
    #[must_use]
    pub fn entry_statuses(&self, ids: &[MonitorId]) -> Vec<Option<EntryStatus>> {
        self.project.entry_statuses(ids, self.context.clock.now())
    }

    /// Whether any of these is down now, even during maintenance.
    #[must_use]
    pub fn is_any_down(&self, ids: &[MonitorId]) -> bool {
        self.project.is_any_down(ids)
    }

    /// A counter that is incremented whenever a maintenance window of the project changes.
    #[must_use]
    pub fn maintenance_version(&self) -> u64 {
        self.project.maintenance.version()
    }

    /// The maintenance windows that a page lists: those in progress, and those of the next 7 days.
    #[must_use]
    pub fn public_windows(&self, page: &StatusPage) -> Vec<PublicWindow> {
        let now = self.context.clock.now();
        self.project.public_windows(page, now, LISTED_AHEAD)
    }

    /// The maintenance windows of a page that ended in the last `period`.
    #[must_use]
    pub fn completed_windows(&self, page: &StatusPage, period: Duration) -> Vec<PublicWindow> {
        let now = self.context.clock.now();
        self.project.completed_windows(page, now - period, now)
    }

    /// The uptime of each of a page's components on each of the last `days` UTC days. `None` for a
    /// component whose members were all removed. Call it on a blocking thread.
    #[must_use]
    pub fn component_uptime(&self, page: &StatusPage, days: u32) -> Vec<Option<ComponentUptime>> {
        self.combined_uptime(page.components().into_iter().map(|it| it.members), days)
    }

    /// Like [`Self::component_uptime`], given the members of each component.
    pub(crate) fn combined_uptime(
        &self,
        components: impl IntoIterator<Item = impl IntoIterator<Item = MonitorId>>,
        days: u32,
    ) -> Vec<Option<ComponentUptime>> {
        let member = |id: MonitorId| {
            let created = self.directory.read().watched_since(id)?;
            Some((id, created, self.evaluability(id)))
        };
        let all: Vec<Vec<_>> = components
            .into_iter()
            .map(|members| members.into_iter().filter_map(member).collect())
            .collect();
        let now = self.context.clock.now();
        let mut uptimes = Vec::with_capacity(all.len());
        while uptimes.len() < all.len() {
            if !uptimes.is_empty() {
                std::thread::sleep(PAUSE_BETWEEN_READS);
            }
            // An outage is numbered and measured from its start, which can precede the first day.
            self.read_uptime(Time::EPOCH, now, |log| {
                let mut members = 0;
                for component in &all[uptimes.len()..] {
                    uptimes.push(log.of_component(component, days));
                    members += component.len();
                    if members >= MEMBERS_PER_READ {
                        break;
                    }
                }
            });
        }
        uptimes
    }

    /// A status page by ID or slug.
    ///
    /// # Errors
    /// The page does not exist.
    pub fn status_page(&self, reference: &str) -> Result<Arc<PublicPage>, CommandError> {
        let found = self.directory.read().status_page(reference).cloned();
        found.ok_or_else(|| not_found(Object::StatusPage, reference))
    }
}

fleet_commands! {
    /// Creates a status page, or replaces the one whose ID and optional etag are in `replaces`.
    ///
    /// # Errors
    /// The draft is invalid, its slug or custom domain is taken, or the etag is stale.
    pub fn save_status_page(
        by: Actor, draft: StatusPageDraft, replaces: Option<(StatusPageId, Option<u64>)>
    ) -> StatusPage = save_status_page(&by, draft, replaces);

    /// Removes a status page with its posts.
    ///
    /// # Errors
    /// The page does not exist, or `etag` is set and stale.
    pub fn remove_status_page(by: Actor, reference: &str, etag: Option<u64>) -> ()
        = remove_status_page(&by, &reference, etag), cloning reference;

    /// Publishes a post in the notice with the draft's title.
    ///
    /// # Errors
    /// The page does not exist, or the draft is rejected.
    pub fn publish_post(by: Actor, reference: &str, status: PostStatus, draft: PostDraft) -> Post
        = post(&by, &reference, status, draft), cloning reference;

    /// Replaces the title of a post's notice, the post's text, or both.
    ///
    /// # Errors
    /// There is no such page or post, or the title or text is rejected.
    pub fn update_post(by: Actor, reference: &str, number: u64, title: Option<String>, text: Option<String>) -> Post
        = update_post(&by, &reference, number, title.as_deref(), text.as_deref()), cloning reference;

    /// Deletes a post.
    ///
    /// # Errors
    /// There is no such page or post.
    pub fn remove_post(by: Actor, reference: &str, number: u64) -> ()
        = remove_post(&by, &reference, number), cloning reference;
}
