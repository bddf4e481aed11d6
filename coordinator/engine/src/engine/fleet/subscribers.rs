//! Commits changes of status page subscribers. [`vigilmon_common::status_page::subscriber`] decides
//! what they contain.
//!
//! Only the changes by editors are audited. Visitors are anonymous, and could flood the audit log.

use std::collections::BTreeSet;

use vigilmon_common::account::Email;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::plural::pluralize;
use vigilmon_common::status_page::subscriber::{
    Added, SUBSCRIBERS_MAX, SubscriberChange, Subscribers,
};
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};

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

    /// Adds confirmed addresses on behalf of an editor.
    pub(crate) async fn add_subscribers(
        &self,
        by: &Actor,
        reference: &str,
        emails: &BTreeSet<Email>,
    ) -> Result<Added, Failure> {
        let public = self.find_status_page(reference)?;
        let (page, now) = (&public.page, self.context.clock.now());
        let refused = |message, hint: &str| CommandError::Rejected {
            message,
            hint: hint.to_owned(),
        };
        if page.subscriptions {
            let message = "subscribers can be added only while subscriptions are off, because an old list would \
                           subscribe people again who have unsubscribed";
            return Err(refused(
                message.to_owned(),
                "add a current list before you enable subscriptions",
            )
            .into());
        }
        let decided = self
            .directory
            .read()
            .subscribers(page.id)
            .add(emails, random::bytes, now);
        let (changes, added) = decided.map_err(|total| {
            let message = format!(
                "the status page would have {total} subscribers, but the limit is {SUBSCRIBERS_MAX}"
            );
            refused(message, "remove addresses from the list")
        })?;
        let (object, detail) = (
            format!("status_page {}", page.id),
            pluralize(added.added, "subscriber"),
        );
        let entry = audit::entry(
            by,
            "status_page.add_subscribers",
            &object,
            page.slug.as_str(),
            &detail,
            now,
        );
        self.commit_subscribers(page.id, changes, Some(entry))
            .await?;
        Ok(added)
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
