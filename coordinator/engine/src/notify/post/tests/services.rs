//! Requests to Slack, Discord and PagerDuty, and the interpretation of their responses.

use std::collections::BTreeMap;

use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::discord::{self, DISCORD};
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::service::pagerduty::PAGERDUTY;
use vigilmon_common::notify::service::signal::SIGNAL;
use vigilmon_common::notify::slack::{self, SLACK};

use super::*;
use crate::notify::testkit::test_entry;

fn client() -> NotificationClient {
    super::client(AddressPolicy::local())
}

fn message() -> Message {
    let body = Body::from_json(&test_entry(1, 1).body).unwrap();
    Message::render(&body, &BTreeMap::new(), None)
}

fn outgoing() -> Outgoing {
    Outgoing {
        message: message(),
        body: None,
        key: String::new(),
    }
}

fn settings_for(url: &str) -> Settings {
    let mut settings = Settings::default();
    settings.set("url", url);
    settings
}

fn planned_response(status: u16, body: &str) -> Planned {
    Planned {
        body: body.as_bytes().to_vec(),
        ..Planned::status(status)
    }
}

#[tokio::test]
async fn each_service_gets_its_own_payload() {
    let receiver = Receiver::start().await;
    let (client, url) = (client(), receiver.url());
    receiver.plan([
        planned_response(200, "ok"),
        planned_response(200, "{\"id\":\"1\"}"),
    ]);
    let sent = client
        .send(&SLACK, &settings_for(&url), &outgoing(), now())
        .await;
    assert_eq!(sent, Attempted::delivered("200 OK"));
    let sent = client
        .send(&DISCORD, &settings_for(&url), &outgoing(), now())
        .await;
    assert_eq!(sent, Attempted::delivered("200 OK"));
    let got = receiver.received();
    assert_eq!(got[0].path, "/hook?key=hidden");
    assert_eq!(got[0].body, slack::payload(&message()).to_string());
    assert_eq!(got[1].path, "/hook?key=hidden&wait=true");
    assert_eq!(got[1].body, discord::payload(&message()));
    assert!(
        got.iter()
            .all(|g| g.headers["content-type"] == "application/json")
    );
}

#[tokio::test]
async fn a_rejection_is_quoted_in_one_line_without_the_url() {
    let receiver = Receiver::start().await;
    let (client, url) = (client(), receiver.url());
    let echo = format!("no_service at {url}\nsecond line");
    receiver.plan([
        planned_response(400, "invalid_blocks"),
        planned_response(404, &echo),
        planned_response(400, &"x".repeat(100_000)),
    ]);
    let rejection = failure(
        client
            .send(&SLACK, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert_eq!(rejection.text, "HTTP 400: invalid_blocks");
    assert_eq!(rejection.kind, FailureKind::Rejected);
    let rejection = failure(
        client
            .send(&SLACK, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert!(rejection.text.starts_with("HTTP 404: no_service at "));
    assert!(!rejection.text.contains("hidden") && !rejection.text.contains("second"));
    assert_eq!(rejection.kind, FailureKind::Transient);
    let rejection = failure(
        client
            .send(&SLACK, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert!(rejection.text.chars().count() < 200, "{}", rejection.text);
}

/// A webhook URL for the given Discord API version.
fn webhook(receiver: &Receiver, version: &str) -> String {
    format!("http://{}/api/{version}webhooks/1/hidden", receiver.address)
}

#[tokio::test]
async fn a_discord_error_provides_the_reason_and_retry_delay() {
    let receiver = Receiver::start().await;
    let (client, url) = (client(), webhook(&receiver, "v10/"));
    let limited = Planned {
        headers: vec![("retry-after", "2".to_owned())],
        ..planned_response(
            429,
            "{\"message\":\"You are being rate limited.\",\"retry_after\":1.25,\"global\":false}",
        )
    };
    let by_header = Planned {
        headers: vec![("retry-after", "3".to_owned())],
        ..planned_response(429, "error code: 1015")
    };
    receiver.plan([
        limited,
        by_header,
        planned_response(429, "{\"retry_after\":-1e300}"),
        planned_response(404, "{\"message\":\"Unknown Webhook\",\"code\":10015}"),
    ]);
    let rejection = failure(
        client
            .send(&DISCORD, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert_eq!(rejection.text, "HTTP 429: You are being rate limited.");
    assert_eq!(rejection.retry_after, Some(Duration::from_millis(1250)));
    let rejection = failure(
        client
            .send(&DISCORD, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert_eq!(rejection.retry_after, Some(Duration::from_secs(3)));
    let rejection = failure(
        client
            .send(&DISCORD, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert_eq!(rejection.retry_after, None);
    let rejection = failure(
        client
            .send(&DISCORD, &settings_for(&url), &outgoing(), now())
            .await,
    );
    assert_eq!(rejection.text, "HTTP 404: Unknown Webhook (code 10015)");
}

#[tokio::test]
async fn unversioned_discord_retry_delays_are_in_milliseconds() {
    let receiver = Receiver::start().await;
    let limit =
        "{\"message\":\"You are being rate limited.\",\"retry_after\":1300,\"global\":false}";
    receiver.plan([Planned {
        headers: vec![("retry-after", "1300".to_owned())],
        ..planned_response(429, limit)
    }]);
    let rejection = failure(
        client()
            .send(
                &DISCORD,
                &settings_for(&webhook(&receiver, "")),
                &outgoing(),
                now(),
            )
            .await,
    );
    assert_eq!(rejection.retry_after, Some(Duration::from_millis(1300)));
}

#[tokio::test]
async fn a_deleted_discord_webhook_disables_its_channel() {
    let receiver = Receiver::start().await;
    let (client, url) = (client(), webhook(&receiver, ""));
    for (status, body, gone) in [
        (
            404,
            "{\"message\":\"Unknown Webhook\",\"code\":10015}",
            true,
        ),
        (
            401,
            "{\"message\":\"Invalid Webhook Token\",\"code\":50027}",
            true,
        ),
        (404, "{\"message\":\"404: Not Found\",\"code\":0}", false),
    ] {
        receiver.plan([planned_response(status, body)]);
        let rejection = failure(
            client
                .send(&DISCORD, &settings_for(&url), &outgoing(), now())
                .await,
        );
        assert_eq!(rejection.kind == FailureKind::Gone, gone, "{body}");
    }
}

#[tokio::test]
async fn a_rejection_that_quotes_the_message_omits_its_link() {
    let receiver = Receiver::start().await;
    let link = "https://example.org/ack/signed";
    receiver.plan([planned_response(400, link)]);
    let mut outgoing = outgoing();
    outgoing.message.ack_link = Some(link.to_owned());
    let sent = client()
        .send(&SLACK, &settings_for(&receiver.url()), &outgoing, now())
        .await;
    assert_eq!(sent.detail, "HTTP 400: https://example.org/ack/…");
}

async fn send_to_pagerduty(body: Body, statuses: [u16; 2]) -> Attempted {
    let receiver = Receiver::start().await;
    receiver.plan(statuses.map(Planned::status));
    let outgoing = Outgoing {
        body: Some(body),
        ..outgoing()
    };
    client()
        .send(&PAGERDUTY, &settings_for(&receiver.url()), &outgoing, now())
        .await
}

#[tokio::test]
async fn a_failed_second_pagerduty_request_reports_the_state_of_the_alert() {
    let test = failure(send_to_pagerduty(Body::of_test(now()), [202, 503]).await);
    assert!(test.text.contains("test alert is still open"), "{test:?}");

    let mut widened = Body::from_json(&test_entry(1, 1).body).unwrap();
    widened.event = "incident.updated".to_owned();
    widened.data.transition.as_mut().unwrap().kind = "widened".to_owned();
    let widened = failure(send_to_pagerduty(widened, [202, 503]).await);
    assert_eq!(widened.kind, FailureKind::ServerError);
    assert!(widened.text.contains("not open yet"), "{widened:?}");

    let mut late = Body::from_json(&test_entry(1, 1).body).unwrap();
    late.event = "incident.opened".to_owned();
    late.data.incident.as_mut().unwrap().status = "acknowledged".to_owned();
    let late = failure(send_to_pagerduty(late, [202, 503]).await);
    assert!(late.text.ends_with("but not acknowledged yet"), "{late:?}");
}

#[tokio::test]
async fn an_event_that_pagerduty_accepts_is_reported_as_only_queued() {
    let sent = send_to_pagerduty(Body::of_test(now()), [202, 202]).await;
    assert_eq!(sent.outcome, DeliveryOutcome::Delivered);
    assert!(sent.detail.contains("only queued"), "{sent:?}");
}

#[tokio::test]
async fn a_partial_signal_delivery_lists_who_was_not_reached_and_is_final() {
    let receiver = Receiver::start().await;
    let body = r#"{"timestamp":"1","errors":{"recipients":[
        {"number":"+15551234567","uuid":"a1","reason":"IDENTITY_FAILURE"},
        {"number":"","uuid":"b2","reason":"NETWORK_FAILURE"}]}}"#;
    receiver.plan([planned_response(201, body)]);
    let mut settings = settings_for(&receiver.url());
    settings.set("to", "group.YWJj");
    let sent = client().send(&SIGNAL, &settings, &outgoing(), now()).await;
    assert_eq!(
        sent.detail,
        "201 Created, but not delivered to +15551234567: IDENTITY_FAILURE; b2: NETWORK_FAILURE"
    );
    let DeliveryOutcome::ByReceiver {
        reached,
        rejected_recipients,
    } = sent.outcome
    else {
        panic!("{}", sent.detail);
    };
    assert!(reached && rejected_recipients.iter().all(|it| it.is_final()));
}
