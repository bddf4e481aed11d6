//! Postpones the report of a monitor while a silence or the outage of an ancestor would hold its alert.
//!
//! The latest results are outdated when a hold ends, because the retries have backed off. The monitor is therefore
//! checked again, and reported a minute later if it still cannot be evaluated.

use std::time::Duration;

use vigilmon_model::time::Time;

/// How often an ancestor that fails again can restart the hold, as for an ordinary incident.
const INTERRUPTIONS_MAX: u32 = 2;
const RECHECK_DELAY: Duration = Duration::from_secs(60);

/// Why a monitor is not reported.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Holder {
    Silence,
    Ancestor,
    /// It has been reported to its audience. One pass ends that, while the other regions may still have to recover.
    Report,
}

/// What to do with a monitor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Next {
    Wait,
    /// Request a check, and wait.
    Check,
    Report,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hold {
    is_held: bool,
    pub(super) released_at: Option<Time>,
    /// How often an ancestor has failed again during the wait for the check.
    interruptions: u32,
}

impl Hold {
    pub(super) fn advance(&mut self, holder: Option<Holder>, now: Time) -> Next {
        let is_waiting = self.released_at.is_some_and(|at| now < at + RECHECK_DELAY);
        let by_ancestor = holder == Some(Holder::Ancestor);
        if by_ancestor && is_waiting && !self.is_held {
            self.interruptions += 1;
        }
        let is_held = holder.is_some() && !(by_ancestor && self.interruptions > INTERRUPTIONS_MAX);
        match (std::mem::replace(&mut self.is_held, is_held), is_held) {
            (true, false) => {
                self.released_at = Some(now);
                Next::Check
            }
            (false, false) if !is_waiting => Next::Report,
            (_, true) | (false, false) => Next::Wait,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flapping_ancestor_does_not_hold_a_report_forever() {
        for (holder, expected) in [(Holder::Ancestor, Some(220)), (Holder::Silence, None)] {
            let mut hold = Hold::default();
            let reported_at = (0..3600).step_by(10).find(|second| {
                let holder = (second % 60 < 40).then_some(holder);
                hold.advance(holder, Time::from_secs(*second)) == Next::Report
            });
            assert_eq!(reported_at, expected);
        }
    }
}
