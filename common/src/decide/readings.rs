//! Computes the latest measurements and the recent history that monitor lists display.

use std::time::Duration;

use vigilmon_model::monitor::draft::REGIONS_MAX;
use vigilmon_model::outcome::{OutcomeKind, Reason};
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;

use super::voter::{Streak, Voter};
use super::{Activity, FUTURE_MAX, MonitorState, Status};
use crate::recent_history::{Causes, RecentHistory, SegmentState};

/// The latest measurements of a monitor.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Readings {
    /// The median over the regions whose latest check passed. `None` during an outage or a pause.
    pub response_time: Option<Duration>,
    /// The earliest expiry among the certificates that the agents saw.
    pub certificate_expires_at: Option<Time>,
    /// The earliest expiration date that the agents saw for the domain.
    pub domain_expires_at: Option<Time>,
}

impl Readings {
    /// When the monitor's certificate or domain expires. No monitor has both.
    #[must_use]
    pub fn expires_at(&self) -> Option<Time> {
        self.certificate_expires_at.or(self.domain_expires_at)
    }
}

impl MonitorState {
    /// The latest measurements. Does not allocate, so it can be called after each input.
    #[must_use]
    pub fn readings(&self, now: Time) -> Readings {
        Readings {
            response_time: self.response_time(now),
            certificate_expires_at: self.certificate_expires_at(),
            domain_expires_at: self.domain_expires_at(),
        }
    }

    /// Updates a history after an input. `result` is the input's result, if it has one, and
    /// `response_time` comes from [`Self::readings`]. Allocates only for a monitor with a problem.
    pub fn update_history(
        &self,
        history: &mut RecentHistory,
        result: Option<&CheckResult>,
        response_time: Option<Duration>,
        now: Time,
    ) {
        history.set_interval(self.rules.interval, now);
        if let Some(result) = result {
            self.record_result(history, result, response_time, now);
        }
        let failed = || self.causes(OutcomeKind::Down, now);
        let (state, causes) = match self.status {
            Status::Paused => (SegmentState::Paused, Causes::default()),
            Status::Down => (SegmentState::Down, failed()),
            Status::Up | Status::Degraded | Status::Unknown if self.failing_since.is_some() => {
                (SegmentState::Failing, failed())
            }
            Status::Degraded => (
                SegmentState::Degraded,
                self.causes(OutcomeKind::Degraded, now),
            ),
            Status::Up => (SegmentState::Up, Causes::default()),
            Status::Unknown => (SegmentState::NoData, Causes::default()),
        };
        history.set_current(state, causes, now);
    }

    fn record_result(
        &self,
        history: &mut RecentHistory,
        result: &CheckResult,
        median: Option<Duration>,
        now: Time,
    ) {
        let applies = self.activity == Activity::Active
            && result.check_hash == self.check_hash
            && result.started <= now + FUTURE_MAX;
        let voter = self.voter_of(result.agent).map(|at| &self.voters[at]);
        let Some(voter) = voter.filter(|voter| applies && self.takes_part(voter)) else {
            return;
        };
        let state = match result.outcome.kind() {
            OutcomeKind::Inconclusive => return,
            // Without a quorum, a passed check does not show that the monitor is up.
            OutcomeKind::Up | OutcomeKind::Degraded if self.status == Status::Unknown => return,
            OutcomeKind::Up => SegmentState::Up,
            OutcomeKind::Degraded => SegmentState::Degraded,
            OutcomeKind::Down => SegmentState::Failing,
        };
        // The current median does not describe the time of a late result.
        let is_timely = now < result.started + self.rules.interval;
        let own = (!result.outcome.is_down()).then_some(result.duration);
        let response_time = median.filter(|_| is_timely).or(own);
        let causes = &mut Causes::default();
        if let Some(reason) = result.outcome.reason() {
            causes.set(&voter.region, &reason.to_string());
        }
        history.record(result.started, state, causes, response_time, now);
    }

    /// Whether the voter's region is assigned and does not abstain, and its results are not declines.
    pub(super) fn takes_part(&self, voter: &Voter) -> bool {
        let region = voter
            .region_index()
            .and_then(|index| self.regions.get(index));
        region.is_some_and(|region| !region.abstains) && !voter.lacks_name
    }

    /// The voters whose vote counts, each with its latest result.
    fn latest_results(&self, now: Time) -> impl Iterator<Item = (&Voter, &Streak)> {
        let window = self.rules.window();
        let voters = self.voters.iter();
        voters
            .filter(move |voter| self.takes_part(voter) && voter.counts(now, window))
            .filter_map(|voter| Some((voter, voter.streak.as_ref()?)))
    }

    fn causes(&self, kind: OutcomeKind, now: Time) -> Causes {
        let mut causes = Causes::default();
        for (voter, streak) in self.latest_results(now).filter(|(_, it)| it.kind == kind) {
            let reason = streak.reason.as_deref().map(Reason::to_string);
            causes.set(&voter.region, &reason.unwrap_or_default());
        }
        causes
    }

    fn response_time(&self, now: Time) -> Option<Duration> {
        // Checks can pass while flapping keeps an incident open.
        let is_down = self.status == Status::Down && self.failing_since.is_some();
        if is_down || self.status == Status::Paused {
            return None;
        }
        // For each region, the start of its latest passed check and the duration in microseconds.
        let mut latest = [(Time::EPOCH, 0_u64); REGIONS_MAX];
        let latest = latest.get_mut(..self.regions.len())?;
        for (voter, streak) in self.latest_results(now).filter(|(_, it)| !it.is_down()) {
            if let Some((index, duration)) = voter.region_index().zip(streak.duration) {
                let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
                latest[index] = latest[index].max((streak.started, micros));
            }
        }
        latest.sort_unstable_by_key(|&(started, micros)| (started != Time::EPOCH, micros));
        let measured = &latest[latest.partition_point(|(started, _)| *started == Time::EPOCH)..];
        let (_, upper) = measured.get(measured.len() / 2)?;
        let (_, lower) = measured[(measured.len() - 1) / 2];
        Some(Duration::from_micros(lower.midpoint(*upper)))
    }
}
