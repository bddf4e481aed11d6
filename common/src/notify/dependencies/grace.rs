//! How long a dependent may stay down after its ancestor has recovered.
//!
//! A heartbeat cannot be checked, so it also gets the time until its next ping if that is expected soon.

use std::time::Duration;

use vigilmon_model::time::Time;

use crate::heartbeat::{HeartbeatDetails, Schedule};
use crate::incident::Incident;

/// Limits both the time until the next ping and the heartbeat's own grace period.
const NEXT_PING_MAX: Duration = Duration::from_mins(15);

/// The end of the grace period, which lasts at least `minimum`.
pub(super) fn end(dependent: &Incident, recovered_at: Time, minimum: Duration) -> Time {
    let deadline = heartbeat(dependent).and_then(|details| {
        let next = match &details.schedule {
            // A job can run more often than its interval requires, so the phase is unreliable.
            Schedule::Every(every) if *every <= NEXT_PING_MAX => recovered_at + *every,
            Schedule::Every(every) => {
                let elapsed = recovered_at.since(dependent.started_at).as_secs() % every.as_secs();
                recovered_at + *every - Duration::from_secs(elapsed)
            }
            Schedule::Cron(cron) => cron.times_after(recovered_at, 1).pop()?,
        };
        (next <= recovered_at + NEXT_PING_MAX).then(|| next + details.grace.min(NEXT_PING_MAX))
    });
    deadline.unwrap_or(Time::EPOCH).max(recovered_at + minimum)
}

/// The longest grace period that [`end`] can return for this dependent.
pub(super) fn longest(dependent: &Incident, minimum: Duration) -> Duration {
    heartbeat(dependent).map_or(minimum, |details| {
        let until_next = match &details.schedule {
            Schedule::Every(every) => NEXT_PING_MAX.min(*every),
            Schedule::Cron(_) => NEXT_PING_MAX,
        };
        minimum.max(until_next + details.grace.min(NEXT_PING_MAX))
    })
}

fn heartbeat(incident: &Incident) -> Option<&HeartbeatDetails> {
    incident
        .last_scoped()?
        .evidence
        .as_ref()?
        .heartbeat
        .as_ref()
}
