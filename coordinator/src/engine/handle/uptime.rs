//! How much of the time monitors and heartbeats were up.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{IN_MEMORY, Judged, LATELY, Mark, Span, Uptime, UptimeAt, outages};

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::older_marks::OlderMarks;
use crate::engine::uptime::{close_unjudged, of_heartbeat, of_monitor};

/// The uptime of each span of [`LATELY`].
pub type UptimeLately = [Uptime; LATELY.len()];

/// A monitor or a heartbeat, as reports name it.
#[derive(Clone, Debug)]
pub struct Watched {
    /// Its id.
    pub id: MonitorId,
    /// Its name.
    pub name: Name,
    /// When it was first saved.
    pub created_at: Time,
}

impl Handle {
    /// Stores the marks that a shutdown would store, so that a backup has the current figures.
    pub(crate) async fn checkpoint_uptime(&self) -> Result<(), CommandError> {
        let stored = close_unjudged(&self.context).await;
        stored.map_err(|error| CommandError::Unavailable(error.to_string()))
    }

    /// The monitor or heartbeat of this id or name.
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

    /// All monitors and heartbeats.
    #[must_use]
    pub fn all_watched(&self) -> Vec<Watched> {
        self.watched_after("", usize::MAX)
    }

    /// The first `limit` monitors and the first `limit` heartbeats whose names sort after `name`.
    pub(crate) fn watched_after(&self, name: &str, limit: usize) -> Vec<Watched> {
        let directory = self.directory.read();
        let monitors = directory.monitors_after(name).take(limit);
        let monitors = monitors.map(|one| (one.id, &one.spec.name, one.created_at));
        let heartbeats = directory.heartbeats_after(name).take(limit);
        let heartbeats = heartbeats.map(|one| (one.id, &one.spec.name, one.created_at));
        monitors.chain(heartbeats).map(Watched::of).collect()
    }

    /// The uptime of some monitors and heartbeats of late. It is read from memory, so that a list
    /// may show it in each row.
    #[must_use]
    pub fn uptime_lately(&self, of: &[MonitorId]) -> HashMap<MonitorId, UptimeLately> {
        let created: Vec<(MonitorId, Time)> = {
            let directory = self.directory.read();
            let created = |id: &MonitorId| Some((*id, directory.watched_since(*id)?));
            of.iter().filter_map(created).collect()
        };
        let now = self.context.clock.now();
        let spans = LATELY.map(|(_, back)| Span {
            from: now - back,
            to: now,
        });
        let judged: Vec<Judged> = created.iter().map(|(id, _)| self.judged(*id)).collect();
        self.read_uptime(now - IN_MEMORY, now, |log| {
            let figures = created.into_iter().zip(judged);
            figures
                .map(|((id, created), judged)| (id, log.of(id, created, judged, spans)))
                .collect()
        })
    }

    /// The uptime of monitors, given with their creation times, in the last `period` of at most
    /// [`IN_MEMORY`]. It is fast enough to sort all monitors by.
    #[must_use]
    pub fn recent_uptime(&self, of: &[(MonitorId, Time)], period: Duration) -> Vec<Uptime> {
        let now = self.context.clock.now();
        let span = Span {
            from: now - period,
            to: now,
        };
        let judged: Vec<Judged> = of.iter().map(|(id, _)| self.judged(*id)).collect();
        self.read_uptime(span.from, now, |log| {
            let uptime = |(&(id, created), judged): (&(MonitorId, Time), Judged)| {
                let [uptime] = log.of(id, created, judged, [span]);
                uptime
            };
            of.iter().zip(judged).map(uptime).collect()
        })
    }

    /// The uptime of monitors and heartbeats in a span, in their order. Beyond what is in memory it is
    /// read from the history, once for all of them.
    ///
    /// # Errors
    /// The history fails.
    pub async fn uptime(&self, of: &[Watched], span: Span) -> Result<Vec<Uptime>, CommandError> {
        self.uptime_page(of, span, false).await
    }

    /// Like [`Self::uptime`]. A page that continues a report reuses what the previous page has read.
    pub(crate) async fn uptime_page(
        &self,
        of: &[Watched],
        span: Span,
        is_continued: bool,
    ) -> Result<Vec<Uptime>, CommandError> {
        let now = self.context.clock.now();
        let ids: Vec<MonitorId> = of.iter().map(|one| one.id).collect();
        let mut older = Vec::new();
        if span.from < now - IN_MEMORY {
            older = self.older_marks(span.from, is_continued).await?.of(&ids);
        }
        let judged: Vec<Judged> = ids.iter().map(|id| self.judged(*id)).collect();
        Ok(self
            .project
            .with_maintenance(span.from, now, |maintenance| {
                let log = self.context.uptime.read();
                let extended = (!older.is_empty()).then(|| log.excerpt(&ids).with(&older));
                let log = extended
                    .as_ref()
                    .unwrap_or(&log)
                    .at(now)
                    .excluding(maintenance);
                let uptime = |(one, judged): (&Watched, Judged)| {
                    let [uptime] = log.of(one.id, one.created_at, judged, [span]);
                    uptime
                };
                of.iter().zip(judged).map(uptime).collect()
            }))
    }

    async fn older_marks(
        &self,
        from: Time,
        may_reuse: bool,
    ) -> Result<Arc<OlderMarks>, CommandError> {
        let cache = &self.context.older_marks;
        if may_reuse && let Some(cached) = cache.get(self.project.id, from) {
            return Ok(cached);
        }
        // The history lacks the outages of incidents that are not archived yet. These are read
        // first, so that an incident that is being archived is found in one of the two.
        let incidents = self.incidents(false);
        let mut marks: Vec<Mark> = incidents.iter().flat_map(|one| outages(one)).collect();
        let stored = self.stores().history.marks(from).await;
        marks.extend(stored.map_err(|error| CommandError::Unavailable(error.to_string()))?);
        let older = Arc::new(OlderMarks::new(self.project.id, from, marks));
        cache.set(Some(Arc::clone(&older)));
        Ok(older)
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

    pub(super) fn judged(&self, id: MonitorId) -> Judged {
        let monitor = self.project.statuses.read().get(&id).map(of_monitor);
        let heartbeat = || {
            self.project
                .heartbeat_statuses
                .read()
                .get(&id)
                .map(of_heartbeat)
        };
        monitor.or_else(heartbeat).unwrap_or(Judged::Yes)
    }
}

impl Watched {
    fn of((id, name, created_at): (MonitorId, &Name, Time)) -> Self {
        Self {
            id,
            name: name.clone(),
            created_at,
        }
    }
}
