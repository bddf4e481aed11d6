//! Access for anonymous readers of public status pages.

use std::sync::Arc;

use tokio::sync::watch;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::uptime::Daily;
use vigilmon_runtime::clock::SharedClock;

pub(crate) use crate::engine::{PublicPage, Standing};

access! {
    /// Reads status pages, and the status and uptime of only the monitors and heartbeats on them.
    pub struct StatusPageAccess;
}

impl StatusPageAccess {
    delegate! {
        pub(crate) fn clock() -> &SharedClock;
        pub(crate) fn changes() -> watch::Receiver<u64>;
    }

    /// Finds a page by ID or slug.
    pub(crate) fn find(&self, reference: &str) -> Option<Arc<PublicPage>> {
        let directory = self.engine().directory().read();
        directory.status_page(reference).cloned()
    }

    /// Finds a page by its custom domain.
    pub(crate) fn find_by_host(&self, host: &str) -> Option<Arc<PublicPage>> {
        let directory = self.engine().directory().read();
        directory.status_page_of_host(host).cloned()
    }

    pub(crate) fn exists(&self, id: StatusPageId) -> bool {
        let directory = self.engine().directory().read();
        directory.status_pages().contains_key(&id)
    }

    /// The status of each entry, or `None` for one that was deleted.
    pub(crate) fn standing(&self, public: &PublicPage) -> Vec<Option<Standing>> {
        self.engine().standing(&public.page.watched())
    }

    /// The daily uptime of each entry, or `None` for one that was deleted.
    pub(crate) fn daily(&self, public: &PublicPage, days: u32) -> Vec<Option<Daily>> {
        self.engine().daily(&public.page.watched(), days)
    }
}
