//! The two projects, and the check of a response for the victim's data.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::Up;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use super::INTRUDER;
use crate::fixture::WAIT_TIMEOUT;

/// Part of every name and text in the victim project.
pub(super) const MARKER: &str = "zq7xmark";

pub(super) struct IsolationFixture {
    /// The victim project's name.
    pub(super) victim: String,
    /// The values of the placeholders in requests, without the `$`.
    pub(super) values: BTreeMap<String, String>,
    pub(super) operator: Rest,
    /// An admin token of the intruder's project.
    pub(super) intruder: Rest,
    /// An account that is an admin of the intruder's project.
    pub(super) member: Visitor,
    /// The ping URL of the victim's heartbeat.
    pub(super) ping_url: String,
    /// The marker, and the victim's IDs and secrets.
    private: Vec<String>,
    _servers: (Target, Receiver, Agent),
}

impl IsolationFixture {
    pub(super) fn fill(up: &Up, victim: &str) -> Self {
        let operator = Rest::admin(up);
        // Both are trusted, so that no request fails only because its target is on loopback.
        for name in [victim, INTRUDER].into_iter().filter(|it| *it != "default") {
            let project = json!({"name": name, "trusted": true});
            operator.post("/projects", &project).data(201);
        }
        let (target, receiver) = (Target::start(), Receiver::start());
        let urls = (target.url(), receiver.url("hook"));

        let region = format!("{MARKER}-region");
        let owner = admin_of(&operator, victim, MARKER);
        let private = json!({"id": region, "display_name": MARKER, "private": true});
        owner.post("/regions", &private).data(201);
        let agent = Agent::start_in_project(up, victim, &region);
        let mut values = create_resources(&owner, MARKER, &["eu-west", &region], &urls);
        let ping_url = text(
            &owner
                .get("/heartbeats/zq7xmark-heartbeat/ping-url")
                .data(200)["url"],
        );
        let fail = format!("{ping_url}/fail");
        background::send(
            reqwest::Method::POST,
            &fail,
            "text/plain",
            MARKER.as_bytes(),
        )
        .unwrap();
        let first = |name: &str, path: &str| {
            let id = wait::until(name, WAIT_TIMEOUT, || {
                Some(owner.get(path).data(200).get(0)?["id"].as_str()?.to_owned())
            });
            (name.to_owned(), id)
        };
        values.extend([
            first("incident", "/incidents"),
            first("delivery", "/channels/zq7xmark-channel/deliveries"),
            first("agent", &format!("/agents?region={region}")),
            first("agent_token", "/agent-tokens"),
            first("token", "/tokens"),
            first("change", "/config/changes?object=zq7xmark-monitor"),
        ]);
        wait::until_true("the monitor has results", WAIT_TIMEOUT, || {
            owner.get("/monitors/zq7xmark-monitor/results").data(200) != json!([])
        });
        let email = format!("{MARKER}@example.org");
        join(up, &owner, &email);

        // A delivery's ID is a small number, which any response can contain.
        let ids = values.iter().filter(|(name, _)| *name != "delivery");
        let mut private: Vec<String> = ids.map(|(_, id)| id.clone()).collect();
        let key = text(&owner.get("/ping-key").data(200)["key"]);
        let ping_token = ping_url.rsplit('/').next().unwrap().to_owned();
        private.extend([MARKER.to_owned(), key, ping_token]);

        let intruder = admin_of(&operator, INTRUDER, "own");
        let own = create_resources(&intruder, "own", &["eu-west"], &urls);
        values.extend(
            own.into_iter()
                .map(|(name, id)| (format!("own_{name}"), id)),
        );
        let prefix = values["incident"][..8].to_owned();
        values.extend([
            ("incident_prefix".to_owned(), prefix),
            ("project".to_owned(), victim.to_owned()),
            ("region".to_owned(), region),
            ("email".to_owned(), email),
            ("target".to_owned(), urls.0),
        ]);
        Self {
            victim: victim.to_owned(),
            values,
            operator,
            member: join(up, &intruder, "admin@example.org"),
            intruder,
            ping_url,
            private,
            _servers: (target, receiver, agent),
        }
    }

    /// Replaces each `$name`, the longest names first.
    pub(super) fn expand(&self, template: &str) -> String {
        let values = self.values.iter().rev();
        let text = values.fold(template.to_owned(), |text, (name, value)| {
            text.replace(&format!("${name}"), value)
        });
        assert!(!text.contains('$'), "unknown placeholder in {text}");
        text
    }

    /// Describes the victim's data in a response. An error may repeat what the request contained.
    pub(super) fn leak(&self, request: &str, response: &str) -> Option<String> {
        let words = request.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        let mut sent: Vec<&str> = words.filter(|word| self.is_private(word)).collect();
        sent.sort_by_key(|word| std::cmp::Reverse(word.len()));
        let rest = sent.iter().fold(response.to_lowercase(), |rest, word| {
            rest.replace(&word.to_lowercase(), "")
        });
        let found = self
            .private
            .iter()
            .find(|it| rest.contains(&it.to_lowercase()))?;
        Some(format!("{request}\nrevealed `{found}`:\n{response}"))
    }

    fn is_private(&self, word: &str) -> bool {
        self.private.iter().any(|it| word.contains(it))
    }

    /// Everything in the victim project that does not change by itself.
    pub(super) fn snapshot(&self) -> Vec<Value> {
        let get = |path: &str| {
            let path = self.expand(&format!("{path}?project=$project"));
            self.operator.get(&path).data(200)
        };
        let incident = get("/incidents/$incident");
        let paths = [
            "/config",
            "/audit",
            "/tokens",
            "/agent-tokens",
            "/members",
            "/ping-key",
            "/status-pages",
            "/heartbeats/$heartbeat/ping-url",
            "/heartbeats/$heartbeat/pings",
        ];
        let mut all = Vec::from(paths.map(get));
        all.push(incident["transitions"].clone());
        all.push(get("/agents/$agent")["state"].clone());
        assert!(!all.contains(&Value::Null), "{all:?}");
        all
    }
}

fn admin_of(operator: &Rest, project: &str, label: &str) -> Rest {
    let token = json!({"role": "admin", "label": label});
    let created = operator.post(&format!("/tokens?project={project}"), &token);
    operator.with_token(&text(&created.data(201)["secret"]))
}

fn join(up: &Up, admin: &Rest, email: &str) -> Visitor {
    let invitation = admin.post("/members", &json!({"email": email, "role": "admin"}));
    Visitor::join(up, &text(&invitation.data(201)["url"]))
}

/// Creates one resource of each type, and returns their IDs by type.
fn create_resources(
    admin: &Rest,
    prefix: &str,
    regions: &[&str],
    (target, hook): &(String, String),
) -> BTreeMap<String, String> {
    let name = |kind: &str| format!("{prefix}-{kind}");
    let create = |kind: &str, path: &str, mut body: Value| {
        if kind != "silence" {
            body["name"] = name(kind).into();
        }
        (
            kind.to_owned(),
            text(&admin.post(path, &body).data(201)["id"]),
        )
    };
    let (labels, monitors) = (
        json!({"team": prefix}),
        [name("monitor"), name("heartbeat")],
    );
    let http = json!({"url": format!("{target}?{prefix}")});
    let spec =
        json!({"http": http, "regions": regions, "interval_seconds": 3600, "labels": labels});
    let silence = json!({"match": {"monitors": [name("monitor")]}, "duration_seconds": 3600, "reason": prefix});
    let heartbeat = json!({"every_seconds": 3600, "labels": labels});
    let ids = [
        create("channel", "/channels", json!({"webhook": {"url": hook}})),
        create("monitor", "/monitors", json!({"spec": spec})),
        create("heartbeat", "/heartbeats", json!({"spec": heartbeat})),
        create("route", "/routes", json!({"to": [name("channel")]})),
        create(
            "objective",
            "/objectives",
            json!({"labels": labels, "target": "99"}),
        ),
        create("silence", "/silences", silence),
        create(
            "page",
            "/status-pages",
            json!({"title": prefix, "monitors": monitors}),
        ),
    ];
    let post = json!({"status": "investigating", "text": prefix});
    let posts = format!("/status-pages/{}/posts", name("page"));
    admin.post(&posts, &post).data(201);
    ids.into()
}

#[track_caller]
pub(super) fn text(value: &Value) -> String {
    let text = value.as_str().map(str::to_owned);
    text.unwrap_or_else(|| panic!("{value} is not a string"))
}
