//! Warnings: notifications without an incident, about slow responses, partial failures, or an
//! expiring certificate or domain.
//!
//! They do not affect votes, status or uptime. [`crate::decide`] raises them, and
//! [`crate::notify::warnings`] routes them.

use std::time::Duration;

use vigilmon_model::id::{ChannelId, WarningId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::phrase;
use vigilmon_model::time::Time;

use crate::incident::MonitorDetails;

/// One event of a warning.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Warning {
    /// Shared by all events of the same warning.
    pub id: WarningId,
    /// The event's sequence number within the warning, from 1.
    pub seq: u32,
    pub about: WarningAbout,
    pub severity: Severity,
    pub at: Time,
    pub reason: Reason,
    /// Whose certificate expires, unless it is the server certificate of the monitor's own target.
    pub certificate: Option<String>,
    pub monitor: MonitorDetails,
    /// The channels notified earlier, which also receive the resolution.
    pub notified: Vec<ChannelId>,
}

/// The type and details of a warning.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WarningAbout {
    /// Responses are slower than the threshold. It is zero for the warning of a Nagios plugin, and for
    /// partial failures.
    Degraded { threshold: Duration },
    /// The end of a [`Self::Degraded`] warning.
    DegradedCleared { lasted: Duration },
    /// A certificate expires soon. With the reason `certificate_revoked`, it was revoked at `expires_at`.
    CertificateExpiring {
        expires_at: Time,
        /// The threshold that was reached.
        threshold: Duration,
    },
    /// A domain registration expires soon.
    DomainExpiring {
        expires_at: Time,
        /// The threshold that was reached.
        threshold: Duration,
    },
}

impl WarningAbout {
    /// The event type in webhooks and event streams.
    #[must_use]
    pub const fn event_type(&self) -> &'static str {
        match self {
            Self::Degraded { .. } => DEGRADED,
            Self::DegradedCleared { .. } => DEGRADED_CLEARED,
            Self::CertificateExpiring { .. } => CERTIFICATE_EXPIRING,
            Self::DomainExpiring { .. } => DOMAIN_EXPIRING,
        }
    }
}

/// A fault that affects only some visitors of a target, and leaves its monitor up. Each kind has its own
/// `degraded` warning, so that none hides another.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum PartialFailure {
    Intermittent,
    Address,
}

impl PartialFailure {
    pub const ALL: [Self; 2] = [Self::Intermittent, Self::Address];

    pub(crate) const fn code(self) -> ReasonCode {
        match self {
            Self::Intermittent => ReasonCode::Intermittent,
            Self::Address => ReasonCode::AddressFailing,
        }
    }

    /// The note beside the monitor's status.
    pub(crate) const fn note(self) -> &'static str {
        match self {
            Self::Intermittent => phrase::INTERMITTENT,
            Self::Address => phrase::ADDRESS_FAILS,
        }
    }
}

const DEGRADED: &str = "monitor.degraded";
const DEGRADED_CLEARED: &str = "monitor.degraded_cleared";
const CERTIFICATE_EXPIRING: &str = "monitor.certificate_expiring";
const DOMAIN_EXPIRING: &str = "monitor.domain_expiring";

/// Whether an event of this type is the last of its warning.
#[must_use]
pub fn is_last(event_type: &str) -> bool {
    matches!(
        event_type,
        DEGRADED_CLEARED | CERTIFICATE_EXPIRING | DOMAIN_EXPIRING
    )
}

/// The persistent record of the warnings raised for a monitor.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct WarningHistory {
    /// Set until the slow-response warning is cleared.
    pub degraded: Option<DegradedWarning>,
    /// The shortest threshold that was warned of for each expiration date of a certificate or a
    /// domain. Servers behind one name may present different certificates.
    pub certificates: Vec<(Time, Duration)>,
}

/// An active [`WarningAbout::Degraded`] warning.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DegradedWarning {
    pub id: WarningId,
    /// The number of events so far.
    pub seq: u32,
    pub since: Time,
    /// The highest severity so far.
    pub severity: Severity,
    /// The channels that were notified.
    pub notified: Vec<ChannelId>,
}

impl WarningHistory {
    /// The maximum number of certificates tracked per monitor.
    const CERTIFICATES_MAX: usize = 32;

    /// Whether a warning was already raised for this expiration date, at this threshold or a
    /// shorter one.
    #[must_use]
    pub fn has_warned(&self, expires_at: Time, threshold: Duration) -> bool {
        let mut warned = self.certificates.iter();
        warned.any(|&(expiry, shortest)| expiry == expires_at && shortest <= threshold)
    }

    /// Records a warning for a threshold. Above the limit, evicts the certificate that expires
    /// first.
    pub fn record(&mut self, expires_at: Time, threshold: Duration) {
        self.certificates
            .retain(|&(expiry, _)| expiry != expires_at);
        self.certificates.push((expires_at, threshold));
        self.certificates.sort_unstable();
        if self.certificates.len() > Self::CERTIFICATES_MAX {
            self.certificates.remove(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_warns_once_per_threshold_and_never_again_for_a_longer_one() {
        let day = Duration::from_secs(86_400);
        let end = |n: i64| Time::from_secs(1_800_000_000 + n);
        let mut warned = WarningHistory::default();
        warned.record(end(1), day * 14);
        assert!(warned.has_warned(end(1), day * 30) && warned.has_warned(end(1), day * 14));
        assert!(!warned.has_warned(end(1), day * 7) && !warned.has_warned(end(2), day * 14));
        for n in 2..100 {
            warned.record(end(n), day);
        }
        assert_eq!(warned.certificates.len(), WarningHistory::CERTIFICATES_MAX);
        assert!(warned.has_warned(end(99), day) && !warned.has_warned(end(1), day * 14));
    }
}
