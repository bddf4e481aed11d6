//! Check traces, in the agent protocol and in stored incidents.

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use vigilmon_common::time::Time;
use vigilmon_common::trace::{CheckTrace, Phase, ServerCertificate};

use super::truncate;
use crate::v1;

/// The longest subject or issuer, in bytes.
const NAME_MAX: usize = 256;

impl From<&CheckTrace> for v1::CheckTrace {
    fn from(trace: &CheckTrace) -> Self {
        let ip = match trace.address.map(|address| address.ip()) {
            Some(IpAddr::V4(ip)) => Bytes::copy_from_slice(&ip.octets()),
            Some(IpAddr::V6(ip)) => Bytes::copy_from_slice(&ip.octets()),
            None => Bytes::new(),
        };
        let phase = match trace.phase {
            None => v1::CheckPhase::Unspecified,
            Some(Phase::Dns) => v1::CheckPhase::Dns,
            Some(Phase::Connect) => v1::CheckPhase::Connect,
            Some(Phase::Tls) => v1::CheckPhase::Tls,
            Some(Phase::FirstByte) => v1::CheckPhase::FirstByte,
            Some(Phase::Transfer) => v1::CheckPhase::Transfer,
        };
        let certificate = |it: &ServerCertificate| v1::ServerCertificate {
            fingerprint: it.fingerprint,
            subject: it.subject.clone(),
            issuer: it.issuer.clone(),
            not_after_s: it.not_after.as_millis().div_euclid(1000),
        };
        Self {
            ip,
            port: trace.address.map_or(0, |address| address.port().into()),
            certificate: trace.certificate.as_ref().map(certificate),
            status_code: trace.status.map(u32::from),
            redirects: trace.redirects,
            phase: phase.into(),
        }
    }
}

/// A trace only explains a result, so invalid parts are dropped and the result still counts.
impl From<v1::CheckTrace> for CheckTrace {
    fn from(wire: v1::CheckTrace) -> Self {
        let v4 = <[u8; 4]>::try_from(&wire.ip[..]).map(IpAddr::from);
        let ip = v4.or_else(|_| <[u8; 16]>::try_from(&wire.ip[..]).map(IpAddr::from));
        let address = ip.ok().zip(u16::try_from(wire.port).ok());
        let phase = match wire.phase() {
            v1::CheckPhase::Unspecified => None,
            v1::CheckPhase::Dns => Some(Phase::Dns),
            v1::CheckPhase::Connect => Some(Phase::Connect),
            v1::CheckPhase::Tls => Some(Phase::Tls),
            v1::CheckPhase::FirstByte => Some(Phase::FirstByte),
            v1::CheckPhase::Transfer => Some(Phase::Transfer),
        };
        Self {
            address: address.map(SocketAddr::from),
            certificate: wire.certificate.map(|it| ServerCertificate {
                fingerprint: it.fingerprint,
                subject: name(it.subject),
                issuer: name(it.issuer),
                not_after: Time::from_secs(it.not_after_s),
            }),
            status: wire.status_code.and_then(|code| code.try_into().ok()),
            redirects: wire.redirects,
            phase,
        }
    }
}

fn name(text: String) -> String {
    let mut text = truncate(text, NAME_MAX);
    text.retain(|c| !c.is_control());
    text
}
