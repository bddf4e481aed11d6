//! MySQL checks against scripted servers, mainly for the login methods that MariaDB does not have.

use std::net::SocketAddr;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rsa::{KeySize, OAEP_SHA1_MGF1SHA1, OaepPrivateDecryptingKey, PrivateDecryptingKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use vigilmon_model::monitor::{SqlDraft, SqlProtocol};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::{Peer, assert_survives_broken_servers, scripted, tls_for_localhost};
use super::support::{TEST_TIMEOUT, checker, down, spec_of};
use crate::probe::CheckOutput;

const NONCE: &[u8; 20] = b"0123456789abcdefghij";
const SWITCH_NONCE: &[u8; 20] = b"ABCDEFGHIJ9876543210";
const OK: &[u8] = &[0, 0, 0, 2, 0, 0, 0];
const EOF: &[u8] = &[0xfe, 0, 0, 2, 0];

pub(super) fn spec(address: SocketAddr, ssl_mode: &str) -> CheckSpec {
    spec_of(SqlDraft {
        protocol: SqlProtocol::Mysql,
        url: Some(format!("mysql://mon:hunter2@{address}?ssl-mode={ssl_mode}")),
        ..SqlDraft::default()
    })
}

async fn check(address: SocketAddr, ssl_mode: &str) -> CheckOutput {
    checker()
        .check_once(&spec(address, ssl_mode), TEST_TIMEOUT)
        .await
}

/// The server's side of the packet protocol.
struct Server<'a> {
    peer: &'a mut Peer,
    sequence: u8,
}

impl<'a> Server<'a> {
    /// Sends the greeting of MySQL 8.
    fn greet(peer: &'a mut Peer, offers_tls: bool) -> Self {
        let capabilities = if offers_tls { 0x8a } else { 0x82 };
        let greeting: [&[u8]; 6] = [
            b"\x0a8.4.0\0\x01\0\0\0",
            &NONCE[..8],
            &[0, 0x0f, capabilities, 45, 2, 0, 0x08, 0, 21],
            &[0; 10],
            &NONCE[8..],
            b"\0caching_sha2_password\0",
        ];
        let mut server = Self { peer, sequence: 0 };
        server.send(&greeting.concat());
        server
    }

    fn send(&mut self, payload: &[u8]) {
        let mut header = u32::try_from(payload.len()).unwrap().to_le_bytes();
        header[3] = self.sequence;
        self.peer.send([&header, payload].concat());
        self.sequence += 1;
    }

    fn read(&mut self) -> Vec<u8> {
        let header = self.peer.bytes(4);
        self.sequence = header[3] + 1;
        let length = u32::from_le_bytes([header[0], header[1], header[2], 0]);
        self.peer.bytes(length as usize)
    }

    fn switch_to(&mut self, plugin: &str) {
        self.send(&[&[0xfe], plugin.as_bytes(), &[0], SWITCH_NONCE, &[0]].concat());
    }

    /// Completes the login. If it succeeds, responds to one query and reads until the client closes.
    fn finish(&mut self, is_accepted: bool) {
        if is_accepted {
            self.send(OK);
            self.read();
            for packet in [&[1], b"\x03def".as_slice(), EOF, b"\x011", EOF] {
                self.send(packet);
            }
        } else {
            self.send(b"\xff\x15\x04#28000Access denied");
        }
        self.peer.drain();
    }
}

fn xor(bytes: &[u8], mask: &[u8]) -> Vec<u8> {
    let pairs = bytes.iter().zip(mask.iter().cycle());
    pairs.map(|(byte, mask)| byte ^ mask).collect()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[tokio::test]
async fn a_cached_sha2_password_needs_only_its_hash_and_the_check_ends_with_quit() {
    let server = scripted(|peer| {
        let sha256 = |bytes: &[u8]| digest(&SHA256, bytes).as_ref().to_vec();
        let hash = sha256(b"hunter2");
        let proof = xor(&hash, &sha256(&[&sha256(&hash), &NONCE[..]].concat()));
        let mut server = Server::greet(peer, false);
        let response = server.read();
        server.send(&[1, 3]);
        server.finish(contains(&response, &[b"mon\0\x20", &proof[..]].concat()));
    });
    assert_eq!(
        check(server.address, "PREFERRED").await.outcome,
        Outcome::Up
    );
    assert!(server.received().ends_with(b"\x03SELECT 1\x01\0\0\0\x01"));
}

#[tokio::test]
async fn full_authentication_sends_the_password_over_tls() {
    let (config, checker) = tls_for_localhost();
    let server = scripted(move |peer| {
        let mut server = Server::greet(peer, true);
        server.read();
        server.peer.start_tls(&config);
        server.read();
        server.send(&[1, 4]);
        let password = server.read();
        server.finish(password == b"hunter2\0");
    });
    let spec = spec(server.address, "VERIFY_IDENTITY");
    let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(checked.certificate.is_some());
}

#[tokio::test]
async fn full_authentication_without_tls_encrypts_the_password_with_the_nonce_of_the_switch() {
    let key = PrivateDecryptingKey::generate(KeySize::Rsa2048).unwrap();
    let body = STANDARD.encode(key.public_key().as_der().unwrap().as_ref());
    let pem = format!("\x01-----BEGIN PUBLIC KEY-----\n{body}\n-----END PUBLIC KEY-----\n");
    let server = scripted(move |peer| {
        let mut server = Server::greet(peer, true);
        server.read();
        server.switch_to("caching_sha2_password");
        server.read();
        server.send(&[1, 4]);
        let request = server.read();
        server.send(pem.as_bytes());
        let (encrypted, mut buffer) = (server.read(), [0; 256]);
        let key = OaepPrivateDecryptingKey::new(key.clone()).unwrap();
        let masked = key.decrypt(&OAEP_SHA1_MGF1SHA1, &encrypted, &mut buffer, None);
        server.finish(request == [2] && xor(masked.unwrap(), SWITCH_NONCE) == b"hunter2\0");
    });
    assert_eq!(check(server.address, "DISABLED").await.outcome, Outcome::Up);
    assert!(!contains(&server.received(), b"hunter2"));
}

#[tokio::test]
async fn a_request_for_a_clear_text_password_or_an_unknown_plugin_fails_the_login() {
    for (plugin, expected) in [
        ("mysql_clear_password", "clear text without TLS"),
        ("client_ed25519", "`client_ed25519` is not supported"),
    ] {
        let server = scripted(move |peer| {
            let mut server = Server::greet(peer, false);
            server.read();
            server.switch_to(plugin);
            peer.drain();
        });
        let checked = check(server.address, "PREFERRED").await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::AuthFailed);
        assert!(text.contains(expected), "{text}");
        assert!(!contains(&server.received(), b"hunter2"));
    }
}

#[tokio::test]
async fn nothing_is_sent_if_required_tls_is_not_offered() {
    let server = scripted(|peer| Server::greet(peer, false).peer.drain());
    let checked = check(server.address, "REQUIRED").await;
    assert_eq!(down(&checked).0, ReasonCode::TlsUnavailable);
    assert!(server.received().is_empty());
}

#[tokio::test]
async fn an_error_instead_of_the_greeting_is_quoted() {
    let server = scripted(|peer| Server { peer, sequence: 0 }.send(b"\xff\x69\x04Host is blocked"));
    let checked = check(server.address, "PREFERRED").await;
    let text = "the connection failed with error 1129: `Host is blocked`";
    assert_eq!(down(&checked), (ReasonCode::MysqlReply, text));
}

#[tokio::test]
async fn broken_servers_are_down() {
    let spec = |address| spec(address, "PREFERRED");
    assert_survives_broken_servers(spec, &[ReasonCode::MysqlReply]).await;
}
