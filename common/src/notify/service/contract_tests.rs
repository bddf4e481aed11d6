//! Tests every service against its vendor's documented limits and responses.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::Value;
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::{Incident, Scope, TransitionKind};
use crate::notify::channel::event;
use crate::notify::chat;
use crate::notify::delivery::{Failure, FailureKind};
use crate::notify::matching::MatchInput;
use crate::notify::message::Fact;
use crate::notify::template::samples;
use crate::notify::testkit::{
    START, channel_id, hostile, incident, routing, service_channel, step, system_incident,
};

fn settings() -> Settings {
    let mut settings = Settings::default();
    settings.set(URL, "https://ann:hunter2@example.org/below/topic?auth=x");
    settings
}

fn requests(service: &str, message: &Message, body: Body) -> Vec<Request> {
    let outgoing = Outgoing {
        message: message.clone(),
        body: Some(body),
        key: "msg_1".to_owned(),
    };
    (Service::named(service).unwrap().requests)(&settings(), &outgoing)
}

fn text(request: &Request, pointer: &str) -> String {
    let body: Value = serde_json::from_str(&request.body).unwrap();
    body.pointer(pointer).unwrap().as_str().unwrap().to_owned()
}

fn failure(service: &Service, status: u16, body: &str) -> Failure {
    testkit::failure(service, &settings(), status, body)
}

/// The services whose notifications have room for labels, a description and all links.
fn unabridged() -> impl Iterator<Item = &'static Service> {
    let is_short =
        |service: &Service| ["pushover", "twilio", "twilio_call"].contains(&service.name);
    SERVICES.into_iter().filter(move |it| !is_short(it))
}

#[test]
fn every_service_is_declared_completely() {
    for service in SERVICES {
        let texts = [service.title, service.what, service.about];
        assert!(!texts.contains(&""), "{service:?}");
        let flag = format!("--{} <", service.name.replace('_', "-"));
        assert!(service.settings[0].flag.starts_with(&flag), "{service:?}");
        let url = service.setting(URL).unwrap();
        assert!(url.is_secret, "{service:?}");
        assert_eq!(url.is_required, service.address.is_empty(), "{service:?}");
        for setting in service.settings {
            assert!(!setting.label.is_empty(), "{}", setting.flag);
        }
    }
}

#[test]
fn every_service_sends_an_opening_and_a_system_incident() {
    let lost = system_incident(ReasonCode::RegionLost, "us-east");
    for mut incident in [incident(Scope::Global), lost] {
        step(&mut incident, TransitionKind::Opened);
        let opening = testkit::outgoing(Body::of_transition(&incident, "").unwrap());
        for service in SERVICES {
            assert!(
                !(service.requests)(&settings(), &opening).is_empty(),
                "{service:?}"
            );
        }
    }
}

#[test]
fn routing_skips_exactly_what_a_service_does_not_send() {
    let mut cases = Vec::new();
    for severity in Severity::ALL {
        let mut incident = Incident {
            severity,
            ..incident(Scope::Global)
        };
        step(&mut incident, TransitionKind::Opened);
        cases.push((Body::of_transition(&incident, "").unwrap(), severity, None));
    }
    for (event, word) in [
        ("monitor.degraded", event::DEGRADED),
        ("monitor.certificate_expiring", event::CERTIFICATE_EXPIRING),
    ] {
        let body = samples::all()
            .into_iter()
            .find(|it| it.event == event)
            .unwrap();
        cases.push((body, Severity::Warning, Some(word)));
    }
    let (mut routing, outage) = (routing(&[], Vec::new()), incident(Scope::Global));
    for service in SERVICES {
        routing
            .channels
            .insert(channel_id(1), service_channel(1, service));
        for (body, severity, warning) in cases.iter().cloned() {
            let input = MatchInput {
                severity,
                warning,
                ..MatchInput::of(&outage)
            };
            let is_dropped = (service.requests)(&settings(), &testkit::outgoing(body)).is_empty();
            assert_eq!(
                routing.skips(channel_id(1), &input),
                is_dropped,
                "{service:?} {input:?}"
            );
        }
    }
}

#[test]
fn the_url_of_a_hosted_service_can_be_its_endpoint() {
    let test = testkit::outgoing(Body::of_test(START));
    for name in ["pushover", "twilio", "twilio_call", "jira"] {
        let service = Service::named(name).unwrap();
        let endpoint_for = |url: &str| {
            let settings = testkit::settings(&[(URL, url), ("account", "AC1")]);
            (service.requests)(&settings, &test).remove(0).url
        };
        let endpoint = endpoint_for("https://example.org/proxy");
        assert_eq!(endpoint_for(&endpoint), endpoint);
        assert_eq!(endpoint_for(&format!("{endpoint}/")), endpoint);
    }
}

#[test]
fn a_sign_in_page_in_front_of_an_api_is_not_a_delivery() {
    for service in SERVICES {
        let page = failure(service, 200, "\r\n<!doctype html><title>Sign in</title>");
        assert!(page.text.contains("is a web page"), "{service:?}");
    }
}

#[test]
fn a_success_status_with_an_error_in_the_body_is_a_rejection() {
    for (name, body, error) in [
        (
            "pushover",
            r#"{"info":"$","status":1}"#,
            "no active devices to send to",
        ),
        ("pushover", r#"{"errors":["$"],"status":0}"#, "invalid"),
        (
            "twilio",
            r#"{"status":"failed","error_message":"$"}"#,
            "Queue overflow",
        ),
        ("slack", r#"{"ok":false,"error":"$"}"#, "not_authed"),
        ("slack", r#"{"success":false,"error":"$"}"#, "no room"),
        ("telegram", r#"{"ok":false,"description":"$"}"#, "no chat"),
        (
            "teams",
            "Microsoft Teams $",
            "endpoint returned HTTP error 429",
        ),
    ] {
        let failure = failure(
            Service::named(name).unwrap(),
            200,
            &body.replace('$', error),
        );
        assert_eq!(failure.kind, FailureKind::Rejected, "{name}");
        assert!(failure.text.ends_with(error), "{}", failure.text);
    }
}

#[test]
fn an_unpaid_suspended_or_exhausted_account_is_retried() {
    for service in SERVICES {
        for status in [400, 402, 403, 429] {
            let kind = failure(service, status, "{}").kind;
            let is_retried = matches!(kind, FailureKind::Transient | FailureKind::Rejected);
            assert!(is_retried, "{service:?} {status}");
        }
    }
}

#[test]
fn a_shared_flag_has_the_same_help_and_syntax_in_every_service() {
    let mut flags = BTreeMap::new();
    for setting in SERVICES.iter().flat_map(|service| service.settings) {
        let declared = (setting.flag, setting.flag_help, setting.is_secret);
        let first = flags.entry(setting.flag.split(' ').next());
        assert_eq!(*first.or_insert(declared), declared);
    }
}

proptest! {
    #[test]
    fn any_message_is_within_the_limits_and_has_no_mentions(message in hostile()) {
        let sent = |service| requests(service, &message, Body::of_test(START)).remove(0);
        prop_assert!(chat::size(&text(&sent("telegram"), "/text")) <= 4096);
        prop_assert!(chat::size(&text(&sent("pagerduty"), "/payload/summary")) <= 1024);
        prop_assert!(chat::size(&sent("teams").body) * 2 <= 28_000);
        prop_assert!(sent("matrix").body.len() <= 60_000);
        prop_assert!(sent("home_assistant").body.len() <= 4096);
        let google_chat = sent("google_chat").body;
        let broken_tag = String::from_iter(['<', chat::BREAK]);
        prop_assert!(google_chat.len() < 32_000 && !google_chat.contains(&broken_tag));
        let ntfy = sent("ntfy");
        prop_assert!(text(&ntfy, "/message").len() <= 4096 && ntfy.body.len() <= 8192);
        prop_assert!(!text(&ntfy, "/message").contains(" @everyone"));
    }
}

#[test]
fn a_pager_receives_no_comments_or_reminders() {
    use TransitionKind::{Acknowledged, Commented, Narrowed, Opened, Resolved, Widened};
    let mut incident = incident(Scope::Regional);
    let mut actions = Vec::new();
    for kind in [Opened, Commented, Widened, Acknowledged, Narrowed, Resolved] {
        step(&mut incident, kind);
        let mut body = Body::of_transition(&incident, "https://example.org").unwrap();
        let message = Message::render(&body, &BTreeMap::new(), None);
        let sent = requests("pagerduty", &message, body.clone());
        actions.extend(sent.iter().map(|request| text(request, "/event_action")));
        body.event = "incident.reminder".to_owned();
        assert_eq!(requests("pagerduty", &message, body), []);
    }
    assert_eq!(
        actions,
        ["trigger", "resolve", "trigger", "acknowledge", "resolve"]
    );
}

/// PagerDuty's documented deduplication: a trigger pages only if no unresolved alert has its key.
/// Acknowledging an alert does not release the key.
#[derive(Default)]
struct FakePagerDuty {
    unresolved: BTreeSet<String>,
    /// The severity of each page.
    pages: Vec<String>,
}

impl FakePagerDuty {
    fn receive(&mut self, request: &Request) {
        let key = text(request, "/dedup_key");
        let action = text(request, "/event_action");
        if action == "resolve" {
            self.unresolved.remove(&key);
        } else if action == "trigger" && self.unresolved.insert(key) {
            self.pages.push(text(request, "/payload/severity"));
        }
    }
}

#[test]
fn pagerduty_pages_again_when_an_acknowledged_regional_incident_becomes_global() {
    use TransitionKind::{Acknowledged, Opened, Resolved, Widened};
    let (mut incident, mut fake) = (incident(Scope::Regional), FakePagerDuty::default());
    for kind in [Opened, Acknowledged, Widened, Resolved] {
        step(&mut incident, kind);
        let body = Body::of_transition(&incident, "https://example.org").unwrap();
        let opens_alert = pagerduty::PAGERDUTY.opens_alert.unwrap()(&body);
        assert_eq!(opens_alert, matches!(kind, Opened | Widened), "{kind:?}");
        let message = Message::render(&body, &BTreeMap::new(), None);
        for request in requests("pagerduty", &message, body) {
            fake.receive(&request);
        }
    }
    assert_eq!(fake.pages, ["warning", "critical"]);
    assert!(fake.unresolved.is_empty());
}

#[test]
fn a_late_opening_of_an_acknowledged_incident_opens_the_alert_and_acknowledges_it() {
    use TransitionKind::{Acknowledged, Opened, Widened};
    for kinds in [
        &[Opened, Acknowledged][..],
        &[Opened, Widened, Acknowledged],
    ] {
        let mut incident = incident(Scope::Regional);
        for kind in kinds {
            step(&mut incident, *kind);
        }
        incident.status = crate::incident::IncidentStatus::Acknowledged;
        incident.acknowledged_by = Some("carol".to_owned());
        for event in ["incident.opened", "system.opened"] {
            let body = Body::of_current_state(event, &incident, "", START).unwrap();
            assert!(pager::opens_alert(&body));
            let message = Message::render(&body, &BTreeMap::new(), None);
            let sent = requests("pagerduty", &message, body.clone());
            let actions: Vec<_> = sent.iter().map(|it| text(it, "/event_action")).collect();
            assert_eq!(actions, ["trigger", "acknowledge"]);
            let sent = requests("jira", &message, body);
            assert!(sent[1].url.contains("/acknowledge"), "{}", sent[1].url);
            assert_eq!(text(&sent[1], "/user"), "carol");
        }
    }
}

#[test]
fn pagerduty_gets_only_a_trigger_if_widening_is_its_first_notification() {
    let mut incident = incident(Scope::Regional);
    step(&mut incident, TransitionKind::Opened);
    step(&mut incident, TransitionKind::Widened);
    let body = Body::of_incident("incident.opened", &incident, "https://example.org").unwrap();
    let message = Message::render(&body, &BTreeMap::new(), None);
    let sent = requests("pagerduty", &message, body);
    assert_eq!(sent.len(), 1);
    assert_eq!(text(&sent[0], "/event_action"), "trigger");
}

fn telegram_settings(token: &str, topic: &str) -> Result<Settings, Problems> {
    let mut settings = Settings::default();
    settings.set("token", token);
    settings.set("topic", topic);
    telegram::TELEGRAM.checked(settings)
}

#[test]
fn a_telegram_topic_is_sent_as_a_numeric_message_thread_id() {
    let outgoing = Outgoing {
        message: Message::render(&Body::of_test(START), &BTreeMap::new(), None),
        body: None,
        key: String::new(),
    };
    for (topic, expected) in [("42", Some(Value::from(42))), ("", None)] {
        let settings = telegram_settings("1:secret:-100", topic).unwrap();
        let sent = (telegram::TELEGRAM.requests)(&settings, &outgoing);
        let body: Value = serde_json::from_str(&sent[0].body).unwrap();
        assert_eq!(body["chat_id"], "-100");
        assert_eq!(body.get("message_thread_id"), expected.as_ref());
    }
}

#[test]
fn an_invalid_or_misplaced_telegram_topic_is_rejected_with_the_fix() {
    for (token, topic, field, remedy) in [
        ("1:secret:-100/42", "", "telegram.chat", "--topic"),
        ("1:secret:-100:42", "", "telegram.chat", "--topic"),
        ("1:secret:@name/42", "", "telegram.chat", "--topic"),
        ("1:secret:-100", "alerts", "telegram.topic", "link"),
        ("1:secret:-100", "0", "telegram.topic", "link"),
        ("1:secret:-100", "-42", "telegram.topic", "link"),
    ] {
        let problems = telegram_settings(token, topic).err().unwrap();
        let [problem] = problems.as_slice() else {
            panic!("{problems:?}");
        };
        assert_eq!(problem.field, field);
        assert!(problem.remedy.contains(remedy), "{problem:?}");
    }
}

#[test]
fn ntfy_posts_to_the_server_root_with_the_credentials() {
    let body = Body::of_test(START);
    let message = Message::render(&body, &BTreeMap::new(), None);
    assert_eq!(
        requests("ntfy", &message, body)[0].url,
        "https://ann:hunter2@example.org/below/?auth=x"
    );
}

#[test]
fn the_pause_after_a_429_depends_on_the_service() {
    let pause = |service, body| {
        failure(service, 429, body)
            .retry_after
            .map(|it| it.as_secs())
    };
    assert_eq!(pause(&pagerduty::PAGERDUTY, ""), Some(30));
    assert_eq!(
        pause(&telegram::TELEGRAM, r#"{"parameters":{"retry_after":17}}"#),
        Some(17)
    );
    assert_eq!(pause(&ntfy::NTFY, r#"{"code":42908}"#), None);
}

#[test]
fn errors_are_classified_by_status_even_if_truncated_and_quote_no_secret() {
    let quoting = r#"{"message":"bad hunter2","description":"bad hunter2"}"#;
    for service in SERVICES {
        let rejected = failure(service, 400, quoting);
        let expected = match service.name {
            "signal" => FailureKind::Transient,
            _ => FailureKind::Rejected,
        };
        assert_eq!(rejected.kind, expected);
        assert!(rejected.text.contains("bad …") && !rejected.text.contains("hunter2"));
        assert_eq!(
            failure(service, 404, &quoting[..9]).kind,
            FailureKind::Transient
        );
    }
}

#[test]
fn invalid_settings_are_rejected() {
    for (service, name, value, expected) in [
        ("teams", URL, "https://acme.webhook.office.com/x", "retired"),
        (
            "pagerduty",
            "key",
            "u+rest-api-key",
            "must be 32 characters long, not 14",
        ),
        ("pagerduty", "key", "", "is required"),
        (
            "pagerduty",
            "key",
            &"x".repeat(1025),
            "is too long (1025 bytes)",
        ),
        ("ntfy", "topic", "x", "unknown setting"),
    ] {
        let mut settings = Settings::default();
        settings.set(name, value);
        let rejected = Service::named(service)
            .unwrap()
            .checked(settings)
            .err()
            .unwrap();
        let first = &rejected.as_slice()[0];
        assert_eq!(first.field, format!("{service}.{name}"));
        assert!(first.message.contains(expected), "{first:?}");
    }
}

fn labeled(labels: impl IntoIterator<Item = (String, String)>) -> (Message, Body) {
    let mut incident = incident(Scope::Global);
    step(&mut incident, TransitionKind::Opened);
    let mut body = Body::of_transition(&incident, "https://example.org").unwrap();
    body.data.monitor.as_mut().unwrap().labels = labels.into_iter().collect();
    (Message::render(&body, &BTreeMap::new(), None), body)
}

#[test]
fn every_service_shows_the_labels_without_mentions() {
    let labels = [("env", "prod"), ("owner", "@everyone")];
    let (message, body) = labeled(labels.map(|(key, value)| (key.into(), value.into())));
    for service in unabridged() {
        let sent = requests(service.name, &message, body.clone())
            .remove(0)
            .body;
        assert!(sent.contains("env=prod, owner=@\u{200b}everyone"), "{sent}");
    }
    let (message, body) = labeled([]);
    for service in unabridged() {
        let sent = requests(service.name, &message, body.clone())
            .remove(0)
            .body;
        assert!(!sent.contains("Labels"), "{sent}");
    }
}

#[test]
fn labels_that_do_not_fit_are_counted() {
    let long = (0..31).map(|n| (format!("key{n:02}"), "界".repeat(200)));
    let (message, body) = labeled(long.chain([("zone".into(), "a".into())]));
    for service in unabridged() {
        let sent = requests(service.name, &message, body.clone())
            .remove(0)
            .body;
        let expected = match service.name {
            "pagerduty" => "界, zone=a\"",
            _ => "界, zone=a and 27 more",
        };
        assert!(sent.contains(expected) && !sent.contains('…'), "{sent}");
    }
}

#[test]
fn long_details_and_labels_displace_neither_the_reason_nor_the_links() {
    let labels = (0..32).map(|n| (format!("key{n}"), "v".repeat(200)));
    let (mut message, body) = labeled(labels);
    let reason = format!("exit code 2: {} no space left", "журнал ".repeat(40));
    let fact = |label, value| Fact { label, value };
    message.facts = vec![
        fact("By", "界".repeat(2000)),
        fact("Note", "界".repeat(2000)),
        fact("Reason", reason.clone()),
        fact("Failing", "界".repeat(2000)),
        fact("Started", "at noon".to_owned()),
    ];
    message.ack_link = Some("https://example.org/ack/token".to_owned());
    for service in unabridged() {
        let request = requests(service.name, &message, body.clone()).remove(0);
        // Slack-compatible services read only `text`.
        let sent = match service.name {
            "slack" => text(&request, "/text"),
            _ => request.body,
        };
        for part in [
            reason.as_str(),
            "at noon",
            "Labels",
            "https://example.org/incidents/",
        ] {
            assert!(sent.contains(part), "{service:?} lacks {part}: {sent}");
        }
        assert_eq!(sent.contains("/ack/token"), service.opens_alert.is_none());
    }
}

fn annotated(description: &str, runbook_url: &str) -> (Message, Body) {
    let (_, mut body) = labeled([("team".into(), "web".into())]);
    let monitor = body.data.monitor.as_mut().unwrap();
    monitor.description = Some(description.to_owned());
    monitor.runbook_url = Some(runbook_url.to_owned());
    (Message::render(&body, &BTreeMap::new(), None), body)
}

#[test]
fn every_service_shows_the_description_without_mentions_and_links_to_the_runbook() {
    let (message, body) = annotated("Checkout\nAsk @everyone", "HTTPS://wiki.example.org/ä|b");
    for service in unabridged() {
        let sent = requests(service.name, &message, body.clone()).remove(0);
        for part in [
            "Checkout\\nAsk @\u{200b}everyone",
            "Runbook",
            "https://wiki.example.org/%C3%A4%7Cb",
        ] {
            assert!(sent.body.contains(part), "{part}: {}", sent.body);
        }
    }
    let digest = Message::digest(&Default::default(), &[body], None, None).to_text();
    assert!(!digest.contains("Checkout") && !digest.contains("wiki"));
}

#[test]
fn the_longest_annotations_displace_neither_the_facts_nor_the_links() {
    let url = format!("https://wiki.example.org/{}", "a".repeat(1975));
    let (mut message, body) = annotated(&"界&".repeat(500), &url);
    message.ack_link = Some("https://example.org/ack/token".to_owned());
    let reason = message.facts.iter().find(|fact| fact.label == "Reason");
    let reason = reason.unwrap().value.as_str();
    for service in unabridged() {
        let request = requests(service.name, &message, body.clone()).remove(0);
        let sent = match service.name {
            "slack" => text(&request, "/text"),
            _ => request.body,
        };
        for part in [
            reason,
            url.as_str(),
            "界",
            "Labels",
            "example.org/incidents/",
        ] {
            assert!(sent.contains(part), "{service:?} lacks {part}: {sent}");
        }
    }
}

#[test]
fn every_service_that_accepts_reports_shows_the_figures_and_no_link() {
    let monitors = [("legacy", 0, 0), ("mail", 30, 0), ("shop", 30, 15_300)];
    let body = crate::report::sample(Some(99.9), &monitors).into_body(START);
    let body = Body::from_json(&body.to_json()).unwrap();
    let message = Message::render(&body, &BTreeMap::new(), None);
    assert!(!message.is_critical_alert());
    for service in SERVICES {
        if !crate::report::accepts_reports(service) {
            continue;
        }
        let sent = requests(service.name, &message, body.clone());
        assert_eq!(sent.len(), 1, "{service:?}");
        let text = &sent[0].body;
        for part in ["REPORT", "shop", "15m", "mail", "legacy"] {
            assert!(text.contains(part), "{service:?} lacks {part}: {text}");
        }
        assert!(!text.contains("View report"), "{service:?}: {text}");
    }
}

#[test]
fn a_shift_notification_is_one_ordinary_message_and_opens_no_alert() {
    let body = crate::notify::template::samples::shift();
    let message = Message::render(&body, &BTreeMap::new(), None);
    assert!(!message.is_critical_alert() && message.severity.is_none());
    for service in SERVICES {
        let sent = requests(service.name, &message, body.clone());
        if let Some(opens_alert) = service.opens_alert {
            assert!(sent.is_empty() && !opens_alert(&body), "{service:?}");
            continue;
        }
        if service.name == "twilio_call" {
            assert_eq!(sent, []);
            continue;
        }
        assert_eq!(sent.len(), 1, "{service:?}");
        let text = sent[0].body.replace('+', " ");
        assert!(text.contains("On call for primary until"), "{text}");
    }
}
