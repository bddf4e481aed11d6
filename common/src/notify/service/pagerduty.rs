//! PagerDuty's Events API v2: one alert for each incident, triggered, acknowledged and resolved.

use serde_json::{Map, Value, json};
use vigilmon_model::monitor::Severity;

use super::pager::{self, Action};
use super::{
    Body, Category, DeliveryOutcome, Message, Outgoing, Problems, Reply, Request, Service, Setting,
    Settings,
};
use crate::notify::chat;
use crate::notify::message::{LABELS, RUNBOOK};

pub static PAGERDUTY: Service = Service {
    name: "pagerduty",
    title: "PagerDuty",
    category: Category::Paging,
    what: "a PagerDuty channel",
    about: "A PagerDuty service",
    settings: &[
        Setting::secret(
            KEY,
            "--pagerduty <KEY>",
            "Events API v2 integration key",
            "PagerDuty Events API v2 integration key; accepts @FILE or env:NAME",
        )
        .labeled("Integration key"),
        Setting::URL_OVERRIDE,
    ],
    address: "https://events.pagerduty.com/v2/enqueue",
    check,
    requests,
    classify_response: outcome,
    opens_alert: Some(pager::opens_alert),
    caveat: Some("the event is only queued; confirm in PagerDuty that the service received it"),
    ..Service::DEFAULT
};

const KEY: &str = "key";
const KEY_LEN: usize = 32;
/// PagerDuty's limit for the summary.
const TEXT_MAX: usize = 1024;

fn check(settings: &mut Settings, problems: &mut Problems) {
    let length = settings.get(KEY).chars().count();
    // Compatible services at other addresses have their own key formats.
    if length != KEY_LEN
        && settings
            .url_or(PAGERDUTY.address)
            .contains(".pagerduty.com/")
    {
        problems.add(
            "pagerduty.key",
            format!("must be {KEY_LEN} characters long, not {length}"),
            "copy the integration key from the PagerDuty service (Integrations > Events API v2)",
        );
    }
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let Some(body) = &outgoing.body else {
        return Vec::new();
    };
    let request = |action: &Action| {
        let mut event = json!({
            "routing_key": settings.get(KEY),
            "event_action": match action {
                Action::Open => "trigger",
                Action::Acknowledge => "acknowledge",
                Action::Close => "resolve",
            },
            "dedup_key": pager::alert_id(outgoing),
        });
        if *action == Action::Open {
            event["payload"] = payload(&outgoing.message, body);
            event["client"] = json!("Vigilmon");
            if let Some(link) = &outgoing.message.link {
                event["client_url"] = json!(link);
            }
            let runbook = outgoing.message.runbook_url.as_deref();
            if let Some(link) = runbook.and_then(|url| chat::link_within(url, usize::MAX)) {
                event["links"] = json!([{ "href": link, "text": RUNBOOK }]);
            }
        }
        Request {
            url: settings.url_or(PAGERDUTY.address).to_owned(),
            body: event.to_string(),
        }
    };
    pager::actions(body).iter().map(request).collect()
}

fn payload(message: &Message, body: &Body) -> Value {
    let fit = |text| json!(chat::fit(text, TEXT_MAX, |_, _| None));
    // An event may have 512 KB, which is enough for all labels.
    let labels = chat::fit(&message.labels.join(", "), usize::MAX, |_, _| None);
    let labels = (!labels.is_empty()).then(|| (LABELS.to_owned(), json!(labels)));
    let description = message.description.as_ref().map(|text| {
        let text = chat::fit_lines(text, usize::MAX, |line, max| {
            chat::fit(line, max, |_, _| None)
        });
        (message.description_label().to_owned(), json!(text))
    });
    let facts = message
        .facts
        .iter()
        .map(|fact| (fact.label.to_owned(), fit(&fact.value)))
        .chain(description)
        .chain(labels);
    json!({
        "summary": fit(&message.title),
        "source": body.data.monitor.as_ref().map_or("Vigilmon", |it| &it.name),
        "severity": message.severity.unwrap_or(Severity::Info).as_str(),
        "timestamp": body.timestamp,
        "custom_details": facts.collect::<Map<_, _>>(),
    })
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let outcome = reply.api_outcome(reply.json()["errors"][0].as_str(), settings);
    pager::with_rate_limit_pause(outcome, reply)
}
