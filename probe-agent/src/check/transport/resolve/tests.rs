//! Resolver tests against scripted name servers.

mod isolation;
mod scenarios;

use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::Outcome;
use vigilmon_runtime::clock;

use super::*;
use crate::check::Checker;
use crate::check::tests::support;

/// The name server's reaction to a query.
enum ScriptedReply {
    /// Those of the addresses that are in the queried family.
    Addresses(Vec<IpAddr>),
    /// A response code: 2 SERVFAIL, 3 NXDOMAIN, 5 REFUSED.
    Code(u8),
    /// A CNAME to this name, in wire format.
    Alias(&'static [u8]),
    /// A delegation without the AA and RA flags.
    Referral,
    Nothing,
}

const A: u16 = 1;
const NS: u16 = 2;

/// The query timeout if the server responds. It is generous because the server's thread may not be
/// scheduled for a while.
const QUERY_TIMEOUT_LONG: Duration = Duration::from_secs(5);
/// The query timeout in tests of unresponsive servers.
const QUERY_TIMEOUT_SHORT: Duration = Duration::from_millis(300);

/// A resolver with a scripted name server. The script receives the queried name, without dots, and
/// the record type.
fn name_server(script: impl Fn(&str, u16) -> ScriptedReply + Send + 'static) -> Resolver {
    resolver_of(server(script), QUERY_TIMEOUT_LONG)
}

/// Like `name_server`, but with a short query timeout, for scripts that drop queries.
fn silent_server(script: impl Fn(&str, u16) -> ScriptedReply + Send + 'static) -> Resolver {
    resolver_of(server(script), QUERY_TIMEOUT_SHORT)
}

fn server(script: impl Fn(&str, u16) -> ScriptedReply + Send + 'static) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap();
    serve(socket, script);
    address
}

fn serve(socket: UdpSocket, script: impl Fn(&str, u16) -> ScriptedReply + Send + 'static) {
    std::thread::spawn(move || {
        let mut buffer = [0; 1500];
        while let Ok((length, from)) = socket.recv_from(&mut buffer) {
            if let Some(response) = respond(&buffer[..length], &script) {
                let _ = socket.send_to(&response, from);
            }
        }
    });
}

pub(in crate::check) fn resolver_of(address: SocketAddr, question: Duration) -> Resolver {
    let directory = tempfile::tempdir().unwrap();
    let conf = format!("nameserver {}\n", address.ip());
    let source = Source {
        // Never reload: the directory is deleted when this function returns.
        poll_interval: Duration::MAX,
        ..source(directory.path(), &conf, address.port(), question)
    };
    Resolver::of(source, question)
}

/// Writes `resolv.conf` to the directory and returns a source that reads its files from there.
fn source(directory: &Path, resolv_conf: &str, port: u16, query_timeout: Duration) -> Source {
    let path = directory.join("resolv.conf");
    fs::write(&path, resolv_conf).unwrap();
    Source {
        resolv_conf: path,
        hosts: directory.join("hosts"),
        port,
        query_timeout,
        late_answers: query_timeout,
        next_server: QUERY_TIMEOUT_SHORT,
        poll_interval: Duration::ZERO,
    }
}

/// Binds the same port on `N` loopback addresses. Returns the sockets, a `resolv.conf` that lists
/// them, and the port.
fn servers<const N: usize>() -> ([UdpSocket; N], String, u16) {
    loop {
        let first = UdpSocket::bind("127.0.0.1:0").unwrap();
        let port = first.local_addr().unwrap().port();
        let others = (2..=N).map(|last| UdpSocket::bind(format!("127.0.0.{last}:{port}")));
        let all = std::iter::once(Ok(first)).chain(others);
        // Another process may have the port on one of the addresses.
        let Ok(all) = all.collect::<Result<Vec<_>, _>>() else {
            continue;
        };
        let conf = all.iter().map(|socket| {
            let address = socket.local_addr().unwrap();
            format!("nameserver {}\n", address.ip())
        });
        let conf = conf.collect();
        return (all.try_into().unwrap(), conf, port);
    }
}

fn respond(question: &[u8], script: &impl Fn(&str, u16) -> ScriptedReply) -> Option<Vec<u8>> {
    let mut end = 12;
    let mut name = String::new();
    while question[end] != 0 {
        let length = usize::from(question[end]);
        name.push_str(&String::from_utf8_lossy(&question[end + 1..=end + length]));
        end += length + 1;
    }
    let kind = u16::from_be_bytes([question[end + 1], question[end + 2]]);
    let (code, addresses) = match script(&name.to_ascii_lowercase(), kind) {
        ScriptedReply::Addresses(all) => {
            let v4 = kind == A;
            (0, all.into_iter().filter(|ip| ip.is_ipv4() == v4).collect())
        }
        ScriptedReply::Code(code) => (code, Vec::new()),
        ScriptedReply::Alias(target) => {
            let header = [0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
            let length = u8::try_from(target.len()).unwrap();
            let record = [0xc0, 12, 0, 5, 0, 1, 0, 0, 0, 60, 0, length];
            return Some(
                [
                    &question[..2],
                    &header[..],
                    &question[12..end + 5],
                    &record[..],
                    target,
                ]
                .concat(),
            );
        }
        ScriptedReply::Referral => {
            let header = [0x81, 0, 0, 1, 0, 0, 0, 1, 0, 0];
            let record = [0xc0, 12, 0, 2, 0, 1, 0, 0, 0, 60, 0, 2, 0xc0, 12];
            return Some([&question[..2], &header, &question[12..end + 5], &record].concat());
        }
        ScriptedReply::Nothing => return None,
    };
    let count = u8::try_from(addresses.len()).unwrap();
    let mut response = question[..2].to_vec();
    response.extend([0x81, 0x80 | code, 0, 1, 0, count, 0, 0, 0, 0]);
    response.extend(&question[12..end + 5]);
    for ip in addresses {
        let data = match ip {
            IpAddr::V4(ip) => ip.octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        let [high, low] = kind.to_be_bytes();
        response.extend([
            0xc0,
            12,
            high,
            low,
            0,
            1,
            0,
            0,
            0,
            60,
            0,
            u8::try_from(data.len()).unwrap(),
        ]);
        response.extend(data);
    }
    Some(response)
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

async fn resolve(resolver: &Resolver, family: IpFamily) -> Result<Vec<IpAddr>, Outcome> {
    let found = resolver
        .resolve("api.example.com", family, None, RESOLVE_TIMEOUT)
        .await;
    found.map_err(|failure| failure.outcome)
}

/// Code of a Down outcome.
fn down(found: Result<Vec<IpAddr>, Outcome>) -> ReasonCode {
    match found {
        Err(Outcome::Down(reason)) => reason.code,
        other => panic!("{other:?}"),
    }
}

/// Code of an inconclusive outcome.
fn inconclusive(found: Result<Vec<IpAddr>, Outcome>) -> ReasonCode {
    match found {
        Err(Outcome::Inconclusive(reason)) => reason.code,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn both_families_are_queried_and_ipv6_comes_first() {
    let both = vec![ip("192.0.2.1"), ip("2001:db8::1")];
    let resolver = name_server(move |_, _| ScriptedReply::Addresses(both.clone()));
    assert_eq!(
        resolve(&resolver, IpFamily::Any).await.unwrap(),
        [ip("2001:db8::1"), ip("192.0.2.1")]
    );
    assert_eq!(
        resolve(&resolver, IpFamily::V4).await.unwrap(),
        [ip("192.0.2.1")]
    );
    assert_eq!(
        resolve(&resolver, IpFamily::V6).await.unwrap(),
        [ip("2001:db8::1")]
    );
}

#[tokio::test]
async fn one_family_is_enough_even_when_the_other_is_not_answered() {
    let resolver = Resolver {
        resolution_delay: QUERY_TIMEOUT_SHORT,
        has_route: |_| true,
        ..name_server(|_, kind| match kind {
            A => ScriptedReply::Addresses(vec![ip("192.0.2.1")]),
            _ => ScriptedReply::Nothing,
        })
    };
    assert_eq!(
        resolve(&resolver, IpFamily::Any).await.unwrap(),
        [ip("192.0.2.1")]
    );
}

#[tokio::test]
async fn a_name_that_does_not_exist_is_the_targets_fault() {
    let resolver = name_server(|_, _| ScriptedReply::Code(3));
    assert_eq!(
        down(resolve(&resolver, IpFamily::Any).await),
        ReasonCode::DnsNxdomain
    );
}

#[tokio::test]
async fn a_name_without_an_address_is_the_targets_fault() {
    let resolver = name_server(|_, _| ScriptedReply::Addresses(Vec::new()));
    assert_eq!(
        down(resolve(&resolver, IpFamily::Any).await),
        ReasonCode::DnsFailure
    );
    let only_v4 = name_server(|_, _| ScriptedReply::Addresses(vec![ip("192.0.2.1")]));
    assert_eq!(
        down(resolve(&only_v4, IpFamily::V6).await),
        ReasonCode::DnsFailure
    );
}

#[tokio::test]
async fn servfail_for_one_domain_is_the_targets_fault() {
    for root in [0, 3, 5] {
        let resolver =
            name_server(move |_, kind| ScriptedReply::Code(if kind == NS { root } else { 2 }));
        assert_eq!(
            down(resolve(&resolver, IpFamily::Any).await),
            ReasonCode::DnsFailure
        );
    }
}

#[tokio::test]
async fn servfail_for_the_root_is_the_agents_fault_unless_a_container_has_stopped() {
    let resolver = name_server(|_, _| ScriptedReply::Code(2));
    let slow = silent_server(|_, kind| match kind {
        NS => ScriptedReply::Code(2),
        _ => ScriptedReply::Nothing,
    });
    for resolver in [&resolver, &slow] {
        assert_eq!(
            inconclusive(resolve(resolver, IpFamily::Any).await),
            ReasonCode::AgentResolver
        );
    }
    let container = resolver
        .resolve("db", IpFamily::Any, None, RESOLVE_TIMEOUT)
        .await;
    assert_eq!(
        down(container.map_err(|failure| failure.outcome)),
        ReasonCode::DnsFailure
    );
}

#[tokio::test]
async fn a_refused_or_referred_query_is_the_agents_fault() {
    for reply in [|| ScriptedReply::Code(5), || ScriptedReply::Referral] {
        let resolver = name_server(move |_, _| reply());
        assert_eq!(
            inconclusive(resolve(&resolver, IpFamily::Any).await),
            ReasonCode::AgentResolver
        );
    }
}

#[tokio::test]
async fn an_unresponsive_resolver_is_the_agents_fault() {
    let resolver = silent_server(|_, _| ScriptedReply::Nothing);
    assert_eq!(
        inconclusive(resolve(&resolver, IpFamily::Any).await),
        ReasonCode::AgentResolver
    );
    // This socket reserves the port and is never read.
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let closed = silent.local_addr().unwrap();
    assert_eq!(
        inconclusive(resolve(&resolver_of(closed, QUERY_TIMEOUT_SHORT), IpFamily::Any).await),
        ReasonCode::AgentResolver
    );
}

#[tokio::test]
async fn a_resolver_that_waits_for_the_targets_servers_is_alive() {
    let address = server(|name, kind| match (name, kind) {
        ("", NS) => ScriptedReply::Code(3),
        _ => ScriptedReply::Nothing,
    });
    let resolver = resolver_of(address, Duration::from_secs(2));
    assert_eq!(
        down(resolve(&resolver, IpFamily::Any).await),
        ReasonCode::DnsFailure
    );
}

#[tokio::test]
async fn the_check_timeout_applies_to_resolution() {
    let resolver = silent_server(|_, _| ScriptedReply::Nothing);
    let timeout = Duration::from_millis(100);
    let found = resolver
        .resolve("api.example.com", IpFamily::Any, None, timeout)
        .await;
    assert_eq!(
        inconclusive(found.map_err(|failure| failure.outcome)),
        ReasonCode::AgentResolver
    );
}

#[tokio::test(start_paused = true)]
async fn a_check_blames_the_silent_resolver_whatever_its_timeout() {
    // Never read.
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let directory = tempfile::tempdir().unwrap();
    let defaults = Source::default();
    let source = Source {
        late_answers: defaults.late_answers,
        next_server: defaults.next_server,
        ..source(
            directory.path(),
            "nameserver 127.0.0.1\n",
            port,
            defaults.query_timeout,
        )
    };
    let checker = Checker {
        resolver: Resolver::of(source, RESOLUTION_DELAY).into(),
        ..support::checker()
    };
    let spec = support::spec("http://api.example.com/", HttpDraft::default());
    for millis in [100, 1000, 3000, 5000, 10_000, 30_000] {
        let timeout = Duration::from_millis(millis);
        let started = clock::tokio_now();
        let checked = checker.check_once(&spec, timeout).await;
        let (code, text) = support::inconclusive(&checked);
        assert_eq!(code, ReasonCode::AgentResolver, "{timeout:?}");
        assert_eq!(
            text, "the agent's DNS resolver did not respond",
            "{timeout:?}"
        );
        let duration = clock::tokio_now() - started;
        assert!(
            duration < timeout - timeout / 20,
            "{duration:?} of {timeout:?}"
        );
    }
}

#[tokio::test]
async fn localhost_resolves_to_loopback_regardless_of_dns() {
    let resolver = name_server(|_, _| ScriptedReply::Addresses(vec![ip("192.0.2.1")]));
    for host in ["localhost", "app.localhost", "localhost."] {
        let found = resolver
            .resolve(host, IpFamily::Any, None, RESOLVE_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(found, [ip("127.0.0.1"), ip("::1")], "{host}");
    }
    let found = resolver
        .resolve("localhost", IpFamily::V6, None, RESOLVE_TIMEOUT)
        .await
        .unwrap();
    assert_eq!(found, [ip("::1")]);
}

#[tokio::test]
async fn many_names_are_resolved_concurrently() {
    // Few enough queries to fit in the server's socket buffer while its thread is not scheduled.
    let resolver = name_server(|_, _| ScriptedReply::Addresses(vec![ip("192.0.2.1")]));
    let lookups = (0..100).map(|n| {
        let (resolver, host) = (&resolver, format!("host-{n}.example.com"));
        async move {
            resolver
                .resolve(&host, IpFamily::V4, None, RESOLVE_TIMEOUT)
                .await
        }
    });
    for found in futures_util::future::join_all(lookups).await {
        assert_eq!(found.unwrap(), [ip("192.0.2.1")]);
    }
}

#[tokio::test]
async fn only_the_first_name_server_is_queried_while_it_responds() {
    let ([first, second], conf, port) = servers();
    let queries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&queries);
    serve(first, |_, _| ScriptedReply::Code(3));
    serve(second, move |_, _| {
        counted.fetch_add(1, Ordering::Relaxed);
        ScriptedReply::Addresses(vec![ip("192.0.2.2")])
    });
    let directory = tempfile::tempdir().unwrap();
    let source = Source {
        next_server: QUERY_TIMEOUT_LONG,
        ..source(directory.path(), &conf, port, QUERY_TIMEOUT_LONG)
    };
    let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
    let found = resolve(&resolver, IpFamily::Any).await;
    assert_eq!(down(found), ReasonCode::DnsNxdomain);
    assert_eq!(queries.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn the_next_name_server_is_queried_after_a_timeout_or_an_error() {
    for reply in [
        || ScriptedReply::Nothing,
        || ScriptedReply::Code(2),
        || ScriptedReply::Code(5),
        || ScriptedReply::Referral,
    ] {
        let ([first, second], conf, port) = servers();
        serve(first, move |_, _| reply());
        serve(second, |_, _| {
            ScriptedReply::Addresses(vec![ip("192.0.2.2")])
        });
        let directory = tempfile::tempdir().unwrap();
        let source = source(directory.path(), &conf, port, QUERY_TIMEOUT_LONG);
        let found = resolve(&Resolver::of(source, QUERY_TIMEOUT_SHORT), IpFamily::V4).await;
        assert_eq!(found.unwrap(), [ip("192.0.2.2")]);
    }
}

#[tokio::test]
async fn a_negative_answer_does_not_override_an_earlier_pending_server() {
    let ([first, second], conf, port) = servers();
    serve(first, |_, _| {
        std::thread::sleep(3 * QUERY_TIMEOUT_SHORT);
        ScriptedReply::Addresses(vec![ip("192.0.2.1")])
    });
    serve(second, |_, _| ScriptedReply::Code(3));
    let directory = tempfile::tempdir().unwrap();
    let source = source(directory.path(), &conf, port, QUERY_TIMEOUT_LONG);
    let found = resolve(&Resolver::of(source, QUERY_TIMEOUT_SHORT), IpFamily::V4).await;
    assert_eq!(found.unwrap(), [ip("192.0.2.1")]);
}

#[tokio::test]
async fn the_search_list_counts_only_where_the_name_is_missing_in_both_families() {
    // A corporate search domain with a wildcard record.
    let script = |name: &str, kind: u16| match (name, kind) {
        ("apiexamplecom", A) => ScriptedReply::Addresses(vec![ip("192.0.2.1")]),
        ("apiexamplecom", _) => ScriptedReply::Code(3),
        (name, _) if name.ends_with("corptest") => {
            ScriptedReply::Addresses(vec![ip("198.51.100.9"), ip("2001:db8::9")])
        }
        _ => ScriptedReply::Code(3),
    };
    let ([socket], conf, port) = servers();
    serve(socket, script);
    let directory = tempfile::tempdir().unwrap();
    let conf = format!("{conf}search corp.test\n");
    let resolver = Resolver::of(
        source(directory.path(), &conf, port, QUERY_TIMEOUT_LONG),
        QUERY_TIMEOUT_LONG,
    );
    let found = resolve(&resolver, IpFamily::Any).await;
    assert_eq!(found.unwrap(), [ip("192.0.2.1")]);
    for host in ["intranet", "wiki.team"] {
        let found = resolver
            .resolve(host, IpFamily::V4, None, RESOLVE_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(found, [ip("198.51.100.9")], "{host}");
    }
    let absolute = resolver
        .resolve("wiki.team.", IpFamily::V4, None, RESOLVE_TIMEOUT)
        .await;
    assert_eq!(
        down(absolute.map_err(|failure| failure.outcome)),
        ReasonCode::DnsNxdomain
    );
}

#[tokio::test]
async fn changed_files_are_reloaded() {
    let ([first, second], conf, port) = servers();
    serve(first, |_, _| {
        ScriptedReply::Addresses(vec![ip("192.0.2.1")])
    });
    serve(second, |_, _| {
        ScriptedReply::Addresses(vec![ip("192.0.2.2")])
    });
    let directory = tempfile::tempdir().unwrap();
    let source = source(directory.path(), &conf, port, QUERY_TIMEOUT_LONG);
    let (resolv_conf, hosts) = (source.resolv_conf.clone(), source.hosts.clone());
    let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
    let found = async || resolve(&resolver, IpFamily::V4).await.unwrap();
    assert_eq!(found().await, [ip("192.0.2.1")]);
    fs::write(resolv_conf, "nameserver 127.0.0.2\n").unwrap();
    assert_eq!(found().await, [ip("192.0.2.2")]);
    fs::write(&hosts, "192.0.2.3 api.example.com\n").unwrap();
    assert_eq!(found().await, [ip("192.0.2.3")]);
    fs::remove_file(hosts).unwrap();
    assert_eq!(found().await, [ip("192.0.2.2")]);
}

#[tokio::test]
async fn localhost_has_both_families_even_if_the_hosts_file_lists_one() {
    let directory = tempfile::tempdir().unwrap();
    let source = source(directory.path(), "", 0, QUERY_TIMEOUT_LONG);
    fs::write(
        &source.hosts,
        "127.0.0.1 localhost\n127.0.0.5 own.localhost\n",
    )
    .unwrap();
    let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
    let found = async |host| {
        resolver
            .resolve(host, IpFamily::Any, None, RESOLVE_TIMEOUT)
            .await
    };
    let both = [ip("127.0.0.1"), ip("::1")];
    assert_eq!(found("localhost").await.unwrap(), both);
    assert_eq!(found("own.localhost").await.unwrap(), [ip("127.0.0.5")]);
    let failure = found("api.example.com").await.unwrap_err();
    assert_eq!(
        inconclusive(Err(failure.outcome)),
        ReasonCode::AgentResolver
    );
}

#[tokio::test]
async fn the_hosts_file_tolerates_other_encodings_case_and_trailing_dots() {
    let directory = tempfile::tempdir().unwrap();
    let source = source(directory.path(), "", 0, QUERY_TIMEOUT_LONG);
    let hosts = b"\xef\xbb\xbf::2 nas.lan db_1 b\xc3\xbcro\r\n# B\xfcro\r\n\
        127.0.0.2\tNAS.lan. b\xfcro DB_1 xn--bro-hoa # old\r\n";
    fs::write(&source.hosts, hosts).unwrap();
    let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
    let found = |host| resolver.resolve(host, IpFamily::Any, None, RESOLVE_TIMEOUT);
    for host in ["nas.lan", "Nas.lan.", "db_1", "xn--bro-hoa"] {
        assert_eq!(
            found(host).await,
            Ok(vec![ip("127.0.0.2"), ip("::2")]),
            "{host}"
        );
    }
    assert!(found("old").await.is_err());
}

#[tokio::test]
async fn a_link_local_name_server_keeps_its_zone() {
    for (zone, scope_id) in [("lo", 1), ("7", 7), ("no-such.0", 0)] {
        let directory = tempfile::tempdir().unwrap();
        let conf = format!("; nameserver ::1\nnameserver fe80::1%{zone} # router\n");
        let source = source(directory.path(), &conf, 53, QUERY_TIMEOUT_LONG);
        let server = Resolver::of(source, QUERY_TIMEOUT_LONG)
            .server(IpFamily::Any)
            .await;
        assert_eq!(
            server,
            Ok(format!("[fe80::1%{scope_id}]:53").parse().unwrap())
        );
    }
}

const TARGET: &str = "192.0.2.1";
const WILDCARD: &str = "198.51.100.9";

fn address(text: &str) -> ScriptedReply {
    ScriptedReply::Addresses(vec![ip(text)])
}

/// Resolves `host` with the search list `one.test two.test`.
async fn search(
    host: &str,
    ndots: u8,
    script: impl Fn(&str) -> ScriptedReply + Send + 'static,
) -> Result<Vec<IpAddr>, Failure> {
    let ([socket], conf, port) = servers();
    serve(socket, move |name, _| script(name));
    let directory = tempfile::tempdir().unwrap();
    let conf = format!("{conf}search one.test two.test\noptions ndots:{ndots}\n");
    // A query outlasts the check, so only the fallback gets past an unresponsive domain.
    let resolver = Resolver::of(
        source(directory.path(), &conf, port, 2 * RESOLVE_TIMEOUT),
        QUERY_TIMEOUT_LONG,
    );
    resolver
        .resolve(host, IpFamily::Any, None, RESOLVE_TIMEOUT)
        .await
}

fn text(failure: &Failure) -> &str {
    &failure.outcome.reason().unwrap().text
}

#[tokio::test]
async fn a_failing_search_domain_does_not_end_the_search() {
    let failures: [fn() -> ScriptedReply; 3] = [
        || ScriptedReply::Addresses(Vec::new()),
        || ScriptedReply::Code(2),
        || ScriptedReply::Code(5),
    ];
    for fail in failures {
        for (host, name) in [("api.example", "apiexample"), ("api", "apitwotest")] {
            let script = move |queried: &str| match queried == name {
                true => address(TARGET),
                false => fail(),
            };
            assert_eq!(
                search(host, 5, script).await.unwrap(),
                [ip(TARGET)],
                "{host}"
            );
        }
    }
}

#[tokio::test]
async fn an_unresponsive_search_domain_leaves_time_for_the_literal_name() {
    let script = |name: &str| match name {
        "apiexample" => address(TARGET),
        _ => ScriptedReply::Nothing,
    };
    assert_eq!(
        search("api.example", 5, script).await.unwrap(),
        [ip(TARGET)]
    );
}

#[tokio::test]
async fn the_literal_name_is_next_after_a_refusal_but_not_after_servfail() {
    for (code, expected) in [(5, TARGET), (4, TARGET), (2, WILDCARD)] {
        let script = move |name: &str| match name {
            "apiexample" => address(TARGET),
            "apiexampletwotest" => address(WILDCARD),
            _ => ScriptedReply::Code(code),
        };
        assert_eq!(
            search("api.example", 5, script).await.unwrap(),
            [ip(expected)]
        );
    }
}

#[tokio::test]
async fn a_dotted_name_that_is_queried_first_ends_the_search_if_it_exists() {
    let exists = |name: &str| match name {
        "apiexample" => ScriptedReply::Addresses(Vec::new()),
        _ => address(WILDCARD),
    };
    let failure = search("api.example", 1, exists).await.unwrap_err();
    assert_eq!(text(&failure), "api.example has no address");
    for code in [3, 5] {
        let script = move |name: &str| match name {
            "dbprodonetest" => address(TARGET),
            _ => ScriptedReply::Code(code),
        };
        assert_eq!(search("db.prod", 1, script).await.unwrap(), [ip(TARGET)]);
    }
}

#[tokio::test]
async fn a_wildcard_search_domain_does_not_hide_failing_name_servers() {
    let script = |name: &str| match name {
        "apiexample" | "api" => ScriptedReply::Code(2),
        _ => address(WILDCARD),
    };
    let failure = search("api.example", 1, script).await.unwrap_err();
    assert_eq!(down(Err(failure.outcome)), ReasonCode::DnsFailure);
    assert_eq!(search("api", 0, script).await.unwrap(), [ip(WILDCARD)]);

    let silent = server(|name, _| match name {
        "apiexamplecom" => ScriptedReply::Nothing,
        _ => address(WILDCARD),
    });
    let directory = tempfile::tempdir().unwrap();
    let conf = "nameserver 127.0.0.1\nsearch wild.test\n";
    let source = source(directory.path(), conf, silent.port(), QUERY_TIMEOUT_SHORT);
    let resolver = Resolver::of(source, QUERY_TIMEOUT_SHORT);
    assert!(resolve(&resolver, IpFamily::V4).await.is_err());
}

#[tokio::test]
async fn a_failed_search_reports_the_name_that_was_meant() {
    let script = |name: &str| match name {
        "apiexample" | "api" | "apionetest" => ScriptedReply::Code(3),
        "apiexampleonetest" => ScriptedReply::Addresses(Vec::new()),
        _ => ScriptedReply::Code(2),
    };
    let dotted = search("api.example", 5, script).await.unwrap_err();
    assert_eq!(text(&dotted), "api.example does not exist");
    assert!(dotted.hint.contains("domain two.test failed"), "{dotted:?}");
    let short = search("api", 5, script).await.unwrap_err();
    assert_eq!(
        text(&short),
        "api.two.test cannot be resolved: the DNS resolver returned SERVFAIL"
    );
}

#[tokio::test]
async fn the_target_of_a_dangling_cname_is_named() {
    let script = |name: &str| match name {
        "apiexample" => ScriptedReply::Alias(b"\x04gone\x04test\0"),
        _ => ScriptedReply::Code(3),
    };
    let failure = search("api.example", 1, script).await.unwrap_err();
    assert_eq!(
        text(&failure),
        "api.example is a CNAME to gone.test, which does not exist"
    );
}

#[tokio::test]
async fn a_public_lookup_does_not_reveal_whether_an_internal_name_exists() {
    let mut failures = Vec::new();
    let responses: [fn() -> ScriptedReply; 5] = [
        || ScriptedReply::Addresses(vec![ip("10.0.0.7")]),
        || ScriptedReply::Addresses(vec![ip("64:ff9b::10.0.0.7")]),
        || ScriptedReply::Addresses(Vec::new()),
        || ScriptedReply::Code(2),
        || ScriptedReply::Code(3),
    ];
    for response in responses {
        let resolver = name_server(move |_, kind| match kind {
            NS => ScriptedReply::Code(0),
            _ => response(),
        });
        let found = resolver.resolve_public("db.example.com", IpFamily::Any, RESOLVE_TIMEOUT);
        failures.push(found.await.unwrap_err());
    }
    failures.dedup();
    let [failure] = &failures[..] else {
        panic!("{failures:?}");
    };
    let Outcome::Down(reason) = &failure.outcome else {
        panic!("{failure:?}");
    };
    assert_eq!(
        reason.text,
        "db.example.com does not resolve to a public address"
    );
}

#[tokio::test]
async fn a_public_lookup_ignores_the_hosts_file_the_search_list_and_private_addresses() {
    let address = server(|name, _| match name {
        "apiprodcorpexample" => ScriptedReply::Addresses(vec![ip("1.1.1.1")]),
        "mixedexample" => ScriptedReply::Addresses(vec![ip("10.0.0.7"), ip("1.1.1.1")]),
        _ => ScriptedReply::Code(3),
    });
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("hosts"), "1.1.1.1 listed.example\n").unwrap();
    let conf = "nameserver 127.0.0.1\nsearch corp.example\n";
    let source = source(directory.path(), conf, address.port(), QUERY_TIMEOUT_LONG);
    let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
    for host in ["api.prod", "listed.example"] {
        let found = resolver
            .resolve(host, IpFamily::V4, None, RESOLVE_TIMEOUT)
            .await;
        assert_eq!(found, Ok(vec![ip("1.1.1.1")]), "{host}");
        let found = resolver
            .resolve_public(host, IpFamily::V4, RESOLVE_TIMEOUT)
            .await;
        assert!(found.is_err(), "{host}");
    }
    let found = resolver.resolve_public("mixed.example", IpFamily::V4, RESOLVE_TIMEOUT);
    assert_eq!(found.await, Ok(vec![ip("1.1.1.1")]));
}
