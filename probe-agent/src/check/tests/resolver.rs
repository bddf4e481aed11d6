//! `--resolver`, against DNS servers that follow a script.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::rdata::{A, CNAME, NS};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{HttpDraft, OptionsDraft, TcpDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::dns::{self, QueryTransport, name_server};
use super::support::*;
use crate::probe::CheckOutput;

fn zone(question: &Message) -> Vec<u8> {
    let query = &question.queries[0];
    let alias = |name: &str| vec![RData::CNAME(CNAME(name.parse().unwrap()))];
    let (code, records) = match (query.name().to_ascii().as_str(), query.query_type()) {
        ("shop.test." | "db.", RecordType::A) => {
            let address = RData::A(A(Ipv4Addr::LOCALHOST));
            (ResponseCode::NoError, vec![address])
        }
        // Some servers return NXDOMAIN for a name that has no IPv6 address.
        ("db.", _) => (ResponseCode::NXDomain, vec![]),
        ("shop.test." | "empty.test.", _) => (ResponseCode::NoError, vec![]),
        ("www.test.", _) => (ResponseCode::NoError, alias("shop.test.")),
        ("loop.test.", _) => (ResponseCode::NoError, alias("loop.test.")),
        ("broken.test.", _) => (ResponseCode::ServFail, vec![]),
        ("refused.test.", _) => (ResponseCode::Refused, vec![]),
        _ => (ResponseCode::NXDomain, vec![]),
    };
    dns::dns_response(question, code, &records)
}

async fn connect(host: &str, port: u16, resolver: String, timeout: Duration) -> CheckOutput {
    let spec = spec_of(TcpDraft {
        address: Some(format!("{host}:{port}")),
        options: OptionsDraft {
            resolver: Some(resolver),
            ..OptionsDraft::default()
        },
        ..TcpDraft::default()
    });
    checker().check_once(&spec, timeout).await
}

#[tokio::test]
async fn only_the_custom_resolver_decides_whether_a_name_exists() {
    let resolver = name_server(|question, _| vec![zone(question)]);
    let port = serve(drop).port();
    let check = |host| connect(host, port, resolver.to_string(), TEST_TIMEOUT);
    for host in ["shop.test", "shop.test.", "www.test", "db"] {
        let checked = check(host).await;
        assert_eq!(checked.outcome, Outcome::Up, "{host}");
        assert!(checked.phases.dns.is_some());
    }
    for (host, code, text) in [
        ("gone.test", ReasonCode::DnsNxdomain, "does not exist"),
        ("localhost", ReasonCode::DnsNxdomain, "does not exist"),
        ("empty.test", ReasonCode::DnsFailure, "has no address"),
        ("loop.test", ReasonCode::DnsFailure, "form a loop"),
        ("broken.test", ReasonCode::DnsFailure, "SERVFAIL"),
    ] {
        let checked = check(host).await;
        assert_eq!(down(&checked).0, code, "{host}");
        assert!(down(&checked).1.contains(text), "{checked:?}");
    }
    let refused = format!("the resolver {resolver} refused the query");
    assert_eq!(
        inconclusive(&check("refused.test").await),
        (ReasonCode::AgentResolver, refused.as_str())
    );
}

#[tokio::test]
async fn a_resolver_that_is_silent_or_sends_garbage_is_inconclusive() {
    let tcp_only = name_server(|question, transport| match transport {
        QueryTransport::Udp => vec![b"garbage".to_vec()],
        QueryTransport::Tcp => vec![zone(question)],
    });
    let malformed = name_server(|question, _| vec![zone(question)[..14].to_vec()]);
    let port = serve(drop).port();
    let over_tcp = connect("shop.test", port, format!("tcp://{tcp_only}"), TEST_TIMEOUT).await;
    assert_eq!(over_tcp.outcome, Outcome::Up);
    for resolver in [tcp_only, malformed] {
        let timeout = Duration::from_millis(300);
        let checked = connect("shop.test", port, resolver.to_string(), timeout).await;
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentResolver);
    }
}

#[tokio::test]
async fn redirects_use_the_custom_resolver() {
    let resolver = name_server(|question, _| vec![zone(question)]);
    let (last, requests) = serve_response(ok("fine"));
    let location = format!("location: http://db:{}/last", last.port());
    let (first, _) = serve_response(response("302 Found", &[&location], b""));
    let http = HttpDraft {
        resolver: Some(resolver.to_string()),
        ..contains("fine")
    };
    let checked = check(&format!("http://shop.test:{}/", first.port()), http).await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(requests.recv().unwrap().starts_with("GET /last "));
}

#[tokio::test]
async fn the_address_policy_applies_to_the_results() {
    // The policy allows the resolver, but not the address that it returns.
    let resolver = name_server(|question, _| {
        let address = RData::A(A(Ipv4Addr::new(127, 0, 0, 2)));
        vec![dns::dns_response(
            question,
            ResponseCode::NoError,
            &[address],
        )]
    });
    let http = HttpDraft {
        resolver: Some(resolver.to_string()),
        ..HttpDraft::default()
    };
    let denied_listener = TcpListener::bind("127.0.0.2:0").unwrap();
    let url = format!(
        "http://shop.test:{}/",
        denied_listener.local_addr().unwrap().port()
    );
    let policy = AddressPolicy::new(vec!["127.0.0.1/32".parse().unwrap()]);
    let checker = checker_of(policy, Vec::new());
    let checked = checker.check_once(&spec(&url, http), TEST_TIMEOUT).await;
    let (code, text) = inconclusive(&checked);
    assert_eq!(code, ReasonCode::AddressDenied);
    assert!(text.starts_with("127.0.0.2 "), "{text}");
}

#[tokio::test]
async fn a_resolver_that_cannot_resolve_any_name_is_inconclusive() {
    let broken =
        name_server(|question, _| vec![dns::dns_response(question, ResponseCode::ServFail, &[])]);
    let referring = name_server(|question, _| {
        let mut response = question.clone().into_response();
        let data = RData::NS(NS("a.root.test.".parse().unwrap()));
        let referral = Record::from_rdata(Name::root(), 60, data);
        response.authorities.push(referral);
        vec![response.to_vec().unwrap()]
    });
    let port = serve(drop).port();
    for resolver in [broken, referring] {
        let checked = connect("shop.test", port, resolver.to_string(), TEST_TIMEOUT).await;
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentResolver);
    }
}
