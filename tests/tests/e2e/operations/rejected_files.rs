//! `vigilmon up -f` keeps monitoring if its files cannot be applied, and reports that once.

use std::fs;

use vigilmon_tests::command_line::ok;
use vigilmon_tests::receiver::Delivery;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

const FILE: &str = "export.yaml";

fn reports(fixture: &Fixture) -> Vec<Delivery> {
    let mut all = fixture.receiver.messages(HOOK);
    all.retain(|it| it.body["data"]["reason"]["code"] == "configuration_rejected");
    all
}

/// Restarts with these arguments, and asserts how many reports have been opened or resolved by then.
#[track_caller]
fn restart(fixture: &mut Fixture, arguments: &[&str], count: usize) {
    fixture.up.stop();
    fixture.up.start_again(&Options::new().args(arguments));
    wait::until_true("the report arrives", WAIT_TIMEOUT, || {
        reports(fixture).len() >= count
    });
    fixture.wait_for_checks(2);
    let kinds = Vec::from_iter(reports(fixture).iter().map(|it| it.kind().to_owned()));
    let expected = ["system.opened", "system.resolved"].repeat(count);
    assert_eq!(kinds, expected[..count]);
}

#[test]
fn an_edit_that_outdates_the_file_does_not_stop_monitoring() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    let header = ["--header", "X-Forwarded-Host: shop.example.com"];
    fixture.add_monitor("site", &site.url(), &header);
    let file = fixture.up.directory().join(FILE);
    let export = ok(&fixture.cli, "export") + "heartbeats: [{name: job, every: 1h}]\n";
    fs::write(&file, export).unwrap();
    ok(
        &fixture.cli,
        "monitor edit site --remove-header X-Forwarded-Host",
    );

    restart(&mut fixture, &["-f", FILE], 1);
    let log = fixture.up.process().log();
    let (_, after_welcome) = log.rsplit_once("Vigilmon is ready").unwrap();
    assert!(after_welcome.contains("is a placeholder"), "{log}");
    let report = &reports(&fixture)[0];
    assert_eq!(report.body["data"]["incident"]["severity"], "critical");
    assert!(!report.body.to_string().contains("placeholder"));
    assert_eq!(fixture.cli.rows(&["heartbeat", "list"]).len(), 0);
    site.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");

    restart(&mut fixture, &["-f", FILE], 1);
    fs::write(&file, ok(&fixture.cli, "export")).unwrap();
    restart(&mut fixture, &["-f", FILE], 2);
    assert_eq!(fixture.webhook_events("site"), ["incident.opened"]);
}

#[test]
fn an_unreadable_file_is_reported_until_a_start_without_it() {
    let mut fixture = Fixture::start();
    restart(&mut fixture, &["-f", FILE], 1);
    restart(&mut fixture, &[], 2);
    fs::write(fixture.up.directory().join(FILE), "monitor: [").unwrap();
    restart(&mut fixture, &["-f", FILE], 3);
}

#[test]
fn an_empty_file_is_rejected_unlike_an_empty_list() {
    let mut fixture = Fixture::start();
    let file = fixture.up.directory().join(FILE);
    fs::write(&file, "").unwrap();
    restart(&mut fixture, &["-f", FILE], 1);
    let log = fixture.up.process().log();
    assert!(log.contains("use `monitors: []` as a placeholder"), "{log}");
    fs::write(&file, "monitors: []").unwrap();
    restart(&mut fixture, &["-f", FILE], 2);
}
