//! Redis checks against scripted servers.

use std::net::SocketAddr;

use vigilmon_model::monitor::RedisDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::{assert_survives_broken_servers, scripted};
use super::support::{TEST_TIMEOUT, checker, down, spec_of};

pub(super) fn spec(address: SocketAddr) -> CheckSpec {
    spec_of(RedisDraft {
        url: Some(format!("redis://:hunter2@{address}/2")),
        ..RedisDraft::default()
    })
}

#[tokio::test]
async fn a_loading_server_is_down_and_the_check_ends_with_quit() {
    let server = scripted(|peer| {
        peer.send("+OK\r\n+OK\r\n-LOADING Redis is loading the dataset in memory\r\n");
        peer.drain();
    });
    let checked = checker()
        .check_once(&spec(server.address), TEST_TIMEOUT)
        .await;
    let text = "PING failed: `LOADING Redis is loading the dataset in memory`";
    assert_eq!(down(&checked), (ReasonCode::RedisReply, text));
    let commands = "*2\r\n$4\r\nAUTH\r\n$7\r\nhunter2\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n\
                    *1\r\n$4\r\nPING\r\n*1\r\n$4\r\nQUIT\r\n";
    assert_eq!(String::from_utf8_lossy(&server.received()), commands);
}

#[tokio::test]
async fn an_echoed_password_is_masked() {
    for echo in ["'hunter2'", "'AUTH', with args beginning with: 'hunte'"] {
        let server = scripted(move |peer| {
            peer.send(format!("-ERR unknown command {echo}\r\n"));
            peer.drain();
        });
        let checked = checker()
            .check_once(&spec(server.address), TEST_TIMEOUT)
            .await;
        assert!(down(&checked).1.contains("unknown command"), "{checked:?}");
        assert!(!format!("{checked:?}").contains("hunte"), "{checked:?}");
    }
}

#[tokio::test]
async fn a_proxy_that_disconnects_after_cluster_info_is_up() {
    let server = scripted(|peer| {
        peer.send("+OK\r\n+OK\r\n+PONG\r\n");
        while !["INFO", ""].contains(&peer.line().as_str()) {}
    });
    let checked = checker()
        .check_once(&spec(server.address), TEST_TIMEOUT)
        .await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_proxy_that_ignores_cluster_info_is_up() {
    let server = scripted(|peer| {
        peer.send("+OK\r\n+OK\r\n+PONG\r\n");
        peer.drain();
    });
    let checked = checker()
        .check_once(&spec(server.address), TEST_TIMEOUT)
        .await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn broken_servers_are_down() {
    assert_survives_broken_servers(spec, &[ReasonCode::RedisReply]).await;
}
