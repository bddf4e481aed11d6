//! Handoffs and shift notifications of on-call rotations across a failover.

use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;

use super::{add_job, curl};
use crate::alerting::rotations::Team;

#[test]
fn a_handoff_notifies_the_incoming_member_once_across_a_failover() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    cluster.add(|options| options);
    let cli = cluster.nodes[0].cli();
    let team = Team::create(&cli);
    let path = add_job(&cli, "job", "1h");
    assert_eq!(
        curl(&[&cluster.nodes[0].url(&format!("{path}/fail"))]),
        "OK"
    );
    team.wait_for_opening(&cli, "first");
    Team::schedule_handoff(&cli, "second");
    cluster.add(|options| options);
    team.wait_for_opening(&cli, "second");

    Team::schedule_handoff(&cli, "third");
    cluster.nodes[0].process().kill();
    cluster.leader_among(&[1]);
    team.wait_for_opening(&cluster.nodes[1].cli(), "third");
    assert_eq!(curl(&[&cluster.nodes[1].url(&path)]), "OK");
    team.assert_all_notified_once();
}
