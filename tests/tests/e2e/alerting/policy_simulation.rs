//! `policy simulate` in the CLI, the REST API and the dashboard, on the results of real agents.

use serde_json::{Value, json};
use vigilmon_tests::command_line::words;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Visitor, value};

use crate::fixture::Fixture;

/// The fields that a simulated incident shares with a stored one, oldest incident first.
fn periods(incidents: &[Value]) -> Vec<Value> {
    let period = |incident: &Value| {
        json!([
            incident["started_at"],
            incident["ended_at"],
            incident["scope"]
        ])
    };
    let mut periods: Vec<Value> = incidents.iter().map(period).collect();
    periods.sort_by_key(ToString::to_string);
    periods
}

#[test]
fn an_unchanged_policy_reproduces_the_stored_incident_and_a_stricter_one_drops_it() {
    let (fixture, target) = (Fixture::with_email(), Target::start());
    // With one region, the order in which results arrive cannot affect the incident's times.
    fixture.add_monitor("api", &target.url(), &["--regions", "eu-west"]);
    fixture.wait_for_status("api", "up");
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "api");
    let text = fixture.cli.ok(&["policy", "simulate", "api"]);
    for expected in [
        "still open",
        "No difference",
        "upper bounds",
        "first stored result",
        "ignore silences",
        "Hint: ",
    ] {
        assert!(text.contains(expected), "{text}");
    }
    assert!(
        text.lines().all(|line| line.chars().count() <= 80),
        "{text}"
    );
    target.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "api");
    fixture.cli.ok(&["monitor", "pause", "api"]);

    let stored = fixture.cli.rows(&["incident", "list", "--monitor", "api"]);
    let report = fixture
        .cli
        .json(&["policy", "simulate", "api", "--failures", "255"]);
    let replayed = report["current"]["incidents"].as_array().unwrap();
    assert_eq!(periods(replayed), periods(&stored));
    // Both channels are notified of each opening and each resolution.
    assert_eq!(report["current"]["notifications"], 4 * stored.len());
    assert_eq!(report["proposed"]["incidents"], json!([]));
    assert_eq!(report["proposed"]["notifications"], 0);

    let viewer = Rest::admin(&fixture.up).with_role("viewer");
    let rest = viewer
        .get("/monitors/api/policy-simulation?failures=255")
        .data(200);
    assert_eq!(rest["comparison"], report["comparison"]);

    let (editor, form) = (
        Visitor::with_role(&fixture.up, "editor"),
        "/monitors/api/edit",
    );
    let fields = [
        ("failures", "255"),
        ("description", "Unsaved"),
        ("do", "preview"),
    ];
    let page = editor.submit_form(form, &editor.get(form), &fields);
    assert_eq!(page.status, 200, "{}", page.body);
    for expected in [report["comparison"].as_str().unwrap(), "Unsaved"] {
        assert!(page.body.contains(expected), "{}", page.body);
    }
    assert_eq!(value(&page, "failures"), "255");
    assert_eq!(fixture.monitor("api")["failures"], 1);
}

#[test]
fn bad_input_is_rejected_like_an_edit_and_missing_results_are_reported() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    cli.ok(&["region", "add", "eu-west"]);
    cli.ok(&words(&format!(
        "monitor add api --http {} --quorum 1",
        Target::start().url()
    )));
    cli.ok(&["heartbeat", "add", "job", "--every", "1h"]);

    let invalid = words("api --quorum 4 --failures 0 --successes 256");
    let simulated = cli.run(&[&["policy", "simulate"], &invalid[..]].concat());
    let edited = cli.run(&[&["monitor", "edit"], &invalid[..]].concat());
    assert_eq!(
        simulated.err.matches("error:").count(),
        3,
        "{}",
        simulated.err
    );
    assert_eq!((simulated.code, simulated.err), (edited.code, edited.err));
    for (arguments, expected) in [
        (&["job"][..], "is a heartbeat"),
        (&["nothing"], "does not exist"),
        (&["api", "--since", "2999-01-01"], "is in the future"),
    ] {
        let rejected = cli.run(&[&["policy", "simulate"], arguments].concat());
        assert!(rejected.err.contains(expected), "{}", rejected.err);
    }
    let rest = Rest::admin(&up).get("/monitors/api/policy-simulation?quorum=most&failures=0");
    assert_eq!(rest.invalid_keys().len(), 2);

    let report = cli.json(&[
        "policy",
        "simulate",
        "api",
        "--quorum",
        "",
        "--since",
        "2001-01-01",
    ]);
    assert_eq!(report["current"]["quorum"], "1");
    assert_eq!(report["proposed"]["quorum"], "majority");
    assert_eq!(report["results"], 0);
    let text = cli.ok(&["policy", "simulate", "api"]);
    assert!(text.contains("No check results are stored"), "{text}");
}
