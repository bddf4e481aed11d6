//! ntfy: a push notification with an Acknowledge button. Users configure the topic URL, but ntfy
//! accepts JSON only at the server root.

use serde_json::json;
use url::Url;
use vigilmon_model::monitor::Severity;

use super::{Category, Message, Outgoing, Problems, Request, Service, Setting, Settings, URL};
use crate::notify::chat;
use crate::notify::marker::Marker;
use crate::notify::message::RUNBOOK;

pub static NTFY: Service = Service {
    name: "ntfy",
    title: "ntfy",
    category: Category::Push,
    what: "an ntfy channel",
    about: "An ntfy topic",
    settings: &[Setting::secret(
        URL,
        "--ntfy <URL>",
        "Topic URL, such as https://ntfy.sh/TOPIC",
        "ntfy topic URL; accepts @FILE or env:NAME",
    )
    .labeled("Topic URL")],
    check,
    requests,
    ..Service::DEFAULT
};

/// In bytes. ntfy turns longer messages into attachments.
const MESSAGE_MAX: usize = 4096;
const BUTTON_URL_MAX: usize = 500;
const TOPIC_MAX: usize = 64;

fn check(settings: &mut Settings, problems: &mut Problems) {
    if root_and_topic(settings.get(URL)).is_none() {
        problems.add(
            "ntfy.url",
            "is not a topic URL",
            "use https://ntfy.sh/TOPIC, where TOPIC is 1 to 64 letters, digits, `_` or `-`",
        );
    }
}

/// The root URL keeps the user info and query, which carry the credentials.
fn root_and_topic(url: &str) -> Option<(String, String)> {
    let mut url = Url::parse(url).ok()?;
    let path = url.path().trim_end_matches('/').to_owned();
    let (root, topic) = path.rsplit_once('/')?;
    url.set_path(&format!("{root}/"));
    let is_plain = topic
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    (is_plain && topic.len() <= TOPIC_MAX).then(|| (url.into(), topic.to_owned()))
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let message = &outgoing.message;
    let (url, topic) = root_and_topic(settings.get(URL)).unwrap_or_default();
    // A long link in a button could exceed the size limit of the request, so it goes in the text.
    let (button, in_text) = match chat::runbook_link(message) {
        Some(link) if link.len() <= BUTTON_URL_MAX => (Some(link), None),
        link => (None, link),
    };
    let mut body = json!({
        "topic": topic,
        "title": chat::plain_title(message),
        "message": chat::plain_facts(message, in_text, MESSAGE_MAX).join("\n"),
        "priority": priority(message),
    });
    if let Some(link) = message.link.as_deref().and_then(chat::link) {
        body["click"] = json!(link);
    }
    let mut actions = Vec::new();
    if let Some(link) = message.ack_link.as_deref().and_then(chat::link) {
        actions.push(json!({
            "action": "http",
            "label": "Acknowledge",
            "method": "POST",
            "url": link,
            "clear": true,
        }));
    }
    actions.extend(button.map(|url| json!({ "action": "view", "label": RUNBOOK, "url": url })));
    if !actions.is_empty() {
        body["actions"] = json!(actions);
    }
    vec![Request {
        url,
        body: body.to_string(),
    }]
}

/// Only problems get more than ntfy's default priority of 3.
const fn priority(message: &Message) -> u8 {
    match (message.marker, message.severity) {
        (Marker::Red | Marker::Yellow, Some(Severity::Critical)) => 5,
        (Marker::Red | Marker::Yellow, Some(Severity::Warning)) => 4,
        _ => 3,
    }
}
