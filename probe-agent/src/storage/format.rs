//! The format of the stored files: a header with the version, followed by an encrypted Protobuf
//! message that reuses the types of the agent protocol.
//!
//! The agent's clock is valid only within one process, so times are stored as ages relative to the
//! system time of the write.

use std::time::Duration;

use prost::Message;
use vigilmon_model::id::AgentId;
use vigilmon_model::result::CheckResult;
use vigilmon_model::session::agent::SavedAssignment;
use vigilmon_model::session::assignment::Assigned;
use vigilmon_model::time::Time;
use vigilmon_proto::convert::result::{result_from_wire, result_to_wire};
use vigilmon_proto::convert::session::{assigned_from_wire, assigned_to_wire};
use vigilmon_proto::v1;

use super::cipher::Cipher;

pub(super) const ASSIGNMENT: &str = "assignment";
pub(super) const RESULTS: &str = "results";

const HEADER: &[u8] = b"vigilmon-agent 1\n";
/// How far the system clock may have been set back since the write. Beyond that, the age of the
/// contents is unknown.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// One instant according to both clocks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Now {
    pub(super) agent: Time,
    pub(super) system: Time,
}

/// Why a file is discarded.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub(super) enum InvalidFile {
    #[error("the file is damaged or has an unsupported format")]
    Format,
    #[error("the file is damaged, or was written with another token or agent name")]
    Authentication,
    #[error("the file is dated in the future; check the system clock")]
    Future,
}

/// The contents of either file. Each uses only its own fields.
#[derive(Clone, PartialEq, Message)]
struct Contents {
    #[prost(int64, tag = "1")]
    written_at_ms: i64,
    #[prost(uint64, tag = "2")]
    last_contact_age_ms: u64,
    #[prost(uint64, tag = "3")]
    ttl_ms: u64,
    /// Each is a [`v1::Assignment`]. They are converted one at a time, because that type is large.
    #[prost(bytes = "vec", repeated, tag = "4")]
    monitors: Vec<Vec<u8>>,
    #[prost(message, repeated, tag = "5")]
    results: Vec<v1::Result>,
}

pub(super) fn encode_assignment(saved: SavedAssignment, cipher: &Cipher, now: Now) -> Vec<u8> {
    let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    // Concatenated messages are merged when they are decoded.
    let mut monitors = Vec::new();
    for monitor in saved.monitors {
        let wire = assigned_to_wire(&Assigned::Known(monitor.into()));
        let one = Contents {
            monitors: vec![wire.encode_to_vec()],
            ..Contents::default()
        };
        monitors.extend(one.encode_to_vec());
    }
    let contents = Contents {
        last_contact_age_ms: millis(now.agent.since(saved.last_contact)),
        ttl_ms: millis(saved.ttl),
        ..Contents::default()
    };
    encode(ASSIGNMENT, monitors, contents, cipher, now)
}

/// Omits monitors that this version cannot run.
pub(super) fn decode_assignment(
    file: &mut [u8],
    cipher: &Cipher,
    now: Now,
) -> Result<SavedAssignment, InvalidFile> {
    let (contents, written_at) = decode(ASSIGNMENT, file, cipher, now)?;
    let known = |bytes: Vec<u8>| match assigned_from_wire(v1::Assignment::decode(&*bytes).ok()?) {
        Ok(Assigned::Known(assignment)) => Some(assignment.into()),
        Ok(Assigned::Unreadable { .. }) | Err(_) => None,
    };
    Ok(SavedAssignment {
        monitors: contents.monitors.into_iter().filter_map(known).collect(),
        last_contact: written_at - Duration::from_millis(contents.last_contact_age_ms),
        ttl: Duration::from_millis(contents.ttl_ms),
    })
}

pub(super) fn encode_results(results: &[CheckResult], cipher: &Cipher, now: Now) -> Vec<u8> {
    let results = results.iter().map(|one| result_to_wire(one, now.agent));
    let contents = Contents {
        results: results.collect(),
        ..Contents::default()
    };
    encode(RESULTS, Vec::new(), contents, cipher, now)
}

/// Omits results that this version cannot read.
pub(super) fn decode_results(
    file: &mut [u8],
    cipher: &Cipher,
    now: Now,
) -> Result<Vec<CheckResult>, InvalidFile> {
    let (contents, written_at) = decode(RESULTS, file, cipher, now)?;
    // The coordinator fills in the agent's ID.
    let read = |wire| result_from_wire(wire, AgentId::from_bytes([0; 16]), written_at).ok();
    Ok(contents.results.into_iter().filter_map(read).collect())
}

/// `encoded` holds the fields that are not in `contents`.
fn encode(
    name: &str,
    mut encoded: Vec<u8>,
    mut contents: Contents,
    cipher: &Cipher,
    now: Now,
) -> Vec<u8> {
    contents.written_at_ms = now.system.as_millis();
    encoded.extend(contents.encode_to_vec());
    let mut file = cipher.encrypt(name, encoded);
    file.splice(..0, HEADER.iter().copied());
    file
}

/// Also returns the time of the write according to the agent's clock.
fn decode(
    name: &str,
    file: &mut [u8],
    cipher: &Cipher,
    now: Now,
) -> Result<(Contents, Time), InvalidFile> {
    if !file.starts_with(HEADER) {
        return Err(InvalidFile::Format);
    }
    let plaintext = cipher.decrypt(name, &mut file[HEADER.len()..]);
    let plaintext = plaintext.ok_or(InvalidFile::Authentication)?;
    let contents = Contents::decode(plaintext).map_err(|_| InvalidFile::Format)?;
    let written_at = Time::from_millis(contents.written_at_ms);
    if written_at.since(now.system) > CLOCK_TOLERANCE {
        return Err(InvalidFile::Future);
    }
    Ok((contents, now.agent - now.system.since(written_at)))
}
