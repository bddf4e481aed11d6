//! The sender's access to subscriber emails, and their status.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::mailing::Job;

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::mailings::{EmailResult, MailingStatus, StalledPage, SubscriberEmail};

/// The longest sleep, so that a change of the wall clock does not delay a retry for long.
const SLEEP_MAX: Duration = Duration::from_secs(30);

impl Handle {
    /// The next email of any project. Report its result with [`Self::finish_subscriber_email`] before
    /// requesting another one. Fails only if the engine is stopping.
    pub(crate) async fn next_subscriber_email(
        &self,
    ) -> Result<Option<SubscriberEmail>, CommandError> {
        let context = &self.context;
        while let Some((project, page)) = context.mailings.take_turn(context.clock.now()) {
            let project = self.in_project_of(project);
            let next =
                project.fleet(move |fleet| Box::pin(async move { fleet.next_email(page).await }));
            match next.await {
                Ok(None) => {}
                Err(_) if project.is_removed() => {}
                next => return next,
            }
        }
        Ok(None)
    }

    /// Waits until [`Self::next_subscriber_email`] may have an email.
    pub(crate) async fn subscriber_email_due(&self) {
        let mailings = &self.context.mailings;
        let due_at = mailings.lock().values().filter_map(|it| it.due_at).min();
        let Some(due_at) = due_at else {
            return mailings.woken().await;
        };
        let delay = due_at.since(self.context.clock.now()).min(SLEEP_MAX);
        let _ = tokio::time::timeout(delay, mailings.woken()).await;
    }

    /// False if the subscriber has left, the event was withdrawn, or subscriptions were disabled.
    pub(crate) fn is_subscriber_email_current(&self, email: &SubscriberEmail) -> bool {
        let page = &email.page.page;
        let project = self.context.projects.get(page.project);
        let directory = project.directory.read();
        let subscriber = directory.subscribers(page.id).get(email.subscriber.number);
        let current = directory.status_pages().get(&page.id);
        subscriber.is_some()
            && current.is_some_and(|it| {
                let is_shown = |job: &Job| job.event.is_shown(&it.page, &it.posts);
                it.page.subscriptions && email.job.as_ref().is_none_or(is_shown)
            })
    }

    /// Stores the result of an email.
    pub(crate) async fn finish_subscriber_email(
        &self,
        email: SubscriberEmail,
        result: EmailResult,
    ) {
        let project = self.in_project_of(email.page.page.project);
        let finish = project
            .fleet(move |fleet| Box::pin(async move { fleet.finish_email(email, result).await }));
        // Fails only if the engine is stopping or the project was removed.
        let _ = finish.await;
    }

    /// The pending emails of one of this project's pages, if it has subscriptions enabled.
    pub fn mailing_status(&self, page: StatusPageId) -> Option<MailingStatus> {
        let (mailings, progress, last_error) = self.context.mailings.with(page, |it| {
            let mailings = Arc::clone(&it.mailings);
            (mailings, it.progress.clone(), it.last_error.clone())
        })?;
        let directory = self.directory.read();
        let subscribers = directory.subscribers(page);
        let jobs = mailings.jobs.iter().map(|job| {
            let (remaining, recipients) = progress.count(job, subscribers);
            (job.clone(), remaining, recipients)
        });
        let failure = progress.recent_failure(self.context.clock.now());
        let errors = failure
            .into_iter()
            .chain([last_error])
            .filter(|it| !it.is_empty());
        Some(MailingStatus {
            jobs: jobs.filter(|(_, remaining, _)| *remaining > 0).collect(),
            confirmations: subscribers.confirmations_due().count(),
            last_error: Vec::from_iter(errors).join("; "),
        })
    }

    /// The pages of all projects that wait for the SMTP server or for their email quota. Without an
    /// SMTP server, these are all pages that have subscriptions enabled.
    pub fn stalled_pages(&self, has_smtp: bool) -> Vec<StalledPage> {
        let stalled: Vec<_> = {
            let pages = self.context.mailings.lock();
            let stalled = pages.iter().filter(|(_, it)| it.is_stalled || !has_smtp);
            stalled
                .map(|(id, it)| (*id, it.project, it.last_error.clone()))
                .collect()
        };
        let describe = |(id, project, error)| {
            let project = self.context.projects.find(project)?;
            let page = Arc::clone(project.directory.read().status_pages().get(&id)?);
            Some(StalledPage {
                project: project.settings().name.to_string(),
                slug: page.page.slug.to_string(),
                error,
            })
        };
        stalled.into_iter().filter_map(describe).collect()
    }
}
