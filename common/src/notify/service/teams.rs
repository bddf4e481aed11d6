//! Microsoft Teams: an Adaptive Card posted to a workflow webhook. It uses `TextRun`s, which unlike
//! `TextBlock`s and `FactSet`s are not parsed as Markdown.

use std::time::Duration;

use serde_json::{Value, json};
use url::Url;

use super::{
    DeliveryOutcome, Message, Outgoing, Problems, Reply, Request, Service, Setting, Settings, URL,
};
use crate::notify::chat;
use crate::notify::delivery::RateLimit;
use crate::notify::message::RUNBOOK;

pub static TEAMS: Service = Service {
    name: "teams",
    title: "Teams",
    what: "a Teams channel",
    about: "A Microsoft Teams workflow",
    settings: &[
        Setting::secret(
            URL,
            "--teams <URL>",
            "Webhook URL of the workflow",
            "Microsoft Teams workflow webhook URL; accepts @FILE or env:NAME",
        )
        .labeled("Workflow URL"),
        Setting::option(
            CARD,
            "--card <FORM>",
            "Set to `bare` if the Teams workflow expects the card without a message envelope",
        )
        .labeled("Card"),
    ],
    check,
    requests,
    classify_response: outcome,
    caveat: Some("check the workflow's run history to confirm that it was posted"),
    // The Teams connector's limit for posts by the Flow bot. The webhook responds with 202 regardless.
    rate_limit: Some(RateLimit {
        messages: 25,
        window: Duration::from_secs(300),
    }),
    // Microsoft warns the owners of a workflow after 60 days without a request, and may turn it off after 90:
    // https://learn.microsoft.com/en-us/power-automate/limits-and-config
    keepalive: Some(Duration::from_hours(40 * 24)),
    ..Service::DEFAULT
};

const CARD: &str = "card";
/// In bytes. Teams responds with 202 to a card above 28 KB of UTF-16, and then drops it.
const FACTS_MAX: usize = 7_000;

fn check(settings: &mut Settings, problems: &mut Problems) {
    let url = Url::parse(settings.get(URL)).ok();
    let host = url
        .as_ref()
        .and_then(Url::host_str)
        .unwrap_or_default()
        .trim_end_matches('.');
    if format!(".{host}").ends_with(".webhook.office.com") {
        problems.add(
            "teams.url",
            format!("{host} is an Office 365 connector, which Microsoft has retired"),
            "in Teams, open Workflows, create a workflow with a webhook trigger, and use its URL",
        );
    }
    let card = settings.get(CARD);
    if !matches!(card, "" | "bare") {
        problems.add(
            "teams.card",
            format!("unknown card format `{card}`"),
            "use `bare`, or omit the setting",
        );
    }
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let card = card(&outgoing.message);
    let body = match settings.get(CARD) {
        "bare" => card,
        _ => json!({
            "type": "message",
            "attachments": [{
                "contentType": "application/vnd.microsoft.card.adaptive",
                "contentUrl": null,
                "content": card,
            }],
        }),
    };
    vec![Request {
        url: settings.get(URL).to_owned(),
        body: body.to_string(),
    }]
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    // A connector reports errors with status 200, and `check` cannot detect one behind a proxy.
    let body = String::from_utf8_lossy(&reply.body);
    if reply.is_success() && body.contains("endpoint returned HTTP error") {
        return reply.undelivered(&body, &settings.secrets());
    }
    reply.api_outcome(None, settings)
}

fn card(message: &Message) -> Value {
    let block = |text: String, weight| {
        let run = json!({ "type": "TextRun", "text": text, "weight": weight });
        json!({ "type": "RichTextBlock", "inlines": [run] })
    };
    let mut blocks = vec![block(chat::plain_title(message), "bolder")];
    let runbook = chat::runbook_link(message);
    let room = FACTS_MAX - runbook.as_ref().map_or(0, String::len);
    let facts = chat::plain_facts(message, None, room).into_iter();
    blocks.extend(facts.map(|line| block(line, "default")));
    let button = |title: &str, url: Option<String>| {
        Some(json!({ "type": "Action.OpenUrl", "title": title, "url": url? }))
    };
    let link = |link: &Option<String>| chat::link(link.as_ref()?);
    let buttons = [
        button(&format!("View {}", message.link_to), link(&message.link)),
        button(RUNBOOK, runbook),
        button("Acknowledge", link(&message.ack_link)),
    ];
    json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": blocks,
        "actions": buttons.into_iter().flatten().collect::<Value>(),
    })
}
