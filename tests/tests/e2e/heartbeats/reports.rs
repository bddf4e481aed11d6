//! Compatibility with the curl requests of jobs that were written for other monitoring tools.

use std::process::Command;

use serde_json::Value;

use super::{HeartbeatFixture, pings, signals};

/// Runs curl and returns its standard output.
#[track_caller]
fn curl(arguments: &[&str]) -> String {
    let done = Command::new(vigilmon_tests::programs::system("curl"))
        .arg("-sS")
        .args(arguments)
        .output();
    let done = done.expect("curl is installed");
    let stderr = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{arguments:?}: {stderr}");
    String::from_utf8_lossy(&done.stdout).into_owned()
}

#[test]
fn pings_written_for_other_tools_keep_their_meaning() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let json = "Content-Type: application/json";
    let report = r#"{"status": "down", "msg": "disk full"}"#;
    let log = r#"{"jobs": [{"status": "failed"}], "took": 3}"#;
    for (query, more, signal) in [
        // Uptime Kuma
        ("?status=up&msg=OK&ping=", &[][..], "success"),
        ("?status=down&msg=disk%20full&ping=", &[], "fail"),
        // Cronitor
        ("?state=run&series=a", &[], "start"),
        ("?state=complete&series=a&metric=count:3", &[], "success"),
        ("?state=fail&status_code=3", &[], "exit 3"),
        // Dead Man's Snitch
        ("", &["-d", "m=took 4 s"], "success"),
        ("?s=1&m=no+space", &[], "exit 1"),
        // Sentry
        ("?status=in_progress&environment=production", &[], "start"),
        ("?status=ok", &[], "success"),
        // Custom scripts
        ("", &["-H", json, "-d", report], "fail"),
        ("", &["-d", report], "fail"),
        ("", &["-d", "success=false"], "fail"),
        ("", &["-F", "exit_code=0"], "exit 0"),
        ("", &["-F", "exit_code=2"], "exit 2"),
        ("", &["-H", json, "-d", log], "success"),
        // The path overrides the query.
        ("/fail?status=up", &[], "fail"),
        ("/start?exit_code=1", &[], "start"),
        // An unrecognized value matters only if nothing else has a signal.
        ("/0?status=purple", &[], "exit 0"),
        ("?status=purple&exit_code=0", &[], "exit 0"),
        ("?status=purple", &["-d", "status=ok"], "success"),
        ("?status=running", &["-d", "status=failed"], "fail"),
    ] {
        let ping_url = format!("{url}{query}");
        let sent = [more, &[ping_url.as_str()]].concat();
        assert_eq!(curl(&sent), "OK", "{query} {more:?}");
        let shown = fixture.show("job");
        assert_eq!(signals(&shown)[0], signal, "{query} {more:?}");
    }
    let response = curl(&[&format!("{url}?status=purple")]);
    let expected = "OK; counted unrecognized status as a failure: use up, down or start";
    assert_eq!(response, expected);
    assert_eq!(signals(&fixture.show("job"))[0], "fail");
    let response = curl(&["-H", json, "-d", "{'last': {'status': 'fail'}}", &url]);
    assert_eq!(
        response,
        "OK; ignored the parameters in the body: invalid JSON"
    );
}

#[test]
fn a_failure_ping_alerts_and_its_message_is_shown() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("disk check", &["--every", "1h"]);
    curl(&[&format!("{url}?status=down&msg=disk%20full&ping=")]);
    fixture.wait_for("incident.opened", "disk check");
    let incidents = fixture.cli.ok(&["incident", "list", "-o", "json"]);
    assert!(
        incidents.contains("the job reported a failure: disk full"),
        "{incidents}"
    );
    let shown = fixture.show("disk check");
    assert_eq!(shown["last_message"], "disk full");
    let number = pings(&shown)[0]["number"].to_string();
    let body = ["heartbeat", "body", "disk check", &number];
    assert_eq!(fixture.cli.ok(&body), "disk full");
    let text = fixture.cli.ok(&["heartbeat", "show", "disk check"]);
    assert!(
        text.contains(": fail\n                disk full\n"),
        "{text}"
    );

    curl(&[&format!("{url}?status=up&msg=OK&ping=")]);
    fixture.wait_for("incident.resolved", "disk check");
    assert_eq!(fixture.show("disk check")["last_message"], Value::Null);
}

#[test]
fn a_badly_joined_or_pasted_url_loses_no_ping() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let (base, token) = url.split_once("/ping/").unwrap();
    let key = fixture.cli.ok(&["heartbeat", "key"]);
    let key = key.trim();
    let urls = [
        format!("{base}//ping/{token}"),
        format!("{base}/ping//{token}"),
        format!("{url}/"),
        format!("{url}//start"),
        format!("{url}%0D"),
        format!("{url}%20"),
        format!("{url}%22"),
        format!("{url}%C2%A0/fail"),
        format!("{base}//ping/s//{key}/job%0D"),
        format!("{base}/p/{key}/job?state=complete"),
        format!("{base}/api/push/{token}?status=up"),
    ];
    for ping_url in &urls {
        assert_eq!(
            curl(&[ping_url]),
            "OK",
            "{}",
            ping_url.replace(token, "TOKEN")
        );
    }
    assert_eq!(fixture.show("job")["pings"], urls.len());
}

#[test]
fn an_unrecognized_result_in_a_body_is_a_failure_unless_the_ping_has_another() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    for (suffix, body, signal) in [
        ("?state=tick", "", "success"),
        ("?status=firing", "", "fail"),
        ("", r#"{"status": "firing"}"#, "success"),
        ("", r#"{"success": 42}"#, "success"),
        ("", "status=ok duration=3s", "success"),
        ("", "status=cancelled", "fail"),
        ("", r#"{"state": "ABORTED"}"#, "fail"),
        ("?status=running", "status=exit-code", "fail"),
        ("", r#"{"status": "killed", "success": true}"#, "success"),
        ("", "status=timed_out&exit_code=0", "exit 0"),
        ("/0", "status=canceled", "exit 0"),
        ("", "exit_code=killed", "fail"),
    ] {
        let response = curl(&["-d", body, &format!("{url}{suffix}")]);
        assert_eq!(signals(&fixture.show("job"))[0], signal, "{suffix} {body}");
        assert_eq!(response == "OK", signal != "fail", "{body}: {response}");
    }
}

#[test]
fn no_failure_report_in_a_body_resolves_an_incident() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    curl(&[&format!("{url}/fail")]);
    fixture.wait_for("incident.opened", "job");
    for body in [
        r#"{"status": "failed", "msg": "database "shop" does not exist"}"#,
        "{'status': 'failed'}",
        "status=failed&msg=cp a && rm b",
        "status=completed with errors",
        r#"{"status": 500}"#,
        r#"{"exit_code": "SIGKILL"}"#,
        r#"{"status": "timed-out", "message": "after 1h"}"#,
    ] {
        for content_type in ["application/x-www-form-urlencoded", "text/plain"] {
            let header = format!("Content-Type: {content_type}");
            curl(&["-H", &header, "-d", body, &url]);
            assert_eq!(fixture.show("job")["status"], "down", "{header} {body}");
        }
    }
    assert_eq!(
        fixture.show("job")["reason"],
        "the job reported a failure: unrecognized `status=timed-out` (ping /0 if this is a success): after 1h"
    );
    curl(&["-d", "status=idle", &format!("{url}/0")]);
    fixture.wait_for("incident.resolved", "job");
    let events = fixture.webhook_events("job");
    assert_eq!(events, ["incident.opened", "incident.resolved"]);
}

#[test]
fn a_link_preview_is_no_ping() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    let key = fixture.cli.json(&["heartbeat", "key"])["key"].clone();
    let create = format!("/ping/s/{}/new?create=1", key.as_str().unwrap());
    let slack = "User-Agent: Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)";
    for header in [
        slack,
        "User-Agent: Mozilla/5.0 (compatible; Discordbot/2.0; +https://discordapp.com)",
        "User-Agent: TelegramBot (like TwitterBot)",
        "User-Agent: WhatsApp/2.23.20.0 A",
        "User-Agent: Mozilla/5.0 (compatible; MicrosoftPreview/2.0)",
        "Sec-Purpose: prefetch;prerender",
    ] {
        for target in [&url, &format!("{url}/fail"), &fixture.up.url(&create)] {
            let response = curl(&["-H", header, "-w", " %{http_code}", target]);
            let expected = "link previews are not counted; use POST or another User-Agent 403";
            assert_eq!(response, expected, "{header}");
        }
    }
    assert!(curl(&["-I", "-H", slack, &url]).contains(" 403 "));
    assert_eq!(fixture.cli.rows(&["heartbeat", "list"]).len(), 1);
    assert_eq!(pings(&fixture.show("job")).len(), 0);

    assert_eq!(curl(&["-H", slack, "-d", "", &url]), "OK");
    for agent in ["backup-bot/1", "discordbot/1", "TelegramBot/1"] {
        assert_eq!(curl(&["-A", agent, &url]), "OK");
    }
}
