//! Access for anonymous readers of public status pages.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use vigilmon_common::account::Email;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::maintenance::PublicWindow;
use vigilmon_common::status_page::EntryStatus;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::response_times::ResponseTimes;
use vigilmon_common::status_page::subscriber::{LinkPurpose, LinkToken, SubscriberState};
use vigilmon_common::uptime::ComponentUptime;
use vigilmon_engine::engine::{CommandError, Handle, Key};
use vigilmon_runtime::clock::SharedClock;
use vigilmon_store::secret::SecretKey;

use super::page_password::PagePasswordAccess;
pub use vigilmon_engine::engine::PublicPage;

access! {
    /// Reads status pages, and the status and uptime of only the monitors and heartbeats on them.
    pub struct StatusPageAccess;
}

impl StatusPageAccess {
    delegate! {
        pub fn clock() -> &SharedClock;
    }

    /// The access for the password check of private pages. Each call starts with new rate limits.
    pub fn new_password_access(
        &self,
        key: SecretKey,
        http_connections: Option<usize>,
    ) -> PagePasswordAccess {
        PagePasswordAccess::new(self.engine().clone(), key, http_connections)
    }

    /// Finds a page by ID or slug, in any project that is not suspended.
    pub fn find(&self, reference: &str) -> Option<Arc<PublicPage>> {
        let by_id = reference.parse().ok().map(Key::StatusPage);
        let mut keys = by_id.into_iter().chain([Key::Slug(reference.to_owned())]);
        keys.find_map(|key| self.active_owner_of(&key)?.status_page(reference).ok())
    }

    /// Finds a page of any project by its custom domain. Serve it only if it [is public](Self::is_public).
    pub fn find_by_host(&self, host: &str) -> Option<Arc<PublicPage>> {
        let engine = self.engine().in_owner_of(&Key::host(host));
        let directory = engine.directory().read();
        directory.status_page_of_host(host).cloned()
    }

    /// Whether the page exists, and its project is not suspended.
    pub fn is_public(&self, id: StatusPageId) -> bool {
        let engine = self.active_owner_of(&Key::StatusPage(id));
        engine.is_some_and(|it| it.directory().read().status_pages().contains_key(&id))
    }

    /// The page's website and footer, and the details of its posts.
    pub fn details(&self, public: &PublicPage) -> Arc<PageDetails> {
        let engine = self.project_of(public);
        let directory = engine.directory().read();
        directory.page_details(public.page.id)
    }

    /// A counter that is incremented whenever the page may have changed.
    pub fn changes(&self, public: &PublicPage) -> watch::Receiver<u64> {
        self.project_of(public).changes()
    }

    /// The status of each entry, or `None` for one that was deleted.
    pub fn entry_statuses(&self, public: &PublicPage) -> Vec<Option<EntryStatus>> {
        self.project_of(public)
            .entry_statuses(&public.page.watched())
    }

    /// A counter that is incremented whenever a maintenance window of the project changes.
    pub fn maintenance_version(&self, public: &PublicPage) -> u64 {
        self.project_of(public).maintenance_version()
    }

    /// The maintenance windows that are in progress or start in the next 7 days.
    pub fn windows(&self, public: &PublicPage) -> Vec<PublicWindow> {
        self.project_of(public).public_windows(&public.page)
    }

    /// The maintenance windows that ended in the last `period`.
    pub fn completed_windows(&self, public: &PublicPage, period: Duration) -> Vec<PublicWindow> {
        self.project_of(public)
            .completed_windows(&public.page, period)
    }

    /// The uptime of each component, or `None` for one that was deleted.
    pub fn uptime(&self, public: &PublicPage, days: u32) -> Vec<Option<ComponentUptime>> {
        self.project_of(public).component_uptime(&public.page, days)
    }

    /// The response times of each entry. All are empty unless the page shows them.
    pub fn response_times(&self, public: &PublicPage) -> Vec<ResponseTimes> {
        self.project_of(public).response_times(&public.page)
    }

    /// Requests a confirmation email. The result does not depend on the address.
    pub async fn subscribe(&self, public: &PublicPage, email: Email) -> Result<(), CommandError> {
        self.project_of(public)
            .subscribe(public.page.id, email)
            .await
    }

    /// The state of the subscription that a link was issued for, or `None` if it has ended.
    pub fn subscription_state(
        &self,
        public: &PublicPage,
        token: &LinkToken,
    ) -> Option<SubscriberState> {
        self.subscription(public, token).map(|(_, state)| state)
    }

    /// Confirms or ends the subscription that a link was issued for, if it still exists.
    pub async fn use_link(
        &self,
        public: &PublicPage,
        purpose: LinkPurpose,
        token: &LinkToken,
    ) -> Result<(), CommandError> {
        let (engine, page) = (self.project_of(public), public.page.id);
        match (purpose, self.subscription(public, token)) {
            (LinkPurpose::Confirm, Some((number, SubscriberState::Pending))) => {
                engine.confirm_subscriber(page, number).await
            }
            (LinkPurpose::Unsubscribe, Some((number, _))) => {
                engine.drop_subscriber(page, number).await
            }
            (LinkPurpose::Confirm, Some((_, SubscriberState::Confirmed))) | (_, None) => Ok(()),
        }
    }

    fn subscription(
        &self,
        public: &PublicPage,
        token: &LinkToken,
    ) -> Option<(u64, SubscriberState)> {
        let engine = self.project_of(public);
        let directory = engine.directory().read();
        let subscribers = directory.subscribers(public.page.id);
        let subscriber = subscribers.find_by_link(token, self.clock().now())?;
        Some((subscriber.number, subscriber.state))
    }

    fn active_owner_of(&self, key: &Key) -> Option<Handle> {
        Some(self.engine().in_owner_of(key)).filter(|it| it.project().suspension.is_none())
    }

    fn project_of(&self, public: &PublicPage) -> Handle {
        self.engine().in_project_of(public.page.project)
    }
}
