//! Ping URLs: rotation, slugs, POST-only and paused heartbeats, and the ping history.

use std::assert_matches;

use http::{HeaderMap, Method};
use vigilmon_tests::background::{self, request, send};
use vigilmon_tests::up::Options;

use super::{HeartbeatFixture, http_get, ping, pings, signals};

#[test]
fn a_rotation_keeps_the_old_url_temporarily_or_revokes_it() {
    let fixture = HeartbeatFixture::start();
    let first = fixture.add("job", &["--every", "1h"]);
    let second = fixture.cli.ok(&["heartbeat", "rotate", "job"]);
    let second = second.trim();
    assert_ne!(first, second);
    ping(&first);
    ping(second);
    let rejected = fixture.cli.run(&["heartbeat", "rotate", "job"]);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert!(
        rejected.err.contains("is still valid until"),
        "{rejected:#?}"
    );
    assert!(rejected.err.contains("--overlap 0s"), "{rejected:#?}");
    ping(&first);
    let rotate = ["heartbeat", "rotate", "job", "--overlap", "0s"];
    let third = fixture.cli.ok(&rotate);
    let third = third.trim();
    ping(third);
    for former in [&*first, second] {
        let response = http_get(former);
        assert_eq!((response.status, response.body.trim()), (404, "not found"));
    }
    assert_eq!(fixture.show("job")["pings"], 4);
}

#[test]
fn an_unknown_token_returns_404_and_is_not_echoed() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let token = url.rsplit('/').next().unwrap();
    assert!((22..=43).contains(&token.len()), "{token}");
    let unknown_token = "canary5f1cAAAAAAAAAAAAAAAAAA";
    let response = http_get(&fixture.up.url(&format!("/ping/{unknown_token}")));
    assert_eq!(response.status, 404);
    assert!(!response.body.contains(unknown_token), "{}", response.body);
    for suffix in ["/done", "/256", "/-1"] {
        let response = http_get(&format!("{url}{suffix}"));
        assert!(
            (400..500).contains(&response.status),
            "{suffix}: {response:?}"
        );
        assert!(!response.body.contains(token), "{response:?}");
    }
    let response = request(Method::DELETE, &url, &[]).unwrap();
    assert_eq!(response.status, 405);
    assert_eq!(response.headers["allow"], "GET, HEAD, POST, PUT");
    // Pings are accepted with any `Host` header.
    let inner = request(Method::GET, &url, &[("host", "monitor.internal:8440")]);
    assert_eq!(inner.unwrap().status, 200);
    assert_eq!(fixture.show("job")["pings"], 1);
}

#[test]
fn a_post_only_heartbeat_does_not_count_get_requests() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h", "--post-only"]);
    for method in [Method::GET, Method::HEAD, Method::PUT] {
        let response = request(method.clone(), &url, &[]).unwrap();
        assert_eq!(response.status, 405, "{method}");
        assert_eq!(response.headers["allow"], "POST");
    }
    assert_eq!(fixture.show("job")["status"], "new");
    let response = send(Method::POST, &url, "text/plain", b"").unwrap();
    assert_eq!(response.status, 200);
    assert_eq!(fixture.show("job")["status"], "up");
}

#[test]
fn pings_of_a_paused_heartbeat_are_recorded_and_do_not_resume_it() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1s"]);
    ping(&url);
    fixture.wait_for("incident.opened", "job");
    fixture.cli.ok(&["heartbeat", "pause", "job"]);
    let closed = fixture.wait_for("incident.resolved", "job");
    assert_eq!(closed.body["data"]["incident"]["resolution"], "paused");
    ping(&url);
    let shown = fixture.show("job");
    assert_eq!(
        (&shown["status"], &shown["pings"]),
        (&"paused".into(), &2.into())
    );
    // Long enough to observe the status `up`.
    let edit = ["heartbeat", "edit", "job", "--every", "5s"];
    fixture.cli.ok(&edit);
    fixture.cli.ok(&["heartbeat", "resume", "job"]);
    ping(&url);
    fixture.wait_for_status("job", "up");
    let opened = |events: Vec<String>| events.iter().filter(|t| *t == "incident.opened").count();
    vigilmon_tests::wait::until_true(
        "a second incident opens",
        crate::fixture::WAIT_TIMEOUT,
        || opened(fixture.webhook_events("job")) == 2,
    );
}

#[test]
fn a_slug_url_pings_and_can_create_its_heartbeat() {
    let fixture = HeartbeatFixture::start();
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let key = key.trim();
    assert!(key.starts_with("pk_"), "{key}");
    let url = |rest: &str| fixture.up.url(&format!("/ping/s/{key}/{rest}"));
    fixture.add("Nightly cleanup.2", &["--every", "25h"]);
    ping(&url("nightly-cleanup-2"));
    ping(&url("nightly-cleanup-2/start"));
    assert_eq!(fixture.show("Nightly cleanup.2")["pings"], 2);

    assert_eq!(http_get(&url("reports")).status, 404);
    let created = http_get(&url("reports?create=1"));
    assert_eq!((created.status, created.body.trim()), (201, "Created"));
    ping(&url("reports?create=1"));
    let shown = fixture.show("reports");
    assert_eq!(shown["status"], "up");
    assert_eq!(shown["every_seconds"], 86_400);
    assert_eq!(shown["grace_seconds"], 3_600);
    assert_eq!(shown["pings"], 2);
    let actors = fixture.cli.rows(&["audit"]);
    assert!(actors.iter().any(|row| row["actor"] == "slug ping"));
    let unknown_key_url = fixture.up.url("/ping/s/pk_AAAAAAAAAAAAAAAAAAAAAA/reports");
    assert_eq!(http_get(&unknown_key_url).status, 404);
}

#[test]
fn a_slug_url_never_moves_to_another_heartbeat_silently() {
    let fixture = HeartbeatFixture::start();
    fixture.add("db backup", &["--every", "25h"]);
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let key = key.trim();
    let url = |slug: &str| fixture.up.url(&format!("/ping/s/{key}/{slug}"));
    ping(&url("db-backup"));
    let add = ["heartbeat", "add", "db.backup", "--every", "25h"];
    let rejected = fixture.cli.run(&add);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    for expected in [
        "name: `db.backup`",
        "`db-backup`",
        "heartbeat `db backup`",
        "hint: choose a name",
    ] {
        assert!(rejected.err.contains(expected), "{rejected:#?}");
    }
    ping(&url("db-backup"));
    let rename = ["heartbeat", "edit", "db backup", "--rename", "db dump"];
    let renamed = fixture.cli.run(&rename);
    assert_eq!(renamed.code, 0, "{renamed:#?}");
    let hint =
        "hint: the slug has changed; replace /db-backup with /db-dump in slug-based ping URLs";
    assert!(renamed.err.contains(hint), "{renamed:#?}");
    assert_eq!(http_get(&url("db-backup")).status, 404);
    ping(&url("db-dump"));
    assert_eq!(fixture.show("db dump")["pings"], 3);
}

#[test]
fn a_wrong_secret_key_is_reported_and_pings_still_count() {
    let mut fixture = HeartbeatFixture::start_with(|options, _| options.embedded());
    let url = fixture.add("job", &["--every", "1h"]);
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    fixture.up.stop();
    // The next start generates a new key.
    std::fs::remove_file(fixture.up.data().join("secret.key")).unwrap();
    fixture.up.start_again(&Options::coordinator());

    let rejection_of = |text: &[&str]| {
        let rejected = fixture.cli.run(&[&["heartbeat"], text].concat());
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        rejected.err
    };
    let stderr = rejection_of(&["key"]);
    let text = "error: the project's ping key cannot be shown: it was encrypted with \
                a different key; restore the secret.key that belongs to this data";
    assert!(stderr.contains(text), "{stderr}");
    assert!(
        stderr.contains("hint: slug pings are still accepted"),
        "{stderr}"
    );
    assert!(
        stderr.contains("`vigilmon heartbeat key --rotate`"),
        "{stderr}"
    );
    let stderr = rejection_of(&["show", "job", "--snippets"]);
    assert!(
        stderr.contains("error: the ping URL cannot be shown: it was encrypted"),
        "{stderr}"
    );
    assert!(stderr.contains("`vigilmon heartbeat rotate`"), "{stderr}");
    assert_eq!(fixture.show("job")["ping_url"], serde_json::Value::Null);
    ping(&url);
    ping(&fixture.up.url(&format!("/ping/s/{}/job", key.trim())));

    let other = fixture.cli.ok(&["heartbeat", "key", "--rotate"]);
    assert_eq!(fixture.cli.ok(&["heartbeat", "key"]), other);
    let second = fixture.cli.ok(&["heartbeat", "rotate", "job"]);
    assert_eq!(fixture.show("job")["ping_url"], second.trim());
    ping(&url);
    assert_eq!(fixture.show("job")["pings"], 3);
}

#[test]
fn the_ping_history_shows_signals_and_run_durations() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    ping(&format!("{url}/start?rid=a"));
    ping(&format!("{url}/start?rid=b"));
    ping(&format!("{url}?rid=a"));
    let response = send(
        Method::POST,
        &format!("{url}/3?rid=b"),
        "text/plain",
        b"no space left",
    );
    assert_eq!(response.unwrap().status, 200);
    ping(&format!("{url}/log"));
    ping(&format!("{url}/start"));
    ping(&format!("{url}/start"));
    let shown = fixture.show("job");
    let expected = [
        "start", "start", "log", "exit 3", "success", "start", "start",
    ];
    assert_eq!(signals(&shown), expected);
    let pings = pings(&shown);
    assert_eq!(pings[3]["rid"], "b");
    assert_eq!(pings[3]["body_size"], 13);
    assert!(pings[3]["run_seconds"].is_number() && pings[4]["run_seconds"].is_number());
    assert_eq!(pings[1]["never_finished"], true, "a later run has started");
    assert_eq!(
        pings[0]["never_finished"], false,
        "the latest run can still finish"
    );
    assert_eq!(shown["status"], "down", "the job reported a failure");
    let number = pings[3]["number"].to_string();
    let body = fixture.cli.ok(&["heartbeat", "body", "job", &number]);
    assert_eq!(body, "no space left");
    let text = fixture.cli.ok(&["heartbeat", "show", "job"]);
    for line in text.lines() {
        assert!(line.chars().count() <= 80, "{text}");
    }
    assert!(text.contains("every 1h"), "{text}");
    assert!(text.contains("exit 3"), "{text}");
}

#[test]
fn the_requests_of_healthchecks_clients_are_accepted_and_their_bodies_are_logs() {
    const UUID: &str = "3b842516-4fd3-4df9-a1c5-45fd91a816cc";
    let fixture = HeartbeatFixture::start();
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let key = key.trim();
    fixture.add("db_backup", &["--every", "1h", "--ping-token", UUID]);
    let post = |path: &str| {
        let url = fixture.up.url(&format!("/ping/{path}"));
        let output = br#"{"success":0,"failed":0}"#;
        let response = background::post(&url, &HeaderMap::new(), output).unwrap();
        assert_matches!(response.status, 200 | 201, "{path}");
    };
    for handle in [
        UUID.to_owned(),
        UUID.to_uppercase(),
        format!("{key}/db_backup"),
        format!("{key}/db-backup"),
        format!("s/{key}/DB_backup"),
    ] {
        for (suffixes, status) in [
            (["/start", "/3/", "/log"], "down"),
            (["/fail", "/0", "/"], "up"),
        ] {
            for suffix in suffixes {
                post(&format!("{handle}{suffix}?rid={UUID}"));
            }
            assert_eq!(fixture.show("db_backup")["status"], status, "{handle}");
        }
    }
    post(&format!("{key}/log_rotate?create=1"));
    assert_eq!(fixture.show("log_rotate")["status"], "up");

    // A chosen token can look like a ping key, and its body is still read as parameters.
    fixture.add("job", &["--every", "1h", "--ping-token", "pk_chosen_token"]);
    post("pk_chosen_token/start");
    post("pk_chosen_token");
    assert_eq!(fixture.show("job")["status"], "down");
}
