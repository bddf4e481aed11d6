//! An operator's suspension of a project, which stops its checks and notifications until it is resumed.

use std::collections::BTreeSet;

use vigilmon_model::id::MonitorId;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Suspension {
    /// One line, which the project's users see.
    pub reason: String,
    /// The monitors and heartbeats that were active. Resuming the project resumes only these.
    pub paused: BTreeSet<MonitorId>,
}
