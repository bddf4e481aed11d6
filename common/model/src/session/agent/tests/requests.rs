//! Requests for on-demand checks and vote summaries.

use std::assert_matches;

use super::*;

fn check_now(revision: u64, delay: Duration) -> CheckNow {
    CheckNow {
        nonce: 7,
        count: 2,
        spacing: Duration::from_secs(1),
        delay,
        timeout: None,
        target: Target::Monitor {
            monitor: monitor(1),
            revision,
        },
        returns_results: false,
    }
}

#[test]
fn an_on_demand_check_starts_after_its_delay() {
    let request = check_now(10, Duration::from_secs(1));
    let effects = Fixture::connected().receive(CoordinatorMessage::CheckNow(request), at(1));
    let [Effect::Run(run)] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert_eq!(
        (run.first_at, run.timeout),
        (at(2), Duration::from_secs(10))
    );
}

#[test]
fn a_request_is_deferred_until_its_revision_arrives() {
    let mut fixture = Fixture::connected();
    let request = check_now(11, Duration::ZERO);
    assert!(
        fixture
            .receive(CoordinatorMessage::CheckNow(request), at(1))
            .is_empty()
    );
    let after = [assigned(1, 2), assigned(2, 1)];
    let delta = delta(10, &after[..1], &[], &after);
    let effects = fixture.receive(CoordinatorMessage::Delta(delta), at(2));
    assert_matches!(&effects[..], [Effect::Apply(_), Effect::Run(run)] if run.first_at == at(2));
}

#[test]
fn a_waiting_caller_gets_an_error_if_the_check_cannot_run() {
    let mut request = check_now(0, Duration::ZERO);
    request.returns_results = true;
    request.target = Target::Inline(None);
    let effects = Fixture::connected().receive(CoordinatorMessage::CheckNow(request), at(1));
    assert_matches!(
        &effects[..],
        [Effect::Send(AgentMessage::CheckResponse {
            nonce: 7,
            response: Err(_)
        })]
    );
}

#[test]
fn the_summary_has_the_newest_result_its_streak_and_the_result_before_it() {
    let mut fixture = Fixture::connected();
    let inconclusive = Outcome::Inconclusive(Reason::new(
        crate::outcome::ReasonCode::AgentOverload,
        "too many checks",
    ));
    let outcomes = [
        (1, Outcome::Up),
        (2, down()),
        (3, down()),
        (4, inconclusive),
    ];
    for (started, outcome) in outcomes {
        fixture.produce(1, outcome, at(started));
    }
    let request = CoordinatorMessage::RequestSummary {
        request_id: 4,
        monitors: vec![monitor(1), monitor(2)],
    };
    let effects = fixture.receive(request, at(4));
    let [
        Effect::Send(AgentMessage::Summary {
            entries,
            last: true,
            request_id: 4,
        }),
    ] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    let [entry] = &entries[..] else {
        panic!("{entries:?}")
    };
    assert_eq!(entry.outcome, down());
    assert_eq!((entry.age.as_secs(), entry.streak_length), (1, 2));
    assert_eq!(entry.run_age.as_secs(), 2);
    assert_eq!(entry.other_age.map(|age| age.as_secs()), Some(3));
}

#[test]
fn a_failure_after_ten_minutes_without_results_starts_a_new_streak() {
    for (absence, expected) in [(599, (3, 600)), (600, (1, 0))] {
        let mut fixture = Fixture::connected();
        for started in [1, 2] {
            fixture.produce(1, down(), at(started));
        }
        // A suspended agent can finish a check before it reconnects.
        let now = at(2 + absence);
        fixture.produce(1, down(), now);
        let entry = &fixture.end.summaries.entries(&[], now)[0];
        assert_eq!((entry.streak_length, entry.run_age.as_secs()), expected);
    }
}

#[test]
fn address_reports_depend_on_the_protocol_of_the_current_session() {
    let mut fixture = Fixture::new(settings());
    for (protocol, expected) in [(2, true), (1, false)] {
        fixture.connect(
            at(0),
            Welcome {
                protocol,
                ..welcome(Sync::Snapshot, 4096)
            },
        );
        assert_eq!(fixture.end.can_report_addresses(), expected);
        fixture.disconnect(at(0));
        assert!(!fixture.end.can_report_addresses());
    }
}
