//! The heartbeat guarantees: deadlines, notifications, accepted requests and latency.

use std::time::{Duration, Instant};

use http::Method;
use vigilmon_tests::background::{self, send};
use vigilmon_tests::command_line::ok;
use vigilmon_tests::ping_load::PingLoad;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use super::{HeartbeatFixture, ping, pings, time, wait_elapsed};
use crate::fixture::{ALERT_WITHIN, Fixture, WAIT_TIMEOUT};

/// The request timeout of the clients in the tutorials.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

#[test]
fn a_missed_heartbeat_notifies_once_after_its_interval_and_not_before() {
    let fixture = HeartbeatFixture::start();
    let every = Duration::from_secs(6);
    let url = fixture.add("sync_inventory", &["--every", "6s", "--grace", "0s"]);
    assert_eq!(fixture.show("sync_inventory")["status"], "new");
    let mut before = Instant::now();
    // The whole loop takes longer than the interval.
    for round in 0..8 {
        before = Instant::now();
        ping(&url);
        wait_elapsed(before, every / 6);
        let events = fixture.webhook_events("sync_inventory");
        assert_eq!(
            events,
            [""; 0],
            "no incident after {} timely pings",
            round + 1
        );
    }
    let opened = fixture.wait_for("incident.opened", "sync_inventory");
    let silent = opened.at.duration_since(before);
    assert!(silent >= every, "{silent:?}");
    assert!(silent <= every + ALERT_WITHIN, "{silent:?}");
    // Longer than another interval.
    wait_elapsed(opened.at, every + every / 2);
    assert_eq!(
        fixture.webhook_events("sync_inventory"),
        ["incident.opened"]
    );
    assert_eq!(fixture.show("sync_inventory")["status"], "down");

    ping(&url);
    fixture.wait_for("incident.resolved", "sync_inventory");
}

#[test]
fn an_interval_has_a_default_grace_period_and_alerts_after_one_missed_run() {
    let fixture = HeartbeatFixture::start();
    for (name, flags, due, deadline) in [
        ("daily", &["--every", "25h"][..], 90_000, 90_600),
        ("hourly", &["--every", "1h"][..], 3600, 3960),
        ("often", &["--every", "5m"][..], 300, 360),
        ("fast", &["--every", "60s"][..], 60, 90),
        ("strict", &["--every", "5m", "--grace", "0s"][..], 300, 300),
        ("lax", &["--every", "5m", "--grace", "90s"][..], 300, 390),
    ] {
        let url = fixture.add(name, flags);
        ping(&url);
        let shown = fixture.show(name);
        let last = time(&shown, "last_ping_at");
        assert_eq!(
            time(&shown, "next_expected_at").since(last).as_secs(),
            due,
            "{name}"
        );
        let allowed = time(&shown, "deadline_at").since(last);
        assert_eq!(allowed.as_secs(), deadline, "{name}");
        assert_eq!(shown["status"], "up");
    }
}

#[test]
fn no_grace_period_survives_exports_and_edits_but_not_a_change_to_cron() {
    let fixture = HeartbeatFixture::start();
    let (cli, editor) = (&fixture.cli, Visitor::operator(&fixture.up));
    let grace = |name| fixture.show(name)["grace_seconds"].clone();
    let edit_in_form = |changes: &[(&str, &str)]| {
        let path = "/heartbeats/form/edit";
        let saved = editor.submit_form(path, &editor.get(path), changes);
        saved.assert_saved();
    };
    for name in ["cli", "form"] {
        fixture.add(name, &["--every", "1h", "--grace", "0s"]);
    }
    ok(cli, "heartbeat edit cli --every 2h");
    edit_in_form(&[("every", "2h")]);
    assert_eq!(ok(cli, "export").matches("grace: 0s").count(), 2);

    ok(cli, "heartbeat edit cli --cron @daily");
    edit_in_form(&[("kind", "cron"), ("cron", "@daily")]);
    assert_eq!([grace("cli"), grace("form")], [600, 600]);
}

#[test]
fn a_missed_ping_alert_shows_the_interval_and_the_age_of_the_last_ping() {
    let fixture = Fixture::with_email();
    let cli = &fixture.cli;
    let url = ok(cli, "heartbeat add nightly_cleanup --every 3s --grace 0s");
    ping(url.trim());
    let mail = fixture.wait_for_mail("MISSED: ", "nightly_cleanup");
    assert_eq!(mail.subject, "MISSED: nightly_cleanup heartbeat");
    let text = mail.text.unwrap();
    let line = |prefix: &str| {
        let found = text.lines().find_map(|line| line.strip_prefix(prefix));
        found.unwrap_or_else(|| panic!("{prefix}: {text}"))
    };
    assert_eq!(line("Expected: "), "every 3s");
    let age = line("Last ping: ").rsplit_once(" UTC, ").unwrap().1;
    let age = age.strip_suffix("s ago").unwrap().parse::<u64>().unwrap();
    assert!((3..=3 + ALERT_WITHIN.as_secs()).contains(&age), "{text}");
    let html = mail.html.unwrap();
    assert!(
        html.contains("every 3s") && html.contains("s ago"),
        "{html}"
    );
}

#[test]
fn get_head_post_and_put_count_with_any_body_and_content_type_at_every_url() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let bodies: [(&str, &[u8]); 5] = [
        ("text/plain; charset=utf-8", b"3 rows deleted"),
        ("application/json", b"{\"rows\": 3"),
        ("application/x-www-form-urlencoded", b"rows=3"),
        ("image/png", &[0x89, 0x50, 0x00, 0xff]),
        ("nonsense", b""),
    ];
    let mut sent = 0;
    for path in ["/ping/", "/api/heartbeat/", "/api/heartbeats/"] {
        let url = url.replace("/ping/", path);
        for end in ["", "/", "/start", "/0", "/log"] {
            let url = format!("{url}{end}");
            for method in [Method::GET, Method::HEAD, Method::POST, Method::PUT] {
                let response = background::request(method.clone(), &url, &[]).unwrap();
                let body = if method == Method::HEAD { "" } else { "OK" };
                assert_eq!(
                    (response.status, &*response.body),
                    (200, body),
                    "{method} {url}"
                );
                assert_eq!(response.headers["cache-control"], "no-store");
                sent += 1;
            }
        }
        for (kind, body) in bodies {
            let response = send(Method::POST, &url, kind, body).unwrap();
            assert_eq!((response.status, &*response.body), (200, "OK"), "{kind}");
            sent += 1;
        }
    }
    let shown = fixture.show("job");
    assert_eq!(shown["pings"], sent);
    assert_eq!(shown["status"], "up");
    assert_eq!(pings(&shown)[0]["method"], "POST");
    let rows = fixture.cli.rows(&["heartbeat", "pings", "job"]);
    for (signal, times) in [("success", 39), ("start", 12), ("exit 0", 12), ("log", 12)] {
        let count = rows.iter().filter(|row| row["signal"] == signal).count();
        assert_eq!(count, times, "{signal}");
    }
    // Far above the stored body size, but below the request size limit.
    let big = vec![b'x'; 3 << 20];
    let response = send(Method::POST, &url, "text/plain", &big).unwrap();
    assert_eq!((response.status, &*response.body), (200, "OK"));
    assert_eq!(fixture.show("job")["pings"], sent + 1);
}

#[test]
fn ping_latency_under_load_stays_far_below_client_timeouts() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("busy", &["--every", "1h"]);
    let ping_load = PingLoad::start(&vec![url; 64], Duration::ZERO);
    let min_pings = 1_000;
    wait::until_true(
        "a thousand pings are acknowledged",
        WAIT_TIMEOUT * 2,
        || ping_load.answered() >= min_pings,
    );
    let paused = ping_load.pause();
    let seen = ping_load.seen();
    drop(paused);
    drop(ping_load);
    for job in &seen {
        assert_eq!(job.sent, job.answered.len() as u64, "{:?}", job.refused);
        assert!(job.slowest < CLIENT_TIMEOUT, "{:?}", job.slowest);
    }
    assert_eq!(fixture.show("busy")["status"], "up");
}
