use std::net::SocketAddr;

use vigilmon_model::monitor::SshDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::*;
use super::support::*;

fn expecting(address: SocketAddr, expect: &str) -> CheckSpec {
    spec_of(SshDraft {
        address: Some(address.to_string()),
        expect: Some(expect.to_owned()),
        ..SshDraft::default()
    })
}

#[tokio::test]
async fn earlier_lines_are_skipped_and_not_searched() {
    let server = scripted(|peer| {
        peer.line();
        peer.send("Authorized use only\r\nSSH-2.0-OpenSSH_9.2\r\n");
        peer.drain();
    });
    let checked = checker()
        .check_once(&expecting(server.address, "OpenSSH"), TEST_TIMEOUT)
        .await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    assert!(server.received().starts_with(b"SSH-2.0-Vigilmon_"));
    let checked = checker()
        .check_once(&expecting(server.address, "Authorized"), TEST_TIMEOUT)
        .await;
    let reason = "`Authorized` not found in the identification; received `SSH-2.0-OpenSSH_9.2`";
    assert_eq!(down(&checked), (ReasonCode::ReplyMismatch, reason));
}

#[tokio::test]
async fn text_without_an_identification_is_quoted() {
    let server = scripted(|peer| {
        peer.line();
        peer.send("Exceeded MaxStartups\r\n");
    });
    let checked = checker()
        .check_once(&expecting(server.address, ""), TEST_TIMEOUT)
        .await;
    let reason = r"expected an SSH identification string, received `Exceeded MaxStartups\r\n`";
    assert_eq!(down(&checked), (ReasonCode::SshHandshake, reason));
}

#[tokio::test]
async fn a_disconnect_after_the_identification_is_down() {
    let server = scripted(|peer| {
        peer.send(b"SSH-2.0-x\r\n\0\0\0\x1c\x0a\x01\0\0\0\x0c\0\0\0\x04busy");
        peer.drain();
    });
    let spec = expecting(server.address, "");
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    let reason = "the server disconnected: `busy`";
    assert_eq!(down(&checked), (ReasonCode::SshHandshake, reason));
}

#[tokio::test]
async fn broken_servers_are_down() {
    let spec = |address| expecting(address, "");
    assert_survives_broken_servers(spec, &[ReasonCode::SshHandshake]).await;
}
