//! A project's maintenance log in memory, and the public status that depends on it.
//!
//! The fleet owner adds records (`fleet/maintenance.rs`), and the janitor removes expired ones. Lock the
//! directory before the maintenance log, and that before the uptime log.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{RwLock, RwLockReadGuard};
use vigilmon_common::decide::{self, Status};
use vigilmon_common::heartbeat::{self, HeartbeatStatus};
use vigilmon_common::id::MonitorId;
use vigilmon_common::maintenance::{LogChange, MaintenanceLog, PublicWindow, Target};
use vigilmon_common::status_page::mailing::{Announcement, Event};
use vigilmon_common::status_page::{
    EntryStatus, Inactivity, PageEntry, PageEntryStatus, PublicStatus, StatusPage,
};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Span, Spans};
use vigilmon_store::{Change, StoreError};

use super::context::EngineContext;
use super::directory::Directory;
use super::projects::ProjectState;

#[derive(Default)]
pub(crate) struct SharedMaintenance {
    log: RwLock<MaintenanceLog>,
    version: AtomicU64,
}

impl SharedMaintenance {
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, MaintenanceLog> {
        self.log.read()
    }

    /// Applies committed changes.
    pub(crate) fn apply(&self, changes: impl IntoIterator<Item = LogChange>) {
        let mut log = self.log.write();
        changes.into_iter().for_each(|change| log.apply(change));
        self.version.fetch_add(1, Ordering::SeqCst);
    }

    /// Incremented by every change. Read it before the log.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::SeqCst)
    }
}

/// Deletes the records that ended before `oldest`, and keeps queries fast.
pub(super) async fn sweep(context: &EngineContext, oldest: Time) -> Result<(), StoreError> {
    for project in context.projects.all() {
        let expired = project.maintenance.read().expired(oldest);
        if !expired.is_empty() {
            let removals = || expired.iter().copied().map(LogChange::Remove);
            let changes = removals().map(Change::Maintenance).collect();
            context.stores.state.commit(changes).await?;
            project.maintenance.apply(removals());
        }
        project.maintenance.log.write().advance(context.clock.now());
    }
    Ok(())
}

/// A monitor or heartbeat, as maintenance windows match it.
pub(super) fn target(directory: &Directory, id: MonitorId) -> Option<Target<'_>> {
    let monitor = directory.monitor_by_id(id).map(|it| Target::from(&**it));
    monitor.or_else(|| Some(Target::from(&**directory.heartbeat_by_id(id)?)))
}

impl ProjectState {
    /// Calls `read` with a function that returns the maintenance of a monitor or heartbeat since
    /// `from`. The directory is locked meanwhile.
    pub(super) fn with_maintenance<T>(
        &self,
        from: Time,
        now: Time,
        read: impl FnOnce(&dyn Fn(MonitorId) -> Spans) -> T,
    ) -> T {
        let (directory, log) = (self.directory.read(), self.maintenance.read());
        let log = log.at(now);
        let to = Time::FAR_FUTURE;
        read(&|id| {
            let spans = target(&directory, id).map(|it| log.spans(it, Span { from, to }));
            spans.unwrap_or_default()
        })
    }

    /// The status of each monitor and heartbeat for subscriber emails, or `None` for one that was
    /// deleted. A flapping monitor stays down, because emails would otherwise follow every cycle.
    pub(crate) fn public_statuses(
        &self,
        ids: &[MonitorId],
        now: Time,
    ) -> Vec<Option<PageEntryStatus>> {
        self.apply_maintenance(ids, self.measured_statuses(ids), now)
    }

    pub(super) fn is_any_down(&self, ids: &[MonitorId]) -> bool {
        let mut measured = ids.iter().zip(self.measured_statuses(ids));
        measured.any(|(id, status)| {
            status.is_some_and(|it| self.apply_flapping(*id, it).status == PublicStatus::Down)
        })
    }

    fn measured_statuses(&self, ids: &[MonitorId]) -> Vec<Option<PageEntryStatus>> {
        let (monitors, heartbeats) = (self.statuses.read(), self.heartbeat_statuses.read());
        let status = |id: &MonitorId| {
            let monitor = monitors.get(id).map(of_monitor);
            monitor.or_else(|| heartbeats.get(id).map(of_heartbeat))
        };
        ids.iter().map(status).collect()
    }

    fn apply_flapping(&self, id: MonitorId, status: PageEntryStatus) -> PageEntryStatus {
        if !status.is_failing() {
            return status;
        }
        let open = self.incidents.find(Some(id), None, true, |_| true, 1);
        open.first().map_or(status, |it| status.with_flapping(it))
    }

    fn apply_maintenance(
        &self,
        ids: &[MonitorId],
        measured: Vec<Option<PageEntryStatus>>,
        now: Time,
    ) -> Vec<Option<PageEntryStatus>> {
        let failing = measured.iter().flatten().filter(|it| it.is_failing());
        let Some(from) = failing.map(|it| it.since.min(now)).min() else {
            return measured;
        };
        self.with_maintenance(from, now, |maintenance| {
            let all = ids.iter().zip(measured);
            all.map(|(id, status)| Some(status?.with_maintenance(&maintenance(*id), now)))
                .collect()
        })
    }

    /// The statuses that pages show. Unlike in [`Self::public_statuses`], a flapping monitor is degraded while
    /// it is up, and inactive entries differ from unknown ones.
    pub(crate) fn entry_statuses(&self, ids: &[MonitorId], now: Time) -> Vec<Option<EntryStatus>> {
        let measured = ids.iter().zip(self.measured_statuses(ids));
        let current = measured.map(|(id, status)| status.map(|it| self.apply_flapping(*id, it)));
        self.with_inactivity(ids, self.apply_maintenance(ids, current.collect(), now))
    }

    pub(super) fn with_inactivity(
        &self,
        ids: &[MonitorId],
        statuses: Vec<Option<PageEntryStatus>>,
    ) -> Vec<Option<EntryStatus>> {
        let (monitors, heartbeats) = (self.statuses.read(), self.heartbeat_statuses.read());
        let entry = |(id, status): (&MonitorId, Option<PageEntryStatus>)| {
            let monitor = monitors.get(id).map(|it| it.status);
            let inactivity = match (monitor, heartbeats.get(id).map(|it| it.status)) {
                (Some(Status::Paused), _) | (_, Some(HeartbeatStatus::Paused)) => {
                    Some(Inactivity::Paused)
                }
                (_, Some(HeartbeatStatus::New)) => Some(Inactivity::NeverPinged),
                _ => None,
            };
            Some(EntryStatus {
                status: status?,
                inactivity,
            })
        };
        ids.iter().zip(statuses).map(entry).collect()
    }

    /// The page's windows that are in progress or start within `ahead`.
    pub(crate) fn public_windows(
        &self,
        page: &StatusPage,
        now: Time,
        ahead: Duration,
    ) -> Vec<PublicWindow> {
        let (directory, log) = (self.directory.read(), self.maintenance.read());
        log.upcoming(&entries(page, &directory), now, ahead)
    }

    /// See [`MaintenanceLog::announcements`].
    pub(super) fn announcements(&self, ids: &[MonitorId], now: Time) -> Vec<(Time, Announcement)> {
        let (directory, log) = (self.directory.read(), self.maintenance.read());
        let entries: Vec<_> = ids
            .iter()
            .filter_map(|id| target(&directory, *id))
            .collect();
        log.announcements(&entries, now)
    }

    /// Makes the durations in a resolution exclude maintenance, as those on the page do. A resolution
    /// does not show the start of an outage, so the start is moved.
    pub(super) fn exclude_maintenance(&self, event: &mut Event, now: Time) {
        let Event::OutagesEnded(outages) = event else {
            return;
        };
        let earliest = outages.iter().map(|it| it.since).fold(now, Time::min);
        self.with_maintenance(earliest, now, |maintenance| {
            for outage in outages {
                let (from, to) = (outage.since, outage.ended_at.unwrap_or(now));
                outage.since = from + maintenance(outage.watched).covered(Span { from, to });
            }
        });
    }

    /// The page's windows that ended after `since`.
    pub(super) fn completed_windows(
        &self,
        page: &StatusPage,
        since: Time,
        now: Time,
    ) -> Vec<PublicWindow> {
        let (directory, log) = (self.directory.read(), self.maintenance.read());
        log.completed(&entries(page, &directory), since, now)
    }
}

fn entries<'a>(page: &StatusPage, directory: &'a Directory) -> Vec<(String, Target<'a>)> {
    let entry = |it: &PageEntry| Some((page.label(it), target(directory, it.watched)?));
    page.entries.iter().filter_map(entry).collect()
}

const fn of_monitor(summary: &decide::StatusSummary) -> PageEntryStatus {
    let status = match summary.status {
        Status::Up => PublicStatus::Up,
        Status::Degraded => PublicStatus::Degraded,
        Status::Down => PublicStatus::Down,
        Status::Unknown | Status::Paused => PublicStatus::Unknown,
    };
    let since = summary.since;
    PageEntryStatus { status, since }
}

const fn of_heartbeat(summary: &heartbeat::StatusSummary) -> PageEntryStatus {
    let status = match summary.status {
        // A late ping has not been missed yet.
        HeartbeatStatus::Up | HeartbeatStatus::Late => PublicStatus::Up,
        HeartbeatStatus::Down => PublicStatus::Down,
        HeartbeatStatus::New | HeartbeatStatus::Paused => PublicStatus::Unknown,
    };
    let since = summary.since;
    PageEntryStatus { status, since }
}
