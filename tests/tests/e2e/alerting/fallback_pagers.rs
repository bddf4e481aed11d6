//! A pager that received a fallback copy is stopped, whatever happens to the primary channel.

use serde_json::Value;
use vigilmon_tests::services::{PAGERDUTY_KEY, Services};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::cli::edits::run;
use crate::fixture::WAIT_TIMEOUT;
use crate::heartbeats::ping;

/// Adds `primary`, which rejects every notification, its fallback `pager`, and a heartbeat.
fn start(services: &Services, rejecting: &Target) -> Up {
    let up = Up::start(&Options::coordinator());
    rejecting.behave(Behaviour::status(400));
    let pagerduty = services.url("/v2/enqueue");
    for line in [
        format!("channel add pager --pagerduty {PAGERDUTY_KEY} --url {pagerduty}"),
        format!(
            "channel add primary --webhook {} --fallback pager",
            rejecting.url()
        ),
        format!("channel add other --ntfy {}", services.url("/other")),
        "heartbeat add job --every 1h --notify primary".to_owned(),
    ] {
        run(&up.cli(), &line, 0);
    }
    up
}

fn ping_job(up: &Up, exit_code: u8) {
    let job = up.cli().json(&["heartbeat", "show", "job"]);
    ping(&format!(
        "{}/{exit_code}",
        job["ping_url"].as_str().unwrap()
    ));
}

fn acknowledge_page(up: &Up, services: &Services) {
    let page = services.wait_for("pagerduty", 1, WAIT_TIMEOUT).remove(0);
    up.cli()
        .ok(&["incident", "ack", page["dedup_key"].as_str().unwrap()]);
}

fn actions(services: &Services, count: usize) -> Vec<Value> {
    let events = services.wait_for("pagerduty", count, WAIT_TIMEOUT);
    events.iter().map(|it| it["event_action"].clone()).collect()
}

#[test]
fn the_acknowledgment_and_the_resolution_follow_a_copy_once() {
    for edits in [
        &[][..],
        &[
            "heartbeat edit job --notify other",
            "channel remove primary",
        ],
        &[
            "channel edit primary --fallback other",
            "silence add --for 1h",
        ],
    ] {
        let (services, rejecting) = (Services::start(), Target::start());
        let mut up = start(&services, &rejecting);
        ping_job(&up, 1);
        assert_eq!(actions(&services, 1), ["trigger"]);
        for line in edits {
            run(&up.cli(), line, 0);
        }
        up.stop();
        up.start_again(&Options::coordinator());
        acknowledge_page(&up, &services);
        ping_job(&up, 0);
        assert_eq!(
            actions(&services, 3),
            ["trigger", "acknowledge", "resolve"],
            "{edits:?}"
        );
    }
}

#[test]
fn the_acknowledgment_of_a_system_incident_follows_a_copy() {
    let (services, rejecting, gone) = (Services::start(), Target::start(), Target::start());
    let up = start(&services, &rejecting);
    gone.behave(Behaviour::status(410));
    for line in [
        &format!("channel add gone --webhook {}", gone.url()),
        "route add system --event system --to primary",
        "heartbeat edit job --notify gone",
    ] {
        run(&up.cli(), line, 0);
    }
    ping_job(&up, 1);
    acknowledge_page(&up, &services);
    assert_eq!(actions(&services, 2), ["trigger", "acknowledge"]);
}
