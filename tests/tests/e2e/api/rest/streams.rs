//! Events and backups, directly and through a standby.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};

use super::access::status_line;
use super::{heartbeat, text};
use crate::operations::backups::restore;

/// Creates a heartbeat and reports a failure, which opens an incident.
fn open_incident(up: &Up, rest: &Rest, name: &str) {
    let created = rest.post("/heartbeats", &heartbeat(name)).data(201);
    let (_, token) = text(&created["ping_url"]).rsplit_once('/').unwrap();
    let response = background::get(&up.url(&format!("/ping/{token}/fail")));
    assert_eq!(response.unwrap().status, 200);
}

#[test]
fn events_resume_after_a_restart_and_a_backup_restores() {
    let options = Options::coordinator();
    let mut up = Up::start(&options);
    let rest = Rest::admin(&up);
    let mut events = rest.events("/events", &[]);
    let start = events.next().unwrap();
    assert!(start.data.is_null());
    open_incident(&up, &rest, "first");
    let first = events.next().unwrap();
    assert_eq!(first.event, "incident.opened");
    assert_eq!(first.data["monitor"]["name"], "first");

    up.stop();
    assert_eq!(events.next(), None);
    up.start_again(&options);
    open_incident(&up, &rest, "second");
    let mut replayed = rest.events(&format!("/events?cursor={}", start.id), &[]);
    assert_eq!(replayed.nth(1).as_ref(), Some(&first));
    let token = rest.post("/tokens", &json!({ "role": "viewer" })).data(201);
    let viewer = rest.with_token(text(&token["secret"]));
    let mut resumed = viewer.events("/events?cursor=oldest", &[("last-event-id", &first.id)]);
    assert_eq!(resumed.nth(1).unwrap().data["monitor"]["name"], "second");
    rest.delete(&format!("/tokens/{}", text(&token["token"]["id"])))
        .data(200);

    let unknown = rest.get("/events?cursor=nonsense").error(422);
    let (_, oldest) = unknown.split_once("resume from cursor ").unwrap();
    let mut all = rest.events(&format!("/events?cursor={oldest}"), &[]);
    assert_eq!(all.nth(1), Some(first));

    let backup = rest.get("/backup");
    assert_eq!(backup.headers["content-type"], "application/octet-stream");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    fs::write(&file, backup.bytes).unwrap();
    let (code, output) = restore(&file, &directory.path().join("data"), Some(&up.data()));
    assert_eq!(code, 0, "{output}");
    let second = Up::start_in(directory, &options.embedded());
    let restored = Rest::new(&second.url(""), rest.token());
    assert_eq!(restored.get("/heartbeats").data(200)[1]["name"], "second");

    assert_eq!(resumed.next(), None, "revoking the token ends its stream");
}

#[test]
fn a_standby_forwards_requests_and_streams() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    let standby = &cluster.nodes[1];
    let rest = Rest::admin(standby);

    let mut events = rest.events("/events", &[]);
    open_incident(standby, &rest, "job");
    assert_eq!(events.nth(1).unwrap().event, "incident.opened");
    assert_eq!(
        rest.get("/coordinators")
            .data(200)
            .as_array()
            .unwrap()
            .len(),
        2
    );
    let document = |node: &Up| -> Value {
        let response = background::get(&node.url("/api/openapi.json")).unwrap();
        response.body.parse().unwrap()
    };
    let forwarded = document(standby);
    assert_eq!(forwarded, document(&cluster.nodes[0]));
    let schema = &forwarded["components"]["schemas"]["Heartbeat"];
    let job = rest.get("/heartbeats/job").data(200);
    let job = job.as_object().unwrap();
    assert!(job.keys().all(|key| schema["properties"][key].is_object()));
    let required = schema["required"].as_array().unwrap();
    assert!(required.iter().all(|key| job.contains_key(text(key))));
    assert_eq!(rest.get("/backup").status, 200);
    assert_eq!(
        rest.post("/heartbeats", &heartbeat("job")).invalid_keys(),
        ["name"]
    );
    rest.send("GET", "/monitors", &[("host", "other.test")], "")
        .error(421);
    rest.send("POST", "/monitors", &[], " ".repeat(8 << 20))
        .error(413);
    let unfinished = status_line(standby, "Content-Length: 1000", b"{");
    assert_eq!(unfinished, "HTTP/1.1 401 Unauthorized");
}
