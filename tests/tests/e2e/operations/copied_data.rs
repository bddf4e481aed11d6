//! Starts from an earlier copy of the data directory, as after the rollback of a disk snapshot.

use std::fs;
use std::process::Command;

use vigilmon_tests::background::get;
use vigilmon_tests::receiver::Delivery;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

fn start() -> Fixture {
    Fixture::start_with(|options, _| options.embedded())
}

fn copy_data(fixture: &mut Fixture) {
    let up = &mut fixture.up;
    up.stop();
    let paths = [up.data(), up.directory().join("copy")];
    let copied = Command::new("cp").arg("-a").args(paths).status();
    assert!(copied.unwrap().success());
    up.start_again(&Options::new().embedded());
}

fn restore_copy(fixture: &mut Fixture) {
    let up = &mut fixture.up;
    up.stop();
    fs::remove_dir_all(up.data()).unwrap();
    fs::rename(up.directory().join("copy"), up.data()).unwrap();
    up.start_again(&Options::new().embedded());
}

/// Waits for a monitor's second alert. The receiver discards repeated idempotency keys.
fn second_alert(fixture: &Fixture, name: &str) -> Delivery {
    wait::until(&format!("the second alert of {name}"), WAIT_TIMEOUT, || {
        let all = fixture.receiver.messages(HOOK).into_iter();
        all.filter(|it| it.kind() == "incident.opened" && it.monitor() == name)
            .nth(1)
    })
}

#[test]
fn a_new_outage_has_a_new_incident_id_and_idempotency_key() {
    let (mut fixture, site) = (start(), Target::start());
    fixture.add_monitor("site", &site.url(), &[]);
    let ping_url = fixture
        .cli
        .ok(&["heartbeat", "add", "job", "--every", "1h"]);
    let fail_both = || {
        site.behave(Behaviour::status(503));
        let url = format!("{}/fail", ping_url.trim());
        assert_eq!(get(&url).unwrap().status, 200);
    };
    copy_data(&mut fixture);
    fail_both();
    let earlier = ["site", "job"].map(|name| fixture.wait_for("incident.opened", name));
    site.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");

    restore_copy(&mut fixture);
    fail_both();
    for first in earlier {
        let second = second_alert(&fixture, first.monitor());
        assert_ne!(second.incident(), first.incident());
    }
}

#[test]
fn an_open_incident_keeps_its_id_and_reuses_no_idempotency_key() {
    let (mut fixture, site) = (start(), Target::start());
    fixture.add_monitor("site", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    copy_data(&mut fixture);
    fixture.cli.ok(&["incident", "ack", opened.incident()]);
    let acknowledged = fixture.wait_for("incident.updated", "site");

    restore_copy(&mut fixture);
    site.behave(Behaviour::healthy());
    let resolved = fixture.wait_for("incident.resolved", "site");
    assert_eq!(resolved.incident(), opened.incident());
    assert_ne!(resolved.id, acknowledged.id);
}
