use std::assert_matches;
use std::collections::BTreeMap;

use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::delivery::DeliveryOutcome;
use vigilmon_common::redact::Secret;

use super::*;
use crate::notify::testkit::test_entry;
use crate::smtp::testkit::Relay;

fn smtp(url: &str) -> Smtp {
    Smtp::parse(&Secret::new(url), "Vigilmon <vigilmon@example.org>").unwrap()
}

async fn send(relay: &Relay) -> Attempted {
    let url = format!("smtp://127.0.0.1:{}?tls=none", relay.port);
    let mailer = Mailer::new(smtp(&url)).unwrap();
    let entry = test_entry(1, 1);
    let body = Body::from_json(&entry.body).unwrap();
    let message = Message::render(&body, &BTreeMap::new(), None);
    let to = [
        "ops@example.com".to_owned(),
        "on-call@example.com".to_owned(),
    ];
    mailer
        .send(&to, std::slice::from_ref(&entry), &message)
        .await
}

#[tokio::test]
async fn an_email_uses_the_title_as_subject_and_the_key_as_message_id() {
    let relay = Relay::start().await;
    let attempted = send(&relay).await;
    assert_eq!(
        attempted.outcome,
        DeliveryOutcome::Delivered,
        "{}",
        attempted.detail
    );
    let mail = &relay.received()[0];
    assert!(
        mail.from.contains("<vigilmon@example.org>"),
        "{}",
        mail.from
    );
    assert_eq!(mail.to.len(), 2);
    for part in [
        "Subject: DOWN: api.example.com/health (api)\n",
        "Message-ID: <msg_1_1@example.org>\n",
        "References: <incident-00000000-0000-0001-0000-000000000000@example.org>\n",
        "Auto-Submitted: auto-generated\n",
        "multipart/alternative",
        "Content-Type: text/plain; charset=utf-8",
        "Content-Type: text/html; charset=utf-8",
        "AP-Southeast",
    ] {
        let expected = part != "AP-Southeast";
        assert_eq!(
            mail.data.contains(part),
            expected,
            "{part} in {}",
            mail.data
        );
    }
}

#[tokio::test]
async fn the_html_part_escapes_text_from_the_target() {
    let relay = Relay::start().await;
    send(&relay).await;
    let data = &relay.received()[0].data;
    let page = data[data.find("<!doctype").unwrap()..].replace("=\n", "");
    assert!(!page.contains("<Service>"), "{page}");
    assert!(
        page.contains("&lt;Service&gt;") || page.contains("&#60;Service&#62;"),
        "{page}"
    );
}

#[tokio::test]
async fn the_smtp_reply_determines_whether_to_retry() {
    for (line, kind) in [
        ("450 greylisted", FailureKind::ServerError),
        ("550 no such mailbox", FailureKind::Permanent),
        ("550 5.4.5 Daily limit exceeded", FailureKind::Rejected),
        ("530 authentication required", FailureKind::ConfigError),
        ("504 Helo command rejected", FailureKind::ConfigError),
        (
            "450 <heloise@example.com>: greylisted",
            FailureKind::ServerError,
        ),
    ] {
        let relay = Relay::start().await;
        relay.reject_next(line);
        relay.reject_next(line);
        let DeliveryOutcome::ByReceiver {
            reached: false,
            rejected_recipients,
        } = send(&relay).await.outcome
        else {
            panic!("expected a rejection for {line}");
        };
        for RejectedRecipient { failure, .. } in rejected_recipients {
            assert_eq!(failure.kind, kind, "{line}: {}", failure.text);
            assert!(failure.text.starts_with(line), "{}", failure.text);
        }
    }
}

#[tokio::test]
async fn a_rejected_recipient_does_not_block_the_others() {
    let relay = Relay::start().await;
    relay.reject_next("550 5.1.1 User unknown");
    let sent = send(&relay).await;
    let DeliveryOutcome::ByReceiver {
        reached: true,
        rejected_recipients,
    } = &sent.outcome
    else {
        panic!("{sent:?}");
    };
    assert_eq!(rejected_recipients.len(), 1);
    assert_eq!(rejected_recipients[0].receiver, "ops@example.com");
    assert!(rejected_recipients[0].is_final());
    let detail =
        "accepted for 1 of 2 recipients; rejected for ops@example.com: 550 5.1.1 User unknown";
    assert_eq!(sent.detail, detail);
    let mail = &relay.received()[0];
    assert_eq!(mail.to, ["RCPT TO:<on-call@example.com>"]);
}

#[tokio::test]
async fn recipients_rejected_for_different_reasons_are_all_listed() {
    let relay = Relay::start().await;
    relay.reject_next("550 no such mailbox");
    relay.reject_next("452 mailbox full");
    let sent = send(&relay).await;
    let text = "ops@example.com: 550 no such mailbox; on-call@example.com: 452 mailbox full";
    assert_eq!(sent.detail, text);
    assert_matches!(
        sent.outcome,
        DeliveryOutcome::ByReceiver { reached: false, .. }
    );
    assert!(relay.received().is_empty());
}

#[tokio::test]
async fn a_single_recipient_entry_goes_only_to_that_recipient_unless_removed() {
    let relay = Relay::start().await;
    let url = format!("smtp://127.0.0.1:{}?tls=none", relay.port);
    let mailer = Mailer::new(smtp(&url)).unwrap();
    let mut entry = test_entry(1, 1);
    let body = Body::from_json(&entry.body).unwrap();
    let message = Message::render(&body, &BTreeMap::new(), None);
    let to = ["A@Example.com".to_owned(), "b@example.com".to_owned()];
    entry.recipients.only = Some("a@example.com".to_owned());
    let sent = mailer
        .send(&to, std::slice::from_ref(&entry), &message)
        .await;
    assert_eq!(sent.outcome, DeliveryOutcome::Delivered, "{}", sent.detail);
    assert_eq!(relay.received()[0].to, ["RCPT TO:<A@Example.com>"]);
    let sent = mailer
        .send(&to[1..], std::slice::from_ref(&entry), &message)
        .await;
    assert_matches!(sent.outcome, DeliveryOutcome::Withheld(_), "{sent:?}");
    entry.recipients.only = None;
    entry.recipients.without = vec!["a@example.com".to_owned()];
    mailer
        .send(&to, std::slice::from_ref(&entry), &message)
        .await;
    assert_eq!(relay.received()[1].to, ["RCPT TO:<b@example.com>"]);
    let sent = mailer
        .send(&to[..1], std::slice::from_ref(&entry), &message)
        .await;
    assert_matches!(sent.outcome, DeliveryOutcome::Withheld(_), "{sent:?}");
}

#[tokio::test]
async fn an_smtp_server_that_refuses_connections_is_unreachable() {
    let relay = Relay::start().await;
    let port = relay.port;
    drop(relay);
    let mailer = Mailer::new(smtp(&format!("smtp://127.0.0.1:{port}?tls=none"))).unwrap();
    let message = Message::render(
        &Body::of_test(super::super::testkit::now()),
        &BTreeMap::new(),
        None,
    );
    let sent = mailer
        .send(
            &["ops@example.com".to_owned()],
            &[test_entry(1, 1)],
            &message,
        )
        .await;
    let DeliveryOutcome::Failed(failure) = sent.outcome else {
        panic!("expected the delivery to fail");
    };
    assert_eq!(failure.kind, FailureKind::Unreachable, "{}", failure.text);
}

#[tokio::test]
async fn plaintext_is_used_only_if_configured() {
    let relay = Relay::start().await;
    vigilmon_runtime::tls::install_provider();
    let mailer = Mailer::new(smtp(&format!("smtp://localhost:{}", relay.port))).unwrap();
    let message = Message::render(
        &Body::of_test(super::super::testkit::now()),
        &BTreeMap::new(),
        None,
    );
    let sent = mailer
        .send(
            &["ops@example.com".to_owned()],
            &[test_entry(1, 1)],
            &message,
        )
        .await;
    assert_matches!(sent.outcome, DeliveryOutcome::Failed(_), "{sent:?}");
    assert!(relay.received().is_empty());
}

#[tokio::test]
async fn a_rejection_that_quotes_the_acknowledgment_link_omits_its_token() {
    let relay = Relay::start().await;
    relay.reject_next("550 blocked https://example.org/ack/signed");
    let url = format!("smtp://127.0.0.1:{}?tls=none", relay.port);
    let entry = test_entry(1, 1);
    let body = Body::from_json(&entry.body).unwrap();
    let mut message = Message::render(&body, &BTreeMap::new(), None);
    message.ack_link = Some("https://example.org/ack/signed".to_owned());
    let mailer = Mailer::new(smtp(&url)).unwrap();
    let to = ["ops@example.com".to_owned()];
    let sent = mailer.send(&to, &[entry], &message).await;
    assert!(sent.detail.ends_with("example.org/ack/…"), "{sent:?}");
}
