//! Response time summaries, which outlive the raw results, and the resolution of charts.
//!
//! A [`Summary`] aggregates one region's results over a period. Summaries can be merged, for
//! example from hours into days. An hour is always computed from all its results and never
//! incrementally, because results can arrive late or twice.
//!
//! The history store persists the hourly summaries.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::OutcomeKind;
use vigilmon_model::result::{Phases, Run};
use vigilmon_model::time::Time;

mod sketch;
mod span;
#[cfg(test)]
mod tests;

pub use sketch::Sketch;
pub use span::{HOUR, SteppedSpan};

/// The fields of a result that a summary needs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Timing {
    /// Together with `run`, the result's natural key within its monitor.
    pub agent: AgentId,
    pub run: Run,
    pub region: Region,
    pub started: Time,
    pub outcome: OutcomeKind,
    /// The total duration.
    pub duration: Duration,
    pub phases: Phases,
}

/// The aggregated results of one region over a period.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Summary {
    pub up: u32,
    pub degraded: u32,
    pub down: u32,
    pub inconclusive: u32,
    /// How long the successful checks took: those that were up or degraded.
    pub duration: Sketch,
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

/// The total duration of one phase across checks.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct PhaseSum {
    /// Checks that had this phase.
    pub checks: u32,
    /// The sum of the durations, in microseconds.
    pub micros: u64,
}

/// Summaries by region and start time.
pub type Points = BTreeMap<(Region, Time), Summary>;

impl PhaseSum {
    fn add(&mut self, duration: Option<Duration>) {
        if let Some(duration) = duration {
            self.merge(Self {
                checks: 1,
                micros: micros(duration),
            });
        }
    }

    fn merge(&mut self, other: Self) {
        self.checks = self.checks.saturating_add(other.checks);
        self.micros = self.micros.saturating_add(other.micros);
    }

    /// `None` if no check had this phase.
    #[must_use]
    pub fn mean(self) -> Option<Duration> {
        let mean = self.micros.checked_div(u64::from(self.checks));
        mean.map(Duration::from_micros)
    }
}

impl Summary {
    pub fn add(&mut self, outcome: OutcomeKind, duration: Duration, phases: &Phases) {
        let count = match outcome {
            OutcomeKind::Up => &mut self.up,
            OutcomeKind::Degraded => &mut self.degraded,
            OutcomeKind::Down => &mut self.down,
            OutcomeKind::Inconclusive => &mut self.inconclusive,
        };
        *count = count.saturating_add(1);
        if matches!(outcome, OutcomeKind::Up | OutcomeKind::Degraded) {
            self.duration.add(duration);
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
        self.duration.merge(&other.duration);
        self.dns.merge(other.dns);
        self.connect.merge(other.connect);
        self.tls.merge(other.tls);
        self.first_byte.merge(other.first_byte);
        self.transfer.merge(other.transfer);
    }

    /// The median duration of successful checks.
    #[must_use]
    pub fn median(&self) -> Option<Duration> {
        self.duration.percentile(50)
    }

    /// The 95th percentile of the duration of successful checks.
    #[must_use]
    pub fn p95(&self) -> Option<Duration> {
        self.duration.percentile(95)
    }

    /// The mean duration of each phase.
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

/// Aggregates a monitor's results into points of length `step`. Of results with the same natural
/// key, only the earliest counts. Pass all results of a point together, because duplicates are not
/// detected across calls.
pub fn summarize(mut results: Vec<Timing>, step: Duration, points: &mut Points) {
    results.sort_by_key(|timing| (timing.agent, timing.run, timing.started));
    results.dedup_by_key(|timing| (timing.agent, timing.run));
    let begin = |timing: &Timing| timing.started.floor(step);
    for group in results.chunk_by(|a, b| begin(a) == begin(b) && a.region == b.region) {
        let point = (group[0].region.clone(), begin(&group[0]));
        let summary = points.entry(point).or_default();
        for timing in group {
            summary.add(timing.outcome, timing.duration, &timing.phases);
        }
    }
}

/// Truncates to microseconds, the precision that agents report.
fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}
