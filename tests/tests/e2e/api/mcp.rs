//! The MCP endpoint: its tools, their limits, and the official Python client.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::{self, ok};
use vigilmon_tests::database::Database;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, docs, programs, wait};

use crate::fixture::WAIT_TIMEOUT;

mod answers;
mod protocol;

const RESULT_MAX: usize = 25_000;

fn request(rest: &Rest, method: &str, params: &Value) -> Value {
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
    let headers = [("mcp-protocol-version", "2025-11-25")];
    let response = rest.send("POST", "/mcp", &headers, body.to_string());
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_str::<Value>(&response.text()).unwrap()["result"].take()
}

/// The envelope or the error body, after checking its size.
#[track_caller]
pub(crate) fn call(rest: &Rest, tool: &str, arguments: &Value) -> Result<Value, Value> {
    let result = request(
        rest,
        "tools/call",
        &json!({"name": tool, "arguments": arguments}),
    );
    let text = result["content"][0]["text"].as_str().unwrap();
    assert!(text.len() <= RESULT_MAX, "{tool}: {} bytes", text.len());
    let body = serde_json::from_str(text).unwrap();
    if result["isError"] == true {
        Err(body)
    } else {
        Ok(body)
    }
}

fn every_call(monitor: &str, incident: &Value) -> Value {
    json!({
        "explainIncident": {"ref": incident}, "getMonitor": {"ref": monitor}, "getUptime": {}, "listHeartbeats": {},
        "listIncidents": {}, "listMonitors": {}, "listObjectives": {}, "listSilences": {},
    })
}

#[test]
fn an_outage_among_60_monitors_is_explained_within_the_limits_and_without_the_request() {
    let up = Up::start(&Options::new().args(&["--api-rate", "0"]));
    let (cli, admin) = (up.cli(), Rest::admin(&up));
    let (broken, healthy) = (Target::start(), Target::start());
    broken.behave(Behaviour::status(503));
    let monitor = |index: usize| {
        let url = if index < 50 {
            broken.url()
        } else {
            healthy.url()
        };
        let http = json!({"url": url, "method": "POST", "body": r#"{"password":"canary1"}"#, "header": {"X-Id": "canary2"}});
        json!({"name": format!("storefront-checkout-{index}"), "http": http, "every": "1m", "labels": {"team": "web"}})
    };
    let objectives = [json!({"name": "web", "labels": {"team": "web"}, "target": "99.9"})];
    let file = up.directory().join("vigilmon.yaml");
    fs::write(
        &file,
        json!({"monitors": Vec::from_iter((0..60).map(monitor)), "objectives": objectives})
            .to_string(),
    )
    .unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    let name = "storefront-checkout-59";
    ok(
        &cli,
        &format!(
            "monitor edit {name} --http {} --body canary3 --header X-Id:canary4",
            broken.url()
        ),
    );
    let open = json!({"open_only": true, "page_size": 1000});
    wait::until_true_slow(
        "more than a page of incidents is open",
        4 * WAIT_TIMEOUT,
        || call(&admin, "listIncidents", &open).unwrap()["meta"]["next_page_token"] != "",
    );
    assert_eq!(
        call(&admin, "listIncidents", &open).unwrap()["data"]
            .as_array()
            .unwrap()
            .len(),
        50
    );

    let listed = call(
        &admin,
        "listIncidents",
        &json!({"monitor": name, "statuses": ["open"], "since": null}),
    );
    let id = listed.unwrap()["data"][0]["id"].take();
    for number in 1..=12 {
        cli.ok(&[
            "incident",
            "comment",
            id.as_str().unwrap(),
            &format!("Note {number}"),
        ]);
    }
    let explained = call(&admin, "explainIncident", &json!({"ref": id})).unwrap();
    let (incident, edit) = (
        &explained["data"]["incident"],
        &explained["data"]["context"]["edit"],
    );
    assert!(
        incident["regions"]["failing"].as_array().unwrap().len() >= 2,
        "{incident}"
    );
    assert!(
        incident["opening_failure"].to_string().contains("503"),
        "{incident}"
    );
    assert_eq!(edit["action"], "edited", "{explained}");
    let transitions = incident["transitions"].as_array().unwrap();
    assert_eq!(
        (transitions.len(), &transitions[0]["kind"]),
        (10, &json!("opened"))
    );
    assert_eq!(transitions[9]["note"], "Note 12");
    assert_eq!(explained["meta"]["omitted_transitions"], 3);

    for (tool, arguments) in every_call(name, &id).as_object().unwrap() {
        let result = call(&admin, tool, arguments).unwrap().to_string();
        assert!(!result.contains("canary"), "{tool}: {result}");
    }
    let tools = request(&admin, "tools/list", &json!({})).to_string();
    assert!(tools.len() < 8_000, "{} bytes", tools.len());
}

#[test]
fn a_token_reads_only_its_own_project_through_the_listed_arguments() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Rest::admin(&up));
    let tenant = operator.with_token(&command_line::add_project(&cli, "acme", ""));
    ok(&cli, "--project acme heartbeat add theirs --every 1h");
    let url = ok(&cli, "heartbeat add ours --every 1h");
    background::get(&format!("{}/fail", url.trim())).unwrap();
    let incident = call(&operator, "listIncidents", &Value::Null).unwrap()["data"][0]["id"].take();

    for (rest, name) in [(&operator, "ours"), (&tenant, "theirs")] {
        let listed = call(rest, "listHeartbeats", &json!({})).unwrap();
        assert_eq!(listed["data"].as_array().unwrap().len(), 1);
        assert_eq!(listed["data"][0]["name"], name);
    }
    assert!(call(&operator, "explainIncident", &json!({"ref": incident})).is_ok());
    assert!(call(&tenant, "explainIncident", &json!({"ref": incident})).is_err());
    for (tool, arguments, keys) in [
        ("listHeartbeats", json!({"project": "acme"}), "project"),
        (
            "listMonitors",
            json!({"fields": ["spec"], "page": 1}),
            "fields page",
        ),
        ("listMonitors", json!({"labels": {"team": "web"}}), "labels"),
        (
            "listMonitors",
            json!({"statuses": ["broken"], "page_size": "many"}),
            "page_size statuses",
        ),
        ("getMonitor", json!({"name": "api"}), "name ref"),
        ("getMonitor", json!(["api"]), "arguments ref"),
    ] {
        let error = call(&operator, tool, &arguments).unwrap_err();
        let found = Vec::from_iter(error["errors"].as_object().unwrap().keys().cloned());
        assert_eq!(found.join(" "), keys, "{error}");
    }
    let traversal = call(
        &operator,
        "getMonitor",
        &json!({"ref": "../config?show_secrets=true"}),
    );
    assert!(
        traversal.unwrap_err()["message"]
            .to_string()
            .contains("does not exist")
    );
}

#[test]
fn the_official_client_calls_every_tool_through_a_standby() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    assert_eq!(cluster.leader_among(&[0, 1]), 0);
    let (leader, standby) = (&cluster.nodes[0], &cluster.nodes[1]);
    let cli = leader.cli();
    ok(&cli, "region add eu");
    ok(&cli, "monitor add api https://api.test/");
    let url = ok(&cli, "heartbeat add job --every 1h");
    let url = url.trim().replace("http://vigilmon.test", &leader.url(""));
    background::get(&format!("{url}/fail")).unwrap();
    let calls = every_call("api", &cli.rows(&["incident", "list"])[0]["id"]);
    let mut blocks = docs::blocks("reference/rest.md", "json").into_iter();
    let configuration = blocks
        .find(|it| it.contains("mcpServers"))
        .unwrap()
        .replace("https://vigilmon.example.com", &standby.url(""))
        .replace(
            "TOKEN",
            ok(&cli, "token add --role viewer --label assistant").trim(),
        );

    for (mode, revision) in [("auto", "2026-07-28"), ("legacy", "2025-11-25")] {
        let script = programs::tests().join("apps/integrators/mcp_client.py");
        let client = ProcessBuilder::new(programs::python("python")).args([script]);
        let done = client
            .args([&configuration, mode, &calls.to_string()])
            .command()
            .output()
            .unwrap();
        assert!(done.status.success(), "{done:?}");
        let output: Value = serde_json::from_slice(&done.stdout).unwrap();
        assert_eq!(output["revision"], revision);
        let tools = Vec::from_iter(calls.as_object().unwrap().keys());
        assert_eq!(output["tools"], json!(tools));
        for tool in tools {
            let (plain, empty) = (&output[tool]["plain"], &output[tool]["empty"]);
            assert_eq!(plain["is_error"], false, "{plain}");
            assert_eq!(empty["is_error"], false, "{empty}");
            let count = |result: &Value| result["body"]["data"].as_array().map(Vec::len);
            assert_eq!(count(empty), count(plain), "{tool}");
        }
        assert_eq!(
            output["listMonitors"]["plain"]["body"]["data"][0]["name"],
            "api"
        );
    }
}
