//! Sends snapshots and deltas to the agent, and resynchronizes after a lost change.

use super::{CoordinatorEnd, Effect};
use crate::session::assignment::{Assigned, Delta, Position, Snapshot};
use crate::session::messages::CoordinatorMessage;

/// The number of monitors per snapshot message. Even with the largest bodies, this is far below the
/// message size limit.
pub const SNAPSHOT_PART: usize = 64;
/// The most removals in one delta. They take 18 bytes each, and a message is limited to 4 MiB.
pub(super) const REMOVES_MAX: usize = 50_000;
/// The number of consecutive outdated keepalives after which a delta counts as lost. A single one
/// may have crossed the delta in transit.
const STALE_KEEPALIVES_MAX: u32 = 2;
/// The most outdated keepalives that are ignored while a snapshot is in transit: five minutes' worth.
const TRANSIT_KEEPALIVES_MAX: u32 = 60;

/// The state of a snapshot transfer.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Transfer {
    /// No snapshot is pending.
    Done,
    /// Requested from the fleet owner.
    Requested,
    /// Sent but not acknowledged.
    Sent,
}

/// The latest snapshot, until the agent reports it. Another copy would only queue behind it.
#[derive(Clone, Copy, Debug)]
pub(super) struct InTransit {
    position: Position,
    ignored_keepalives: u32,
}

impl CoordinatorEnd {
    /// Ends the transit if the agent reports the snapshot, or a delta that was sent after it. The
    /// assignment that the snapshot replaces can have the same revision, or a higher one.
    pub(super) fn confirm_snapshot(&mut self, reported: Position) {
        let Some(InTransit { position, .. }) = self.in_transit else {
            return;
        };
        let is_later = reported.epoch == position.epoch
            && reported.revision > position.revision
            && reported.revision <= self.position.revision;
        if reported == position || is_later {
            self.in_transit = None;
        }
    }

    /// Requests a snapshot if the position that the agent reports shows a lost change.
    pub(super) fn check_position(&mut self, reported: Option<Position>, out: &mut Vec<Effect>) {
        if let Some(reported) = reported {
            self.confirm_snapshot(reported);
        }
        if reported == Some(self.position) {
            self.stale_keepalives = 0;
            self.finish_transfer();
            return;
        }
        if let Some(transit) = &mut self.in_transit
            && transit.ignored_keepalives < TRANSIT_KEEPALIVES_MAX
        {
            transit.ignored_keepalives += 1;
            return;
        }
        let same_revision = reported.is_some_and(|reported| {
            reported.epoch == self.position.epoch && reported.revision == self.position.revision
        });
        self.stale_keepalives += 1;
        let lost = self.stale_keepalives >= STALE_KEEPALIVES_MAX;
        if lost || (same_revision && self.snapshot == Transfer::Done) {
            self.request_snapshot(out);
        }
    }

    /// Records that the agent has everything that was sent. A fetch for skipped deltas stays pending,
    /// because requesting it again would restart it.
    pub(super) fn finish_transfer(&mut self) {
        if self.snapshot != Transfer::Requested || self.skipped.is_none() {
            self.snapshot = Transfer::Done;
        }
    }

    /// Requests one snapshot for all skipped deltas, once the previous snapshot has arrived.
    pub(super) fn catch_up(&mut self, out: &mut Vec<Effect>) {
        if self.in_transit.is_none() && self.skipped.is_some() {
            self.request_snapshot(out);
        }
    }

    pub(super) fn request_snapshot(&mut self, out: &mut Vec<Effect>) {
        self.stale_keepalives = 0;
        if self.snapshot != Transfer::Requested {
            self.snapshot = Transfer::Requested;
            out.push(Effect::WantSnapshot);
        }
    }

    pub(super) fn on_snapshot(&mut self, snapshot: Snapshot, out: &mut Vec<Effect>) {
        let is_older = snapshot.position.epoch == self.position.epoch
            && snapshot.position.revision < self.position.revision;
        if is_older {
            // A newer delta was sent while the snapshot was being fetched.
            out.push(Effect::WantSnapshot);
            return;
        }
        self.position = snapshot.position;
        // A delta that was skipped during the fetch can be newer than the snapshot.
        self.skipped = self.skipped.filter(|skipped| {
            skipped.epoch == snapshot.position.epoch
                && skipped.revision > snapshot.position.revision
        });
        let monitors = snapshot.monitors.iter();
        self.validator.assigned = monitors.map(Assigned::monitor).collect();
        self.send_snapshot(snapshot, out);
    }

    pub(super) fn send_snapshot(&mut self, snapshot: Snapshot, out: &mut Vec<Effect>) {
        self.snapshot = Transfer::Sent;
        self.stale_keepalives = 0;
        let position = snapshot.position;
        self.in_transit = Some(InTransit {
            position,
            ignored_keepalives: 0,
        });
        let monitors = u32::try_from(snapshot.monitors.len()).unwrap_or(u32::MAX);
        out.push(Effect::Send(CoordinatorMessage::SnapshotBegin {
            position,
            monitors,
        }));
        let mut rest = snapshot.monitors.into_iter();
        while rest.len() > 0 {
            let part = rest.by_ref().take(SNAPSHOT_PART).collect();
            out.push(Effect::Send(CoordinatorMessage::SnapshotPart(part)));
        }
        out.push(Effect::Send(CoordinatorMessage::SnapshotEnd));
    }

    pub(super) fn delta(&mut self, delta: Delta, out: &mut Vec<Effect>) {
        let same_epoch = delta.position.epoch == self.position.epoch;
        if same_epoch && delta.position.revision <= self.position.revision {
            // A snapshot already included this delta.
            return;
        }
        let follows = same_epoch && delta.prev_revision == self.position.revision;
        if !follows || delta.upserts.len() > SNAPSHOT_PART || delta.removes.len() > REMOVES_MAX {
            self.skipped = Some(delta.position);
            self.catch_up(out);
            return;
        }
        self.position = delta.position;
        for monitor in &delta.removes {
            self.validator.assigned.remove(monitor);
        }
        let upserts = delta.upserts.iter().map(Assigned::monitor);
        self.validator.assigned.extend(upserts);
        out.push(Effect::Send(CoordinatorMessage::Delta(delta)));
    }
}
