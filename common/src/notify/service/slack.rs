//! Slack incoming webhooks: a header, the facts next to a colored bar, and a plain `text` version
//! for push notifications and services without blocks.
//!
//! Payloads always stay within the documented limits, because Slack rejects larger ones.
//!
//! Untrusted text cannot create mentions or links. `&`, `<` and `>` are escaped, and `verbatim`
//! disables automatic parsing. Formatting has no escape syntax, so a fact that contains any is sent
//! as plain text. Mattermost and Rocket.Chat read only `text`, as Markdown with their own mentions,
//! so [`chat`] breaks those mentions and the links in `text`. Rocket.Chat does not decode the
//! escapes, so its `text` has none.
//!
//! A Slack channel with a Discord URL sends Discord's payload, because Discord's `…/slack` endpoint
//! supports neither blocks nor disabling mentions.

use serde_json::{Value, json};
use url::Url;

use super::discord::{self, Endpoint};
use super::{Reply, Request, Service, Setting, Site, URL, UrlType, classify_plain_response};
use crate::notify::chat;
use crate::notify::delivery::DeliveryOutcome;
use crate::notify::message::{DESCRIPTION, Fact, Message, RUNBOOK};

/// Slack and compatible services.
pub static SLACK: Service = Service {
    name: "slack",
    title: "Slack",
    what: "a Slack channel",
    about: "A Slack incoming webhook, or a compatible service",
    settings: &[Setting::secret(
        URL,
        "--slack <URL>",
        "Webhook URL",
        "Slack or Slack-compatible incoming webhook URL; accepts @FILE or env:NAME",
    )
    .labeled("Webhook URL")],
    requests: |settings, outgoing| vec![request(settings.get(URL), &outgoing.message)],
    classify_response: |settings, reply| outcome(settings.get(URL), reply),
    site: Some(Site {
        kinds: &["slack"],
        hosts: &[HOOKS],
        url_type,
        remedy: "create a webhook at https://api.slack.com/apps (your app > Incoming Webhooks), \
            and pass its URL to `--slack`; it starts with https://hooks.slack.com/services/",
    }),
    ..Service::DEFAULT
};

/// Slack's domain and its webhook host.
const DOMAIN: &str = "slack.com";
const HOOKS: &str = "hooks.slack.com";

const HEADER_MAX: usize = 150;
/// The limit for a block's text and for the top-level `text`.
const TEXT_MAX: usize = 3000;
/// With the header and links, this stays below Slack's limit of 50 blocks.
const SECTIONS_MAX: usize = 40;

fn request(url: &str, message: &Message) -> Request {
    if Endpoint::is_discord_webhook(url) {
        return discord::request(url, message);
    }
    let mut body = payload(message);
    if let Value::String(text) = &mut body["text"]
        && is_rocket_chat(url)
    {
        *text = unescape(text);
    }
    Request {
        url: url.to_owned(),
        body: body.to_string(),
    }
}

/// Rocket.Chat's URLs end in `/hooks/ID/TOKEN`, and Mattermost's in `/hooks/ID`.
fn is_rocket_chat(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| {
        let mut path = url.path().split('/').filter(|part| !part.is_empty());
        url_type(&url).is_none() && path.nth_back(2) == Some("hooks")
    })
}

/// Slack's errors are plain text codes such as `invalid_blocks` or `no_service`.
fn outcome(url: &str, reply: &Reply) -> DeliveryOutcome {
    match Endpoint::is_discord_webhook(url) {
        true => discord::outcome(url, reply),
        false => classify_plain_response(url, reply),
    }
}

fn url_type(url: &Url) -> Option<UrlType> {
    let host = url.host_str().unwrap_or_default().trim_end_matches('.');
    let below = host.strip_suffix(DOMAIN)?;
    if !below.is_empty() && !below.ends_with('.') {
        return None;
    }
    let mut path = url.path().split('/').filter(|part| !part.is_empty());
    match (host, path.next(), path.next()) {
        (HOOKS, Some("services"), Some(_)) => Some(UrlType::Webhook),
        // Workflows may accept any payload.
        (HOOKS, Some("workflows" | "triggers"), Some(_)) => None,
        // The legacy format: `TEAM.slack.com/services/hooks/incoming-webhook?token=…`.
        (_, Some("services"), Some("hooks")) => Some(UrlType::Webhook),
        _ => Some(UrlType::Page),
    }
}

/// The JSON that is posted for a message.
#[must_use]
pub fn payload(message: &Message) -> Value {
    let title = format!("{} {}", message.marker.sign(), message.title);
    let escaped = |link: Option<&str>| Some(chat::link(link?)?.replace('&', "&amp;"));
    let link = escaped(message.link.as_deref());
    let ack_link = escaped(message.ack_link.as_deref());
    let heading = json!({
        "type": "header",
        "text": {
            "type": "plain_text",
            "text": fit(&title, HEADER_MAX),
            "emoji": false,
        },
    });
    let mut body = json!({
        "text": text(message, &title, link.as_deref(), ack_link.as_deref()),
        "blocks": [heading],
    });
    let mut blocks: Vec<Value> = sections(message).iter().map(section).collect();
    let link = link.map(|link| format!("<{link}|View {}>", message.link_to));
    let ack_link = ack_link.map(|link| format!("<{link}|Acknowledge>"));
    let runbook = runbook_link(message).map(|link| format!("<{link}|{RUNBOOK}>"));
    blocks.extend(
        link.into_iter()
            .chain(runbook)
            .chain(ack_link)
            .filter(|link| chat::size(link) <= TEXT_MAX)
            .map(|link| section(&Section::Mrkdwn(link))),
    );
    if !blocks.is_empty() {
        body["attachments"] = json!([{
            "color": message.marker.hex(),
            "fallback": fit(&title, HEADER_MAX),
            "blocks": blocks,
        }]);
    }
    body
}

/// A block of facts.
enum Section {
    /// With the labels in bold.
    Mrkdwn(String),
    /// A fact that Slack would format.
    Plain(String),
}

/// Packs the facts into as few blocks as possible, one per line.
fn sections(message: &Message) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    // Blocks have no total size limit.
    for fact in chat::fit_facts(message, None, usize::MAX, fit, |_| 0) {
        // In a description, the start of any line could also be read as a quote or a list.
        if is_formatted(&fact.value) || (fact.label == DESCRIPTION && fact.value.contains('\n')) {
            sections.push(Section::Plain(fact.to_string()));
            continue;
        }
        let (label, value) = fact.parts();
        let line = format!("*{label}:* {value}");
        match sections.last_mut() {
            Some(Section::Mrkdwn(last)) if chat::size(last) + 1 + chat::size(&line) <= TEXT_MAX => {
                last.push('\n');
                last.push_str(&line);
            }
            Some(_) | None => sections.push(Section::Mrkdwn(line)),
        }
    }
    sections.truncate(SECTIONS_MAX);
    sections
}

/// Whether Slack would render part of the text as bold, italic, strikethrough or code: a delimiter
/// starts a word, and the same delimiter ends one.
fn is_formatted(text: &str) -> bool {
    let opens = |delimiter: char| {
        let mut before = ' ';
        let mut chars = text.char_indices().peekable();
        while let Some((at, c)) = chars.next() {
            let follows = chars.peek().is_some_and(|(_, next)| !next.is_whitespace());
            if c == delimiter && !before.is_alphanumeric() && follows {
                return Some(at + c.len_utf8());
            }
            before = c;
        }
        None
    };
    let closes = |delimiter: char, rest: &str| {
        let mut ends = rest.match_indices(delimiter);
        ends.any(|(at, _)| !rest[..at].ends_with(char::is_whitespace))
    };
    ['*', '_', '~', '`']
        .into_iter()
        .any(|delimiter| opens(delimiter).is_some_and(|at| closes(delimiter, &text[at..])))
}

fn section(section: &Section) -> Value {
    let text = match section {
        Section::Mrkdwn(text) => json!({ "type": "mrkdwn", "text": text, "verbatim": true }),
        Section::Plain(text) => json!({ "type": "plain_text", "text": text, "emoji": false }),
    };
    json!({ "type": "section", "text": text })
}

/// The text for push notifications and for compatible services without blocks. Links are bare URLs,
/// because those services may not support Slack's link markup.
fn text(message: &Message, title: &str, link: Option<&str>, ack_link: Option<&str>) -> String {
    let mut lines = vec![fit_unlinked(title, HEADER_MAX)];
    let mut room = TEXT_MAX - chat::size(&lines[0]);
    let ack_link = ack_link.map(|link| format!("Acknowledge: {link}"));
    let mut links = Vec::new();
    for line in link.map(str::to_owned).into_iter().chain(ack_link) {
        if let Some(left) = room.checked_sub(1 + chat::size(&line)) {
            room = left;
            links.push(line);
        }
    }
    let cost = |fact: &Fact| 1 + chat::size(&fact.to_string());
    // Slack-compatible services may read `/@all` in a URL as a mention.
    let runbook = runbook_link(message).map(|link| link.replace('@', "%40"));
    let facts = chat::fit_facts(message, runbook, room, fit_unlinked, cost);
    lines.extend(facts.iter().map(Fact::to_string).chain(links));
    lines.join("\n")
}

fn runbook_link(message: &Message) -> Option<String> {
    Some(chat::runbook_link(message)?.replace('&', "&amp;"))
}

fn fit(text: &str, max: usize) -> String {
    chat::fit(text, max, |c, _| escape(c))
}

/// Also breaks URLs after the scheme, for services that link them automatically.
fn fit_unlinked(text: &str, max: usize) -> String {
    chat::fit(text, max, |c, next| match (c, next) {
        (':', Some('/')) => Some(":\u{200b}"),
        _ => escape(c),
    })
}

const fn escape(c: char) -> Option<&'static str> {
    match c {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        _ => None,
    }
}

/// Reverts [`escape`]. The breaks in mentions and URLs remain.
fn unescape(text: &str) -> String {
    let text = text.replace("&lt;", "<").replace("&gt;", ">");
    text.replace("&amp;", "&")
}

#[cfg(test)]
mod tests;
