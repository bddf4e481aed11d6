//! Commits changes of status page subscribers. [`vigilmon_common::status_page::subscriber`] decides
//! what they contain.
//!
//! Only a removal by an editor is audited. Visitors are anonymous, and could flood the audit log.

use vigilmon_common::account::Email;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::subscriber::{SubscriberChange, Subscribers};
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::command::{Actor, Object, not_found};

impl Fleet {
    /// Deletes the expired pending addresses of all pages.
    pub(super) async fn prune_subscribers(&mut self) -> Result<(), Failure> {
        for project in self.context.projects.all() {
            let pages = Vec::from_iter(project.directory.read().status_pages().keys().copied());
            let fleet = self.in_project(project);
            for page in pages {
                fleet.update_subscribers(page, Subscribers::prune).await?;
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    /// Stores a request for a confirmation email, unless a limit drops it.
    pub(crate) async fn subscribe(&self, page: StatusPageId, email: Email) -> Result<(), Failure> {
        self.find_status_page(&page.to_string())?;
        let now = self.context.clock.now();
        let decided = {
            let directory = self.directory.read();
            let subscribers = directory.subscribers(page);
            subscribers.subscribe(email, random::bytes(), now)
        };
        match decided {
            Ok(changes) => self.commit_subscribers(page, changes, None).await?,
            Err(reason) => self.context.metrics.count_dropped_subscription(reason),
        }
        Ok(())
    }

    /// Runs a command on a page's subscribers and commits its changes.
    pub(crate) async fn update_subscribers(
        &self,
        page: StatusPageId,
        command: impl FnOnce(&Subscribers, Time) -> Vec<SubscriberChange>,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let changes = command(self.directory.read().subscribers(page), now);
        self.commit_subscribers(page, changes, None).await
    }

    /// Removes an address on behalf of an editor. The audit entry does not contain the address,
    /// because the entry would outlive it.
    pub(crate) async fn remove_subscriber(
        &self,
        by: &Actor,
        reference: &str,
        email: &Email,
    ) -> Result<(), Failure> {
        let public = self.find_status_page(reference)?;
        let page = &public.page;
        let number = {
            let directory = self.directory.read();
            let subscriber = directory.subscribers(page.id).find(email);
            subscriber.map(|it| it.number)
        };
        let number = number.ok_or_else(|| not_found(Object::Subscriber, email.as_str()))?;
        let entry = self.page_audit_entry(by, "status_page.remove_subscriber", page);
        let changes = vec![SubscriberChange::Remove(number)];
        self.commit_subscribers(page.id, changes, Some(entry)).await
    }

    async fn commit_subscribers(
        &self,
        page: StatusPageId,
        changes: Vec<SubscriberChange>,
        audit_entry: Option<Change>,
    ) -> Result<(), Failure> {
        if changes.is_empty() {
            return Ok(());
        }
        let records = changes.iter().cloned();
        let records = records.map(|change| Change::Subscriber(page, change));
        let records = records.chain(audit_entry).collect();
        self.commit(records).await?;
        self.directory.write().change_subscribers(page, changes);
        self.changed();
        Ok(())
    }
}
