//! Looks up IANA time zones, so that a stored name keeps working when the host's `tzdata` drops it.

use jiff::tz::{self, TimeZone, TimeZoneDatabase};

/// The databases in the order of lookup. The host's is first, because its rules can be newer.
pub(super) fn databases() -> [TimeZoneDatabase; 2] {
    [tz::db().clone(), TimeZoneDatabase::bundled()]
}

/// The zone with this name, ignoring case.
#[must_use]
pub fn get(name: &str) -> Option<TimeZone> {
    databases().iter().find_map(|it| it.get(name).ok())
}
