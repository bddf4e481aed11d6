//! Standalone agents that connect, disconnect and outlive the coordinator.

use std::time::Duration;

use rustix::process::Signal;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::fixture::{CHECK_INTERVAL, Fixture, HOOK, WAIT_TIMEOUT, first_response_at};

const REGION: &str = "sa-east";
/// Time limit for an agent to reconnect after its coordinator restarts.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A region is lost after a minute without agents, but not during the startup grace period.
const REGION_LOST_TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn standalone_daemons_notify_an_outage_once_across_a_coordinator_crash() {
    let mut coordinator = Up::start(&Options::coordinator());
    let agents = REGIONS.map(|region| Agent::start(&coordinator, region));
    let receiver = Receiver::start();
    let target = Target::start();
    let cli = coordinator.cli();
    let (hook, site) = (receiver.url(HOOK), target.url());
    cli.ok(&words(&format!(
        "channel add {HOOK} --webhook {hook} --secret {}",
        receiver::SECRET
    )));
    cli.ok(&words(&format!(
        "monitor add site --http {site} --every 1s --timeout 1s"
    )));
    target.wait_for_hits(&REGIONS, 3, WAIT_TIMEOUT);

    target.behave(Behaviour::status(503));
    let opened = receiver.wait_for(HOOK, "the alert", WAIT_TIMEOUT, |notification| {
        notification.kind() == "incident.opened"
    });
    coordinator.process().kill();
    target.wait_for_hits(&REGIONS, 3, WAIT_TIMEOUT);
    coordinator.start_again(&Options::coordinator());
    target.wait_for_hits(&REGIONS, 5, WAIT_TIMEOUT);
    assert_eq!(
        receiver.messages(HOOK).len(),
        1,
        "no duplicate notification is sent"
    );

    target.behave(Behaviour::healthy());
    let timeout = RECONNECT_TIMEOUT + WAIT_TIMEOUT;
    let resolved = receiver.wait_for(HOOK, "the recovery", timeout, |notification| {
        notification.kind() == "incident.resolved"
    });
    assert_eq!(opened.incident(), resolved.incident());
    target.wait_for_hits(&REGIONS, 3, WAIT_TIMEOUT);
    assert_eq!(receiver.messages(HOOK).len(), 2);
    drop(agents);
}

#[test]
fn a_region_that_loses_all_agents_notifies_once_without_false_outages() {
    let fixture = Fixture::with_email();
    let mut agent = Agent::start(&fixture.up, REGION);
    let target = Target::start();
    let regions = "us-east,eu-west,sa-east";
    fixture.add_monitor("site", &target.url(), &["--regions", regions]);
    target.wait_for_hits(&["us-east", "eu-west", REGION], 2, WAIT_TIMEOUT);

    agent.process().kill();
    let lost = |kind: &'static str| {
        move |delivery: &vigilmon_tests::receiver::Delivery| {
            delivery.kind() == kind && delivery.body["data"]["reason"]["code"] == "region_lost"
        }
    };
    let opened = fixture.receiver.wait_for(
        HOOK,
        "region_lost",
        REGION_LOST_TIMEOUT,
        lost("system.opened"),
    );
    assert!(opened.body["data"]["monitor"].is_null());
    assert_eq!(opened.body["data"]["incident"]["scope"], "system");
    let text = opened.body["data"]["reason"]["text"].as_str().unwrap();
    assert!(text.contains("SA-East"), "{text}");
    fixture.wait_for_checks(5);
    assert_eq!(
        fixture.monitor("site")["status"],
        "up",
        "two of three regions still vote up"
    );

    agent.start_again();
    fixture.receiver.wait_for(
        HOOK,
        "the region's recovery",
        REGION_LOST_TIMEOUT,
        lost("system.resolved"),
    );
    fixture.wait_for_checks(3);
    let kinds: Vec<String> = fixture
        .receiver
        .messages(HOOK)
        .iter()
        .map(|notification| notification.kind().to_owned())
        .collect();
    assert_eq!(kinds, ["system.opened", "system.resolved"]);
}

#[test]
fn an_outage_that_began_during_coordinator_downtime_is_notified() {
    let mut fixture = Fixture::with_email();
    let agents = ["sa-east", "af-south"].map(|region| Agent::start(&fixture.up, region));
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &["--regions", "sa-east,af-south"]);

    fixture.up.process().kill();
    target.behave(Behaviour::status(503));
    target.wait_for_hits(&["sa-east", "af-south"], 3, CHECK_INTERVAL * 20);
    fixture.restart();
    let timeout = RECONNECT_TIMEOUT + WAIT_TIMEOUT;
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the alert", timeout, |notification| {
            notification.kind() == "incident.opened" && notification.monitor() == "site"
        });
    assert_eq!(opened.regions("failing"), ["af-south", "sa-east"]);
    fixture.wait_for_checks(3);
    assert_eq!(fixture.webhook_events("site"), ["incident.opened"]);

    let results = ["monitor", "results", "site", "--since", "10m"];
    wait::until_true_slow("the buffered results are uploaded", WAIT_TIMEOUT, || {
        let results = fixture.cli.rows(&results);
        let failed = results.iter().filter(|row| row["outcome"] == "down");
        failed.count() >= 6
    });
    drop(agents);
}

#[test]
fn an_agent_with_a_revoked_token_is_disconnected_and_cannot_reconnect() {
    let mut fixture = Fixture::start();
    let mut agent = Agent::start(&fixture.up, REGION);
    let of_region = || {
        let agents = fixture.cli.rows(&["agent", "list"]);
        agents.into_iter().find(|row| row["region"] == REGION)
    };
    let row = wait::until("the agent is listed", WAIT_TIMEOUT, of_region);
    wait::until_true_slow("the agent is connected", WAIT_TIMEOUT, || {
        of_region().is_some_and(|row| row["state"] == "connected")
    });

    let tokens = fixture.cli.rows(&["agent", "token", "list"]);
    let token = tokens
        .iter()
        .find(|token| token["region"] == REGION)
        .unwrap();
    let revoke = ["agent", "token", "revoke", token["id"].as_str().unwrap()];
    let name = row["name"].as_str().unwrap();
    let note = format!("note: disconnected 1 agent that used this token: {name}\n");
    let revoked = fixture.cli.run(&revoke);
    assert!(revoked.err.contains(&note), "{revoked:#?}");
    let repeated = fixture.cli.run(&revoke);
    assert!(!repeated.err.contains("disconnected"), "{repeated:#?}");
    assert_eq!((revoked.code, repeated.code), (0, 0));
    wait::until_true_slow("the revoked agent is disconnected", WAIT_TIMEOUT, || {
        of_region().is_none_or(|now| now["state"] != "connected")
    });
    agent.start_again();
    fixture.wait_for_checks(5);
    assert!(
        of_region().is_none_or(|now| now["state"] != "connected"),
        "{row:#}"
    );
    let logged = wait::until("the rejection is logged", WAIT_TIMEOUT, || {
        let log = fixture.up.process().log();
        let line = log.lines().find(|it| it.contains("agent token rejected"));
        line.map(str::to_owned)
    });
    assert!(logged.contains("127.0.0.1"), "{logged}");
    assert!(!logged.contains("vta_"), "{logged}");
}

#[test]
fn an_agent_that_is_stopped_during_a_check_and_continued_reports_no_outage() {
    /// Also the time that this test has to send its signal.
    const TIMEOUT: Duration = Duration::from_secs(5);
    /// Marks the one request that gets no response.
    const HELD: u16 = 202;
    let fixture = Fixture::with_email();
    let mut agent = Agent::start(&fixture.up, REGION);
    let target = Target::start();
    let (url, timeout) = (target.url(), format!("{}s", TIMEOUT.as_secs()));
    let add = [
        "monitor",
        "add",
        "site",
        "--http",
        &url,
        "--regions",
        REGION,
        "--every",
        &timeout,
        "--timeout",
        &timeout,
    ];
    fixture.cli.ok(&add);
    fixture.wait_for_status("site", "up");

    let held = Behaviour {
        status: HELD,
        ..Behaviour::silent()
    };
    target.behave_once_in(REGION, held);
    let requested_at = wait::until("a check is in progress", WAIT_TIMEOUT, || {
        first_response_at(&target, HELD)
    });
    agent.process().signal(Signal::STOP);
    wait::until_true("the check timeout has elapsed", WAIT_TIMEOUT, || {
        requested_at.elapsed() > TIMEOUT + CHECK_INTERVAL
    });
    agent.process().signal(Signal::CONT);

    let results = || {
        fixture
            .cli
            .rows(&["monitor", "results", "site", "--since", "10m"])
    };
    wait::until_true_slow("the agent reports its pause", WAIT_TIMEOUT, || {
        results().iter().any(|row| {
            let text = row["reason"]["text"].as_str().unwrap_or_default();
            row["outcome"] == "inconclusive" && text.contains("the agent stalled")
        })
    });
    target.wait_for_hits(&[REGION], 1, WAIT_TIMEOUT);
    fixture.wait_for_status("site", "up");
    let rows = results();
    assert!(rows.iter().all(|row| row["outcome"] != "down"), "{rows:#?}");
    assert_eq!(fixture.webhook_events("site"), Vec::<String>::new());
}

#[test]
fn monitors_are_checked_and_outages_are_notified_after_a_rollout_under_new_names() {
    let fixture = Fixture::with_email();
    let start = |n: usize| {
        let name = format!("pod-{n}");
        let agent = Agent::start_with(&fixture.up, REGION, &[("VIGILMON_NAME", &name)]);
        wait::until_true_slow("the new agent is connected", WAIT_TIMEOUT, || {
            let agents = fixture.cli.rows(&["agent", "list"]);
            let mut named = agents.iter().filter(|row| row["name"] == name.as_str());
            named.any(|row| row["state"] == "connected")
        });
        agent
    };
    let mut agent = start(0);
    let target = Target::start();
    let monitors = ["one", "two", "three"];
    for name in monitors {
        let timing = ["--every", "5s", "--timeout", "5s", "--regions", REGION];
        let url = target.url();
        let add = ["monitor", "add", name, "--http", &url];
        fixture.cli.ok(&[&add[..], &timing].concat());
        fixture.wait_for_status(name, "up");
    }
    for (n, signal) in (1..).zip([Signal::TERM, Signal::KILL, Signal::TERM, Signal::KILL]) {
        let mut old = std::mem::replace(&mut agent, start(n));
        old.process().signal(signal);
        old.process().wait(WAIT_TIMEOUT);
    }
    target.behave(Behaviour::status(503));
    for name in monitors {
        fixture.wait_for("incident.opened", name);
        assert_eq!(fixture.webhook_events(name), ["incident.opened"]);
    }
}

#[test]
fn doctor_reports_agents_that_share_a_name_and_token() {
    let fixture = Fixture::with_email();
    let mut agent = Agent::start_with(&fixture.up, REGION, &[("VIGILMON_NAME", "twin")]);
    wait::until_true("the first process is connected", WAIT_TIMEOUT, || {
        agent.process().log().contains("session established")
    });
    for _ in 0..3 {
        let twin = agent.duplicate();
        // The displaced process exits, and its supervisor would start another.
        std::mem::replace(&mut agent, twin)
            .process()
            .wait(WAIT_TIMEOUT);
    }
    let report = fixture.cli.run(&["doctor"]).out;
    assert!(
        report.contains("several processes run as twin in sa-east"),
        "{report}"
    );
}
