//! The retention periods that the operator chooses.

use std::time::Duration;

use vigilmon_model::duration;

/// Deletion cannot be undone, and `6m` could be meant as six months.
const PERIOD_MIN: Duration = Duration::from_hours(24);

/// How long a resolved incident counts as recent. Retention never deletes a recent incident.
pub const INCIDENTS_RECENT: Duration = Duration::from_hours(30 * 24);

/// How long each type of record is kept. `None`, the default, keeps it forever.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Retention {
    /// Audit entries.
    pub audit: Option<Duration>,
    /// Delivery attempts.
    pub deliveries: Option<Duration>,
    /// Incidents in the history store, measured from when they opened.
    pub incidents: Option<Duration>,
}

/// A string that is not a retention period.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use 1d to 3650d, or forever")]
pub struct InvalidPeriod;

/// Parses a duration or `forever`.
///
/// # Errors
/// It is neither, or it is out of range.
pub fn parse(text: &str) -> Result<Option<Duration>, InvalidPeriod> {
    match duration::parse(text) {
        Ok(period) if period >= PERIOD_MIN => Ok(Some(period)),
        _ if text.trim().eq_ignore_ascii_case("forever") => Ok(None),
        _ => Err(InvalidPeriod),
    }
}
