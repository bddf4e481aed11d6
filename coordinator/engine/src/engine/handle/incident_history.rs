//! Lookups of a project's incidents, both in the state and in the history.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::{Incident, IncidentFilter, IncidentStatus};
use vigilmon_common::storage::retention::INCIDENTS_RECENT;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;
use vigilmon_store::{IncidentQuery, StoreError};

use super::Handle;
use crate::engine::command::{CommandError, Object, not_found};

/// The usual range of the number of incidents that one read of the history returns.
const BATCH_MIN: usize = 16;
const BATCH_MAX: usize = 2000;
const ALL_TIME: (Time, Time) = (Time::EPOCH, Time::FAR_FUTURE);
/// A prefix of this length that matches an incident in the state is not checked against the history.
/// A second match is unlikely, and the scan would delay acknowledgments.
const UNIQUE_PREFIX_LEN: usize = 8;

/// A pagination cursor in the incident list, which is sorted newest first.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct IncidentCursor {
    decided: Time,
    id: IncidentId,
}

impl IncidentCursor {
    #[must_use]
    pub fn of(incident: &Incident) -> Self {
        Self {
            decided: incident.decided_at,
            id: incident.id,
        }
    }

    /// Parses a page token created by [`Self::write`].
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (decided, id) = text.strip_prefix("i:")?.split_once(':')?;
        let decided = Time::from_millis(decided.parse().ok()?);
        Some(Self {
            decided,
            id: id.parse().ok()?,
        })
    }

    /// Encodes the cursor as a page token.
    #[must_use]
    pub fn write(self) -> String {
        format!("i:{}:{}", self.decided.as_millis(), self.id)
    }
}

impl Handle {
    /// Finds an incident by ID, including archived ones.
    ///
    /// # Errors
    /// The incident does not exist, or the history store failed.
    pub async fn incident_ever(&self, id: IncidentId) -> Result<Arc<Incident>, CommandError> {
        if let Ok(found) = self.incident(id) {
            return Ok(found);
        }
        let found = self.find_archived(id..=id, ALL_TIME, 1);
        let found = found
            .await?
            .pop()
            .ok_or_else(|| not_found(Object::Incident, &id.to_string()))?;
        Ok(Arc::new(found))
    }

    /// The incident IDs with this prefix. Several results mean that it is ambiguous. Old incidents
    /// are searched only if no recent one matches.
    pub async fn incidents_beginning(&self, prefix: &str) -> Result<Vec<IncidentId>, CommandError> {
        let Some(ids) = ids_with_prefix(prefix) else {
            return Ok(Vec::new());
        };
        let cached = self.incidents(false).into_iter().map(|one| one.id);
        let mut found: Vec<IncidentId> = cached.filter(|id| ids.contains(id)).collect();
        let recent_from = (self.clock().now() - INCIDENTS_RECENT).max(Time::EPOCH);
        if found.is_empty() || prefix.len() < UNIQUE_PREFIX_LEN {
            let recent = self.find_archived(ids.clone(), (recent_from, Time::FAR_FUTURE), 2);
            found.extend(recent.await?.iter().map(|one| one.id));
        }
        if found.is_empty() {
            let old = self.find_archived(ids, (Time::EPOCH, recent_from), 2);
            found.extend(old.await?.iter().map(|one| one.id));
        }
        found.sort_unstable();
        found.dedup();
        Ok(found)
    }

    /// Whether the state or the history contains a version of this incident.
    pub(in crate::engine) async fn is_stored(
        &self,
        incident: &Incident,
    ) -> Result<bool, CommandError> {
        let (id, at) = (incident.id, incident.decided_at);
        let archived = self.find_archived(id..=id, (at, at.moved(1)), 1);
        Ok(self.incident(id).is_ok() || !archived.await?.is_empty())
    }

    /// A monitor's incidents with these IDs, including archived ones, in any order.
    pub(super) async fn incidents_of(
        &self,
        monitor: MonitorId,
        mut ids: HashSet<IncidentId>,
    ) -> Result<Vec<Arc<Incident>>, CommandError> {
        let cached = ids.iter().filter_map(|id| self.project.incidents.get(*id));
        let mut found: Vec<_> = cached.collect();
        for incident in &found {
            ids.remove(&incident.id);
        }
        if !ids.is_empty() {
            let is_missing = |one: &Incident| ids.contains(&one.id);
            let filter = IncidentFilter {
                monitor: Some(monitor),
                ..IncidentFilter::default()
            };
            let older = self.find_older(&filter, ALL_TIME, is_missing, ids.len());
            found.extend(older.await?.into_iter().map(Arc::new));
        }
        Ok(found)
    }

    async fn find_archived(
        &self,
        ids: RangeInclusive<IncidentId>,
        (from, to): (Time, Time),
        limit: usize,
    ) -> Result<Vec<Incident>, CommandError> {
        let (stores, period) = (self.stores(), Span { from, to });
        let found = stores.archived_incidents(self.project.id, ids, period, limit);
        found.await.map_err(unavailable)
    }

    /// Up to `limit` matching incidents from the history that opened from `oldest` to `newest`
    /// inclusive. Newest first. `filter` lets the store skip incidents without decoding them.
    async fn find_older(
        &self,
        filter: &IncidentFilter,
        (oldest, mut newest): (Time, Time),
        matches: impl Fn(&Incident) -> bool,
        limit: usize,
    ) -> Result<Vec<Incident>, CommandError> {
        let (history, filter) = (&self.stores().history, Arc::new(filter.clone()));
        let mut found = Vec::new();
        // The margin covers incidents that share a timestamp with the cursor or the batch's last one.
        let mut size = limit.saturating_add(limit / 4).clamp(BATCH_MIN, BATCH_MAX);
        loop {
            let before = Time::from_millis(newest.as_millis().saturating_add(1));
            let batch = history.incidents(IncidentQuery {
                project: self.project.id,
                decided: Span {
                    from: oldest,
                    to: before,
                },
                filter: Arc::clone(&filter),
                limit: size,
            });
            let mut batch = batch.await.map_err(unavailable)?;
            // A full batch can end among incidents of the same millisecond. The next batch starts
            // with those, and grows until it contains them all.
            let resume_at = batch.get(size - 1).map(|last| last.decided_at);
            batch.retain(|one| Some(one.decided_at) != resume_at);
            size = match batch.is_empty() {
                true => size * 2,
                false => (size * 2).min(BATCH_MAX),
            };
            found.extend(batch.into_iter().filter(&matches));
            match resume_at {
                Some(time) if found.len() < limit => newest = time,
                _ => break,
            }
        }
        found.sort_by_key(|one| Reverse(IncidentCursor::of(one)));
        found.truncate(limit);
        Ok(found)
    }

    /// The next page of incidents after `cursor`, optionally for one monitor.
    pub async fn incidents_behind(
        &self,
        monitor: Option<MonitorId>,
        cursor: Option<IncidentCursor>,
        only_open: bool,
        limit: usize,
    ) -> Result<Vec<Arc<Incident>>, CommandError> {
        let filter = IncidentFilter {
            monitor,
            open_only: only_open,
            ..IncidentFilter::default()
        };
        self.find_incidents(&filter, cursor, limit).await
    }

    /// The newest incidents after `cursor` in the list that match the filter, however old they are.
    pub async fn find_incidents(
        &self,
        filter: &IncidentFilter,
        cursor: Option<IncidentCursor>,
        limit: usize,
    ) -> Result<Vec<Arc<Incident>>, CommandError> {
        let matches = |one: &Incident| {
            cursor.is_none_or(|cursor| IncidentCursor::of(one) < cursor) && filter.matches(one)
        };
        let only_open = !filter.accepts(IncidentStatus::Resolved);
        let mut found =
            self.project
                .incidents
                .find(filter.monitor, cursor, only_open, matches, limit);
        // The history contains only resolved incidents.
        if !only_open {
            // Nothing that is older than a full page can be on it.
            let last = found.last().filter(|_| found.len() == limit);
            let oldest = last.map_or(Time::EPOCH, |last| last.decided_at);
            let newest = cursor.map_or(Time::FAR_FUTURE, |cursor| cursor.decided);
            let older = self.find_older(filter, (oldest, newest), matches, limit);
            found.extend(older.await?.into_iter().map(Arc::new));
        }
        found.sort_by_key(|one| Reverse(IncidentCursor::of(one)));
        // An incident that is being archived can be in both stores.
        found.dedup_by_key(|one| one.id);
        found.truncate(limit);
        Ok(found)
    }
}

/// The IDs whose text starts with `prefix`. `None` if no ID can.
fn ids_with_prefix(prefix: &str) -> Option<RangeInclusive<IncidentId>> {
    let padded = |byte| {
        let filler = IncidentId::from_bytes([byte; 16]).to_string();
        let rest = filler.get(prefix.len()..)?;
        format!("{prefix}{rest}").parse::<IncidentId>().ok()
    };
    Some(padded(0)?..=padded(u8::MAX)?)
}

pub(super) fn unavailable(error: StoreError) -> CommandError {
    CommandError::Unavailable(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_round_trips_through_its_page_token() {
        let cursor = IncidentCursor {
            decided: Time::from_secs(5),
            id: IncidentId::from_bytes([3; 16]),
        };
        assert_eq!(IncidentCursor::read(&cursor.write()), Some(cursor));
        for bad in ["", "i:", "i:5", "i:5:x", "n:api"] {
            assert_eq!(IncidentCursor::read(bad), None, "{bad}");
        }
    }
}
