//! Restoration on PostgreSQL, across a failover.

use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use crate::cli::restoration::Team;
use crate::fixture::WAIT_TIMEOUT;

#[test]
fn a_prune_is_reverted_on_another_coordinator() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 3);
    let _agents = cluster.agents();
    let first = cluster.leader_among(&[0, 1, 2]);
    let cli = cluster.nodes[first].cli();
    wait::until_true_slow("all agents are connected", WAIT_TIMEOUT, || {
        cli.rows(&["agent", "list"]).len() == REGIONS.len()
    });
    let team = Team::start(&cli);
    team.apply_wrong_branch(&cli);
    cluster.nodes[first].process().kill();

    let mut others = cluster.others(first);
    let second = cluster.leader_among(&others);
    team.revert(&cluster.nodes[second].cli());
    cluster.nodes[second].process().kill();

    others.retain(|it| *it != second);
    team.assert_restored(&cluster.nodes[cluster.leader_among(&others)]);
}
