//! Monitors: what to watch and how.
//!
//! A [`MonitorSpec`] is always valid: it is made from a [`draft`] by checking everything at once.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU8;
use std::str::FromStr;
use std::time::Duration;

use crate::annotations::Annotations;
use crate::certificate::ExpiryWarnings;
use crate::id::{ChannelId, MonitorId, ProjectId};
use crate::name::{Name, Region};
use crate::problem::InvalidWord;
use crate::quorum::{Policy, Quorum};
use crate::time::Time;

mod destination;
pub mod draft;
mod fields;
mod invert;
mod kind;
mod meaning;
mod status_set;

pub use destination::{Destination, MovedSecrets};
pub use draft::{Known, MonitorDraft};
pub use fields::fields;
pub(crate) use fields::{description_field, labels_field, notify_field, runbook_field};
pub(crate) use invert::missing_capability;
pub use invert::{INVERT, display_target};
pub use kind::*;
pub use meaning::{Meaning, MeaningBytes};
pub use status_set::{InvalidStatusSet, StatusSet};

/// What to watch and how. Made only by checking a draft, so every combination in it is valid.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MonitorSpec {
    /// The user's name for it, unique in its project among monitors and heartbeats.
    pub name: Name,
    /// What is done to check it.
    pub kind: Kind,
    /// Whether the monitor is up when its check fails, and down when it succeeds.
    pub invert: bool,
    /// The time between two planned checks in one region; at least 1 s.
    pub interval: Duration,
    /// The bound of a whole check, redirects included; 100 ms up to `interval`.
    pub timeout: Duration,
    /// The assigned regions, sorted, each once, at least one.
    pub regions: Vec<Region>,
    /// How many regions must agree.
    pub quorum: Policy,
    /// Consecutive Down results that make an agent vote Down.
    pub failures: NonZeroU8,
    /// Consecutive other results that make it vote Up again.
    pub successes: NonZeroU8,
    /// How long a region fails alone before that is an incident of its own; zero: never.
    pub regional_after: Duration,
    /// How long an outage must last before an incident opens.
    #[doc(hidden)]
    pub down_after: Duration,
    /// How bad it is when it is down.
    pub severity: Severity,
    /// The user's labels.
    pub labels: BTreeMap<String, String>,
    /// Channels beside those that the routes pick.
    pub notify: Vec<ChannelId>,
    /// The monitors and heartbeats that it depends on directly.
    pub depends_on: Vec<MonitorId>,
    /// The description and runbook URL.
    pub annotations: Annotations,
}

impl MonitorSpec {
    /// The first capability that an agent needs for this monitor and that is not in `capabilities`.
    #[must_use]
    pub fn missing_capability(
        &self,
        public_only: bool,
        capabilities: &[String],
    ) -> Option<&'static str> {
        missing_capability(&self.kind, self.invert, public_only, capabilities)
    }

    /// The thresholds for latency warnings. An inverted monitor has none.
    #[must_use]
    pub fn degraded_latency(&self) -> Option<options::DegradedLatency> {
        self.kind.degraded_latency().filter(|_| !self.invert)
    }

    /// The thresholds for certificate expiry warnings. An inverted monitor has none.
    #[must_use]
    pub fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.kind.expiry_warnings().filter(|_| !self.invert)
    }

    /// Settings of the check that are valid but probably do not work as intended.
    #[must_use]
    pub fn check_warnings(&self) -> Vec<String> {
        let mut warnings = self.kind.warnings();
        // The only TCP warning is about completed connections, which such a monitor does not expect.
        if self.invert && matches!(self.kind, Kind::Tcp(_)) {
            warnings.clear();
        }
        if self.invert && self.kind.degraded_latency().is_some() {
            let warning = "an inverted monitor is never degraded; remove --degraded-latency";
            warnings.push(warning.to_owned());
        }
        warnings
    }

    /// Whether one region that fails alone, for long enough, is an incident: not where that is
    /// switched off, nor where one region is a quorum by itself.
    #[must_use]
    pub fn has_regional_incidents(&self) -> bool {
        let quorum = Quorum::new(self.quorum, self.regions.len());
        quorum.is_ok_and(|q| q.required() >= 2) && !self.regional_after.is_zero()
    }
}

/// A monitor as it is stored: its specification and what only the coordinator knows.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Monitor {
    /// Its id.
    pub id: MonitorId,
    /// What to watch and how.
    pub spec: MonitorSpec,
    /// Whether its checks are suspended.
    pub paused: bool,
    /// When it was first saved.
    pub created_at: Time,
    /// When it was last saved.
    pub updated_at: Time,
    /// Grows with every save: the etag.
    pub version: u64,
    /// The project that it belongs to.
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

    /// As it is when it is saved once more.
    #[must_use]
    pub fn saved_again(&self, now: Time) -> Self {
        Self {
            updated_at: now,
            version: self.version + 1,
            ..self.clone()
        }
    }
}

/// How bad it is when a monitor is down.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Severity {
    /// Worth knowing.
    Info,
    /// Worth a look today.
    Warning,
    /// Somebody should be woken.
    #[default]
    Critical,
}

impl Severity {
    /// Every severity, lowest first.
    pub const ALL: [Self; 3] = [Self::Info, Self::Warning, Self::Critical];

    /// The word for it in all interfaces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }

    /// One severity lower, as a regional incident is; info stays info.
    #[must_use]
    pub const fn lower(self) -> Self {
        match self {
            Self::Critical => Self::Warning,
            Self::Warning | Self::Info => Self::Info,
        }
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for Severity {
    type Err = InvalidWord;
    fn from_str(text: &str) -> Result<Self, InvalidWord> {
        match text {
            "info" => Ok(Self::Info),
            "warning" => Ok(Self::Warning),
            "critical" => Ok(Self::Critical),
            _ => Err(InvalidWord {
                value: text.to_owned(),
                allowed: "critical, warning or info",
            }),
        }
    }
}
