//! The subscribers of each status page. They are kept apart from the pages, which are cloned on every
//! change.

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::subscriber::{SubscriberChange, Subscribers};
use vigilmon_store::Change;

use super::Directory;

impl Directory {
    /// The subscribers of a page. A page that does not exist has none.
    #[must_use]
    pub fn subscribers(&self, page: StatusPageId) -> &Subscribers {
        static NONE: Subscribers = Subscribers::new();
        self.subscribers.get(&page).unwrap_or(&NONE)
    }

    /// The changes that delete all subscriber records of a page.
    pub(crate) fn subscriber_deletions(&self, page: StatusPageId) -> impl Iterator<Item = Change> {
        let changes = self.subscribers(page).clear();
        changes.map(move |change| Change::Subscriber(page, change))
    }

    pub(crate) fn change_subscribers(
        &mut self,
        page: StatusPageId,
        changes: Vec<SubscriberChange>,
    ) {
        let subscribers = self.subscribers.entry(page).or_default();
        for change in changes {
            subscribers.apply(change);
        }
    }
}
