//! Outages that agents cannot confirm, because of DNS faults or denied addresses, are still notified.

use std::time::Duration;

use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::receiver::{Delivery, Receiver, SECRET};
use vigilmon_tests::target::Behaviour;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::{namespaces, wait};

use crate::fixture::{HOOK, WAIT_TIMEOUT};
use crate::regions_with_dns::{RegionsWithDns, SITE};

const HOST: &str = "www.shop.test";
const FREQUENT: &str = "--every 2s --timeout 2s";
const UNEVALUATED: &str = "monitors_unjudged";
/// Twice the expected delay, and half of the five minutes that apply without a known reason.
const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(150);

struct Scenario {
    regions: RegionsWithDns,
    receiver: Receiver,
}

impl Scenario {
    /// Returns `None` in the parent process, after the test has passed in its network namespace.
    fn start(region_count: usize) -> Option<Self> {
        if !namespaces::enter_network_with(SITE) {
            return None;
        }
        let record = format!("host-record={HOST},{SITE}");
        let regions =
            RegionsWithDns::start(&REGIONS[..region_count], &[&record, "local=/shop.test/"]);
        let receiver = Receiver::start();
        let url = receiver.url(HOOK);
        ok(
            &regions.cli,
            &format!("channel add {HOOK} --webhook {url} --secret {SECRET}"),
        );
        Some(Self { regions, receiver })
    }

    /// Adds an HTTP monitor of [`HOST`] in all regions.
    fn add(&self, name: &str, flags: &str) {
        let url = self.regions.url(HOST);
        let regions = REGIONS[..self.regions.resolvers.len()].join(",");
        ok(
            &self.regions.cli,
            &format!("monitor add {name} --http {url} --regions {regions} {flags}"),
        );
    }

    /// Adds a monitor that is checked frequently, and waits until it has passed in every region.
    fn add_passing(&self, name: &str) {
        self.add(name, FREQUENT);
        wait::until_true_slow("every region has passed", WAIT_TIMEOUT, || {
            let results = self.regions.cli.rows(&["monitor", "results", name]);
            REGIONS[..self.regions.resolvers.len()]
                .iter()
                .all(|region| {
                    results
                        .iter()
                        .any(|it| it["region"] == *region && it["outcome"] == "up")
                })
        });
    }

    fn status(&self, name: &str) -> String {
        let monitor = json(&self.regions.cli, &format!("monitor show {name}"));
        monitor["status"].as_str().unwrap().to_owned()
    }

    #[track_caller]
    fn wait_for_result(&self, name: &str, code: &str) {
        wait::until_true_slow(code, WAIT_TIMEOUT, || {
            let results = self.regions.cli.rows(&["monitor", "results", name]);
            results.iter().any(|it| it["reason"]["code"] == code)
        });
    }

    /// Waits for a new system incident with this code, whose reason contains all `parts`.
    #[track_caller]
    fn wait_for_system_incident(&self, code: &str, parts: &[&str]) -> Delivery {
        let description = format!("{code} with {parts:?}");
        self.receiver
            .wait_for(HOOK, &description, NOTIFICATION_TIMEOUT, |it| {
                let reason = &it.body["data"]["reason"];
                let text = reason["text"].as_str().unwrap_or_default();
                it.kind() == "system.opened"
                    && reason["code"] == code
                    && parts.iter().all(|part| text.contains(part))
            })
    }

    #[track_caller]
    fn assert_no_monitor_incident(&self) {
        for message in self.receiver.messages(HOOK) {
            assert!(message.kind().starts_with("system."), "{}", message.body);
        }
    }
}

impl Drop for Scenario {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!(
                "{}",
                self.regions
                    .cli
                    .run(&["incident", "list", "-o", "json"])
                    .out
            );
        }
    }
}

#[test]
fn a_record_that_changes_to_a_denied_address_does_not_lower_the_quorum() {
    const DENIED: &str = "192.168.1.20";
    let Some(mut scenario) = Scenario::start(3) else {
        return;
    };
    scenario.add_passing("shop");
    for resolver in &mut scenario.regions.resolvers[..2] {
        resolver.start_again(&[&format!("host-record={HOST},{DENIED}"), "local=/shop.test/"]);
    }
    scenario.wait_for_system_incident(UNEVALUATED, &["shop", DENIED]);
    assert_eq!(scenario.status("shop"), "unknown");
    scenario.assert_no_monitor_incident();
}

#[test]
fn an_outage_and_its_recovery_are_notified_while_one_of_two_regions_has_no_resolver() {
    let Some(scenario) = Scenario::start(2) else {
        return;
    };
    scenario.add_passing("shop");
    scenario.regions.resolvers[0].stop_responding();
    scenario.wait_for_result("shop", "agent_resolver");
    scenario.regions.target.behave(Behaviour::status(503));
    let opened = scenario.wait_for_system_incident("region_lost", &["shop is down", "no quorum"]);

    scenario.regions.target.behave(Behaviour::healthy());
    scenario
        .receiver
        .wait_for(HOOK, "the recovery", NOTIFICATION_TIMEOUT, |it| {
            it.kind() == "system.resolved" && it.incident() == opened.incident()
        });
    scenario.assert_no_monitor_incident();
}

#[test]
fn an_inconclusive_first_check_is_retried_before_the_next_interval() {
    let Some(scenario) = Scenario::start(1) else {
        return;
    };
    scenario.regions.resolvers[0].stop_responding();
    scenario.add("daily", "--every 24h --timeout 2s");
    scenario.wait_for_result("daily", "agent_resolver");
    scenario.regions.resolvers[0].resume_responding();
    wait::until_true_slow("a retry passes", NOTIFICATION_TIMEOUT, || {
        scenario.status("daily") == "up"
    });
}

#[test]
fn newly_unevaluated_monitors_open_a_further_incident() {
    let Some(scenario) = Scenario::start(1) else {
        return;
    };
    ok(
        &scenario.regions.cli,
        &format!(
            "monitor add backup --script misspelled --regions {} {FREQUENT}",
            REGIONS[0]
        ),
    );
    scenario.add_passing("shop");
    let first = scenario.wait_for_system_incident(UNEVALUATED, &["backup"]);

    scenario.regions.resolvers[0].stop_responding();
    let second = scenario.wait_for_system_incident(UNEVALUATED, &["shop", "resolver"]);
    assert_ne!(first.incident(), second.incident());
}

#[test]
fn an_excluded_monitor_is_not_reported_until_its_route_is_removed() {
    let Some(mut scenario) = Scenario::start(1) else {
        return;
    };
    scenario.add("test", &format!("{FREQUENT} --label env=staging"));
    scenario.add_passing("shop");
    let exclude = "route add staging --label env=staging --to nobody";
    ok(&scenario.regions.cli, exclude);
    scenario.regions.resolvers[0].start_again(&[]);
    let opened = scenario.wait_for_system_incident(UNEVALUATED, &["shop"]);
    assert_eq!(
        opened.body["data"]["system"]["affected"],
        serde_json::json!(["shop"])
    );
    ok(&scenario.regions.cli, "route remove staging");
    let is_report = |it: &Delivery| it.body["data"]["system"]["affected"][0] == "test";
    scenario
        .receiver
        .wait_for(HOOK, "the report", NOTIFICATION_TIMEOUT, is_report);
}

#[test]
fn monitors_whose_lookups_are_refused_are_reported_to_their_channels_but_not_as_down() {
    let Some(mut scenario) = Scenario::start(1) else {
        return;
    };
    let (cli, phone) = (&scenario.regions.cli, scenario.receiver.url("phone"));
    ok(
        cli,
        &format!("channel add phone --webhook {phone} --secret {SECRET}"),
    );
    ok(cli, &format!("route add all --to {HOOK}"));
    ok(cli, "route add urgent --severity critical --to phone");
    scenario.add_passing("shop");
    scenario.add("blog", &format!("{FREQUENT} --severity info"));
    scenario.add("wiki", &format!("{FREQUENT} --down-after 10m"));
    // Without the zone or an upstream server, dnsmasq refuses as it does when its queue is full.
    scenario.regions.resolvers[0].start_again(&[]);
    for (name, severity) in [("shop", "critical"), ("blog", "info")] {
        let opened = scenario
            .wait_for_system_incident(UNEVALUATED, &[name, "refused or referred the query"]);
        assert_eq!(opened.body["data"]["incident"]["severity"], severity);
    }
    let is_any = |_: &Delivery| true;
    scenario
        .receiver
        .wait_for("phone", "the page", WAIT_TIMEOUT, is_any);
    for page in scenario.receiver.messages("phone") {
        assert_eq!(
            page.body["data"]["system"]["affected"],
            serde_json::json!(["shop"])
        );
    }
    scenario.assert_no_monitor_incident();
}
