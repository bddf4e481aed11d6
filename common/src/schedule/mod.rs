//! The schedule: when which monitor is checked on an agent.
//!
//! [`Assignment`] says what an agent has to check, [`Grid`] where its slots lie, [`Scheduler`] is
//! the machine that turns both into starts, one timing structure for all monitors.
//!
//! # The rules
//! - A monitor that is new or resumed, or has a new meaning, is checked at once. Of many together
//!   the first few are; the others wait for their slots, so that no host gets a burst (`first`).
//! - A slot that the process slept through is skipped and reported, never replayed in a burst.
//! - Planned runs start every 5 ms, all that have come due together: late, never early. First
//!   checks and runs asked for, for which somebody waits, start at their time.
//! - Waiting for a permit is *lateness*, never latency. A planned run that cannot start within half
//!   its interval ends as overload, so two planned starts are never closer than that half. Only a
//!   first check may be followed sooner, by the next slot.
//! - A check waits for others only if the whole agent is short of capacity (`concurrency`).
//! - Timers are monotonic. A wall clock that steps changes what slots are called, not how many
//!   checks start; no slot is ever called by a time in the future.
//!
//! # What this module does not do
//! It checks nothing, knows no socket and reads no clock; results are not its business.

mod asks;
mod assigned;
mod assignment;
mod concurrency;
mod exchange;
mod first;
mod grid;
mod overload;
mod placement;
mod scheduler;
mod timers;

pub use assignment::{Assignment, CheckSpec};
pub use concurrency::Limits;
pub use exchange::{Ask, DueRun, Effect, Input, Load, NO_MONITOR, Now, Refusal, Target, Ticket};
pub use grid::Grid;
pub use placement::Placement;
pub use scheduler::{ASKS_MAX, ASKS_PER_MONITOR, Scheduler};

#[cfg(test)]
mod tests;
