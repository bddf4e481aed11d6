//! Creates the mailings of status pages, and commits their progress.
//!
//! None of these commits wakes the dashboard, because there is one for every email.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::status_page::mailing::{
    Delivery, EntryStatus, Job, Mailings, Observation, Outcome, Tracker,
};
use vigilmon_common::status_page::{self, PublicStatus, StatusPage};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::mailings::{EmailResult, PageMailings, SubscriberEmail};
use crate::engine::{PageEntryStatus, PublicPage};

/// How often a page without an outage is reviewed while nothing changes in its project.
const IDLE_REVIEW: Duration = Duration::from_mins(1);
/// How often an exhausted quota is checked again. An operator may raise it at any time.
const QUOTA_RECHECK: Duration = Duration::from_secs(5);

impl Fleet {
    /// Reviews the pages whose subscribers may have to be notified.
    pub(super) async fn review_mailings(&mut self, now: Time) -> Result<(), Failure> {
        let mut pending = 0;
        let mut pages = Vec::new();
        for (id, page) in self.context.mailings.lock().iter() {
            pending += page.mailings.jobs.len();
            pages.push((*id, page.project, page.reviewed));
        }
        let gauge = &self.context.metrics.mailings.pending;
        gauge.set(i64::try_from(pending).unwrap_or(i64::MAX));
        for (id, project, (changes, idle_until)) in pages {
            let project = self.context.projects.get(project);
            let has_changed = *project.changed.borrow() != changes;
            if has_changed || idle_until <= now {
                self.in_project(project).review_page(id).await?;
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    /// Creates jobs for the page's new events.
    pub(crate) async fn review_page(&self, id: StatusPageId) -> Result<(), Failure> {
        let (changes, now) = (*self.project.changed.borrow(), self.context.clock.now());
        let shared = &self.context.mailings;
        let state = shared.with(id, |it| (Arc::clone(&it.mailings), it.progress.clone()));
        let (Some(public), Some((former, progress))) = (self.public_page(id), state) else {
            return Ok(());
        };
        let mut watched = public.page.watched();
        let statuses = self.entry_statuses(&watched, now);
        // A monitor may be listed in several groups.
        let mut seen = BTreeSet::new();
        watched.retain(|id| seen.insert(*id));
        let windows = self.project.announcements(&watched, now);
        let has_subscribers = self.directory.read().subscribers(id).confirmed_count() > 0;
        let mut mailings = Mailings::clone(&former);
        let details = self.directory.read().page_details(id);
        let is_new =
            |number| number > former.tracker.last_post_number && !details.is_backdated(number);
        let posts = Vec::from_iter(public.posts.iter().filter(|it| is_new(it.number)).cloned());
        let observation = Observation {
            has_subscribers,
            notify_after: public.page.notify_after,
            posts: &posts,
            entries: &self.observe(&public.page, &statuses, &mut mailings.tracker, now),
            windows: &windows,
        };
        let dropped = mailings.review(&observation, &progress, now);
        for job in &mut mailings.jobs {
            if job.number > former.last_job {
                self.project.exclude_maintenance(&mut job.event, now);
            }
        }
        let is_failing = |it: &status_page::EntryStatus| {
            matches!(
                it.status.status,
                PublicStatus::Down | PublicStatus::Maintenance
            )
        };
        let is_idle = mailings.tracker.outages.is_empty() && !statuses.iter().any(is_failing);
        let idle_until = match is_idle {
            true => now + IDLE_REVIEW,
            false => Time::EPOCH,
        };
        shared.with(id, |it| it.reviewed = (changes, idle_until));
        if mailings != *former {
            let has_new_jobs = mailings.last_job > former.last_job;
            self.save_mailings(id, mailings, None).await?;
            if has_new_jobs {
                shared.wake(id, false);
            }
        }
        shared.with(id, |it| it.reviewed_page = Some(Arc::clone(&public)));
        if dropped > 0 {
            let status_page = public.page.slug.as_str();
            tracing::warn!(
                status_page,
                dropped,
                "too many pending mailings, dropping the oldest"
            );
            self.context.metrics.mailings.dropped.inc_by(dropped as u64);
        }
        Ok(())
    }

    /// Selects the page's next email and counts it toward the quota. If there is none, the page is not
    /// due until that can change.
    pub(crate) async fn next_email(
        &mut self,
        id: StatusPageId,
    ) -> Result<Option<SubscriberEmail>, Failure> {
        let (shared, now) = (self.context.mailings.clone(), self.context.clock.now());
        let Some(page) = self.public_page(id) else {
            shared.lock().remove(&id);
            return Ok(None);
        };
        let details = self.directory.read().page_details(id);
        let selected = {
            let directory = self.directory.read();
            let subscribers = directory.subscribers(id);
            let selected = shared.with(id, |state| state.select(&page, subscribers, now));
            selected
                .flatten()
                .and_then(|(number, job)| Some((subscribers.get(number)?.clone(), job)))
        };
        self.remove_finished_jobs(&page).await?;
        let Some((subscriber, job)) = selected else {
            return Ok(None);
        };
        let count = self.directory.read().emails();
        match self.project.settings().reserve_subscriber_email(count, now) {
            Ok(count) => self.save_email_count(count).await?,
            Err(exceeded) => {
                shared.with(id, |it| {
                    it.due_at = Some(now + QUOTA_RECHECK);
                    it.stall(exceeded.to_string());
                });
                return Ok(None);
            }
        }
        Ok(Some(SubscriberEmail {
            page,
            details,
            subscriber,
            job,
            reserved_at: now,
            is_trusted: self.project.settings().trusted,
        }))
    }

    /// Commits the result of an email, and returns it to the quota unless it was sent.
    pub(crate) async fn finish_email(
        &mut self,
        email: SubscriberEmail,
        result: EmailResult,
    ) -> Result<(), Failure> {
        let is_sent = matches!(result, EmailResult::Responded(Outcome::Sent, _));
        match result {
            EmailResult::Responded(outcome, error) => {
                self.record_outcome(&email, outcome, error).await?;
            }
            EmailResult::Unavailable(error) => {
                self.context.metrics.mailings.count_email("unavailable");
                let id = email.page.page.id;
                self.context.mailings.with(id, |it| it.stall(error));
            }
            EmailResult::Withdrawn => {}
        }
        if !is_sent {
            self.refund_emails(1, email.reserved_at).await?;
        }
        Ok(())
    }

    async fn record_outcome(
        &self,
        email: &SubscriberEmail,
        outcome: Outcome,
        error: String,
    ) -> Result<(), Failure> {
        let (id, subscriber) = (email.page.page.id, email.subscriber.number);
        let now = self.context.clock.now();
        let recorded = self.context.mailings.with(id, |state| {
            if state.is_stalled || !error.is_empty() {
                (state.is_stalled, state.last_error) = (false, error);
            }
            let Some(job) = &email.job else {
                return (state.confirmations.record(subscriber, outcome, now), None);
            };
            let delivery = Delivery {
                job: job.number,
                subscriber,
            };
            let is_retried = state.progress.record(delivery, outcome, now);
            let is_canceled = state.mailings.jobs.iter().all(|it| it.number != job.number);
            if outcome != Outcome::Sent && !is_retried && !is_canceled {
                let error = std::mem::take(&mut state.last_error);
                state.progress.record_failure(job, error, now);
            }
            (is_retried, Some(state.progress.clone()))
        });
        // Subscriptions were disabled during the attempt.
        let Some((is_retried, progress)) = recorded else {
            return Ok(());
        };
        self.context.metrics.mailings.count_email(match outcome {
            Outcome::Sent => "sent",
            Outcome::Rejected => "rejected",
            Outcome::Deferred if is_retried => "deferred",
            Outcome::Deferred => "abandoned",
        });
        match progress {
            Some(progress) => {
                let change = Change::PutMailingProgress(id, Box::new(progress));
                self.commit(vec![change]).await
            }
            None if is_retried => Ok(()),
            None => {
                self.update_subscribers(id, |all, now| all.confirmation_sent(subscriber, now))
                    .await
            }
        }
    }

    /// Deletes the jobs that were sent or withdrawn.
    async fn remove_finished_jobs(&self, public: &PublicPage) -> Result<(), Failure> {
        let id = public.page.id;
        let remaining = |state: &mut PageMailings| {
            let is_pending = |job: &Job| {
                !state.progress.has_finished(job) && job.event.is_shown(&public.page, &public.posts)
            };
            if state.mailings.jobs.iter().all(is_pending) {
                return None;
            }
            let mut mailings = Mailings::clone(&state.mailings);
            mailings.jobs.retain(is_pending);
            let progress = Change::PutMailingProgress(id, Box::new(state.progress.clone()));
            Some((mailings, progress))
        };
        match self.context.mailings.with(id, remaining).flatten() {
            Some((mailings, progress)) => self.save_mailings(id, mailings, Some(progress)).await,
            None => Ok(()),
        }
    }

    async fn save_mailings(
        &self,
        id: StatusPageId,
        mailings: Mailings,
        progress: Option<Change>,
    ) -> Result<(), Failure> {
        let mut changes = vec![Change::PutMailings(id, Box::new(mailings.clone()))];
        changes.extend(progress);
        self.commit(changes).await?;
        let mailings = Arc::new(mailings);
        self.context.mailings.with(id, |it| it.mailings = mailings);
        Ok(())
    }

    fn public_page(&self, id: StatusPageId) -> Option<Arc<PublicPage>> {
        self.directory.read().status_pages().get(&id).cloned()
    }

    /// The entries for the review of the mailings that `tracker` belongs to.
    fn observe(
        &self,
        page: &StatusPage,
        statuses: &[status_page::EntryStatus],
        tracker: &mut Tracker,
        now: Time,
    ) -> Vec<EntryStatus> {
        let open = LazyCell::new(|| latest_by_monitor(self.project.incidents.open()));
        let all = LazyCell::new(|| latest_by_monitor(self.project.incidents.all()));
        let without_flapping = |member: EntryStatus, is_announced| {
            let incident = match member.status {
                PublicStatus::Down => open.get(&member.watched),
                PublicStatus::Up | PublicStatus::Degraded => all.get(&member.watched),
                PublicStatus::Unknown | PublicStatus::Maintenance | PublicStatus::Partial => None,
            };
            incident.map_or(Some(member), |it| member.without_flapping(it, is_announced))
        };
        let (mut entries, mut seen) = (Vec::new(), BTreeSet::new());
        let reviewed = self
            .context
            .mailings
            .with(page.id, |it| it.reviewed_page.clone())
            .flatten();
        let former = reviewed
            .as_ref()
            .map(|it| it.page.components())
            .unwrap_or_default();
        for component in page.components() {
            let members = component.places.iter().map(|it| statuses[*it]).collect();
            entries.extend(tracker.observe(&component, &former, members, without_flapping, now));
        }
        entries.retain(|it| seen.insert(it.watched));
        entries
    }

    fn entry_statuses(&self, watched: &[MonitorId], now: Time) -> Vec<status_page::EntryStatus> {
        let entry_status = PageEntryStatus {
            status: PublicStatus::Unknown,
            since: now,
        };
        let deleted = status_page::EntryStatus {
            status: entry_status,
            inactivity: None,
        };
        let statuses = self
            .project
            .with_inactivity(watched, self.project.public_statuses(watched, now));
        statuses
            .into_iter()
            .map(|it| it.unwrap_or(deleted))
            .collect()
    }
}

/// `incidents` must be newest first.
fn latest_by_monitor(incidents: Vec<Arc<Incident>>) -> HashMap<MonitorId, Arc<Incident>> {
    let mut latest = HashMap::new();
    for incident in incidents {
        if let Subject::Monitor(details) = &incident.subject {
            latest.entry(details.id).or_insert(incident);
        }
    }
    latest
}
