//! The compact form of an acknowledged result.
//!
//! An agent keeps tens of thousands of them, and reads them again only after the coordinator was
//! restored from a backup.

use std::time::Duration;

use super::compact_outcome::CompactOutcome;
use crate::certificate::Expiry;
use crate::id::{AgentId, MonitorId};
use crate::monitor::CheckHash;
use crate::result::{CheckResult, Observation, Phases, Run};
use crate::time::Time;

/// A [`CheckResult`] without its trace, whose phases have the precision in which they are sent.
#[derive(Debug)]
pub(super) struct AckedResult {
    pub(super) acked_at: Time,
    monitor: MonitorId,
    agent: AgentId,
    run: Run,
    check_hash: CheckHash,
    started: Time,
    duration: Duration,
    lateness: Duration,
    outcome: CompactOutcome,
    phases: [Micros; 5],
    observation: Option<Box<Observation>>,
    certificate: Option<Expiry>,
}

/// An optional duration of at most 71 minutes. Longer ones are shortened to that.
#[derive(Clone, Copy, Debug)]
struct Micros(u32);

impl Micros {
    const NONE: u32 = u32::MAX;

    fn new(span: Option<Duration>) -> Self {
        let longest = Self::NONE - 1;
        let micros = |span: Duration| u32::try_from(span.as_micros()).unwrap_or(longest);
        Self(span.map_or(Self::NONE, |span| micros(span).min(longest)))
    }

    fn get(self) -> Option<Duration> {
        (self.0 != Self::NONE).then(|| Duration::from_micros(self.0.into()))
    }
}

impl AckedResult {
    pub(super) fn new(result: CheckResult, acked_at: Time) -> Self {
        let Phases {
            dns,
            connect,
            tls,
            first_byte,
            transfer,
        } = result.phases;
        Self {
            acked_at,
            monitor: result.monitor,
            agent: result.agent,
            run: result.run,
            check_hash: result.check_hash,
            started: result.started,
            duration: result.duration,
            lateness: result.lateness,
            outcome: CompactOutcome::new(result.outcome),
            phases: [dns, connect, tls, first_byte, transfer].map(Micros::new),
            observation: result.observation,
            certificate: result.certificate,
        }
    }

    pub(super) fn into_result(self) -> CheckResult {
        let [dns, connect, tls, first_byte, transfer] = self.phases.map(Micros::get);
        CheckResult {
            monitor: self.monitor,
            agent: self.agent,
            run: self.run,
            check_hash: self.check_hash,
            started: self.started,
            duration: self.duration,
            lateness: self.lateness,
            outcome: self.outcome.into_inner(),
            phases: Phases {
                dns,
                connect,
                tls,
                first_byte,
                transfer,
            },
            observation: self.observation,
            certificate: self.certificate,
            trace: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phase_keeps_its_microseconds_up_to_the_limit() {
        let restored = |span| Micros::new(span).get();
        for span in [None, Some(0), Some(1), Some(3_600_000_001)] {
            let span = span.map(Duration::from_micros);
            assert_eq!(restored(span), span);
        }
        let longest = Some(Duration::from_micros(u64::from(u32::MAX - 1)));
        for micros in [u64::from(u32::MAX), u64::MAX] {
            assert_eq!(restored(Some(Duration::from_micros(micros))), longest);
        }
    }
}
