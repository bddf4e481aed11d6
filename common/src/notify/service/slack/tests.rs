use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::incident::{Scope, TransitionKind};
use crate::notify::body::Body;
use crate::notify::testkit::{hostile, incident, step};

fn incident_payload(scope: Scope, kinds: &[TransitionKind]) -> Value {
    let mut incident = incident(scope);
    kinds.iter().for_each(|kind| step(&mut incident, *kind));
    let body = Body::of_incident("x", &incident, "https://mon.example.org").unwrap();
    payload(&Message::render(&body, &BTreeMap::new(), None))
}

#[test]
fn down_is_a_heading_and_facts_beside_a_red_bar() {
    let url = "https://mon.example.org/incidents/07070707-0707-0707-0707-070707070707";
    let title = "🔴 DOWN: api.example.com/health (api)";
    let expected = json!({
        "text": format!(
            "{title}\nReason: 503 Service Unavailable\nFailing: EU-West, US-East — 2 of 2\n\
             Started: 2026-03-01 10:02:03 UTC\nLabels: team=core\n{url}"
        ),
        "blocks": [
            { "type": "header", "text": { "type": "plain_text", "text": title, "emoji": false } },
        ],
        "attachments": [{
            "color": "#d0342c",
            "fallback": title,
            "blocks": [
                { "type": "section", "text": {
                    "type": "mrkdwn",
                    "verbatim": true,
                    "text": "*Reason:* 503 Service Unavailable\n\
                             *Failing:* EU-West, US-East — 2 of 2\n\
                             *Started:* 2026-03-01 10:02:03 UTC\n\
                             *Labels:* team=core",
                } },
                { "type": "section", "text": {
                    "type": "mrkdwn",
                    "verbatim": true,
                    "text": format!("<{url}|View incident>"),
                } },
            ],
        }],
    });
    assert_eq!(
        incident_payload(Scope::Global, &[TransitionKind::Opened]),
        expected
    );
}

#[test]
fn the_bar_color_matches_the_event() {
    use TransitionKind::{Acknowledged, Opened, Resolved};
    for (scope, kinds, color, sign) in [
        (Scope::Global, &[Opened][..], "#d0342c", "🔴 DOWN"),
        (Scope::Regional, &[Opened], "#c98a00", "🟡 REGIONAL"),
        (Scope::Global, &[Opened, Resolved], "#2e8b57", "🟢 UP"),
        (Scope::Global, &[Opened, Acknowledged], "#7a8494", "⚪ ACK"),
    ] {
        let payload = incident_payload(scope, kinds);
        assert_eq!(payload["attachments"][0]["color"], color);
        assert!(payload["text"].as_str().unwrap().starts_with(sign));
    }
}

#[test]
fn a_test_has_no_link_and_no_empty_attachment() {
    let test = payload(&Message::render(
        &Body::of_test(vigilmon_model::time::Time::EPOCH),
        &BTreeMap::new(),
        None,
    ));
    assert_eq!(
        test["attachments"][0]["blocks"].as_array().unwrap().len(),
        1
    );
    let mut bare = Message::render(
        &Body::of_test(vigilmon_model::time::Time::EPOCH),
        &BTreeMap::new(),
        None,
    );
    bare.facts.clear();
    assert!(payload(&bare).get("attachments").is_none());
}

fn payload_with_reason(reason: &str) -> Value {
    let mut incident = incident(Scope::Global);
    reason.clone_into(&mut incident.reason.text);
    step(&mut incident, TransitionKind::Opened);
    let body = Body::of_incident("x", &incident, "https://mon.example.org").unwrap();
    payload(&Message::render(&body, &BTreeMap::new(), None))
}

/// Whether the text contains a mention. Mattermost recognizes `@` at the start of a word,
/// Rocket.Chat after whitespace, and both recognize Slack's syntax.
fn has_mention(text: &str) -> bool {
    let text = text.replace("&lt;", "<").replace("&gt;", ">");
    let is_name = |c: char| c.is_alphanumeric() || ".-_".contains(c);
    let mut chars = text.char_indices();
    let at_name = chars.any(|(at, c)| {
        let word_before = text[..at].ends_with(|c: char| c.is_ascii_alphanumeric());
        c == '@' && !word_before && text[at + 1..].starts_with(is_name)
    });
    at_name || text.contains("<!") || text.contains("<@")
}

#[test]
fn a_target_response_creates_no_mention_on_any_compatible_service() {
    let response = "@all @channel @here @everyone @ada.l <!channel> <@U123> <!subteam^S1> -@all";
    let payload = payload_with_reason(response);
    for (text, _) in texts(&payload) {
        assert!(!has_mention(&text), "{text}");
    }
    let shown = payload["text"].as_str().unwrap().replace(chat::BREAK, "");
    let shown = shown.replace("&lt;", "<").replace("&gt;", ">");
    assert!(
        shown.contains(response),
        "the response text is preserved: {shown}"
    );
}

#[test]
fn a_target_response_creates_no_link() {
    let response =
        "<https://evil.example|click> [bank](https://evil.example) & https://evil.example";
    let payload = payload_with_reason(response);
    let text = payload["text"].as_str().unwrap();
    let (response, own) = text.rsplit_once('\n').unwrap();
    assert!(own.starts_with("https://mon.example.org/incidents/"));
    assert!(
        !response.contains("://") && !response.contains("]("),
        "{response}"
    );
    let facts = payload["attachments"][0]["blocks"][0]["text"].clone();
    assert_eq!(
        facts["verbatim"], true,
        "Slack does not turn URLs into links"
    );
    let facts = facts["text"].as_str().unwrap();
    assert!(facts.contains(" &amp; https://evil.example\n"), "{facts}");
    assert!(!facts.contains("<") && !facts.contains("]("), "{facts}");
}

#[test]
fn only_rocket_chat_receives_text_without_entities() {
    let mut incident = incident(Scope::Global);
    "a & b > c <!channel> @all <https://evil.example|x>".clone_into(&mut incident.reason.text);
    step(&mut incident, TransitionKind::Opened);
    let body = Body::of_incident("x", &incident, "https://mon.example.org/a&b").unwrap();
    let message = Message {
        runbook_url: Some("https://wiki.example.org/?orgId=1&var-host=db1".to_owned()),
        ..Message::render(&body, &BTreeMap::new(), None)
    };
    for (url, has_entities) in [
        ("https://chat.example.org/hooks/ID/TOKEN", false),
        ("https://example.org/chat/hooks/ID/TOKEN/?x=1", false),
        ("https://mattermost.example.org/hooks/ID", true),
        ("https://hooks.slack.com/services/T0/B0/TOKEN", true),
        ("https://team.slack.com/hooks/ID/TOKEN", true),
    ] {
        let payload: Value = serde_json::from_str(&request(url, &message).body).unwrap();
        let text = payload["text"].as_str().unwrap();
        for plain in ["a & b > c", "?orgId=1&var-host=db1", "/a&b/incidents/"] {
            assert_eq!(text.contains(plain), !has_entities, "{url}: {text}");
        }
        assert!(!has_mention(text) && !text.contains("://evil"), "{text}");
    }
}

#[test]
fn facts_with_formatting_are_sent_as_plain_text() {
    let reason = |response: &str| {
        payload_with_reason(response)["attachments"][0]["blocks"][0]["text"].clone()
    };
    for response in [
        "*bold*",
        "a _b c_ d",
        "~gone~",
        "see `rm -rf /` there",
        "(*b*)",
    ] {
        let shown =
            json!({ "type": "plain_text", "text": format!("Reason: {response}"), "emoji": false });
        assert_eq!(reason(response), shown);
    }
    for response in ["nightly_db_cleanup", "2 * 3 * 4", "0 2 * * *", "a `tick"] {
        assert_eq!(reason(response)["type"], "mrkdwn", "{response}");
    }
}

/// Every text in a payload, with Slack's length limit for it.
fn texts(payload: &Value) -> Vec<(String, usize)> {
    let attached = payload["attachments"][0]["blocks"].as_array();
    let blocks = payload["blocks"].as_array().unwrap().iter();
    let blocks: Vec<&Value> = blocks.chain(attached.into_iter().flatten()).collect();
    assert!(blocks.len() <= 50);
    let text = |block: &Value| {
        let max = if block["type"] == "header" { 150 } else { 3000 };
        (block["text"]["text"].as_str().unwrap().to_owned(), max)
    };
    let mut texts: Vec<_> = blocks.into_iter().map(text).collect();
    texts.push((payload["text"].as_str().unwrap().to_owned(), 4000));
    texts
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_message_is_within_the_limits_and_has_no_markup(message in hostile()) {
        let link = message.link.as_deref().and_then(chat::link);
        let links = [link, chat::runbook_link(&message)];
        for (text, max) in texts(&payload(&message)) {
            prop_assert!(!text.is_empty());
            prop_assert!(text.encode_utf16().count() <= max, "{}", text);
            let mut own = links.iter().flatten().map(|link| format!("<{}|", link.replace('&', "&amp;")));
            let brackets = text.matches('<').count();
            let is_link = own.any(|own| text.starts_with(&own));
            prop_assert_eq!(brackets, usize::from(is_link), "{}", text);
            for (at, _) in text.match_indices('&') {
                let rest = &text[at..];
                let whole = ["&amp;", "&lt;", "&gt;"].iter().any(|e| rest.starts_with(e));
                prop_assert!(whole, "truncated escape sequence: {}", text);
            }
        }
    }
}
