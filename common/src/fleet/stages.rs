//! System incidents for conditions that have one or more stages: disk space, certificate expiry, crash
//! loops, failing backups, a failing SMTP server and rejected configuration files.
//!
//! Each stage of a condition has its own incident, so acknowledging the early warning does not
//! suppress the urgent one.

use std::time::Duration;

use vigilmon_model::certificate::Validity;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use crate::storage::disk::{self, Capacity, Level, MinFree};

const CERTIFICATE_WARNING: Duration = Duration::from_hours(14 * 24);

/// The evaluation of one threshold.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ThresholdStatus {
    pub code: ReasonCode,
    /// The subject of its incident.
    pub resource: String,
    /// Whether the incident should be open.
    pub level: Level,
}

impl ThresholdStatus {
    /// Records in `reported` whether the stage is reached, and returns whether that is a change.
    pub fn update(&self, reported: &mut Option<bool>) -> bool {
        let is_reached = match self.level {
            Level::Low(_) => true,
            Level::Marginal => return false,
            Level::Sufficient => false,
        };
        reported.replace(is_reached) != Some(is_reached)
    }
}

/// The early and the urgent stage of the free disk space.
#[must_use]
pub fn of_disk(min: MinFree, bytes: Capacity, inodes: Capacity) -> [ThresholdStatus; 2] {
    [
        (disk::ABOUT, min.evaluate(bytes, inodes)),
        ("disk-full", min.evaluate_urgent(bytes, inodes)),
    ]
    .map(|(resource, level)| ThresholdStatus {
        code: ReasonCode::StoreFailing,
        resource: resource.to_owned(),
        level,
    })
}

/// The early and the urgent stage of the certificate chain that a listener serves, if any.
#[must_use]
pub fn of_certificate(listener: &str, period: Option<Validity>, now: Time) -> [ThresholdStatus; 2] {
    let warning = period
        .map_or(Duration::ZERO, Validity::longest_warning)
        .min(CERTIFICATE_WARNING);
    [
        (ReasonCode::CertificateExpiring, warning, "expires"),
        (ReasonCode::TlsExpired, Duration::ZERO, "expired"),
    ]
    .map(|(code, margin, verb)| ThresholdStatus {
        code,
        resource: format!("{listener} certificate"),
        level: match period.map(|it| it.not_after) {
            Some(at) if at <= now + margin => Level::Low(format!(
                "the coordinator's {listener} certificate chain {verb} on {}; renew it, and reload \
                 the coordinator with SIGHUP",
                at.to_date()
            )),
            _ => Level::Sufficient,
        },
    })
}

/// Whether each stage of a condition was last reported as reached. Only changes are reported, so
/// an incident that was resolved manually does not reopen until the condition has cleared.
#[derive(Debug, Default)]
pub struct Reported([Option<bool>; 2]);

impl Reported {
    /// Returns the stages whose incident must be opened or resolved.
    pub fn update(&mut self, [mut early, urgent]: [ThresholdStatus; 2]) -> Vec<ThresholdStatus> {
        // One alert is enough if both thresholds are crossed together.
        if matches!(urgent.level, Level::Low(_)) {
            early.level = Level::Marginal;
        }
        let stages = [early, urgent].into_iter().zip(&mut self.0);
        let changed =
            stages.filter_map(|(stage, reported)| stage.update(reported).then_some(stage));
        changed.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(
        reported: &mut Reported,
        stages: [ThresholdStatus; 2],
        name: fn(&ThresholdStatus) -> &str,
    ) -> String {
        let describe = |it: &ThresholdStatus| match it.level {
            Level::Low(_) => format!("+{}", name(it)),
            Level::Marginal | Level::Sufficient => format!("-{}", name(it)),
        };
        let all: Vec<_> = reported.update(stages).iter().map(describe).collect();
        all.join(" ")
    }

    #[test]
    fn a_large_disk_alerts_at_five_gigabytes_and_again_before_it_is_full() {
        let (total, inodes) = (300_000_000_000, Capacity { free: 0, total: 0 });
        let mut reported = Reported::default();
        for (megabytes, expected) in [
            (26_000, "-disk -disk-full"),
            (4_999, "+disk"),
            (500, ""),
            (50, "+disk-full"),
            (550, ""),
            (600, "-disk-full"),
            (6_000, "-disk"),
            (50, "+disk-full"),
        ] {
            let free = megabytes * 1_000_000;
            let stages = of_disk(
                MinFree::default_for(total),
                Capacity { free, total },
                inodes,
            );
            assert_eq!(changes(&mut reported, stages, |it| &it.resource), expected);
        }
        assert_eq!(MinFree::default_for(total / 10), MinFree::Percent(10));
    }

    #[test]
    fn a_certificate_alerts_fourteen_days_before_it_expires_and_again_when_it_has() {
        let day = |n: i64| Time::from_secs(n * 86_400);
        let mut reported = Reported::default();
        for (now, not_after, expected) in [
            (75, 90, "-certificate_expiring -tls_expired"),
            (76, 90, "+certificate_expiring"),
            (89, 90, ""),
            (90, 90, "+tls_expired"),
            (91, 180, "-certificate_expiring -tls_expired"),
        ] {
            let period = Validity {
                not_after: day(not_after),
                not_before: day(not_after - 90),
            };
            let stages = of_certificate("gRPC", Some(period), day(now));
            assert_eq!(
                changes(&mut reported, stages, |it| it.code.as_str()),
                expected
            );
        }
    }

    #[test]
    fn a_short_lived_certificate_alerts_with_a_quarter_of_its_lifetime_left() {
        for (lifetime, left) in [(160, 40), (45 * 24, 270), (56 * 24, 14 * 24)] {
            let period = Validity {
                not_after: Time::EPOCH + Duration::from_hours(lifetime),
                not_before: Time::EPOCH,
            };
            let due = period.not_after - Duration::from_hours(left);
            let is_open = [due.moved(-1), due].map(|now| {
                let [early, _] = of_certificate("HTTP", Some(period), now);
                matches!(early.level, Level::Low(_))
            });
            assert_eq!(is_open, [false, true], "{lifetime}");
        }
    }
}
