//! MQTT checks against scripted brokers.

use std::io::Write;
use std::net::SocketAddr;

use vigilmon_model::monitor::MqttDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::{Peer, assert_survives_broken_servers, scripted};
use super::support::{TEST_TIMEOUT, checker, down, spec_of};
use crate::probe::CheckOutput;

const ACCEPTED: &[u8] = b"\x20\x02\0\0";
const GRANTED: &[u8] = b"\x90\x03\0\x01\0";

/// Expects `on` in the first message on the topic `t` that is not retained.
fn monitor(address: SocketAddr) -> CheckSpec {
    spec_of(MqttDraft {
        url: Some(format!("mqtt://ann:canary@{address}")),
        topic: Some("t".to_owned()),
        expect: Some("on".to_owned()),
        ignore_retained: true,
        ..MqttDraft::default()
    })
}

fn read_packet(peer: &mut Peer) {
    let length = peer.bytes(2).get(1).copied().unwrap_or_default();
    peer.bytes(length.into());
}

/// Accepts the connection, and reads the subscription.
fn accept(peer: &mut Peer) {
    read_packet(peer);
    peer.send(ACCEPTED);
    read_packet(peer);
}

async fn check(script: impl Fn(&mut Peer) + Send + Sync + 'static) -> CheckOutput {
    let server = scripted(script);
    checker()
        .check_once(&monitor(server.address), TEST_TIMEOUT)
        .await
}

/// A retained message of 2 MiB.
fn large_retained() -> Vec<u8> {
    let mut packet = b"\x31\x80\x80\x80\x01\0\x01t".to_vec();
    packet.resize(5 + 2 * 1024 * 1024, b'x');
    packet
}

#[tokio::test]
async fn each_check_has_its_own_client_id_and_disconnects() {
    let server = scripted(|peer| {
        accept(peer);
        // A message may precede the SUBACK.
        peer.send(b"\x30\x05\0\x01ton");
        read_packet(peer);
    });
    let (spec, checker) = (monitor(server.address), checker());
    let mut sessions = Vec::new();
    for _ in 0..2 {
        assert_eq!(
            checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
        sessions.push(server.received());
    }
    assert!(sessions[0].ends_with(b"\xe0\0"));
    assert_ne!(sessions[0], sessions[1]);
}

#[tokio::test]
async fn only_return_codes_4_and_5_are_failed_logins() {
    for return_code in 1..=6 {
        let checked = check(move |peer| {
            read_packet(peer);
            peer.send([0x20, 2, 0, return_code]);
        })
        .await;
        let expected = match return_code {
            4 | 5 => ReasonCode::AuthFailed,
            _ => ReasonCode::MqttReply,
        };
        let (code, text) = down(&checked);
        assert_eq!(code, expected);
        assert!(
            text.ends_with(&format!("(CONNACK {return_code})")),
            "{text}"
        );
    }
}

#[tokio::test]
async fn a_refused_subscription_is_down() {
    let checked = check(|peer| {
        accept(peer);
        peer.send(b"\x90\x03\0\x01\x80");
    })
    .await;
    let text = "the broker refused the subscription to `t`";
    assert_eq!(down(&checked), (ReasonCode::MqttReply, text));
}

#[tokio::test]
async fn the_first_message_that_is_not_skipped_decides() {
    let checked = check(|peer| {
        accept(peer);
        peer.send([GRANTED, b"\x31\x05\0\x01ton", &large_retained()].concat());
        peer.send(b"\x30\x0c\0\x01tme canary\x30\x05\0\x01ton");
        peer.drain();
    })
    .await;
    let text = "`on` not found in the message on `t`; received `me …`";
    assert_eq!(down(&checked), (ReasonCode::ReplyMismatch, text));
}

#[tokio::test]
async fn endless_retained_messages_end_at_the_read_limit() {
    let checked = check(|peer| {
        accept(peer);
        let message = large_retained();
        while peer.write_all(&message).is_ok() {}
    })
    .await;
    let (code, text) = down(&checked);
    assert!(
        code == ReasonCode::MqttReply && text.contains("16384 KiB"),
        "{text}"
    );
}

async fn check_wildcard(script: impl Fn(&mut Peer) + Send + Sync + 'static) -> CheckOutput {
    let server = scripted(move |peer| {
        accept(peer);
        peer.send([GRANTED, b"\x31\x05\0\x01aon"].concat());
        script(peer);
    });
    let spec = spec_of(MqttDraft {
        url: Some(format!("mqtt://{}", server.address)),
        topic: Some("+".to_owned()),
        expect: Some("on".to_owned()),
        ..MqttDraft::default()
    });
    checker().check_once(&spec, TEST_TIMEOUT).await
}

#[tokio::test]
async fn a_retained_message_after_the_ping_response_is_evaluated() {
    let checked = check_wildcard(|peer| {
        read_packet(peer);
        peer.send(b"\xd0\0\x31\x06\0\x01boff");
        peer.drain();
    })
    .await;
    let text = "`on` not found in the message on `b`; received `off`";
    assert_eq!(down(&checked), (ReasonCode::ReplyMismatch, text));
}

#[tokio::test]
async fn matching_retained_messages_are_up_at_the_read_limit() {
    let checked = check_wildcard(|peer| {
        let mut message = large_retained();
        message[8..10].copy_from_slice(b"on");
        while peer.write_all(&message).is_ok() {}
    })
    .await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_dropped_connection_gets_a_hint_to_use_the_other_scheme() {
    // Closing with unread data resets the connection.
    let server = scripted(|peer| drop(peer.bytes(1)));
    for (scheme, other) in [("mqtt", "use mqtts://"), ("mqtts", "use mqtt://")] {
        let spec = spec_of(MqttDraft {
            url: Some(format!("{scheme}://{}", server.address)),
            ..MqttDraft::default()
        });
        let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
        let hint = checked.observation.unwrap().hint;
        assert!(hint.contains(other), "{hint}");
    }
}

#[tokio::test]
async fn a_broken_broker_is_down() {
    assert_survives_broken_servers(monitor, &[ReasonCode::MqttReply]).await;
}
