//! Uptime: the share of the observed time in which a monitor or heartbeat was not down. The first
//! matching row applies:
//!
//! | Condition | Counts as |
//! |---|---|
//! | In a maintenance window | Maintenance |
//! | A minute without a mark: the coordinator was not running | Unobserved |
//! | Cannot be evaluated: unknown, paused, or never pinged | Unobserved |
//! | A global incident is open | Down |
//! | Anything else, including regional incidents and slow responses | Up |
//!
//! Once a minute, the engine stores marks that record that it is running and which monitors cannot
//! be evaluated ([`UptimeLog::marks`]). When evaluation resumes, time counts as observed from the
//! previous mark, and a gap between two marks is not recorded. The current minute uses the live
//! state. Marks are idempotent, and no period spans a clock jump, so a crash or a wrong clock affects
//! only the minutes involved.
//!
//! Assignments and individual check results are not inputs.

use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::time::Time;

mod counted;
mod figures;
mod jump;
mod log;
mod outage;
mod outage_list;
mod query;
pub mod report;
pub mod retention;
mod spans;
mod timeline;

pub use counted::{CountedOutage, CountedOutages};
pub use figures::{Daily, Outage, OutagePeriod, Percent, Uptime};
pub use jump::ClockJump;
pub use log::{Evaluable, UptimeLog, next_mark, until_next_mark};
pub use outage::outages;
pub(crate) use outage::since_last_jump;
pub use query::UptimeAt;
pub use query::components::{CombinedPeriod, ComponentUptime};
pub use query::members::MemberHistory;
pub use spans::{Span, Spans};
pub use timeline::{Observed, Timeline};

/// How often the engine records that it is running.
pub const MARK_EVERY: Duration = Duration::from_mins(1);
/// The maximum span of a `Running` mark. A new one starts each hour, so that old ones can be
/// deleted.
pub const RUNNING_MAX: Duration = Duration::from_hours(1);
/// The standard uptime periods and their labels, shortest first.
pub const UPTIME_PERIODS: [(&str, Duration); 4] = [
    ("24h", days(1)),
    ("7d", days(7)),
    ("30d", days(30)),
    ("90d", days(90)),
];
/// How much history a live [`UptimeLog`] keeps.
pub const IN_MEMORY: Duration = days(90);

pub const DAY: Duration = days(1);

const fn days(count: u64) -> Duration {
    Duration::from_hours(24 * count)
}

/// A stored uptime record: a state and the period in which it applied.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct UptimeMark {
    pub state: MarkState,
    pub from: Time,
    /// `None` while ongoing.
    pub to: Option<Time>,
}

impl UptimeMark {
    /// The mark that stores a reading of the clock, from which the next start detects a jump. The
    /// newest `Running` mark is not sufficient, because a wrong clock may have left it in the future.
    #[must_use]
    pub const fn clock_reading(now: Time) -> Self {
        Self {
            state: MarkState::Running,
            from: now,
            to: None,
        }
    }
}

/// The state that an [`UptimeMark`] records.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum MarkState {
    /// The engine was running. Only a mark with an end counts, because a crash would leave it open.
    /// The store keeps one without an end: the last reading of the clock.
    Running,
    /// A monitor or heartbeat could not be evaluated.
    Unevaluated(MonitorId),
    /// A monitor or heartbeat was down during this incident.
    Down(MonitorId, IncidentId),
}

#[cfg(test)]
mod tests;
