//! Check results, and the key that deduplicates them.

use std::sync::Arc;
use std::time::Duration;

use crate::certificate::Expiry;
use crate::id::{AgentId, MonitorId};
use crate::monitor::CheckHash;
use crate::outcome::{Outcome, OutcomeKind};
use crate::time::Time;
use crate::trace::CheckTrace;

/// Identifies one execution of a check. Together with the monitor and agent, it forms the result's
/// natural key, which makes storing a result idempotent.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Run {
    /// A scheduled check, identified by its scheduled time.
    Slot(Time),
    /// An on-demand check that a `CheckNow` requested.
    OnDemand {
        /// The nonce of the `CheckNow`.
        nonce: u64,
        /// The zero-based index within the request.
        n: u32,
    },
}

/// How long each phase of a check took; `None` where the phase was not reached or does not apply.
/// Of a redirected check these are the last hop's.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Phases {
    pub dns: Option<Duration>,
    pub connect: Option<Duration>,
    pub tls: Option<Duration>,
    /// Request sent → first byte of the response.
    pub first_byte: Option<Duration>,
    /// First byte → end of the body that was read.
    pub transfer: Option<Duration>,
}

/// Diagnostic details of a check, stored with failures and shown by `incident why` and `monitor
/// results`. Contains no secrets: URLs are redacted and bodies are excerpts.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Observation {
    /// The HTTP status of the last hop.
    pub status_code: Option<u16>,
    /// The address that was connected to, with the port.
    pub address: String,
    /// Up to [`EXCERPT_MAX`] bytes of the body of a failed check.
    pub body_excerpt: String,
    /// The result of each assertion: `json $.status == "ok": failed, was "degraded"`.
    pub assertions: Vec<String>,
    /// The redacted redirect URLs, in order.
    pub redirects: Vec<String>,
    /// When the certificate expires.
    pub certificate_not_after: Option<Time>,
    /// A suggested fix, such as a JSON assertion instead of a whitespace-sensitive keyword. May be
    /// empty.
    pub hint: String,
    /// Every step of a multi-step check, in order. Empty for other check types.
    pub steps: Vec<StepResult>,
}

/// The result of one step of a multi-step check. The default is a skipped step.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StepResult {
    /// Empty if the step has no name.
    pub name: String,
    /// `None` if the step was skipped.
    pub outcome: Option<OutcomeKind>,
    /// The HTTP status of the step's final response.
    pub status_code: Option<u16>,
    /// The duration of the step, including redirects.
    pub duration: Option<Duration>,
}

impl StepResult {
    /// The outcome in JSON and tables.
    #[must_use]
    pub fn outcome_name(&self) -> &'static str {
        self.outcome.map_or("skipped", OutcomeKind::as_str)
    }
}

/// The maximum number of steps in a check. Every result stores a row for each.
pub const STEPS_MAX: usize = 10;
/// The maximum length of a step's name, in bytes.
pub const STEP_NAME_MAX: usize = 64;

/// Longest excerpt of a body that is kept, in bytes.
pub const EXCERPT_MAX: usize = 1024;

/// The result of one check by one agent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckResult {
    pub monitor: MonitorId,
    pub agent: AgentId,
    pub run: Run,
    /// The check hash of the configuration that was used.
    pub check_hash: CheckHash,
    /// The start time. The coordinator converts it to its own clock on receipt.
    pub started: Time,
    /// The total duration.
    pub duration: Duration,
    /// The delay between the scheduled time and the start.
    pub lateness: Duration,
    pub outcome: Outcome,
    pub phases: Phases,
    /// Present for every outcome except `Up`, for a cached result of a domain check, and for every
    /// result of a multi-step check.
    pub observation: Option<Box<Observation>>,
    /// The earliest expiry among the accepted certificates, or that of the registration in a domain
    /// check. It is evaluated when the result arrives, and is not stored.
    pub certificate: Option<Expiry>,
    /// What the check reached. It is not stored with the result, and older agents do not send it.
    pub trace: Option<Arc<CheckTrace>>,
}

impl CheckResult {
    /// The hint of a passed HTTP check that may not have reached the application. It is not stored.
    #[must_use]
    pub fn intermediary_hint(&self) -> Option<&str> {
        let seen = self.observation.as_deref()?;
        // A passed domain check has no phases, and a multi-step check has a status.
        let is_hint_only = self.outcome == Outcome::Up
            && self.phases.first_byte.is_some()
            && seen.status_code.is_none()
            && seen.address.is_empty();
        Some(seen.hint.as_str()).filter(|hint| is_hint_only && !hint.is_empty())
    }
}
