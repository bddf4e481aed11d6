//! Each kind of check to its message and back. All but `http` share one, with their common options.

use vigilmon_common::monitor::dns::Transport;
use vigilmon_common::monitor::{
    DnsDraft, DnsSpec, Escaped, GrpcDraft, GrpcSpec, Kind, KindDraft, Options, OptionsDraft,
    OwnCertificatesDraft, PingDraft, PingSpec, TcpDraft, TcpSpec, TlsDraft, TlsSpec,
};
use vigilmon_common::problem::Problems;

use super::{
    client_cert, client_key, http_to_wire, http_to_wire_masked, ip_from_wire, ip_to_wire, list,
    mask, optional_span, spans, spans_to_wire, text, thresholds_to_wire,
};
use crate::convert::duration;
use crate::v1;
use crate::v1::check_kind::Kind as WireKind;

/// What the names of values begin with, before the words that users write.
const RECORD: &str = "DNS_RECORD_";
const TRANSPORT: &str = "DNS_TRANSPORT_";
const RCODE: &str = "DNS_RCODE_";

/// A kind of check for an agent or a store, secrets and all.
#[must_use]
pub fn kind_to_wire(kind: &Kind) -> v1::monitor_spec::Kind {
    use v1::monitor_spec::Kind::{Check, Http};
    match kind {
        Kind::Http(http) => Http(http_to_wire(http)),
        Kind::Tcp(tcp) => Check(tcp_to_wire(tcp)),
        Kind::Tls(tls) => Check(tls_to_wire(tls)),
        Kind::Ping(ping) => Check(ping_to_wire(ping)),
        Kind::Dns(dns) => Check(dns_to_wire(dns)),
        Kind::Grpc(grpc) => Check(grpc_to_wire(grpc)),
    }
}

/// A kind of check for the public API, secrets masked.
pub(in crate::convert) fn kind_to_wire_masked(kind: &Kind) -> v1::monitor_spec::Kind {
    use v1::monitor_spec::Kind::{Check, Http};
    match kind {
        Kind::Http(http) => Http(http_to_wire_masked(http)),
        // No `_`: whoever adds a kind decides here whether it has secrets of its own.
        Kind::Tcp(_) | Kind::Tls(_) | Kind::Ping(_) | Kind::Dns(_) | Kind::Grpc(_) => {
            let mut wire = kind_to_wire(kind);
            if let Check(check) = &mut wire {
                mask(&mut check.client_key);
            }
            wire
        }
    }
}

fn tcp_to_wire(spec: &TcpSpec) -> v1::CheckKind {
    let escaped = |text: &Option<Escaped>| text.as_ref().map(ToString::to_string);
    let tcp = v1::TcpCheck {
        address: spec.address.to_string(),
        over_tls: spec.over_tls,
        send: escaped(&spec.send).unwrap_or_default(),
        expect: escaped(&spec.expect).unwrap_or_default(),
    };
    with_options(WireKind::Tcp(tcp), &spec.options)
}

fn tls_to_wire(spec: &TlsSpec) -> v1::CheckKind {
    let tls = v1::TlsCheck {
        address: spec.address.to_string(),
    };
    with_options(WireKind::Tls(tls), &spec.options)
}

fn grpc_to_wire(spec: &GrpcSpec) -> v1::CheckKind {
    let grpc = v1::GrpcCheck {
        address: spec.address.to_string(),
        service: spec.service.clone(),
        over_tls: spec.over_tls,
    };
    with_options(WireKind::Grpc(grpc), &spec.options)
}

fn ping_to_wire(spec: &PingSpec) -> v1::CheckKind {
    let ping = v1::PingCheck {
        host: spec.host.to_string(),
        packets: Some(spec.packets.into()),
        max_loss: spec.max_loss.to_string(),
    };
    with_options(WireKind::Ping(ping), &spec.options)
}

fn dns_to_wire(spec: &DnsSpec) -> v1::CheckKind {
    // The words are those of the wire, and a test holds them against each other.
    let record = v1::DnsRecord::from_str_name(&format!("{RECORD}{}", spec.record));
    let rcode = v1::DnsRcode::from_str_name(&format!("{RCODE}{}", spec.rcode));
    let dns = v1::DnsCheck {
        name: spec.name.clone(),
        record: record.unwrap_or_default().into(),
        server: spec
            .server
            .map(|server| server.to_string())
            .unwrap_or_default(),
        transport: match spec.transport {
            Transport::Udp => v1::DnsTransport::Unspecified,
            Transport::Tcp => v1::DnsTransport::Tcp,
        }
        .into(),
        answers: spec.answers.iter().map(ToString::to_string).collect(),
        rcode: rcode.unwrap_or_default().into(),
    };
    with_options(WireKind::Dns(dns), &spec.options)
}

fn dns_from_wire(dns: &v1::DnsCheck, options: OptionsDraft, problems: &mut Problems) -> DnsDraft {
    let mut word = |field: &str, number: i32, name: Option<&'static str>, prefix: &str| {
        if name.is_none() {
            let message = format!("this version does not support the value {number}");
            problems.add(field, message, "use a different value, or omit it");
        }
        let word = name.and_then(|name| name.strip_prefix(prefix));
        word.filter(|word| *word != "UNSPECIFIED")
            .map(str::to_owned)
    };
    let record = v1::DnsRecord::try_from(dns.record).ok();
    let transport = v1::DnsTransport::try_from(dns.transport).ok();
    let rcode = v1::DnsRcode::try_from(dns.rcode).ok();
    DnsDraft {
        name: text(&dns.name),
        record: word(
            "record",
            dns.record,
            record.map(|one| one.as_str_name()),
            RECORD,
        ),
        server: text(&dns.server),
        transport: word(
            "transport",
            dns.transport,
            transport.map(|one| one.as_str_name()),
            TRANSPORT,
        ),
        answer: list(&dns.answers),
        rcode: word(
            "rcode",
            dns.rcode,
            rcode.map(|one| one.as_str_name()),
            RCODE,
        ),
        options,
    }
}

fn with_options(kind: WireKind, options: &Options) -> v1::CheckKind {
    let to = options.connect_to.map(|to| to.to_string());
    v1::CheckKind {
        kind: Some(kind),
        ip: ip_to_wire(options.ip),
        max_latency: options.max_latency.map(duration),
        degraded_latency: thresholds_to_wire(options.degraded_latency),
        insecure: options.insecure,
        connect_to: to.unwrap_or_default(),
        cert_warn: spans_to_wire(options.cert_warn.given()),
        tls_ca: options.own.authorities.clone().unwrap_or_default(),
        client_cert: client_cert(&options.own),
        client_key: client_key(&options.own),
    }
}

/// The kind that came, as a draft; `None` where this version does not know it.
pub(super) fn draft_from_wire(wire: &v1::CheckKind, problems: &mut Problems) -> Option<KindDraft> {
    let kind = wire.kind.as_ref()?;
    let options = OptionsDraft {
        ip: ip_from_wire(wire.ip, problems),
        max_latency: optional_span("max_latency", wire.max_latency.as_ref(), problems),
        degraded_latency: spans("degraded_latency", &wire.degraded_latency, problems),
        insecure: Some(wire.insecure),
        connect_to: text(&wire.connect_to),
        cert_warn: spans("cert_warn", &wire.cert_warn, problems),
        own: OwnCertificatesDraft {
            authorities: text(&wire.tls_ca),
            certificate: text(&wire.client_cert),
            key: text(&wire.client_key).map(Into::into),
        },
    };
    Some(match kind {
        WireKind::Tcp(tcp) => KindDraft::from(TcpDraft {
            address: text(&tcp.address),
            over_tls: Some(tcp.over_tls),
            send: text(&tcp.send),
            expect: text(&tcp.expect),
            options,
        }),
        WireKind::Tls(tls) => KindDraft::from(TlsDraft {
            address: text(&tls.address),
            options,
        }),
        WireKind::Ping(ping) => KindDraft::from(PingDraft {
            host: text(&ping.host),
            packets: ping.packets,
            max_loss: text(&ping.max_loss),
            options,
        }),
        WireKind::Dns(dns) => dns_from_wire(dns, options, problems).into(),
        WireKind::Grpc(grpc) => KindDraft::from(GrpcDraft {
            address: text(&grpc.address),
            service: text(&grpc.service),
            over_tls: Some(grpc.over_tls),
            options,
        }),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_common::monitor::dns::{Rcode, Record};

    use super::*;

    /// What an agent, or a store, makes of it.
    fn back(wire: &v1::CheckKind) -> Kind {
        let mut problems = Problems::none();
        let draft = draft_from_wire(wire, &mut problems).unwrap();
        problems.or(draft.check(None).unwrap()).unwrap()
    }

    #[test]
    fn every_type_of_records_and_every_code_survives_the_wire() {
        let rcodes = (0..6).map(|number| (Record::default(), Rcode(number)));
        let records = Record::ALL
            .into_iter()
            .map(|record| (record, Rcode::NOERROR));
        for (record, rcode) in records.chain(rcodes) {
            let draft = DnsDraft {
                name: Some("example.com".to_owned()),
                record: Some(record.to_string()),
                rcode: Some(rcode.to_string()),
                ..DnsDraft::default()
            };
            let spec = draft.check(None).unwrap();
            let wire = dns_to_wire(&spec);
            let Some(WireKind::Dns(dns)) = &wire.kind else {
                panic!("{wire:?}");
            };
            assert_ne!(dns.record, v1::DnsRecord::Unspecified as i32, "{record}");
            assert_eq!(dns.rcode, i32::from(rcode.0));
            assert_eq!(back(&wire), Kind::Dns(Box::new(spec)));
        }
    }

    #[test]
    fn pings_and_questions_come_back_whole() {
        let options = OptionsDraft {
            ip: Some("4".to_owned()),
            max_latency: Some(Duration::from_secs(2)),
            ..OptionsDraft::default()
        };
        let ping = PingDraft {
            host: Some("2001:db8::1".to_owned()),
            packets: Some(5),
            max_loss: Some("0%".to_owned()),
            options: OptionsDraft {
                ip: Some("6".to_owned()),
                ..options.clone()
            },
        };
        let ping = ping.check(None).unwrap();
        assert_eq!(back(&ping_to_wire(&ping)), Kind::Ping(Box::new(ping)));
        let dns = DnsDraft {
            name: Some("example.com".to_owned()),
            record: Some("MX".to_owned()),
            server: Some("192.0.2.53:5353".to_owned()),
            transport: Some("tcp".to_owned()),
            answer: Some(vec!["10 a.example".to_owned(), "b.example".to_owned()]),
            rcode: None,
            options,
        };
        let dns = dns.check(None).unwrap();
        assert_eq!(back(&dns_to_wire(&dns)), Kind::Dns(Box::new(dns)));
    }

    #[test]
    fn a_value_that_a_newer_version_has_is_refused_by_name() {
        let dns = v1::DnsCheck {
            name: "example.com".to_owned(),
            record: 65,
            ..v1::DnsCheck::default()
        };
        let wire = v1::CheckKind {
            kind: Some(WireKind::Dns(dns)),
            ..v1::CheckKind::default()
        };
        let mut problems = Problems::none();
        let _ = draft_from_wire(&wire, &mut problems);
        let said = problems.or(()).unwrap_err().to_string();
        assert!(
            said.starts_with("record: ") && said.contains("65"),
            "{said}"
        );
    }
}
