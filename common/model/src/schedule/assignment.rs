//! The part of a monitor's configuration that an agent needs to check it.
//!
//! Names, labels, severity, quorum and routes stay on the coordinator, so editing them sends
//! nothing to agents and does not affect the schedule.

use std::sync::Arc;
use std::time::Duration;

use crate::id::MonitorId;
use crate::identity::Place;
use crate::monitor::{CheckHash, Kind, missing_capability};

/// The definition of a check. Shared by an assignment, its running checks and the agents of all
/// regions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckSpec {
    /// The check type and its settings.
    pub kind: Kind,
    /// The timeout of the entire check, including redirects.
    pub timeout: Duration,
    /// Whether only public addresses may be reached, whatever the agent's own policy allows.
    pub public_only: bool,
    /// Whether the agent reports the inverted outcome.
    pub invert: bool,
}

impl CheckSpec {
    /// The first capability that an agent needs for this check and that is not in `capabilities`.
    #[must_use]
    pub fn missing_capability(&self, capabilities: &[String]) -> Option<&'static str> {
        missing_capability(&self.kind, self.invert, self.public_only, capabilities)
    }
}

/// A monitor as assigned to one agent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Assignment {
    pub monitor: MonitorId,
    /// The check hash, which is copied into results.
    pub check_hash: CheckHash,
    /// The hash that the coordinator included in the digest. Agents never recompute it, because a
    /// newer coordinator may hash fields that they do not know.
    pub spec_hash: u64,
    pub interval: Duration,
    /// The agent's position among those that check this monitor.
    pub place: Place,
    pub check: Arc<CheckSpec>,
    /// A hash of the project, by which an overloaded agent shares its capacity. Zero for `default`.
    pub project: u32,
}
