//! Imported webhook notifications send the bodies that their receivers expect from Uptime Kuma.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::services::{Mock, Received};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

#[test]
fn imported_kuma_webhooks_keep_their_bodies() {
    let (site, receiver) = (Target::start(), Mock::start(|_, _| (200, Value::Null)));
    site.behave(Behaviour::body("closed"));
    let custom = r#"{"text": "{{ msg }}", "up": {{ heartbeatJSON['status'] }}}"#;
    let notifications = ["json", "form-data", "custom"].into_iter().zip(1..);
    let notifications = notifications.map(|(kind, id): (&str, u32)| {
        let config = json!({"type": "webhook", "webhookURL": receiver.url(&format!("/{kind}")),
            "webhookContentType": kind, "webhookCustomBody": custom});
        json!({"id": id, "name": kind, "config": config.to_string()})
    });
    let backup = json!({
        "notificationList": notifications.collect::<Value>(),
        "monitorList": [{"id": 1, "name": "shop", "type": "keyword", "url": site.url(),
            "keyword": "\"open\"", "interval": 2, "active": true,
            "notificationIDList": {"1": true, "2": true, "3": true}}],
    });
    let imported = super::import("uptime-kuma", &[("backup.json", &backup.to_string())]);
    let up = Up::start(&Options::new());
    let file = up.directory().join("imported.yaml");
    fs::write(&file, &imported.yaml).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);

    let received = |path: &str, prefix: &str| {
        let body = |request: Received| match request.body["data"].as_str() {
            Some(field) => field.parse().unwrap(),
            None => request.body,
        };
        wait::until(&format!("{path} receives {prefix}"), WAIT_TIMEOUT, || {
            let requests = receiver.requests().into_iter();
            let mut bodies = requests.filter(|it| it.path() == path).map(body);
            bodies.find(|body: &Value| {
                let text = body["msg"].as_str().or(body["text"].as_str());
                text.is_some_and(|text| text.starts_with(prefix))
            })
        })
    };
    for (prefix, status) in [("[shop] [🔴 Down] ", 0), ("[shop] [✅ Up] OK", 1)] {
        for path in ["/json", "/form-data"] {
            let body = received(path, prefix);
            assert_eq!(body["heartbeat"]["status"], status, "{body}");
            assert_eq!(body["monitor"]["name"], "shop", "{body}");
        }
        assert_eq!(received("/custom", prefix)["up"], status);
        site.behave(Behaviour::body("\"open\""));
    }
}
