//! A remote agent that cannot check the targets of the local network.

use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{namespaces, programs, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};
use crate::regions_with_dns::{RegionsWithDns, SITE};

/// Starts an agent with the default address policy in the region `vps`.
fn remote_agent(fixture: &Fixture) -> Process {
    let token = ok(&fixture.cli, "agent token add --region vps --join");
    ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .env("VIGILMON_AGENT_TOKEN", token.trim())
        .start(&fixture.up.directory().join("vps.log"))
}

#[test]
fn a_declining_region_does_not_count_even_after_its_agent_is_lost() {
    let (fixture, target) = (Fixture::start(), Target::start());
    let mut agent = remote_agent(&fixture);
    let regions = ["--regions", "us-east,vps"];
    fixture.add_monitor("by-address", &target.url(), &regions);
    fixture.add_monitor(
        "by-name",
        &target.url().replace("127.0.0.1", "localhost"),
        &regions,
    );
    target.behave(Behaviour::status(503));
    let viewer = Visitor::with_role(&fixture.up, "viewer");
    for name in ["by-address", "by-name"] {
        assert_eq!(
            fixture.wait_for("incident.opened", name).regions("failing"),
            ["us-east"]
        );
        let shown = ok(&fixture.cli, &format!("monitor show {name}"));
        assert!(
            shown.contains("majority (1 of 1)") && shown.contains("not counting vps"),
            "{shown}"
        );
        let page = viewer.get(&format!("/monitors/{name}")).body;
        assert!(page.contains("the quorum does not count"), "{page}");
        let simulated = json(
            &fixture.cli,
            &format!("policy simulate {name} --down-after 1h"),
        );
        assert_eq!(
            ["current", "proposed"].map(|it| &simulated[it]["incident_count"]),
            [1, 0]
        );
    }
    agent.kill();
    wait::until_true_slow("the agent is lost", WAIT_TIMEOUT, || {
        let shown = json(&fixture.cli, "monitor show by-address").to_string();
        shown.contains("has not reported since")
    });
    target.behave(Behaviour::healthy());
    for name in ["by-address", "by-name"] {
        fixture.wait_for("incident.resolved", name);
        let shown = ok(&fixture.cli, &format!("monitor show {name}"));
        assert!(
            shown.contains("not counting vps, which cannot check"),
            "{shown}"
        );
    }
}

#[test]
fn regions_in_which_a_local_hostname_does_not_exist_decline_it() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let zone = "local=/home.arpa/";
    let mut regions = RegionsWithDns::start(&REGIONS, &[zone]);
    regions.resolvers[0].start_again(&[zone, &format!("host-record=nas.home.arpa,{SITE}")]);
    let (cli, receiver, home) = (&regions.cli, Receiver::start(), REGIONS[0]);
    let hook = receiver.url(HOOK);
    ok(
        cli,
        &format!("channel add {HOOK} --webhook {hook} --secret {SECRET}"),
    );
    let add = |name: &str, from: &str| {
        let url = regions.url(&format!("{name}.home.arpa"));
        ok(
            cli,
            &format!("monitor add {name} --http {url} --every 1s --regions {from}"),
        );
    };
    let opened = |name: &str| {
        receiver.wait_for(HOOK, name, WAIT_TIMEOUT, |it| {
            it.kind() == "incident.opened" && it.body["data"]["monitor"]["name"] == name
        })
    };
    add("nas", home);
    for remote in &REGIONS[1..] {
        ok(cli, &format!("region assign {remote}"));
    }
    wait::until_true_slow("the remote regions decline", WAIT_TIMEOUT, || {
        let shown = ok(cli, "monitor show nas");
        shown.contains("majority (1 of 1)") && json(cli, "monitor show nas")["status"] == "up"
    });
    add("nowhere", &REGIONS.join(","));
    assert_eq!(
        opened("nowhere").body["data"]["reason"]["code"],
        "dns_nxdomain"
    );

    regions.target.behave(Behaviour::status(503));
    let outage = opened("nas");
    assert_eq!(outage.body["data"]["reason"]["code"], "http_status");
    assert_eq!(outage.regions("failing"), [home]);
}

#[test]
fn an_unreachable_quorum_causes_a_warning_and_an_outage_that_escalates_after_a_silence() {
    let (fixture, target) = (Fixture::start(), Target::start());
    let _agent = remote_agent(&fixture);
    target.behave(Behaviour::status(503));
    for line in [
        format!(
            "channel add phone --webhook {} --secret {SECRET}",
            fixture.receiver.url("phone")
        ),
        format!(
            "monitor add api --http {} --every 1s --regions us-east,vps --quorum 2 --down-after 2s",
            target.url()
        ),
        format!("route add api --monitor api --to {HOOK} --then 1s=phone --remind 3s"),
    ] {
        ok(&fixture.cli, &line);
    }
    let silence = json(
        &fixture.cli,
        "silence add --monitor api --channel phone --for 1h",
    );
    wait::until_true_slow("the quorum has a warning", WAIT_TIMEOUT, || {
        ok(&fixture.cli, "monitor show api").contains("the quorum of 2 cannot be reached")
    });
    let receives = |inbox, kind| {
        fixture
            .receiver
            .wait_for(inbox, kind, WAIT_TIMEOUT * 3, |it| it.kind() == kind)
    };
    let opened = receives(HOOK, "system.opened");
    let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
    assert!(
        doctor.contains("lower the quorum") && !doctor.contains("start or repair the agents"),
        "{doctor}"
    );
    assert_eq!(
        receives(HOOK, "system.reminder").incident(),
        opened.incident()
    );
    assert!(fixture.receiver.messages("phone").is_empty());

    fixture
        .cli
        .ok(&["silence", "remove", silence["id"].as_str().unwrap()]);
    assert_eq!(
        receives("phone", "system.opened").body["data"]["step"]["route"],
        "api"
    );
    ok(&fixture.cli, "monitor pause api");
    receives("phone", "system.resolved");
}
