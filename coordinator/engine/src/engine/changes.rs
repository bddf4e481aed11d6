//! The limits and the retention of removal records and changes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use vigilmon_common::time::Time;
use vigilmon_store::undo::{ChangeId, ChangeRetention};
use vigilmon_store::{Change, StoreError};

use super::context::EngineContext;
use super::projects::ProjectState;

const MIB: u64 = 1024 * 1024;

/// The most bytes that a project may use.
pub(super) struct Limits {
    pub(super) removals: u64,
    /// For the versions in one change.
    pub(super) versions: u64,
    pub(super) changes: u64,
}

impl Limits {
    pub(super) fn of(project: &ProjectState) -> Self {
        let (removals, versions, changes) = match project.settings().trusted {
            true => (64 * MIB, 16 * MIB, 64 * MIB),
            false => (MIB, MIB, 4 * MIB),
        };
        Self {
            removals,
            versions,
            changes,
        }
    }
}

/// A project's latest change ID, and the bytes of changes since their last expiry.
#[derive(Default)]
pub(crate) struct ChangeCounters {
    latest: AtomicU64,
    recorded: AtomicU64,
}

impl ChangeCounters {
    /// Only the fleet owner calls this.
    pub(super) fn next_id(&self, now: Time) -> ChangeId {
        let id = ChangeId(self.latest.load(Ordering::Relaxed)).next(now);
        self.continue_after(id);
        id
    }

    pub(super) fn continue_after(&self, id: ChangeId) {
        self.latest.fetch_max(id.0, Ordering::Relaxed);
    }

    pub(super) fn add(&self, bytes: u64) {
        self.recorded.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Applies the retention to all projects if `is_hourly`, and otherwise to those that have recorded a
/// quarter of their limit. The stores must be settled.
pub(super) async fn expire(
    context: &EngineContext,
    is_hourly: bool,
    trusted: Time,
) -> Result<(), StoreError> {
    let (history, projects) = (&context.stores.history, context.projects.all());
    let retention = |limits| ChangeRetention {
        oldest: trusted - context.change_retention,
        limits,
    };
    let mut limits = BTreeMap::new();
    for project in &projects {
        let (limit, recorded) = (Limits::of(project).changes, &project.changes.recorded);
        limits.insert(project.id, limit);
        if is_hourly {
            recorded.store(0, Ordering::Relaxed);
            expire_removals(context, project, trusted).await?;
        } else if recorded.load(Ordering::Relaxed) >= limit / 4 {
            recorded.store(0, Ordering::Relaxed);
            history
                .expire_changes(retention([(project.id, limit)].into()), Some(project.id))
                .await?;
        }
    }
    if is_hourly {
        history.expire_changes(retention(limits), None).await?;
    }
    Ok(())
}

/// This does not need the fleet owner, which never restores an expired record.
async fn expire_removals(
    context: &EngineContext,
    project: &ProjectState,
    trusted: Time,
) -> Result<(), StoreError> {
    let expired: Vec<_> = {
        let directory = project.directory.read();
        let expired = directory
            .removals()
            .iter()
            .filter(|it| it.is_expired(trusted));
        expired.map(|it| it.id).collect()
    };
    if !expired.is_empty() {
        let deletions = expired.iter().copied().map(Change::DeleteRemoval);
        context.stores.state.commit(deletions.collect()).await?;
        let mut directory = project.directory.write();
        expired
            .iter()
            .for_each(|id| directory.removals_mut().delete(id));
    }
    Ok(())
}
