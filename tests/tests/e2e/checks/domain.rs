//! Domain checks against a loopback RDAP server.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::Value;
use vigilmon_common::time::Time;
use vigilmon_tests::rdap::{RdapServer, Record};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use super::{Case, add_monitor, assert_cases, check};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

const EXPIRING: &str = "monitor.domain_expiring";

fn registered<'a>(expires: &'a str, status: &'a str) -> Record<'a> {
    Record::Registered {
        expires: Some(expires),
        status,
    }
}

/// Looks up a domain in every region. On a busy machine, the monitor's own timeout of one second
/// could fail a lookup for ten minutes.
fn fill_caches(fixture: &Fixture, flags: &[&str]) {
    let command = [&["monitor", "check", "-o", "json"], flags].concat();
    wait::until_true_slow("the domain is up in every region", WAIT_TIMEOUT, || {
        let rows: Vec<Value> =
            serde_json::from_str(&fixture.cli.run(&command).out).unwrap_or_default();
        rows.iter().filter(|row| row["outcome"] == "up").count() == REGIONS.len()
    });
}

#[test]
fn domains_are_evaluated_cached_and_warned_about_once() {
    let now = Time::EPOCH + SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let soon = (now + Duration::from_hours(10 * 24 + 12)).floor(Duration::from_secs(1));
    let soon = soon.to_rfc3339();
    let no_date = Record::Registered {
        expires: None,
        status: "active",
    };
    let server = RdapServer::start(&[
        ("soon.example", registered(&soon, "active")),
        (
            "xn--bcher-kva.example",
            registered("2199-01-01T00:00:00Z", "active"),
        ),
        (
            "expired.example",
            registered("2020-03-01T00:00:00Z", "active"),
        ),
        (
            "held.example",
            registered("2199-01-01T00:00:00Z", "client hold"),
        ),
        ("private.example", no_date),
        (
            "extended.example",
            registered("2199-01-01T00:00:00Z", "auto renew period"),
        ),
        ("stalled.example", Record::Stalled),
    ]);
    let url = server.url();
    // A rate limit pauses all requests to its server.
    let limiting = RdapServer::start(&[("limited.example", Record::RateLimited)]);
    let limited = ["--domain", "limited.example", "--rdap-url", &limiting.url()];
    let flags = |name, timeout| ["--domain", name, "--rdap-url", &url, "--timeout", timeout];
    let of = |name| flags(name, "10s");
    let with_minimum = |minimum| [&of("soon.example")[..], &["--min-validity", minimum]].concat();
    let mut fixture = Fixture::with_email();
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&of("Bücher.example")).containing("2199-01-01T00:00:00.000Z"),
            Case::down(&of("expired.example"), "domain_expired").containing("on 2020-03-01"),
            Case::down(&of("held.example"), "domain_expired").containing("client hold"),
            Case::up(&with_minimum("7d")),
            Case::down(&with_minimum("720h"), "domain_min_validity").containing("valid for 30d"),
            Case::down(&of("api.soon.example"), "domain_not_found").containing("subdomain"),
            Case::inconclusive(&of("private.example"), "domain_unknown"),
            Case::inconclusive(&limited, "domain_unknown").containing("Too Many"),
            Case::inconclusive(&flags("stalled.example", "1s"), "domain_unknown")
                .containing("timeout"),
        ],
    );

    let again = Case::down(&of("expired.example"), "domain_expired");
    assert_cases(
        &fixture.cli,
        &[again
            .containing("was cached at")
            .containing("queried next at")],
    );
    let extended = check(&fixture.cli, &of("extended.example"));
    assert_eq!(extended["outcome"], "degraded", "{extended}");

    fill_caches(&fixture, &of("soon.example"));
    add_monitor(
        &fixture,
        "soon",
        &["--domain", "soon.example", "--rdap-url", &url],
    );
    let warning = fixture.wait_for(EXPIRING, "soon").body["data"]["warning"].clone();
    assert_eq!(warning["threshold_days"], 14.0);
    assert_eq!(warning["expires_at"], soon.as_str());
    assert_eq!(warning["reason"]["code"], "domain_expiring");
    fixture.wait_for_mail("DOMAIN EXPIRES IN 10 DAYS: ", "soon.example");
    let shown = fixture.monitor("soon");
    assert_eq!(shown["domain_expiry"]["expires_at"], soon.as_str());
    assert!(shown["certificate"].is_null(), "{shown}");
    let text = fixture.cli.ok(&["monitor", "show", "soon"]);
    assert!(text.contains("10 days left"), "{text}");
    let lookups = server.lookups("soon.example");
    fixture.wait_for_checks(2);
    assert_cases(
        &fixture.cli,
        &[Case::up(&of("soon.example")).containing("was cached at")],
    );
    assert_eq!(server.lookups("soon.example"), lookups);

    fixture.restart();
    fill_caches(&fixture, &of("soon.example"));
    fixture.wait_for_status("soon", "up");
    fixture.wait_for_checks(2);
    assert_eq!(fixture.webhook_events("soon"), [EXPIRING]);

    let add = ["monitor", "add", "extended", "--every", "10s"];
    fixture
        .cli
        .ok(&[&add[..], &of("extended.example")].concat());
    fixture.wait_for_mail("DOMAIN MAY BE UNPAID: ", "extended.example");
}
