//! DNS checks against a scripted name server with valid, malformed and truncated responses.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::rdata::{A, CNAME, NS, TXT};
use hickory_proto::rr::{RData, Record};
use parking_lot::Mutex;
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{DnsDraft, HttpDraft, KindDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::support::{TEST_TIMEOUT, checker, checker_of, down, inconclusive};
use crate::check::Checker;
use crate::check::protocols::dns::RETRY_FAILED;
use crate::check::transport::resolve::tests::resolver_of;
use crate::probe::CheckOutput;

const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The transport on which a query arrived.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum QueryTransport {
    Udp,
    Tcp,
}

/// Starts a loopback name server on UDP and TCP. The callback returns the messages to send for each
/// query.
pub(super) fn name_server(
    respond: impl Fn(&Message, QueryTransport) -> Vec<Vec<u8>> + Send + Sync + 'static,
) -> SocketAddr {
    let (udp, tcp) = loop {
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        // Another process may be using the TCP port.
        if let Ok(tcp) = TcpListener::bind(udp.local_addr().unwrap()) {
            break (udp, tcp);
        }
    };
    let address = udp.local_addr().unwrap();
    let respond = Arc::new(respond);
    let also = Arc::clone(&respond);
    std::thread::spawn(move || {
        let mut buffer = [0; 1500];
        while let Ok((length, from)) = udp.recv_from(&mut buffer) {
            let question = Message::from_vec(&buffer[..length]).unwrap();
            for message in respond(&question, QueryTransport::Udp) {
                udp.send_to(&message, from).unwrap();
            }
        }
    });
    std::thread::spawn(move || {
        for stream in tcp.incoming() {
            let mut stream = stream.unwrap();
            let mut length = [0; 2];
            stream.read_exact(&mut length).unwrap();
            let mut question = vec![0; u16::from_be_bytes(length).into()];
            stream.read_exact(&mut question).unwrap();
            let question = Message::from_vec(&question).unwrap();
            for message in also(&question, QueryTransport::Tcp) {
                let length = u16::try_from(message.len()).unwrap().to_be_bytes();
                stream.write_all(&[&length, &message[..]].concat()).unwrap();
            }
        }
    });
    address
}

/// Encodes a response with these records.
pub(super) fn dns_response(question: &Message, code: ResponseCode, data: &[RData]) -> Vec<u8> {
    let mut response = question.clone().into_response();
    response.metadata.response_code = code;
    let name = question.queries[0].name().clone();
    for data in data {
        response.add_answer(Record::from_rdata(name.clone(), 60, data.clone()));
    }
    response.to_vec().unwrap()
}

fn address(last: u8) -> RData {
    RData::A(A(Ipv4Addr::new(192, 0, 2, last)))
}

/// Sets the TC flag of a response (RFC 1035, section 4.1.1) and truncates it within a record.
fn truncated(mut response: Vec<u8>) -> Vec<u8> {
    response[2] |= 0b10;
    response.truncate(response.len() - 3);
    response
}

fn spec(draft: DnsDraft, timeout: Duration) -> CheckSpec {
    let draft = DnsDraft {
        name: Some("example.com".to_owned()),
        ..draft
    };
    let kind = KindDraft::from(draft).check(None).unwrap();
    CheckSpec {
        kind,
        timeout,
        public_only: false,
        invert: false,
    }
}

fn draft_for(server: SocketAddr) -> DnsDraft {
    DnsDraft {
        server: Some(server.to_string()),
        ..DnsDraft::default()
    }
}

async fn run_check(server: SocketAddr) -> CheckOutput {
    checker()
        .check_once(&spec(draft_for(server), TEST_TIMEOUT), TEST_TIMEOUT)
        .await
}

/// A checker whose system resolver uses only this server.
fn with_system_server(server: SocketAddr, addresses: AddressPolicy) -> Checker {
    Checker {
        resolver: resolver_of(server, TEST_TIMEOUT).into(),
        ..checker_of(addresses, Vec::new())
    }
}

#[tokio::test]
async fn a_truncated_response_is_fetched_over_tcp() {
    let long = "x".repeat(200);
    let texts: Vec<RData> = (0..20)
        .map(|n| {
            RData::TXT(TXT::try_new([format!("{n} {long}").into_bytes()].into_iter()).unwrap())
        })
        .collect();
    let server = name_server(move |question, transport| {
        let complete = dns_response(question, ResponseCode::NoError, &texts);
        vec![match transport {
            QueryTransport::Udp => {
                truncated(dns_response(question, ResponseCode::NoError, &texts[..1]))
            }
            QueryTransport::Tcp => complete,
        }]
    });
    let draft = DnsDraft {
        record: Some("TXT".to_owned()),
        answer: Some(vec![format!("19 {}", "x".repeat(200))]),
        ..draft_for(server)
    };
    let checked = checker()
        .check_once(&spec(draft, TEST_TIMEOUT), TEST_TIMEOUT)
        .await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(checked.phases.connect.is_some(), "{checked:?}");
}

#[tokio::test]
async fn a_malformed_response_is_a_server_failure() {
    let server = name_server(|question, _| {
        let mut response = dns_response(question, ResponseCode::NoError, &[address(1)]);
        // The address is one byte shorter than its declared length.
        response.pop();
        vec![response]
    });
    let checked = run_check(server).await;
    let text = format!("{server} sent a malformed DNS response");
    assert_eq!(down(&checked), (ReasonCode::DnsFailure, text.as_str()));

    let server = name_server(|question, transport| match transport {
        QueryTransport::Udp => vec![truncated(dns_response(
            question,
            ResponseCode::NoError,
            &[address(1)],
        ))],
        QueryTransport::Tcp => vec![],
    });
    let checked = run_check(server).await;
    let text =
        format!("{RETRY_FAILED}: {server} closed the connection before the response was complete");
    assert_eq!(down(&checked), (ReasonCode::DnsFailure, text.as_str()));
}

#[tokio::test]
async fn every_failure_after_a_truncated_response_reports_the_truncation() {
    for is_silent in [false, true] {
        let server = name_server(move |question, transport| {
            let response = dns_response(question, ResponseCode::NoError, &[address(1)]);
            match transport {
                QueryTransport::Udp if question.queries[0].name().is_root() => vec![response],
                QueryTransport::Udp => vec![truncated(response)],
                QueryTransport::Tcp => {
                    std::thread::sleep(TEST_TIMEOUT * u32::from(is_silent));
                    vec![]
                }
            }
        });
        let dns = |server| {
            spec(
                DnsDraft {
                    server,
                    ..DnsDraft::default()
                },
                SHORT_TIMEOUT,
            )
        };
        let http = |resolver| {
            let draft = HttpDraft {
                resolver,
                ..HttpDraft::default()
            };
            super::support::spec("http://shop.test/", draft)
        };
        let checker = with_system_server(server, AddressPolicy::local());
        let (by_address, by_name) = (server.to_string(), format!("localhost:{}", server.port()));
        let specs = [
            dns(Some(by_address.clone())),
            dns(Some(by_name)),
            dns(None),
            http(Some(by_address)),
            http(None),
        ];
        let checks = specs.iter().map(|it| checker.check_once(it, SHORT_TIMEOUT));
        for checked in futures_util::future::join_all(checks).await {
            let text = &checked.outcome.reason().unwrap().text;
            assert!(text.contains(RETRY_FAILED), "{is_silent}: {text}");
        }
    }
}

#[tokio::test]
async fn responses_to_other_queries_are_ignored() {
    let server = name_server(|question, _| {
        let forged = |change: fn(&mut Message)| {
            let mut other = question.clone();
            change(&mut other);
            dns_response(&other, ResponseCode::NXDomain, &[])
        };
        vec![
            vec![0; 5],
            forged(|other| other.metadata.id ^= 1),
            forged(|other| {
                let name = "example.net.".parse().unwrap();
                other.queries[0].set_name(name);
            }),
            question.to_vec().unwrap(),
            dns_response(question, ResponseCode::NoError, &[address(1)]),
        ]
    });
    assert_eq!(run_check(server).await.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_lost_query_is_resent() {
    let queries = AtomicUsize::new(0);
    let server = name_server(
        move |question, _| match queries.fetch_add(1, Ordering::Relaxed) {
            0 => vec![],
            _ => vec![dns_response(question, ResponseCode::NoError, &[address(1)])],
        },
    );
    assert_eq!(run_check(server).await.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_server_that_rejects_edns_is_queried_without_it() {
    let server = name_server(|question, _| {
        let code = match question.edns {
            Some(_) => ResponseCode::FormErr,
            None => ResponseCode::NoError,
        };
        let mut question = question.clone();
        question.edns = None;
        vec![dns_response(&question, code, &[address(1)])]
    });
    assert_eq!(run_check(server).await.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_timeout_is_down_for_a_specified_server_and_inconclusive_for_the_system_resolver() {
    const TIMEOUT: Duration = Duration::from_millis(300);
    let silent = || name_server(|_, _| vec![]);
    let specified = checker()
        .check_once(&spec(draft_for(silent()), TIMEOUT), TIMEOUT)
        .await;
    assert_eq!(down(&specified).0, ReasonCode::Timeout);

    let checker = with_system_server(silent(), AddressPolicy::local());
    let system = checker
        .check_once(&spec(DnsDraft::default(), TIMEOUT), TIMEOUT)
        .await;
    let (code, text) = inconclusive(&system);
    assert_eq!(code, ReasonCode::AgentResolver);
    assert!(
        text.starts_with("the agent's DNS resolver did not respond: timeout after 300ms"),
        "{text}"
    );
}

#[tokio::test]
async fn a_closed_port_is_down() {
    let [closed, other] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let address = closed.local_addr().unwrap();
    // A connected socket keeps the port reserved but rejects datagrams from other peers.
    closed.connect(other.local_addr().unwrap()).unwrap();
    let checked = run_check(address).await;
    assert_eq!(down(&checked).0, ReasonCode::TcpRefused);
}

#[tokio::test]
async fn the_address_policy_applies_only_to_a_specified_server() {
    let queries = Arc::new(Mutex::new(0));
    let counted = Arc::clone(&queries);
    let server = name_server(move |question, _| {
        *counted.lock() += 1;
        vec![dns_response(question, ResponseCode::NoError, &[address(1)])]
    });
    let checker = with_system_server(server, AddressPolicy::default());
    let specified = checker
        .check_once(&spec(draft_for(server), TEST_TIMEOUT), TEST_TIMEOUT)
        .await;
    assert_eq!(inconclusive(&specified).0, ReasonCode::AddressDenied);
    assert_eq!(*queries.lock(), 0);
    let system = checker
        .check_once(&spec(DnsDraft::default(), TEST_TIMEOUT), TEST_TIMEOUT)
        .await;
    assert_eq!(system.outcome, Outcome::Up);
    assert_eq!(*queries.lock(), 1);
}

/// A server whose response has these CNAME records, each as owner and target.
fn aliasing(code: ResponseCode, aliases: &'static [(&str, &str)]) -> SocketAddr {
    name_server(move |question, _| {
        let mut response = question.clone().into_response();
        response.metadata.response_code = code;
        for (owner, target) in aliases {
            let data = RData::CNAME(CNAME(target.parse().unwrap()));
            response.add_answer(Record::from_rdata(owner.parse().unwrap(), 60, data));
        }
        vec![response.to_vec().unwrap()]
    })
}

#[tokio::test]
async fn a_cname_without_the_requested_record_is_reported() {
    let one: &[(&str, &str)] = &[("example.com.", "Edge.example.net.")];
    let unordered: &[(&str, &str)] =
        &[("b.example.", "c.example."), ("example.com.", "b.example.")];
    let circular: &[(&str, &str)] = &[
        ("example.com.", "b.example."),
        ("b.example.", "example.com."),
    ];
    for (rcode, aliases, code, text, hint) in [
        (
            ResponseCode::NoError,
            one,
            ReasonCode::DnsAnswer,
            "example.com: the server returned a CNAME to edge.example.net, without any A record",
            "--record CNAME --answer edge.example.net",
        ),
        (
            ResponseCode::NXDomain,
            unordered,
            ReasonCode::DnsNxdomain,
            "example.com is a CNAME to c.example (through b.example), which does not exist",
            "create its target",
        ),
        (
            ResponseCode::NoError,
            circular,
            ReasonCode::DnsAnswer,
            "example.com has a CNAME loop: it points to example.com (through b.example)",
            "break the loop",
        ),
    ] {
        let checked = run_check(aliasing(rcode, aliases)).await;
        assert_eq!(down(&checked), (code, text));
        let actual = checked.observation.unwrap().hint;
        assert!(actual.contains(hint), "{actual}");
    }
    let as_hinted = DnsDraft {
        record: Some("CNAME".to_owned()),
        answer: Some(vec!["edge.example.net".to_owned()]),
        ..draft_for(aliasing(ResponseCode::NoError, one))
    };
    let checked = checker()
        .check_once(&spec(as_hinted, TEST_TIMEOUT), TEST_TIMEOUT)
        .await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_referral_is_not_reported_as_a_missing_record() {
    let referral =
        "example.com: the server returned a referral to ns.example.net instead of an answer";
    for (authoritative, text) in [(false, referral), (true, "example.com has no A record")] {
        let server = name_server(move |question, _| {
            let mut response = question.clone().into_response();
            response.metadata.authoritative = authoritative;
            let data = RData::NS(NS("ns.example.net.".parse().unwrap()));
            let zone = "example.com.".parse().unwrap();
            response
                .authorities
                .push(Record::from_rdata(zone, 60, data));
            vec![response.to_vec().unwrap()]
        });
        assert_eq!(
            down(&run_check(server).await),
            (ReasonCode::DnsAnswer, text)
        );
    }
}

#[tokio::test]
async fn a_record_of_another_name_is_not_an_answer() {
    let server = name_server(|question, _| {
        let mut response = question.clone().into_response();
        let other = "example.net.".parse().unwrap();
        response.add_answer(Record::from_rdata(other, 60, address(1)));
        vec![response.to_vec().unwrap()]
    });
    assert_eq!(down(&run_check(server).await).0, ReasonCode::DnsAnswer);
}

#[tokio::test]
async fn servfail_for_every_name_is_inconclusive_only_from_the_system_resolver() {
    let failing = |root_code| {
        name_server(move |question, _| {
            let code = match question.queries[0].name().is_root() {
                true => root_code,
                false => ResponseCode::ServFail,
            };
            vec![dns_response(question, code, &[])]
        })
    };
    let check = async |server, rcode: &str| {
        let draft = DnsDraft {
            rcode: Some(rcode.to_owned()),
            ..DnsDraft::default()
        };
        let checker = with_system_server(server, AddressPolicy::local());
        checker
            .check_once(&spec(draft, TEST_TIMEOUT), TEST_TIMEOUT)
            .await
    };
    let (broken, working) = (
        failing(ResponseCode::ServFail),
        failing(ResponseCode::NoError),
    );
    for rcode in ["NOERROR", "SERVFAIL"] {
        assert_eq!(
            inconclusive(&check(broken, rcode).await).0,
            ReasonCode::AgentResolver
        );
    }
    assert_eq!(
        down(&check(working, "NOERROR").await).0,
        ReasonCode::DnsRcode
    );
    assert_eq!(down(&run_check(broken).await).0, ReasonCode::DnsRcode);
}

#[tokio::test]
async fn an_inverted_check_is_inconclusive_for_servfail_and_up_for_other_codes() {
    for (code, expected_rcode, is_up) in [
        (ResponseCode::ServFail, "NOERROR", false),
        (ResponseCode::Refused, "NOERROR", true),
        (ResponseCode::Refused, "SERVFAIL", true),
    ] {
        let server = name_server(move |question, _| vec![dns_response(question, code, &[])]);
        let draft = DnsDraft {
            rcode: Some(expected_rcode.to_owned()),
            ..draft_for(server)
        };
        let spec = spec(draft, TEST_TIMEOUT);
        let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
        let outcome = checked.inverted(&spec.kind).outcome;
        let verdict = (outcome == Outcome::Up, outcome.is_conclusive());
        assert_eq!(verdict, (is_up, is_up), "{code}: {outcome:?}");
    }
}

#[tokio::test]
async fn the_hostname_of_a_server_is_resolved_like_that_of_any_target() {
    let resolver = name_server(|question, _| {
        let (code, records) = match question.queries[0].name().to_ascii().as_str() {
            "ns.test." => (
                ResponseCode::NoError,
                vec![RData::A(A(Ipv4Addr::LOCALHOST))],
            ),
            "refused.test." => (ResponseCode::Refused, vec![]),
            _ => (ResponseCode::NXDomain, vec![]),
        };
        vec![dns_response(question, code, &records)]
    });
    let check = async |host: &str, policy| {
        let draft = DnsDraft {
            server: Some(format!("{host}:{}", resolver.port())),
            rcode: Some("NXDOMAIN".to_owned()),
            ..DnsDraft::default()
        };
        let checker = with_system_server(resolver, policy);
        checker
            .check_once(&spec(draft, TEST_TIMEOUT), TEST_TIMEOUT)
            .await
    };
    let found = check("ns.test", AddressPolicy::local()).await;
    assert_eq!(found.outcome, Outcome::Up);
    assert!(found.phases.dns.is_some() && found.phases.first_byte.is_some());
    let gone = check("gone.test", AddressPolicy::local()).await;
    let text = "cannot find the DNS server: gone.test does not exist";
    assert_eq!(down(&gone), (ReasonCode::DnsFailure, text));
    let denied = check("ns.test", AddressPolicy::default()).await;
    assert_eq!(inconclusive(&denied).0, ReasonCode::AddressDenied);
    let refused = check("refused.test", AddressPolicy::local()).await;
    assert_eq!(inconclusive(&refused).0, ReasonCode::AgentResolver);
}

#[tokio::test]
async fn a_silent_domain_is_down_only_if_the_system_resolver_resolves_the_root() {
    const TIMEOUT: Duration = Duration::from_secs(3);
    let check = async |root_code, transport: &str| {
        let server = name_server(
            move |question, _| match question.queries[0].name().is_root() {
                true => vec![dns_response(question, root_code, &[])],
                false => vec![],
            },
        );
        let draft = DnsDraft {
            transport: Some(transport.to_owned()),
            ..DnsDraft::default()
        };
        let checker = with_system_server(server, AddressPolicy::local());
        checker.check_once(&spec(draft, TIMEOUT), TIMEOUT).await
    };
    let (working, broken, closing) = tokio::join!(
        check(ResponseCode::NoError, "udp"),
        check(ResponseCode::ServFail, "udp"),
        check(ResponseCode::NoError, "tcp"),
    );
    let text = "example.com cannot be resolved: its DNS servers did not respond";
    assert_eq!(down(&working), (ReasonCode::DnsFailure, text));
    // Without an address, the references are tested, in case the root zone came from a cache.
    assert_eq!(working.observation.unwrap().address, "");
    for checked in [broken, closing] {
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentResolver);
    }
}

#[tokio::test]
async fn a_refusal_of_the_system_resolver_is_inconclusive_unless_it_is_expected() {
    let server =
        name_server(|question, _| vec![dns_response(question, ResponseCode::Refused, &[])]);
    let checker = with_system_server(server, AddressPolicy::local());
    let check = async |rcode: &str| {
        let draft = DnsDraft {
            rcode: Some(rcode.to_owned()),
            ..DnsDraft::default()
        };
        checker
            .check_once(&spec(draft, TEST_TIMEOUT), TEST_TIMEOUT)
            .await
    };
    for rcode in ["NOERROR", "NXDOMAIN"] {
        assert_eq!(
            inconclusive(&check(rcode).await).0,
            ReasonCode::AgentResolver
        );
    }
    assert_eq!(check("REFUSED").await.outcome, Outcome::Up);
    assert_eq!(down(&run_check(server).await).0, ReasonCode::DnsRcode);
}
