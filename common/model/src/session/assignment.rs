//! Assignment snapshots and deltas, and the versions and digests that keep both ends in sync.
//!
//! `vigilmon_common::fleet::assignment` chooses which agent checks which monitor.

use super::coordinator::SNAPSHOT_PART;
use crate::id::{Epoch, MonitorId};
use crate::identity::AssignmentDigest;
use crate::schedule::Assignment;

/// A revision that no assignment reaches.
const NO_REVISION: u64 = u64::MAX;

/// The version of an assignment. Equal positions imply the same monitors.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Position {
    /// A bitmask of the shards covered, or 0 for all.
    pub scope: u64,
    pub epoch: Epoch,
    /// Grows with every change of the assignment.
    pub revision: u64,
    /// Covers all assigned monitors, including rejected ones.
    pub digest: AssignmentDigest,
}

/// An assigned monitor, which this build may be unable to decode.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Assigned {
    /// A monitor that can be checked.
    Known(Assignment),
    /// A rejected monitor. It still counts in the digest, so that both ends agree.
    Unreadable {
        /// The hash that the coordinator included in the digest.
        spec_hash: u64,
        reject: Reject,
    },
}

impl Assigned {
    #[must_use]
    pub const fn monitor(&self) -> MonitorId {
        match self {
            Self::Known(assignment) => assignment.monitor,
            Self::Unreadable { reject, .. } => reject.monitor,
        }
    }

    /// The hash that the digest includes.
    #[must_use]
    pub const fn spec_hash(&self) -> u64 {
        match self {
            Self::Known(assignment) => assignment.spec_hash,
            Self::Unreadable { spec_hash, .. } => *spec_hash,
        }
    }
}

impl From<Assignment> for Assigned {
    fn from(assignment: Assignment) -> Self {
        Self::Known(assignment)
    }
}

/// The digest of a whole assignment, for tests. Both ends update theirs incrementally.
#[must_use]
pub fn digest<'a>(monitors: impl IntoIterator<Item = &'a Assigned>) -> AssignmentDigest {
    let mut digest = AssignmentDigest::EMPTY;
    for item in monitors {
        digest.add(item.monitor(), item.spec_hash());
    }
    digest
}

/// A complete assignment, as the fleet owner passes it to a session.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Snapshot {
    pub position: Position,
    /// Without duplicates.
    pub monitors: Vec<Assigned>,
}

/// A change of an assignment, from one revision to a later one.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Delta {
    /// The resulting version.
    pub position: Position,
    /// The revision that the delta applies to.
    pub prev_revision: u64,
    /// Monitors that are new or changed.
    pub upserts: Vec<Assigned>,
    /// Monitors that are no longer assigned.
    pub removes: Vec<MonitorId>,
}

impl Delta {
    /// Collects `upserts` only if they fit in one message. Otherwise the delta is empty and follows no
    /// revision, so the session sends a snapshot instead.
    #[must_use]
    pub fn new(
        position: Position,
        prev_revision: u64,
        upserts: impl ExactSizeIterator<Item = Assigned>,
        removes: Vec<MonitorId>,
    ) -> Self {
        let (prev_revision, upserts, removes) = match upserts.len() <= SNAPSHOT_PART {
            true => (prev_revision, upserts.collect(), removes),
            false => (NO_REVISION, Vec::new(), Vec::new()),
        };
        Self {
            position,
            prev_revision,
            upserts,
            removes,
        }
    }
}

/// A monitor that an agent cannot check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Reject {
    pub monitor: MonitorId,
    pub reason: MonitorRejectionReason,
    /// A human-readable line.
    pub text: String,
}

/// Why an agent cannot check a monitor.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum MonitorRejectionReason {
    /// The agent does not support the check type or one of its options.
    Unsupported,
    /// The agent's policy denies the target's address.
    AddressDenied,
    /// The agent has reached its monitor limit.
    Limit,
    Invalid,
}
