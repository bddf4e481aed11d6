//! The driver, with a line protocol that exists only here.

use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tokio::io::AsyncReadExt;
use vigilmon_model::monitor::{HostPort, Options};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::problem::Problems;
use vigilmon_model::redact::SentSecrets;

use super::scripted::{STALL_TIMEOUT, scripted, tls_for_localhost};
use super::support::{TEST_TIMEOUT, checker, down};
use crate::check::driver::{self, Exchange, Session, Target};
use crate::check::failure::Failure;
use crate::check::{Checker, protocol};
use crate::probe::CheckOutput;

const PASSWORD: &str = "correct-horse";

/// Obeys the server's lines: `OK`, `TLS`, `SKIP` (3 bytes) and `STREAM` (the rest of the connection).
struct LineProtocol(HostPort, Options);

impl Exchange for LineProtocol {
    fn target(&self) -> Target<'_> {
        Target {
            is_text: true,
            ..Target::new(&self.0, &self.1, ReasonCode::ReplyMismatch)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.trace.secrets.add(PASSWORD);
        session.connect().await?;
        session.quit_with(b"QUIT\n");
        session.waiting_for("a command");
        loop {
            match session.read_line().await?.as_slice() {
                b"OK" => return Ok(()),
                b"TLS" => session.start_tls().await?,
                b"SKIP" => drop(session.read_exact(3).await?),
                b"STREAM" => {
                    let (mut stream, mut rest) = (session.stream(), Vec::new());
                    return Err(match stream.read_to_end(&mut rest).await {
                        Ok(_) => session.unexpected("nothing", &rest),
                        Err(_) => session.stream_failure().unwrap(),
                    });
                }
                other => return Err(session.unexpected("a command", other)),
            }
        }
    }
}

async fn run(checker: &Checker, address: SocketAddr, timeout: Duration) -> CheckOutput {
    let address = HostPort::read("address", &address.to_string(), &mut Problems::none());
    let exchange = LineProtocol(address.unwrap(), Options::default());
    driver::check(checker, &exchange, timeout).await
}

#[tokio::test]
async fn an_upgrade_discards_buffered_bytes() {
    let (config, checker) = tls_for_localhost();
    let server = scripted(move |peer| {
        peer.send("TLS\r\ninjected\r\n");
        peer.start_tls(&config);
        peer.send("SKIP\n\n\n\nOK\r\n");
        peer.line();
    });
    let checked = run(&checker, server.address, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    assert_eq!(server.received(), b"QUIT\n");
    let phases = checked.phases;
    let phases = [
        phases.connect,
        phases.first_byte,
        phases.tls,
        phases.transfer,
    ];
    assert!(phases.iter().all(Option::is_some), "{checked:?}");
    assert!(checked.certificate.is_some());
}

#[tokio::test]
async fn a_tls_alert_after_the_exchange_is_down() {
    let (config, checker) = tls_for_localhost();
    let server = scripted(move |peer| {
        peer.send("TLS\n");
        peer.start_tls(&config);
        peer.send("OK\n");
        peer.line();
        peer.send_alert();
    });
    let checked = run(&checker, server.address, TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert!(
        code == ReasonCode::TlsHandshake && text.contains("TLS alert"),
        "{text}"
    );
}

#[tokio::test]
async fn an_echoed_secret_is_masked_in_the_reason_and_the_excerpt() {
    let server = scripted(|peer| {
        peer.send(format!("bad password {PASSWORD}\x1b[0m\r\n"));
        peer.line();
    });
    let checked = run(&checker(), server.address, TEST_TIMEOUT).await;
    let reason = r"expected a command, received `bad password …\x1b[0m`";
    assert_eq!(down(&checked), (ReasonCode::ReplyMismatch, reason));
    assert!(!format!("{checked:?}").contains(PASSWORD), "{checked:?}");
    let excerpt = checked.observation.unwrap().body_excerpt;
    assert!(excerpt.starts_with("bad password …"), "{excerpt}");
    assert_eq!(server.received(), b"QUIT\n");
}

#[tokio::test]
async fn an_owned_stream_continues_with_the_buffered_bytes_and_obeys_the_read_limit() {
    let short = scripted(|peer| peer.send("STREAM\nrest"));
    let checked = run(&checker(), short.address, TEST_TIMEOUT).await;
    assert_eq!(down(&checked).1, "expected nothing, received `rest`");
    let endless = scripted(|peer| while peer.write_all(&b"STREAM\n".repeat(500)).is_ok() {});
    let checked = run(&checker(), endless.address, TEST_TIMEOUT).await;
    let reason = "the server sent 64 KiB without completing a command";
    assert_eq!(down(&checked).1, reason);
}

#[tokio::test]
async fn a_failure_specifies_what_was_awaited_and_a_timeout_also_quits() {
    let closes = scripted(|peer| peer.send("O"));
    let checked = run(&checker(), closes.address, TEST_TIMEOUT).await;
    let reason = "the server closed the connection before sending a command; received `O`";
    assert_eq!(down(&checked).1, reason);
    let stalls = scripted(|peer| peer.drain());
    let checked = run(&checker(), stalls.address, STALL_TIMEOUT).await;
    let reason = "timeout after 700ms waiting for a command";
    assert_eq!(down(&checked), (ReasonCode::Timeout, reason));
    assert_eq!(stalls.received(), b"QUIT\n");
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_quotation_is_short_printable_and_has_no_part_of_a_secret(
        before in proptest::collection::vec(any::<u8>(), 0..60),
        after in proptest::collection::vec(any::<u8>(), 0..60),
    ) {
        let mut secrets = SentSecrets::default();
        secrets.add(PASSWORD);
        let text = [&before, PASSWORD.as_bytes(), &after].concat();
        let quoted = protocol::quote_bytes(&text, 40, &secrets);
        prop_assert!(quoted.chars().count() <= 43 && !quoted.contains(char::is_control));
        prop_assert!(!quoted.contains("correct"), "{}", quoted);
    }
}
