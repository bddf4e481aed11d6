//! Response times: what is kept of results once they are gone, and in which points a span is shown.
//!
//! A [`Summary`] stands for all results of a region in a span of time. Two of them merge into that of
//! both spans, so hours make days. Summaries are always made of all results of their hour: results
//! come late and twice, and a sum that was added to could not be put right.
//!
//! This module stores nothing; the history keeps the summaries of hours.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::AgentId;
use crate::name::Region;
use crate::outcome::OutcomeKind;
use crate::result::{Phases, Run};
use crate::time::Time;

mod sketch;
mod span;
#[cfg(test)]
mod tests;

pub use sketch::{InvalidSketch, Sketch};
pub use span::{HOUR, SteppedSpan};

/// What a summary takes of one result.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Timing {
    /// Who checked; with `run` the result's natural key among those of its monitor.
    pub agent: AgentId,
    /// Which run it was.
    pub run: Run,
    /// The region of the agent.
    pub region: Region,
    /// When it started.
    pub started: Time,
    /// What it saw.
    pub outcome: OutcomeKind,
    /// From start to end.
    pub took: Duration,
    /// Where the time went.
    pub phases: Phases,
}

/// All results of a region in a span of time.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Summary {
    /// Results that were up.
    pub up: u32,
    /// Results that were up, but slower than they should be.
    pub degraded: u32,
    /// Results that were down.
    pub down: u32,
    /// Results that say nothing about the target.
    pub inconclusive: u32,
    /// How long the successful checks took: those that were up or degraded.
    pub took: Sketch,
    /// Name resolution of successful checks.
    pub dns: PhaseSum,
    /// TCP connect of successful checks.
    pub connect: PhaseSum,
    /// TLS handshake of successful checks.
    pub tls: PhaseSum,
    /// Request sent → first byte, of successful checks.
    pub first_byte: PhaseSum,
    /// First byte → end of the body that was read, of successful checks.
    pub transfer: PhaseSum,
}

/// How long a phase took in several checks.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct PhaseSum {
    /// Checks that had this phase.
    pub checks: u32,
    /// What it took in all of them together, in microseconds.
    pub micros: u64,
}

/// Summaries by region and begin.
pub type Points = BTreeMap<(Region, Time), Summary>;

impl PhaseSum {
    fn add(&mut self, took: Option<Duration>) {
        if let Some(took) = took {
            self.merge(Self {
                checks: 1,
                micros: micros(took),
            });
        }
    }

    fn merge(&mut self, other: Self) {
        self.checks = self.checks.saturating_add(other.checks);
        self.micros = self.micros.saturating_add(other.micros);
    }

    /// What it took on average.
    #[must_use]
    pub fn mean(self) -> Option<Duration> {
        let mean = self.micros.checked_div(u64::from(self.checks));
        mean.map(Duration::from_micros)
    }
}

impl Summary {
    /// Adds a result.
    pub fn add(&mut self, outcome: OutcomeKind, took: Duration, phases: &Phases) {
        let count = match outcome {
            OutcomeKind::Up => &mut self.up,
            OutcomeKind::Degraded => &mut self.degraded,
            OutcomeKind::Down => &mut self.down,
            OutcomeKind::Inconclusive => &mut self.inconclusive,
        };
        *count = count.saturating_add(1);
        if matches!(outcome, OutcomeKind::Up | OutcomeKind::Degraded) {
            self.took.add(took);
            self.dns.add(phases.dns);
            self.connect.add(phases.connect);
            self.tls.add(phases.tls);
            self.first_byte.add(phases.first_byte);
            self.transfer.add(phases.transfer);
        }
    }

    /// Adds all results of another span, or of another region.
    pub fn merge(&mut self, other: &Self) {
        self.up = self.up.saturating_add(other.up);
        self.degraded = self.degraded.saturating_add(other.degraded);
        self.down = self.down.saturating_add(other.down);
        self.inconclusive = self.inconclusive.saturating_add(other.inconclusive);
        self.took.merge(&other.took);
        self.dns.merge(other.dns);
        self.connect.merge(other.connect);
        self.tls.merge(other.tls);
        self.first_byte.merge(other.first_byte);
        self.transfer.merge(other.transfer);
    }

    /// The time that half of the successful checks took at most.
    #[must_use]
    pub fn median(&self) -> Option<Duration> {
        self.took.percentile(50)
    }

    /// The time that 95 of 100 successful checks took at most.
    #[must_use]
    pub fn p95(&self) -> Option<Duration> {
        self.took.percentile(95)
    }

    /// What each phase took on average.
    #[must_use]
    pub fn phases(&self) -> Phases {
        Phases {
            dns: self.dns.mean(),
            connect: self.connect.mean(),
            tls: self.tls.mean(),
            first_byte: self.first_byte.mean(),
            transfer: self.transfer.mean(),
        }
    }
}

/// Adds a monitor's results to points of this length, each natural key once: the earliest start of it.
/// The results must be all of each point, or a repeated one in the next call counts again.
pub fn summarise(mut results: Vec<Timing>, step: Duration, points: &mut Points) {
    results.sort_by_key(|one| (one.agent, one.run, one.started));
    results.dedup_by_key(|one| (one.agent, one.run));
    let begin = |one: &Timing| one.started.floor(step);
    for same in results.chunk_by(|a, b| begin(a) == begin(b) && a.region == b.region) {
        let point = (same[0].region.clone(), begin(&same[0]));
        let summary = points.entry(point).or_default();
        for one in same {
            summary.add(one.outcome, one.took, &one.phases);
        }
    }
}

/// Whole microseconds: as fine as agents report.
fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}
