//! Monitors and their specifications.
//!
//! A [`MonitorSpec`] is always valid, because it is created by validating a [`draft`].

use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::str::FromStr;
use std::time::Duration;

use crate::annotations::Annotations;
use crate::certificate::ExpiryWarnings;
use crate::id::{ChannelId, MonitorId, ProjectId};
use crate::name::{Name, Region};
use crate::problem::InvalidKeyword;
use crate::quorum::{Policy, Quorum};
use crate::time::Time;

mod check_hash;
mod compact;
mod destination;
pub mod draft;
mod fields;
mod invert;
mod kind;
mod misread_login;
mod status_set;

pub use check_hash::{CheckHash, CheckHasher};
pub use compact::{CompactKind, CompactMonitor, CompactSpec};
pub use destination::MovedSecrets;
pub use draft::{MonitorDraft, ValidationContext};
pub use fields::{description_field, fields, labels_field, notify_field, runbook_field};
pub(crate) use invert::missing_capability;
pub use invert::{INVERT, display_target};
pub use kind::*;
pub use misread_login::{
    MISREAD_LOGIN, has_login_in_fragment, has_misread_login, login_defect, web_login_defect,
};
pub use status_set::StatusSet;

/// The validated configuration of a monitor.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MonitorSpec {
    /// Unique among the project's monitors and heartbeats.
    pub name: Name,
    /// The check type and its settings.
    pub kind: Kind,
    /// Whether the monitor is up when its check fails, and down when it succeeds.
    pub invert: bool,
    /// The time between scheduled checks in one region, at least 1 s.
    pub interval: Duration,
    /// The timeout for the entire check, including redirects. From 100 ms to `interval`.
    pub timeout: Duration,
    /// Sorted, unique and never empty.
    pub regions: Vec<Region>,
    /// How many regions must agree.
    pub quorum: Policy,
    /// Consecutive Down results that make an agent vote Down.
    pub failures: NonZeroU8,
    /// Consecutive successes that make an agent vote Up again.
    pub successes: NonZeroU8,
    /// How long a regional failure must last to open an incident. Zero disables regional incidents.
    pub regional_after: Duration,
    /// How long an outage must last before an incident opens.
    pub down_after: Duration,
    pub severity: Severity,
    pub labels: BTreeMap<String, String>,
    /// Channels that are notified in addition to those that routes select.
    pub notify: Vec<ChannelId>,
    /// The monitors and heartbeats that it depends on directly.
    pub depends_on: Vec<MonitorId>,
    pub annotations: Annotations,
}

impl MonitorSpec {
    /// A specification with the default settings, for callers that set the fields without validation.
    #[must_use]
    pub fn new(name: Name, kind: Kind, regions: Vec<Region>) -> Self {
        Self {
            name,
            kind,
            regions,
            invert: false,
            interval: draft::INTERVAL_DEFAULT,
            timeout: draft::TIMEOUT_DEFAULT,
            quorum: Policy::default(),
            failures: NonZeroU8::MIN,
            successes: NonZeroU8::MIN,
            regional_after: draft::REGIONAL_AFTER_DEFAULT,
            down_after: Duration::ZERO,
            severity: Severity::Critical,
            labels: BTreeMap::new(),
            notify: Vec::new(),
            depends_on: Vec::new(),
            annotations: Annotations::default(),
        }
    }

    /// The thresholds for latency warnings. An inverted monitor has none.
    #[must_use]
    pub fn degraded_latency(&self) -> Option<options::DegradedLatency> {
        self.kind.degraded_latency().filter(|_| !self.invert)
    }

    /// Whether its script can report a Nagios warning. That of an inverted monitor cannot.
    #[must_use]
    pub fn has_script_warnings(&self) -> bool {
        !self.invert && matches!(&self.kind, Kind::Script(script) if script.nagios)
    }

    /// Whether it can send `monitor.degraded`.
    #[must_use]
    pub fn has_degraded_warnings(&self) -> bool {
        self.degraded_latency().is_some() || self.has_script_warnings()
    }

    /// The thresholds for certificate expiry warnings. An inverted monitor has none.
    #[must_use]
    pub fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.kind.expiry_warnings().filter(|_| !self.invert)
    }

    /// Whether it is expected to send expiry warnings. An `http://` URL is not, although a redirect
    /// may lead to a certificate.
    #[must_use]
    pub fn has_expiry_warnings(&self) -> bool {
        let is_plain = self.kind.http().is_some_and(|it| it.url.scheme() == "http");
        !is_plain && self.expiry_warnings().is_some_and(|it| !it.is_disabled())
    }

    /// Settings of the check that are valid but probably do not work as intended.
    #[must_use]
    pub fn check_warnings(&self) -> Vec<String> {
        let mut warnings = self.kind.warnings();
        // The other TCP warning is about completed connections, which such a monitor does not expect.
        if let (true, Kind::Tcp(tcp)) = (self.invert, &self.kind) {
            warnings = tcp.address.warnings();
        }
        if self.invert && self.kind.degraded_latency().is_some() {
            let warning = "an inverted monitor is never degraded; remove --degraded-latency";
            warnings.push(warning.to_owned());
        }
        warnings
    }

    /// Whether a sustained failure in one region opens a regional incident. False if that is
    /// disabled or the quorum is one region.
    #[must_use]
    pub fn has_regional_incidents(&self) -> bool {
        let quorum = Quorum::new(self.quorum, self.regions.len());
        quorum.is_ok_and(|q| q.required() >= 2) && !self.regional_after.is_zero()
    }
}

/// A stored monitor: its specification and the coordinator's metadata.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Monitor {
    pub id: MonitorId,
    pub spec: MonitorSpec,
    pub paused: bool,
    pub created_at: Time,
    pub updated_at: Time,
    /// Incremented on every save. Used as the ETag.
    pub version: u64,
    pub project: ProjectId,
}

impl Monitor {
    /// A new monitor of the `default` project.
    #[must_use]
    pub const fn new(id: MonitorId, spec: MonitorSpec, now: Time) -> Self {
        Self {
            id,
            spec,
            paused: false,
            created_at: now,
            updated_at: now,
            version: 1,
            project: ProjectId::DEFAULT,
        }
    }

    /// A copy with the next version and a new update time.
    #[must_use]
    pub fn saved_again(&self, now: Time) -> Self {
        Self {
            updated_at: now,
            version: self.version + 1,
            ..self.clone()
        }
    }
}

crate::keyword_enum! {
    /// The urgency of an incident or warning. Ordered from lowest to highest.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Severity {
        Info = "info";
        /// Needs attention the same day.
        Warning = "warning";
        /// Needs immediate attention.
        #[default]
        Critical = "critical";
    }
}

impl Severity {
    /// The next lower severity, used for regional incidents. `Info` is unchanged.
    #[must_use]
    pub const fn lower(self) -> Self {
        match self {
            Self::Critical => Self::Warning,
            Self::Warning | Self::Info => Self::Info,
        }
    }
}

impl FromStr for Severity {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "critical, warning or info",
        })
    }
}
