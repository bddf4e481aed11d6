//! Warnings: what people hear of a monitor before it is an outage.
//!
//! An answer that is too slow and a certificate that ends soon leave votes, status and uptime as they
//! are. When there is something to warn of is decided by [`crate::decide`], who hears of it by
//! [`crate::notify::warnings`].

use std::time::Duration;

use crate::id::{ChannelId, WarningId};
use crate::incident::MonitorFacts;
use crate::monitor::Severity;
use crate::outcome::Reason;
use crate::time::Time;

/// Something that people hear of before it is an outage.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Warning {
    /// What the messages of one warning have in common.
    pub id: WarningId,
    /// Its number among them, from 1.
    pub seq: u32,
    /// What it is about.
    pub about: WarningAbout,
    /// How bad that is.
    pub severity: Severity,
    /// When it was decided.
    pub at: Time,
    /// What was seen.
    pub reason: Reason,
    /// Whose certificate expires, unless it is the server certificate of the monitor's own target.
    pub certificate: Option<String>,
    /// The monitor.
    pub monitor: MonitorFacts,
    /// The channels that heard of it before: they hear of its end.
    pub told: Vec<ChannelId>,
}

/// What a warning is about.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WarningAbout {
    /// Answers are slower than this.
    Degraded {
        /// The threshold.
        threshold: Duration,
    },
    /// They are no longer.
    DegradedCleared {
        /// For how long they were.
        lasted: Duration,
    },
    /// A certificate ends soon.
    CertificateExpiring {
        /// Its end.
        expires_at: Time,
        /// So long before it the warning was due.
        threshold: Duration,
    },
    /// A domain registration expires soon.
    DomainExpiring {
        /// Its expiration date.
        expires_at: Time,
        /// The threshold that was reached.
        threshold: Duration,
    },
}

impl WarningAbout {
    /// The type of its event, as receivers of webhooks and watchers get it.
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

const DEGRADED: &str = "monitor.degraded";
const DEGRADED_CLEARED: &str = "monitor.degraded_cleared";
const CERTIFICATE_EXPIRING: &str = "monitor.certificate_expiring";
const DOMAIN_EXPIRING: &str = "monitor.domain_expiring";

/// Whether nothing follows an event of this type that is about the same warning.
#[must_use]
pub fn is_last(event_type: &str) -> bool {
    matches!(
        event_type,
        DEGRADED_CLEARED | CERTIFICATE_EXPIRING | DOMAIN_EXPIRING
    )
}

/// What was warned of a monitor, as far as it must last.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Warned {
    /// That its answers are slow, until the end of that was told.
    pub degraded: Option<DegradedWarning>,
    /// The shortest threshold that was warned of for each expiration date of a certificate or a
    /// domain. Servers behind one name may present different certificates.
    pub certificates: Vec<(Time, Duration)>,
}

/// That a monitor's answers are slow.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DegradedWarning {
    /// Its id.
    pub id: WarningId,
    /// How many messages there were.
    pub seq: u32,
    /// Since when.
    pub since: Time,
    /// How bad it was at worst.
    pub severity: Severity,
    /// Who heard of it.
    pub told: Vec<ChannelId>,
}

impl Warned {
    /// Most certificates of one monitor that are remembered.
    const CERTIFICATES_MAX: usize = 32;

    /// Whether a threshold of a certificate, or a shorter one, was told.
    #[must_use]
    pub fn has_told(&self, expires_at: Time, threshold: Duration) -> bool {
        let mut told = self.certificates.iter();
        told.any(|&(end, shortest)| end == expires_at && shortest <= threshold)
    }

    /// Remembers that a threshold was told. Of too many certificates the one that ends first goes.
    pub fn tell(&mut self, expires_at: Time, threshold: Duration) {
        self.certificates.retain(|&(end, _)| end != expires_at);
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
    fn a_certificate_is_told_of_once_for_each_threshold_and_never_of_a_longer_one_again() {
        let day = Duration::from_secs(86_400);
        let end = |n: i64| Time::from_secs(1_800_000_000 + n);
        let mut warned = Warned::default();
        warned.tell(end(1), day * 14);
        assert!(warned.has_told(end(1), day * 30) && warned.has_told(end(1), day * 14));
        assert!(!warned.has_told(end(1), day * 7) && !warned.has_told(end(2), day * 14));
        for n in 2..100 {
            warned.tell(end(n), day);
        }
        assert_eq!(warned.certificates.len(), Warned::CERTIFICATES_MAX);
        assert!(warned.has_told(end(99), day) && !warned.has_told(end(1), day * 14));
    }
}
