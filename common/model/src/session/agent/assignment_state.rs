//! The agent's copy of its assignment. Snapshots are staged and swapped atomically, and deltas are
//! verified before they are applied.
//!
//! A mismatched message changes nothing and returns [`Mismatch`], after which the agent requests a
//! snapshot. Deltas are ignored while a snapshot is pending, because it includes them.

use std::collections::BTreeMap;

use super::held::Held;
use crate::id::{Epoch, MonitorId};
use crate::identity::AssignmentDigest;
use crate::schedule::CompactAssignment;
use crate::session::assignment::{Assigned, Delta, MonitorRejectionReason, Position, Reject};

/// The maximum number of monitors per agent. Each further monitor is reported as rejected.
pub const MONITORS_MAX: usize = 100_000;
/// The maximum number of rejections in one message, which is enough to diagnose the cause.
const REJECTS_MAX: usize = 1000;
/// The position of an assignment from local storage. No store has this epoch.
const RESTORED: Position = Position {
    scope: 0,
    epoch: Epoch::from_bytes([0; 16]),
    revision: 0,
    digest: AssignmentDigest::EMPTY,
};

/// A snapshot or delta is inconsistent with the agent's state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Mismatch;

/// A change of the assigned monitors, to be applied atomically.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Change {
    /// The resulting version. `None` if the assignment has expired.
    pub position: Option<Position>,
    /// New and changed monitors. Expanding all of them together would take several times the
    /// agent's usual memory.
    pub upserts: Vec<CompactAssignment>,
    /// Monitors to stop.
    pub removes: Vec<MonitorId>,
    /// The monitors in this change that the session itself rejected.
    pub rejects: Vec<Reject>,
}

impl Change {
    /// Whether the monitors come from local storage instead of a coordinator.
    #[must_use]
    pub fn is_restored(&self) -> bool {
        self.position == Some(RESTORED)
    }
}

/// The current assignment, and any snapshot that is being received.
#[derive(Debug)]
pub(super) struct AssignmentState {
    limit: usize,
    position: Option<Position>,
    monitors: BTreeMap<MonitorId, Held>,
    /// The monitors beyond the limit, which start when there is room. `monitors` has their rejections.
    excess: BTreeMap<MonitorId, Held>,
    rejected: BTreeMap<MonitorId, Reject>,
    staged: Option<Staged>,
    awaits_snapshot: bool,
}

#[derive(Debug)]
struct Staged {
    position: Position,
    expected: usize,
    digest: AssignmentDigest,
    monitors: Vec<Held>,
}

impl AssignmentState {
    pub(super) const fn new(limit: usize) -> Self {
        Self {
            limit,
            position: None,
            monitors: BTreeMap::new(),
            excess: BTreeMap::new(),
            rejected: BTreeMap::new(),
            staged: None,
            awaits_snapshot: false,
        }
    }

    pub(super) const fn position(&self) -> Option<Position> {
        self.position
    }

    pub(super) fn is_restored(&self) -> bool {
        self.position == Some(RESTORED)
    }

    /// The position to report to the coordinator. A restored assignment has none, because it lacks
    /// the monitors that the previous process could not read, and must be replaced by a snapshot.
    pub(super) fn reported(&self) -> Option<Position> {
        self.position.filter(|_| !self.is_restored())
    }

    /// The monitors that this version can read.
    pub(super) fn known(&self) -> impl Iterator<Item = &CompactAssignment> {
        self.monitors.values().filter_map(Held::known)
    }

    /// Fills an empty assignment from local storage.
    pub(super) fn restore(&mut self, monitors: Vec<CompactAssignment>) -> Change {
        self.position = Some(RESTORED);
        let mut change = self.empty_change();
        for assignment in monitors {
            self.put(Held::Known(assignment), None, &mut change);
        }
        change
    }

    pub(super) fn get(&self, monitor: MonitorId) -> Option<&Held> {
        self.monitors.get(&monitor)
    }

    /// The rejected monitors, up to the limit for one message.
    pub(super) fn rejects(&self) -> Vec<Reject> {
        self.rejected.values().take(REJECTS_MAX).cloned().collect()
    }

    pub(super) fn room_for_rejects(&self) -> usize {
        REJECTS_MAX.saturating_sub(self.rejected.len())
    }

    /// Records the monitors that were rejected while applying a change.
    pub(super) fn rejected(&mut self, rejects: Vec<Reject>) {
        let assigned = rejects
            .into_iter()
            .filter(|r| self.monitors.contains_key(&r.monitor));
        self.rejected.extend(assigned.map(|r| (r.monitor, r)));
    }

    /// Discards a partial snapshot and keeps the current assignment.
    pub(super) fn disconnected(&mut self) {
        self.staged = None;
        self.awaits_snapshot = false;
    }

    /// Call when a snapshot is requested, or announced by Welcome.
    pub(super) fn await_snapshot(&mut self) {
        self.staged = None;
        self.awaits_snapshot = true;
    }

    pub(super) fn begin(&mut self, position: Position, monitors: u32) {
        self.awaits_snapshot = true;
        self.staged = Some(Staged {
            position,
            expected: usize::try_from(monitors).unwrap_or(usize::MAX),
            digest: AssignmentDigest::EMPTY,
            monitors: Vec::new(),
        });
    }

    pub(super) fn part(&mut self, monitors: Vec<Assigned>) -> Result<(), Mismatch> {
        let staged = self.staged.as_mut().ok_or(Mismatch)?;
        for item in monitors {
            let item = Held::from(item);
            staged.digest.add(item.monitor(), item.spec_hash());
            // An unchanged monitor keeps the specification that it shares with the scheduler.
            let current = self.monitors.get(&item.monitor());
            let unchanged = current.filter(|current| **current == item).cloned();
            staged.monitors.push(unchanged.unwrap_or(item));
        }
        if staged.monitors.len() > staged.expected {
            self.staged = None;
            return Err(Mismatch);
        }
        Ok(())
    }

    /// Activates the staged snapshot if it has the announced size and digest.
    pub(super) fn end(&mut self) -> Result<Change, Mismatch> {
        let staged = self.staged.take().ok_or(Mismatch)?;
        let as_announced =
            staged.monitors.len() == staged.expected && staged.digest == staged.position.digest;
        if !as_announced {
            return Err(Mismatch);
        }
        self.awaits_snapshot = false;
        self.position = Some(staged.position);
        self.excess.clear();
        let old = std::mem::take(&mut self.monitors);
        let mut change = self.empty_change();
        for item in staged.monitors {
            let before = old.get(&item.monitor());
            self.put(item, before, &mut change);
        }
        let is_removed = |monitor: &MonitorId| !self.monitors.contains_key(monitor);
        change.removes.extend(old.into_keys().filter(is_removed));
        // Inserting in order leaves the nodes half empty, whereas collecting fills them.
        self.monitors = std::mem::take(&mut self.monitors).into_iter().collect();
        let is_assigned = |monitor: &MonitorId, _: &mut Reject| self.monitors.contains_key(monitor);
        self.rejected.retain(is_assigned);
        Ok(change)
    }

    /// Applies a delta that follows the current revision. Returns `None` while a snapshot is
    /// pending.
    pub(super) fn delta(&mut self, delta: Delta) -> Result<Option<Change>, Mismatch> {
        if self.awaits_snapshot {
            return Ok(None);
        }
        let current = self.position.ok_or(Mismatch)?;
        let follows = current.scope == delta.position.scope
            && current.epoch == delta.position.epoch
            && current.revision == delta.prev_revision;
        if !follows || self.digest_after(&delta, current) != delta.position.digest {
            return Err(Mismatch);
        }
        self.position = Some(delta.position);
        let mut change = self.empty_change();
        for monitor in delta.removes {
            if self.take(monitor).is_some() {
                self.rejected.remove(&monitor);
                change.removes.push(monitor);
            }
        }
        for item in delta.upserts {
            let item = Held::from(item);
            let before = self.take(item.monitor());
            self.put(item, before.as_ref(), &mut change);
        }
        while self.has_room()
            && let Some((monitor, item)) = self.excess.pop_first()
        {
            let before = self.take(monitor);
            self.put(item, before.as_ref(), &mut change);
        }
        Ok(Some(change))
    }

    /// Clears the assignment.
    pub(super) fn expire(&mut self) -> Change {
        self.position = None;
        self.excess.clear();
        self.rejected.clear();
        let removes = std::mem::take(&mut self.monitors).into_keys().collect();
        Change {
            removes,
            ..self.empty_change()
        }
    }

    fn empty_change(&self) -> Change {
        Change {
            position: self.position,
            upserts: Vec::new(),
            removes: Vec::new(),
            rejects: Vec::new(),
        }
    }

    fn digest_after(&self, delta: &Delta, current: Position) -> AssignmentDigest {
        let mut digest = current.digest;
        let mut touched = BTreeMap::new();
        for &monitor in &delta.removes {
            touched.insert(monitor, None);
        }
        for item in &delta.upserts {
            touched.insert(item.monitor(), Some(item.spec_hash()));
        }
        for (monitor, after) in touched {
            if let Some(before) = self.monitors.get(&monitor) {
                digest.remove(monitor, before.spec_hash());
            }
            if let Some(spec_hash) = after {
                digest.add(monitor, spec_hash);
            }
        }
        digest
    }

    fn has_room(&self) -> bool {
        self.monitors.len() - self.excess.len() < self.limit
    }

    fn take(&mut self, monitor: MonitorId) -> Option<Held> {
        self.excess.remove(&monitor);
        self.monitors.remove(&monitor)
    }

    fn put(&mut self, item: Held, before: Option<&Held>, change: &mut Change) {
        let item = if self.has_room() {
            item
        } else {
            let rejection = beyond_limit(&item, self.limit);
            self.excess.insert(item.monitor(), item);
            rejection
        };
        if before != Some(&item) {
            self.rejected.remove(&item.monitor());
        }
        match &item {
            Held::Known(_) if before == Some(&item) => {}
            Held::Known(assignment) => change.upserts.push(assignment.clone()),
            Held::Rejected(rejected) => {
                change.rejects.push(rejected.reject.clone());
                // Stop the previous check, whose specification is now outdated.
                if before.and_then(Held::known).is_some() {
                    change.removes.push(item.monitor());
                }
            }
        }
        self.monitors.insert(item.monitor(), item);
    }
}

fn beyond_limit(item: &Held, limit: usize) -> Held {
    let reject = Reject {
        monitor: item.monitor(),
        reason: MonitorRejectionReason::Limit,
        text: format!(
            "the agent has reached its monitor limit ({limit}); add agents to the region"
        ),
    };
    Held::rejected(item.spec_hash(), reject)
}

#[cfg(test)]
mod tests;
