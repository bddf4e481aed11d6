//! Imports a Gatus configuration, and checks the verdicts and recipients of the result.

use serde_json::{Value, json};
use vigilmon_tests::services::{Mock, Received, Response};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

use crate::fixture::WAIT_TIMEOUT;

const DOCUMENT: &str = r#"{"count": "3", "load": 5.5, "ok": true, "gone": null, "errors": [], "a-b": [{"version": "2.1/x"}]}"#;

/// A variable with a target's URL, conditions separated by `;`, and whether Gatus reports success.
const CASES: &[(&str, &str, bool)] = &[
    (
        "JSON",
        "[BODY].count == 3; [BODY].ok == any(true, yes)",
        true,
    ),
    ("JSON", "[BODY].count != 3", false),
    (
        "JSON",
        "[BODY].count != any(2, 4); [BODY].ok != false",
        true,
    ),
    (
        "JSON",
        "[BODY].load != null; [BODY].gone != null; [BODY].absent != null",
        true,
    ),
    ("JSON", "[BODY].errors == []; [BODY].load == 5.5", true),
    ("JSON", "[BODY].errors != []", false),
    ("JSON", "[BODY].load > 5", false),
    ("JSON", "[BODY].load <= 5; len([BODY].a-b) == 1", true),
    ("JSON", "[BODY].a-b[0].version == pat(2.*x)", true),
    ("JSON", "has([BODY].gone) == true", false),
    ("JSON", "has([BODY].absent) == false", true),
    ("JSON", "has([BODY].ok) == false", false),
    ("BROKEN", "[CONNECTED] == true; [BODY] == status 503", true),
    ("BROKEN", "[BODY] == status", false),
    ("BROKEN", "[BODY] == pat(st*50?)", true),
    ("BROKEN", "[STATUS] > 199; [STATUS] < 500", false),
    ("BROKEN", "[CONNECTED] == false", false),
    ("CLOSED", "[CONNECTED] == false", true),
];

const CONFIG: &str = r#"
alerting:
  custom:
    url: $HOOK/default
    method: POST
    body: '{"text": "\"[ENDPOINT_GROUP]\" [ENDPOINT_NAME]: [ALERT_TRIGGERED_OR_RESOLVED]"}'
    overrides: [{group: db, url: $HOOK/db}]
common: &common
  interval: 1s
  client: {timeout: 1s}
  alerts: [{type: custom, failure-threshold: 1, enabled: false}]
failing: &failing
  <<: *common
  url: $BROKEN
  conditions: ["[STATUS] == 200"]
  alerts: [{type: custom, failure-threshold: 1}]
endpoints:
  - {<<: *failing, name: shop}
  - {<<: *failing, name: orders, group: db}
  - {<<: *failing, name: disabled, enabled: false}
  - {<<: *failing, name: loud, alerts: [{type: custom, failure-threshold: 1, enabled: $LOUD}]}
  - {<<: *failing, name: quiet, alerts: [{type: custom, failure-threshold: 1, enabled: $QUIET}]}
"#;

fn accept(_: &Received, _: &[Received]) -> Response {
    (200, Value::Null)
}

#[test]
fn imported_endpoints_keep_their_verdicts_and_recipients() {
    let (api, broken, hook) = (Target::start(), Target::start(), Mock::start(accept));
    api.behave(Behaviour::body(DOCUMENT));
    broken.behave(Behaviour::status(503));
    let mut config = CONFIG.to_owned();
    let mut expected = vec![
        ("disabled".to_owned(), "paused"),
        ("quiet".to_owned(), "down"),
    ];
    for (index, (target, conditions, is_up)) in CASES.iter().enumerate() {
        let conditions = json!(conditions.split("; ").collect::<Vec<_>>());
        let name = format!("case-{index}");
        let url = match *target {
            "CLOSED" => format!("'tcp://127.0.0.1:{}'", ports::free()),
            variable => format!("${variable}"),
        };
        config +=
            &format!("  - {{<<: *common, name: {name}, url: {url}, conditions: {conditions}}}\n");
        expected.push((name, if *is_up { "up" } else { "down" }));
    }
    let imported = super::import("gatus", &[("config.yaml", &config)]);

    let up = Up::start(&Options::new());
    std::fs::write(up.directory().join("imported.yaml"), &imported.yaml).unwrap();
    let cli = up
        .cli()
        .env("LOUD", "true")
        .env("QUIET", "false")
        .env("JSON", &api.url())
        .env("BROKEN", &broken.url())
        .env("HOOK", hook.url("").trim_end_matches('/'));
    cli.ok(&["apply", "-f", "imported.yaml"]);
    wait::until_true_slow("Gatus has results", WAIT_TIMEOUT, || {
        let monitors = cli.rows(&["monitor", "list"]);
        let has = |(name, status): &(String, &str)| {
            let mut monitors = monitors.iter();
            monitors.any(|it| it["name"] == *name && it["status"] == *status)
        };
        expected.iter().all(has)
    });

    let requests = hook.wait_for(3, WAIT_TIMEOUT);
    let line = |it: &Received| format!("{} {}", it.path(), it.text("/text"));
    let mut lines: Vec<_> = requests.iter().map(line).collect();
    lines.sort();
    let expected = [
        r#"/db "db" orders: TRIGGERED"#,
        r#"/default "" loud: TRIGGERED"#,
        r#"/default "" shop: TRIGGERED"#,
    ];
    assert_eq!(lines, expected);
}

const SUITE: &str = r#"
create: &create
  name: create
  url: $API/items
  method: POST
  headers: {Content-Type: application/json, X-Api-Key: $KEY}
  body: '{"price": "[CONTEXT].price", "password": "$PASSWORD"}'
  conditions: ["[STATUS] == 201", "[BODY].price == [CONTEXT].price"]
  store: {item-id: "[BODY].id", unused: "[BODY].absent"}
read: &read
  name: read
  url: $API/items/[CONTEXT].item-id
  conditions: ["[STATUS] == 200", "[BODY].id == [CONTEXT].item-id"]
delete: &delete
  <<: *read
  name: delete
  method: DELETE
  always-run: true
suites:
  - name: passes
    context: {price: "19.99"}
    endpoints: [*create, *read, *delete]
  - name: fails
    context: {price: "19.99"}
    endpoints:
      - *create
      - {<<: *read, name: compare, conditions: ["[STATUS] == 200", "[BODY].next == [CONTEXT].item-id"]}
      - *read
      - *delete
"#;

fn items(request: &Received, _: &[Received]) -> Response {
    let key = request.headers.get("x-api-key");
    let is_known =
        key.is_some_and(|it| it == "key-1234") && request.body["password"] == "p@ss w0rd";
    match request.path() {
        "/items" if is_known => (201, json!({"id": 42, "price": request.body["price"]})),
        "/items/42" => (200, json!({"id": 42, "next": 43})),
        _ => (404, Value::Null),
    }
}

#[test]
fn imported_suites_keep_their_verdicts_and_hide_their_credentials() {
    let api = Mock::start(items);
    let imported = super::import("gatus", &[("config.yaml", SUITE)]);
    let up = Up::start(&Options::new());
    std::fs::write(up.directory().join("imported.yaml"), &imported.yaml).unwrap();
    let cli = up
        .cli()
        .env("API", api.url("").trim_end_matches('/'))
        .env("KEY", "key-1234")
        .env("PASSWORD", "p@ss w0rd");
    cli.ok(&["apply", "-f", "imported.yaml"]);
    for (name, expected) in [
        ("passes", &["up", "up", "up"][..]),
        ("fails", &["up", "down", "skipped", "up"]),
    ] {
        let results = || cli.rows(&["monitor", "results", name]);
        wait::until_true_slow("a result", WAIT_TIMEOUT, || !results().is_empty());
        let result = results().remove(0);
        let steps = result["observation"]["steps"].as_array().unwrap();
        let outcomes: Vec<_> = steps
            .iter()
            .map(|it| it["outcome"].as_str().unwrap())
            .collect();
        assert_eq!(outcomes, expected, "{result}");
        assert_eq!(result["outcome"], expected[1]);
        assert_eq!(steps[0]["name"], "create");
        assert_eq!(steps[0]["status_code"], 201);
    }
    let exported = cli.ok(&["export"]);
    assert!(!exported.contains("key-1234") && !exported.contains("w0rd"));
}

#[test]
fn a_heartbeat_alerts_no_sooner_than_in_gatus() {
    for (interval, alert, grace) in [
        ("24h", "{type: slack}", "2d"),
        ("24h", "{type: slack, failure-threshold: 1}", "2h24m"),
        ("8000h", "{type: slack}", "400d"),
    ] {
        let config = format!(
            "alerting: {{slack: {{webhook-url: 'https://chat.example.com/hook'}}}}
external-endpoints: [{{name: job, token: a, heartbeat: {{interval: {interval}}}, alerts: [{alert}]}}]"
        );
        let yaml = super::import("gatus", &[("config.yaml", &config)]).yaml;
        assert!(yaml.contains(&format!("grace: {grace}\n")), "{yaml}");
    }
}
