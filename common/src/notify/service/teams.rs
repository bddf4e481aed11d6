//! Microsoft Teams, by the webhook of a workflow: an Adaptive Card. Its texts are `TextRun`s, which
//! unlike `TextBlock`s and `FactSet`s are not read as Markdown.

use serde_json::{Value, json};
use url::Url;

use super::{Message, Outgoing, Problems, Request, Service, Setting, Settings, URL};
use crate::notify::chat;

/// Teams.
pub static TEAMS: Service = Service {
    name: "teams",
    title: "Teams",
    about: "A workflow of Microsoft Teams",
    settings: &[
        Setting::secret(
            URL,
            "--teams <URL>",
            "The URL of the workflow's webhook",
            "Microsoft Teams, by the webhook of a workflow; @FILE or env:NAME",
        ),
        Setting::option(
            CARD,
            "--card <FORM>",
            "bare: for a Teams workflow that wants the card without its envelope",
        ),
    ],
    check,
    requests,
    caveat: Some("only the workflow's run history shows whether it was posted"),
    ..Service::DEFAULT
};

const CARD: &str = "card";
/// Room for facts, in bytes. Teams drops a card above 28 KB, counted as UTF-16, after it answered 202.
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
            format!("{host} is a connector, which Microsoft has retired"),
            "in Teams choose Workflows, make one that starts with a webhook, and give its URL",
        );
    }
    let card = settings.get(CARD);
    if !matches!(card, "" | "bare") {
        problems.add(
            "teams.card",
            format!("`{card}` is no form of a card"),
            "write bare, or leave it out",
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

fn card(message: &Message) -> Value {
    let block = |text: String, weight| {
        let run = json!({ "type": "TextRun", "text": text, "weight": weight });
        json!({ "type": "RichTextBlock", "inlines": [run] })
    };
    let mut blocks = vec![block(chat::plain_title(message), "bolder")];
    let facts = chat::plain_facts(message, FACTS_MAX).into_iter();
    blocks.extend(facts.map(|line| block(line, "default")));
    let button = |title: &str, link: &Option<String>| {
        let url = chat::link(link.as_ref()?)?;
        Some(json!({ "type": "Action.OpenUrl", "title": title, "url": url }))
    };
    let open = button(&format!("Open the {}", message.link_to), &message.link);
    let buttons = open
        .into_iter()
        .chain(button("Acknowledge", &message.ack_link));
    json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": blocks,
        "actions": buttons.collect::<Value>(),
    })
}
