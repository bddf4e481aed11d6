//! Pushover: a push notification that can repeat until its incident is acknowledged or resolved.

use serde_json::{Value, json};

use super::{
    Category, DeliveryOutcome, Outgoing, Problems, Reply, Request, Service, Setting, Settings,
    endpoint, split_endpoint,
};
use crate::notify::{chat, reminders};

pub static PUSHOVER: Service = Service {
    name: "pushover",
    title: "Pushover",
    category: Category::Push,
    what: "a Pushover channel",
    about: "A Pushover user or group",
    settings: &[
        Setting::secret(
            TOKEN,
            "--pushover <APP_TOKEN>",
            "API token of the Pushover application",
            "Pushover application token; accepts @FILE or env:NAME",
        )
        .labeled("Application token"),
        Setting::secret(
            USER_KEY,
            "--user-key <KEY>",
            "Key of the user or group to notify",
            "Pushover user or group key; accepts @FILE or env:NAME",
        )
        .labeled("User key"),
        Setting::option(
            PRIORITY,
            "--priority <1|2>",
            "Priority of critical alerts: 1 (the default) bypasses quiet hours, and 2 also repeats \
             until acknowledged",
        )
        .labeled("Priority"),
        Setting::option(
            ACKNOWLEDGE,
            "--acknowledge <app>",
            "Set to app to also acknowledge the incident when its alert is acknowledged in the \
             Pushover app; requires priority 2",
        )
        .labeled("Acknowledge in"),
        Setting::URL_OVERRIDE,
    ],
    address: "https://api.pushover.net",
    check,
    requests,
    classify_response: outcome,
    // Repetitions are cancelled by incident ID, which a digest does not have.
    no_digests_if: Some((PRIORITY, EMERGENCY)),
    connection_limit: Some(2),
    ..Service::DEFAULT
};

const TOKEN: &str = "token";
const USER_KEY: &str = "user_key";
const PRIORITY: &str = "priority";
const EMERGENCY: &str = "2";
/// Off by default, because some users press the app's button only to stop the sound.
pub const ACKNOWLEDGE: &str = "acknowledge";
const IN_APP: &str = "app";
const MESSAGE_MAX: usize = 1024;
const URL_MAX: usize = 512;
const RETRY_SECONDS: u32 = 60;
const EXPIRE_SECONDS: u32 = 3600;
/// Nothing cancels a critical test.
const TEST_EXPIRE_SECONDS: u32 = 120;

fn check(settings: &mut Settings, problems: &mut Problems) {
    if settings.get(USER_KEY).contains('@') {
        problems.add(
            "pushover.user_key",
            "is an email address, not a key",
            "copy the user key from the Pushover dashboard",
        );
    }
    if !["", "1", EMERGENCY].contains(&settings.get(PRIORITY)) {
        problems.add(
            "pushover.priority",
            "must be 1 or 2",
            "use 1 to bypass quiet hours, or 2 to also repeat critical alerts until acknowledged",
        );
    }
    match settings.get(ACKNOWLEDGE).to_lowercase().as_str() {
        "" => {}
        IN_APP if settings.get(PRIORITY) == EMERGENCY => settings.set(ACKNOWLEDGE, IN_APP),
        IN_APP => problems.add(
            "pushover.acknowledge",
            "requires priority 2",
            "set the priority to 2, or remove this setting",
        ),
        _ => problems.add(
            "pushover.acknowledge",
            "must be app",
            "use app, or remove this setting",
        ),
    }
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let message = &outgoing.message;
    let base = settings.url_or(PUSHOVER.address);
    let (base, _) = split_endpoint(base, |path| path == ["1", "messages.json"]);
    let mut requests = Vec::new();
    let mut body = json!({
        "token": settings.get(TOKEN),
        "user": settings.get(USER_KEY),
        "title": chat::plain_title(message),
        "message": chat::plain_body(message, MESSAGE_MAX),
        "priority": u8::from(message.is_critical_alert()),
    });
    let link = message.link.as_deref();
    if let Some(link) = link.and_then(|link| chat::link_within(link, URL_MAX)) {
        body["url"] = json!(link);
        body["url_title"] = json!(format!("View {}", message.link_to));
    }
    let is_emergency = settings.get(PRIORITY) == EMERGENCY;
    let repeat = |body: &mut Value, expire: u32| {
        body["priority"] = json!(2);
        body["retry"] = json!(RETRY_SECONDS);
        body["expire"] = json!(expire);
    };
    let is_test = outgoing.body.as_ref().is_some_and(|it| it.event == "test");
    if is_emergency && is_test && message.is_critical_alert() {
        repeat(&mut body, TEST_EXPIRE_SECONDS);
    } else if is_emergency
        && let Some(event) = &outgoing.body
        && let Some(incident) = &event.data.incident
    {
        let kind = event.data.transition.as_ref().map_or("", |it| &it.kind);
        if incident.status == "open" && message.is_critical_alert() {
            repeat(&mut body, EXPIRE_SECONDS);
            body["tags"] = json!(incident.id);
            if settings.get(ACKNOWLEDGE) == IN_APP
                && let Some(link) = message.ack_link.as_deref().and_then(chat::link)
            {
                body["callback"] = json!(link);
            }
        } else if matches!(kind, "acknowledged" | "resolved")
            && !reminders::is_reminder(&event.event)
        {
            // Sent first, because a retry repeats all requests and only this one is idempotent.
            let tag = format!("{}.json", incident.id);
            requests.push(Request {
                url: endpoint(&base, &["1", "receipts", "cancel_by_tag", &tag], &[]),
                body: json!({ "token": settings.get(TOKEN) }).to_string(),
            });
        }
    }
    requests.push(Request {
        url: endpoint(&base, &["1", "messages.json"], &[]),
        body: body.to_string(),
    });
    requests
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    let no_devices = error["info"]
        .as_str()
        .filter(|info| info.contains("no active devices"));
    if reply.is_success()
        && let Some(text) = no_devices.or(error["errors"][0].as_str())
    {
        return reply.undelivered(text, &settings.secrets());
    }
    let outcome = reply.api_outcome(error["errors"][0].as_str(), settings);
    // An invalid parameter appears as a key. Pushover blocks clients that keep causing 4xx responses.
    let is_invalid = |parameter: &str| error[parameter].is_string();
    match reply.status {
        400 if is_invalid("token") || is_invalid("user") => outcome.disabling(),
        429 => outcome.with_hint("the monthly message quota may be exhausted"),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::testkit::{failure, json, problems, settings, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Acknowledged, Flapping, Opened, Resolved, Widened};
    use crate::notify::channel::{ChannelKind, StoredValue};
    use crate::notify::delivery::FailureKind;
    use crate::notify::testkit::hostile;

    /// The priority of each message, or `cancel`.
    fn sent(priority: &str) -> Vec<String> {
        let kinds = [
            Opened,
            Acknowledged,
            Widened,
            Acknowledged,
            Flapping,
            Resolved,
        ];
        let mut sent = Vec::new();
        for outgoing in transitions(Scope::Regional, &kinds) {
            let id = outgoing.incident_id().unwrap();
            for request in requests(&settings(&[(PRIORITY, priority)]), &outgoing) {
                let body = json(&request);
                assert_eq!(body["tags"] == id, body["priority"] == 2);
                let cancels = request.url.ends_with(&format!("/cancel_by_tag/{id}.json"));
                sent.push(match cancels {
                    true => "cancel".to_owned(),
                    false => body["priority"].to_string(),
                });
            }
        }
        sent
    }

    #[test]
    fn only_an_unacknowledged_critical_alert_repeats_and_its_end_cancels_it() {
        assert_eq!(sent("").join(" "), "0 0 1 0 1 0");
        assert_eq!(sent("2").join(" "), "0 cancel 0 2 cancel 0 2 cancel 0");
    }

    #[test]
    fn a_channel_that_repeats_alerts_receives_no_digests() {
        let uses_digests = |priority: &str| {
            let kind = ChannelKind::Post {
                service: &PUSHOVER,
                shown: String::new(),
                settings: [(PRIORITY.into(), StoredValue::Plain(priority.into()))].into(),
            };
            kind.uses_digests()
        };
        assert!(uses_digests("1") && !uses_digests("2"));
    }

    #[test]
    fn only_an_invalid_token_or_user_disables_the_channel() {
        for (parameter, kind) in [
            ("token", FailureKind::Gone),
            ("user", FailureKind::Gone),
            ("url", FailureKind::Rejected),
        ] {
            let body = format!(r#"{{"{parameter}":"invalid","errors":["bad"],"status":0}}"#);
            let failure = failure(&PUSHOVER, &settings(&[]), 400, &body);
            assert_eq!((failure.kind, &*failure.text), (kind, "HTTP 400: bad"));
        }
    }

    #[test]
    fn an_email_address_and_other_priorities_are_rejected() {
        let found = problems(
            &PUSHOVER,
            &[(TOKEN, "a"), (USER_KEY, "u@x"), (PRIORITY, "3")],
        );
        assert!(found[0].starts_with("pushover.user_key: is an email"));
        assert!(found[1].starts_with("pushover.priority: must be 1 or 2"));
    }

    proptest! {
        #[test]
        fn any_message_is_within_the_limits(message in hostile()) {
            let outgoing = Outgoing { message, body: None, key: String::new() };
            let body = json(&requests(&settings(&[]), &outgoing)[0]);
            for (field, max) in [("title", 250), ("message", 1024), ("url", 512)] {
                prop_assert!(chat::size(body[field].as_str().unwrap_or_default()) <= max);
            }
        }
    }
}
