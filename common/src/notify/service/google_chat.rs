//! Google Chat: a text message to the webhook of a space, with one thread per incident.

use std::time::Duration;

use serde_json::json;
use url::Url;

use super::{
    DeliveryOutcome, Outgoing, Problems, Reply, Request, Service, Setting, Settings, URL, endpoint,
    without_parameter,
};
use crate::notify::chat::{self, BREAK};

pub static GOOGLE_CHAT: Service = Service {
    name: "google_chat",
    title: "Google Chat",
    what: "a Google Chat channel",
    about: "A Google Chat space",
    settings: &[Setting::secret(
        URL,
        "--google-chat <URL>",
        "Webhook URL of the space, from Apps & integrations in its menu",
        "Google Chat webhook URL; accepts @FILE or env:NAME",
    )
    .labeled("Webhook URL")],
    check,
    requests,
    classify_response: outcome,
    // A space accepts one message per second. The rest is a margin for varying latency.
    min_interval: Some(Duration::from_millis(1_500)),
    ..Service::DEFAULT
};

const REPLY_OPTION: &str = "messageReplyOption";
/// In bytes. A whole message is limited to 32,000.
const TEXT_MAX: usize = 16_000;

fn parameter(url: &Url, name: &str) -> Option<String> {
    let mut pairs = url.query_pairs();
    pairs.find_map(|(key, value)| (key == name && !value.is_empty()).then(|| value.into_owned()))
}

fn check(settings: &mut Settings, problems: &mut Problems) {
    let Ok(url) = Url::parse(settings.get(URL)) else {
        return;
    };
    let has = |name| parameter(&url, name).is_some();
    // Any other host can be a proxy that adds the credentials itself.
    match url.host_str().unwrap_or_default().trim_end_matches('.') {
        "chat.googleapis.com" if !has("key") || !has("token") => problems.add(
            "google_chat.url",
            "must include the `key` and `token` parameters",
            "copy the whole webhook URL, and quote it in a shell because it contains `&`",
        ),
        "chat.google.com" | "mail.google.com" => problems.add(
            "google_chat.url",
            "is a Google Chat web page, not a webhook",
            "in the menu of the space, choose Apps & integrations, add a webhook and copy its URL",
        ),
        _ => {}
    }
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let url = settings.get(URL);
    let fixed_thread = Url::parse(url).ok();
    let fixed_thread = fixed_thread.and_then(|url| parameter(&url, "threadKey"));
    // Google rejects a reply option without a thread, so digests and tests get their own.
    let thread = fixed_thread.as_deref().or(outgoing.incident_id());
    let body = json!({
        "text": chat::plain_text(&chat::escaped(&outgoing.message, escape), TEXT_MAX),
        "thread": { "threadKey": thread.unwrap_or(&outgoing.key) },
    });
    let url = without_parameter(&without_parameter(url, "threadKey"), REPLY_OPTION);
    let option = (REPLY_OPTION, "REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD");
    vec![Request {
        url: endpoint(&url, &[], &[option]),
        body: body.to_string(),
    }]
}

/// Google Chat has no escape syntax. `<` starts mentions and links, and the other characters start
/// formatting, except within a word such as `max_size`.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '<' if chars.peek() != Some(&' ') => escaped.push('‹'),
            '*' | '_' | '~' | '`' if !escaped.ends_with(char::is_alphanumeric) => {
                escaped.extend([BREAK, c, BREAK]);
            }
            _ => escaped.push(c),
        }
    }
    escaped
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let outcome = reply.api_outcome(reply.json()["error"]["message"].as_str(), settings);
    match reply.status {
        400 | 401 | 403 | 404 => outcome
            .with_hint("check that the webhook exists, and set --google-chat to its whole URL"),
        429 => outcome.with_hint("a space accepts one message per second from all its webhooks"),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::super::testkit::{json, outgoing, problems, settings, transitions};
    use super::*;
    use crate::incident::{Scope, TransitionKind};
    use crate::notify::body::Body;
    use crate::notify::testkit::START;

    const WEBHOOK: &str = "https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=t%3D";

    #[test]
    fn every_request_has_a_thread_and_one_reply_option() {
        let opened = &transitions(Scope::Global, &[TransitionKind::Opened])[0];
        let test = &outgoing(Body::of_test(START));
        for (query, outgoing, thread) in [
            ("", opened, opened.incident_id().unwrap()),
            ("&messageReplyOption=REPLY_MESSAGE_OR_FAIL", test, "msg_1"),
            ("&threadKey=alerts", opened, "alerts"),
        ] {
            let settings = settings(&[(URL, &format!("{WEBHOOK}{query}"))]);
            let request = requests(&settings, outgoing).remove(0);
            assert_eq!(json(&request)["thread"]["threadKey"], thread);
            assert_eq!(
                request.url,
                format!("{WEBHOOK}&messageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD")
            );
        }
    }

    #[test]
    fn mentions_and_formatting_are_neutralized() {
        let escaped = escape("<users/all> *bold* max_size < 5").replace(BREAK, "|");
        assert_eq!(escaped, "‹users/all> |*|bold* max_size < 5");
    }

    #[test]
    fn a_truncated_url_and_a_web_page_are_rejected() {
        let check = |url| problems(&GOOGLE_CHAT, &[(URL, url)]).concat();
        assert!(check(WEBHOOK.split_once('&').unwrap().0).contains("quote it"));
        assert!(check("https://chat.google.com/room/A").contains("web page"));
        assert_eq!(check(WEBHOOK) + &check("https://proxy.example.org/a"), "");
    }
}
