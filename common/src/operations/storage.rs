//! System incidents about the coordinator's own storage: low disk space, an outage of the store,
//! and commits lost in a database failover. All of them have the reason code `store_failing`.
//!
//! This module decides what is reported. Measuring, storing and sending are up to the coordinator.

use std::collections::BTreeSet;
use std::sync::Arc;

use vigilmon_model::time::Time;

use crate::incident::Incident;

pub mod disk;
pub mod lost_commits;
pub mod outage;
pub mod outage_protocol;
pub mod retention;
pub mod timers;

/// What a leader has in memory, and can still use after its store has failed.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The open incidents.
    pub incidents: Vec<Arc<Incident>>,
    /// The type and name of each monitor, heartbeat, channel and route, such as `monitor api`.
    pub objects: BTreeSet<String>,
}

/// Formats a time as `2026-03-01 10:02:03`.
fn timestamp(at: Time) -> String {
    let text = at.to_rfc3339();
    text.get(..19).unwrap_or(&text).replace('T', " ")
}
