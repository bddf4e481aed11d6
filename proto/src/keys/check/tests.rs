use std::time::Duration;

use vigilmon_common::monitor::dns::{Rcode, Record};
use vigilmon_common::monitor::{CHECK_TYPES, DnsDraft, PingDraft};

use super::*;
use crate::v1::monitor_spec::Kind::Check;

/// Decodes a check as an agent or a store does.
fn decode_check(wire: &v1::CheckKind) -> Kind {
    let mut problems = Problems::none();
    let draft = kind_draft_from_wire(&Check(wire.clone()), &mut problems).unwrap();
    problems.or(draft.check(None).unwrap()).unwrap()
}

#[test]
fn every_dns_record_type_and_response_code_round_trips() {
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
        let wire = dns::to_wire(&spec);
        let Some(WireKind::Dns(dns)) = &wire.kind else {
            panic!("{wire:?}");
        };
        assert_ne!(dns.record, v1::DnsRecord::Unspecified as i32, "{record}");
        assert_eq!(dns.rcode, i32::from(rcode.0));
        assert_eq!(decode_check(&wire), Kind::Dns(Box::new(spec)));
    }
}

#[test]
fn ping_and_dns_checks_round_trip() {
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
    assert_eq!(
        decode_check(&ping::to_wire(&ping)),
        Kind::Ping(Box::new(ping))
    );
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
    assert_eq!(decode_check(&dns::to_wire(&dns)), Kind::Dns(Box::new(dns)));
}

#[test]
fn an_unknown_enum_value_is_rejected_with_its_field() {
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
    let _ = kind_draft_from_wire(&Check(wire), &mut problems);
    let error = problems.or(()).unwrap_err().to_string();
    assert!(
        error.starts_with("record: ") && error.contains("65"),
        "{error}"
    );
}

#[test]
fn every_check_type_has_a_table_that_begins_with_its_target() {
    assert_eq!(CheckType::all().count(), CHECK_TYPES.len());
    for name in CHECK_TYPES {
        let target = &CheckType::named(name).expect(name).table.keys[0];
        assert!(target.required, "{name}");
        assert_eq!(target.flag.as_ref().unwrap().id(), *name);
    }
}

#[test]
fn a_flag_has_the_same_help_and_value_type_in_every_check_type() {
    let mut seen = std::collections::BTreeMap::new();
    for key in CheckType::all().flat_map(|check_type| check_type.table.keys) {
        let flag = key.flag.as_ref().expect(key.name);
        let definition = (
            (flag.help, flag.value_name(), flag.allows_hyphen),
            (std::mem::discriminant(&key.value), key.documented_default()),
        );
        assert_eq!(*seen.entry(flag.id()).or_insert(definition), definition);
    }
}
