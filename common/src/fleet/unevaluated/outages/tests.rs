use super::*;
use crate::decide::RegionView;
use crate::incident::VoteState::{Abstaining, Failing, Passing, Stale};

const REGIONS: [&str; 3] = ["a", "b", "c"];

fn at(secs: i64) -> Time {
    Time::from_secs(secs)
}

fn regions(names: &[&str]) -> BTreeSet<Region> {
    names.iter().map(|r| Region::parse(r).unwrap()).collect()
}

fn view(status: Status, vote_states: [VoteState; 3]) -> View {
    let region = |(region, vote_state)| RegionView {
        region,
        vote_state,
        age: None,
        duration: None,
        declines: false,
        outcome: None,
        reason: None,
        is_inconclusive: false,
        no_vote_reason: String::new(),
    };
    View {
        status,
        since: at(0),
        reason: String::new(),
        required: 3,
        incident: None,
        failing_since: Some(at(7)),
        last_checked_at: None,
        regions: regions(&REGIONS)
            .into_iter()
            .zip(vote_states)
            .map(region)
            .collect(),
        certificate_expires_at: None,
        domain_expires_at: None,
        certificate_name: String::new(),
        flap_hold: None,
        down_at: None,
    }
}

#[test]
fn a_monitor_is_down_only_if_all_votes_are_down_and_a_region_has_no_agent() {
    let outages = Outages::new(at(0));
    let of = |vote_states, agents: &[&str], now| {
        outages.condition(
            &view(Status::Unknown, vote_states),
            &regions(agents),
            at(now),
        )
    };
    assert_eq!(of([Failing, Stale, Abstaining], &["a"], 1), Condition::Down);
    assert_eq!(of([Passing, Stale, Stale], &["a"], 1), Condition::Recovered);
    // Otherwise, the failing region would keep the incident open, and it would cover the next outage.
    assert_eq!(
        of([Failing, Passing, Stale], &["a", "b"], 1),
        Condition::Recovered
    );
    for (vote_states, agents) in [
        ([Stale, Stale, Stale], &[][..]),
        ([Failing, Abstaining, Abstaining], &REGIONS),
    ] {
        assert_eq!(of(vote_states, agents, 500), Condition::Undetermined);
    }
    let reconnecting = |now| of([Failing, Abstaining, Abstaining], &["a", "b"], now);
    assert_eq!(reconnecting(89), Condition::Undetermined);
    assert_eq!(reconnecting(90), Condition::Down);
}

#[test]
fn a_brief_failure_or_recovery_has_no_effect() {
    let mut outages = Outages::new(at(0));
    let mut settles = |condition, now| {
        let current = BTreeMap::from([("api".to_owned(), condition)]);
        !outages.settle(current, at(now)).is_empty()
    };
    assert!(!settles(Condition::Down, 0));
    assert!(!settles(Condition::Recovered, 5));
    assert!(!settles(Condition::Down, 10));
    assert!(settles(Condition::Down, 20));
    assert!(!settles(Condition::Recovered, 25));
    assert!(!settles(Condition::Recovered, 50));
    assert!(settles(Condition::Recovered, 55));
}

#[test]
fn groups_keep_their_interval_when_the_clock_is_set() {
    let mut outages = Outages::new(at(1000));
    assert!(outages.begin_group(at(1000)));
    outages.clock_set(-600_000);
    assert!(!outages.begin_group(at(429)));
    assert!(outages.begin_group(at(430)));
    assert!(outages.begin_review(at(430)));
}

#[test]
fn the_summary_lists_the_monitors_and_the_missing_regions() {
    let view = view(Status::Unknown, [Failing, Stale, Abstaining]);
    let monitors = [("api", &view), ("web", &view)];
    let cause = cause(resource(1), &monitors, &regions(&["a"]), at(20));
    assert_eq!(
        cause.summary,
        "api, web are down in every reporting region (no quorum: no agent in b, c)"
    );
    assert_eq!(cause.since, at(7));
    assert!(Region::parse(&cause.resource).is_err());
}

#[test]
fn an_incident_counts_as_recovered_only_if_all_its_last_monitors_recovered() {
    let recovered = ("api", Condition::Recovered);
    assert_eq!(resolution(&[recovered]).0, Resolution::Recovered);
    assert_eq!(
        resolution(&[recovered, ("web", Condition::Paused)]),
        (Resolution::Paused, "api: recovered; web: paused".to_owned())
    );
}
