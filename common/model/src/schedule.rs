//! Decides when an agent runs each check. It performs no I/O, reads no clock and handles no
//! results.
//!
//! An [`Assignment`] specifies what to check, a [`Grid`] gives its scheduled times (slots), and the
//! [`Scheduler`] starts all checks from one timer queue.
//!
//! # Rules
//! - A monitor that is new, resumed or has a new check hash is checked immediately. In large
//!   batches this is rate-limited, so that no host gets a burst (`first`).
//! - Slots that pass while the process is suspended are skipped and reported, never replayed.
//! - Scheduled runs are coalesced to 5 ms and never start early. First checks and on-demand checks
//!   are not coalesced.
//! - Waiting for a permit counts as lateness, never as latency. A scheduled run that cannot start
//!   within half its interval is reported as overloaded. If checks hold their permits for longer,
//!   the wait extends to the longest hold, but ends before the next slot. While the CPU is short, the
//!   run stays queued, and the slots that it misses are reported as gaps.
//! - Scheduled starts are at least half an interval apart. Only the slot after a first check may
//!   follow sooner.
//! - A check waits for others only if the whole agent is short of permits (`concurrency`) or of CPU
//!   ([`Pace`]). Scripts have separate permits, and are not paced.
//! - Timers are monotonic. A wall clock step changes the timestamps of slots, not the number of
//!   checks. A run's slot is never in the future.

mod assigned;
mod assignment;
mod compact;
mod concurrency;
mod events;
mod first;
mod grid;
mod on_demand;
mod overload;
mod pace;
mod placement;
mod scheduler;
mod timers;

pub use assignment::{Assignment, CheckSpec};
pub use compact::CompactAssignment;
pub use concurrency::{Limits, SCRIPTS_DEFAULT};
pub use events::{CheckRequest, DueRun, Effect, Input, NO_MONITOR, Now, Rejection, Target, Ticket};
pub use grid::Grid;
pub use on_demand::behind_after;
pub use pace::Pace;
pub use placement::Placement;
pub use scheduler::{REQUESTS_PER_MONITOR, Scheduler};

#[cfg(test)]
mod tests;
