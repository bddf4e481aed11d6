//! Discord webhooks: one colored embed with a field for each fact.
//!
//! Payloads always stay within the documented limits, because Discord rejects larger ones. Markdown
//! and bare URLs are escaped, and `allowed_mentions` disables all mentions. The link is a field
//! instead of the title's URL, because Discord rejects an embed with a URL such as `localhost`.

use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::{Reply, Request, Service, Setting, Site, URL, UrlType, redacted_excerpt, url_secrets};
use crate::notify::chat;
use crate::notify::delivery::{DeliveryOutcome, FailureKind};
use crate::notify::message::{Fact, Message, RUNBOOK};

mod endpoint;

pub(super) use endpoint::Endpoint;
use endpoint::{HOSTS, is_discord, is_gone};

pub static DISCORD: Service = Service {
    name: "discord",
    title: "Discord",
    what: "a Discord channel",
    about: "A Discord webhook",
    settings: &[Setting::secret(
        URL,
        "--discord <URL>",
        "Webhook URL",
        "Discord webhook URL; accepts @FILE or env:NAME",
    )
    .labeled("Webhook URL")],
    requests: |settings, outgoing| vec![request(settings.get(URL), &outgoing.message)],
    classify_response: |settings, reply| outcome(settings.get(URL), reply),
    site: Some(Site {
        kinds: &["discord", "slack"],
        hosts: &HOSTS,
        url_type,
        remedy: "in Discord, choose Edit channel > Integrations > Webhooks > Copy webhook URL, \
            and pass the URL to `--discord`; it starts with https://discord.com/api/webhooks/",
    }),
    ..Service::DEFAULT
};

/// The host of invite links.
const INVITES: &str = "discord.gg";

const TITLE_MAX: usize = 256;
const FIELDS_MAX: usize = 25;
/// The limit for the title, field names and values together.
const TOTAL_MAX: usize = 6000;
/// The name of the last field.
const LINK: &str = "Link";

#[derive(Default, Deserialize)]
struct ErrorResponse {
    #[serde(default)]
    message: String,
    code: Option<i64>,
    /// More precise than the header. The unit depends on the API version.
    retry_after: Option<f64>,
}

pub(super) fn request(url: &str, message: &Message) -> Request {
    Request {
        url: Endpoint::of(url).url,
        body: payload(message),
    }
}

pub(super) fn outcome(url: &str, reply: &Reply) -> DeliveryOutcome {
    let secrets = url_secrets(url);
    if let Some(failure) = reply.false_success(&secrets) {
        return failure;
    }
    let error: ErrorResponse = serde_json::from_slice(&reply.body).unwrap_or_default();
    let code = error.code.filter(|code| *code != 0);
    let shown = code.map(|code| format!(" (code {code})"));
    let text = format!("{}{}", error.message, shown.unwrap_or_default());
    let mut outcome = reply.outcome(&redacted_excerpt(&text, &secrets));
    if let DeliveryOutcome::Failed(failure) = &mut outcome {
        let wait = error.retry_after;
        let wait = wait.and_then(|value| Endpoint::of(url).retry_after(value));
        failure.retry_after = wait.or(failure.retry_after);
        if code.is_some_and(is_gone) {
            failure.kind = FailureKind::Gone;
        }
    }
    outcome
}

fn url_type(url: &Url) -> Option<UrlType> {
    if Endpoint::is_discord_webhook(url.as_str()) {
        return Some(UrlType::Webhook);
    }
    let host = url.host_str().unwrap_or_default().trim_end_matches('.');
    (is_discord(url) || host == INVITES).then_some(UrlType::Page)
}

/// The JSON that is posted for a message.
#[must_use]
pub fn payload(message: &Message) -> String {
    let title = format!("{} {}", message.marker.sign(), message.title);
    let title = fit(&title, TITLE_MAX);
    let link = |name, link: &Option<String>| Some(field(name, &chat::link(link.as_ref()?)?));
    // A link that is too long for a field goes in the embed's description.
    let (runbook, long_runbook) = match chat::runbook_link(message) {
        Some(link) if link.len() > chat::LINK_MAX => (None, Some(format!("{RUNBOOK}: {link}"))),
        link => (link, None),
    };
    let links = [
        runbook.map(|link| field(RUNBOOK, &link)),
        link("Acknowledge", &message.ack_link),
        link(LINK, &message.link),
    ];
    let reserved: usize = links.iter().flatten().map(Field::size).sum();
    let room =
        TOTAL_MAX - chat::size(&title) - reserved - long_runbook.as_deref().map_or(0, chat::size);
    // Discord rejects an empty value.
    let value = |text: &str, max| match fit(text, max) {
        value if value.is_empty() => "–".to_owned(),
        value => value,
    };
    let to_field = |fact: &Fact| {
        let (label, value) = fact.parts();
        field(label, value)
    };
    let facts = chat::fit_facts(message, None, room, value, |fact| to_field(fact).size());
    let facts = facts.iter().take(FIELDS_MAX - links.len());
    let mut fields: Vec<Field> = facts.map(to_field).collect();
    fields.extend(links.into_iter().flatten());
    let fields: Vec<Value> = fields.iter().map(Field::to_json).collect();
    let mut embed = json!({
        "title": title,
        "color": message.marker.rgb(),
        "fields": fields,
    });
    if let Some(text) = long_runbook {
        embed["description"] = json!(text);
    }
    json!({
        "embeds": [embed],
        "allowed_mentions": { "parse": [] },
    })
    .to_string()
}

struct Field {
    name: String,
    value: String,
}

fn field(name: &str, value: &str) -> Field {
    Field {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

impl Field {
    fn size(&self) -> usize {
        chat::size(&self.name) + chat::size(&self.value)
    }

    fn to_json(&self) -> Value {
        json!({ "name": self.name, "value": self.value, "inline": false })
    }
}

fn fit(text: &str, max: usize) -> String {
    chat::fit(text, max, |c, next| {
        Some(match c {
            ':' if next == Some('/') => "\\:",
            '\\' => "\\\\",
            '*' => "\\*",
            '_' => "\\_",
            '~' => "\\~",
            '`' => "\\`",
            '|' => "\\|",
            '<' => "\\<",
            '>' => "\\>",
            '[' => "\\[",
            ']' => "\\]",
            '(' => "\\(",
            ')' => "\\)",
            '#' => "\\#",
            _ => return None,
        })
    })
}

#[cfg(test)]
mod tests;
