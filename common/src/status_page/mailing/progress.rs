//! The cursor that walks through a page's jobs and subscribers.
//!
//! Every subscriber receives the jobs in order. A deferred email therefore also holds back the later
//! emails to the same subscriber, but not those to anyone else.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use super::{Event, Job, Next, Outcome, Retry};
use crate::status_page::subscriber::{Subscriber, Subscribers};

/// The maximum number of deferred emails of one page. The cursor waits at this limit, because the SMTP
/// server is then probably deferring all recipients.
pub const DEFERRED_MAX: usize = 1000;
/// A confirmation that is dated further ahead was recorded under a wrong clock.
const AHEAD_MAX: Duration = Duration::from_hours(1);
/// How long a failure is reported.
const FAILURE_SHOWN_FOR: Duration = Duration::from_hours(7 * 24);

/// One email of a mailing.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Delivery {
    /// The job's number.
    pub job: u64,
    /// The subscriber's number.
    pub subscriber: u64,
}

/// An email that the cursor has passed, but that is not sent yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Deferred {
    pub delivery: Delivery,
    pub retry: Retry,
}

/// How far a page's mailings have been sent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Progress {
    /// The number of the job that the cursor is in. It has passed all earlier jobs.
    pub job: u64,
    /// The number of the last subscriber that the cursor has passed in this job, or 0.
    pub subscriber: u64,
    /// In the order in which the cursor passed them.
    pub deferred: Vec<Deferred>,
    pub failed: Option<FailedEmails>,
}

/// The emails that failed permanently, in the latest job with such a failure.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FailedEmails {
    pub job: u64,
    /// What they were about, such as `post 2`.
    pub topic: String,
    pub count: u32,
    /// The time and the error of the last one.
    pub at: Time,
    pub error: String,
}

impl Progress {
    /// Selects the next email of `jobs`. The changes that this makes need not be stored, because it
    /// makes them again after a restart.
    pub fn next(&mut self, jobs: &[&Job], subscribers: &Subscribers, now: Time) -> Next<Delivery> {
        self.deferred.retain(|Deferred { delivery, .. }| {
            subscribers.get(delivery.subscriber).is_some()
                && jobs.iter().any(|job| job.number == delivery.job)
        });
        for deferred in &mut self.deferred {
            deferred.retry.limit_wait(now);
        }
        let mut blocked = BTreeSet::new();
        let first_of_each = self
            .deferred
            .iter()
            .filter(|it| blocked.insert(it.delivery.subscriber));
        let earliest = first_of_each.min_by_key(|it| it.retry.at).copied();
        if let Some(due) = earliest.filter(|it| it.retry.at <= now) {
            return Next::Send(due.delivery);
        }
        match self.advance(jobs, subscribers, &blocked, now) {
            Some(delivery) => Next::Send(delivery),
            None => earliest.map_or(Next::Done, |it| Next::WaitUntil(it.retry.at)),
        }
    }

    /// Moves the cursor up to the next recipient who is not `blocked` by a deferred email.
    fn advance(
        &mut self,
        jobs: &[&Job],
        subscribers: &Subscribers,
        blocked: &BTreeSet<u64>,
        now: Time,
    ) -> Option<Delivery> {
        for job in jobs {
            if job.number < self.job {
                continue;
            }
            if job.number > self.job {
                (self.job, self.subscriber) = (job.number, 0);
            }
            for recipient in recipients(job, subscribers, self.subscriber, now) {
                if self.deferred.len() >= DEFERRED_MAX {
                    return None;
                }
                let delivery = Delivery {
                    job: job.number,
                    subscriber: recipient.number,
                };
                if !blocked.contains(&recipient.number) {
                    return Some(delivery);
                }
                let retry = Retry::default();
                self.deferred.push(Deferred { delivery, retry });
                self.subscriber = recipient.number;
            }
            (self.job, self.subscriber) = (job.number + 1, 0);
        }
        None
    }

    /// Records an attempt at the email that [`Self::next`] returned. Returns whether it will be retried.
    pub fn record(&mut self, delivery: Delivery, outcome: Outcome, now: Time) -> bool {
        let position = self.deferred.iter().position(|it| it.delivery == delivery);
        let (position, previous) = match position {
            Some(position) => (position, self.deferred.remove(position).retry),
            None if delivery.job == self.job => {
                self.subscriber = delivery.subscriber;
                (self.deferred.len(), Retry::default())
            }
            // The job was canceled during the attempt.
            None => return false,
        };
        let retry = previous.after(outcome, now);
        if let Some(retry) = retry {
            self.deferred.insert(position, Deferred { delivery, retry });
        }
        retry.is_some()
    }

    /// Records that one of the job's emails has failed permanently.
    pub fn record_failure(&mut self, job: &Job, error: String, now: Time) {
        let earlier = self.failed.as_ref().filter(|it| it.job == job.number);
        self.failed = Some(FailedEmails {
            job: job.number,
            topic: match &job.event {
                Event::Post(number) => format!("post {number}"),
                Event::OutagesStarted(_) => "an outage".to_owned(),
                Event::OutagesEnded(_) => "the end of an outage".to_owned(),
                Event::Maintenance(..) => "maintenance".to_owned(),
            },
            count: earlier.map_or(1, |it| it.count.saturating_add(1)),
            at: now,
            error,
        });
    }

    /// Describes the latest failure, if it is recent.
    #[must_use]
    pub fn recent_failure(&self, now: Time) -> Option<String> {
        let failed = self
            .failed
            .as_ref()
            .filter(|it| now < it.at + FAILURE_SHOWN_FOR)?;
        let at = jiff::Timestamp::from_millisecond(failed.at.as_millis()).ok()?;
        Some(format!(
            "{} about {} failed, most recently at {}: {}",
            pluralize(u64::from(failed.count), "email"),
            failed.topic,
            at.strftime("%Y-%m-%d %H:%M UTC"),
            failed.error
        ))
    }

    /// Whether the cursor has passed the job, and none of its emails is deferred.
    #[must_use]
    pub fn has_finished(&self, job: &Job) -> bool {
        job.number < self.job && self.deferred.iter().all(|it| it.delivery.job != job.number)
    }

    /// How many of the job's recipients still wait for it, and how many recipients it has.
    #[must_use]
    pub fn count(&self, job: &Job, subscribers: &Subscribers) -> (usize, usize) {
        let is_ahead = |it: &&Subscriber| (job.number, it.number) > (self.job, self.subscriber);
        let all = || recipients(job, subscribers, 0, Time::FAR_FUTURE);
        let ahead = all().filter(is_ahead).count();
        let deferred = self.deferred.iter().filter(|Deferred { delivery, .. }| {
            delivery.job == job.number && subscribers.get(delivery.subscriber).is_some()
        });
        (ahead + deferred.count(), all().count())
    }
}

/// The subscribers after the number `after` who confirmed before the job's event, or at an unknown time.
fn recipients<'a>(
    job: &Job,
    subscribers: &'a Subscribers,
    after: u64,
    now: Time,
) -> impl Iterator<Item = &'a Subscriber> {
    let at = job.at;
    let confirmed = subscribers.confirmed_after(after);
    confirmed.filter(move |it| it.since < at || it.since.since(now) > AHEAD_MAX)
}
