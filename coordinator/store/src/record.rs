//! Encodes and decodes stored records: a version byte, followed by a `vigilmon.store.v1` protobuf
//! message.
//!
//! Storage engines treat records as opaque bytes. An unreadable record always causes an error that
//! includes its type.

use bytes::Bytes;
use prost::Message;
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::time::Time;
use vigilmon_proto::store::v1 as pb;

mod account;
mod channel;
mod dependencies;
mod fleet;
mod heartbeat;
mod history;
mod incident;
pub(super) mod incident_filter;
mod incoming_key;
mod mailing;
mod maintenance;
mod mark;
mod monitor;
mod objective;
mod outbox;
mod packs;
pub(super) mod pings;
mod project;
mod report;
pub(super) mod results;
mod rotation;
mod settings;
mod silence;
pub(super) mod state;
mod status_page;
mod subscriber;
pub(super) mod summaries;
pub(super) mod undo;
mod zone;

pub use monitor::{Plain, Seal, SealError};
pub(super) use packs::RECORDS_PER_PACK;

/// The layout version of all records. Code that adds a version must still read this one.
const VERSION: u8 = 1;

/// A decoding error.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Invalid(String);

impl Invalid {
    fn new(message: impl std::fmt::Display) -> Self {
        Self(message.to_string())
    }
}

/// A type that is stored as one protobuf message.
pub(super) trait Stored: Sized {
    type Message: Message + Default;
    /// The record type's name in error messages.
    const NAME: &'static str;
    fn to_message(&self) -> Self::Message;
    fn from_message(message: Self::Message) -> Result<Self, Invalid>;
}

pub(super) fn encode<T: Stored>(record: &T) -> Vec<u8> {
    frame(&record.to_message())
}

pub(super) fn decode<T: Stored>(bytes: &[u8]) -> Result<T, Invalid> {
    T::from_message(unframe(bytes)?)
}

/// Encodes a message, prefixed with the version byte.
pub(super) fn frame(message: &impl Message) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + message.encoded_len());
    out.push(VERSION);
    message
        .encode(&mut out)
        .expect("writing to a vector cannot fail");
    out
}

/// The inverse of `frame`.
pub(super) fn unframe<M: Message + Default>(bytes: &[u8]) -> Result<M, Invalid> {
    M::decode(versioned(bytes)?).map_err(Invalid::new)
}

/// Checks and strips the version byte.
fn versioned(bytes: &[u8]) -> Result<&[u8], Invalid> {
    match bytes.split_first() {
        Some((&VERSION, rest)) => Ok(rest),
        Some((version, _)) => Err(Invalid(format!("unsupported record version {version}"))),
        None => Err(Invalid("it is empty".to_owned())),
    }
}

/// Decodes a 16-byte ID.
fn id<I>(bytes: &[u8], make: fn([u8; 16]) -> I) -> Result<I, Invalid> {
    let bytes = <[u8; 16]>::try_from(bytes);
    bytes
        .map(make)
        .map_err(|_| Invalid::new("an ID is not 16 bytes long"))
}

fn raw(id: &[u8; 16]) -> Bytes {
    Bytes::copy_from_slice(id)
}

fn digest(bytes: &[u8]) -> Result<[u8; 32], Invalid> {
    bytes
        .try_into()
        .map_err(|_| Invalid::new("a digest is not 32 bytes long"))
}

/// Splits a monitor ID into its high and low 64 bits.
fn halves(monitor: MonitorId) -> (u64, u64) {
    let (high, low) = monitor.as_bytes().split_at(8);
    let half = |bytes: &[u8]| bytes.iter().fold(0, |n, b| n << 8 | u64::from(*b));
    (half(high), half(low))
}

fn from_halves(high: u64, low: u64) -> MonitorId {
    let both = u128::from(high) << 64 | u128::from(low);
    MonitorId::from_bytes(both.to_be_bytes())
}

fn time(millis: i64) -> Time {
    Time::from_millis(millis)
}

fn millis(time: Option<Time>) -> Option<i64> {
    time.map(Time::as_millis)
}

fn name(text: &str) -> Result<Name, Invalid> {
    Name::parse(text).map_err(|e| Invalid(format!("`{text}` is not a valid name: {e}")))
}

fn region(text: &str) -> Result<Region, Invalid> {
    Region::parse(text).map_err(|e| Invalid(format!("`{text}` is not a valid region name: {e}")))
}

/// Parses a value that is stored as a string, such as an enum variant.
fn parse_field<W: std::str::FromStr<Err: std::fmt::Display>>(text: &str) -> Result<W, Invalid> {
    text.parse().map_err(Invalid::new)
}

/// Unwraps a mandatory field.
fn required<T>(value: Option<T>, field_name: &str) -> Result<T, Invalid> {
    value.ok_or_else(|| Invalid(format!("it has no {field_name}")))
}

fn ids<I>(list: &[Bytes], make: fn([u8; 16]) -> I) -> Result<Vec<I>, Invalid> {
    list.iter().map(|bytes| id(bytes, make)).collect()
}

/// An interval or timeout, which cannot be zero.
fn period(millis: u64) -> Result<std::time::Duration, Invalid> {
    required(
        (millis > 0).then(|| std::time::Duration::from_millis(millis)),
        "interval or timeout",
    )
}
