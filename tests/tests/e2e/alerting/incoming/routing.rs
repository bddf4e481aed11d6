//! Each alert pages the right team, an excluded one pages nobody, and an omitted one is reported.

use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, json, ok, words};
use vigilmon_tests::receiver::{Delivery, Receiver, SECRET};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use super::{open_incidents, post, url};
use crate::cli::restoration::{applied, apply};
use crate::cli::undo::latest;
use crate::fixture::WAIT_TIMEOUT;

const TEAMS: [&str; 2] = ["shop", "platform"];
const EXCLUDE: &str = "route add staging --label env=staging --to nobody";

/// A coordinator with a webhook for each of the [`TEAMS`].
struct Teams {
    up: Up,
    cli: Cli,
    receiver: Receiver,
    url: String,
}

impl Teams {
    fn start(options: &Options) -> Self {
        let (up, receiver) = (Up::start(options), Receiver::start());
        let cli = up.cli();
        for team in TEAMS {
            let url = receiver.url(team);
            ok(
                &cli,
                &format!("channel add {team} --webhook {url} --secret {SECRET}"),
            );
        }
        let url = url(&cli);
        Self {
            up,
            cli,
            receiver,
            url,
        }
    }

    /// Adds a route for each team, and returns the warnings about the second.
    fn divide(&self) -> String {
        ok(&self.cli, "route add shop --label team=shop --to shop");
        let rest = "route add rest --label team!=shop --label env!=staging --to platform";
        self.cli.run(&words(rest)).err
    }

    fn fire(&self, labels: &Value) {
        assert_eq!(post(&self.url, [json!({"labels": labels})]), 200);
    }

    /// The names of the alerts and jobs that a team was paged for, and `system` for each system incident.
    fn pages(&self, team: &str) -> Vec<String> {
        let name = |it: &Delivery| match it.kind() {
            "incident.opened" => Some(it.monitor().to_owned()),
            "system.opened" => Some("system".to_owned()),
            _ => None,
        };
        let messages = self.receiver.messages(team);
        messages.iter().filter_map(name).collect()
    }

    #[track_caller]
    fn assert_pages(&self, expected: [&[&str]; 2]) {
        wait::until_true("the pages arrive", WAIT_TIMEOUT, || {
            let mut teams = TEAMS.iter().zip(expected);
            teams.all(|(team, pages)| self.pages(team).len() >= pages.len())
        });
        // A test is delivered after the earlier notifications of its channel.
        for team in TEAMS {
            ok(&self.cli, &format!("channel test {team}"));
        }
        assert_eq!(TEAMS.map(|it| self.pages(it)), expected);
    }

    fn explain(&self, labels: &str) -> String {
        ok(&self.cli, &format!("route explain --label {labels}"))
    }

    fn reports(&self) -> Vec<Value> {
        let mut open = open_incidents(&self.cli);
        open.retain(|it| it["reason"]["code"] == "alerts_unreported");
        open
    }
}

#[test]
fn only_a_route_to_nobody_keeps_an_alert_from_paging() {
    let mut teams = Teams::start(&Options::coordinator());
    let warning =
        "critical alerts with env=staging match no route, and would open a system incident";
    let warned = teams.divide();
    assert!(warned.contains(warning), "{warned}");
    let unrouted = "a system incident would report this alert to platform, shop (once";
    assert!(teams.explain("env=staging").contains(unrouted));
    ok(
        &teams.cli,
        "heartbeat add job --every 1h --label env=staging",
    );
    let is_reported = |cli: &Cli| cli.run(&["doctor"]).out.contains("when job fails");
    assert!(is_reported(&teams.cli));

    ok(&teams.cli, EXCLUDE);
    teams.up.start_again(&Options::coordinator());
    assert!(!is_reported(&teams.cli));
    let excluded = "route staging notifies nobody";
    assert!(teams.explain("env=staging").contains(excluded));
    let explained = json(&teams.cli, "route explain job");
    assert_eq!(explained["scopes"][0]["note"], excluded);
    let export = ok(&teams.cli, "export");
    assert_eq!(applied(&teams.cli, &export, "").out, "no changes\n");
    teams.fire(&json!({"alertname": "Noise", "env": "staging"}));
    teams.fire(&json!({"alertname": "Cart", "env": "staging", "team": "shop"}));
    teams.fire(&json!({"alertname": "Disk"}));
    teams.assert_pages([&["Cart"], &["Disk"]]);
    assert_eq!(open_incidents(&teams.cli).len(), 3);

    ok(&teams.cli, "route remove staging");
    teams.assert_pages([&["Cart", "system"], &["Disk", "system"]]);
    let summary = teams.reports()[0]["reason"]["text"].to_string();
    assert!(
        summary.ends_with("`nobody` if this is intended\""),
        "{summary}"
    );
}

#[test]
fn a_route_to_nobody_keeps_default_routing_for_everything_else() {
    let teams = Teams::start(&Options::coordinator());
    let operator = Visitor::operator(&teams.up);
    operator.get("/new/route").shows("value=\"nobody\"");
    let form = [
        ("name", "staging"),
        ("labels", "env=staging"),
        ("to", "nobody"),
    ];
    operator.post("/new/route", &form);
    let page = operator.get("/alerts/routing?of=env%3Dstaging");
    page.shows("Route staging notifies nobody.");
    for env in ["staging", "production"] {
        let add = format!("heartbeat add {env} --every 1h --label env={env}");
        background::get(&format!("{}/fail", ok(&teams.cli, &add).trim())).unwrap();
    }
    teams.assert_pages([&["production"]; 2]);
}

#[test]
fn a_route_to_nobody_is_narrow_and_cannot_be_confused_with_a_channel() {
    let teams = Teams::start(&Options::coordinator());
    let cli = &teams.cli;
    for (flags, expected) in [
        ("--label env!=prod", "alerts without labels"),
        (
            "--label incoming=true --severity info",
            "alerts without labels",
        ),
        ("--label a=b --to shop", "cannot have channels"),
        ("--label a=b --then 5m=shop", "cannot have escalation steps"),
        ("--label a=b --remind 5m", "cannot have reminders"),
        ("--label a=b --event opened", "cannot have events"),
    ] {
        let done = cli.run(&words(&format!("route add wide --to Nobody {flags}")));
        assert!(done.code != 0 && done.err.contains(expected), "{done:#?}");
    }
    ok(cli, EXCLUDE);
    let reserved = "route `staging` uses `nobody`";
    let rename = "channel edit shop --rename nobody";
    assert!(cli.run(&words(rename)).err.contains(reserved));
    let file = "channels: [{name: nobody, webhook: {url: 'http://127.0.0.1:1/'}}]";
    assert!(apply(cli, file, "").err.contains(reserved));

    ok(cli, "route remove staging");
    let removal = latest(cli);
    ok(cli, rename);
    let undone = cli.run(&["undo", &removal]);
    assert!(
        undone.code != 0 && undone.err.contains("would notify"),
        "{undone:#?}"
    );
    ok(cli, "route add all --to nobody");
    let form = Visitor::operator(&teams.up).get("/new/route").body;
    assert_eq!(form.matches("Nobody").count(), 1, "only the hint has it");
    teams.fire(&json!({"alertname": "Disk"}));
    let is_page = |it: &Delivery| it.monitor() == "Disk";
    teams
        .receiver
        .wait_for("shop", "the page", WAIT_TIMEOUT, is_page);
}

#[test]
fn each_kind_of_unrouted_alert_is_reported_once() {
    let restart_behind = |teams: &mut Teams, minutes: u64| {
        let (options, behind) = (
            Options::coordinator().fault("none"),
            Duration::from_mins(minutes),
        );
        teams.receiver.set_clock_behind(behind);
        let seconds = behind.as_secs().to_string();
        teams
            .up
            .start_again(&options.env("VIGILMON_FAULT_CLOCK_BEHIND", &seconds));
    };
    let options = Options::coordinator().fault("none");
    let mut teams = Teams::start(&options.env("VIGILMON_FAULT_CLOCK_BEHIND", "1800"));
    teams.receiver.set_clock_behind(Duration::from_mins(30));
    teams.divide();
    ok(&teams.cli, "route add log --event resolved --to platform");
    let staging = |pod| json!({"alertname": "Down", "env": "staging", "pod": pod});
    teams.fire(&staging("a"));
    teams.assert_pages([&["system"]; 2]);
    let id = teams.reports()[0]["id"].clone();
    teams.cli.ok(&["incident", "ack", id.as_str().unwrap()]);

    restart_behind(&mut teams, 15);
    teams.fire(&staging("b"));
    ok(&teams.cli, "route remove shop");
    wait::until_true_slow("the pod is listed", WAIT_TIMEOUT, || {
        teams.reports()[0]["system"]["affected"][1] == "Down (b)"
    });
    assert_eq!(teams.reports()[0]["id"], id);
    teams.fire(&json!({"alertname": "Down", "team": "shop"}));
    teams.assert_pages([&["system"; 2]; 2]);
    assert_eq!(teams.reports()[0]["system"]["affected"][0], "Down");

    restart_behind(&mut teams, 0);
    teams.fire(&json!({"alertname": "Disk"}));
    teams.assert_pages([&["system"; 2], &["system", "system", "Disk"]]);
}

#[test]
fn an_unrouted_alert_is_reported_when_its_silence_ends() {
    let teams = Teams::start(&Options::coordinator());
    teams.divide();
    let silence = json(&teams.cli, "silence add --label env=staging --for 1h");
    assert!(teams.explain("env=staging").contains("after its silence"));
    teams.fire(&json!({"alertname": "Noise", "env": "staging"}));
    teams.fire(&json!({"alertname": "Disk"}));
    teams.assert_pages([&[], &["Disk"]]);
    assert_eq!(teams.reports().len(), 0);
    let id = silence["id"].as_str().unwrap();
    teams.cli.ok(&["silence", "remove", id]);
    teams.assert_pages([&["system"], &["Disk", "system"]]);
}

#[test]
fn an_alert_with_many_labels_pages_its_team_and_is_silenced_alone() {
    let teams = Teams::start(&Options::coordinator());
    teams.divide();
    // The hosts differ only in a label that a silence has no room for.
    let on = |host: &str| {
        let mut labels = json!({"alertname": "Load", "team": "shop"});
        labels["a_label_with_the_longest_key_of_all_that_has_the_host"] = json!(host);
        for n in 0..220 {
            labels[format!("feature_node_kubernetes_io_cpu_cpuid_F{n:03}")] = json!("true");
        }
        labels
    };
    teams.fire(&on("node1"));
    teams.assert_pages([&["Load"], &[]]);
    let id = open_incidents(&teams.cli)[0]["id"].clone();
    let silence = format!("/incidents/{}/silence", id.as_str().unwrap());
    Visitor::operator(&teams.up).post(&silence, &[]).expect(303);
    teams.fire(&on("node2"));
    teams.assert_pages([&["Load"; 2], &[]]);
    let labels = &teams.cli.rows(&["silence", "list"])[0]["labels"];
    assert_eq!(labels["team"], "shop");
}

#[test]
fn a_list_after_not_equal_is_rejected_unless_a_file_or_the_stored_route_has_it() {
    let teams = Teams::start(&Options::coordinator());
    let advice = "use `env!~dev|te\\.st` for several";
    let add = "route add night --label env!=dev,te.st --to shop";
    let error = fails(&teams.cli, add, 1);
    assert!(error.contains(advice), "{error}");
    let error = fails(&teams.cli, &add.replace(',', "|"), 1);
    assert!(error.contains(advice), "{error}");
    let file = "routes: [{name: night, match: {labels: ['env!=dev,te.st']}, to: [shop]}]";
    let done = applied(&teams.cli, file, "");
    assert!((done.out + &done.err).contains(advice));
    ok(&teams.cli, "route edit night --to platform");
}
