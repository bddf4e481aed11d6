//! Decides when failed automatic backups open the `backup_failing` system incident.

use std::time::Duration;

use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::stages::ThresholdStatus;
use crate::storage::disk::Level;

/// A backup of this age is recent, so a single failed day notifies nobody.
const RECENT: Duration = Duration::from_hours(48);

/// The stage after a failed backup. `dates` are those of the existing backups. One from the far future
/// does not count, because it would hide every failure.
#[must_use]
pub fn after_failure(cause: &str, remedy: &str, dates: &[Time], now: Time) -> ThresholdStatus {
    let is_recent = |&at: &Time| now.since(at).max(at.since(now)) <= RECENT;
    stage(match dates.iter().any(is_recent) {
        true => Level::Marginal,
        false => Level::Low(format!(
            "automatic backups are failing: {cause}; {remedy}; the next attempt is on the next UTC \
             day or after a restart"
        )),
    })
}

/// The stage after a successful backup, or if no backup is due.
#[must_use]
pub fn resolved() -> ThresholdStatus {
    stage(Level::Sufficient)
}

fn stage(level: Level) -> ThresholdStatus {
    ThresholdStatus {
        code: ReasonCode::BackupFailing,
        resource: "backups".to_owned(),
        level,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_opens_the_incident_unless_a_backup_is_dated_within_two_days_of_now() {
        let hour = |n: i64| Time::from_secs(1_800_000_000 + n * 3600);
        for (hours, opens) in [
            (&[][..], true),
            (&[-48], false),
            (&[-49], true),
            (&[48], false),
            (&[-72, 49], true),
            (&[-24, 9000], false),
        ] {
            let dates = Vec::from_iter(hours.iter().copied().map(hour));
            let level = after_failure("cause", "remedy", &dates, hour(0)).level;
            assert_ne!(level, Level::Sufficient, "{hours:?}");
            assert_eq!(level != Level::Marginal, opens, "{hours:?}");
        }
    }
}
