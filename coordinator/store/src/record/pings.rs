//! Storage encoding of pings and ping groups.
//!
//! Every ping is stored before its response is sent, so it is encoded only once: a group reuses the
//! bytes of its pings.

use std::net::IpAddr;

use bytes::Bytes;
use prost::encoding::{WireType, encode_key, encode_varint};
use vigilmon_common::heartbeat::{Method, Ping, Signal};

use super::{Invalid, Stored, VERSION, pb, time, unframe};

/// The signal code of exit code 0.
const EXIT: u32 = 4;

/// The protobuf field number of a group's pings.
const PINGS: u32 = 1;

impl Stored for Ping {
    type Message = pb::Ping;
    const NAME: &'static str = "ping";

    fn to_message(&self) -> pb::Ping {
        let (heartbeat_high, heartbeat_low) = super::halves(self.heartbeat);
        pb::Ping {
            heartbeat_high,
            heartbeat_low,
            seq: self.seq,
            n: self.n,
            at_ms: self.at.as_millis(),
            signal: signal_code(self.signal),
            rid: self.rid.as_deref().unwrap_or_default().to_owned(),
            method: match self.method {
                Method::Get => 0,
                Method::Head => 1,
                Method::Post => 2,
                Method::Put => 3,
            },
            from: match self.from {
                None => Bytes::new(),
                Some(IpAddr::V4(at)) => at.octets().to_vec().into(),
                Some(IpAddr::V6(at)) => at.octets().to_vec().into(),
            },
            agent: self.agent.to_string(),
            count: self.count,
            body_kept: self.body_kept,
            body_size: self.body_size,
            total: self.total,
            shared: self.shared,
            message: self.message.as_deref().unwrap_or_default().to_owned(),
        }
    }

    fn from_message(m: pb::Ping) -> Result<Self, Invalid> {
        Ok(Self {
            heartbeat: super::from_halves(m.heartbeat_high, m.heartbeat_low),
            seq: m.seq,
            n: m.n,
            // Older records have no total, and each represents one ping.
            total: m.total.max(m.n),
            at: time(m.at_ms),
            signal: signal(m.signal)?,
            rid: (!m.rid.is_empty()).then(|| m.rid.into()),
            method: match m.method {
                0 => Method::Get,
                1 => Method::Head,
                2 => Method::Post,
                3 => Method::Put,
                other => return Err(Invalid(format!("{other} is not a valid method"))),
            },
            from: address(&m.from)?,
            agent: m.agent.into(),
            count: m.count,
            shared: m.shared,
            body_kept: m.body_kept,
            body_size: m.body_size,
            message: (!m.message.is_empty()).then(|| m.message.into()),
        })
    }
}

fn address(bytes: &[u8]) -> Result<Option<IpAddr>, Invalid> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    let address = address.map_err(|_| Invalid::new("an IP address is not 4 or 16 bytes long"));
    address.map(Some)
}

pub(super) fn signal_code(signal: Signal) -> u32 {
    match signal {
        Signal::Success => 0,
        Signal::Start => 1,
        Signal::Fail => 2,
        Signal::Log => 3,
        Signal::Exit(code) => EXIT + u32::from(code),
    }
}

pub(super) fn signal(code: u32) -> Result<Signal, Invalid> {
    match code {
        0 => Ok(Signal::Success),
        1 => Ok(Signal::Start),
        2 => Ok(Signal::Fail),
        3 => Ok(Signal::Log),
        exit => {
            let code = u8::try_from(exit - EXIT);
            code.map(Signal::Exit)
                .map_err(|_| Invalid(format!("{exit} is not a valid signal")))
        }
    }
}

/// A builder for an encoded group of pings.
pub(crate) struct Group(Vec<u8>);

impl Group {
    pub(crate) fn with_capacity(pings: usize) -> Self {
        /// The typical size of an encoded ping, in bytes.
        const USUAL: usize = 96;
        let mut bytes = Vec::with_capacity(1 + pings.saturating_mul(USUAL));
        bytes.push(VERSION);
        Self(bytes)
    }

    /// Adds a ping, and returns its standalone record.
    pub(crate) fn push(&mut self, ping: &Ping) -> Vec<u8> {
        let record = super::encode(ping);
        let message = &record[1..];
        encode_key(PINGS, WireType::LengthDelimited, &mut self.0);
        encode_varint(message.len() as u64, &mut self.0);
        self.0.extend_from_slice(message);
        record
    }

    pub(crate) fn done(self) -> Vec<u8> {
        self.0
    }
}

/// Encodes a body as the version byte followed by the raw bytes.
pub(crate) fn encode_body(body: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(1 + body.len());
    record.push(VERSION);
    record.extend_from_slice(body);
    record
}

pub(crate) fn decode_body(record: Vec<u8>) -> Result<Bytes, Invalid> {
    super::versioned(&record)?;
    Ok(Bytes::from(record).split_off(1))
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<Ping>, Invalid> {
    let group: pb::Pings = unframe(bytes)?;
    group.pings.into_iter().map(Ping::from_message).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_signal_has_a_unique_code() {
        let exits = (0..=u8::MAX).map(Signal::Exit);
        let words = [Signal::Success, Signal::Start, Signal::Fail, Signal::Log];
        for (code, expected) in (0..).zip(words.into_iter().chain(exits)) {
            assert_eq!(signal_code(expected), code);
            assert_eq!(signal(code).unwrap(), expected);
        }
        assert_eq!(
            signal(260).unwrap_err().to_string(),
            "260 is not a valid signal"
        );
        assert!(signal(u32::MAX).is_err());
    }
}
