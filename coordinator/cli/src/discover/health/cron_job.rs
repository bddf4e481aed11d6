//! Decides the ping of a CronJob from its status.
//!
//! A failed run normally alerts as a missed ping, after the grace period. A new heartbeat expects no
//! ping for the runs before its creation, so their failure is reported explicitly, at the deadline
//! that the heartbeat would have had.

use jiff::Timestamp;
use vigilmon_common::heartbeat::Cron;
use vigilmon_common::time::Time;
use vigilmon_proto::convert;
use vigilmon_proto::v1::heartbeat_spec::Schedule;

use super::{Heartbeat, Signal};
use crate::discover::source::CronJob;

pub(super) fn signal(
    job: &CronJob,
    created: Timestamp,
    heartbeat: &Heartbeat,
    now: Timestamp,
) -> Option<Signal> {
    // The controller sets the time of a success when it removes the job from the active ones.
    let unsuccessful = job.last_schedule.filter(|&it| Some(it) > job.last_success);
    // The second case is a success between the listing and the heartbeat's creation.
    if job.last_success > Some(heartbeat.last_success_at)
        || heartbeat.has_failed && job.last_success.is_some() && unsuccessful.is_none()
    {
        return Some(Signal::Success);
    }
    let failed = unsuccessful.filter(|_| heartbeat.is_new && !job.is_active && !job.suspended)?;
    let deadline = deadline(heartbeat, job.last_success.unwrap_or(created))?;
    (time(now) > deadline).then(|| Signal::Failure(format!("the job scheduled at {failed} failed")))
}

/// When the heartbeat would alert if its last ping had arrived at `since`.
fn deadline(heartbeat: &Heartbeat, since: Timestamp) -> Option<Time> {
    let due = match heartbeat.schedule.as_ref()? {
        Schedule::Every(every) => time(since) + convert::span(every)?,
        Schedule::Cron(cron) => {
            let cron = Cron::parse(&cron.expression, &cron.time_zone).ok()?;
            cron.times_after(time(since), 1).pop()?
        }
    };
    Some(due + heartbeat.grace)
}

fn time(at: Timestamp) -> Time {
    Time::from_millis(at.as_millisecond())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_proto::v1;

    use super::*;

    fn at(time: &str) -> Timestamp {
        format!("2026-01-02T{time}:00Z").parse().unwrap()
    }

    fn job(scheduled: Option<&str>, succeeded: Option<&str>) -> CronJob {
        CronJob {
            last_schedule: scheduled.map(at),
            last_success: succeeded.map(at),
            ..CronJob::default()
        }
    }

    /// An hourly heartbeat that was created at 05:02.
    fn heartbeat() -> Heartbeat {
        Heartbeat {
            schedule: Some(Schedule::Cron(v1::CronSchedule {
                expression: "0 * * * *".to_owned(),
                time_zone: "UTC".to_owned(),
            })),
            grace: Duration::from_mins(10),
            last_success_at: at("05:02"),
            is_new: true,
            ..Heartbeat::default()
        }
    }

    fn ping(job: &CronJob, heartbeat: &Heartbeat, now: &str) -> Option<Signal> {
        signal(job, at("00:30"), heartbeat, at(now))
    }

    #[test]
    fn a_failure_before_discovery_is_reported_once_its_grace_period_has_passed() {
        let failure = "the job scheduled at 2026-01-02T05:00:00Z failed";
        for (succeeded, now, fails) in [
            (Some("04:01"), "05:03", false),
            (Some("04:01"), "05:11", true),
            (Some("03:01"), "05:03", true),
            (None, "05:03", true),
        ] {
            let actual = ping(&job(Some("05:00"), succeeded), &heartbeat(), now);
            let expected = fails.then(|| Signal::Failure(failure.to_owned()));
            assert_eq!(actual, expected, "{succeeded:?} {now}");
        }
        let mut tolerant = heartbeat();
        tolerant.schedule = Some(Schedule::Every(convert::duration(Duration::from_hours(3))));
        let failed = job(Some("05:00"), Some("03:01"));
        assert_eq!(ping(&failed, &tolerant, "06:10"), None);
        assert!(ping(&failed, &tolerant, "06:12").is_some());
    }

    #[test]
    fn a_job_that_is_running_suspended_unscheduled_or_successful_does_not_fail() {
        let [mut running, mut suspended] = [(); 2].map(|()| job(Some("05:00"), None));
        (running.is_active, suspended.suspended) = (true, true);
        let successful = job(Some("05:00"), Some("05:00"));
        for job in [running, suspended, job(None, None), successful] {
            assert_eq!(ping(&job, &heartbeat(), "05:30"), None, "{job:?}");
        }
    }

    #[test]
    fn a_reported_failure_is_not_repeated_and_any_later_success_ends_it() {
        let mut failed = heartbeat();
        (failed.is_new, failed.has_failed) = (false, true);
        let after = |success| ping(&job(Some("05:00"), Some(success)), &failed, "05:30");
        assert_eq!(after("03:01"), None);
        assert_eq!(after("05:01"), Some(Signal::Success));
        assert_eq!(after("05:20"), Some(Signal::Success));
    }
}
