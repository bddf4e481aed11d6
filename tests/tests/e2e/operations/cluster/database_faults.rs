//! Database outages and failovers.

use std::time::{Duration, Instant};

use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::target::Behaviour;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use super::connecting::assert_startup_fails;
use super::{ClusterFixture, add_job, assert_contains_all, curl, ping_during};
use crate::fixture::WAIT_TIMEOUT;
use crate::heartbeats::{ping, wait_elapsed};

const EPOCHS: &str = "SELECT count(*) FROM vigilmon.leader WHERE epoch <> ''";

/// A primary with a standby, and coordinators whose URL names the standby first.
pub(super) fn pair() -> (Postgres, Postgres, ClusterFixture) {
    let primary = Postgres::start();
    let standby = primary.start_standby();
    let url = format!(
        "postgres://app@127.0.0.1:{},127.0.0.1:{}/postgres",
        standby.port(),
        primary.port()
    );
    let fixture = ClusterFixture::with_cluster(Cluster::start(&url, 3));
    (primary, standby, fixture)
}

#[test]
fn failover_to_a_synchronous_standby_loses_no_acknowledged_data() {
    let (mut primary, standby, fixture) = pair();
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()");
    wait::until_true_slow("replication is synchronous", WAIT_TIMEOUT, || {
        primary.sql("SELECT sync_state FROM pg_stat_replication") == "sync"
    });

    let pings = ping_during(&fixture.cluster.nodes[1].url(&fixture.ping), || {
        fixture.calm.wait_for_hits(&REGIONS, 2, WAIT_TIMEOUT);
        fixture.site.behave(Behaviour::status(503));
        primary.crash();
        standby.sql("SELECT pg_promote()");
        fixture.end_outage(1);
    });

    fixture.assert_results_stored(0);
    fixture.assert_pings_stored(0, &pings);
    assert_eq!(standby.sql(EPOCHS), "0");
}

#[test]
fn agents_resend_results_that_an_asynchronous_standby_lacks() {
    let (mut primary, mut standby, fixture) = pair();
    let written = primary.sql("SELECT pg_current_wal_flush_lsn()");
    wait::until_true_slow("the standby has the monitors", WAIT_TIMEOUT, || {
        standby.sql(&format!("SELECT pg_last_wal_replay_lsn() >= '{written}'")) == "t"
    });
    standby.stop();
    fixture.calm.wait_for_hits(&REGIONS, 4, WAIT_TIMEOUT);
    fixture.assert_results_stored(0);

    primary.crash();
    standby.start_again();
    standby.sql("SELECT pg_promote()");

    wait::until_true_slow("the loss is noticed", WAIT_TIMEOUT, || {
        standby.sql(EPOCHS) == "1"
    });
    fixture.site.behave(Behaviour::status(503));
    fixture.end_outage(1);
    fixture.assert_results_stored(0);
}

#[test]
fn a_coordinator_does_not_start_while_two_servers_accept_writes() {
    let primary = Postgres::start();
    let mut replica = primary.start_standby();
    let [first, second] = [&replica, &primary].map(|server| format!("127.0.0.1:{}", server.port()));
    // Two addresses of the same server are not a conflict.
    let alias = format!("localhost:{}", primary.port());
    let url = format!("postgres://app@{first},{second},{alias}/postgres");
    let mut cluster = Cluster::start(&url, 1);
    replica.sql("SELECT pg_promote()");

    let directory = tempfile::tempdir().unwrap();
    let error = [
        "more than one server accepts writes",
        "stop the former primary",
    ];
    assert_startup_fails(directory.path(), &["--store", &url], 1, &error);

    // The running coordinator reconnects to the server that it was using.
    let backends = "FROM pg_stat_activity WHERE application_name = 'vigilmon'";
    primary.sql(&format!(
        "SELECT pg_terminate_backend(pid, 5000) {backends}"
    ));
    let terminated = primary.sql("SELECT now()");
    wait::until_true_slow("the lease is renewed", WAIT_TIMEOUT, || {
        let renewed = format!("until > timestamptz '{terminated}' + interval '8 s'");
        primary.sql(&format!("SELECT {renewed} FROM vigilmon.leader")) == "t"
    });

    replica.stop();
    cluster.add(|options| options);
}

#[test]
fn a_one_minute_database_outage_causes_no_exit_and_no_false_alert() {
    let mut postgres = Postgres::start();
    let mut fixture = ClusterFixture::with_cluster(Cluster::start(&postgres.url(), 3));
    let often = fixture.cluster.nodes[1].url(&add_job(&fixture.cli(0), "often", "20s"));
    ping(&often);

    ping_during(&often, || {
        postgres.stop();
        let stopped = Instant::now();
        for node in &fixture.cluster.nodes {
            wait::until_true_slow(
                "the coordinator reports why it is not ready",
                WAIT_TIMEOUT,
                || {
                    let response = curl(&["-i", &node.url("/health/ready")]);
                    ["503", "since 20", "database is not available"]
                        .iter()
                        .all(|part| response.contains(part))
                },
            );
            assert_contains_all(&curl(&[&node.url("/health/live")]), &["live"]);
        }
        assert_contains_all(
            &curl(&["-i", "-m", "20", &often]),
            &["503", "retry-after: 2"],
        );
        assert_contains_all(
            &fixture.cli(0).run(&["monitor", "list"]).err,
            &["no leader is available"],
        );
        wait_elapsed(stopped, Duration::from_secs(60));
        postgres.start_again();
        fixture.cluster.leader_among(&[0, 1, 2]);
        fixture.assert_results_stored(0);
        fixture.site.behave(Behaviour::status(503));
        fixture.end_outage(1);
    });

    for node in &mut fixture.cluster.nodes {
        node.stop();
    }
}

#[test]
fn commits_that_wait_for_a_lost_standby_do_not_pile_up_connections() {
    let postgres = Postgres::start();
    let cluster = Cluster::start(&postgres.url(), 3);
    postgres.sql("ALTER SYSTEM SET synchronous_standby_names = 'lost'; SELECT pg_reload_conf()");
    wait_elapsed(Instant::now(), Duration::from_secs(20));
    let open =
        postgres.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'vigilmon'");
    assert!(open.parse::<u32>().unwrap() <= 12, "{open}");
    postgres.sql("ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()");
    cluster.leader_among(&[0, 1, 2]);
}
