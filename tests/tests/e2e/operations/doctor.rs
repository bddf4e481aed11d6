//! `doctor` reports the conditions in which an outage cannot alert.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

/// The texts of the warnings of one check.
fn warnings(cli: &Cli, check: &str) -> Vec<String> {
    let all: Vec<Value> = serde_json::from_str(&cli.run(&["doctor", "-o", "json"]).out).unwrap();
    let found = all
        .iter()
        .filter(|it| it["check"] == check && it["level"] == "warn");
    found
        .map(|it| it["text"].as_str().unwrap().to_owned())
        .collect()
}

/// The remedy of the first finding whose text starts with `start`, once there is one.
fn remedy(cli: &Cli, start: &str) -> String {
    let find = || {
        let all = cli.run(&["doctor", "-o", "json"]).out;
        let all: Vec<Value> = serde_json::from_str(&all).unwrap();
        let mut all = all.into_iter();
        let found = all.find(|it| it["text"].as_str().unwrap().starts_with(start))?;
        Some(found["remedy"].as_str().unwrap().to_owned())
    };
    wait::until_true_slow(start, WAIT_TIMEOUT, || find().is_some());
    find().unwrap()
}

/// Runs the last command of a remedy, with `name` in place of `NAME`.
#[track_caller]
fn follow(cli: &Cli, remedy: &str, name: &str) {
    let (_, rest) = remedy.rsplit_once("`vigilmon ").unwrap();
    ok(cli, &rest.split_once('`').unwrap().0.replace("NAME", name));
}

#[test]
fn the_remedies_for_built_in_agents_work_as_written() {
    let with = |regions| Options::new().args(&["--regions", regions]);
    let (mut up, site) = (Up::start(&with("kept,dropped")), Target::start());
    let cli = up.cli();
    for name in ["site", "removed"] {
        ok(&cli, &format!("monitor add {name} {}", site.url()));
    }
    up.start_again(&with("kept"));
    let lost = remedy(&cli, "dropped has lost its agent");
    assert!(lost.contains("--regions dropped,kept,"), "{lost}");
    follow(&cli, &lost, "");
    follow(&cli, &remedy(&cli, "dropped-1 in dropped has been"), "");
    let idle = remedy(&cli, "dropped has no agent and no monitors");
    assert!(idle.contains("revoke its tokens"), "{idle}");
    let tokens = cli.rows(&["agent", "token", "list"]);
    let token = tokens.iter().find(|it| it["region"] == "dropped").unwrap();
    cli.ok(&["agent", "token", "revoke", token["id"].as_str().unwrap()]);
    follow(&cli, &idle, "");

    let add = format!("channel add hook --webhook {}", site.url());
    ok(&cli, &add);
    ok(&cli, "route add narrow --monitor removed --to hook");
    ok(&cli, "monitor remove removed");
    let unrouted = remedy(&cli, "no channel is notified").replace("CHANNEL", "hook");
    follow(&cli, &unrouted, "");
    follow(&cli, &remedy(&cli, "route narrow matches nothing"), "site");

    ok(&cli, "settings set --private-networks false");
    let denied = remedy(&cli, "kept-1 in kept cannot check");
    assert!(
        denied.contains("under Settings") && denied.contains("the flag replaces"),
        "{denied}"
    );
}

#[test]
fn channels_that_use_opsgenie_cause_a_warning_in_every_project() {
    const KEY: &str = "01234567-89ab-cdef-0123-456789abcdef";
    let (up, site) = (Up::start(&Options::coordinator()), Target::start());
    let cli = up.cli();
    ok(&cli, "project add acme --trusted");
    // With this route, no notification can go to a Jira channel.
    for project in ["default", "acme"] {
        let run = |line: &str| ok(&cli, &format!("--project {project} {line}"));
        run(&format!("channel add hook --webhook {}", site.url()));
        run("route add system --event system --to hook");
    }
    for line in [
        "channel add us --url https://api.opsgenie.com",
        "channel add eu --url https://API.eu.opsgenie.com./v2/alerts",
        "channel add jsm",
        "--project acme channel add pager --url https://api.opsgenie.com",
    ] {
        ok(&cli, &format!("{line} --jira {KEY}"));
    }
    let warned = || {
        let all = warnings(&cli, "channels").into_iter();
        let all = all.filter(|it| it.contains("2027-04-05"));
        let names = all.map(|it| it.split_once(" uses ").unwrap().0.to_owned());
        names.collect::<Vec<_>>()
    };
    assert_eq!(warned(), ["eu", "us", "pager (project acme)"]);
    for name in ["eu", "us", "pager (project acme)"] {
        let remedy = remedy(&cli, &format!("{name} uses ")).replace("KEY", KEY);
        follow(&cli, &remedy, "");
    }
    assert_eq!(warned(), [""; 0]);
}

#[test]
fn customers_who_share_system_incidents_cause_one_warning() {
    let (up, site) = (Up::start(&Options::coordinator()), Target::start());
    let cli = up.cli();
    for name in ["acme", "globex"] {
        ok(
            &cli,
            &format!("channel add {name} --webhook {}", site.url()),
        );
    }
    assert_eq!(warnings(&cli, "routes"), [] as [&str; 0]);

    ok(&cli, "heartbeat add acme-job --every 1h --notify acme");
    ok(&cli, "heartbeat add globex-job --every 1h --notify globex");
    let found = warnings(&cli, "routes");
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].starts_with("every default channel receives system incidents"));

    ok(&cli, "route add system --event system --to acme");
    assert_eq!(warnings(&cli, "routes"), [] as [&str; 0]);
}

#[test]
fn heartbeats_that_miss_their_first_ping_are_listed() {
    let mut up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let pinged = json(&cli, "heartbeat add pinged --every 1s");
    background::get(pinged["ping_url"].as_str().unwrap()).unwrap();
    for line in [
        "heartbeat add daily --every 24h",
        "heartbeat add paused --every 1s",
        "heartbeat pause paused",
        "project add acme",
        "--project acme heartbeat add foreign --every 1s",
        "heartbeat add forgotten --every 1s",
    ] {
        ok(&cli, line);
    }
    let expected = ["forgotten has never been pinged, so it cannot alert"];
    wait::until_true_slow("the heartbeat is listed", WAIT_TIMEOUT, || {
        warnings(&cli, "heartbeats") == expected
    });
    up.start_again(&Options::coordinator());
    assert_eq!(warnings(&cli, "heartbeats"), expected);

    let heartbeat = |n| json!({ "name": format!("job-{n}"), "every": "1s" });
    let file = json!({ "heartbeats": Vec::from_iter((0..199).map(heartbeat)) });
    fs::write(up.directory().join("jobs.yaml"), file.to_string()).unwrap();
    ok(&cli, "apply -f jobs.yaml");
    wait::until_true_slow("the list is limited", WAIT_TIMEOUT, || {
        warnings(&cli, "heartbeats")
            .get(50)
            .is_some_and(|it| it == "150 more findings not shown")
    });
}

#[test]
fn agents_that_are_inconclusive_or_disagree_are_listed_once() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let start = |region, name: &str, script: Option<&str>| {
        let directory = up.directory().join(name);
        fs::create_dir(&directory).unwrap();
        if let Some(script) = script {
            let file = directory.join("probe");
            fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let scripts = directory.to_str().unwrap();
        Agent::start_with(
            &up,
            region,
            &[("VIGILMON_NAME", name), ("VIGILMON_SCRIPTS", scripts)],
        )
    };
    let _agents = [
        start("frankfurt", "healthy", Some("exit 0")),
        start("frankfurt", "stale", Some("exit 1")),
        start("paris", "failing", Some("exit 1")),
        start("tokyo", "broken", None),
    ];
    let flags = "--script probe --every 5s --regions frankfurt,paris,tokyo";
    for line in [
        "project add acme --trusted".to_owned(),
        format!("--project acme monitor add foreign {flags}"),
        format!("monitor add api {flags}"),
        format!("monitor add web {flags}"),
    ] {
        ok(&cli, &line);
    }
    assert_eq!(warnings(&cli, "monitors"), [] as [&str; 0]);
    wait::until_true_slow("both agents are listed", Duration::from_mins(2), || {
        matches!(&warnings(&cli, "monitors")[..], [stale, broken]
            if stale.starts_with("stale in frankfurt reports api, web down (")
                && broken.starts_with("broken in tokyo has only inconclusive results for api, web ("))
    });

    let monitor = json(&cli, "monitor show api");
    assert_eq!(monitor["status"], "up");
    assert!(
        ok(&cli, "monitor show api").contains("disagree"),
        "{monitor}"
    );
    Visitor::operator(&up)
        .get("/monitors/api")
        .shows("disagree");
}
