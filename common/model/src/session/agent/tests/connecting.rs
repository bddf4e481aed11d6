//! Reconnection backoff and connection timeouts.

use std::assert_matches;

use super::*;

#[test]
fn reconnection_uses_capped_backoff_with_full_jitter() {
    let mut fixture = Fixture::new(settings());
    let mut now = at(0);
    for bound in [1, 2, 2, 2, 2] {
        assert_eq!(fixture.on(Input::Tick, now), [Effect::Connect]);
        let refused = false;
        fixture.on(
            Input::Disconnected {
                refused,
                jitter: 0.5,
            },
            now,
        );
        let wait = fixture.end.next_wake().unwrap().since(now);
        assert_eq!(wait, Duration::from_millis(bound * 500));
        now = now + wait;
    }
}

#[test]
fn the_reconnections_of_a_thousand_agents_are_staggered() {
    let mut seed = 1_u64;
    let mut jitter = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        f64::from((seed >> 33) as u32) / f64::from(1_u32 << 31)
    };
    let mut attempts = Vec::new();
    for _ in 0..1000 {
        let mut fixture = Fixture::connected();
        let mut now = at(10);
        // The coordinator is unavailable for 30 seconds.
        while now < at(40) {
            let (refused, jitter) = (false, jitter());
            let mut effects = fixture.on(Input::Disconnected { refused, jitter }, now);
            if effects.is_empty() {
                now = fixture.end.next_wake().unwrap();
                effects = fixture.on(Input::Tick, now);
            }
            assert_eq!(effects, [Effect::Connect]);
        }
        attempts.push(now.since(at(40)).as_millis());
    }
    attempts.sort_unstable();
    assert!(attempts.last().is_some_and(|&last| last <= 2000));
    let most = attempts.chunk_by(|a, b| a / 100 == b / 100).map(<[_]>::len);
    assert!(
        most.max().is_some_and(|most| most <= 150),
        "at most 150 attempts start in any 100 ms"
    );
}

#[test]
fn a_rejected_agent_does_not_retry_immediately() {
    let mut fixture = Fixture::new(settings());
    fixture.on(Input::Tick, at(0));
    let refused = true;
    fixture.on(
        Input::Disconnected {
            refused,
            jitter: 0.0,
        },
        at(0),
    );
    assert_eq!(fixture.end.next_wake(), Some(at(15)));
}

#[test]
fn the_agent_disconnects_after_missed_keepalives() {
    let mut fixture = Fixture::connected();
    let keepalive = fixture.on(Input::Tick, at(5));
    assert_matches!(&keepalive[..], [Effect::Send(AgentMessage::Keepalive(_))]);
    fixture.receive(CoordinatorMessage::Keepalive { clock: at(6) }, at(6));
    assert!(
        !fixture
            .on(Input::Tick, at(20))
            .contains(&Effect::Disconnect)
    );
    assert_eq!(fixture.on(Input::Tick, at(21)), [Effect::Disconnect]);
    let reason = fixture.end.disconnect_reason();
    assert_eq!(reason, Some(DisconnectReason::KeepaliveTimeout));
}

#[test]
fn the_agent_disconnects_if_no_welcome_arrives() {
    let mut fixture = Fixture::new(settings());
    fixture.on(Input::Tick, at(0));
    fixture.on(Input::Connected, at(0));
    assert_eq!(fixture.end.next_wake(), Some(at(10)));
    assert_eq!(fixture.on(Input::Tick, at(10)), [Effect::Disconnect]);
    let reason = fixture.end.disconnect_reason();
    assert_eq!(reason, Some(DisconnectReason::HandshakeTimeout));
}

#[test]
fn a_message_before_the_welcome_is_not_reported_as_a_timeout() {
    let mut fixture = Fixture::new(settings());
    fixture.on(Input::Tick, at(0));
    fixture.on(Input::Connected, at(0));
    fixture.receive(CoordinatorMessage::Keepalive { clock: at(1) }, at(1));
    let reason = fixture.end.disconnect_reason();
    assert_eq!(reason, Some(DisconnectReason::UnexpectedMessage));
}

#[test]
fn reconnections_are_spread_over_the_drain_window() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, Outcome::Up, at(1));
    let window = Duration::from_secs(8);
    let why = CloseReason::Drain;
    let effects = fixture.receive(CoordinatorMessage::GoAway { window, why }, at(1));
    assert_eq!(
        batches(&effects),
        [(1, 1)],
        "queued results are sent before disconnecting"
    );
    let refused = false;
    fixture.on(
        Input::Disconnected {
            refused,
            jitter: 0.5,
        },
        at(2),
    );
    assert_eq!(fixture.end.next_wake(), Some(at(6)));
}
