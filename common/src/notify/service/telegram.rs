//! Telegram's Bot API. Messages are plain text, which prevents markup injection. Links are inline,
//! because Telegram rejects buttons that link to hosts such as `localhost`.

use std::time::Duration;

use serde_json::json;
use url::Url;

use super::{DeliveryOutcome, Outgoing, Problems, Reply, Request, Service, Setting, Settings};
use crate::notify::chat;

pub static TELEGRAM: Service = Service {
    name: "telegram",
    title: "Telegram",
    what: "a Telegram channel",
    about: "A Telegram chat, notified through a bot",
    settings: &[
        Setting::secret(
            TOKEN,
            "--telegram <TOKEN:CHAT>",
            "Bot token from BotFather, such as 123456:ABC-DEF",
            "Telegram bot token and chat ID; accepts @FILE or env:NAME",
        )
        .labeled("Bot token"),
        Setting::option(
            CHAT,
            "--chat <CHAT>",
            "Telegram chat ID or @name, if it is not appended to the token",
        )
        .labeled("Chat ID"),
        Setting::option(
            TOPIC,
            "--topic <ID>",
            "ID of the topic to post in, if the Telegram chat is a forum",
        )
        .labeled("Topic ID"),
        Setting::URL_OVERRIDE,
    ],
    address: "https://api.telegram.org",
    check,
    requests,
    classify_response: outcome,
    moved: |reply| {
        Some((
            CHAT,
            reply.json()["parameters"]["migrate_to_chat_id"]
                .as_i64()?
                .to_string(),
        ))
    },
    ..Service::DEFAULT
};

const TOKEN: &str = "token";
const CHAT: &str = "chat";
const TOPIC: &str = "topic";
/// Longest message, in characters.
const TEXT_MAX: usize = 4096;

fn check(settings: &mut Settings, problems: &mut Problems) {
    // The token itself contains one colon.
    let configured = settings.get(TOKEN).to_owned();
    if let Some((colon, _)) = configured.match_indices(':').nth(1)
        && settings.get(CHAT).is_empty()
    {
        settings.set(TOKEN, &configured[..colon]);
        settings.set(CHAT, &configured[colon + 1..]);
    }
    let is_word = |text: &str| {
        !text.is_empty()
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
    };
    let parts = settings.get(TOKEN).split_once(':');
    if !parts.is_some_and(|(bot, secret)| bot.parse::<u64>().is_ok() && is_word(secret)) {
        problems.add(
            "telegram.token",
            "is not a valid bot token",
            "use the token from BotFather, such as 123456:ABC-DEF",
        );
    }
    let remedy = "use TOKEN:CHAT or set `chat` to a value such as -1001234567890 or @name";
    let is_chat =
        |chat: &str| chat.parse::<i64>().is_ok() || chat.strip_prefix('@').is_some_and(is_word);
    let has_topic = |text: &str| {
        text.split_once(['/', ':'])
            .is_some_and(|(chat, topic)| is_chat(chat) && topic_id(topic).is_some())
    };
    match settings.get(CHAT) {
        "" => problems.add("telegram.token", "does not specify a chat", remedy),
        chat if is_chat(chat) => {}
        chat if has_topic(chat) => problems.add(
            "telegram.chat",
            "includes a topic ID",
            "specify the topic separately with --topic, or `topic` in a configuration file",
        ),
        // The value is not quoted: if the parts were swapped, it is the secret.
        _ => problems.add(
            "telegram.chat",
            "is not a numeric chat ID or an @name",
            remedy,
        ),
    }
    let topic = settings.get(TOPIC);
    if !topic.is_empty() && topic_id(topic).is_none() {
        problems.add(
            "telegram.topic",
            "is not a positive integer",
            "use the last number of the topic's link, such as 42 in https://t.me/c/1234567890/42",
        );
    }
}

fn topic_id(text: &str) -> Option<i32> {
    text.parse().ok().filter(|id| *id > 0)
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let message = &outgoing.message;
    let title = chat::plain_title(message);
    let line = |before, link: &Option<String>| {
        Some(format!("\n\n{before}{}", chat::link(link.as_ref()?)?))
    };
    let links = [
        line("", &message.link),
        line("Acknowledge: ", &message.ack_link),
    ];
    let links: String = links.into_iter().flatten().collect();
    let room = TEXT_MAX - chat::size(&title) - chat::size(&links);
    let facts = chat::plain_facts(message, chat::runbook_link(message), room);
    let mut body = json!({
        "chat_id": settings.get(CHAT),
        "text": format!("{title}\n{}{links}", facts.join("\n")),
        "link_preview_options": { "is_disabled": true },
    });
    if let Some(topic) = topic_id(settings.get(TOPIC)) {
        body["message_thread_id"] = json!(topic);
    }
    vec![Request {
        url: address(settings),
        body: body.to_string(),
    }]
}

/// A URL without a path is a Bot API server. Any other URL is used unchanged.
fn address(settings: &Settings) -> String {
    let configured = settings.url_or(TELEGRAM.address);
    match Url::parse(configured) {
        Ok(mut url) if url.path() == "/" => {
            url.set_path(&format!("/bot{}/sendMessage", settings.get(TOKEN)));
            url.into()
        }
        Ok(_) | Err(_) => configured.to_owned(),
    }
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    let wait = error["parameters"]["retry_after"].as_u64();
    reply
        .api_outcome(error["description"].as_str().or(Some("")), settings)
        .with_retry_after(wait.map(Duration::from_secs))
}
