//! A leader that cannot do its job hands over its lease.

use std::time::{Duration, Instant};

use tempfile::TempDir;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::ports;
use vigilmon_tests::receiver::Receiver;

use super::{add_hook, add_job, add_named_hook, with_hosts};
use crate::fixture::{HOOK, WAIT_TIMEOUT};
use crate::heartbeats::{ping, wait_elapsed};

/// Three coordinators, each with its own address for the receiver, and an alert that waits for delivery.
struct PendingAlert {
    cluster: Cluster,
    receiver: Receiver,
    _database: Database,
    _hosts: TempDir,
}

impl PendingAlert {
    fn start(reaches_receiver: [bool; 3]) -> Self {
        let (database, hosts) = (Database::create(), TempDir::new().unwrap());
        let mut cluster = Cluster::start(&database.url(), 0);
        for reaches in reaches_receiver {
            cluster.add(|options| with_hosts(options, &hosts, reaches));
        }
        let cli = cluster.nodes[0].cli();
        let receiver = add_named_hook(&cli);
        ping(&cluster.nodes[0].url(&(add_job(&cli, "job", "1h") + "/fail")));
        Self {
            cluster,
            receiver,
            _database: database,
            _hosts: hosts,
        }
    }
}

/// How often each node has become the leader.
fn terms(cluster: &mut Cluster) -> Vec<usize> {
    let logs = cluster.nodes.iter_mut().map(|it| it.process().log());
    logs.map(|it| it.matches("became the leader").count())
        .collect()
}

#[test]
fn the_only_standby_that_reaches_the_receiver_takes_over_and_delivers() {
    let mut fixture = PendingAlert::start([false, false, true]);
    fixture
        .receiver
        .wait_for(HOOK, "the alert", WAIT_TIMEOUT * 4, |it| {
            it.kind() == "incident.opened"
        });
    assert_eq!(fixture.cluster.leader_among(&[0, 1, 2]), 2);
    assert_eq!(terms(&mut fixture.cluster), [1, 0, 1]);
    assert_eq!(fixture.receiver.attempts(HOOK).len(), 1);
}

#[test]
fn a_receiver_that_is_dead_for_everyone_causes_no_handover() {
    let mut fixture = PendingAlert::start([false; 3]);
    wait_elapsed(Instant::now(), Duration::from_secs(45));
    assert!(
        fixture.cluster.nodes[0]
            .process()
            .log()
            .contains("notification not sent")
    );
    assert_eq!(terms(&mut fixture.cluster), [1, 0, 0]);
}

#[test]
fn a_leader_that_no_standby_reaches_hands_over_without_blaming_a_job() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    cluster.add(|options| options.args(&["--advertise", &format!("127.0.0.1:{}", ports::free())]));
    let cli = cluster.nodes[0].cli();
    let (receiver, job) = (add_hook(&cli), add_job(&cli, "job", "10s"));
    cli.ok(&["heartbeat", "edit", "job", "--grace", "7s"]);
    ping(&cluster.nodes[0].url(&job));

    // This waits until the standby is ready, which is after the job's deadline.
    cluster.add(|options| options);
    ping(&cluster.nodes[1].url(&job));
    assert_eq!(cluster.leader_among(&[0, 1]), 1);
    assert!(receiver.attempts(HOOK).is_empty());
}
