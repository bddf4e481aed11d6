use std::net::SocketAddr;
use std::sync::Arc;

use vigilmon_model::monitor::MailProtocol::{Imap, Pop3, Smtp};
use vigilmon_model::monitor::{MailDraft, MailProtocol, OptionsDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::scripted::*;
use super::support::*;
use crate::probe::CheckOutput;

fn draft(protocol: MailProtocol, address: SocketAddr, starttls: bool) -> MailDraft {
    MailDraft {
        protocol,
        address: Some(address.to_string()),
        starttls: Some(starttls),
        ..MailDraft::default()
    }
}

/// Sends the first of `replies`, and one more after each command.
fn reply_in_turn(peer: &mut Peer, replies: &[&str]) {
    for (index, reply) in replies.iter().enumerate() {
        if index > 0 {
            peer.line();
        }
        peer.send(reply);
    }
}

/// The result of a check, and the commands that it sent.
async fn converse(
    protocol: MailProtocol,
    starttls: bool,
    replies: &'static [&str],
) -> (CheckOutput, String) {
    let server = scripted(move |peer| {
        reply_in_turn(peer, replies);
        peer.line();
    });
    let spec = spec_of(draft(protocol, server.address, starttls));
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    (checked, String::from_utf8(server.received()).unwrap())
}

fn hint(checked: CheckOutput) -> String {
    checked.observation.unwrap().hint
}

#[tokio::test]
async fn starttls_ignores_injected_bytes_and_quits_over_tls() {
    let (config, checker) = tls_for_localhost();
    for (protocol, replies, commands) in [
        (
            Smtp,
            [
                "220-mx\r\n220 ready\r\n",
                "250-mx\r\n250 STARTTLS\r\n",
                "220 go\r\n554 injected\r\n",
            ],
            "EHLO [127.0.0.1]\r\nSTARTTLS\r\nEHLO [127.0.0.1]\r\nQUIT\r\n",
        ),
        (
            Imap,
            [
                "* OK\r\n",
                "* CAPABILITY STARTTLS\r\na1 OK\r\n",
                "a2 OK\r\n* BYE injected\r\n",
            ],
            "a1 CAPABILITY\r\na2 STARTTLS\r\na1 CAPABILITY\r\na3 LOGOUT\r\n",
        ),
        (
            Pop3,
            ["+OK\r\n", "+OK\r\nSTLS\r\n.\r\n", "+OK\r\n"],
            "CAPA\r\nSTLS\r\nCAPA\r\nQUIT\r\n",
        ),
        (
            Pop3,
            ["+OK\n", "-ERR no CAPA\n", "+OK\n"],
            "CAPA\r\nSTLS\r\nCAPA\r\nQUIT\r\n",
        ),
    ] {
        let config = Arc::clone(&config);
        let server = scripted(move |peer| {
            reply_in_turn(peer, &replies);
            peer.start_tls(&config);
            peer.line();
            peer.send(replies[1]);
            peer.line();
        });
        let spec = spec_of(draft(protocol, server.address, true));
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
        assert!(checked.certificate.is_some(), "{checked:?}");
        assert_eq!(server.received(), commands.as_bytes());
    }
}

#[tokio::test]
async fn an_error_after_the_upgrade_is_down() {
    let (config, checker) = tls_for_localhost();
    #[rustfmt::skip] // one case per row
    let cases = [
        (Smtp, ["220\r\n", "250 STARTTLS\r\n", "220\r\n"], "421 No\r\n"),
        (Smtp, ["220\r\n", "250 STARTTLS\r\n", "220\r\n"], ""),
        (Imap, ["* OK\r\n", "* CAPABILITY STARTTLS\r\na1 OK\r\n", "a2 OK\r\n"], "* BYE No\r\n"),
        (Pop3, ["+OK\r\n", "+OK\r\nSTLS\r\n.\r\n", "+OK\r\n"], "-ERR No\r\n"),
    ];
    for (protocol, replies, error) in cases {
        let config = Arc::clone(&config);
        let server = scripted(move |peer| {
            reply_in_turn(peer, &replies);
            peer.start_tls(&config);
            peer.line();
            peer.send(error);
        });
        let spec = spec_of(draft(protocol, server.address, true));
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::MailReply, "{text}");
        assert!(text.contains(error.trim()), "{text}");
    }
}

#[tokio::test]
async fn an_error_at_the_end_of_the_session_is_down() {
    for (protocol, replies) in [
        (Smtp, &["220\r\n", "250 mx\r\n", "421 Failed\r\n"][..]),
        (Imap, &["* OK\r\n", "* BAD Failed\r\na1 OK\r\n"]),
        (
            Imap,
            &["* OK\r\n", "a1 OK\r\n", "* BYE\r\na3 NO Failed\r\n"],
        ),
        (Pop3, &["+OK\r\n", "-ERR [SYS/TEMP] Failed\r\n"]),
        (Pop3, &["+OK\r\n", "-ERR\r\n", "-ERR Failed\r\n"]),
    ] {
        let (checked, _) = converse(protocol, false, replies).await;
        assert!(down(&checked).1.contains("Failed"), "{checked:?}");
    }
}

#[tokio::test]
async fn nothing_is_sent_before_the_greeting_is_complete() {
    let server = scripted(|peer| {
        peer.send("220-wait\r\n");
        peer.drain();
    });
    let spec = spec_of(draft(Smtp, server.address, false));
    let checked = checker().check_once(&spec, STALL_TIMEOUT).await;
    let reason = "timeout after 700ms waiting for an SMTP greeting";
    assert_eq!(down(&checked), (ReasonCode::Timeout, reason));
    assert_eq!(server.received(), b"");
}

#[tokio::test]
async fn a_negative_reply_is_quoted() {
    for (protocol, replies, reason) in [
        (
            Smtp,
            &["421-Too\r\n421 busy\r\n"][..],
            "the connection: `421-Too 421 busy`",
        ),
        (Smtp, &["220\r\n", "502 No\r\n"], "EHLO: `502 No`"),
        (
            Smtp,
            &["220\r\n", "250 STARTTLS\r\n", "454 No key\r\n"],
            "STARTTLS: `454 No key`",
        ),
        (Imap, &["* BYE Busy\r\n"], "the connection: `* BYE Busy`"),
        (Imap, &["* OK\r\n", "a1 NO\r\n"], "CAPABILITY: `a1 NO`"),
        (Pop3, &["-ERR Busy\r\n"], "the connection: `-ERR Busy`"),
    ] {
        let (checked, sent) = converse(protocol, true, replies).await;
        let reason = format!("the server rejected {reason}");
        assert_eq!(down(&checked), (ReasonCode::MailReply, reason.as_str()));
        assert!(
            sent.ends_with("QUIT\r\n") || sent.ends_with("LOGOUT\r\n"),
            "{sent}"
        );
    }
}

#[tokio::test]
async fn a_server_without_tls_is_down_only_with_starttls() {
    for (protocol, replies) in [
        (Smtp, &["220\r\n", "250 mx\r\n"][..]),
        (Imap, &["* OK\r\n", "* CAPABILITY IMAP4rev1\r\na1 OK\r\n"]),
        (Pop3, &["+OK\r\n", "+OK\r\nTOP\r\n.\r\n"]),
        (Pop3, &["+OK\r\n", "-ERR\r\n", "-ERR\r\n"]),
    ] {
        let (checked, _) = converse(protocol, true, replies).await;
        assert_eq!(down(&checked).0, ReasonCode::TlsUnavailable);
        let (checked, _) = converse(protocol, false, &replies[..2]).await;
        assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    }
}

#[tokio::test]
async fn another_mail_protocol_gets_a_hint() {
    let (checked, sent) = converse(Smtp, false, &["* OK ready\r\n"]).await;
    let reason = "expected an SMTP greeting, received `* OK ready`";
    assert_eq!(down(&checked), (ReasonCode::MailReply, reason));
    assert_eq!(hint(checked), "this port serves IMAP; use --imap");
    assert_eq!(sent, "");
}

#[tokio::test]
async fn the_hint_for_a_timeout_depends_on_the_port() {
    let silent = scripted(Peer::drain);
    for (address, expected) in [
        ("mx.example.com:25", "block"),
        ("mx.example.com:465", "--over-tls"),
    ] {
        let spec = spec_of(MailDraft {
            address: Some(address.to_owned()),
            options: OptionsDraft {
                connect_to: Some(silent.address.to_string()),
                ..OptionsDraft::default()
            },
            ..draft(Smtp, silent.address, true)
        });
        let hint = hint(checker().check_once(&spec, STALL_TIMEOUT).await);
        assert!(hint.contains(expected), "{hint}");
    }
}

#[tokio::test]
async fn endless_valid_lines_end_at_the_read_limit() {
    for (protocol, start, line) in [
        (Smtp, "", "220-more\r\n"),
        (Imap, "* OK\r\n", "* OK more\r\n"),
        (Pop3, "+OK\r\n+OK\r\n", "TOP\r\n"),
    ] {
        let server = scripted(move |peer| {
            peer.send(start);
            while std::io::Write::write_all(peer, line.repeat(500).as_bytes()).is_ok() {}
        });
        let spec = spec_of(draft(protocol, server.address, false));
        let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
        let (code, text) = down(&checked);
        assert!(
            code == ReasonCode::MailReply && text.contains("64 KiB"),
            "{text}"
        );
    }
}

#[tokio::test]
async fn broken_servers_are_down() {
    for protocol in [Smtp, Imap, Pop3] {
        let spec = |address| spec_of(draft(protocol, address, true));
        assert_survives_broken_servers(spec, &[ReasonCode::MailReply]).await;
    }
}
