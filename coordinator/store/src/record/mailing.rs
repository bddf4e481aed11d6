//! Storage encoding of status page mailings. The page's ID is in the key.

use bytes::Bytes;
use vigilmon_common::id::{MonitorId, SilenceId, StatusPageId};
use vigilmon_common::silence::Window;
use vigilmon_common::status_page::mailing::{
    Announcement, Deferred, Delivery, Event, FailedEmails, Job, Mailings, Outage, Progress, Retry,
    TrackedOutage, Tracker, WindowChange,
};

use super::pb::mailing_job::Event as EventMessage;
use super::{Invalid, Stored, decode, id, millis, pb, raw, required, time};

/// The record at a key, with the page that it belongs to.
pub(super) fn decode_with_page<T: Stored>(
    key: &[u8],
    value: &[u8],
) -> Result<(StatusPageId, T), Invalid> {
    Ok((id(key, StatusPageId::from_bytes)?, decode(value)?))
}

impl Stored for Mailings {
    type Message = pb::Mailings;
    const NAME: &'static str = "mailings";

    fn to_message(&self) -> pb::Mailings {
        let tracker = &self.tracker;
        let tracked = |it: &TrackedOutage| pb::MailingOutage {
            announced: it.is_announced,
            ..outage_message(&it.outage)
        };
        pb::Mailings {
            enabled_ms: tracker.enabled_at.as_millis(),
            reviewed: tracker.is_reviewed,
            posted: tracker.last_post_number,
            outages: tracker.outages.iter().map(tracked).collect(),
            windows: tracker.windows.iter().map(window_message).collect(),
            jobs: self.jobs.iter().map(job_message).collect(),
            last_job: self.last_job,
        }
    }

    fn from_message(m: pb::Mailings) -> Result<Self, Invalid> {
        let tracked = |m: pb::MailingOutage| {
            Ok(TrackedOutage {
                is_announced: m.announced,
                outage: outage(m)?,
            })
        };
        Ok(Self {
            tracker: Tracker {
                enabled_at: time(m.enabled_ms),
                is_reviewed: m.reviewed,
                last_post_number: m.posted,
                outages: all(m.outages, tracked)?,
                windows: all(m.windows, window)?,
            },
            jobs: all(m.jobs, job)?,
            last_job: m.last_job,
        })
    }
}

impl Stored for Progress {
    type Message = pb::MailingProgress;
    const NAME: &'static str = "mailing progress";

    fn to_message(&self) -> pb::MailingProgress {
        let deferred = |it: &Deferred| pb::mailing_progress::Deferred {
            job: it.delivery.job,
            subscriber: it.delivery.subscriber,
            failures: it.retry.failures,
            retry_ms: it.retry.at.as_millis(),
        };
        pb::MailingProgress {
            job: self.job,
            subscriber: self.subscriber,
            deferred: self.deferred.iter().map(deferred).collect(),
            failed: self
                .failed
                .clone()
                .map(|it| pb::mailing_progress::FailedEmails {
                    job: it.job,
                    topic: it.topic,
                    count: it.count,
                    at_ms: it.at.as_millis(),
                    error: it.error,
                }),
        }
    }

    fn from_message(m: pb::MailingProgress) -> Result<Self, Invalid> {
        let deferred = |m: pb::mailing_progress::Deferred| Deferred {
            delivery: Delivery {
                job: m.job,
                subscriber: m.subscriber,
            },
            retry: Retry {
                failures: m.failures,
                at: time(m.retry_ms),
            },
        };
        Ok(Self {
            job: m.job,
            subscriber: m.subscriber,
            deferred: m.deferred.into_iter().map(deferred).collect(),
            failed: m.failed.map(|m| FailedEmails {
                job: m.job,
                topic: m.topic,
                count: m.count,
                at: time(m.at_ms),
                error: m.error,
            }),
        })
    }
}

fn job_message(job: &Job) -> pb::MailingJob {
    let list = |outages: &[Outage]| pb::mailing_job::Outages {
        outages: outages.iter().map(outage_message).collect(),
    };
    let event = match &job.event {
        Event::Post(number) => EventMessage::Post(*number),
        Event::OutagesStarted(outages) => EventMessage::OutagesStarted(list(outages)),
        Event::OutagesEnded(outages) => EventMessage::OutagesEnded(list(outages)),
        Event::Maintenance(change, announcement) => {
            let window = window_message(announcement);
            match change {
                WindowChange::Scheduled => EventMessage::WindowScheduled(window),
                WindowChange::Updated => EventMessage::WindowUpdated(window),
                WindowChange::Canceled => EventMessage::WindowCanceled(window),
                WindowChange::EndedEarly => EventMessage::WindowEndedEarly(window),
            }
        }
    };
    pb::MailingJob {
        number: job.number,
        at_ms: job.at.as_millis(),
        event: Some(event),
    }
}

fn job(m: pb::MailingJob) -> Result<Job, Invalid> {
    let maintenance = |change, m| window(m).map(|it| Event::Maintenance(change, it));
    let event = match required(m.event, "event")? {
        EventMessage::Post(number) => Event::Post(number),
        EventMessage::OutagesStarted(m) => Event::OutagesStarted(all(m.outages, outage)?),
        EventMessage::OutagesEnded(m) => Event::OutagesEnded(all(m.outages, outage)?),
        EventMessage::WindowScheduled(m) => maintenance(WindowChange::Scheduled, m)?,
        EventMessage::WindowUpdated(m) => maintenance(WindowChange::Updated, m)?,
        EventMessage::WindowCanceled(m) => maintenance(WindowChange::Canceled, m)?,
        EventMessage::WindowEndedEarly(m) => maintenance(WindowChange::EndedEarly, m)?,
    };
    Ok(Job {
        number: m.number,
        at: time(m.at_ms),
        event,
    })
}

fn outage_message(outage: &Outage) -> pb::MailingOutage {
    pb::MailingOutage {
        watched: raw(outage.watched.as_bytes()),
        since_ms: outage.since.as_millis(),
        ended_ms: millis(outage.ended_at),
        announced: false,
    }
}

fn outage(m: pb::MailingOutage) -> Result<Outage, Invalid> {
    Ok(Outage {
        watched: id(&m.watched, MonitorId::from_bytes)?,
        since: time(m.since_ms),
        ended_at: m.ended_ms.map(time),
    })
}

fn window_message(it: &Announcement) -> pb::MailingWindow {
    pb::MailingWindow {
        id: raw(it.id.as_bytes()),
        text: it.text.clone(),
        starts_ms: it.window.starts_at.as_millis(),
        ends_ms: it.window.ends_at.as_millis(),
        recurrence: it.recurrence.clone(),
        affected: it.affected.iter().map(|id| raw(id.as_bytes())).collect(),
    }
}

fn window(m: pb::MailingWindow) -> Result<Announcement, Invalid> {
    Ok(Announcement {
        id: id(&m.id, SilenceId::from_bytes)?,
        text: m.text,
        window: Window {
            starts_at: time(m.starts_ms),
            ends_at: time(m.ends_ms),
        },
        recurrence: m.recurrence,
        affected: all(m.affected, |it: Bytes| id(&it, MonitorId::from_bytes))?,
    })
}

fn all<M, T>(messages: Vec<M>, read: impl Fn(M) -> Result<T, Invalid>) -> Result<Vec<T>, Invalid> {
    messages.into_iter().map(read).collect()
}
