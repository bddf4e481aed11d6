//! An owner's view of clock jumps. Each owner detects them on its own, so that it splits its
//! incidents before it decides anything under the new clock.

use vigilmon_common::incident::Incident;
use vigilmon_common::uptime::ClockJump;
use vigilmon_runtime::clock::ClockSteps;

#[derive(Clone)]
pub(crate) struct JumpDetector {
    steps: ClockSteps,
    last: Option<ClockJump>,
}

impl JumpDetector {
    pub(super) const fn new(steps: ClockSteps, at_start: Option<ClockJump>) -> Self {
        Self {
            steps,
            last: at_start,
        }
    }

    /// The jump since the last call, if any.
    pub(super) fn detect(&mut self) -> Option<ClockJump> {
        let (now, step) = self.steps.now();
        let jump = ClockJump::of_step(step?, now)?;
        self.last = Some(jump);
        Some(jump)
    }

    /// Splits an incident whose start was dated before the last jump.
    pub(super) fn split_onset(&self, incident: &mut Incident) {
        if let Some(jump) = self.last {
            incident.split_onset_at(jump);
        }
    }
}
