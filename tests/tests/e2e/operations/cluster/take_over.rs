//! Failover when the leader is killed, frozen or restarted. `VIGILMON_ROUNDS=100` repeats the
//! kills.

use std::fs;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Behaviour;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use super::{ClusterFixture, ping_during};
use crate::fixture::{HOOK, WAIT_TIMEOUT};
use crate::heartbeats::wait_elapsed;

/// Defines a test for each fault point. A repository check compares this list with the code.
macro_rules! killed_at {
    ($($name:ident: $point:literal,)*) => {$(
        #[test]
        fn $name() {
            let rounds = std::env::var("VIGILMON_ROUNDS").map_or(1, |text| text.parse().unwrap());
            (0..rounds).for_each(|_| nothing_is_lost_in_a_crash_at($point));
        }
    )*};
}

killed_at! {
    killed_before_history_is_stored: "history-before-commit",
    killed_when_history_is_stored: "history-after-commit",
    killed_between_storing_and_evaluating: "after-history",
    killed_before_pings_are_evaluated: "after-pings",
    killed_before_the_incident_is_committed: "before-commit",
    killed_before_the_state_is_written: "state-before-commit",
    killed_when_the_state_is_written: "state-after-commit",
    killed_when_the_incident_is_committed: "after-commit",
    killed_before_results_are_acknowledged: "before-ack",
    killed_before_a_message_is_sent: "before-send",
    killed_when_a_message_was_sent: "after-send",
}

fn nothing_is_lost_in_a_crash_at(point: &str) {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    let armed = cluster.keys().with_file_name("armed");
    cluster.add(|options| options.fault(&format!("{point}@{}", armed.display())));
    cluster.add(|options| options);
    cluster.add(|options| options);
    let mut fixture = ClusterFixture::with_cluster(cluster);

    let pings = ping_during(&fixture.cluster.nodes[1].url(&fixture.ping), || {
        fs::write(&armed, "").unwrap();
        fixture.site.behave(Behaviour::status(503));
        assert!(
            !fixture.cluster.nodes[0]
                .process()
                .wait(WAIT_TIMEOUT)
                .success()
        );
        fixture.cluster.leader_among(&[1, 2]);
        fixture.end_outage(1);
    });

    assert_eq!(fixture.cli(1).rows(&["incident", "list"]).len(), 1);
    // A notification is repeated only if the sender crashed before it recorded the response.
    let attempts = fixture.receiver.attempts(HOOK).len();
    match point {
        "after-send" => assert_eq!(attempts, 3),
        "before-send" => assert_eq!(attempts, 2),
        _ => assert!(attempts <= 3, "{attempts}"),
    }
    fixture.assert_results_stored(2);
    fixture.assert_pings_stored(2, &pings);
}

#[test]
fn a_frozen_leader_resumes_as_a_standby_without_writing_or_sending() {
    let database = Database::create();
    let mut fixture = ClusterFixture::with_cluster(Cluster::start(&database.url(), 3));
    let term = database.sql("SELECT term FROM vigilmon.leader");
    let claims = || {
        database.sql(&format!(
            "SELECT count(*) FROM vigilmon.claim WHERE term = {term}"
        ))
    };

    let pings = ping_during(&fixture.cluster.nodes[1].url(&fixture.ping), || {
        fixture.cluster.nodes[0].process().signal(Signal::STOP);
        let frozen = Instant::now();
        // Failed results queue up in the frozen leader's sockets.
        fixture.site.behave(Behaviour::status(503));
        let leader = fixture.cluster.leader_among(&[1, 2]);
        let before = claims();
        fixture.message(1);
        wait_elapsed(frozen, Duration::from_secs(20));
        let former_leader = fixture.cluster.nodes[0].process();
        former_leader.signal(Signal::CONT);
        wait::until_true("the former leader becomes a standby", WAIT_TIMEOUT, || {
            former_leader.log().contains("running as standby")
        });
        assert_eq!(fixture.cluster.leader_among(&[0, 1, 2]), leader);
        fixture.end_outage(1);
        assert_eq!(claims(), before);
    });

    assert_eq!(fixture.receiver.attempts(HOOK).len(), 2);
    fixture.assert_results_stored(0);
    fixture.assert_pings_stored(0, &pings);
}

#[test]
fn a_rolling_restart_loses_no_ping_and_no_event() {
    let database = Database::create();
    let mut fixture = ClusterFixture::with_cluster(Cluster::start(&database.url(), 3));
    let out = fixture.cluster.keys().with_file_name("watched");
    let watch = fixture
        .cli(2)
        .start(&["watch", "--since-cursor", "oldest", "-o", "json"], &out);

    for node in 0..3 {
        let other = (node + 1) % 3;
        let pings = ping_during(&fixture.cluster.nodes[other].url(&fixture.ping), || {
            fixture.site.behave(Behaviour::status(503));
            fixture.cluster.nodes[node].stop();
            fixture.cluster.leader_among(&fixture.cluster.others(node));
            fixture.cluster.start_again(node);
            fixture.end_outage(node + 1);
        });
        assert!(pings.iter().all(|ping| ping.response == "OK"), "{pings:?}");
        fixture.assert_pings_stored(node, &pings);
    }

    let brief = |event: &Value| {
        (
            event["type"].clone(),
            event["data"]["incident"]["id"].clone(),
        )
    };
    let notified: Vec<_> = fixture
        .notifications()
        .iter()
        .map(|message| brief(&message.body))
        .collect();
    let watched = wait::until("watch has all events", WAIT_TIMEOUT, || {
        let log = watch.log();
        let events = log
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok());
        Some(events.map(|event| brief(&event)).collect::<Vec<_>>())
            .filter(|all| all.len() >= notified.len())
    });
    assert_eq!(watched, notified);
    fixture.assert_results_stored(0);
}

#[test]
fn a_ping_whose_response_was_lost_goes_to_the_next_leader() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    cluster.add(|options| options.fault("after-pings"));
    cluster.add(|options| options);
    let cli = cluster.nodes[1].cli();
    let url = cluster.nodes[1].url(&super::add_job(&cli, "job", "1h"));

    let ping = std::thread::spawn(move || super::curl(&["-d", "done", &url]));
    cluster.nodes[0].process().wait(WAIT_TIMEOUT);
    cluster.start_again(0);

    assert_eq!(ping.join().unwrap(), "OK");
    assert_eq!(
        cli.json(&["heartbeat", "show", "job"])["pings"],
        2,
        "the ping is stored twice (at-least-once)"
    );
}

#[test]
fn a_stream_to_a_restarted_leader_survives_when_the_standby_sees_the_new_term() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 2);
    let url = cluster.nodes[1].url(&super::add_job(&cluster.nodes[1].cli(), "job", "1h"));
    let rest = Rest::admin(&cluster.nodes[1]);

    cluster.nodes[0].process().kill();
    cluster.start_again(0);
    cluster.leader_among(&[0, 1]);
    // Opened before the standby's next poll of the lease, unless the machine is very slow.
    let mut events = rest.events("/events", &[]);
    wait::until_true("the standby sees the new term", WAIT_TIMEOUT, || {
        let log = cluster.nodes[1].process().log();
        log.contains("the leader has started a new term") || cluster.leads(1) == Some(true)
    });

    assert_eq!(super::curl(&[&format!("{url}/fail")]), "OK");
    assert_eq!(
        events.find(|it| !it.event.is_empty()).unwrap().event,
        "incident.opened"
    );
}

#[test]
fn up_applies_its_file_as_a_standby_and_starts_its_agents_when_it_leads() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 1);
    let (keys, file) = (cluster.keys(), cluster.keys().with_file_name("jobs.yaml"));
    fs::write(&file, "heartbeats: [{name: job, every: 1h}]").unwrap();
    let [keys, file] = [keys, file].map(|path| path.display().to_string());
    let mut up = Up::start(&Options::new().args(&[
        "--store",
        &database.url(),
        "--keys",
        &keys,
        "-f",
        &file,
    ]));
    wait::until_true("the new coordinator is on standby", WAIT_TIMEOUT, || {
        up.process().log().contains("Vigilmon is on standby")
    });
    up.cli().ok(&["heartbeat", "remove", "job"]);

    cluster.nodes[0].stop();
    wait::until_true(
        "the new coordinator becomes ready after failover",
        WAIT_TIMEOUT,
        || up.process().log().contains("Vigilmon is ready"),
    );
    assert_eq!(up.cli().rows(&["heartbeat", "list"]).len(), 0);
}
