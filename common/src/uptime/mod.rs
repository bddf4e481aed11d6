//! Uptime: for how much of the time that was observed a monitor or heartbeat was not down.
//!
//! | time                                                             | counts as  |
//! |------------------------------------------------------------------|------------|
//! | in a maintenance window, whatever else applies                   | maintenance |
//! | a minute without a mark: the coordinator did not run             | unobserved |
//! | while it could not be judged: unknown, paused, or a heartbeat not yet pinged | unobserved |
//! | of the rest, while an incident of it was global                  | down       |
//! | all else, regional incidents and slow answers among it           | up         |
//!
//! Once a minute the engine marks that it runs, and since when it cannot judge what
//! ([`UptimeLog::marks`]). What can be judged again counts as observed from the last mark on, and a
//! shorter break between two marks is not seen. The present minute counts as things stand. Marks are
//! spans that may be stored twice: a crash, or a clock that is set back, changes nothing but the
//! minutes that it hits.
//!
//! # What this module does not do
//! It does not say who was assigned or which checks were made: nobody decided on those.

use std::time::Duration;

use crate::id::{IncidentId, MonitorId};
use crate::time::Time;

mod figures;
mod log;
mod outage;
mod query;
pub mod report;
pub mod retention;
mod spans;
mod timeline;

pub use figures::{Daily, Outage, OutagePeriod, Percent, Uptime};
pub use log::{Judged, UptimeLog, next_mark, until_next_mark};
pub use outage::outages;
pub use query::UptimeAt;
pub use spans::{Span, Spans};
pub use timeline::{Observed, Timeline};

/// How often it is marked that the engine runs.
pub const MARK_EVERY: Duration = Duration::from_mins(1);
/// The longest span of a mark that the engine ran: a new one begins each hour, so that old ones can be
/// dropped.
pub const RUNNING_MAX: Duration = Duration::from_hours(1);
/// The spans for which uptime is shown everywhere, with their words, the shortest first.
pub const LATELY: [(&str, Duration); 4] = [
    ("24h", days(1)),
    ("7d", days(7)),
    ("30d", days(30)),
    ("90d", days(90)),
];
/// What an [`UptimeLog`] that is kept up to date knows.
pub const IN_MEMORY: Duration = days(90);

/// A day by UTC.
pub const DAY: Duration = days(1);

const fn days(count: u64) -> Duration {
    Duration::from_hours(24 * count)
}

/// Something that uptime is made of, as it is stored.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Mark {
    /// What was so.
    pub what: Marked,
    /// From when on.
    pub from: Time,
    /// Until when; `None` while it lasts.
    pub to: Option<Time>,
}

/// What a [`Mark`] says.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Marked {
    /// The engine ran. Never without an end, or a crash would leave it so.
    Running,
    /// A monitor or heartbeat could not be judged.
    Unjudged(MonitorId),
    /// It was down, as this incident says.
    Down(MonitorId, IncidentId),
}

#[cfg(test)]
mod tests;
