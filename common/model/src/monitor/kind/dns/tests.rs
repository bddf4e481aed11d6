use std::time::Duration;

use super::*;
use crate::address::AddressPolicy;
use crate::monitor::options::OptionsDraft;

fn dns_draft(name: &str, record: &str, expected_records: &[&str]) -> DnsDraft {
    DnsDraft {
        name: Some(name.to_owned()),
        record: Some(record.to_owned()),
        answer: Some(
            expected_records
                .iter()
                .map(|expected| (*expected).to_owned())
                .collect(),
        ),
        ..DnsDraft::default()
    }
}

#[track_caller]
fn validation_error(draft: &DnsDraft, policy: Option<&AddressPolicy>) -> String {
    draft.check(policy).unwrap_err().to_string()
}

/// Builds a DNS response with an A record for each address.
fn dns_response(rcode: Rcode, ips: &[&str]) -> DnsResponse {
    let data = |ip: &&str| Data::answered(Record::A, vec![(*ip).to_owned()]);
    DnsResponse {
        rcode,
        records: ips.iter().map(data).collect(),
        ..DnsResponse::default()
    }
}

#[test]
fn typed_and_pasted_names_are_normalized() {
    for (input, name) in [
        ("example.com", "example.com"),
        (" Example.COM.\n", "example.com"),
        ("https://example.com/", "example.com"),
        ("bücher.example", "xn--bcher-kva.example"),
        ("_dmarc.example.com", "_dmarc.example.com"),
        ("_sip._tcp.example.com", "_sip._tcp.example.com"),
        (".", "."),
    ] {
        let spec = dns_draft(input, "txt", &[]).check(None).unwrap();
        assert_eq!(spec.name, name, "{input}");
        assert_eq!(spec.target(), format!("{name} TXT"));
    }
}

#[test]
fn an_ip_address_becomes_a_reverse_lookup_name() {
    let spec = dns_draft("192.0.2.10", "PTR", &["host.example.com"]);
    assert_eq!(spec.check(None).unwrap().name, "10.2.0.192.in-addr.arpa");
    let spec = dns_draft("2001:db8::567:89ab", "ptr", &[]);
    let name = "b.a.9.8.7.6.5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa";
    assert_eq!(spec.check(None).unwrap().name, name);
    let error = validation_error(&dns_draft("192.0.2.10", "A", &[]), None);
    assert!(error.contains("add --record PTR"), "{error}");
}

#[test]
fn all_problems_are_reported_together() {
    let draft = DnsDraft {
        server: Some("dns..example.com".to_owned()),
        transport: Some("tls".to_owned()),
        rcode: Some("NOPE".to_owned()),
        ..dns_draft("example.com:53", "A", &["2001:db8::1"])
    };
    let error = validation_error(&draft, None);
    for part in [
        "name: `example.com:53`",
        "server: `dns..example.com`",
        "transport: invalid value `tls`",
        "answer: `2001:db8::1` is not a valid A record value; specify an IPv4 address",
        "rcode: invalid value `NOPE`",
    ] {
        assert!(error.contains(part), "{part}: {error}");
    }
    let error = validation_error(&dns_draft("", "ANY", &["anything"]), None);
    assert!(
        error.contains("name: ") && error.contains("record: invalid value `ANY`"),
        "{error}"
    );
    let nxdomain = DnsDraft {
        rcode: Some("nxdomain".to_owned()),
        ..dns_draft("example.com", "A", &["192.0.2.1"])
    };
    let error = validation_error(&nxdomain, None);
    assert!(error.contains("NXDOMAIN has no records"), "{error}");
}

#[test]
fn the_server_must_be_an_allowed_address_of_the_selected_family() {
    let at = |server: &str, ip: &str| DnsDraft {
        server: Some(server.to_owned()),
        options: OptionsDraft {
            ip: Some(ip.to_owned()),
            ..OptionsDraft::default()
        },
        ..dns_draft("example.com", "A", &[])
    };
    let address = |server: &str| {
        at(server, "any")
            .check(None)
            .unwrap()
            .server_address()
            .unwrap()
    };
    assert_eq!(address("192.0.2.53"), "192.0.2.53:53".parse().unwrap());
    assert_eq!(
        address("[2001:db8::53]:5353"),
        "[2001:db8::53]:5353".parse().unwrap()
    );
    assert_eq!(
        at("192.0.2.53", "any").check(None),
        at("192.0.2.53:53", "any").check(None)
    );
    let spec = at("192.0.2.53:5353", "4").check(None).unwrap();
    assert_eq!(spec.target(), "example.com A @192.0.2.53:5353");

    for server in ["192.0.2.53:0", "192.0.2.53:65536", "192.0.2"] {
        let error = validation_error(&at(server, "any"), None);
        assert!(error.starts_with("server: "), "{error}");
    }
    assert!(validation_error(&at("192.0.2.53", "6"), None).contains("not an IPv6 address"));
    let policy = AddressPolicy::default();
    assert!(validation_error(&at("10.0.0.53", "any"), Some(&policy)).contains("--allow-net"));
}

#[test]
fn a_response_is_evaluated_by_rcode_then_records_then_latency() {
    let evaluate = |draft: &DnsDraft, answered: &DnsResponse| {
        let spec = draft.check(None).unwrap();
        let outcome = spec.evaluate(answered, Duration::from_millis(20)).outcome;
        outcome
            .reason()
            .map(|reason| (reason.code, reason.text.clone()))
    };
    let both = dns_draft("example.com", "A", &["192.0.2.1", "192.0.2.2"]);
    let named = DnsDraft {
        server: Some("192.0.2.53".to_owned()),
        ..both.clone()
    };
    let slow = DnsDraft {
        options: OptionsDraft {
            max_latency: Some(Duration::from_millis(10)),
            ..OptionsDraft::default()
        },
        ..both.clone()
    };
    let gone = DnsDraft {
        rcode: Some("NXDOMAIN".to_owned()),
        ..dns_draft("example.com", "A", &[])
    };
    let addresses = ["192.0.2.3", "192.0.2.2", "192.0.2.1"];
    for (draft, rcode, ips, expected) in [
        (&both, Rcode::NOERROR, &addresses[..], None),
        (
            &both,
            Rcode::NOERROR,
            &addresses[..2],
            Some((
                ReasonCode::DnsAnswer,
                "example.com has no A record 192.0.2.1 (got 192.0.2.3, 192.0.2.2)",
            )),
        ),
        (
            &both,
            Rcode::NOERROR,
            &[],
            Some((ReasonCode::DnsAnswer, "example.com has no A record")),
        ),
        (
            &both,
            Rcode::NXDOMAIN,
            &[],
            Some((ReasonCode::DnsNxdomain, "example.com does not exist")),
        ),
        (
            &both,
            Rcode(2),
            &[],
            Some((
                ReasonCode::DnsRcode,
                "example.com: SERVFAIL instead of NOERROR",
            )),
        ),
        (
            &named,
            Rcode::REFUSED,
            &[],
            Some((
                ReasonCode::DnsRcode,
                "example.com: REFUSED instead of NOERROR",
            )),
        ),
        (
            &both,
            Rcode::REFUSED,
            &[],
            Some((
                ReasonCode::AgentResolver,
                "the agent's resolver refused the query",
            )),
        ),
        (
            &slow,
            Rcode::NOERROR,
            &addresses,
            Some((ReasonCode::Latency, "took 20 ms, exceeding 10ms")),
        ),
        (&gone, Rcode::NXDOMAIN, &[], None),
        (
            &gone,
            Rcode::NOERROR,
            &addresses,
            Some((
                ReasonCode::DnsRcode,
                "example.com: NOERROR instead of NXDOMAIN",
            )),
        ),
    ] {
        let expected = expected.map(|(code, text)| (code, text.to_owned()));
        assert_eq!(evaluate(draft, &dns_response(rcode, ips)), expected);
    }
}

#[test]
fn assertions_are_listed_with_their_results() {
    let spec = dns_draft("example.com", "A", &["192.0.2.1", "192.0.2.2"])
        .check(None)
        .unwrap();
    let verdict = spec.evaluate(
        &dns_response(Rcode::NOERROR, &["192.0.2.2"]),
        Duration::ZERO,
    );
    let expected = [
        "rcode NOERROR: ok",
        "answer 192.0.2.1: failed, not in the response",
        "answer 192.0.2.2: ok",
    ];
    assert_eq!(verdict.assertions, expected);
}

#[test]
fn rcodes_are_case_insensitive_and_unknown_ones_are_displayed() {
    for (word, number) in [
        ("NoError", 0),
        ("servfail", 2),
        (" NXDomain ", 3),
        ("REFUSED", 5),
    ] {
        assert_eq!(word.parse(), Ok(Rcode(number)));
    }
    assert!("RCODE 9".parse::<Rcode>().is_err());
    assert_eq!(Rcode(9).to_string(), "RCODE 9");
}

#[test]
fn an_address_of_the_other_family_names_its_record_type() {
    for (record, expected, remedy) in [
        ("A", "::1", "or use --record AAAA"),
        ("AAAA", "192.0.2.1", "or use --record A"),
    ] {
        let error = validation_error(&dns_draft("example.com", record, &[expected]), None);
        assert!(error.ends_with(remedy), "{error}");
    }
}

#[test]
fn an_untrusted_project_needs_a_public_server() {
    let policy = AddressPolicy::public_only();
    let at = |server: &str| DnsDraft {
        server: Some(server.to_owned()),
        ..dns_draft("example.com", "A", &[])
    };
    assert!(validation_error(&at(""), Some(&policy)).contains(SERVER_REQUIRED));
    assert!(validation_error(&at("10.0.0.53"), Some(&policy)).contains("only public addresses"));
    assert!(at("1.1.1.1").check(Some(&policy)).is_ok());
}

#[test]
fn a_server_can_be_a_hostname_which_needs_a_newer_agent() {
    let at = |server: &str| DnsDraft {
        server: Some(server.to_owned()),
        ..dns_draft("example.com", "A", &[])
    };
    for (server, shown) in [
        (" NS1.Example.com:53 ", "ns1.example.com"),
        ("ns1.example.com.", "ns1.example.com."),
        ("pihole:5353", "pihole:5353"),
    ] {
        let spec = at(server).check(None).unwrap();
        assert_eq!(spec.target(), format!("example.com A @{shown}"));
        assert_eq!(spec.required_capabilities(), ["dns", SERVER_HOSTNAME]);
        assert_eq!(at(shown).check(None), Ok(spec));
    }
    assert_eq!(
        at("192.0.2.53")
            .check(None)
            .unwrap()
            .required_capabilities(),
        ["dns"]
    );
    for server in [
        "ns1:0",
        "ns1:",
        "ns1 ns2",
        "ns1,ns2",
        "tls://ns1",
        "ns1/dns-query",
        "https://me:hunter2@ns1/",
    ] {
        let error = validation_error(&at(server), None);
        assert!(error.starts_with("server: "), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
    let error = validation_error(&at("localhost"), Some(&AddressPolicy::default()));
    assert!(error.contains("not allowed to connect"), "{error}");
}

#[test]
fn the_reason_shows_where_a_long_record_differs() {
    let key = |middle| format!("v=DKIM1; p={}{middle}{}", "A".repeat(300), "é".repeat(90));
    let spec = dns_draft("s._domainkey.example.com", "TXT", &[&key("old")]);
    let records = ["v=spf1 -all".to_owned(), key("new"), "z".to_owned()];
    let records = records.map(|text| Data::answered(Record::Txt, vec![text]));
    let response = DnsResponse {
        records: records.into(),
        ..DnsResponse::default()
    };
    let verdict = spec
        .check(None)
        .unwrap()
        .evaluate(&response, Duration::ZERO);
    let text = &verdict.outcome.reason().unwrap().text;
    for part in ["at character 312 (expected `…A", "Aoldé", "Anewé", "é…`)"] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
