//! Handoffs of on-call rotations during an open incident.

use std::time::{Duration, Instant};

use vigilmon_common::time::Time;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use crate::fixture::{WAIT_TIMEOUT, wall_time};
use crate::heartbeats::{HeartbeatFixture, ping};

mod dead_mailboxes;
pub(crate) mod feeds;
mod members;

const OPENED: &str = "incident.opened";
const RESOLVED: &str = "incident.resolved";
const SHIFT_STARTED: &str = "shift.started";

/// The rotation `primary`, to which all incidents are routed. Its only member is `first`, and
/// overrides can put `second` and `third` on duty. It has `notify_shifts`.
pub(crate) struct Team(Receiver);

impl Team {
    const NAMES: [&str; 3] = ["first", "second", "third"];

    pub(crate) fn create(cli: &Cli) -> Self {
        let receiver = Receiver::start();
        for name in Self::NAMES {
            let url = receiver.url(name);
            cli.ok(&[
                "channel",
                "add",
                name,
                "--webhook",
                &url,
                "--secret",
                receiver::SECRET,
            ]);
        }
        let rotation = ["--rotation", "first", "--notify-shifts"];
        cli.ok(&[&["channel", "add", "primary"][..], &rotation].concat());
        cli.ok(&["route", "add", "all", "--to", "primary"]);
        Self(receiver)
    }

    /// Puts a channel on duty from two to three seconds from now, so that no command causes the
    /// handoff.
    pub(crate) fn schedule_handoff(cli: &Cli, name: &str) {
        let at = Time::EPOCH + wall_time(Instant::now()) + Duration::from_secs(3);
        let at = at.to_rfc3339()[..19].replace('T', " ");
        cli.ok(&[
            "on-call", "override", "primary", "--to", name, "--at", &at, "--for", "1h",
        ]);
    }

    /// The event types that a channel has received about `job`.
    fn events(&self, name: &str) -> Vec<String> {
        let messages = self.0.messages(name).into_iter();
        let about_job = messages.filter(|it| it.monitor() == "job");
        about_job.map(|it| it.kind().to_owned()).collect()
    }

    /// Waits until the opening and the start of the shift are recorded as delivered, after which not
    /// even a crash repeats them.
    #[track_caller]
    pub(crate) fn wait_for_opening(&self, cli: &Cli, name: &str) {
        wait::until_true_slow(&format!("{name} is notified"), WAIT_TIMEOUT, || {
            if self.events(name).is_empty() {
                return false;
            }
            let deliveries = cli.rows(&["channel", "deliveries", name]);
            [OPENED, SHIFT_STARTED].iter().all(|event| {
                (deliveries.iter()).any(|it| it["result"] == "sent" && it["event"] == *event)
            })
        });
    }

    #[track_caller]
    pub(crate) fn assert_all_notified_once(&self) {
        for name in Self::NAMES {
            wait::until_true(
                &format!("{name} receives the resolution"),
                WAIT_TIMEOUT,
                || self.events(name).iter().any(|it| it == RESOLVED),
            );
            assert_eq!(self.events(name), [OPENED, RESOLVED], "{name}");
            let messages = self.0.messages(name);
            let shifts = messages.iter().filter(|it| it.kind() == SHIFT_STARTED);
            assert_eq!(shifts.count(), 1, "{name}");
        }
    }
}

#[test]
fn a_handoff_notifies_the_incoming_member_once_across_a_restart() {
    let mut fixture = HeartbeatFixture::start();
    let team = Team::create(&fixture.cli);
    let url = fixture.add("job", &["--every", "1h"]);
    let path = &url[url.find("/ping/").unwrap()..];
    ping(&format!("{url}/fail"));
    team.wait_for_opening(&fixture.cli, "first");
    Team::schedule_handoff(&fixture.cli, "second");
    team.wait_for_opening(&fixture.cli, "second");

    Team::schedule_handoff(&fixture.cli, "third");
    fixture.up.start_again(&Options::coordinator());
    team.wait_for_opening(&fixture.cli, "third");
    ping(&fixture.up.url(path));
    team.assert_all_notified_once();
}

#[test]
fn a_channel_with_a_current_or_future_override_is_not_reported_as_unused() {
    let fixture = HeartbeatFixture::start();
    let team = Team::create(&fixture.cli);
    let run = |command: &str| fixture.cli.json(&words(command));
    run(&format!(
        "channel add idle --webhook {}",
        team.0.url("idle")
    ));
    let tomorrow = Time::EPOCH + wall_time(Instant::now()) + Duration::from_hours(24);
    let at = tomorrow.to_rfc3339()[..19].replace('T', " ");
    run("on-call override primary --to second --for 1h");
    fixture.cli.ok(&[
        "on-call", "override", "primary", "--to", "third", "--at", &at, "--for", "1h",
    ]);
    run("route remove all");

    let warned = fixture
        .cli
        .run(&["route", "add", "all", "--to", "primary"])
        .err;
    let doctor = fixture.cli.run(&["doctor"]).out;
    for text in [warned, doctor] {
        let line = text
            .lines()
            .find(|it| it.contains("no route sends alerts to"));
        let is_listed = |name| line.is_some_and(|it| it.contains(name));
        assert_eq!(
            ["idle", "second", "third"].map(is_listed),
            [true, false, false],
            "{text}"
        );
    }
}
