//! Notifications about the disk of the embedded stores.

use std::fs;

use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::disk::SmallDisk;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::services::{PAGERDUTY_KEY, Services};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up, launch_in};
use vigilmon_tests::wait;

use super::SMALL_DISK_BYTES;
use crate::fixture::{ADDRESS, HOOK, WAIT_TIMEOUT};

/// A coordinator on a small disk, with a webhook channel.
struct DiskFixture {
    up: Up,
    options: Options,
    cli: Cli,
    receiver: Receiver,
    disk: SmallDisk,
}

impl DiskFixture {
    fn start(options: Options) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mounted = directory.path().join("data");
        fs::create_dir(&mounted).unwrap();
        let disk = SmallDisk::mount(&mounted, SMALL_DISK_BYTES, &directory.path().join("disk"));
        let options = options.embedded().within(&disk.enter());
        let up = Up::start_in(directory, &options);
        let (cli, receiver) = (up.cli().within(&disk.enter()), Receiver::start());
        let (url, secret) = (receiver.url(HOOK), receiver::SECRET);
        ok(
            &cli,
            &format!("channel add {HOOK} --webhook {url} --secret {secret}"),
        );
        Self {
            up,
            options,
            cli,
            receiver,
            disk,
        }
    }

    #[track_caller]
    fn wait_for(&self, event: &str) -> Delivery {
        let found = self
            .receiver
            .wait_for(HOOK, event, WAIT_TIMEOUT, |it| it.kind() == event);
        assert_eq!(found.body["data"]["reason"]["code"], "store_failing");
        found
    }
}

fn system(delivery: &Delivery) -> String {
    delivery.body["data"]["system"].to_string()
}

#[test]
fn low_disk_space_alerts_again_after_an_acknowledgment_until_space_is_freed() {
    let fixture = DiskFixture::start(Options::coordinator().env("VIGILMON_MIN_FREE_SPACE", "40%"));
    fixture.disk.occupy(SMALL_DISK_BYTES * 65 / 100);
    let opened = fixture.wait_for("system.opened");
    assert!(system(&opened).contains("almost full"), "{opened:?}");
    ok(&fixture.cli, &format!("incident ack {}", opened.incident()));
    fixture.disk.occupy(SMALL_DISK_BYTES * 28 / 100);
    let urgent = fixture
        .receiver
        .wait_for(HOOK, "a second alert", WAIT_TIMEOUT, |it| {
            it.kind() == "system.opened" && system(it).contains("about to fill up")
        });
    fixture.disk.make_room();
    for alert in [opened, urgent] {
        fixture
            .receiver
            .wait_for(HOOK, "its resolution", WAIT_TIMEOUT, |it| {
                it.kind() == "system.resolved" && it.incident() == alert.incident()
            });
    }
}

#[test]
fn a_full_disk_is_notified_once_and_failures_are_listed_after_recovery() {
    let (mail, services, site) = (MailServer::start(), Services::start(), Target::start());
    let keys = tempfile::tempdir().unwrap();
    let options = Options::coordinator()
        .args(&["--keys", &keys.path().to_string_lossy()])
        .env("VIGILMON_SMTP_URL", &mail.url())
        .env("VIGILMON_SMTP_FROM", "vigilmon@example.com");
    let mut fixture = DiskFixture::start(options);
    // The harness reads this file from outside the disk's mount namespace.
    let data = fixture.up.data();
    fs::copy(
        fixture.disk.outside("context.toml"),
        data.join("context.toml"),
    )
    .unwrap();
    let _agent = Agent::start(&fixture.up, "us-east");
    let pagerduty = services.url("/v2/enqueue");
    for command in [
        format!("channel add mail --email {ADDRESS}"),
        format!("channel add pager --pagerduty {PAGERDUTY_KEY} --url {pagerduty}"),
        format!(
            "monitor add site --http {} --every 1s --timeout 1s",
            site.url()
        ),
    ] {
        ok(&fixture.cli, &command);
    }
    let wait_for_checks = || site.wait_for_hits(&["us-east"], 2, WAIT_TIMEOUT);
    wait_for_checks();

    fixture.disk.fill();
    assert!(!fixture.up.process().wait(WAIT_TIMEOUT * 2).success());
    let stopped = fixture.wait_for("system.opened");
    assert!(
        system(&stopped).contains("monitoring has stopped"),
        "{stopped:?}"
    );
    let mut restarted = launch_in(fixture.up.directory(), &fixture.options);
    assert!(!restarted.wait(WAIT_TIMEOUT).success());
    for behaviour in [Behaviour::status(503), Behaviour::healthy()] {
        site.behave(behaviour);
        wait_for_checks();
    }

    fixture.disk.make_room();
    fixture.up.start_again(&fixture.options);
    let resumed = fixture.wait_for("system.resolved");
    assert_eq!(resumed.incident(), stopped.incident());
    assert!(
        system(&resumed).contains("site (failed in 1 region"),
        "{resumed:?}"
    );
    assert_eq!(fixture.receiver.attempts(HOOK).len(), 2);
    let events = services.wait_for("pagerduty", 2, WAIT_TIMEOUT);
    for (event, action) in events.iter().zip(["trigger", "resolve"]) {
        assert_eq!(event["event_action"], action);
        assert_eq!(event["dedup_key"], stopped.incident());
    }
    wait::until_true("both emails arrive", WAIT_TIMEOUT, || {
        mail.subjects_to(ADDRESS).len() == 2
    });
}
