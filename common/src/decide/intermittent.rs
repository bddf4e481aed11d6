//! Warns about a target that keeps failing a share of its checks, such as a load balancer with one
//! broken backend. Confirmation checks, `failures` and `down_after` filter out each of those failures.
//!
//! # Rules
//! - The scheduled checks of all agents are sampled together. Counts per region would miss round robin,
//!   whose failures can fall on the same regions each time.
//! - Every pass is a sample. A failure is one only if the agent's previous check passed, so an outage
//!   counts once per agent, and only if [the target caused it](is_caused_by_target).
//! - An unanswered connection attempt is also a sample, unless the previous one came from the same
//!   uplink, which may be lossy. Each region has its own uplink, except the built-in ones.
//! - Each period shifts bits into a history of 32: three ones if at least 20% of its samples failed, a
//!   one from 5%, and otherwise a zero.
//! - A failure raises the warning if half of the bits are set, so a repaired target never raises it.
//! - The warning clears when at most three bits are set, which tolerates one deployment. Until none is
//!   set, the next warning needs three quarters of the bits.
//! - A global incident, a changed check and a restart discard the history. An open warning then needs
//!   29 good periods.

use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::phrase::INTERMITTENT;
use vigilmon_model::result::{CheckResult, Run};
use vigilmon_model::time::Time;
use vigilmon_model::trace::Phase;

use super::{Effect, MonitorState};
use crate::incident::Scope;
use crate::warning::DegradedWarning;

/// With fewer samples, a single failure would be too large a share.
const PERIOD_SAMPLES_MIN: u32 = 8;
/// Keeps one rolling deployment from filling the history of a monitor with a short interval.
const PERIOD_MIN: Duration = Duration::from_mins(2);
/// The number of set bits at which a failure raises the warning.
const RAISE_BITS: u32 = 16;
/// Replaces [`RAISE_BITS`] after a warning, so that a borderline target does not keep warning.
const RAISE_AGAIN_BITS: u32 = 24;
/// The number of set bits at which the warning clears.
const CLEAR_BITS: u32 = 3;
/// The shortest history that keeps a warning open.
const OPEN_HISTORY: u32 = 0b1111;
const TOO_MANY_REQUESTS: u16 = 429;

/// A monitor's recent isolated failures. A monitor without any has no such record.
#[derive(Clone, Debug)]
pub(super) struct IntermittentFailures {
    /// The completed periods. The lowest bit is the newest.
    history: u32,
    raise_bits: u32,
    period_started_at: Time,
    samples: u32,
    failures: u32,
    /// The uplink of the last sample that was an unanswered connection attempt.
    unanswered_from: Option<Region>,
    /// The only part that is stored.
    pub(super) warning: Option<DegradedWarning>,
}

impl IntermittentFailures {
    pub(super) fn new(warning: Option<DegradedWarning>, now: Time) -> Box<Self> {
        Box::new(Self {
            history: if warning.is_some() { OPEN_HISTORY } else { 0 },
            raise_bits: RAISE_BITS,
            period_started_at: now,
            samples: 0,
            failures: 0,
            unanswered_from: None,
            warning,
        })
    }

    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let since = self.warning.iter_mut().map(|it| &mut it.since);
        since.chain([&mut self.period_started_at])
    }

    fn add_sample(&mut self, has_failed: bool, at: Time) {
        self.samples += 1;
        self.failures += u32::from(has_failed);
        if self.samples < PERIOD_SAMPLES_MIN || at < self.period_started_at + PERIOD_MIN {
            return;
        }
        self.history = match self.failures.saturating_mul(100) / self.samples {
            20.. => self.history << 3 | 0b111,
            5.. => self.history << 1 | 1,
            _ => self.history << 1,
        };
        (self.samples, self.failures, self.period_started_at) = (0, 0, at);
    }
}

impl MonitorState {
    /// Samples a result before its voter records it.
    pub(super) fn sample_result(
        &mut self,
        index: usize,
        result: &CheckResult,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let voter = &self.voters[index];
        let previous = voter.streak.as_ref();
        if !matches!(result.run, Run::Slot(_))
            || previous.is_some_and(|it| result.started <= it.started)
            || !self.takes_part(voter)
            || self.scope() == Some(Scope::Global)
        {
            return;
        }
        match &result.outcome {
            Outcome::Up | Outcome::Degraded(_) => self.sample_pass(result.started, now, effects),
            Outcome::Down(reason)
                if previous.is_some_and(|it| !it.is_down()) && self.samples_failures() =>
            {
                let is_sample = match is_unanswered(result, reason) {
                    true => self.record_uplink(index, result.started),
                    false => is_caused_by_target(result, reason),
                };
                if is_sample {
                    self.sample_failure(index, reason, result.started, now, effects);
                }
            }
            Outcome::Down(_) | Outcome::Inconclusive(_) => {}
        }
    }

    /// Discards the samples, but keeps an open warning.
    pub(super) fn reset_intermittent(&mut self, now: Time) {
        let open = self.partial.intermittent.take().and_then(|it| it.warning);
        self.partial.intermittent = open.map(|it| IntermittentFailures::new(Some(it), now));
    }

    /// Failures in maintenance cannot raise the warning, but they keep it open.
    fn samples_failures(&self) -> bool {
        let recent = self.partial.intermittent.as_ref();
        let is_planned = self.is_in_maintenance && recent.is_none_or(|it| it.warning.is_none());
        !is_planned && !self.facts.0.spec.invert && !self.rules.is_cached
    }

    /// Records the uplink of an unanswered attempt. Returns whether it differs from the previous one.
    fn record_uplink(&mut self, index: usize, started: Time) -> bool {
        let (region, built_in) = (&self.voters[index].region, &self.rules.built_in);
        let uplink = if built_in.contains(region) {
            &built_in[0]
        } else {
            region
        };
        let recent = self
            .partial
            .intermittent
            .get_or_insert_with(|| IntermittentFailures::new(None, started));
        recent.unanswered_from.replace(uplink.clone()).as_ref() != Some(uplink)
    }

    fn sample_pass(&mut self, started: Time, now: Time, effects: &mut Vec<Effect>) {
        let Some(recent) = &mut self.partial.intermittent else {
            return;
        };
        recent.add_sample(false, started);
        if let Some(open) = recent
            .warning
            .take_if(|_| recent.history.count_ones() <= CLEAR_BITS)
        {
            recent.raise_bits = RAISE_AGAIN_BITS;
            let reason = Reason::new(
                ReasonCode::Intermittent,
                "checks no longer fail intermittently",
            );
            effects.push(self.cleared_event(open, now, reason, now));
        } else if recent.history == 0 && recent.failures == 0 {
            self.partial.intermittent = None;
        }
    }

    fn sample_failure(
        &mut self,
        index: usize,
        failure: &Reason,
        started: Time,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let known = self.partial.intermittent.take();
        let mut recent = known.unwrap_or_else(|| IntermittentFailures::new(None, started));
        recent.add_sample(true, started);
        if recent.warning.is_none() && recent.history.count_ones() >= recent.raise_bits {
            let region = &self.voters[index].region;
            let text = format!("{INTERMITTENT}, most recently in {region}: {failure}");
            let reason = Reason {
                status_code: failure.status_code,
                ..Reason::new(ReasonCode::Intermittent, text)
            };
            recent.warning = Some(self.raise_partial(reason, now, effects));
        }
        self.partial.intermittent = Some(recent);
    }
}

fn failed_in(result: &CheckResult, phase: Phase) -> bool {
    result
        .trace
        .as_ref()
        .is_some_and(|it| it.phase == Some(phase))
}

/// Whether a TCP connection was neither accepted nor refused.
fn is_unanswered(result: &CheckResult, reason: &Reason) -> bool {
    failed_in(result, Phase::Connect)
        && matches!(
            reason.code,
            ReasonCode::Timeout | ReasonCode::TcpUnreachable
        )
}

/// Whether the target accepted or refused the connection, which excludes most faults of the agent's own
/// network. A rate limit may apply only to the agent.
fn is_caused_by_target(result: &CheckResult, reason: &Reason) -> bool {
    // The phases of a multi-step check include the connections of its earlier steps.
    let was_accepted = result.phases.connect.is_some() && !failed_in(result, Phase::Dns);
    (was_accepted || reason.code == ReasonCode::TcpRefused)
        && reason.status_code != Some(TOO_MANY_REQUESTS)
}
