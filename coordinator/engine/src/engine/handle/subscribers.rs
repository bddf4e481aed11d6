//! Handle methods that add, confirm and remove status page subscribers.

use std::collections::BTreeSet;

use vigilmon_common::account::Email;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::subscriber::{Added, SubscriberChange, Subscribers};
use vigilmon_common::time::Time;

use super::Handle;
use crate::engine::command::{Actor, CommandError};

impl Handle {
    /// Adds a pending address and requests its confirmation email. A request that a limit drops also
    /// succeeds, so that the caller cannot reveal who is subscribed.
    ///
    /// # Errors
    /// The page does not exist.
    pub async fn subscribe(&self, page: StatusPageId, email: Email) -> Result<(), CommandError> {
        // Checked here first, so that a flood of requests never reaches the fleet owner.
        let now = self.context.clock.now();
        let admitted = self.directory.read().subscribers(page).admit(&email, now);
        if let Err(reason) = admitted {
            self.context.metrics.count_dropped_subscription(reason);
            return Ok(());
        }
        self.fleet(move |fleet| Box::pin(async move { fleet.subscribe(page, email).await }))
            .await
    }

    /// Confirms a subscription, if it is pending.
    ///
    /// # Errors
    /// The engine is stopping, or the project was removed.
    pub async fn confirm_subscriber(
        &self,
        page: StatusPageId,
        number: u64,
    ) -> Result<(), CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move {
                // Earlier events get their jobs first, so that the new subscriber does not receive them.
                fleet.review_page(page).await?;
                fleet
                    .update_subscribers(page, |all, now| all.confirm(number, now))
                    .await
            })
        })
        .await
    }

    /// Ends a subscription, if it still exists, without an audit entry.
    ///
    /// # Errors
    /// The engine is stopping, or the project was removed.
    pub async fn drop_subscriber(
        &self,
        page: StatusPageId,
        number: u64,
    ) -> Result<(), CommandError> {
        self.update_subscribers(page, move |all, _| all.remove(number))
            .await
    }

    async fn update_subscribers(
        &self,
        page: StatusPageId,
        command: impl FnOnce(&Subscribers, Time) -> Vec<SubscriberChange> + Send + 'static,
    ) -> Result<(), CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.update_subscribers(page, command).await })
        })
        .await
    }
}

fleet_commands! {
    /// Adds confirmed addresses on behalf of an editor.
    ///
    /// # Errors
    /// The page does not exist, has subscriptions enabled, or would have too many subscribers.
    pub fn add_subscribers(by: Actor, reference: &str, emails: BTreeSet<Email>) -> Added
        = add_subscribers(&by, &reference, &emails), cloning reference;

    /// Removes an address on behalf of an editor.
    ///
    /// # Errors
    /// The page does not exist, or the address is not subscribed to it.
    pub fn remove_subscriber(by: Actor, reference: &str, email: Email) -> ()
        = remove_subscriber(&by, &reference, &email), cloning reference;
}
