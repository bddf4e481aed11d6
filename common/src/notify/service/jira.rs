//! Jira Service Management and Opsgenie: one alert for each incident, with its ID as the alias.

use serde_json::{Value, json};
use url::Url;
use vigilmon_model::monitor::Severity;

use super::pager::{self, Action};
use super::{
    Body, Category, DeliveryOutcome, Message, Outgoing, Reply, Request, Service, Setting, Settings,
    endpoint, split_endpoint,
};
use crate::notify::channel::ChannelKind;
use crate::notify::chat;

pub static JIRA: Service = Service {
    name: "jira",
    title: "Jira Service Management",
    category: Category::Paging,
    what: "a Jira channel",
    about: "An API integration of Jira Service Management or Opsgenie",
    settings: &[
        Setting::secret(
            KEY,
            "--jira <KEY>",
            "Key of the API integration",
            "Jira Service Management API integration key; accepts @FILE or env:NAME",
        )
        .labeled("API key"),
        Setting::URL_OVERRIDE,
    ],
    address: "https://api.atlassian.com/jsm/ops/integration",
    headers: |settings| vec![("Authorization", format!("GenieKey {}", settings.get(KEY)))],
    requests,
    classify_response: outcome,
    opens_alert: Some(pager::opens_alert),
    caveat: Some("the request is only queued; confirm in Jira that it was processed"),
    ..Service::DEFAULT
};

const KEY: &str = "key";
const SOURCE: &str = "Vigilmon";
const MESSAGE_MAX: usize = 130;
const DESCRIPTION_MAX: usize = 15_000;
const ENTITY_MAX: usize = 512;
const USER_MAX: usize = 100;

/// The last day of Opsgenie's REST API, according to Atlassian.
pub const OPSGENIE_END: &str = "2027-04-05";

/// Whether a channel sends to Opsgenie's API.
#[must_use]
pub fn uses_opsgenie(kind: &ChannelKind) -> bool {
    let ChannelKind::Post { service, shown, .. } = kind else {
        return false;
    };
    let url = Url::parse(shown).ok().filter(|_| service.name == JIRA.name);
    let host = url.as_ref().and_then(Url::host_str).unwrap_or_default();
    ["api.opsgenie.com", "api.eu.opsgenie.com"].contains(&host.trim_end_matches('.'))
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let Some(event) = &outgoing.body else {
        return Vec::new();
    };
    let (base, _) = split_endpoint(settings.url_or(JIRA.address), |path| {
        path == ["v2", "alerts"]
    });
    let alias = pager::alert_id(outgoing);
    let update = |verb| {
        let mut body = json!({ "source": SOURCE });
        let transition = event.data.transition.as_ref();
        let author = transition.and_then(|it| it.by.as_deref());
        if let Some(user) = event.data.acknowledged_by.as_deref().or(author) {
            body["user"] = json!(chat::fit_plain(user, USER_MAX));
        }
        let query = [("identifierType", "alias")];
        Request {
            url: endpoint(&base, &["v2", "alerts", alias, verb], &query),
            body: body.to_string(),
        }
    };
    let request = |action: &Action| match action {
        Action::Open => Request {
            url: endpoint(&base, &["v2", "alerts"], &[]),
            body: alert(alias, &outgoing.message, event).to_string(),
        },
        Action::Acknowledge => update("acknowledge"),
        Action::Close => update("close"),
    };
    pager::actions(event).iter().map(request).collect()
}

fn alert(alias: &str, message: &Message, event: &Body) -> Value {
    // Jira copies the description to issues, where the secret link would reach more readers.
    let message = Message {
        ack_link: None,
        ..message.clone()
    };
    let entity = event.data.monitor.as_ref().map_or(SOURCE, |it| &it.name);
    json!({
        "message": chat::fit_plain(&message.title, MESSAGE_MAX),
        "alias": alias,
        "description": chat::plain_body(&message, DESCRIPTION_MAX),
        "priority": match message.severity {
            Some(Severity::Critical) => "P1",
            Some(Severity::Warning) => "P3",
            Some(Severity::Info) | None => "P5",
        },
        "entity": chat::fit_plain(entity, ENTITY_MAX),
        "source": SOURCE,
    })
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    // The message of a validation error only refers to `errors`.
    let fields = error["errors"].as_object();
    let detail = fields.and_then(|fields| fields.values().next()?.as_str());
    let outcome = reply.api_outcome(detail.or(error["message"].as_str()), settings);
    match reply.status {
        401 => outcome.with_hint("set --jira to the key of an API integration that is turned on"),
        _ => pager::with_rate_limit_pause(outcome, reply),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::testkit::{failure, json, outgoing, problems, settings, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Acknowledged, Commented, Opened, Resolved, Widened};
    use crate::notify::testkit::{START, hostile};

    /// The priority of each new alert, and the verb of each update.
    fn sent(outgoing: &Outgoing) -> Vec<String> {
        let alias = pager::alert_id(outgoing);
        let summary = |request: &Request| {
            let path = request.url.strip_prefix(JIRA.address).unwrap();
            if path == "/v2/alerts" {
                assert_eq!(json(request)["alias"], alias);
                return json(request)["priority"].as_str().unwrap().to_owned();
            }
            let verb = path.strip_prefix(&format!("/v2/alerts/{alias}/")).unwrap();
            verb.strip_suffix("?identifierType=alias")
                .unwrap()
                .to_owned()
        };
        requests(&settings(&[]), outgoing)
            .iter()
            .map(summary)
            .collect()
    }

    #[test]
    fn an_acknowledged_regional_alert_is_replaced_with_p1_when_it_becomes_global() {
        let kinds = [Opened, Commented, Acknowledged, Widened, Resolved];
        let all = transitions(Scope::Regional, &kinds);
        let all: Vec<String> = all.iter().flat_map(sent).collect();
        assert_eq!(all, ["P3", "acknowledge", "close", "P1", "close"]);
    }

    #[test]
    fn a_test_closes_its_alert() {
        assert_eq!(sent(&outgoing(Body::of_test(START))), ["P5", "close"]);
    }

    #[test]
    fn a_validation_error_is_quoted_and_a_429_pauses_the_channel() {
        let body = r#"{"message":"See the errors.","errors":{"message":"Message is empty."}}"#;
        let invalid = failure(&JIRA, &settings(&[]), 422, body);
        assert_eq!(invalid.text, "HTTP 422: Message is empty.");
        assert_eq!(invalid.retry_after, None);
        assert!(
            failure(&JIRA, &settings(&[]), 429, "")
                .retry_after
                .is_some()
        );
    }

    #[test]
    fn a_key_that_cannot_be_sent_in_a_header_is_rejected() {
        for key in ["GenieKey abc", "abc\r\nX-Other: 1", "abcä"] {
            let found = problems(&JIRA, &[(KEY, key)]);
            assert!(found[0].starts_with("jira.key: contains"), "{found:?}");
        }
    }

    proptest! {
        #[test]
        fn any_message_is_within_the_limits(message in hostile()) {
            let alert = alert("a", &message, &Body::of_test(START));
            prop_assert!(chat::size(alert["message"].as_str().unwrap()) <= 130);
            prop_assert!(chat::size(alert["description"].as_str().unwrap()) <= 15_000);
        }
    }
}
