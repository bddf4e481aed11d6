//! The verdict of a lookup for each combination of faulty name servers, search list and name.
//!
//! The rows run concurrently with the production timing, because they depend on how the timeouts
//! relate to the fixed retransmission schedule.

use super::*;
use faulty_server::Fault::{self, *};

mod faulty_server;

/// The time that a check with the default timeout gives its lookup, in milliseconds.
const DEFAULT: u64 = 9000;
const THREE_DOMAINS: &str = "office.test corp.test lan.test";
const SHOP: &str = "shop.example.org";
const HEALTHY: &[Fault] = &[];
/// A server that knows no private names.
const PUBLIC: &[Fault] = &[Returns(NXDOMAIN, "test")];
const NXDOMAIN: u8 = 3;
const REFUSED: u8 = 5;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Verdict {
    Up,
    Missing,
    Down,
    Inconclusive,
}
use Verdict::*;

/// The faults of each server, the search list, the name, the time limit and the verdict.
type Row = (
    &'static [&'static [Fault]],
    &'static str,
    &'static str,
    u64,
    Verdict,
);

#[rustfmt::skip]
const ROWS: &[Row] = &[
    (&[HEALTHY], THREE_DOMAINS, "nas", DEFAULT, Up),
    (&[HEALTHY], THREE_DOMAINS, "gone", DEFAULT, Missing),
    // The first server is dead.
    (&[&[Stopped], HEALTHY], THREE_DOMAINS, SHOP, DEFAULT, Up),
    (&[&[Stopped], HEALTHY], THREE_DOMAINS, "nas", DEFAULT, Up),
    (&[&[Stopped], HEALTHY], THREE_DOMAINS, "nas", 2700, Up),
    (&[&[Stopped], HEALTHY], THREE_DOMAINS, "api.prod", DEFAULT, Up),
    (&[&[Stopped], HEALTHY], THREE_DOMAINS, "gone", DEFAULT, Missing),
    (&[&[Ignores("")], HEALTHY], THREE_DOMAINS, "nas", DEFAULT, Up),
    (&[&[Ignores("")], HEALTHY], THREE_DOMAINS, "nas", 4500, Up),
    (&[&[Ignores("")], HEALTHY], THREE_DOMAINS, "api.prod", DEFAULT, Up),
    (&[&[Ignores("")], HEALTHY], THREE_DOMAINS, "gone.example.org", DEFAULT, Missing),
    (&[&[Ignores("")], HEALTHY], "a b c d e f lan.test", "nas", DEFAULT, Up),
    // Late answers.
    (&[&[Delays(4100, "")]], THREE_DOMAINS, "nas", 27_000, Up),
    (&[&[Delays(3000, SHOP)]], "", SHOP, DEFAULT, Up),
    (&[&[Delays(5000, "")]], "", SHOP, DEFAULT, Up),
    (&[&[Delays(8000, SHOP)]], "", SHOP, 27_000, Up),
    (&[&[Delays(5000, "lan.test")]], "lan.test", "nas", DEFAULT, Up),
    (&[&[Delays(5000, "corp.test")]], "corp.test", "api.prod", DEFAULT, Up),
    (&[&[Delays(5000, "prod")]], "corp.test", "api.prod", DEFAULT, Up),
    (&[&[Delays(5000, "")]], "lan.test a b", "nas", DEFAULT, Up),
    (&[&[Ignores("office.test"), Delays(4200, "lan.test")]], THREE_DOMAINS, "nas", 27_000, Up),
    (&[&[Delays(5000, SHOP)], &[Returns(REFUSED, "")]], "", SHOP, DEFAULT, Up),
    // Only the first server knows the name.
    (&[&[Delays(1400, "")], PUBLIC], "lan.test", "nas", DEFAULT, Up),
    (&[&[Delays(1400, "")], PUBLIC], THREE_DOMAINS, "nas", DEFAULT, Up),
    (&[&[StartsAfter(2000)], PUBLIC], THREE_DOMAINS, "nas", DEFAULT, Up),
    (&[&[Ignores("office.test")], PUBLIC], THREE_DOMAINS, "nas", DEFAULT, Up),
    // Lost queries.
    (&[&[Ignores("office.test")]], "office.test lan.test", "nas", DEFAULT, Up),
    (&[&[IgnoresAaaa]], "corp.test", "api.prod", DEFAULT, Up),
    (&[&[LosesPackets(2)]], "", SHOP, 1800, Up),
    // Unusual responses.
    (&[&[FailsOnce]], "", SHOP, DEFAULT, Up),
    (&[&[ExceedsSizeLimit]], "", SHOP, DEFAULT, Up),
    (&[&[Truncates]], "", SHOP, DEFAULT, Up),
    (&[HEALTHY], "", "alias.example.org", DEFAULT, Up),
    (&[HEALTHY], "", "loop.example.org", DEFAULT, Down),
    (&[&[SendsOtherId]], "", SHOP, DEFAULT, Up),
    (&[&[SendsOtherQuestion]], "", SHOP, DEFAULT, Up),
    (&[&[SendsGarbage], HEALTHY], "", SHOP, DEFAULT, Up),
    // These domains are never queried.
    (&[&[Ignores("")]], "", "shop.invalid.", DEFAULT, Missing),
    (&[&[Ignores("")]], "", "shop.ONION.", DEFAULT, Missing),
    // The root query decides who is at fault.
    (&[&[Ignores("example.org")]], "", SHOP, DEFAULT, Down),
    (&[&[Stopped], &[Ignores("example.org")]], "", SHOP, DEFAULT, Down),
    (&[&[Stopped], &[Stopped]], THREE_DOMAINS, "nas", DEFAULT, Inconclusive),
    (&[&[Ignores("")], &[Ignores("")]], THREE_DOMAINS, SHOP, DEFAULT, Inconclusive),
    (&[&[SendsGarbage], &[SendsGarbage]], THREE_DOMAINS, SHOP, DEFAULT, Inconclusive),
    // Refusals.
    (&[&[Returns(REFUSED, "gone")]], THREE_DOMAINS, "gone", DEFAULT, Missing),
    (&[&[Returns(REFUSED, "gone")]], "", "gone", DEFAULT, Inconclusive),
    (&[&[Returns(REFUSED, "gone"), Returns(REFUSED, "corp.test")]], THREE_DOMAINS, "gone", DEFAULT, Inconclusive),
    (&[&[Returns(REFUSED, "prod")]], THREE_DOMAINS, "gone.prod", DEFAULT, Inconclusive),
];

/// Starts the servers, and returns a source with the production timing that lists them.
fn source_with(directory: &Path, servers: &[&'static [Fault]], search: &str) -> Source {
    let (conf, port) = faulty_server::start(servers);
    let resolv_conf = directory.join("resolv.conf");
    // The root domain keeps the machine's own domain out of an empty search list.
    fs::write(&resolv_conf, format!("{conf}search {search} .\n")).unwrap();
    Source {
        resolv_conf,
        hosts: directory.join("hosts"),
        port,
        ..Source::default()
    }
}

async fn verdict(source: Source, host: &str, time_limit: Duration) -> Verdict {
    let resolver = Resolver {
        has_route: |_| true,
        ..Resolver::of(source, RESOLUTION_DELAY)
    };
    let found = resolver
        .resolve(host, IpFamily::Any, None, time_limit)
        .await;
    match found.map_err(|failure| failure.outcome) {
        Ok(found) if found == [ip(TARGET)] => Up,
        Err(Outcome::Down(it)) if it.code == ReasonCode::DnsNxdomain => Missing,
        Err(Outcome::Down(it)) if it.code == ReasonCode::DnsFailure => Down,
        Err(Outcome::Inconclusive(it)) if it.code == ReasonCode::AgentResolver => Inconclusive,
        other => panic!("{host}: {other:?}"),
    }
}

#[tokio::test]
async fn each_scenario_has_its_verdict() {
    let run = async |row @ &(servers, search, host, millis, expected): &Row| {
        let directory = tempfile::tempdir().unwrap();
        let source = source_with(directory.path(), servers, search);
        // No lookup starts until the servers of all rows are running.
        tokio::task::yield_now().await;
        let actual = verdict(source, host, Duration::from_millis(millis)).await;
        (actual != expected).then(|| format!("{actual:?} for {row:?}\n"))
    };
    let wrong = futures_util::future::join_all(ROWS.iter().map(run)).await;
    let wrong: String = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{wrong}");
}

#[tokio::test]
async fn a_closed_port_starts_the_next_server_without_a_delay() {
    const NEVER: Duration = Duration::from_hours(24);
    let directory = tempfile::tempdir().unwrap();
    let source = Source {
        next_server: NEVER,
        query_timeout: NEVER,
        ..source_with(directory.path(), &[&[Stopped], HEALTHY], "")
    };
    let found = tokio::time::timeout(support::TEST_TIMEOUT, verdict(source, SHOP, NEVER));
    assert_eq!(found.await, Ok(Up));
}
