//! Several `vigilmon up` on one database: each new leader checks all built-in regions.

use std::fs;

use rustix::process::Signal;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, ok};
use vigilmon_tests::database::Database;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{self, Options, Up};
use vigilmon_tests::{background, wait};

use super::add_hook;
use crate::fixture::{HOOK, WAIT_TIMEOUT};

/// The database and keys that the nodes share.
struct Installation {
    database: Database,
    directory: tempfile::TempDir,
}

impl Installation {
    fn new() -> Self {
        Self {
            database: Database::create(),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    fn options(&self, more: &[&str]) -> Options {
        let keys = self.directory.path().join("keys");
        let shared = ["--store", &self.database.url(), "--keys"];
        let options = Options::new().embedded().default_region().args(&shared);
        options.args(&[keys.to_str().unwrap()]).args(more)
    }
}

fn add_site(cli: &Cli, name: &str, region: &str) -> Target {
    let site = Target::start();
    let url = site.url();
    ok(
        cli,
        &format!("monitor add {name} {url} --every 1s --regions {region}"),
    );
    site.wait_for_hits(&[region], 2, WAIT_TIMEOUT);
    site
}

#[track_caller]
fn assert_pages_once(receiver: &Receiver, site: &Target, name: &str, region: &str) {
    // A failover can take as long as an alert.
    site.behave(Behaviour::status(503));
    receiver.wait_for(HOOK, "the outage", 3 * WAIT_TIMEOUT, |it| {
        it.monitor() == name
    });
    site.wait_for_hits(&[region], 3, WAIT_TIMEOUT);
    let mut all = receiver.messages(HOOK);
    all.retain(|it| it.monitor() == name);
    let kinds = Vec::from_iter(all.iter().map(|it| it.kind()));
    assert_eq!(kinds, ["incident.opened"]);
}

#[track_caller]
fn wait_until_leading(up: &mut Up) {
    wait::until_true("the node leads", 2 * WAIT_TIMEOUT, || {
        up.process().log().contains("Vigilmon is ready")
    });
}

/// Waits for an event of the `configuration_rejected` incident.
#[track_caller]
fn wait_for_report(receiver: &Receiver, kind: &str) {
    receiver.wait_for(HOOK, kind, 2 * WAIT_TIMEOUT, |it| {
        it.kind() == kind && it.body["data"]["reason"]["code"] == "configuration_rejected"
    });
}

fn regions(cli: &Cli) -> Vec<serde_json::Value> {
    let rows = cli.rows(&["region", "list"]);
    Vec::from_iter(rows.iter().map(|it| it["region"].clone()))
}

#[test]
fn a_new_standby_checks_the_regions_of_the_leader_that_it_replaces() {
    let installation = Installation::new();
    let mut first = Up::start(&installation.options(&[]));
    assert_eq!(regions(&first.cli()), ["local"]);
    let receiver = add_hook(&first.cli());
    let site = add_site(&first.cli(), "site", "local");
    let tenant = add_project(&first.cli(), "acme", "");
    let tenant = first.cli().env("VIGILMON_TOKEN", &tenant);
    let label = ["--region", "garage", "--label", "vigilmon up"];
    tenant.ok(&[&["agent", "token", "add"][..], &label].concat());

    let mut second = Up::start(&installation.options(&[]));
    first.stop();
    assert_pages_once(&receiver, &site, "site", "local");
    assert_eq!(regions(&second.cli()), ["local"]);
    let log = second.process().log();
    assert!(log.contains("Regions        local"), "{log}");
    assert!(!log.contains("garage"), "{log}");
}

#[test]
fn a_former_leader_checks_a_region_that_was_added_while_it_was_a_standby() {
    let installation = Installation::new();
    let mut first = Up::start(&installation.options(&["--regions", "attic"]));
    first.start_again(&installation.options(&[]));
    let receiver = add_hook(&first.cli());
    let mut second = Up::start(&installation.options(&["--regions", "attic,cellar"]));
    first.process().signal(Signal::STOP);
    wait_until_leading(&mut second);
    first.process().signal(Signal::CONT);
    let site = add_site(&second.cli(), "site", "cellar");
    wait::until_true("the first is a standby", WAIT_TIMEOUT, || {
        first.process().log().contains("running as standby")
    });

    second.stop();
    assert_pages_once(&receiver, &site, "site", "cellar");
}

#[test]
fn a_region_that_several_nodes_ran_is_removed_and_stays_removed() {
    let installation = Installation::new();
    let mut first = Up::start(&installation.options(&["--regions", "attic,cellar,garage"]));
    let receiver = add_hook(&first.cli());
    ok(&first.cli(), "agent token add --region garage");
    let mut second = Up::start(&installation.options(&["--regions", "attic,cellar,garage"]));
    first.stop();
    wait_until_leading(&mut second);
    second.stop();

    first.start_again(&installation.options(&["--regions", "attic"]));
    assert_eq!(regions(&first.cli()), ["attic", "garage"]);
    first.stop();
    second.start_again(&installation.options(&[]));
    assert_eq!(regions(&second.cli()), ["attic", "garage"]);
    let site = add_site(&second.cli(), "site", "attic");
    assert_pages_once(&receiver, &site, "site", "attic");
}

#[test]
fn a_former_leader_checks_its_region_that_was_removed_while_it_was_a_standby() {
    let installation = Installation::new();
    let both = installation.options(&["--regions", "attic,cellar"]);
    let mut first = Up::start(&both);
    let receiver = add_hook(&first.cli());
    let mut second = Up::start(&both);
    first.stop();
    wait_until_leading(&mut second);
    second.process().signal(Signal::STOP);
    first.start_again(&installation.options(&["--regions", "attic"]));
    wait::until_true("the region is removed", 2 * WAIT_TIMEOUT, || {
        first.process().log().contains("removed the unused region")
    });
    assert_eq!(regions(&first.cli()), ["attic"]);
    second.process().signal(Signal::CONT);

    first.stop();
    wait::until_true("the region is back", 2 * WAIT_TIMEOUT, || {
        regions(&second.cli()) == ["attic", "cellar"]
    });
    let site = add_site(&second.cli(), "site", "cellar");
    assert_pages_once(&receiver, &site, "site", "cellar");
}

#[test]
fn a_process_without_errors_resolves_the_report_when_it_leads_again() {
    let installation = Installation::new();
    let file = installation.directory.path().join("jobs.yaml");
    let mut first = Up::start(&installation.options(&[]));
    let receiver = add_hook(&first.cli());
    let _site = add_site(&first.cli(), "site", "local");
    let mut second = Up::start(&installation.options(&[]));
    first.process().signal(Signal::STOP);
    wait_until_leading(&mut second);
    second.stop();
    second.start_again(&installation.options(&["-f", file.to_str().unwrap()]));
    wait_for_report(&receiver, "system.opened");

    first.process().signal(Signal::CONT);
    second.stop();
    wait_for_report(&receiver, "system.resolved");
}

#[test]
fn a_standby_exits_with_a_rejected_file_and_resolves_the_report_with_a_valid_one() {
    let installation = Installation::new();
    let file = installation.directory.path().join("jobs.yaml");
    let with_file = installation.options(&["-f", file.to_str().unwrap()]);
    let mut first = Up::start(&installation.options(&[]));
    let receiver = add_hook(&first.cli());
    let site = add_site(&first.cli(), "site", "local");
    first.start_again(&with_file);
    wait_for_report(&receiver, "system.opened");

    let unknown_region = "monitors: [{name: a, tcp: {address: 'a.test:1'}, regions: [mars]}]";
    for (text, expected) in [("job: []", "unknown"), (unknown_region, "`mars`")] {
        fs::write(&file, text).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let mut standby = up::launch_in(directory.path(), &with_file);
        assert_eq!(standby.wait(WAIT_TIMEOUT).code(), Some(1));
        assert!(standby.log().contains(expected), "{}", standby.log());
    }
    assert_eq!(
        background::get(&first.url("/health/ready")).unwrap().status,
        200
    );

    fs::write(&file, "heartbeats: [{name: job, every: 1h}]").unwrap();
    let mut second = Up::start(&with_file);
    wait::until_true("the file is applied", WAIT_TIMEOUT, || {
        second.process().log().contains("Vigilmon is on standby")
    });
    first.stop();
    wait_for_report(&receiver, "system.resolved");
    assert_pages_once(&receiver, &site, "site", "local");
}
