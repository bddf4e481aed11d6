//! Deletes expired log entries, incidents and assignment spans.
//!
//! It follows the stored keys, so it also covers projects, channels and monitors that were removed.

use std::ops::ControlFlow::{Break, Continue};
use std::time::Duration;

use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::Incident;
use vigilmon_common::storage::retention::{INCIDENTS_RECENT, Retention};
use vigilmon_common::time::Time;

use super::{HistoryStore, events, key, puts_of};
use crate::error::Cause;
use crate::tables::{Put, Table, Tables};
use crate::{AssignmentSpan, HistoryRecord, StoreError, record};

/// The most entries that one write deletes.
pub(super) const BATCH_MAX: usize = 1000;

impl HistoryStore {
    /// Deletes the records that are older than their retention period.
    pub async fn expire(&self, retention: Retention, now: Time) -> Result<(), StoreError> {
        let incidents = retention.incidents.map(|it| it.max(INCIDENTS_RECENT));
        // The number is the length of a key after its timestamp.
        for (table, suffix, period) in [
            (Table::Audit, 12, retention.audit),
            (Table::Deliveries, 12, retention.deliveries),
            (Table::Incidents, 16, incidents),
        ] {
            let Some(period) = period else { continue };
            let mut next = Some(Vec::new());
            while let Some(from) = next {
                let step = self.run(move |it| expire_batch(it, table, suffix, &from, period, now));
                next = step.await?;
            }
        }
        Ok(())
    }

    /// Deletes what the event stream remembers about the projects that are not listed.
    pub async fn forget_other_projects(&self, projects: Vec<ProjectId>) -> Result<(), StoreError> {
        self.run(move |tables| events::forget_other_projects(tables, &projects))
            .await
    }

    /// Deletes the assignment spans that ended before `time`. This reads all spans.
    ///
    /// A restart forgets when assignments began, so it leaves their spans open and later records the
    /// end in a new span. An open span therefore expires with the next span of its monitor and agent.
    pub async fn drop_spans_before(&self, time: Time) -> Result<(), StoreError> {
        let (mut monitor, mut open) = (None, Vec::new());
        let mut page = self.page(Table::Spans, Vec::new()).await?;
        while let Some((last, _)) = page.last() {
            let from = [last.as_slice(), &[0]].concat();
            let mut expired = Vec::new();
            for (key, value) in page {
                let Ok(span) = record::decode::<AssignmentSpan>(&value) else {
                    continue;
                };
                if monitor.replace(span.monitor) != Some(span.monitor) {
                    open.clear();
                }
                match span.until {
                    None => open.push((span.agent, key)),
                    // The end precedes the start if the clock was set back.
                    Some(until) if until.max(span.from) < time => {
                        let ended = open.extract_if(.., |(agent, _)| *agent == span.agent);
                        expired.extend(ended.map(|(_, key)| key));
                        expired.push(key);
                    }
                    Some(_) => {}
                }
            }
            let puts = expired.into_iter().map(|key| (Table::Spans, key, None));
            self.run(|it| it.write(puts.collect(), false)).await?;
            page = self.page(Table::Spans, from).await?;
        }
        Ok(())
    }
}

/// Deletes consecutive expired entries, and returns the key at which to continue. Keys consist of
/// an owner, a timestamp and a suffix, so an owner's first current entry skips the rest of its range.
fn expire_batch(
    tables: &dyn Tables,
    table: Table,
    suffix: usize,
    from: &[u8],
    period: Duration,
    now: Time,
) -> Result<Option<Vec<u8>>, Cause> {
    let (mut puts, mut next) = (Vec::new(), None);
    tables.scan(table, (from, key::END), false, |key, value| {
        let parts = key[..key.len().saturating_sub(suffix)].split_last_chunk::<8>();
        let (owner, time) = parts.ok_or_else(|| Cause::new("a log entry has no timestamp"))?;
        if key::time_of(time) >= Some(now - period) {
            // The `default` project has no prefix, and comes last.
            next = Some(key::prefix_end(owner)).filter(|it| !it.is_empty());
        } else if puts.len() >= BATCH_MAX {
            next = Some(key.to_vec());
        } else if table == Table::Incidents
            && let Ok(incident) = record::decode::<Incident>(value)
        {
            if incident.resolved_at < Some(now - INCIDENTS_RECENT) {
                puts.extend(incident_deletions(incident));
            }
            return Ok(Continue(()));
        } else {
            puts.push((table, key.to_vec(), None));
            return Ok(Continue(()));
        }
        Ok(Break(()))
    })?;
    tables.write(puts, false)?;
    Ok(next)
}

/// Deletes an incident and its index entry. Its outages remain.
pub(super) fn incident_deletions(incident: Incident) -> Vec<Put> {
    let puts = puts_of(&HistoryRecord::Incident(Box::new(incident))).into_iter();
    let own = puts.filter(|(table, ..)| *table != Table::Marks);
    own.map(|(table, key, _)| (table, key, None)).collect()
}
