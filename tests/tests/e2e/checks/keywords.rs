//! Status, keyword and JSON assertions against real applications, including keywords that differ
//! only in whitespace.
//!
//! Litestar and Flask write compact JSON. Flask's debug mode pretty-prints it, so developers copy
//! keywords that never match in production.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;

use serde_json::{Value, json};
use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::services::Mock;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};

use super::{Case, assert_cases};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

const SPACED: &str = r#""status": "ok""#;
const COMPACT: &str = r#""status":"ok""#;
const JSON: &str = r#"$.status == "ok""#;

#[test]
fn keyword_and_json_assertions_detect_a_degraded_body_with_status_200() {
    let mut databases = Databases::start();
    let applications = [
        ("litestar", Application::litestar(&databases)),
        ("flask", Application::flask(&databases)),
    ];
    let fixture = Fixture::with_email();
    for (name, application) in &applications {
        let url = application.url("/health/report");
        let watch =
            |what: &str, more: &[&str]| fixture.add_monitor(&format!("{name} {what}"), &url, more);
        watch("status", &["--expect-status", "200"]);
        watch("keyword", &["--contains", COMPACT]);
        watch(
            "json",
            &["--json", JSON, "--json", r#"$.checks.redis == "ok""#],
        );
    }

    databases.redis.stop();
    for (name, _) in &applications {
        let keyword = fixture.wait_for("incident.opened", &format!("{name} keyword"));
        let reason = &keyword.body["data"]["reason"];
        assert_eq!(reason["code"], "http_body");
        assert_eq!(reason["text"], r#"body does not contain `"status":"ok"`"#);
        assert_eq!(reason["status_code"], 200);
        let json = fixture.wait_for("incident.opened", &format!("{name} json"));
        let reason = &json.body["data"]["reason"];
        assert_eq!(reason["code"], "http_json");
        let text = reason["text"].as_str().unwrap();
        assert!(text.contains(JSON) && text.contains("degraded"), "{text}");
    }
    fixture.wait_for_checks(2);
    for (name, _) in &applications {
        let status = format!("{name} status");
        assert_eq!(
            fixture.webhook_events(&status),
            [""; 0],
            "the status code was always 200"
        );
    }

    databases.redis.start_again();
    for (name, _) in &applications {
        for what in ["keyword", "json"] {
            fixture.wait_for("incident.resolved", &format!("{name} {what}"));
        }
    }
}

#[test]
fn a_whitespace_mismatch_is_explained_and_a_json_assertion_is_suggested() {
    let databases = Databases::start();
    let fixture = Fixture::with_email();
    let litestar = Application::litestar(&databases);
    let flask = Application::flask(&databases);
    let debug = Application::flask_in_debug(&databases);
    for (application, miss, hit) in [
        (&litestar, SPACED, COMPACT),
        (&flask, SPACED, COMPACT),
        (&debug, COMPACT, SPACED),
    ] {
        let url = application.url("/health");
        assert_mismatch_explained(&fixture, &url, miss);
        for flags in [["--contains", hit], ["--json", JSON]] {
            let args = [["monitor", "check"].as_slice(), &[&url], &flags].concat();
            let done = fixture.cli.run(&args);
            assert_eq!(done.code, 0, "{done:#?}");
        }
    }
    assert_eq!(
        fixture.notification_count(),
        0,
        "an on-demand check sends no notification"
    );
}

#[track_caller]
fn assert_mismatch_explained(fixture: &Fixture, url: &str, keyword: &str) {
    let reason = format!("body does not contain `{keyword}` (only the whitespace differs)");
    let args = ["monitor", "check", url, "--contains", keyword];
    let table = fixture.cli.run(&args);
    assert_eq!(table.code, 1, "{table:#?}");
    let hint = format!("use --json '{JSON}' instead");
    assert_eq!(
        table.err.matches(&hint).count(),
        1,
        "the hint is printed once: {table:#?}"
    );

    let json = fixture.cli.run(&[&args[..], &["-o", "json"]].concat());
    assert_eq!(json.code, 1, "{json:#?}");
    let rows: Vec<Value> = serde_json::from_str(&json.out).unwrap();
    assert_eq!(rows.len(), REGIONS.len());
    for row in &rows {
        assert_eq!(row["outcome"], "down");
        assert_eq!(row["reason"]["code"], "http_body");
        assert_eq!(row["reason"]["text"], reason);
        let actual_hint = row["observation"]["hint"].as_str().unwrap();
        assert!(actual_hint.contains(&hint), "{actual_hint}");
    }
}

#[test]
fn the_notification_explains_a_whitespace_mismatch() {
    let databases = Databases::start();
    let flask = Application::flask(&databases);
    let fixture = Fixture::with_email();
    let url = flask.url("/health");
    fixture.cli.ok(&[
        "monitor",
        "add",
        "flask",
        "--http",
        &url,
        "--every",
        "1s",
        "--contains",
        SPACED,
    ]);

    let opened = fixture.wait_for("incident.opened", "flask");
    let reason = opened.body["data"]["reason"]["text"].as_str().unwrap();
    assert!(
        reason.ends_with("(only the whitespace differs)"),
        "{reason}"
    );
    let mail = fixture.wait_for_mail("DOWN: ", "/health");
    assert!(mail.text.unwrap().contains("only the whitespace differs"));

    fixture.cli.ok(&[
        "monitor",
        "edit",
        "flask",
        "--remove-contains",
        SPACED,
        "--add-json",
        JSON,
    ]);
    vigilmon_tests::wait::until_true_slow("flask is up", WAIT_TIMEOUT, || {
        fixture.monitor("flask")["status"] == "up"
    });
}

#[test]
fn the_documented_provider_monitor_follows_only_its_component() {
    let provider = Mock::start(|request, _| {
        let (api, website) = match request.path() {
            "/healthy/api/v2/components.json" => ("operational", "major_outage"),
            _ => ("partial_outage", "operational"),
        };
        let components = [("Website", website), ("API", api)]
            .map(|(name, status)| json!({ "name": name, "status": status }));
        (200, json!({ "components": components }))
    });
    let (fixture, reader) = (Fixture::start(), Reader::new());
    reader.link(&fixture.up.data(), "vigilmon-data");
    let mut recipes = blocks("monitoring/http-assertions.md", "sh").into_iter();
    let recipe = recipes.find(|it| it.contains("components.json")).unwrap();
    for (name, status) in [("healthy", "up"), ("failing", "down")] {
        let url = provider.url(&format!("/{name}"));
        let lines = recipe
            .replace(
                "add provider",
                &format!("add {name} --every 1s --timeout 1s"),
            )
            .replace("https://status.example.com", &url);
        reader.types(&lines);
        fixture.wait_for_status(name, status);
    }
    let opened = fixture.wait_for("incident.opened", "failing");
    assert_eq!(opened.body["data"]["reason"]["code"], "http_json");
}

#[test]
fn forbidden_text_is_searched_in_a_complete_body_of_up_to_four_mebibytes() {
    let up = Up::start(&Options::new());
    let [late, too_late] = [1_500_000, 4_200_000].map(|length| {
        let site = Target::start();
        site.behave(Behaviour::body(&("x".repeat(length) + "Fatal error")));
        site
    });
    let file = up.directory().join("steps.yaml");
    std::fs::write(&file, "[{url: /, not_contains: Fatal error}]").unwrap();
    let steps = &format!("--steps=@{}", file.display());
    let file = up.directory().join("more-steps.yaml");
    let more = "[{url: /, not_contains: Fatal error}, {url: /, contains: Welcome}]";
    std::fs::write(&file, more).unwrap();
    let more_steps = &format!("--steps=@{}", file.display());
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let broken = format!("http://{}/", server.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in server.incoming().flatten() {
            let _ = stream.read(&mut [0; 4096]);
            let head = "HTTP/1.1 200 OK\r\ncontent-length: 3000000\r\n\r\n";
            let _ = write!(stream, "{head}{}", "x".repeat(1_500_000));
        }
    });
    let (url, forbidden) = (late.url(), "--not-contains=Fatal error");
    assert_cases(
        &up.cli(),
        &[
            Case::down(&["--http", &url, forbidden], "http_body"),
            Case::down(&["--http", &url, "--not-matches=Fatal e.ror"], "http_body"),
            Case::down(&["--multistep", &url, steps], "http_body"),
            Case::up(&["--http", &url, "--not-contains=Warning"]),
            Case::inconclusive(
                &["--http", &too_late.url(), forbidden],
                "http_body_truncated",
            )
            .containing("exceeds 4 MiB"),
            Case::inconclusive(
                &["--multistep", &too_late.url(), steps],
                "http_body_truncated",
            ),
            Case::down(
                &["--multistep", &too_late.url(), more_steps],
                "http_body_truncated",
            )
            .containing("step 2"),
            Case::up(&["--http", &too_late.url(), "--matches=x"]),
            Case::down(&["--http", &broken, forbidden], "http_protocol"),
            Case::down(&["--http", &url, "--contains=Fatal"], "http_body_truncated"),
        ],
    );
}
