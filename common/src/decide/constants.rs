//! Decision parameters that apply to all monitors.
//!
//! They are held in a struct so that the simulator can inject a wrong value and verify that it is
//! detected. Only `flap_hold` is configurable.

use std::time::Duration;

use crate::fleet::budget::{PER_AGENT, PER_HOST, PER_MONITOR, Rate};
use crate::fleet::quarantine::Thresholds;

/// The parameters of the decision engine.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Constants {
    /// A vote is valid for two intervals, a timeout and this allowance for queuing and transport.
    pub window_slack: Duration,
    /// The minimum time between the starts of two failed checks for the second to confirm the
    /// first.
    pub confirm_after: Duration,
    /// How long a global incident must be refuted before it narrows.
    pub narrow_after: Duration,
    /// An incident stops waiting for a region after this long without a vote, or after the vote window
    /// if that is longer. The same absence ends an agent's failure streak.
    pub silence_min: Duration,
    /// The number of openings, widenings and relapses within an hour that counts as flapping.
    pub flap_changes: usize,
    /// How long a flapping monitor must be healthy before its incident is resolved or narrowed.
    /// Zero disables the hold.
    pub flap_hold: Duration,
    /// The thresholds for quarantining a region.
    pub quarantine: Thresholds,
    /// The rate limit of unscheduled checks per agent.
    pub budget_per_agent: Rate,
    /// The rate limit of unscheduled checks per target host.
    pub budget_per_host: Rate,
    /// The requests per monitor and agent that are granted before these budgets apply.
    pub budget_per_monitor: u32,
    /// How long a dependent may stay down after its ancestor has recovered, before it is notified.
    pub dependency_grace: Duration,
    /// The longest wait for the confirmation checks of ancestors, whatever their timeouts.
    pub dependency_confirmation_max: Duration,
    /// The shortest time between two `monitors_unjudged` incidents of a project.
    pub unevaluated_spacing: Duration,
    /// How long the backstop waits for the check that it has requested.
    pub backstop_delay: Duration,
    /// The number of consecutive inconclusive results that suspend an agent's vote.
    pub inconclusive_max: u32,
    /// An outage stops waiting when its monitor has accumulated this multiple of `down_after`.
    pub down_after_factor: u32,
    /// How long the first relapse after "up for now" must last before it is notified.
    pub relapse_after: Duration,
}

impl Default for Constants {
    fn default() -> Self {
        Self {
            window_slack: Duration::from_secs(10),
            confirm_after: Duration::from_secs(1),
            narrow_after: Duration::from_secs(60),
            silence_min: vigilmon_model::vote::ABSENCE_MIN,
            flap_changes: 3,
            flap_hold: Duration::from_secs(20 * 60),
            quarantine: Thresholds::default(),
            budget_per_agent: PER_AGENT,
            budget_per_host: PER_HOST,
            budget_per_monitor: PER_MONITOR,
            dependency_grace: Duration::from_secs(30),
            dependency_confirmation_max: Duration::from_mins(5),
            unevaluated_spacing: Duration::from_secs(60),
            backstop_delay: Duration::from_secs(60),
            inconclusive_max: 2,
            down_after_factor: 3,
            relapse_after: Duration::from_secs(60),
        }
    }
}
