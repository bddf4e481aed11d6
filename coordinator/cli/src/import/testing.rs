//! Helpers for the tests of importers.

use serde_json::json;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::template;
use vigilmon_common::time::Time;

use super::{Import, Source, Value};

/// 2026-01-01T00:00:00Z
const NOW: Time = Time::from_millis(1_767_225_600_000);

pub(crate) struct Finished {
    pub(crate) yaml: String,
    /// The parsed YAML.
    pub(crate) json: serde_json::Value,
    pub(crate) warnings: Vec<String>,
    pub(crate) notes: Vec<String>,
    pub(crate) summary: String,
}

impl Finished {
    /// The object with this name in a list such as `monitors`.
    #[track_caller]
    pub(crate) fn object(&self, list: &str, name: &str) -> &serde_json::Value {
        let mut objects = self.json[list].as_array().into_iter().flatten();
        let found = objects.find(|object| object["name"] == name);
        assert!(found.is_some(), "no `{name}` in {list}:\n{}", self.yaml);
        found.expect("asserted above")
    }
}

pub(crate) fn source(yaml: &str) -> Source {
    Source {
        name: "config.yaml".to_owned(),
        documents: Value::parse_yaml(yaml).expect("valid YAML"),
    }
}

pub(crate) fn finish(import: Import) -> Finished {
    let report = import.finish(NOW);
    let yaml = report.yaml();
    Finished {
        json: serde_saphyr::from_str(&yaml).expect("the output is valid YAML"),
        yaml,
        warnings: report.warnings(),
        summary: report.summary(),
        notes: report.notes,
    }
}

/// The events that report an outage, as `TYPE TRANSITION`. `relapse` is a `flapping` transition with a failing region.
pub(crate) const PAGES: [&str; 6] = [
    "incident.opened opened",
    "incident.reminder opened",
    "incident.updated widened",
    "incident.updated relapse",
    "system.opened opened",
    "system.reminder opened",
];
/// The updates that report no new outage.
pub(crate) const MINOR_UPDATES: [&str; 4] = [
    "incident.updated acknowledged",
    "incident.updated commented",
    "incident.updated narrowed",
    "incident.updated flapping",
];

/// Renders the template of an imported webhook channel for an event about the monitor `web` or a lost region.
pub(crate) fn render(channel: &serde_json::Value, event: &str) -> Option<String> {
    let (event, kind) = event.split_once(' ').expect("the event has a transition");
    let failing = Vec::from_iter((kind != "flapping").then_some("home"));
    let (at, kind) = ("2026-03-01T10:02:03Z", kind.replace("relapse", "flapping"));
    let mut data = json!({
        "incident": {"id": "1", "scope": "global", "severity": "critical", "status": "open",
            "started_at": at, "decided_at": at, "url": "https://example.org"},
        "transition": {"seq": 3, "kind": kind, "at": at},
    });
    if event.starts_with("system.") {
        data["system"] = json!({"about": "home", "summary": "home has no agent", "affected": []});
    } else {
        data["monitor"] = json!({"id": "1", "name": "web", "kind": "http", "labels": {}});
        data["regions"] = json!({"failing": failing, "passing": [], "stale": [], "abstaining": [],
            "required": 1, "assigned": 1});
    }
    if event.starts_with("monitor.") {
        data["incident"] = serde_json::Value::Null;
    }
    if event == "test" {
        data = json!({});
    }
    let event = json!({"type": event, "timestamp": at, "data": data});
    let body = Body::from_json(&event.to_string()).expect("the event is valid");
    let message = Message::render(&body, &Default::default(), None);
    let source = channel["webhook"]["template"]
        .as_str()
        .expect("the channel has a template");
    template::render(None, source, &body, &message).expect("the template is valid")
}
