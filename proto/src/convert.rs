//! Conversions between protobuf messages and domain types.
//!
//! Decoding rejects missing required fields, unknown enum values, IDs of the wrong length and
//! strings outside their limits. The error identifies the message and the field. Encoding cannot
//! fail.
//!
//! Display-only strings are truncated instead of rejected, so that a long excerpt does not lose a
//! result.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::time::Time;

mod annotations;
pub mod channel;
pub mod dependencies;
pub mod heartbeat;
pub mod incident;
pub mod lists;
mod mask;
pub mod monitor;
pub mod objective;
pub mod outcome;
pub mod result;
pub mod route;
pub mod session;
pub mod silence;
pub mod simulation;
pub mod spec;
pub mod status_page;
mod trace;
pub mod uptime;

pub use mask::updates_spec_field;

/// The error for a message that was rejected as a whole.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}.{field}: {problem}")]
pub struct InvalidMessage {
    /// The message's name in the `.proto` file.
    pub message: &'static str,
    pub field: &'static str,
    pub problem: Cow<'static, str>,
}

impl InvalidMessage {
    /// A field has an invalid value.
    pub fn new(
        message: &'static str,
        field: &'static str,
        problem: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self {
            message,
            field,
            problem: problem.into(),
        }
    }

    /// An enum value is unknown to this version.
    #[must_use]
    pub fn unknown(message: &'static str, field: &'static str, value: i32) -> Self {
        Self::new(
            message,
            field,
            format!("this version does not support the value {value}"),
        )
    }

    /// A required field is missing.
    #[must_use]
    pub fn absent(message: &'static str, field: &'static str) -> Self {
        Self::new(message, field, "must be set")
    }
}

/// Decodes a 16-byte ID.
pub(crate) fn id16(
    message: &'static str,
    field: &'static str,
    bytes: &[u8],
) -> Result<[u8; 16], InvalidMessage> {
    bytes.try_into().map_err(|_| {
        let problem = format!("must be 16 bytes, got {}", bytes.len());
        InvalidMessage::new(message, field, problem)
    })
}

pub(crate) fn id_bytes(id: &[u8; 16]) -> Bytes {
    Bytes::copy_from_slice(id)
}

/// A duration in milliseconds, saturating.
pub(crate) fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// A duration in microseconds, saturating.
pub(crate) fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

#[must_use]
pub fn timestamp(at: Time) -> prost_types::Timestamp {
    let millis = at.as_millis();
    prost_types::Timestamp {
        seconds: millis.div_euclid(1000),
        // The result is below 10^9.
        nanos: i32::try_from(millis.rem_euclid(1000)).unwrap_or(0) * 1_000_000,
    }
}

/// Converts a protobuf timestamp. Truncates to milliseconds and clamps out-of-range values.
#[must_use]
pub fn time(at: &prost_types::Timestamp) -> Time {
    let nanos = i64::from(at.nanos.clamp(0, 999_999_999));
    Time::from_millis(
        at.seconds
            .saturating_mul(1000)
            .saturating_add(nanos / 1_000_000),
    )
}

#[must_use]
pub fn duration(span: Duration) -> prost_types::Duration {
    prost_types::Duration {
        seconds: i64::try_from(span.as_secs()).unwrap_or(i64::MAX),
        // Sub-second nanoseconds are below 10^9.
        nanos: i32::try_from(span.subsec_nanos()).unwrap_or(0),
    }
}

/// Converts a protobuf duration. Returns `None` if it is negative or has invalid nanoseconds.
#[must_use]
pub fn span(span: &prost_types::Duration) -> Option<Duration> {
    let seconds = u64::try_from(span.seconds).ok()?;
    let nanos = u32::try_from(span.nanos)
        .ok()
        .filter(|nanos| *nanos < 1_000_000_000)?;
    Some(Duration::new(seconds, nanos))
}

/// Truncates a string to at most `max` bytes, at a character boundary.
pub(crate) fn truncate(mut text: String, max: usize) -> String {
    if text.len() > max {
        let mut end = max;
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
    }
    text
}

#[cfg(test)]
mod tests;
