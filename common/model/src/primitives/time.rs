//! UTC timestamps with millisecond precision.
//!
//! The current time is always passed as an argument: nothing in this crate reads a clock.

use std::fmt;
use std::num::NonZeroU64;
use std::ops::{Add, Sub};
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A point in time: milliseconds since the Unix epoch, UTC.
///
/// It is stored as an offset from `i64::MIN`, which keeps the order and lets `Option<Time>` fit in 8 bytes.
#[derive(Clone, Copy, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Time(NonZeroU64);

impl Time {
    /// The Unix epoch. Serves as a sentinel before all real timestamps.
    pub const EPOCH: Self = Self::from_millis(0);
    /// A sentinel after all real timestamps.
    pub const FAR_FUTURE: Self = Self::from_millis(i64::MAX);

    /// From milliseconds since the Unix epoch.
    #[must_use]
    pub const fn from_millis(millis: i64) -> Self {
        match NonZeroU64::new(millis.abs_diff(i64::MIN)) {
            Some(offset) => Self(offset),
            // `i64::MIN` is rounded up by one millisecond.
            None => Self(NonZeroU64::MIN),
        }
    }

    /// From whole seconds since the Unix epoch.
    #[must_use]
    pub const fn from_secs(secs: i64) -> Self {
        Self::from_millis(secs.saturating_mul(1000))
    }

    /// Milliseconds since the Unix epoch.
    #[must_use]
    pub const fn as_millis(self) -> i64 {
        i64::MIN.wrapping_add_unsigned(self.0.get())
    }

    /// The time elapsed since `earlier`, saturating at zero.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        let millis = self.as_millis().saturating_sub(earlier.as_millis());
        Duration::from_millis(u64::try_from(millis).unwrap_or(0))
    }

    /// Rounds down to a multiple of `step` since the Unix epoch, such as the start of the UTC hour
    /// or day.
    #[must_use]
    pub fn floor(self, step: Duration) -> Self {
        let step = i64::try_from(step.as_millis()).unwrap_or(i64::MAX).max(1);
        Self::from_millis(self.as_millis().div_euclid(step).saturating_mul(step))
    }

    /// Shifts the time, for example after a clock step (backward if negative). The sentinels
    /// [`Self::EPOCH`] and [`Self::FAR_FUTURE`] are unchanged.
    #[must_use]
    pub const fn moved(self, by_millis: i64) -> Self {
        match self {
            Self::EPOCH | Self::FAR_FUTURE => self,
            _ => Self::from_millis(self.as_millis().saturating_add(by_millis)),
        }
    }

    /// RFC 3339 in UTC with milliseconds, as all interfaces spell it: `2026-03-01T10:02:03.004Z`.
    #[must_use]
    pub fn to_rfc3339(self) -> String {
        match jiff::Timestamp::from_millisecond(self.as_millis()) {
            Ok(at) => format!("{at:.3}"),
            Err(_) => format!("{}ms", self.as_millis()),
        }
    }

    /// The date in UTC, such as `2026-03-14`.
    #[must_use]
    pub fn to_date(self) -> String {
        self.to_rfc3339().chars().take(10).collect()
    }

    /// Parses RFC 3339, truncating to milliseconds.
    pub fn parse_rfc3339(text: &str) -> Result<Self, InvalidTime> {
        let at: jiff::Timestamp = text.parse().map_err(|_| InvalidTime(text.to_owned()))?;
        Ok(Self::from_millis(at.as_millisecond()))
    }
}

/// An invalid RFC 3339 timestamp.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("`{0}` is not a valid timestamp; use the format 2026-03-01T10:02:03Z")]
pub struct InvalidTime(String);

impl Default for Time {
    fn default() -> Self {
        Self::EPOCH
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Time").field(&self.as_millis()).finish()
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_rfc3339())
    }
}

impl Add<Duration> for Time {
    type Output = Self;
    fn add(self, span: Duration) -> Self {
        Self::from_millis(
            self.as_millis()
                .saturating_add(i64::try_from(span.as_millis()).unwrap_or(i64::MAX)),
        )
    }
}

impl Sub<Duration> for Time {
    type Output = Self;
    fn sub(self, span: Duration) -> Self {
        Self::from_millis(
            self.as_millis()
                .saturating_sub(i64::try_from(span.as_millis()).unwrap_or(i64::MAX)),
        )
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        Self::parse_rfc3339(&text).map_err(serde::de::Error::custom)
    }
}

/// Parses a `Retry-After` header, which contains seconds or a date.
#[must_use]
pub fn retry_after(value: &str, now: Time) -> Option<Duration> {
    let value = value.trim();
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let at = jiff::fmt::rfc2822::parse(value).ok()?.timestamp();
    Some(Time::from_millis(at.as_millisecond()).since(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_representation_keeps_the_value_and_the_order() {
        let millis = [i64::MIN + 1, -1, 0, 1, 1_800_000_000_000, i64::MAX];
        let times = millis.map(Time::from_millis);
        assert_eq!(times.map(Time::as_millis), millis);
        assert!(times.is_sorted_by(|a, b| a < b));
        assert_eq!(Time::from_millis(i64::MIN), times[0]);
        assert_eq!(Time::default(), times[2]);
    }

    #[test]
    fn a_time_round_trips_through_text() {
        let at = Time::from_millis(1_772_359_323_004);
        assert_eq!(at.to_rfc3339(), "2026-03-01T10:02:03.004Z");
        assert_eq!(Time::parse_rfc3339(&at.to_rfc3339()), Ok(at));
    }

    #[test]
    fn floor_rounds_down_before_and_after_the_epoch() {
        let day = Duration::from_hours(24);
        assert_eq!(Time::from_secs(86_401).floor(day), Time::from_secs(86_400));
        assert_eq!(Time::from_secs(-1).floor(day), Time::from_secs(-86_400));
        assert_eq!(Time::from_secs(0).floor(day), Time::EPOCH);
    }

    #[test]
    fn elapsed_time_saturates_at_zero() {
        assert_eq!(Time::from_secs(1).since(Time::from_secs(5)), Duration::ZERO);
        assert_eq!(
            Time::from_secs(5).since(Time::from_secs(1)),
            Duration::from_secs(4)
        );
    }
}
