//! Apprise API, which forwards a notification to the destinations of a stored configuration.

use serde_json::json;

use super::{
    Category, DeliveryOutcome, Outgoing, Problems, Reply, Request, Service, Setting, Settings, URL,
    endpoint, split_endpoint,
};
use crate::notify::chat;
use crate::notify::delivery::Failure;
use crate::notify::marker::Marker;

pub static APPRISE: Service = Service {
    name: "apprise",
    title: "Apprise",
    category: Category::General,
    what: "an Apprise channel",
    about: "An Apprise API server, which forwards to other services",
    settings: &[
        Setting::secret(
            URL,
            "--apprise <URL>",
            "Notification URL, such as https://apprise.example.org/notify/KEY",
            "Apprise API URL that ends in /notify/KEY; accepts @FILE or env:NAME",
        ).labeled("Notification URL"),
        Setting::option(
            TAG,
            "--tag <TAG>",
            "Tag of the Apprise destinations to notify, or `all`. Without it, only untagged ones are notified",
        ).labeled("Tag"),
    ],
    check,
    requests,
    classify_response: outcome,
    ..Service::DEFAULT
};

const TAG: &str = "tag";
/// In bytes. The limits of the destinations are the responsibility of Apprise.
const BODY_MAX: usize = 8_000;
const KEY_MAX: usize = 128;

fn check(settings: &mut Settings, problems: &mut Problems) {
    if notify_url(settings.get(URL)).is_none() {
        problems.add(
            "apprise.url",
            "does not end in /notify/KEY",
            "use https://HOST/notify/KEY, where KEY is the ID of a configuration in Apprise API",
        );
    }
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "_- ,|&+:".contains(c);
    if let Some(invalid) = settings.get(TAG).chars().find(|c| !is_valid(*c)) {
        problems.add(
            "apprise.tag",
            format!("contains the invalid character {invalid:?}"),
            "use letters, digits, `_` and `-`, and separate tags with commas",
        );
    }
}

/// Also accepts `/cfg/KEY`, the web page of the configuration.
fn notify_url(url: &str) -> Option<String> {
    let (server, path) = split_endpoint(url, |path| matches!(path, ["notify" | "cfg", _]));
    let key = path.last()?;
    let is_valid = key.chars().count() <= KEY_MAX
        && key.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
    is_valid.then(|| endpoint(&server, &["notify", key], &[]))
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let message = &outgoing.message;
    let mut body = json!({
        "title": chat::plain_title(message),
        "body": chat::plain_body(message, BODY_MAX),
        // Makes Apprise escape the text for destinations that expect HTML.
        "format": "text",
        "type": match message.marker {
            Marker::Red => "failure",
            Marker::Yellow => "warning",
            Marker::Green => "success",
            Marker::Grey => "info",
        },
    });
    if !settings.get(TAG).is_empty() {
        body["tag"] = json!(settings.get(TAG));
    }
    vec![Request {
        url: notify_url(settings.get(URL)).unwrap_or_default(),
        body: body.to_string(),
    }]
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    if reply.status == 204 {
        return DeliveryOutcome::Failed(Failure::transient(
            "HTTP 204: Apprise has no configuration for this key; \
            save one in Apprise, or correct the key in --apprise",
        ));
    }
    // `details` is not quoted: it is the log of Apprise, which can contain destination URLs.
    let outcome = reply.api_outcome(reply.json()["error"].as_str(), settings);
    match (reply.status, settings.get(TAG)) {
        (401, _) => outcome.with_hint("set --apprise to https://USER:PASSWORD@HOST/notify/KEY"),
        (404, _) => outcome.with_hint("check the path and the key in --apprise"),
        (424, "") => outcome.with_hint(
            "a destination failed (see the Apprise log), or all of them have tags: set --tag",
        ),
        (424, tag) => outcome.with_hint(&format!(
            "a destination failed (see the Apprise log), or none has the tag `{tag:.60}`"
        )),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::super::testkit::{json, problems, settings, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Commented, Opened, Resolved, Widened};

    #[test]
    fn the_endpoint_and_the_configuration_page_are_both_accepted() {
        for (path, expected) in [
            ("/notify/ops/", "/notify/ops"),
            ("/cfg/ops#review", "/notify/ops"),
            ("/notify/notify", "/notify/notify"),
            ("/notify/büro", "/notify/b%C3%BCro"),
            ("/notify/cfg/ops?tag=a", "/notify/notify/ops?tag=a"),
        ] {
            let url = notify_url(&format!("https://ann:pw@example.org{path}"));
            assert_eq!(url, Some(format!("https://ann:pw@example.org{expected}")));
        }
    }

    #[test]
    fn a_missing_key_and_an_invalid_tag_are_both_reported() {
        for path in ["", "/notify", "/notify/", "/cfg/@", "/notify/a/b"] {
            let url = format!("https://example.org{path}");
            let found = problems(&APPRISE, &[(URL, &url), (TAG, "#ops")]);
            assert!(found[0].contains("does not end in /notify/KEY"), "{path}");
            assert!(found[1].contains("invalid character '#'"), "{path}");
        }
    }

    #[test]
    fn the_type_follows_the_state_of_the_incident() {
        let settings = settings(&[(URL, "https://example.org/notify/ops")]);
        let types: Vec<_> = transitions(Scope::Regional, &[Opened, Widened, Commented, Resolved])
            .iter()
            .map(|outgoing| json(&requests(&settings, outgoing)[0])["type"].clone())
            .collect();
        assert_eq!(types, ["warning", "failure", "info", "success"]);
    }
}
