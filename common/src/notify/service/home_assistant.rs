//! Home Assistant: calls a `notify` action through the REST API.

use serde_json::json;

use super::{
    Category, DeliveryOutcome, Outgoing, Problems, Reply, Request, Service, Setting, Settings, URL,
    bearer, endpoint, split_endpoint,
};
use crate::notify::chat::{self, BREAK};

pub static HOME_ASSISTANT: Service = Service {
    name: "home_assistant",
    title: "Home Assistant",
    category: Category::Push,
    what: "a Home Assistant channel",
    about: "A notify action of Home Assistant",
    settings: &[
        Setting::secret(
            URL,
            "--home-assistant <URL>",
            "URL of Home Assistant, such as http://homeassistant.local:8123",
            "Home Assistant URL; accepts @FILE or env:NAME",
        )
        .labeled("Server URL"),
        Setting::access_token("Long-lived access token, from the Security tab of your profile"),
        Setting::option(
            ACTION,
            "--action <ACTION>",
            "Home Assistant notify action, such as mobile_app_pixel [default: notify]",
        )
        .labeled("Action"),
    ],
    headers: bearer,
    check,
    requests,
    classify_response: outcome,
    caveat: Some("Home Assistant does not report a failed push; confirm that it arrived"),
    // With concurrent requests, a revoked token would fail several logins before the first 401.
    connection_limit: Some(1),
    ..Service::DEFAULT
};

const ACTION: &str = "action";
/// In bytes. The companion apps receive push notifications, which are limited to about 4 KB.
const MESSAGE_MAX: usize = 3_000;

fn check(settings: &mut Settings, problems: &mut Problems) {
    let (_, action) = server_and_action(settings);
    let is_valid = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let message = match action.as_str() {
        "send_message" => "`send_message` requires a target entity, which is not supported",
        name if name.is_empty() || !name.chars().all(is_valid) => "is not a notify action",
        _ => return,
    };
    problems.add(
        "home_assistant.action",
        message,
        "use an action such as notify.mobile_app_pixel, from Developer tools > Actions",
    );
}

/// The action setting overrides an action in the URL.
fn server_and_action(settings: &Settings) -> (String, String) {
    let is_api = |path: &[&str]| matches!(path, ["api"] | ["api", "services", ..]);
    let (server, path) = split_endpoint(settings.get(URL), is_api);
    let action = match (settings.get(ACTION), path.as_slice()) {
        ("", [_, _, domain, action]) => format!("{domain}.{action}"),
        ("", _) => "notify".to_owned(),
        (action, _) => action.to_owned(),
    };
    let action = action.to_ascii_lowercase();
    let action = action.trim_prefix("notify.");
    (server, action.to_owned())
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let mut message = chat::escaped(&outgoing.message, escape);
    message.runbook_url = message.runbook_url.map(|url| url.replace('{', "%7B"));
    let mut body = json!({
        "title": chat::plain_title(&message),
        "message": chat::plain_body(&message, MESSAGE_MAX),
    });
    let (server, action) = server_and_action(settings);
    // Other integrations define their own keys in `data`, and may reject these.
    if action.starts_with("mobile_app_") && message.is_critical_alert() {
        // `priority` and `ttl` are for Android, and `push` is for iOS:
        // https://companion.home-assistant.io/docs/notifications/critical-notifications
        body["data"] = json!({
            "priority": "high",
            "ttl": 0,
            "push": {
                "interruption-level": "critical",
                "sound": { "name": "default", "critical": 1, "volume": 1.0 },
            },
        });
    }
    vec![Request {
        url: endpoint(&server, &["api", "services", "notify", &action], &[]),
        body: body.to_string(),
    }]
}

/// Some versions of Home Assistant render the title and the message as Jinja templates.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if matches!(c, '{' | '%' | '#') && escaped.ends_with('{') {
            escaped.push(BREAK);
        }
        escaped.push(c);
    }
    escaped
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let outcome = reply.api_outcome(reply.json()["message"].as_str(), settings);
    match reply.status {
        // The response is the same for an unknown action and for an untrusted reverse proxy.
        400 => outcome.with_hint(&format!(
            "check that the action notify.{:.60} exists (--action), \
            and that Home Assistant trusts your reverse proxy",
            server_and_action(settings).1
        )),
        // Home Assistant can ban an address after repeated failed logins.
        401 => outcome
            .with_hint("set --access-token to a new long-lived access token")
            .disabling(),
        403 => outcome.with_hint("check ip_bans.yaml for the coordinator's address"),
        404 | 405 => outcome.with_hint("set --home-assistant to the URL without a page path"),
        // The other devices have been notified by then, and each retry notifies them again.
        500 => outcome.with_hint(
            "a device with only local push may be offline; use one channel per device (--action)",
        ),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::super::ACCESS_TOKEN;
    use super::super::testkit::{json, outgoing, problems, settings, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Opened, Resolved, Widened};
    use crate::notify::body::Body;
    use crate::notify::testkit::START;

    #[test]
    fn the_action_comes_from_the_setting_or_else_from_the_url() {
        for (path, action, expected) in [
            ("/", "", "notify"),
            ("/api/", "notify.Mobile_App_a", "mobile_app_a"),
            ("/api/services/notify/family", "", "family"),
            ("/api/services/notify/family", "notify", "notify"),
        ] {
            let url = format!("http://example.org/ha{path}");
            let settings = settings(&[(URL, &url), (ACTION, action)]);
            assert_eq!(
                requests(&settings, &outgoing(Body::of_test(START)))[0].url,
                format!("http://example.org/ha/api/services/notify/{expected}")
            );
        }
    }

    #[test]
    fn only_a_critical_alert_to_the_companion_app_is_urgent() {
        let events = transitions(Scope::Regional, &[Opened, Widened, Resolved]);
        let data = |action, event: usize| {
            let settings = settings(&[(URL, "http://example.org"), (ACTION, action)]);
            json(&requests(&settings, &events[event])[0])["data"].take()
        };
        let urgent = data("notify.mobile_app_a", 1);
        assert_eq!(urgent["priority"], "high");
        assert_eq!(urgent["ttl"], 0);
        assert_eq!(urgent["push"]["sound"]["critical"], 1);
        for (action, event) in [("mobile_app_a", 0), ("mobile_app_a", 2), ("family", 1)] {
            assert!(data(action, event).is_null(), "{action} {event}");
        }
    }

    #[test]
    fn an_action_that_cannot_notify_is_rejected() {
        for action in ["light.turn_on", "notify.", "../a", "notify.send_message"] {
            let url = "http://example.org";
            let values = [(URL, url), (ACCESS_TOKEN, "x"), (ACTION, action)];
            let found = problems(&HOME_ASSISTANT, &values).concat();
            assert!(found.starts_with("home_assistant.action"), "{action}");
        }
    }

    #[test]
    fn no_text_or_link_starts_a_template() {
        let template = "{{{ 1 }} {% if %} {# x #}";
        let mut outgoing = outgoing(Body::of_test(START));
        let message = &mut outgoing.message;
        message.title = template.to_owned();
        message.facts[0].value = template.to_owned();
        message.labels = vec![template.to_owned()];
        message.description = Some(template.to_owned());
        message.runbook_url = Some(format!("https://example.org/?q={template}"));
        let settings = settings(&[(URL, "http://example.org")]);
        let sent = json(&requests(&settings, &outgoing)[0]).to_string();
        assert!(["{{", "{%", "{#"].iter().all(|it| !sent.contains(it)));
        assert_eq!(sent.replace(BREAK, "").matches(template).count(), 4);
        assert!(sent.contains("https://example.org/?q=%7B%7B%7B"), "{sent}");
    }
}
