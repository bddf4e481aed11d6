//! History queries. Result queries read the log first, then the compacted blocks.

use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_common::incident::Incident;
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::log_index::LogIndex;
use super::{blocks, compaction, key};
use crate::error::Cause;
use crate::history::deduplicate;
use crate::record::{Invalid, Stored, incident_filter, results};
use crate::tables::{Table, Tables};
use crate::{
    AssignmentSpan, AuditEntry, Chunk, DeliveryCursor, DeliveryRecord, HistoryNo, IncidentQuery,
    PendingId, RegionResult, ResultQuery, record,
};

/// Converts a decoding error into a store error that includes the record type.
pub(super) fn unreadable(record_type: &'static str) -> impl Fn(Invalid) -> Cause {
    move |e| Cause::new(format!("cannot read {record_type}: {e}"))
}

pub(super) fn replay(
    tables: &dyn Tables,
    after: HistoryNo,
    limit: usize,
) -> Result<Vec<Chunk>, Cause> {
    let from = key::chunk_after(after.max(compaction::last_compacted(tables)?));
    let mut chunks = Vec::new();
    tables.scan(Table::Log, (&from, key::END), false, |key, value| {
        if chunks.len() == limit {
            return Ok(Break(()));
        }
        let no = key::chunk_no(key)
            .ok_or_else(|| Cause::new("a result group has no sequence number"))?;
        let head = results::Header::read(value).map_err(unreadable("result group"))?;
        let results = results::decode(value).map_err(unreadable("result group"))?;
        chunks.push(Chunk {
            no,
            back_filled: head.back_filled,
            results,
        });
        Ok(Continue(()))
    })?;
    Ok(chunks)
}

pub(super) fn results(
    tables: &dyn Tables,
    index: &LogIndex,
    query: &ResultQuery,
) -> Result<Vec<RegionResult>, Cause> {
    let (mut found, mut remaining) = (Vec::new(), query.clone());
    scan_results(tables, index, query, |value, from| {
        if matching_head(value, &remaining)?.is_some() {
            collect_matching(value, &remaining, &mut found)?;
        }
        // Once the limit is reached, older results are irrelevant.
        if found.len() > query.limit {
            found = query.select(std::mem::take(&mut found));
            if let Some(oldest) = found.last().filter(|_| found.len() == query.limit) {
                remaining.from = oldest.result.started;
            }
        }
        *from = remaining.from;
        Ok(())
    })?;
    Ok(query.select(found))
}

/// All results of a query, regardless of its limit. Only the blocks of its hours are read.
pub(super) fn recorded_results(
    tables: &dyn Tables,
    index: &LogIndex,
    query: &ResultQuery,
) -> Result<Vec<RecordedResult>, Cause> {
    let (mut found, mut group) = (Vec::new(), Vec::new());
    scan_results(tables, index, query, |value, _| {
        if let Some(head) = matching_head(value, query)? {
            collect_matching(value, query, &mut group)?;
            found.extend(group.drain(..).map(|one| one.recorded(head.back_filled)));
        }
        Ok(())
    })?;
    deduplicate(&mut found);
    Ok(found)
}

/// Visits the groups and then the blocks of a query. See [`blocks::scan`].
fn scan_results(
    tables: &dyn Tables,
    index: &LogIndex,
    query: &ResultQuery,
    mut visit: impl FnMut(&[u8], &mut Time) -> Result<(), Cause>,
) -> Result<(), Cause> {
    let (mut from, to) = (query.from, query.to);
    index.scan(tables, query.monitor, |group| visit(group, &mut from))?;
    blocks::scan(tables, query.monitor, Span { from, to }, visit)
}

/// The header of a group or block, if it can contain results of the query.
fn matching_head(value: &[u8], query: &ResultQuery) -> Result<Option<results::Header>, Cause> {
    let head = results::Header::read(value).map_err(unreadable("result group"))?;
    let overlaps = head.earliest < query.to && head.latest >= query.from;
    Ok(overlaps.then_some(head))
}

fn collect_matching(
    value: &[u8],
    query: &ResultQuery,
    found: &mut Vec<RegionResult>,
) -> Result<(), Cause> {
    let results = results::decode(value).map_err(unreadable("result group"))?;
    found.extend(results.into_iter().filter(|r| query.matches(r)));
    Ok(())
}

/// Up to `limit` records of a key range, in descending order.
fn newest_first<T: Stored>(
    tables: &dyn Tables,
    table: Table,
    (from, to): (&[u8], &[u8]),
    limit: usize,
) -> Result<Vec<T>, Cause> {
    let mut found = Vec::new();
    tables.scan(table, (from, to), true, |_, value| {
        if found.len() == limit {
            return Ok(Break(()));
        }
        found.push(record::decode(value).map_err(unreadable(T::NAME))?);
        Ok(Continue(()))
    })?;
    Ok(found)
}

/// The scan cannot stop at the start of the period, because an older incident can end within it.
pub(super) fn incidents(
    tables: &dyn Tables,
    query: &IncidentQuery,
) -> Result<Vec<Incident>, Cause> {
    let (project, bounds) = (query.project, [query.decided.from, query.decided.to]);
    let (table, [from, to]) = match query.filter.monitor {
        None => (
            Table::Incidents,
            bounds.map(|at| key::incidents(project, at)),
        ),
        Some(id) => (
            Table::IncidentsOf,
            bounds.map(|at| key::incidents_of(id, at)),
        ),
    };
    let decode = |value: &[u8]| {
        let decoded = incident_filter::may_match(&query.filter, value).and_then(|may_match| {
            may_match
                .then(|| record::decode::<Incident>(value))
                .transpose()
        });
        decoded.map_err(unreadable(Incident::NAME))
    };
    let mut found = Vec::new();
    tables.scan(table, (&from, &to), true, |key, value| {
        if found.len() == query.limit {
            return Ok(Break(()));
        }
        if query.filter.monitor.is_none() {
            found.extend(decode(value)?);
            return Ok(Continue(()));
        }
        // The value is the prefix of the monitor's project.
        if value != key::project(project) {
            return Ok(Break(()));
        }
        // The incident's key follows the shard and the monitor ID.
        let incident_key = key
            .get(17..)
            .ok_or_else(|| Cause::new("an incident has no key"))?;
        // Retention can delete it during this scan, and a recovered copy can lack it.
        if let Some(value) = tables.get(Table::Incidents, &[value, incident_key].concat())? {
            found.extend(decode(&value)?);
        }
        Ok(Continue(()))
    })?;
    Ok(found)
}

pub(super) fn audit(
    tables: &dyn Tables,
    project: ProjectId,
    (at, place): (Time, PendingId),
    limit: usize,
) -> Result<Vec<AuditEntry>, Cause> {
    let range = (
        &*key::project_start(project),
        &*key::audit(project, at, place),
    );
    newest_first(tables, Table::Audit, range, limit)
}

pub(super) fn deliveries(
    tables: &dyn Tables,
    channel: ChannelId,
    before: DeliveryCursor,
    limit: usize,
) -> Result<Vec<DeliveryRecord>, Cause> {
    let first = key::deliveries(channel, Time::from_millis(i64::MIN));
    let end = key::delivery(channel, before);
    let range = (&*first, &*end);
    newest_first(tables, Table::Deliveries, range, limit)
}

pub(super) fn spans(
    tables: &dyn Tables,
    monitor: MonitorId,
    from: Time,
    to: Time,
) -> Result<Vec<AssignmentSpan>, Cause> {
    let prefix = key::monitor(monitor);
    let range = (prefix.as_slice(), &*key::prefix_end(&prefix));
    let mut found = Vec::new();
    tables.scan(Table::Spans, range, false, |_, value| {
        let span: AssignmentSpan =
            record::decode(value).map_err(unreadable(AssignmentSpan::NAME))?;
        found.extend(span.overlaps(from, to).then_some(span));
        Ok(Continue(()))
    })?;
    Ok(found)
}
