//! Phrases that one component writes into a message, and that another one looks for.
//!
//! The messages are stored, or cross the wire, without a field for the same fact. Keep the wording,
//! because the reader can be of another version.

/// Starts the reason of a gRPC error. The status code follows, and then the server's own message.
pub const GRPC_ERROR: &str = "the health service returned ";
/// Precedes the status at the end of the reason of a gRPC service that is not serving.
pub const GRPC_SERVING_STATUS: &str = " is ";
/// Separates the received DNS response code from the expected one.
pub const INSTEAD_OF: &str = " instead of ";
/// Marks the reason of a proxy error that may be the proxy's own, such as a failed DNS lookup.
pub const UNEXPLAINED_PROXY_ERROR: &str = "did not specify why it cannot reach";

/// Starts the reason of a monitor whose incident stays open because it is flapping.
pub const FLAPPING: &str = "flapping";
/// Starts the reason of a monitor that has a warning about intermittent failures.
pub const INTERMITTENT: &str = "some checks fail intermittently";
/// Like [`INTERMITTENT`], which it follows, for a warning about a failing address.
pub const ADDRESS_FAILS: &str = "an address fails";
/// Part of the reason of a monitor that has failing regions.
pub const FAILING_SINCE: &str = " failing since ";
/// Starts the last part of the reason of a monitor whose incident only missing votes keep open.
pub const AWAITS_VOTES: &str = "the incident waits for a vote from ";

/// Marks a denial that no role within the caller's project would avoid.
pub const ONLY_OPERATORS: &str = "only operators";
/// Ends the error of a silence that would never be active.
pub const ENDS_BEFORE_START: &str = "ends before it starts";
/// Marks the error of a secret placeholder that has nothing to keep.
pub const NO_STORED_VALUE: &str = "no value is stored";
/// The error of a monitor without a check type.
pub const NEEDS_CHECK_TYPE: &str = "a monitor needs a check type";
/// The error of a channel without a type.
pub const NEEDS_CHANNEL_TYPE: &str = "a channel needs a type";
/// The error of a heartbeat without a schedule.
pub const NEEDS_SCHEDULE: &str = "a heartbeat needs a schedule";

/// Puts the notes about partial failures before a text. Both may be empty.
#[must_use]
pub fn with_notes(notes: &str, text: String) -> String {
    match notes {
        "" => text,
        _ if text.is_empty() => notes.to_owned(),
        _ => format!("{notes}; {text}"),
    }
}

/// Splits a monitor's reason before [`AWAITS_VOTES`]. The second part can be empty.
#[must_use]
pub fn split_awaited_votes(reason: &str) -> (&str, &str) {
    let (rest, awaited) = reason.split_at(reason.rfind(AWAITS_VOTES).unwrap_or(reason.len()));
    (rest.trim_end_matches("; "), awaited)
}

/// The inverse of [`with_notes`].
#[must_use]
pub fn split_notes(reason: &str) -> (&str, &str) {
    let rest = [INTERMITTENT, ADDRESS_FAILS]
        .iter()
        .fold(reason, |rest, note| {
            rest.strip_prefix(note)
                .map_or(rest, |it| it.trim_start_matches("; "))
        });
    let notes = &reason[..reason.len() - rest.len()];
    (notes.trim_end_matches("; "), rest)
}
