//! Columnar storage encoding of check results.
//!
//! A column whose values are all equal is stored as a single value. Every acknowledgment waits for
//! an append, so encoding fills all columns in one pass and allocates per column, not per result.

use std::time::Duration;

use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::{Outcome, OutcomeKind, Reason};
use vigilmon_common::response_times::Timing;
use vigilmon_common::result::{CheckResult, Observation, Phases, Run, StepResult};
use vigilmon_common::time::Time;

use super::incident::{reason, reason_message, status};
use super::{
    Invalid, frame, from_halves, halves, id, millis, pb, raw, region, required, time, unframe,
};
use crate::RegionResult;

mod filter;

pub(crate) use filter::only_monitor;

/// Encodes a group of results.
pub(crate) fn encode<'a>(
    results: impl ExactSizeIterator<Item = &'a RegionResult> + Clone,
) -> Vec<u8> {
    frame(&to_columns(results))
}

/// Encodes a group of backfilled results.
pub(crate) fn encode_back_filled<'a>(
    results: impl ExactSizeIterator<Item = &'a RegionResult> + Clone,
) -> Vec<u8> {
    let mut columns = to_columns(results);
    columns.back_filled = true;
    frame(&columns)
}

/// Encodes a block. It is smallest if the results are sorted by agent and time.
pub(crate) fn encode_block(results: &[RegionResult], back_filled: bool) -> Vec<u8> {
    let mut columns = to_columns(results.iter());
    columns.back_filled = back_filled;
    let (mut start, mut interval) = (0_u64, 0_u64);
    let changes = columns.started_after_ms.drain(..).map(|next| {
        let change = next.wrapping_sub(start).wrapping_sub(interval);
        (start, interval) = (next, next.wrapping_sub(start));
        change.cast_signed()
    });
    columns.started_change_ms = changes.collect();
    frame(&columns)
}

/// The columns of a group or block, with absolute offsets for the start times.
fn read_columns(bytes: &[u8]) -> Result<pb::Results, Invalid> {
    let mut columns: pb::Results = unframe(bytes)?;
    let (mut start, mut interval) = (0_u64, 0_u64);
    let starts = columns.started_change_ms.iter().map(|change| {
        interval = interval.wrapping_add_signed(*change);
        start = start.wrapping_add(interval);
        start
    });
    columns.started_after_ms.extend(starts);
    Ok(columns)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<RegionResult>, Invalid> {
    from_columns(read_columns(bytes)?)
}

/// Appends the timings of the results in a group or block to `found`.
pub(crate) fn timings(bytes: &[u8], found: &mut Vec<Timing>) -> Result<(), Invalid> {
    let m = read_columns(bytes)?;
    let count = m.count as usize;
    if count == 0 {
        return Ok(());
    }
    let sources = sources(&m.sources)?;
    let mut on_demand = m.asked.iter().copied().peekable();
    let rows = Rows::new(&m, count)?;
    for (number, index) in (0..m.count).zip(0..count) {
        let on_demand = on_demand.next_if(|a| a.index == number);
        let (agent, region) = source(&sources, rows.source.at(index))?;
        found.push(Timing {
            agent: *agent,
            run: rows.run(index, on_demand),
            region: region.clone(),
            started: rows.started(index),
            outcome: outcome_kind(rows.outcome.at(index))?,
            duration: Duration::from_micros(rows.duration.at(index)),
            phases: rows.phases(index),
        });
    }
    Ok(())
}

/// A group's metadata, which can be decoded without its results.
pub(crate) struct Header {
    /// The earliest start.
    pub(crate) earliest: Time,
    /// The latest start.
    pub(crate) latest: Time,
    pub(crate) count: usize,
    pub(crate) back_filled: bool,
}

impl Header {
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, Invalid> {
        let columns: pb::ResultsHead = unframe(bytes)?;
        Ok(Self {
            earliest: time(columns.earliest_ms),
            latest: time(columns.latest_ms),
            count: columns.count as usize,
            back_filled: columns.back_filled,
        })
    }
}

fn to_columns<'a>(results: impl ExactSizeIterator<Item = &'a RegionResult> + Clone) -> pb::Results {
    let starts = results.clone().map(|r| r.result.started);
    let earliest = starts.clone().min().unwrap_or(Time::EPOCH);
    let latest = starts.max().unwrap_or(Time::EPOCH);
    let mut columns = with_capacity(results.len());
    columns.count = u32::try_from(results.len()).expect("a group has less than 2^32 results");
    columns.earliest_ms = earliest.as_millis();
    columns.latest_ms = latest.as_millis();
    let mut sources: Vec<(AgentId, &Region)> = Vec::new();
    for (index, RegionResult { region, result }) in (0..).zip(results) {
        let source = (result.agent, region);
        // A linear search suffices: a group has few agents, usually one.
        let known = sources.iter().position(|s| *s == source);
        let source_index = known.unwrap_or_else(|| {
            sources.push(source);
            sources.len() - 1
        });
        columns
            .source
            .push(u32::try_from(source_index).unwrap_or(u32::MAX));
        push(&mut columns, index, result);
    }
    let source = |(agent, region): (AgentId, &Region)| pb::Source {
        agent: raw(agent.as_bytes()),
        region: region.to_string(),
    };
    columns.sources = sources.into_iter().map(source).collect();
    collapse_constant_columns(&mut columns);
    columns
}

fn with_capacity(n: usize) -> pb::Results {
    pb::Results {
        monitor_high: Vec::with_capacity(n),
        monitor_low: Vec::with_capacity(n),
        source: Vec::with_capacity(n),
        meaning: Vec::with_capacity(n),
        started_after_ms: Vec::with_capacity(n),
        slot_before_ms: Vec::with_capacity(n),
        took_us: Vec::with_capacity(n),
        late_us: Vec::with_capacity(n),
        outcome: Vec::with_capacity(n),
        dns_us1: Vec::with_capacity(n),
        connect_us1: Vec::with_capacity(n),
        tls_us1: Vec::with_capacity(n),
        first_byte_us1: Vec::with_capacity(n),
        transfer_us1: Vec::with_capacity(n),
        ..pb::Results::default()
    }
}

fn push(columns: &mut pb::Results, index: u32, result: &CheckResult) {
    let (high, low) = halves(result.monitor);
    columns.monitor_high.push(high);
    columns.monitor_low.push(low);
    columns.meaning.push(result.check_hash.0);
    let started = result.started.as_millis();
    let after = started.wrapping_sub(columns.earliest_ms);
    columns.started_after_ms.push(after.cast_unsigned());
    columns.slot_before_ms.push(match result.run {
        Run::Slot(slot) => started.wrapping_sub(slot.as_millis()),
        Run::OnDemand { nonce, n } => {
            columns.asked.push(pb::Asked { index, nonce, n });
            0
        }
    });
    columns.took_us.push(micros(result.duration));
    columns.late_us.push(micros(result.lateness));
    columns.outcome.push(outcome_code(result.outcome.kind()));
    let phases = &result.phases;
    columns.dns_us1.push(phase(phases.dns));
    columns.connect_us1.push(phase(phases.connect));
    columns.tls_us1.push(phase(phases.tls));
    columns.first_byte_us1.push(phase(phases.first_byte));
    columns.transfer_us1.push(phase(phases.transfer));
    let reason = result.outcome.reason().map(reason_message);
    // A hint would enlarge every passed result of its monitor tenfold.
    let stored = result
        .observation
        .as_deref()
        .filter(|_| result.intermediary_hint().is_none());
    let observation = stored.map(observation_message);
    if reason.is_some() || observation.is_some() {
        columns.details.push(pb::Detail {
            index,
            reason,
            observation,
        });
    }
}

fn collapse_constant_columns(columns: &mut pb::Results) {
    fn squeeze<T: Copy + PartialEq>(column: &mut Vec<T>) {
        if let Some((first, rest)) = column.split_first()
            && rest.iter().all(|value| value == first)
        {
            column.truncate(1);
        }
    }
    squeeze(&mut columns.monitor_high);
    squeeze(&mut columns.monitor_low);
    squeeze(&mut columns.source);
    squeeze(&mut columns.meaning);
    squeeze(&mut columns.started_after_ms);
    squeeze(&mut columns.slot_before_ms);
    squeeze(&mut columns.took_us);
    squeeze(&mut columns.late_us);
    squeeze(&mut columns.outcome);
    squeeze(&mut columns.dns_us1);
    squeeze(&mut columns.connect_us1);
    squeeze(&mut columns.tls_us1);
    squeeze(&mut columns.first_byte_us1);
    squeeze(&mut columns.transfer_us1);
}

/// A decoded column, with one value per result or a single value for all.
struct Column<'a, T>(&'a [T]);

impl<'a, T: Copy> Column<'a, T> {
    fn new(values: &'a [T], count: usize) -> Result<Self, Invalid> {
        if values.len() == count || values.len() == 1 {
            Ok(Self(values))
        } else {
            let len = values.len();
            Err(Invalid(format!(
                "a result column has length {len}, expected {count}"
            )))
        }
    }

    fn at(&self, index: usize) -> T {
        match self.0 {
            [one] => *one,
            all => all[index],
        }
    }
}

fn from_columns(mut m: pb::Results) -> Result<Vec<RegionResult>, Invalid> {
    let count = m.count as usize;
    if count == 0 {
        return Ok(Vec::new());
    }
    let sources = sources(&m.sources)?;
    let mut details = std::mem::take(&mut m.details).into_iter().peekable();
    let mut on_demand = std::mem::take(&mut m.asked).into_iter().peekable();
    let rows = Rows::new(&m, count)?;
    let mut results = Vec::new();
    for (number, index) in (0..m.count).zip(0..count) {
        let detail = details.next_if(|d| d.index == number);
        let on_demand = on_demand.next_if(|a| a.index == number);
        let monitor = rows.monitor(index);
        let (agent, region) = source(&sources, rows.source.at(index))?;
        let result = rows.result(index, monitor, *agent, on_demand, detail)?;
        let region = region.clone();
        results.push(RegionResult { region, result });
    }
    Ok(results)
}

fn sources(messages: &[pb::Source]) -> Result<Vec<(AgentId, Region)>, Invalid> {
    let source = |s: &pb::Source| Ok((id(&s.agent, AgentId::from_bytes)?, region(&s.region)?));
    messages.iter().map(source).collect()
}

fn source(sources: &[(AgentId, Region)], source_index: u32) -> Result<&(AgentId, Region), Invalid> {
    let source = sources.get(source_index as usize);
    source.ok_or_else(|| Invalid::new("a result has no source"))
}

/// The columns of a message, with validated lengths.
struct Rows<'a> {
    earliest_ms: i64,
    monitor_high: Column<'a, u64>,
    monitor_low: Column<'a, u64>,
    source: Column<'a, u32>,
    check_hash: Column<'a, u64>,
    started_after: Column<'a, u64>,
    slot_before: Column<'a, i64>,
    duration: Column<'a, u64>,
    late: Column<'a, u64>,
    outcome: Column<'a, u32>,
    phase_columns: [Column<'a, u64>; 5],
}

impl<'a> Rows<'a> {
    fn new(m: &'a pb::Results, count: usize) -> Result<Self, Invalid> {
        Ok(Self {
            earliest_ms: m.earliest_ms,
            monitor_high: Column::new(&m.monitor_high, count)?,
            monitor_low: Column::new(&m.monitor_low, count)?,
            source: Column::new(&m.source, count)?,
            check_hash: Column::new(&m.meaning, count)?,
            started_after: Column::new(&m.started_after_ms, count)?,
            slot_before: Column::new(&m.slot_before_ms, count)?,
            duration: Column::new(&m.took_us, count)?,
            late: Column::new(&m.late_us, count)?,
            outcome: Column::new(&m.outcome, count)?,
            phase_columns: [
                Column::new(&m.dns_us1, count)?,
                Column::new(&m.connect_us1, count)?,
                Column::new(&m.tls_us1, count)?,
                Column::new(&m.first_byte_us1, count)?,
                Column::new(&m.transfer_us1, count)?,
            ],
        })
    }

    fn monitor(&self, index: usize) -> MonitorId {
        from_halves(self.monitor_high.at(index), self.monitor_low.at(index))
    }

    fn started(&self, index: usize) -> Time {
        let after = self.started_after.at(index).cast_signed();
        time(self.earliest_ms.wrapping_add(after))
    }

    fn run(&self, index: usize, on_demand: Option<pb::Asked>) -> Run {
        match on_demand {
            Some(pb::Asked { nonce, n, .. }) => Run::OnDemand { nonce, n },
            None => {
                let started = self.started(index).as_millis();
                Run::Slot(time(started.wrapping_sub(self.slot_before.at(index))))
            }
        }
    }

    fn phases(&self, index: usize) -> Phases {
        let [dns, connect, tls, first_byte, transfer] =
            std::array::from_fn(|i| self.phase_columns[i].at(index).checked_sub(1)).map(span);
        Phases {
            dns,
            connect,
            tls,
            first_byte,
            transfer,
        }
    }

    fn result(
        &self,
        index: usize,
        monitor: MonitorId,
        agent: AgentId,
        on_demand: Option<pb::Asked>,
        detail: Option<pb::Detail>,
    ) -> Result<CheckResult, Invalid> {
        let detail = detail.unwrap_or_default();
        let observed = detail.observation.map(observation).transpose()?;
        Ok(CheckResult {
            monitor,
            agent,
            run: self.run(index, on_demand),
            check_hash: CheckHash(self.check_hash.at(index)),
            started: self.started(index),
            duration: Duration::from_micros(self.duration.at(index)),
            lateness: Duration::from_micros(self.late.at(index)),
            outcome: outcome(self.outcome.at(index), detail.reason)?,
            phases: self.phases(index),
            observation: observed.map(Box::new),
            certificate: None,
            trace: None,
        })
    }
}

fn outcome(code: u32, stored: Option<pb::Reason>) -> Result<Outcome, Invalid> {
    let read_reason = || -> Result<Reason, Invalid> { reason(required(stored, "reason")?) };
    match code {
        0 => Ok(Outcome::Up),
        1 => Ok(Outcome::Degraded(read_reason()?)),
        2 => Ok(Outcome::Down(read_reason()?)),
        3 => Ok(Outcome::Inconclusive(read_reason()?)),
        _ => Err(Invalid(format!("{code} is not a valid outcome"))),
    }
}

const fn outcome_code(kind: OutcomeKind) -> u32 {
    match kind {
        OutcomeKind::Up => 0,
        OutcomeKind::Degraded => 1,
        OutcomeKind::Down => 2,
        OutcomeKind::Inconclusive => 3,
    }
}

fn outcome_kind(code: u32) -> Result<OutcomeKind, Invalid> {
    match code {
        0 => Ok(OutcomeKind::Up),
        1 => Ok(OutcomeKind::Degraded),
        2 => Ok(OutcomeKind::Down),
        3 => Ok(OutcomeKind::Inconclusive),
        _ => Err(Invalid(format!("{code} is not a valid outcome"))),
    }
}

fn observation_message(o: &Observation) -> pb::Observation {
    pb::Observation {
        status_code: o.status_code.map(u32::from),
        address: o.address.clone(),
        body_excerpt: o.body_excerpt.clone(),
        assertions: o.assertions.clone(),
        redirects: o.redirects.clone(),
        certificate_not_after_ms: millis(o.certificate_not_after),
        hint: o.hint.clone(),
        steps: o.steps.iter().map(step_message).collect(),
    }
}

fn observation(m: pb::Observation) -> Result<Observation, Invalid> {
    Ok(Observation {
        status_code: m.status_code.map(status).transpose()?,
        address: m.address,
        body_excerpt: m.body_excerpt,
        assertions: m.assertions,
        redirects: m.redirects,
        certificate_not_after: m.certificate_not_after_ms.map(time),
        hint: m.hint,
        steps: m.steps.into_iter().map(step).collect::<Result<_, _>>()?,
    })
}

fn step_message(step: &StepResult) -> pb::StepResult {
    pb::StepResult {
        name: step.name.clone(),
        outcome: step.outcome.map(outcome_code),
        status_code: step.status_code.map(u32::from),
        took_us: step.duration.map(micros),
    }
}

fn step(m: pb::StepResult) -> Result<StepResult, Invalid> {
    Ok(StepResult {
        name: m.name,
        outcome: m.outcome.map(outcome_kind).transpose()?,
        status_code: m.status_code.map(status).transpose()?,
        duration: span(m.took_us),
    })
}

/// Whole microseconds, the resolution that agents report.
fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

fn phase(span: Option<Duration>) -> u64 {
    span.map_or(0, |span| micros(span).saturating_add(1))
}

fn span(micros: Option<u64>) -> Option<Duration> {
    micros.map(Duration::from_micros)
}
