//! The cards that keep Microsoft from turning off the workflow of a quiet Teams channel.

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::services::Mock;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const CARD: &str =
    "Vigilmon can reach this channel. This card keeps its workflow active. No action is needed.";

/// Sets the clock to a day of a period that ends now, on day 200.
fn on_day(day: u64) -> Options {
    let behind = ((200 - day) * 86_400).to_string();
    let options = Options::coordinator().fault("none");
    options.env("VIGILMON_FAULT_CLOCK_BEHIND", &behind)
}

fn restart(up: &mut Up, day: u64) {
    up.stop();
    up.start_again(&on_day(day));
}

fn add(cli: &Cli, teams: &Mock, name: &str) {
    let url = teams.url(&format!("/{name}"));
    ok(cli, &format!("channel add {name} --teams {url}"));
}

/// Waits for `count` cards, and returns the paths of all so far.
fn cards(teams: &Mock, count: usize) -> Vec<String> {
    wait::until("the cards arrive", WAIT_TIMEOUT, || {
        let requests = teams.requests();
        let cards = requests.iter().filter(|it| it.raw.contains(CARD));
        let paths = Vec::from_iter(cards.map(|it| it.path().to_owned()));
        (paths.len() >= count).then_some(paths)
    })
}

#[test]
fn a_channel_gets_one_card_after_40_days_without_a_delivery() {
    let (mut up, teams) = (
        Up::start(&on_day(0)),
        Mock::start(|_, _| (202, Value::Null)),
    );
    let cli = up.cli();
    ok(&cli, "project add acme --trusted");
    add(
        &cli.clone().env("VIGILMON_PROJECT", "acme"),
        &teams,
        "suspended",
    );
    add(&cli, &teams, "used");
    add(&cli, &teams, "quiet");
    ok(
        &cli,
        &format!("channel add other --slack {}", teams.url("/slack")),
    );
    ok(&cli, "project set acme --suspend unpaid");
    restart(&mut up, 39);
    ok(&cli, "channel test used");

    restart(&mut up, 41);
    assert_eq!(cards(&teams, 1), ["/quiet"]);
    wait::until_true_slow("the delivery is recorded", WAIT_TIMEOUT, || {
        cli.rows(&["channel", "deliveries", "quiet"])[0]["result"] == "sent"
    });
    restart(&mut up, 42);
    ok(&cli, "project set acme --resume");
    assert_eq!(cards(&teams, 2)[1..], ["/suspended"]);
    restart(&mut up, 80);
    assert_eq!(cards(&teams, 3)[2..], ["/used"]);
    restart(&mut up, 81);
    assert_eq!(cards(&teams, 4)[3..], ["/quiet"]);
}

#[test]
fn a_workflow_that_is_off_is_reported_after_a_day() {
    let teams = Mock::start(|_, _| {
        (
            400,
            json!({"error": {"code": "WorkflowTriggerIsNotEnabled"}}),
        )
    });
    let mut up = Up::start(&on_day(0));
    let cli = up.cli();
    add(&cli, &teams, "office");
    let failing = || {
        let mut open = cli.rows(&["incident", "list", "--open"]);
        open.retain(|it| it["reason"]["code"] == "channel_failing");
        open.pop()
    };
    restart(&mut up, 120);
    // With an attempt that is retried.
    cards(&teams, 2);
    assert_eq!(failing(), None);

    restart(&mut up, 122);
    let incident = wait::until("the channel is failing", WAIT_TIMEOUT, failing).to_string();
    assert!(
        incident.contains("WorkflowTriggerIsNotEnabled"),
        "{incident}"
    );
    assert!(!ok(&cli, "channel show office").contains("disabled"));
}
