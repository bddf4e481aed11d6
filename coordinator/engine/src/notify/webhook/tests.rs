use std::sync::Arc;

use standardwebhooks::Webhook;
use vigilmon_common::address::AddressPolicy;

use super::*;
use crate::notify::testkit::{Planned, Receiver, SECRET, now};

/// Vector of the Standard Webhooks specification.
#[test]
fn the_signature_matches_the_reference_vector() {
    let signature = Webhook::new(SECRET)
        .unwrap()
        .sign(
            "msg_p5jXN8AQM9LWM0D4loKWxJek",
            1_614_265_330,
            b"{\"test\": 2432232314}",
        )
        .unwrap();
    assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
}

#[tokio::test]
async fn the_receiver_can_verify_the_signature() {
    let receiver = Receiver::start().await;
    vigilmon_runtime::tls::install_provider();
    let client = NotificationClient::new(Arc::new(AddressPolicy::local())).unwrap();
    let url = receiver.url();
    let attempted = send(
        &client,
        &url,
        SECRET,
        "msg_1",
        "{\"a\":1}",
        HeaderMap::new(),
        now(),
    )
    .await;
    assert_eq!(attempted, Attempted::delivered("204 No Content"));
    let got = &receiver.received()[0];
    assert_eq!(got.path, "/hook?key=hidden");
    assert_eq!(got.headers["webhook-id"], "msg_1");
    assert_eq!(got.headers["content-type"], "application/json");
    let webhook = Webhook::new(SECRET).unwrap();
    webhook.verify(&got.body, &got.headers).unwrap();
    assert!(webhook.verify(b"{\"a\":2}", &got.headers).is_err());
    let other = Webhook::new("whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD").unwrap();
    assert!(other.verify(&got.body, &got.headers).is_err());
}

#[tokio::test]
async fn only_the_known_chat_services_can_reject_with_status_200() {
    let receiver = Receiver::start().await;
    vigilmon_runtime::tls::install_provider();
    let client = NotificationClient::new(Arc::new(AddressPolicy::local())).unwrap();
    let detail = async |path: &str, response: &str| {
        receiver.plan([Planned {
            body: response.into(),
            ..Planned::status(200)
        }]);
        let url = receiver.url().replace("/hook?key=hidden", path);
        let attempted = send(
            &client,
            &url,
            SECRET,
            "msg_1",
            "{}",
            HeaderMap::new(),
            now(),
        );
        attempted.await.detail
    };
    for (path, accepted, rejected, error) in [
        (
            "/open-apis/bot/v2/hook/a",
            r#"{"code": 0}"#,
            r#"{"code": 19002, "msg": "params error"}"#,
            "code 19002",
        ),
        (
            "/robot/send?access_token=a",
            r#"{"errcode": 0}"#,
            r#"{"errcode": 310000, "errmsg": "keywords"}"#,
            "errcode 310000",
        ),
        (
            "/proxy/cgi-bin/webhook/send?key=a",
            r#"{"errcode": "1"}"#,
            r#"{"errcode": -1}"#,
            "errcode -1",
        ),
        (
            "/api/chat.postMessage",
            r#"{"ok": true}"#,
            r#"{"ok": false, "error": "not_in_channel"}"#,
            "ok false",
        ),
    ] {
        assert_eq!(
            detail(path, rejected).await,
            format!("HTTP 200, but not delivered: {error}")
        );
        let in_query = format!("/hook?next={path}");
        for (path, response) in [
            (path, accepted),
            (path, "<html>"),
            (path, ""),
            (&in_query, rejected),
        ] {
            assert_eq!(detail(path, response).await, "200 OK", "{path} {response}");
        }
    }
}

#[tokio::test]
async fn a_malformed_secret_sends_nothing() {
    let receiver = Receiver::start().await;
    vigilmon_runtime::tls::install_provider();
    let client = NotificationClient::new(Arc::new(AddressPolicy::local())).unwrap();
    let attempted = send(
        &client,
        &receiver.url(),
        "whsec_!",
        "msg_1",
        "{}",
        HeaderMap::new(),
        now(),
    )
    .await;
    assert_eq!(attempted.detail, "the signing secret is malformed");
    assert!(receiver.received().is_empty());
}
