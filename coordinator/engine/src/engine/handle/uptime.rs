//! Handle methods that compute the uptime of monitors and heartbeats.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::{Name, has_labels};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{
    CountedOutages, Evaluable, IN_MEMORY, Span, UPTIME_PERIODS, Uptime, UptimeAt, UptimeMark,
    outages,
};

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::older_uptime_marks::OlderUptimeMarks;
use crate::engine::uptime::{close_unevaluated, of_heartbeat, of_monitor};

/// How many monitors are read while the uptime log is locked against the owners.
pub(crate) const BATCH: usize = 200;

/// Recent uptime, with one value for each period of [`UPTIME_PERIODS`].
pub type RecentUptimes = [Uptime; UPTIME_PERIODS.len()];

/// A monitor or heartbeat in an uptime report.
#[derive(Clone, Debug)]
pub struct Watched {
    pub id: MonitorId,
    pub name: Name,
    pub created_at: Time,
}

impl Handle {
    /// Stores the marks that a shutdown would store, so that a backup has the current figures.
    pub async fn checkpoint_uptime(&self) -> Result<(), CommandError> {
        let stored = close_unevaluated(&self.context).await;
        stored.map_err(|error| CommandError::Unavailable(error.to_string()))
    }

    /// Finds a monitor or heartbeat by ID or name.
    #[must_use]
    pub fn watched(&self, reference: &str) -> Option<Watched> {
        let directory = self.directory.read();
        let monitor = directory.monitor(reference);
        let monitor = monitor.map(|one| (one.id, &one.spec.name, one.created_at));
        let heartbeat = || {
            let one = directory.heartbeat(reference)?;
            Some((one.id, &one.spec.name, one.created_at))
        };
        monitor.or_else(heartbeat).map(Watched::of)
    }

    /// The first `limit` monitors and the first `limit` heartbeats whose names sort after `name`.
    pub fn watched_after(&self, name: &str, limit: usize) -> Vec<Watched> {
        let directory = self.directory.read();
        let monitors = directory.monitors_after(name).take(limit);
        let monitors = monitors.map(|one| (one.id, &one.spec.name, one.created_at));
        let heartbeats = directory.heartbeats_after(name).take(limit);
        let heartbeats = heartbeats.map(|one| (one.id, &one.spec.name, one.created_at));
        monitors.chain(heartbeats).map(Watched::of).collect()
    }

    /// The monitors and heartbeats that have all of `labels`, sorted by name.
    #[must_use]
    pub fn watched_with_labels(&self, labels: &BTreeMap<String, String>) -> Vec<Watched> {
        let directory = self.directory.read();
        let monitors = directory.monitors_after("");
        let monitors = monitors.filter(|one| has_labels(&one.spec.labels, labels));
        let monitors = monitors.map(|one| (one.id, &one.spec.name, one.created_at));
        let heartbeats = directory.heartbeats_after("");
        let heartbeats = heartbeats.filter(|one| has_labels(&one.spec.labels, labels));
        let heartbeats = heartbeats.map(|one| (one.id, &one.spec.name, one.created_at));
        let mut all: Vec<Watched> = monitors.chain(heartbeats).map(Watched::of).collect();
        all.sort_by(|a, b| a.name.as_str().cmp(b.name.as_str()));
        all
    }

    /// The recent uptime of these monitors and heartbeats. It is computed from memory, which is
    /// fast enough for every row of a list.
    #[must_use]
    pub fn recent_uptimes(&self, targets: &[MonitorId]) -> HashMap<MonitorId, RecentUptimes> {
        let created: Vec<(MonitorId, Time)> = {
            let directory = self.directory.read();
            let created = |id: &MonitorId| Some((*id, directory.watched_since(*id)?));
            targets.iter().filter_map(created).collect()
        };
        let now = self.context.clock.now();
        let spans = UPTIME_PERIODS.map(|(_, back)| Span {
            from: now - back,
            to: now,
        });
        let evaluable: Vec<Evaluable> = created
            .iter()
            .map(|(id, _)| self.evaluability(*id))
            .collect();
        self.read_uptime(now - IN_MEMORY, now, |log| {
            let figures = created.into_iter().zip(evaluable);
            figures
                .map(|((id, created), evaluable)| (id, log.of(id, created, evaluable, spans)))
                .collect()
        })
    }

    /// The uptime of monitors, given with their creation times, in the last `period` of at most
    /// [`IN_MEMORY`]. It is fast enough to sort all monitors by.
    #[must_use]
    pub fn recent_uptime(&self, targets: &[(MonitorId, Time)], period: Duration) -> Vec<Uptime> {
        let now = self.context.clock.now();
        let span = Span {
            from: now - period,
            to: now,
        };
        let evaluable: Vec<Evaluable> = targets
            .iter()
            .map(|(id, _)| self.evaluability(*id))
            .collect();
        self.read_uptime(span.from, now, |log| {
            let uptime = |(&(id, created), evaluable): (&(MonitorId, Time), Evaluable)| {
                let [uptime] = log.of(id, created, evaluable, [span]);
                uptime
            };
            targets.iter().zip(evaluable).map(uptime).collect()
        })
    }

    /// The uptime of monitors and heartbeats in a span, in input order. Data older than the
    /// in-memory log is fetched from the history in one read.
    pub async fn uptime(
        &self,
        targets: &[Watched],
        span: Span,
    ) -> Result<Vec<Uptime>, CommandError> {
        self.uptime_page(targets, span, false).await
    }

    /// Like [`Self::uptime`]. A page that continues a report reuses what the previous page has read.
    pub async fn uptime_page(
        &self,
        targets: &[Watched],
        span: Span,
        is_continued: bool,
    ) -> Result<Vec<Uptime>, CommandError> {
        self.measure_uptime(targets, span, is_continued, None).await
    }

    /// Like [`Self::uptime`], and also returns the outages that the figures count.
    pub async fn uptime_with_outages(
        &self,
        targets: &[Watched],
        span: Span,
    ) -> Result<(Vec<Uptime>, CountedOutages), CommandError> {
        let mut outages = CountedOutages::default();
        let uptimes = self
            .measure_uptime(targets, span, false, Some(&mut outages))
            .await?;
        Ok((uptimes, outages))
    }

    /// The figures and `outages` come from one read of the log, so they always agree.
    async fn measure_uptime(
        &self,
        targets: &[Watched],
        span: Span,
        is_continued: bool,
        mut outages: Option<&mut CountedOutages>,
    ) -> Result<Vec<Uptime>, CommandError> {
        let now = self.context.clock.now();
        let ids: Vec<MonitorId> = targets.iter().map(|one| one.id).collect();
        let older = self
            .older_uptime_marks(span.from, now, is_continued)
            .await?;
        let evaluable: Vec<Evaluable> = ids.iter().map(|id| self.evaluability(*id)).collect();
        let read = |log: &UptimeAt<'_>| {
            let uptime = |(one, evaluable): (&Watched, Evaluable)| {
                let [uptime] = log.of(one.id, one.created_at, evaluable, [span]);
                if let Some(all) = outages.as_mut().filter(|_| uptime.outages > 0) {
                    all.extend(log.counted_outages(one.id, one.created_at, evaluable, span));
                }
                uptime
            };
            targets.iter().zip(evaluable).map(uptime).collect()
        };
        Ok(self.read_extended(&ids, older.as_deref(), span.from, now, read))
    }

    /// Like [`Self::read_uptime`], with the older marks of these monitors and heartbeats.
    pub(super) fn read_extended<T>(
        &self,
        ids: &[MonitorId],
        older: Option<&OlderUptimeMarks>,
        from: Time,
        now: Time,
        read: impl FnOnce(&UptimeAt<'_>) -> T,
    ) -> T {
        let Some(older) = older else {
            return self.read_uptime(from, now, read);
        };
        let excerpt = self.context.uptime.read().excerpt(ids);
        let log = excerpt.with(&older.of(ids));
        self.project.with_maintenance(from, now, |maintenance| {
            read(&log.at(now).excluding(maintenance))
        })
    }

    /// The marks since `from`, unless the in-memory log has all of them.
    pub(super) async fn older_uptime_marks(
        &self,
        from: Time,
        now: Time,
        may_reuse: bool,
    ) -> Result<Option<Arc<OlderUptimeMarks>>, CommandError> {
        if from >= now - IN_MEMORY {
            return Ok(None);
        }
        let cache = &self.context.older_uptime_marks;
        if may_reuse && let Some(cached) = cache.get(self.project.id, from) {
            return Ok(Some(cached));
        }
        // The history lacks the outages of incidents that are not archived yet. These are read
        // first, so that an incident that is being archived is found in one of the two.
        let incidents = self.incidents(false);
        let mut marks: Vec<UptimeMark> = incidents.iter().flat_map(|one| outages(one)).collect();
        let stored = self.stores().history.marks(from).await;
        marks.extend(stored.map_err(|error| CommandError::Unavailable(error.to_string()))?);
        let older = Arc::new(OlderUptimeMarks::new(self.project.id, from, marks));
        cache.set(Some(Arc::clone(&older)));
        Ok(Some(older))
    }

    /// Reads the uptime log, excluding the maintenance since `from`.
    pub(super) fn read_uptime<T>(
        &self,
        from: Time,
        now: Time,
        read: impl FnOnce(&UptimeAt<'_>) -> T,
    ) -> T {
        self.project.with_maintenance(from, now, |maintenance| {
            read(&self.context.uptime.read().at(now).excluding(maintenance))
        })
    }

    pub(super) fn evaluability(&self, id: MonitorId) -> Evaluable {
        let monitor = self.project.statuses.read().get(&id).map(of_monitor);
        let heartbeat = || {
            self.project
                .heartbeat_statuses
                .read()
                .get(&id)
                .map(of_heartbeat)
        };
        monitor.or_else(heartbeat).unwrap_or(Evaluable::Yes)
    }
}

impl Watched {
    pub(super) fn of((id, name, created_at): (MonitorId, &Name, Time)) -> Self {
        Self {
            id,
            name: name.clone(),
            created_at,
        }
    }
}
