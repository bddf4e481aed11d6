//! Converts a request's JSON to alerts. No value may lose an alert, so invalid ones are shortened,
//! replaced or dropped.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_model::annotations::{Annotations, DESCRIPTION_MAX, check_link};
use vigilmon_model::id::{IncidentId, MonitorId, ProjectId};
use vigilmon_model::identity::incoming_alert_id;
use vigilmon_model::monitor::Severity;
use vigilmon_model::monitor::draft::LABELS_MAX;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::problem::Problems;
use vigilmon_model::text::truncate_chars;
use vigilmon_model::time::Time;

use crate::incident::MonitorDetails;

/// The smallest useful request.
pub const EXAMPLE: &str = r#"{"alerts": [{"labels": {"alertname": "Example"}}]}"#;
/// The label by which routes and silences select all incoming alerts.
pub const LABEL: (&str, &str) = ("incoming", "true");
/// The label with the name of an alert's rule.
pub const RULE_LABEL: &str = "alertname";

/// The label with the ID of an alert that has more labels than a silence can list.
pub(super) const ID_LABEL: &str = "incoming_id";

pub(super) const NAME_MAX: usize = 100;
/// The labels that identify what failed, in order of preference. `pod` is late, because it is often the
/// exporter's.
const RESOURCE_LABELS: [&str; 13] = [
    "rulename",
    "persistentvolumeclaim",
    "deployment",
    "statefulset",
    "daemonset",
    "job_name",
    "mountpoint",
    "queue",
    "topic",
    "backend",
    "pod",
    "device",
    "name",
];
/// The limits on the labels other than Vigilmon's own and `alertname`: their number, and their characters. Escalations
/// match the stored labels, and a request can have megabytes of them.
const OTHER_LABELS_MAX: usize = 512;
const OTHER_LABELS_SIZE_MAX: usize = 62 * (LABEL_KEY_MAX + LABEL_VALUE_MAX);
const LABEL_KEY_MAX: usize = 63;
const LABEL_VALUE_MAX: usize = 200;
/// The annotations that can be the reason, in order of preference. Grafana sets `Error` if a query fails.
const REASON_ANNOTATIONS: [&str; 4] = ["Error", "summary", "description", "message"];
/// The annotation in which Grafana explains a state that it did not measure, such as `NoData` or `Paused`.
const STATE_REASON: &str = "grafana_state_reason";
const STATE_REASON_MAX: usize = 100;
/// The fields that link to an alert in its sender, in order of preference. Only Grafana sets the first two.
const SOURCE_FIELDS: [&str; 3] = ["panelURL", "dashboardURL", "generatorURL"];
/// A time that is further ahead is treated as missing.
const FUTURE_MAX: Duration = Duration::from_hours(1);

pub struct Request {
    pub alerts: Vec<Alert>,
    /// Whether the sender omitted alerts.
    pub is_truncated: bool,
}

#[derive(Clone, Debug)]
pub struct Alert {
    /// Its `id` identifies the alert.
    pub details: MonitorDetails,
    pub severity: Severity,
    pub is_firing: bool,
    /// The value of its `incident` label, which an alert that Vigilmon itself sent has.
    pub origin: Option<IncidentId>,
    pub(super) reason: Reason,
    /// See [`STATE_REASON`].
    pub(super) state_reason: Option<String>,
    pub(super) starts_at: Option<Time>,
    pub(super) ends_at: Option<Time>,
}

type Labels<'a> = BTreeMap<&'a str, Cow<'a, str>>;

impl Request {
    /// `None` unless `body` is an object with an `alerts` array of objects.
    #[must_use]
    pub fn parse(body: &Value, project: ProjectId, now: Time) -> Option<Self> {
        let alerts = body["alerts"].as_array()?.iter();
        let alerts = alerts.map(|it| it.is_object().then(|| Alert::parse(it, project, now)));
        Some(Self {
            alerts: alerts.collect::<Option<_>>()?,
            is_truncated: body["truncatedAlerts"].as_f64().is_some_and(|it| it > 0.0),
        })
    }
}

impl Alert {
    /// The alert that a sender's `labels` would open.
    pub(crate) fn with_labels(labels: &BTreeMap<String, String>) -> Self {
        Self::parse(
            &json!({ "labels": labels }),
            ProjectId::DEFAULT,
            Time::EPOCH,
        )
    }

    fn parse(alert: &Value, project: ProjectId, now: Time) -> Self {
        let labels = texts(&alert["labels"]);
        let annotations = texts(&alert["annotations"]);
        let state_reason = annotations
            .get(STATE_REASON)
            .map(|it| line(it, STATE_REASON_MAX))
            .filter(|it| !it.is_empty());
        let summary = summary(alert);
        let reason = match &state_reason {
            Some(state) => format!("{state}: {summary}"),
            None => summary.clone(),
        };
        let reason = Reason::new(ReasonCode::AlertFiring, reason);
        let shown = Some(summary.as_str()).filter(|it| reason.text.ends_with(*it));
        let label = |key| labels.get(key).map_or("", |it| it.trim());
        let time = |key| {
            let time = Time::parse_rfc3339(alert[key].as_str()?.trim()).ok()?;
            // Senders write the year 1 for a time that is not set.
            (time > Time::EPOCH && time <= now + FUTURE_MAX).then_some(time)
        };
        let source = SOURCE_FIELDS.into_iter().find_map(|key| link(&alert[key]));
        let fingerprint = text(&alert["fingerprint"]).unwrap_or_default();
        let pairs = labels.iter().map(|(key, value)| (*key, value.as_ref()));
        let status = alert["status"].as_str().unwrap_or_default();
        let id = incoming_alert_id(project, &fingerprint, pairs);
        Self {
            details: MonitorDetails {
                id,
                name: name(&labels),
                kind: MonitorDetails::INCOMING.to_owned(),
                target: String::new(),
                invert: false,
                labels: kept_labels(&labels, id),
                annotations: Annotations::with_source(
                    description(&annotations, shown, source.as_deref()),
                    link(&alert["annotations"]["runbook_url"]),
                    source,
                ),
                project,
            },
            severity: match label("severity").to_ascii_lowercase().as_str() {
                "warning" | "warn" => Severity::Warning,
                "info" | "none" => Severity::Info,
                _ => Severity::Critical,
            },
            is_firing: !status.trim().eq_ignore_ascii_case("resolved"),
            origin: label("incident").parse().ok(),
            reason,
            state_reason,
            starts_at: time("startsAt"),
            ends_at: time("endsAt"),
        }
    }
}

/// `DiskFull (/var, db1:9100, shop, prod)`: the rule, what failed, its host, its namespace and its cluster.
///
/// It uses only known labels, so that it is constant while the alert fires, and a call reads no unexpected
/// value aloud.
fn name(labels: &Labels<'_>) -> String {
    let label = |key: &str| Some(line(labels.get(key)?, NAME_MAX)).filter(|it| !it.is_empty());
    let rule = label(RULE_LABEL).unwrap_or_else(|| "Alert".to_owned());
    // This exporter reports on the whole cluster, so its own address identifies nothing.
    let instance =
        label("instance").filter(|_| label("job").as_deref() != Some("kube-state-metrics"));
    let candidates = [
        RESOURCE_LABELS.into_iter().find_map(label),
        label("node").or_else(|| label("host")).or(instance),
        label("namespace"),
        label("cluster"),
    ];
    let mut parts = Vec::new();
    for part in candidates.into_iter().flatten() {
        if !parts.contains(&part) {
            parts.push(part);
        }
    }
    match parts.is_empty() {
        true => rule,
        false => line(&format!("{rule} ({})", parts.join(", ")), NAME_MAX),
    }
}

/// Drops the longest keys first. Generated keys are long, and those that people route by are short.
fn kept_labels(labels: &Labels<'_>, id: MonitorId) -> BTreeMap<String, String> {
    let mut own = BTreeMap::from([(LABEL.0.to_owned(), LABEL.1.to_owned())]);
    if labels.len() + usize::from(!labels.contains_key(LABEL.0)) > LABELS_MAX {
        own.insert(ID_LABEL.to_owned(), id.to_string());
    }
    let shortened = |key: &str| {
        (
            line(key, LABEL_KEY_MAX),
            line(&labels[key], LABEL_VALUE_MAX),
        )
    };
    let mut others = Vec::from_iter(labels.keys().copied());
    others.retain(|key| *key != RULE_LABEL && !own.contains_key(*key));
    others.sort_by_key(|key| key.len());
    let mut size = 0;
    let others = others.into_iter().take(OTHER_LABELS_MAX).map(shortened);
    let others = others.take_while(|(key, value)| {
        size += key.chars().count() + value.chars().count();
        size <= OTHER_LABELS_SIZE_MAX
    });
    let rule = labels
        .contains_key(RULE_LABEL)
        .then(|| shortened(RULE_LABEL));
    let all = others.chain(rule).filter(|(key, _)| !key.is_empty());
    all.chain(own).collect()
}

/// The text for the reason.
fn summary(alert: &Value) -> String {
    let annotations = REASON_ANNOTATIONS.map(|key| &alert["annotations"][key]);
    let values = annotations.into_iter().chain([&alert["valueString"]]);
    let mut lines = values.filter_map(text).map(|it| line(&it, DESCRIPTION_MAX));
    lines
        .find(|it| !it.is_empty())
        .unwrap_or_else(|| "firing".to_owned())
}

/// The annotation `description`, and a line for each other one that fits. `shown` is the text that the
/// reason contains in full. The other annotations never displace the line with the `source` URL.
fn description(
    annotations: &Labels<'_>,
    shown: Option<&str>,
    source: Option<&str>,
) -> Option<String> {
    let own = annotations
        .get("description")
        .map(|it| it.replace("\r\n", "\n"))
        .unwrap_or_default();
    let mut description = cleaned(&own, DESCRIPTION_MAX, |c| c == '\n');
    let used = match source.and_then(|url| with_source_line(&description, url)) {
        // A first line of description adds a line break.
        Some(text) => text.chars().count() + usize::from(description.is_empty()),
        None => description.chars().count(),
    };
    let mut room = DESCRIPTION_MAX.saturating_sub(used);
    for (key, value) in annotations {
        let (key, value) = (line(key, DESCRIPTION_MAX), line(value, DESCRIPTION_MAX));
        // Keys with this prefix are Grafana's internal data.
        let is_omitted = key.starts_with("__")
            || ["", "description", "runbook_url", STATE_REASON].contains(&key.as_str())
            || value.is_empty()
            || shown == Some(value.as_str());
        let separator = if description.is_empty() { "" } else { "\n" };
        let entry = format!("{separator}{key}: {value}");
        if !is_omitted && let Some(left) = room.checked_sub(entry.chars().count()) {
            description.push_str(&entry);
            room = left;
        }
    }
    Some(description).filter(|it| !it.is_empty())
}

/// A description followed by a line with the source URL, as notifications show it. `None` if that is too long.
pub(crate) fn with_source_line(description: &str, url: &str) -> Option<String> {
    let text = format!("{description}\nSource: {url}")
        .trim_start()
        .to_owned();
    (text.chars().count() <= DESCRIPTION_MAX).then_some(text)
}

fn link(value: &Value) -> Option<String> {
    check_link("", value.as_str()?.trim(), "", &mut Problems::none())
}

/// The scalar members of an object.
fn texts(object: &Value) -> Labels<'_> {
    let pairs = object.as_object().into_iter().flatten();
    pairs
        .filter_map(|(key, value)| Some((key.as_str(), text(value)?)))
        .collect()
}

fn text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(text.into()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string().into()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

pub(super) fn line(text: &str, max: usize) -> String {
    cleaned(text, max, |_| false)
}

/// Trims a text, shortens it to `max` characters, and replaces control characters with spaces.
fn cleaned(text: &str, max: usize, is_kept: fn(char) -> bool) -> String {
    let is_control = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    let text = text.trim_matches(|c: char| c.is_whitespace() || is_control(c));
    truncate_chars(text, max).replace(|c| is_control(c) && !is_kept(c), " ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NOW: Time = Time::from_secs(1_772_359_200);

    fn parse(alert: Value) -> Alert {
        Alert::parse(&alert, ProjectId::DEFAULT, NOW)
    }

    #[test]
    fn an_alert_of_alertmanager_is_converted() {
        let alert = parse(json!({
            "status": "firing",
            "labels": {"alertname": "DiskFull", "instance": "db1:9100", "severity": "Warn"},
            "annotations": {"description": "At 97%.\r\nAct now.", "runbook_url": "https://wiki.test/disk"},
            "startsAt": "2026-03-01T10:59:00.123456789+01:00",
            "endsAt": "0001-01-01T00:00:00Z",
            "generatorURL": "http://prometheus.test/graph",
        }));
        assert_eq!(alert.details.name, "DiskFull (db1:9100)");
        assert_eq!((alert.severity, alert.is_firing), (Severity::Warning, true));
        assert_eq!(alert.reason.text, "At 97%.  Act now.");
        let annotations = &alert.details.annotations;
        assert_eq!(annotations.description(), Some("At 97%.\nAct now."));
        assert_eq!(
            annotations.source_url(),
            Some("http://prometheus.test/graph")
        );
        assert_eq!(annotations.runbook_url(), Some("https://wiki.test/disk"));
        assert_eq!(
            (alert.starts_at, alert.ends_at),
            (Some(NOW.moved(-59_877)), None)
        );
        assert_eq!(alert.details.labels["incoming"], "true");
    }

    #[test]
    fn no_value_loses_an_alert() {
        let long = "é\u{1b}\n".repeat(2_000);
        for value in [
            json!(long),
            json!(5),
            json!(null),
            json!([1]),
            json!({}),
            json!(" "),
        ] {
            let mut labels =
                json!({"alertname": value, "pod": value, "incoming": value, "": "", &long: value});
            (0..100).for_each(|n| labels[format!("a{n}")] = json!(true));
            let alert = parse(json!({
                "status": value, "startsAt": value, "generatorURL": value, "fingerprint": value, "labels": labels,
                "annotations": {"summary": value, "description": value, &long: value, "grafana_state_reason": value, "runbook_url": "javascript:alert(1)"},
            }));
            let details = &alert.details;
            assert_eq!(
                (alert.is_firing, alert.severity),
                (true, Severity::Critical)
            );
            assert!((1..=NAME_MAX).contains(&details.name.chars().count()));
            assert!(details.labels.len() <= 512 + 3 && details.labels["incoming"] == "true");
            let texts = details.labels.iter().flat_map(|(key, value)| [key, value]);
            for text in texts.chain([&details.name, &alert.reason.text]) {
                assert!(text.chars().count() <= 300 && !text.contains(char::is_control));
            }
            let description = details.annotations.description().unwrap_or_default();
            assert!(description.chars().count() <= DESCRIPTION_MAX);
            assert_eq!(details.annotations.runbook_url(), None);
        }
        assert_eq!(
            parse(json!({"labels": 5, "annotations": []})).details.name,
            "Alert"
        );
        assert_eq!(
            parse(json!({"startsAt": "2026-03-01T11:00:01Z"})).starts_at,
            None
        );
    }

    #[test]
    fn the_identity_has_all_original_labels_and_the_fingerprint() {
        let id = |label: String, fingerprint| {
            parse(json!({"labels": {"a": label}, "fingerprint": fingerprint}))
                .details
                .id
        };
        let long = "x".repeat(300);
        assert_eq!(id(long.clone(), "1"), id(long.clone(), "1"));
        assert_ne!(id(long.clone(), "1"), id(long.clone(), "2"));
        assert_ne!(id(long.clone(), "1"), id(long + "y", "1"));
    }

    #[test]
    fn a_request_needs_an_array_of_objects() {
        let parse = |body: Value| Request::parse(&body, ProjectId::DEFAULT, NOW);
        for body in [
            json!([]),
            json!({}),
            json!({"alerts": {}}),
            json!({"alerts": [{}, 1]}),
        ] {
            assert!(parse(body).is_none());
        }
        assert!(
            parse(json!({"alerts": [], "truncatedAlerts": 2}))
                .unwrap()
                .is_truncated
        );
        assert_eq!(parse(EXAMPLE.parse().unwrap()).unwrap().alerts.len(), 1);
    }

    #[test]
    fn the_name_lists_what_failed_and_where() {
        for (mut labels, expected) in [
            (
                json!({"mountpoint": "/", "device": "sda1", "pod": "node-exporter-x7k2p", "instance": "node-3",
                    "namespace": "monitoring", "cluster": "prod"}),
                "Rule (/, node-3, monitoring, prod)",
            ),
            (
                json!({"deployment": "search-worker", "job": "kube-state-metrics", "instance": "10.42.0.9:8443",
                    "namespace": "core", "cluster": "prod"}),
                "Rule (search-worker, core, prod)",
            ),
            (
                json!({"job": "kube-state-metrics", "node": "node-3", "instance": "10.42.0.9:8443"}),
                "Rule (node-3)",
            ),
            (
                json!({"queue": " ", "pod": "db", "host": "", "instance": "db1", "namespace": "db"}),
                "Rule (db, db1)",
            ),
            (json!({"job": "api", "team": "shop"}), "Rule"),
        ] {
            labels["alertname"] = json!("Rule");
            assert_eq!(parse(json!({"labels": labels})).details.name, expected);
        }
    }

    #[test]
    fn the_reason_and_the_description_keep_the_annotations() {
        let (long, too_long) = ("é".repeat(200), "x".repeat(DESCRIPTION_MAX));
        let (shortened, in_full) = (format!("{}…", "é".repeat(148)), format!("summary: {long}"));
        for (annotations, reason, description) in [
            (json!({"message": "Full"}), "Full", None),
            (
                json!({"Error": "timeout", "summary": "Full", "description": "At 97%"}),
                "timeout",
                Some("At 97%\nsummary: Full"),
            ),
            (
                json!({"grafana_state_reason": "NoData", "summary": "Full", "title": "Full"}),
                "NoData: Full",
                None,
            ),
            (
                json!({"summary": "Disk 5", "disk": 5, "__orgId__": "1", "runbook_url": "wiki", "empty": " "}),
                "Disk 5",
                Some("disk: 5"),
            ),
            (
                json!({"a": too_long, "b": "1\n2"}),
                "firing",
                Some("b: 1 2"),
            ),
            (
                json!({"summary": long}),
                shortened.as_str(),
                Some(in_full.as_str()),
            ),
        ] {
            let alert = parse(json!({"annotations": annotations}));
            assert_eq!(
                (
                    alert.reason.text.as_str(),
                    alert.details.annotations.description()
                ),
                (reason, description)
            );
        }
    }
}
