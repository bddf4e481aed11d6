//! Heartbeat incidents: failures and overruns open them, and they are acknowledged, resolved and
//! routed like those of monitors.

use std::time::{Duration, Instant};

use serde_json::Value;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{
    ALERT_WITHIN, CHECK_INTERVAL, Fixture, HOOK, MAIL, WAIT_TIMEOUT, assert_close, duration,
    without_scheme,
};
use crate::heartbeats::{ping, time, wait_elapsed};

fn add(fixture: &Fixture, name: &str, more: &[&str]) -> String {
    let url = fixture
        .cli
        .ok(&[&["heartbeat", "add", name], more].concat());
    url.trim().to_owned()
}

fn status(fixture: &Fixture, name: &str) -> Value {
    fixture.cli.json(&["heartbeat", "show", name])["status"].clone()
}

#[test]
fn a_failure_notifies_once_immediately_and_the_next_success_resolves_it() {
    let fixture = Fixture::with_email();
    let url = add(
        &fixture,
        "import",
        &["--every", "1h", "--severity", "warning"],
    );
    ping(&url);
    let failed = Instant::now();
    ping(&format!("{url}/3"));
    let opened = fixture.wait_for("incident.opened", "import");
    let delay = opened.at.duration_since(failed);
    assert!(
        delay <= ALERT_WITHIN,
        "the alert took {delay:?} from the failure ping"
    );
    let data = &opened.body["data"];
    assert_eq!(data["reason"]["code"], "heartbeat_failed");
    assert_eq!(data["reason"]["text"], "exit code 3");
    assert_eq!(data["incident"]["severity"], "warning");
    let mail = fixture.wait_for_mail("FAILED: import heartbeat", "import");
    let text = mail.text.unwrap();
    assert!(text.contains("Reason: exit code 3"), "{text}");
    ping(&format!("{url}/fail"));
    ping(&format!("{url}/start"));
    ping(&format!("{url}/log"));
    assert_eq!(status(&fixture, "import"), "down");
    let lasted = failed.elapsed();
    ping(&format!("{url}/0"));
    let resolved = fixture.wait_for("incident.resolved", "import");
    assert_close(duration(&resolved), lasted, Duration::from_secs(2));
    fixture.wait_for_checks(1);
    assert_eq!(
        fixture.webhook_events("import"),
        ["incident.opened", "incident.resolved"]
    );
}

#[test]
fn an_overrun_notifies_while_running_and_resolves_on_completion() {
    let fixture = Fixture::with_email();
    let limit = Duration::from_secs(2);
    let url = add(&fixture, "export", &["--every", "1h", "--max-run", "2s"]);
    ping(&format!("{url}/start?rid=quick"));
    ping(&format!("{url}?rid=quick"));
    let before = Instant::now();
    ping(&format!("{url}/start?rid=slow"));
    let opened = fixture.wait_for("incident.opened", "export");
    let delay = opened.at.duration_since(before);
    assert!(delay >= limit, "{delay:?}");
    assert!(delay <= limit + ALERT_WITHIN, "{delay:?}");
    let reason = &opened.body["data"]["reason"];
    assert_eq!(reason["code"], "heartbeat_overrun");
    assert_eq!(reason["text"], "run slow did not finish within 2s");
    fixture.wait_for_mail("OVERRUN: export heartbeat", "export");
    ping(&format!("{url}?rid=slow"));
    let resolved = fixture.wait_for("incident.resolved", "export");
    assert_eq!(resolved.body["data"]["incident"]["resolution"], "recovered");
    assert_eq!(
        fixture.webhook_events("export"),
        ["incident.opened", "incident.resolved"]
    );
}

#[test]
fn a_job_that_starts_but_never_finishes_is_missed_with_that_reason() {
    let fixture = Fixture::with_email();
    let url = add(&fixture, "rotate", &["--every", "4s", "--grace=0s"]);
    // Each run has its own ID, as in the snippets.
    let mut run = 0;
    wait::until_true_slow(
        "the heartbeat is missed despite start pings",
        WAIT_TIMEOUT,
        || {
            run += 1;
            ping(&format!("{url}/start?rid=k{run}"));
            status(&fixture, "rotate") == "down"
        },
    );
    let opened = fixture.wait_for("incident.opened", "rotate");
    let reason = &opened.body["data"]["reason"];
    assert_eq!(reason["code"], "heartbeat_missed");
    let text = reason["text"].as_str().unwrap();
    let missing = "runs have started, but none has finished yet";
    assert!(text.starts_with(missing), "{text}");
    let mail = fixture.wait_for_mail("MISSED: rotate heartbeat", "rotate");
    let text = mail.text.unwrap();
    assert!(text.contains(&format!("Reason: {missing}")), "{text}");
    ping(&format!("{url}/start?rid=well"));
    ping(&format!("{url}?rid=well"));
    fixture.wait_for("incident.resolved", "rotate");
    // The start pings of abandoned runs are marked as never finished.
    let shown = fixture.cli.json(&["heartbeat", "show", "rotate"]);
    let lost = shown["never_finished"].as_u64().unwrap();
    let pings = fixture.cli.rows(&["heartbeat", "pings", "rotate"]);
    let marked = pings.iter().filter(|ping| ping["never_finished"] == true);
    assert!(lost > 0 && marked.count() == usize::try_from(lost).unwrap());
}

#[test]
fn a_heartbeat_incident_is_acknowledged_explained_and_resolved_manually() {
    let mut fixture = Fixture::with_email();
    let url = add(&fixture, "backup", &["--every", "1s", "--grace=0s"]);
    ping(&url);
    let opened = fixture.wait_for("incident.opened", "backup");
    let id = opened.incident();
    fixture.cli.ok(&["incident", "ack", id, "--note", "on it"]);
    let updated = fixture.wait_for("incident.updated", "backup");
    let kind = &updated.body["data"]["transition"]["kind"];
    assert_eq!(kind, "acknowledged");
    fixture.wait_for_mail("ACKNOWLEDGED: backup heartbeat", "backup");
    fixture.cli.ok(&["incident", "comment", id, "disk is full"]);
    let shown = fixture.cli.json(&["incident", "show", id]);
    assert_eq!(shown["status"], "acknowledged");

    let rejected = fixture.cli.run(&["incident", "resolve", id]);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert!(rejected.err.contains("--force"), "{rejected:#?}");
    fixture.cli.ok(&["incident", "resolve", id, "--force"]);
    let resolved = fixture.wait_for("incident.resolved", "backup");
    assert_eq!(resolved.body["data"]["incident"]["resolution"], "forced");
    wait_elapsed(Instant::now(), CHECK_INTERVAL * 2);
    let open = fixture.cli.rows(&["incident", "list", "--open"]);
    assert!(
        open.is_empty(),
        "no new incident opens before the next ping: {open:?}"
    );

    let why = fixture.cli.ok(&["incident", "why", id]);
    for fact in ["every 1s", "backup"] {
        assert!(why.contains(fact), "{fact}: {why}");
    }
    fixture
        .cli
        .ok(&["heartbeat", "edit", "backup", "--every", "2h"]);
    fixture.restart();
    assert_eq!(fixture.cli.ok(&["incident", "why", id]), why);
    ping(&url);
    assert_eq!(status(&fixture, "backup"), "up");
}

#[test]
fn heartbeats_and_monitors_share_routes_and_one_namespace() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let route = ["route", "add", "jobs", "--label", "team=jobs", "--to", MAIL];
    fixture.cli.ok(&route);
    fixture.add_monitor("site", &target.url(), &[]);
    let route = ["route", "add", "sites", "--monitor", "site", "--to", HOOK];
    fixture.cli.ok(&route);
    let labelled = ["--every", "1s", "--label", "team=jobs"];
    let url = add(&fixture, "reports", &labelled);
    let taken = ["heartbeat", "add", "site", "--every", "1h"];
    let rejected = fixture.cli.run(&taken);
    assert!(
        rejected.code == 1 && rejected.err.contains("site"),
        "{rejected:#?}"
    );
    let other = ["monitor", "add", "reports", "--http", &target.url()];
    assert_eq!(fixture.cli.run(&other).code, 1);
    let names = |words: &[&str]| -> Vec<Value> {
        let rows = fixture.cli.rows(words);
        rows.iter().map(|row| row["name"].clone()).collect()
    };
    assert_eq!(names(&["heartbeat", "list"]), ["reports"]);
    assert!(!names(&["monitor", "list"]).contains(&"reports".into()));

    ping(&url);
    target.behave(Behaviour::status(503));
    fixture.wait_for_mail("MISSED: reports heartbeat", "reports");
    fixture.wait_for("incident.opened", "site");
    assert_eq!(
        fixture.webhook_events("reports"),
        [""; 0],
        "no route matches the heartbeat to the webhook"
    );
    assert_eq!(
        fixture.email_subjects(&without_scheme(&target.url())),
        [""; 0]
    );
    let open = fixture.cli.rows(&["incident", "list", "--open"]);
    assert_eq!(open.len(), 2, "{open:#?}");
    let last = time(
        &fixture.cli.json(&["heartbeat", "show", "reports"]),
        "last_ping_at",
    );
    let missed = open.iter().find(|row| row["monitor"]["name"] == "reports");
    let missed = missed.unwrap_or_else(|| panic!("{open:#?}"));
    assert_eq!(
        time(missed, "started_at").since(last),
        Duration::from_secs(1)
    );
    ping(&url);
    target.behave(Behaviour::healthy());
    fixture.wait_for_mail("UP: reports heartbeat", "reports");
    fixture.wait_for("incident.resolved", "site");
}

#[test]
fn the_page_shows_a_gap_while_pings_are_missing_and_afterward() {
    let up = Up::start(&Options::coordinator());
    let added = up
        .cli()
        .json(&["heartbeat", "add", "job", "--every", "1s", "--grace=0s"]);
    let (url, visitor) = (added["ping_url"].as_str().unwrap(), Visitor::operator(&up));
    let page = || visitor.get("/heartbeats/job");
    let gap = || {
        Some(
            page()
                .body
                .split_once("<li id=\"g-1\"")?
                .1
                .split_once("</li>")?
                .0
                .to_owned(),
        )
    };
    ping(&format!("{url}/fail"));
    let open = wait::until("the gap is listed", WAIT_TIMEOUT, gap);
    assert!(
        open.contains("no ping") && open.contains("Since <time"),
        "{open}"
    );
    ping(url);
    assert!(gap().unwrap().contains("</time> to <time"));
    page()
        .shows("<rect class=\"down gap\"")
        .shows("UTC: no ping for ");
}

#[test]
fn a_heartbeat_that_is_down_after_a_forced_resolution_gains_no_uptime() {
    let mut fixture = Fixture::start();
    let url = add(&fixture, "job", &["--every", "1h"]);
    let observed = |fixture: &Fixture| {
        let uptime = fixture.cli.rows(&["uptime", "job"]).remove(0);
        uptime["observed_seconds"].as_f64().unwrap()
    };
    ping(&format!("{url}/fail"));
    let opened = fixture.wait_for("incident.opened", "job");
    let resolve = ["incident", "resolve", "--force", opened.incident()];
    fixture.cli.ok(&resolve);
    fixture.wait_for("incident.resolved", "job");
    let at_resolution = observed(&fixture);
    fixture.wait_for_checks(3);
    assert_eq!(observed(&fixture), at_resolution);
    fixture.restart();
    fixture.wait_for_checks(2);
    assert!(observed(&fixture) <= at_resolution);

    ping(&url);
    wait::until_true_slow("the heartbeat is observed again", WAIT_TIMEOUT, || {
        observed(&fixture) > at_resolution
    });
    ping(&format!("{url}/fail"));
    wait::until_true("the next failure is notified", WAIT_TIMEOUT, || {
        fixture.webhook_events("job").len() == 3
    });
}
