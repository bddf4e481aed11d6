//! The numbers in the rules that are the same for all monitors.
//!
//! They are a value so that the simulator can run the engine with one of them wrong, and show that it notices.
//! Operators set `flap_hold` alone.

use std::time::Duration;

use crate::fleet::budget::{PER_AGENT, PER_HOST, PER_MONITOR, Rate};
use crate::fleet::quarantine::Thresholds;

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Constants {
    /// A vote counts for two intervals, a timeout and this, which is for waiting and transport.
    pub window_slack: Duration,
    /// A failed check confirms one that started at least so long before; closer ones are one look.
    pub confirm_after: Duration,
    /// How long a global incident must be refuted before it narrows.
    pub narrow_after: Duration,
    /// A named region is given up after this silence, or after a vote's window if that is longer.
    pub silence_min: Duration,
    /// So many openings or changes of scope within an hour are flapping.
    pub flap_changes: usize,
    /// How long a flapping monitor must be well before its incident ends or narrows; zero: no longer than others.
    pub flap_hold: Duration,
    /// When a region is not trusted.
    pub quarantine: Thresholds,
    /// Checks outside the slots that one agent may be asked for.
    pub budget_per_agent: Rate,
    /// The same towards one host.
    pub budget_per_host: Rate,
    /// The requests per monitor and agent that are granted before these budgets apply.
    #[doc(hidden)]
    pub budget_per_monitor: u32,
    /// How long a dependent may stay down after its ancestor has recovered, before it is notified.
    pub dependency_grace: Duration,
    /// The longest wait for the confirmation checks of ancestors, whatever their timeouts.
    pub dependency_confirmation_max: Duration,
}

impl Default for Constants {
    fn default() -> Self {
        Self {
            window_slack: Duration::from_secs(10),
            confirm_after: Duration::from_secs(1),
            narrow_after: Duration::from_secs(60),
            silence_min: Duration::from_secs(600),
            flap_changes: 3,
            flap_hold: Duration::from_secs(20 * 60),
            quarantine: Thresholds::default(),
            budget_per_agent: PER_AGENT,
            budget_per_host: PER_HOST,
            budget_per_monitor: PER_MONITOR,
            dependency_grace: Duration::from_secs(30),
            dependency_confirmation_max: Duration::from_mins(5),
        }
    }
}
