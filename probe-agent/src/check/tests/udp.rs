use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use vigilmon_model::monitor::UdpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::scripted::STALL_TIMEOUT;
use super::support::*;
use crate::probe::CheckOutput;

/// Ignores the first `lost` requests, and responds to the next one with `replies`.
fn server(lost: usize, replies: Vec<Vec<u8>>) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap();
    std::thread::spawn(move || {
        let mut requests = std::iter::repeat_with(|| socket.recv_from(&mut [0; 16]).unwrap());
        let (_, client) = requests.nth(lost).unwrap();
        for reply in replies {
            socket.send_to(&reply, client).unwrap();
        }
    });
    address
}

async fn run(address: SocketAddr, expect: &str, timeout: Duration) -> CheckOutput {
    let spec = spec_of(UdpDraft {
        address: Some(address.to_string()),
        send: Some(r"ping\x00".to_owned()),
        expect: Some(expect.to_owned()),
        ..UdpDraft::default()
    });
    checker().check_once(&spec, timeout).await
}

#[tokio::test]
async fn any_of_several_replies_may_match() {
    let long = [vec![b'x'; 60_000], b"pong".to_vec()].concat();
    for (address, expect, timeout) in [
        (server(0, vec![Vec::new()]), "", TEST_TIMEOUT),
        (
            server(0, vec![b"wait".to_vec(), long]),
            "pong",
            TEST_TIMEOUT,
        ),
        (server(1, vec![b"pong".to_vec()]), "pong", TEST_TIMEOUT / 4),
    ] {
        let checked = run(address, expect, timeout).await;
        assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    }
}

#[tokio::test]
async fn a_silent_server_gets_at_most_three_datagrams() {
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let checked = run(silent.local_addr().unwrap(), "", STALL_TIMEOUT).await;
    let reason = "timeout after 700ms waiting for a reply";
    assert_eq!(down(&checked), (ReasonCode::Timeout, reason));
    silent.set_nonblocking(true).unwrap();
    let received = std::iter::from_fn(|| silent.recv(&mut [0; 16]).ok()).count();
    assert!((1..=3).contains(&received), "{received}");
}

#[tokio::test]
async fn endless_garbage_is_a_mismatch() {
    let checked = run(server(0, vec![vec![0xff, 0]; 100]), "pong", TEST_TIMEOUT).await;
    let reason = r"`pong` not found in the first 16 replies; received `\xff\x00`";
    assert_eq!(down(&checked), (ReasonCode::ReplyMismatch, reason));
}
