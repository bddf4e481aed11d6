//! PostgreSQL checks against scripted servers, for behavior that a real server does not show.

use std::io::Write;
use std::net::SocketAddr;

use vigilmon_model::monitor::SqlDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::{Peer, assert_survives_broken_servers, scripted};
use super::support::{TEST_TIMEOUT, checker, down, spec_of};
use crate::probe::CheckOutput;

pub(super) fn spec(address: SocketAddr, ssl_mode: &str) -> CheckSpec {
    spec_of(SqlDraft {
        url: Some(format!(
            "postgres://mon:hunter2@{address}?sslmode={ssl_mode}"
        )),
        ..SqlDraft::default()
    })
}

async fn check(address: SocketAddr, ssl_mode: &str) -> CheckOutput {
    checker()
        .check_once(&spec(address, ssl_mode), TEST_TIMEOUT)
        .await
}

fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len() + 4).unwrap();
    [&[tag][..], &length.to_be_bytes(), body].concat()
}

/// Reads a message without a tag, such as the startup message.
fn read_untagged(peer: &mut Peer) -> Vec<u8> {
    let length = u32::from_be_bytes(peer.bytes(4).try_into().unwrap());
    peer.bytes(length as usize - 4)
}

fn read(peer: &mut Peer) -> Vec<u8> {
    peer.bytes(1);
    read_untagged(peer)
}

/// Accepts a login without a password, and reads the query.
fn accept_login(peer: &mut Peer) {
    peer.send([message(b'R', &[0; 4]), message(b'Z', b"I")].concat());
    read(peer);
}

#[tokio::test]
async fn nothing_follows_the_tls_request_if_required_tls_is_refused() {
    let server = scripted(|peer| {
        read_untagged(peer);
        peer.send("N");
        peer.drain();
    });
    let checked = check(server.address, "require").await;
    assert_eq!(down(&checked).0, ReasonCode::TlsUnavailable);
    assert_eq!(server.received(), [0, 0, 0, 8, 4, 210, 22, 47]);
}

#[tokio::test]
async fn only_prefer_continues_without_tls_after_a_failed_handshake() {
    let server = scripted(|peer| {
        if read_untagged(peer).len() == 4 {
            peer.send("S");
            peer.bytes(1);
            peer.send("this is not TLS");
        } else {
            accept_login(peer);
            peer.send([message(b'D', b"\0\x01\0\0\0\x011"), message(b'Z', b"I")].concat());
        }
        peer.drain();
    });
    let required = check(server.address, "require").await;
    assert_eq!(down(&required).0, ReasonCode::TlsHandshake);
    server.received();
    assert_eq!(check(server.address, "prefer").await.outcome, Outcome::Up);
    let connections = [server.received(), server.received()];
    assert!(
        connections
            .iter()
            .any(|sent| sent.ends_with(b"SELECT 1\0X\0\0\0\x04"))
    );
}

#[tokio::test]
async fn the_transaction_of_a_custom_query_ends_before_the_connection() {
    let server = scripted(|peer| {
        read_untagged(peer);
        accept_login(peer);
        for _ in 0..2 {
            peer.send(message(b'Z', b"T"));
            read(peer);
        }
        peer.send(message(b'Z', b"I"));
        peer.drain();
    });
    let spec = spec_of(SqlDraft {
        url: Some(format!("{}?sslmode=disable", server.address)),
        query: Some("SELECT 2".to_owned()),
        ..SqlDraft::default()
    });
    assert_eq!(
        checker().check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let end = [message(b'Q', b"ROLLBACK\0"), message(b'X', b"")].concat();
    assert!(server.received().ends_with(&end));
}

#[tokio::test]
async fn an_excessive_scram_iteration_count_is_rejected() {
    let server = scripted(|peer| {
        read_untagged(peer);
        peer.send(message(b'R', b"\0\0\0\x0aSCRAM-SHA-256\0\0"));
        let first = String::from_utf8_lossy(&read(peer)).into_owned();
        let nonce = first.split_once(",r=").unwrap().1;
        let challenge = format!("\0\0\0\x0br={nonce}x,s=c2FsdA==,i=4000000000");
        peer.send(message(b'R', challenge.as_bytes()));
        peer.drain();
    });
    let checked = check(server.address, "disable").await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::PostgresReply);
    assert!(text.contains("iteration count"), "{text}");
}

#[tokio::test]
async fn an_echoed_password_is_masked() {
    let server = scripted(|peer| {
        read_untagged(peer);
        peer.send(message(b'E', b"SFATAL\0C28P01\0Mhunter2 is wrong\0\0"));
        peer.drain();
    });
    let checked = check(server.address, "disable").await;
    let text = "the login failed with SQLSTATE 28P01: `… is wrong`";
    assert_eq!(down(&checked), (ReasonCode::AuthFailed, text));
}

#[tokio::test]
async fn a_mysql_greeting_gets_a_hint() {
    let server = scripted(|peer| {
        peer.send(b"\x4a\0\0\0\x0a8.4.0\0");
        peer.drain();
    });
    let checked = check(server.address, "prefer").await;
    let hint = checked.observation.unwrap().hint;
    assert_eq!(hint, "this port serves MySQL; use --mysql");
}

#[tokio::test]
async fn endless_notices_stop_at_the_read_limit() {
    for is_logged_in in [false, true] {
        let server = scripted(move |peer| {
            read_untagged(peer);
            match is_logged_in {
                true => accept_login(peer),
                false => peer.send(message(b'R', &[0; 4])),
            }
            let notices = message(b'N', &[b'M'; 1000]).repeat(16);
            while peer.write_all(&notices).is_ok() {}
        });
        let checked = check(server.address, "disable").await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::PostgresReply);
        assert!(text.contains("1024 KiB"), "{text}");
    }
}

#[tokio::test]
async fn broken_servers_are_down() {
    for ssl_mode in ["disable", "prefer"] {
        let spec = |address| spec(address, ssl_mode);
        assert_survives_broken_servers(spec, &[ReasonCode::PostgresReply]).await;
    }
}
