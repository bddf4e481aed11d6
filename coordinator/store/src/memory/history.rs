//! The in-memory implementation of the history store.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use vigilmon_common::heartbeat::Ping;
use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::response_times::{HOUR, Points, SteppedSpan, Timing, summarise};
use vigilmon_common::result::Run;
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Marked, RUNNING_MAX, Span, outages};

use super::pings::Pings;
use crate::history::{
    EventExpiry, day_of, deduplicate, index_time, is_due, is_too_recent, month_of,
};
use crate::undo::{ChangeId, ChangeQuery, ChangeRecord, ChangeRetention};
use crate::{
    AssignmentSpan, AuditEntry, Chunk, DeliveryPlace, DeliveryRecord, EventRecord, Health,
    HistoryNo, HistoryRecord, HistoryStore, IncidentQuery, PendingId, RegionResult, ResultQuery,
    StoreError, StoredPing,
};

/// A history store for tests and the simulator.
#[derive(Default)]
pub struct MemoryHistory {
    inner: Mutex<Inner>,
    health: Health,
}

/// Orders a monitor's results by start time, then by the rest of the natural key.
type ResultKey = (MonitorId, Time, AgentId, Run);

#[derive(Default)]
struct Inner {
    last: u64,
    chunks: BTreeMap<HistoryNo, Chunk>,
    results: BTreeMap<ResultKey, RegionResult>,
    /// The compacted results that arrived only by a backfill.
    back_filled: BTreeSet<ResultKey>,
    incidents: BTreeMap<(Time, IncidentId), Incident>,
    audit: BTreeMap<(Time, PendingId), AuditEntry>,
    deliveries: BTreeMap<(ChannelId, DeliveryPlace), DeliveryRecord>,
    spans: BTreeMap<(MonitorId, Time, AgentId), AssignmentSpan>,
    events: BTreeMap<PendingId, EventRecord>,
    events_dropped: BTreeMap<ProjectId, PendingId>,
    changes: BTreeMap<(ProjectId, ChangeId), ChangeRecord>,
    pings: Pings,
    marks: BTreeMap<(Time, Marked), Mark>,
    /// Hours whose results are not in their summaries yet.
    unsummarised: BTreeSet<(Time, MonitorId)>,
    summaries: BTreeMap<(MonitorId, Time), Points>,
    /// The first day whose results were not dropped.
    first_day: Option<i64>,
}

impl MemoryHistory {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn append_chunk(
        &self,
        results: &[RegionResult],
        back_filled: bool,
    ) -> Result<HistoryNo, StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        if results.is_empty() {
            return Ok(HistoryNo(inner.last));
        }
        inner.last += 1;
        let no = HistoryNo(inner.last);
        let chunk = Chunk {
            no,
            back_filled,
            results: results.to_vec(),
        };
        inner.chunks.insert(no, chunk);
        Ok(no)
    }
}

#[async_trait]
impl HistoryStore for MemoryHistory {
    async fn changes(&self, query: ChangeQuery) -> Result<Vec<ChangeRecord>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let range = (query.project, query.ids.start)..(query.project, query.ids.end);
        let found = inner.changes.range(range).rev().map(|(_, it)| it);
        let found = found.filter(|it| (query.matches)(it));
        Ok(found.take(query.limit).cloned().collect())
    }

    async fn expire_changes(
        &self,
        retention: ChangeRetention,
        only: Option<ProjectId>,
    ) -> Result<(), StoreError> {
        self.health.check()?;
        let (mut inner, mut used) = (self.inner(), BTreeMap::new());
        let newest_first = std::mem::take(&mut inner.changes).into_iter().rev();
        let kept = newest_first.filter(|(_, it)| {
            let size = it.stored_size();
            only.is_some_and(|only| only != it.project)
                || retention.keeps(it.project, it.at, size, &mut used)
        });
        inner.changes = kept.collect();
        Ok(())
    }

    async fn append(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError> {
        self.append_chunk(results, false)
    }

    async fn append_back_filled(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError> {
        self.append_chunk(results, true)
    }

    async fn record(&self, records: Vec<HistoryRecord>) -> Result<(), StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        records.into_iter().for_each(|r| inner.record(r));
        Ok(())
    }

    fn last(&self) -> HistoryNo {
        HistoryNo(self.inner().last)
    }

    async fn replay(&self, after: HistoryNo, limit: usize) -> Result<Vec<Chunk>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let chunks = inner.chunks.range(HistoryNo(after.0 + 1)..);
        Ok(chunks.take(limit).map(|(_, c)| c.clone()).collect())
    }

    async fn results(&self, query: &ResultQuery) -> Result<Vec<RegionResult>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let sealed = inner.results.values();
        let unsealed = inner.chunks.values().flat_map(|c| &c.results);
        let found = sealed.chain(unsealed).filter(|r| query.matches(r));
        Ok(query.select(found.cloned().collect()))
    }

    async fn recorded_results(
        &self,
        monitor: MonitorId,
        period: Span,
    ) -> Result<Vec<RecordedResult>, StoreError> {
        self.health.check()?;
        let (inner, query) = (self.inner(), ResultQuery::all(monitor, period));
        let sealed = inner.results.iter();
        let sealed = sealed.map(|(key, one)| (one, inner.back_filled.contains(key)));
        let chunks = inner.chunks.values();
        let unsealed = chunks.flat_map(|c| c.results.iter().map(|one| (one, c.back_filled)));
        let found = sealed.chain(unsealed).filter(|(one, _)| query.matches(one));
        let mut found = found
            .map(|(one, late)| one.clone().recorded(late))
            .collect();
        deduplicate(&mut found);
        Ok(found)
    }

    async fn incidents(&self, query: IncidentQuery) -> Result<Vec<Incident>, StoreError> {
        self.health.check()?;
        let is_match = |i: &&Incident| match (&i.subject, query.monitor) {
            (_, None) => true,
            (Subject::Monitor(facts), Some(id)) => facts.id == id,
            (Subject::System(_), Some(_)) => false,
        };
        let inner = self.inner();
        let newest_first = inner.incidents.values().rev();
        let found = newest_first.filter(is_match).filter(|i| {
            i.project() == query.project
                && (query.decided.from..query.decided.to).contains(&i.decided_at)
                && query.period.overlaps(i.started_at, i.ended_at)
        });
        Ok(found.take(query.limit).cloned().collect())
    }

    async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.audit_in(ProjectId::DEFAULT, before, limit).await
    }

    async fn audit_in(
        &self,
        project: ProjectId,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let earlier = inner
            .audit
            .range(..before)
            .rev()
            .filter(|(_, e)| e.project == project);
        Ok(earlier.take(limit).map(|(_, e)| e.clone()).collect())
    }

    async fn deliveries(
        &self,
        channel: ChannelId,
        before: DeliveryPlace,
        limit: usize,
    ) -> Result<Vec<DeliveryRecord>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let first = DeliveryPlace {
            at: Time::from_millis(i64::MIN),
            ..DeliveryPlace::END
        };
        let range = (channel, first)..(channel, before);
        let earlier = inner.deliveries.range(range).rev();
        Ok(earlier.take(limit).map(|(_, d)| d.clone()).collect())
    }

    async fn spans(
        &self,
        monitor: MonitorId,
        from: Time,
        to: Time,
    ) -> Result<Vec<AssignmentSpan>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let spans = inner.spans.values();
        let overlaps = |s: &&AssignmentSpan| s.monitor == monitor && s.overlaps(from, to);
        Ok(spans.filter(overlaps).cloned().collect())
    }

    async fn events(&self, after: PendingId, limit: usize) -> Result<Vec<EventRecord>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let later = inner
            .events
            .range((Bound::Excluded(after), Bound::Unbounded));
        Ok(later.take(limit).map(|(_, e)| e.clone()).collect())
    }

    async fn events_dropped(&self) -> Result<PendingId, StoreError> {
        self.events_dropped_in(ProjectId::DEFAULT).await
    }

    async fn events_dropped_in(&self, project: ProjectId) -> Result<PendingId, StoreError> {
        let dropped = self.inner().events_dropped.get(&project).copied();
        Ok(dropped.unwrap_or(PendingId::START))
    }

    async fn append_pings(
        &self,
        pings: Vec<StoredPing>,
        drop_bodies: Vec<u64>,
    ) -> Result<(), StoreError> {
        self.health.check()?;
        self.inner().pings.append(pings, &drop_bodies);
        Ok(())
    }

    fn last_ping(&self) -> u64 {
        self.inner().pings.last()
    }

    async fn replay_pings(&self, after: u64, limit: usize) -> Result<Vec<Ping>, StoreError> {
        self.health.check()?;
        Ok(self.inner().pings.replay(after, limit))
    }

    async fn pings(&self, heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, StoreError> {
        self.health.check()?;
        Ok(self.inner().pings.recent(heartbeat, limit))
    }

    async fn ping_body(&self, seq: u64) -> Result<Option<Bytes>, StoreError> {
        self.health.check()?;
        Ok(self.inner().pings.body(seq))
    }

    async fn forget_pings(&self, up_to: u64) -> Result<(), StoreError> {
        self.health.check()?;
        self.inner().pings.forget(up_to);
        Ok(())
    }

    async fn remove_pings(&self, heartbeat: MonitorId, bodies: Vec<u64>) -> Result<(), StoreError> {
        self.health.check()?;
        self.inner().pings.remove(heartbeat, &bodies);
        Ok(())
    }

    async fn mark(&self, marks: &[Mark]) -> Result<(), StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        marks.iter().for_each(|mark| inner.mark(*mark));
        Ok(())
    }

    async fn marks(&self, since: Time) -> Result<Vec<Mark>, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let matching = inner.marks.range((since - RUNNING_MAX, Marked::Running)..);
        Ok(matching.map(|(_, mark)| *mark).collect())
    }

    async fn drop_marks_before(&self, time: Time) -> Result<(), StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        inner.marks = inner.marks.split_off(&(time, Marked::Running));
        Ok(())
    }

    async fn seal(&self, applied: HistoryNo, now: Time) -> Result<usize, StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        let mut count = 0;
        while let Some(chunk) = inner.chunks.first_entry() {
            let newest = chunk.get().results.iter().map(|r| r.result.started).max();
            if *chunk.key() > applied || newest.is_some_and(|at| is_too_recent(at, now)) {
                break;
            }
            let chunk = chunk.remove();
            for result in chunk.results {
                count += 1;
                let r = &result.result;
                let key = (r.monitor, r.started, r.agent, r.run);
                inner
                    .unsummarised
                    .insert((r.started.floor(HOUR), r.monitor));
                if !chunk.back_filled {
                    inner.back_filled.remove(&key);
                } else if !inner.results.contains_key(&key) {
                    inner.back_filled.insert(key);
                }
                inner.results.entry(key).or_insert(result);
            }
        }
        Ok(count)
    }

    async fn summarise(&self, now: Time) -> Result<bool, StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        let first = inner.unsummarised.first().copied();
        let Some((hour, monitor)) = first.filter(|(hour, _)| is_due(*hour, now)) else {
            return Ok(false);
        };
        inner.unsummarised.pop_first();
        if Some(day_of(hour)) < inner.first_day && inner.summaries.contains_key(&(monitor, hour)) {
            return Ok(true);
        }
        let sealed = inner.results.values();
        let found = timings(sealed, monitor, hour, hour + HOUR);
        let mut points = Points::new();
        summarise(found, HOUR, &mut points);
        inner.summaries.insert((monitor, hour), points);
        Ok(true)
    }

    async fn response_times(
        &self,
        monitor: MonitorId,
        span: SteppedSpan,
    ) -> Result<Points, StoreError> {
        self.health.check()?;
        let inner = self.inner();
        let mut points = Points::new();
        let hours = span.from..span.results_from.min(span.to);
        for ((_, hour), regions) in inner.summaries.iter().filter(|((id, _), _)| *id == monitor) {
            for ((region, _), summary) in regions.iter().filter(|_| hours.contains(hour)) {
                let point = (region.clone(), hour.floor(span.step));
                points.entry(point).or_default().merge(summary);
            }
        }
        let unsealed = inner.chunks.values().flat_map(|c| &c.results);
        let all = inner.results.values().chain(unsealed);
        let found = timings(all, monitor, span.results_from, span.to);
        summarise(found, span.step, &mut points);
        Ok(points)
    }

    async fn drop_summaries_before(&self, time: Time) -> Result<(), StoreError> {
        self.health.check()?;
        let summaries = &mut self.inner().summaries;
        summaries.retain(|(_, hour), _| month_of(*hour) >= month_of(time));
        Ok(())
    }

    async fn drop_before(&self, time: Time) -> Result<(), StoreError> {
        self.health.check()?;
        let mut inner = self.inner();
        let unsealed = inner.chunks.values().flat_map(|c| &c.results);
        let unsealed = unsealed.map(|r| r.result.started);
        let unsummarised = inner.unsummarised.iter().map(|(hour, _)| *hour);
        let kept = unsealed.chain(unsummarised).map(day_of);
        let first_day = kept.chain([day_of(time)]).min();
        let is_kept = |(_, started, _, _): &ResultKey| Some(day_of(*started)) >= first_day;
        if !inner.results.keys().all(is_kept) {
            inner.first_day = inner.first_day.max(first_day).min(Some(day_of(time)));
        }
        inner.results.retain(|key, _| is_kept(key));
        inner.back_filled.retain(is_kept);
        let mut expiry = EventExpiry::new(time);
        let _ = inner
            .events
            .values()
            .try_for_each(|event| expiry.visit(event));
        while let Some(oldest) = inner.events.first_entry()
            && Some(oldest.get().cursor) <= expiry.last
        {
            let event = oldest.remove();
            inner.events_dropped.insert(event.project, event.cursor);
        }
        Ok(())
    }

    async fn size(&self) -> Result<u64, StoreError> {
        Ok(0)
    }

    fn health(&self) -> &Health {
        &self.health
    }

    async fn close(&self) -> Result<(), StoreError> {
        self.health.fail(StoreError::Closed { store: "history" });
        Ok(())
    }
}

/// The timings of a monitor's results that started in `from..to`.
fn timings<'a>(
    results: impl Iterator<Item = &'a RegionResult>,
    monitor: MonitorId,
    from: Time,
    to: Time,
) -> Vec<Timing> {
    let matching = results.filter(|r| {
        let started = r.result.started;
        r.result.monitor == monitor && (from..to).contains(&started)
    });
    matching.map(RegionResult::timing).collect()
}

impl Inner {
    fn record(&mut self, record: HistoryRecord) {
        match record {
            HistoryRecord::Audit(e) => drop(self.audit.insert((e.at, e.place), e)),
            HistoryRecord::Delivery(d) => {
                self.deliveries.insert((d.channel, d.place()), d);
            }
            HistoryRecord::Change(c) => drop(self.changes.insert((c.project, c.id), *c)),
            HistoryRecord::Event(e) => drop(self.events.insert(e.cursor, e)),
            HistoryRecord::Span(s) => drop(self.spans.insert((s.monitor, s.from, s.agent), s)),
            HistoryRecord::Incident(i) => {
                let ended = outages(&i).into_iter().filter(|one| one.to.is_some());
                ended.for_each(|outage| self.mark(outage));
                self.incidents.insert((i.decided_at, i.id), *i);
            }
        }
    }

    fn mark(&mut self, mark: Mark) {
        if let (Marked::Unjudged(_), Some(to)) = (mark.what, mark.to) {
            self.marks.remove(&(Time::FAR_FUTURE, mark.what));
            if to <= mark.from {
                return;
            }
        }
        self.marks.insert((index_time(&mark), mark.what), mark);
    }
}
