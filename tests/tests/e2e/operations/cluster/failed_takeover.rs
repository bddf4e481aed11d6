//! Standbys notify the channels if none of them can replace the leader.

use std::time::{Duration, Instant};

use tempfile::TempDir;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::receiver::{Delivery, Receiver};
use vigilmon_tests::up::{Options, launch_in};
use vigilmon_tests::wait;

use super::{add_hook, add_named_hook, assert_contains_all, with_hosts};
use crate::fixture::{HOOK, WAIT_TIMEOUT};
use crate::heartbeats::wait_elapsed;

fn with_short_delay(options: Options) -> Options {
    options.args(&["--store-alert-after", "10s"])
}

/// A leader that uses the role `mon`, and one channel.
fn start_leader() -> (Postgres, Cluster, Receiver) {
    let postgres = Postgres::start();
    postgres.sql("CREATE ROLE mon LOGIN PASSWORD 'first'; ALTER DATABASE postgres OWNER TO mon");
    let mut cluster = Cluster::start(&postgres.url().replace("app@", "mon:first@"), 0);
    cluster.add(with_short_delay);
    let receiver = add_hook(&cluster.nodes[0].cli());
    (postgres, cluster, receiver)
}

fn start() -> (Postgres, Cluster, Receiver) {
    let (postgres, mut cluster, receiver) = start_leader();
    cluster.add(with_short_delay);
    cluster.add(with_short_delay);
    (postgres, cluster, receiver)
}

/// Blocks every new leader, which stores the shared token before it serves requests, until `hang` is emptied.
const HANG_START: &str = "
    CREATE TABLE hang (); INSERT INTO hang DEFAULT VALUES; GRANT SELECT ON hang TO mon;
    CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN WHILE EXISTS (SELECT FROM hang) LOOP PERFORM pg_sleep(0.2); END LOOP; RETURN NULL; END';
    CREATE TRIGGER hang BEFORE UPDATE OF context ON vigilmon.leader EXECUTE FUNCTION hang()";

#[track_caller]
fn wait_for(receiver: &Receiver, event: &str) -> Delivery {
    receiver.wait_for(HOOK, event, WAIT_TIMEOUT * 2, |it| it.kind() == event)
}

#[track_caller]
fn assert_notified_and_resolved_once(receiver: &Receiver, reason: &[&str], repair: impl FnOnce()) {
    let opened = wait_for(receiver, "system.opened");
    assert_contains_all(&opened.body["data"]["system"].to_string(), reason);
    // By then, the other coordinator has probed twice.
    let wait_for_duplicates = || wait_elapsed(Instant::now(), Duration::from_secs(6));
    wait_for_duplicates();
    repair();
    assert_eq!(
        wait_for(receiver, "system.resolved").incident(),
        opened.incident()
    );
    wait_for_duplicates();
    assert_eq!(receiver.attempts(HOOK).len(), 2);
}

#[test]
fn standbys_without_enough_connections_notify_once() {
    let (postgres, mut cluster, receiver) = start();
    postgres.sql("ALTER ROLE mon CONNECTION LIMIT 3");
    cluster.nodes[0].process().kill();
    assert_notified_and_resolved_once(&receiver, &["has stopped", "too many connections"], || {
        postgres.sql("ALTER ROLE mon CONNECTION LIMIT 24");
    });
}

#[test]
fn standbys_that_lose_the_leader_and_the_database_notify_once() {
    let (mut postgres, mut cluster, receiver) = start();
    cluster.nodes[0].process().kill();
    postgres.stop();
    let reason = [
        "may have stopped",
        "127.0.0.1:",
        "database is not available",
    ];
    assert_notified_and_resolved_once(&receiver, &reason, || postgres.start_again());
}

#[test]
fn a_standby_notifies_if_the_former_leader_reaches_only_channels_for_other_alerts() {
    let (mut postgres, hosts) = (Postgres::start(), TempDir::new().unwrap());
    let mut cluster = Cluster::start(&postgres.url(), 0);
    cluster.add(|options| with_hosts(with_short_delay(options), &hosts, false));
    let (cli, other) = (cluster.nodes[0].cli(), Receiver::start());
    let receiver = add_named_hook(&cli);
    cli.ok(&["channel", "add", "other", "--webhook", &other.url("other")]);
    cli.ok(&["route", "add", "system", "--event", "system", "--to", HOOK]);
    cluster.add(|options| with_hosts(with_short_delay(options), &hosts, true));
    postgres.stop();
    wait_for(&receiver, "system.opened");
    assert!(other.attempts("other").is_empty());
}

#[test]
fn standbys_that_are_too_old_notify_once() {
    let (postgres, mut cluster, receiver) = start();
    postgres.sql("UPDATE vigilmon.leader SET format = format + 1");
    cluster.nodes[0].stop();
    assert_notified_and_resolved_once(&receiver, &["has stopped", "data format"], || {
        postgres.sql("UPDATE vigilmon.leader SET format = format - 1");
    });
}

#[test]
fn a_start_that_hangs_is_notified_once() {
    let (postgres, mut cluster, receiver) = start();
    postgres.sql(HANG_START);
    cluster.nodes[0].stop();
    assert_notified_and_resolved_once(&receiver, &["has stopped", "finished starting"], || {
        postgres.sql("DELETE FROM hang");
    });
}

#[test]
fn a_hanging_leader_does_not_repeat_the_alert_of_a_coordinator_that_joined_later() {
    let (postgres, mut cluster, receiver) = start_leader();
    // The longer delay lets the other coordinator notify first.
    cluster.add(|options| options.args(&["--store-alert-after", "20s"]));
    postgres.sql(HANG_START);
    cluster.nodes[0].stop();
    wait::until_true_slow("the start hangs", WAIT_TIMEOUT, || {
        postgres.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1"
    });
    let (hanging_since, directory) = (Instant::now(), TempDir::new().unwrap());
    let _joined = launch_in(directory.path(), &with_short_delay(cluster.options(0)));
    assert_notified_and_resolved_once(&receiver, &["has stopped", "finished starting"], || {
        // The delay, the 10 s that a standby waits longer, and three probes.
        wait_elapsed(hanging_since, Duration::from_secs(40));
        postgres.sql("DELETE FROM hang");
    });
}

#[test]
fn a_replacement_resolves_the_outage_of_coordinators_without_the_database() {
    let (postgres, mut cluster, receiver) = start();
    wait_elapsed(Instant::now(), Duration::from_secs(4));
    postgres.sql(
        "ALTER ROLE mon PASSWORD 'second';
         SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'mon'",
    );
    assert_notified_and_resolved_once(&receiver, &["password authentication failed"], || {
        wait::until_true_slow("all coordinators count as offline", WAIT_TIMEOUT, || {
            postgres.sql("SELECT max(seen) < now() - interval '10 s' FROM vigilmon.member") == "t"
        });
        cluster.url = cluster.url.replace("first", "second");
        cluster.add(with_short_delay);
        wait::until_true_slow("the incident is stored", WAIT_TIMEOUT, || {
            !cluster.nodes[3]
                .cli()
                .rows(&["incident", "list"])
                .is_empty()
        });
        for node in &mut cluster.nodes[..3] {
            node.stop();
        }
    });
}
