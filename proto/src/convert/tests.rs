mod any;

use proptest::collection::vec;
use proptest::prelude::*;
use prost::Message;
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::draft::HttpDraft;
use vigilmon_common::monitor::{CheckHash, Kind};
use vigilmon_common::outcome::Outcome;
use vigilmon_common::problem::Problems;
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::assignment::{Assigned, MonitorRejectionReason};

use super::result::{result_from_wire, result_to_wire};
use super::session::{
    agent_message_from_wire, agent_message_to_wire, batch_from_wire, coordinator_message_from_wire,
    coordinator_message_to_wire,
};
use super::spec::{kind_from_wire, kind_to_wire, secrets};
use super::*;
use crate::v1;

const AGENT: AgentId = AgentId::from_bytes([7; 16]);
const SENT: Time = Time::from_millis(1_800_000_000_000);

proptest! {
    #[test]
    fn agent_messages_round_trip(message in any::agent_message()) {
        let bytes = agent_message_to_wire(&message, SENT).encode_to_vec();
        let wire = v1::AgentMessage::decode(&bytes[..]).unwrap();
        prop_assert_eq!(agent_message_from_wire(wire, AGENT, SENT), Ok(message));
    }

    #[test]
    fn coordinator_messages_round_trip(message in any::coordinator_message()) {
        let bytes = coordinator_message_to_wire(&message).encode_to_vec();
        let wire = v1::CoordinatorMessage::decode(&bytes[..]).unwrap();
        prop_assert_eq!(coordinator_message_from_wire(wire), Ok(message));
    }

    #[test]
    fn decoding_arbitrary_bytes_never_panics(bytes in vec(any::<u8>(), 0..200)) {
        if let Ok(wire) = v1::AgentMessage::decode(&bytes[..]) {
            let _ = agent_message_from_wire(wire, AGENT, SENT);
        }
        if let Ok(wire) = v1::CoordinatorMessage::decode(&bytes[..]) {
            let _ = coordinator_message_from_wire(wire);
        }
    }

    #[test]
    fn masked_secrets_are_restored_when_sent_back(spec in any::http()) {
        let stored = Kind::Http(Box::new(spec));
        let mut wire = secrets::masked(&stored);
        let Some(v1::monitor_spec::Kind::Http(masked)) = &wire.kind else {
            panic!("{wire:?}");
        };
        prop_assert!(!masked.url.contains("secret"));
        let mut problems = Problems::none();
        secrets::restore(&mut wire, Some(&stored), &mut problems);
        prop_assert!(problems.is_empty(), "{}", problems);
        prop_assert_eq!(kind_from_wire(&wire.kind.unwrap()), Ok(Some(stored)));
    }
}

fn sample_result(outcome: Outcome) -> CheckResult {
    CheckResult {
        monitor: MonitorId::from_bytes([1; 16]),
        agent: AGENT,
        run: Run::Slot(SENT - Duration::from_secs(1)),
        check_hash: CheckHash(0x1234_5678_9abc_def0),
        started: SENT - Duration::from_millis(990),
        duration: Duration::from_millis(42),
        lateness: Duration::from_micros(900),
        outcome,
        phases: Phases::default(),
        observation: None,
        certificate: None,
        trace: None,
    }
}

#[test]
fn a_result_that_is_up_takes_less_than_seventy_bytes() {
    let mut up = sample_result(Outcome::Up);
    up.phases.dns = Some(Duration::from_micros(800));
    up.phases.connect = Some(Duration::from_micros(300));
    up.phases.first_byte = Some(Duration::from_millis(30));
    up.phases.transfer = Some(Duration::from_millis(1));
    assert!(result_to_wire(&up, SENT).encoded_len() < 70);
}

#[test]
fn ages_are_counted_back_from_the_receipt() {
    let result = sample_result(Outcome::Up);
    let received = SENT + Duration::from_secs(3600);
    let got = result_from_wire(result_to_wire(&result, SENT), AGENT, received).unwrap();
    assert_eq!(received.since(got.started), SENT.since(result.started));
    assert_eq!(
        got.run, result.run,
        "the slot time is not adjusted for clock offset"
    );
}

#[test]
fn an_undecodable_result_is_reported_by_sequence_number_and_the_rest_are_decoded() {
    let good = result_to_wire(&sample_result(Outcome::Up), SENT);
    let bad = [
        v1::Result {
            monitor: Bytes::from_static(b"short"),
            ..good.clone()
        },
        v1::Result {
            run: None,
            ..good.clone()
        },
        v1::Result {
            outcome: 0,
            ..good.clone()
        },
        v1::Result {
            outcome: 99,
            ..good.clone()
        },
        v1::Result {
            outcome: v1::Outcome::Down.into(),
            ..good.clone()
        },
        v1::Result {
            outcome: v1::Outcome::Down.into(),
            reason: Some(v1::Reason {
                code: "of_tomorrow".to_owned(),
                ..v1::Reason::default()
            }),
            ..good.clone()
        },
    ];
    let count = bad.len();
    let results = std::iter::once(good.clone())
        .chain(bad)
        .chain([good])
        .collect();
    let wire = v1::ResultBatch {
        wall_clock_ms: None,
        first_seq: 5,
        results,
    };
    let batch = batch_from_wire(wire, AGENT, SENT).unwrap();
    assert_eq!((batch.results.len(), batch.end_seq()), (2, 13));
    assert_eq!(batch.unreadable, (6..12).collect::<Vec<_>>());
    assert_eq!(batch.unreadable.len(), count);
}

#[test]
fn zero_and_overflowing_sequence_numbers_are_rejected() {
    let results = vec![v1::Result::default()];
    for first_seq in [0, u64::MAX] {
        let wire = v1::ResultBatch {
            wall_clock_ms: None,
            first_seq,
            results: results.clone(),
        };
        assert!(batch_from_wire(wire, AGENT, SENT).is_err(), "{first_seq}");
    }
}

#[test]
fn a_monitor_of_an_unknown_kind_is_rejected_and_counts_in_the_digest() {
    let newer = v1::assignment::Kind::Check(v1::CheckKind::default());
    for kind in [None, Some(newer)] {
        let wire = v1::Assignment {
            monitor: Bytes::copy_from_slice(&[9; 16]),
            spec_hash: 77,
            timeout_ms: 1000,
            kind,
            ..v1::Assignment::default()
        };
        match super::session::assigned_from_wire(wire).unwrap() {
            Assigned::Unreadable { spec_hash, reject } => {
                assert_eq!(
                    (spec_hash, reject.reason),
                    (77, MonitorRejectionReason::Unsupported)
                );
            }
            Assigned::Known(_) => panic!("expected an unknown check type"),
        }
    }
}

#[test]
fn steps_from_an_agent_are_limited_and_validated() {
    let decode = |outcome: &str, status_code| {
        let step = v1::StepResult {
            name: "€".repeat(1000),
            outcome: outcome.to_owned(),
            status_code,
            latency_us: None,
        };
        vigilmon_common::result::Observation::try_from(v1::Observation {
            steps: vec![step; 200],
            ..v1::Observation::default()
        })
    };
    let steps = decode("skipped", None).unwrap().steps;
    assert_eq!((steps.len(), steps[0].outcome), (10, None));
    assert_eq!(steps[0].name, "€".repeat(21));
    assert!(decode("", None).is_err() && decode("up", Some(70_000)).is_err());
}

#[test]
fn strings_from_an_agent_are_truncated_to_their_limits() {
    let mut wire = result_to_wire(&sample_result(Outcome::Up), SENT);
    let long = "ä".repeat(100_000);
    wire.observation = Some(Box::new(v1::Observation {
        body_excerpt: long.clone(),
        assertions: vec![long; 200],
        ..v1::Observation::default()
    }));
    let observation = result_from_wire(wire, AGENT, SENT)
        .unwrap()
        .observation
        .unwrap();
    assert!(observation.body_excerpt.len() <= vigilmon_common::result::EXCERPT_MAX);
    assert!(
        observation
            .assertions
            .iter()
            .map(String::len)
            .sum::<usize>()
            < 300_000
    );
}

#[test]
fn a_placeholder_without_a_stored_secret_is_rejected() {
    let mut problems = Problems::none();
    let draft = HttpDraft {
        url: Some("https://example.com/?key=one".to_owned()),
        header: Some(vec!["X-Api-Key: two".to_owned()]),
        basic: Some("me:three".into()),
        ..HttpDraft::default()
    };
    let mut wire = secrets::masked(&Kind::Http(Box::new(draft.check(None).unwrap())));
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut wire.kind {
        "…".clone_into(&mut http.bearer);
    }
    secrets::restore(&mut wire, None, &mut problems);
    let fields: Vec<&str> = problems
        .as_slice()
        .iter()
        .map(|p| p.field.as_str())
        .collect();
    assert_eq!(fields, ["url", "header", "basic", "bearer"]);
}

#[test]
fn an_agent_decodes_the_check_that_the_coordinator_encoded() {
    let draft = HttpDraft {
        url: Some("https://example.com/health".to_owned()),
        bearer: Some("token".into()),
        ..HttpDraft::default()
    };
    let kind = Kind::Http(Box::new(draft.check(None).unwrap()));
    assert_eq!(kind_from_wire(&kind_to_wire(&kind)), Ok(Some(kind)));
}

#[test]
fn times_and_durations_round_trip_and_invalid_ones_are_rejected_or_clamped() {
    for millis in [0, 1, 999, -1, -1001, 1_800_000_000_123] {
        let at = Time::from_millis(millis);
        assert_eq!(time(&timestamp(at)), at);
    }
    let broken = |seconds, nanos| span(&prost_types::Duration { seconds, nanos });
    assert_eq!(broken(-1, 0), None);
    assert_eq!(broken(0, -5), None);
    assert_eq!(broken(1, 2_000_000_000), None);
    assert_eq!(broken(1, 500_000_000), Some(Duration::from_millis(1500)));
}
