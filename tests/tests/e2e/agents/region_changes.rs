//! Regions without agents, and the commands that change a region in all monitors.

use std::time::Duration;

use serde_json::json;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::{json, ok, words};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

#[test]
fn an_outage_is_notified_although_regions_without_agents_prevent_a_quorum() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    target.behave(Behaviour::status(503));
    fixture.cli.ok(&["region", "add", "vacant"]);
    let line = format!(
        "monitor add site --http {} --every 1s --regions us-east,vacant",
        target.url()
    );
    let added = fixture.cli.run(&words(&line));
    assert!(added.err.contains("cannot be reached"), "{added:#?}");

    let timeout = Duration::from_secs(20) + WAIT_TIMEOUT;
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the outage", timeout, |delivery| {
            delivery.kind() == "system.opened"
        });
    assert_eq!(opened.body["data"]["system"]["affected"], json!(["site"]));
    let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
    assert!(doctor.contains("down without a quorum: site"), "{doctor}");
    let operator = Visitor::operator(&fixture.up);
    for (path, class) in [("/", "verdict down"), ("/wall", "down")] {
        let page = operator
            .get(path)
            .shows("1 of 2 monitors is down in every reporting region");
        assert!(
            page.body.contains(&format!("<h1 class=\"{class}\"")),
            "{path}"
        );
        assert!(page.body.contains("\" class=\"down\">"), "{path}");
    }
    operator.get("/monitors/site").shows("Quorum warning");
    fixture.cli.ok(&["region", "unassign", "vacant"]);
    fixture.wait_for("incident.opened", "site");

    // The monitor's own incident now covers the outage.
    let shows = |text: &str| operator.get("/").body.contains(text);
    wait::until_true_slow("the system incident has closed", WAIT_TIMEOUT, || {
        !shows("down in every reporting region")
    });
    fixture.cli.ok(&["region", "assign", "vacant"]);
    wait::until_true_slow("the headline reports the outage", WAIT_TIMEOUT, || {
        shows("1 of 2 monitors is down in every reporting region")
    });
}

#[test]
fn the_dashboard_warns_about_two_regions_before_the_second_is_added() {
    const WARNING: &str = "With two regions, both must agree.";
    let (fixture, target) = (Fixture::start(), Target::start());
    let operator = Visitor::operator(&fixture.up);
    let warnings = || operator.get("/agents").body.matches(WARNING).count();
    fixture.add_monitor(
        "any",
        &target.url(),
        &["--regions", "us-east", "--quorum", "any"],
    );
    assert_eq!(warnings(), 0);
    fixture.add_monitor("site", &target.url(), &["--regions", "us-east"]);
    assert_eq!(warnings(), REGIONS.len() - 1);

    fixture.cli.ok(&["region", "assign", "eu-west"]);
    assert_eq!(warnings(), 0);
    wait::until_true_slow("the banner is gone", WAIT_TIMEOUT, || {
        let page = operator.get("/monitors/site").body;
        page.contains("makes the monitor unknown") && !page.contains("Quorum warning")
    });
}

#[test]
fn a_region_is_changed_in_the_selected_monitors_and_audited() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let run = |line: &str| fixture.cli.run(&words(line));
    let strict = ["--regions", "us-east,eu-west", "--quorum", "2"];
    fixture.add_monitor("strict", &target.url(), &strict);
    let single = ["--regions", "us-east", "--label", "team=web"];
    fixture.add_monitor("single", &target.url(), &single);

    let rejected = run("region unassign us-east");
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    for problem in [
        "single: it would have no regions",
        "strict: its quorum of 2",
    ] {
        assert!(rejected.err.contains(problem), "{rejected:#?}");
    }
    assert_eq!(
        fixture.cli.run(&["region", "replace", "us-east", ""]).code,
        2
    );
    let same = run("region replace us-east us-east");
    assert!(same.err.contains("regions are the same"), "{same:#?}");
    let planned = run("region replace us-east eu-west --label team=web --dry-run");
    assert!(
        planned.out.contains("plan: 0 new, 1 changed"),
        "{planned:#?}"
    );
    let applied = run("region replace us-east eu-west --label team=web");
    assert!(
        applied.out.contains("applied: 0 new, 1 changed"),
        "{applied:#?}"
    );
    wait::until_true_slow("the change is audited", WAIT_TIMEOUT, || {
        fixture.cli.rows(&["audit"]).iter().any(|entry| {
            entry["name"] == "single"
                && entry["detail"] == "region replace us-east eu-west; changed: regions"
        })
    });
}

#[test]
fn the_default_regions_omit_a_new_region_until_its_first_agent_connects() {
    const OMITTED: &str = "the default regions omit frankfurt";
    let options = Options::new().args(&["--regions", "local"]);
    let (mut up, target) = (Up::start(&options), Target::start());
    let (cli, url) = (up.cli(), target.url());
    let add = |name: &str| {
        cli.run(&words(&format!("monitor add {name} --http {url}")))
            .err
    };
    let regions = |name: &str| {
        let monitor = json(&cli, &format!("monitor show {name}"));
        monitor["regions"].as_array().unwrap().len()
    };
    let apply = |names: &[&str]| {
        let monitor = |name| json!({ "name": name, "http": { "url": url } });
        let file = json!({ "monitors": Vec::from_iter(names.iter().map(monitor)) });
        std::fs::write(up.directory().join("monitors.yaml"), file.to_string()).unwrap();
        cli.run(&words("apply -f monitors.yaml"))
    };
    apply(&["old"]);
    ok(&cli, "agent token add --region frankfurt");
    assert!(apply(&["old"]).out.contains("no changes"));
    assert!(apply(&["old", "applied"]).err.contains(OMITTED));
    let again = apply(&["old", "applied"]);
    assert!(
        again.out.contains("no changes") && again.err.is_empty(),
        "{again:#?}"
    );

    up.start_again(&options);
    assert!(add("added").contains(OMITTED));
    let operator = Visitor::operator(&up);
    let fields = [("name", "saved"), ("http.url", &url)];
    let saved = operator.post("/new/monitor/http", &fields);
    operator.follow(saved).shows(OMITTED);
    assert!(!operator.get("/monitors/old").body.contains(OMITTED));
    assert_eq!(["applied", "added", "saved"].map(regions), [1; 3]);

    let mut agent = Agent::start(&up, "frankfurt");
    wait::until_true_slow("the agent connects", WAIT_TIMEOUT, || {
        cli.rows(&["agent", "list"]).len() == 2
    });
    agent.process().kill();
    assert!(!add("later").contains(OMITTED));
    assert_eq!(regions("later"), 2);
}

#[test]
fn the_sample_config_file_creates_no_region() {
    let sample = include_str!("../../../../deploy/config/coordinator.toml");
    let sample: toml::Table = sample.parse().unwrap();
    assert!(!sample.contains_key("regions"));
}
