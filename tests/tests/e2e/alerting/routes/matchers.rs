//! Label text, and routes whose matchers use other operators than `=`.

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, json, ok, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Visitor, value};

use crate::cli::restoration::{applied, apply};
use crate::cli::undo::{latest, undo};

/// Starts with the channels `shop` and `platform`.
fn start() -> (Up, Cli) {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    for name in ["shop", "platform"] {
        ok(
            &cli,
            &format!("channel add {name} --webhook http://127.0.0.1:9/{name}"),
        );
    }
    (up, cli)
}

/// Sends a firing alert.
fn fire(cli: &Cli, labels: &Value) {
    let (url, body) = (
        ok(cli, "incoming url"),
        json!({"alerts": [{"labels": labels}]}),
    );
    let body = body.to_string();
    let response = background::send(
        Method::POST,
        url.trim(),
        "application/json",
        body.as_bytes(),
    );
    assert_eq!(response.unwrap().status, 200);
}

/// The `labels` and `matchers` of the route `rest`.
fn stored(cli: &Cli) -> Value {
    let route = json(cli, "route show rest");
    json!([route["labels"], route["matchers"]])
}

#[test]
fn each_alert_notifies_either_its_team_or_the_rest() {
    let (_up, cli) = start();
    ok(&cli, "route add shop --label team=\"shop\" --to shop");
    let rest = r#"{team!="shop", cluster!~"staging|dev"}"#;
    cli.ok(&["route", "add", "rest", "--label", rest, "--to", "platform"]);
    for labels in [
        json!({"alertname": "Shop", "team": "shop"}),
        json!({"alertname": "Database", "team": "db", "cluster": "devops"}),
        json!({"alertname": "Unowned"}),
        json!({"alertname": "Staging", "team": "db", "cluster": "staging"}),
    ] {
        fire(&cli, &labels);
    }
    let mut incidents = cli.rows(&["incident", "list"]);
    // A system incident reports the alert that no route matches to every channel.
    incidents.retain(|it| it["system"].is_null());
    let notified = |channel: &str| {
        let deliveries = json(&cli, &format!("channel deliveries {channel}")).to_string();
        let has_delivery = |it: &&Value| deliveries.contains(it["id"].as_str().unwrap());
        let incidents = incidents.iter().filter(has_delivery).map(Value::to_string);
        let incidents: String = incidents.collect();
        let names = ["Shop", "Database", "Unowned", "Staging"].into_iter();
        Vec::from_iter(names.filter(|name| incidents.contains(&format!("\"{name}"))))
    };
    assert_eq!(notified("shop"), ["Shop"]);
    assert_eq!(notified("platform"), ["Database", "Unowned"]);
}

#[test]
fn flags_change_single_matchers() {
    let (_up, cli) = start();
    ok(
        &cli,
        "route add rest --label env=prod,team!=shop --to platform",
    );
    ok(
        &cli,
        "route edit rest --add-label env=live --add-label team!=db,az=~a|b",
    );
    let all = json!([{"env": "live"}, ["az=~a|b", "team!=db", "team!=shop"]]);
    assert_eq!(stored(&cli), all);
    assert!(ok(&cli, "route show rest").contains("az=~a|b, env=live, team!=db, team!=shop"));
    ok(
        &cli,
        "route edit rest --remove-label team!=\"db\" --remove-label az",
    );
    assert_eq!(stored(&cli), json!([{"env": "live"}, ["team!=shop"]]));
    let replaced = cli.run(&words("route edit rest --label env=live"));
    assert!(replaced.err.contains("team!=shop"), "{replaced:#?}");
    assert_eq!(stored(&cli), json!([{"env": "live"}, []]));
}

#[test]
fn a_file_states_all_matchers_and_an_undo_restores_them() {
    let (_up, cli) = start();
    let file = |labels: &str| {
        format!("routes: [{{name: rest, match: {{labels: {labels}}}, to: [platform]}}]")
    };
    applied(&cli, &file("['team!=shop', {zones: 'a=1, b=2'}]"), "");
    let original = json!([{"zones": "a=1, b=2"}, ["team!=shop"]]);
    assert_eq!(stored(&cli), original);
    assert_eq!(applied(&cli, &ok(&cli, "export"), "").out, "no changes\n");

    let plan = applied(&cli, &file("{zones: 'a=1, b=2'}"), "").out;
    assert!(plan.contains("team!=shop"), "{plan}");
    assert_eq!(stored(&cli)[1], json!([]));
    undo(&cli, &latest(&cli));
    assert_eq!(stored(&cli), original);
    for change in ["route edit rest --to shop", "route remove rest"] {
        ok(&cli, change);
        undo(&cli, &latest(&cli));
        assert_eq!(stored(&cli), original, "{change}");
    }
    ok(&cli, "route edit rest --label env=prod");
    ok(&cli, "route edit rest --add-label team!=db");
    undo(&cli, &latest(&cli));
    assert_eq!(stored(&cli), json!([{"env": "prod"}, []]));
}

#[test]
fn a_client_that_omits_matchers_keeps_them() {
    let (up, cli) = start();
    let rest = Rest::admin(&up);
    let route =
        json!({"name": "rest", "matchers": ["team != shop", "env=prod"], "to": ["platform"]});
    rest.post("/routes", &route).data(201);
    assert_eq!(stored(&cli), json!([{"env": "prod"}, ["team!=shop"]]));
    rest.patch("/routes/rest", &json!({"labels": {"env": "live"}}))
        .data(200);
    assert_eq!(stored(&cli), json!([{"env": "live"}, ["team!=shop"]]));
    rest.patch("/routes/rest", &json!({"matchers": []}))
        .data(200);
    assert_eq!(stored(&cli), json!([{"env": "live"}, []]));
}

#[test]
fn the_form_shows_saves_and_clears_matchers() {
    let (up, cli) = start();
    ok(&cli, "route add rest --label team!=shop --to platform");
    ok(&cli, "heartbeat add job --every 25h --label env=prod");
    let editor = Visitor::with_role(&up, "editor");
    let path = "/alerts/routing/rest/edit";
    let submit = |typed: &[(&str, &str)]| editor.submit_form(path, &editor.get(path), typed);
    assert_eq!(value(&editor.get(path), "labels"), "team!=shop");
    assert_eq!(submit(&[("remind", "1h")]).status, 303);
    assert_eq!(stored(&cli), json!([{}, ["team!=shop"]]));
    assert_eq!(submit(&[("labels", "env=prod\nteam!~a|b")]).status, 303);
    assert!(
        editor
            .get("/alerts/routing")
            .body
            .contains("env=prod, team!~a|b")
    );
    let rejected = submit(&[("labels", "team=~(")]);
    assert!(
        rejected.body.contains("id=\"labels-wrong\""),
        "{}",
        rejected.body
    );
    assert_eq!(stored(&cli), json!([{"env": "prod"}, ["team!~a|b"]]));
    assert_eq!(submit(&[("labels", "")]).status, 303);
    assert_eq!(stored(&cli), json!([{}, []]));
}

#[test]
fn an_invalid_matcher_is_rejected_with_its_cause_and_changes_nothing() {
    let (up, cli) = start();
    let rest = Rest::admin(&up);
    ok(&cli, "route add rest --label env=prod --to platform");
    let before = json(&cli, "route show rest");
    let many = Vec::from_iter((0..33).map(|n| format!("a!={n}"))).join(",");
    for (text, cause) in [
        ("team==shop", "invalid operator"),
        ("team=\"shop", "unclosed quote"),
        ("team=\"\"", "team!~.+"),
        ("team=~shop(", "unclosed group"),
        ("team=~a)|(b", "unopened group"),
        ("team=~(a{1000}){1000}", "too much memory"),
        (
            &format!("team=~{}", "a".repeat(1025)),
            "longer than 1024 bytes",
        ),
        (&format!("team!={}", "a".repeat(201)), "at most 200"),
        ("a=~1,b=~2,c=~3,d=~4,e!~5", "at most 4"),
        (&many, "at most 32"),
        ("team=a,team=b", "team=~a|b"),
        ("team=a,team!~a|b", "can never match"),
    ] {
        let edit = cli.run(&["route", "edit", "rest", "--label", text]);
        let file = format!("routes: [{{name: rest, match: {{labels: '{text}'}}, to: [shop]}}]");
        for done in [edit, apply(&cli, &file, "")] {
            assert!(done.code != 0 && done.err.contains(cause), "{done:#?}");
        }
        let response = rest.patch("/routes/rest", &json!({"matchers": [text]}));
        assert_eq!(response.invalid_keys(), ["labels"], "{text}");
        assert!(response.text().contains(cause), "{}", response.text());
        assert_eq!(json(&cli, "route show rest"), before, "{text}");
    }
    // An older CLI sends this for `team!=shop`.
    let response = rest.patch("/routes/rest", &json!({"labels": {"team!": "shop"}}));
    assert_eq!(response.invalid_keys(), ["labels"]);
}

#[test]
fn only_routes_accept_other_operators() {
    let (_up, cli) = start();
    for command in [
        "silence add --for 1h",
        "heartbeat add job --every 1h",
        "incident list",
    ] {
        let error = fails(&cli, &format!("{command} --label team!=shop"), 2);
        assert!(error.contains("only routes support `!=`"), "{error}");
    }
    let done = apply(
        &cli,
        "heartbeats: [{name: job, every: 1h, labels: 'team=~shop'}]",
        "",
    );
    assert!(done.err.contains("only routes support `=~`"), "{done:#?}");
    applied(
        &cli,
        "heartbeats: [{name: job, every: 1h, labels: 'a=\"~1\", b=2,3'}]",
        "",
    );
    ok(&cli, "heartbeat edit job --add-label c=4,d=5");
    let labels = json!({"a": "~1", "b": "2,3", "c": "4", "d": "5"});
    assert_eq!(json(&cli, "heartbeat show job")["labels"], labels);
}

#[test]
fn the_routing_of_an_alert_is_explained_before_it_fires() {
    let (up, cli) = start();
    ok(&cli, "route add shop --label team=shop --to shop");
    ok(
        &cli,
        "route add rest --severity critical --label team!=shop,incoming=true --to platform",
    );
    ok(
        &cli,
        "silence add --for 1h --label team=db --reason migration",
    );
    let explain = |labels: &str| cli.json(&["route", "explain", "--label", labels]);
    let paged = explain("team=db, severity=page");
    let scope = &paged["scopes"][0];
    assert_eq!(scope["severity"], "critical");
    assert_eq!(scope["heard"][0]["channel"], "platform");
    assert!(scope["heard"][0]["held"].is_string(), "{paged}");
    assert_eq!(paged["silences"][0]["reason"], "migration");
    let because = "requires team=shop, but the alert has team=db";
    assert_eq!(scope["passed"][0]["because"][0]["text"], because);
    let warned = explain("team=web, severity=warn");
    assert_eq!(warned["scopes"][0]["heard"], json!([]));
    assert_eq!(warned["silences"], json!([]));
    for line in [
        "route explain",
        "route explain api --label a=b",
        "route explain ''",
    ] {
        fails(&cli, line, 2);
    }

    let explained = Rest::admin(&up)
        .get("/routing?labels=team%3Dshop")
        .data(200);
    assert_eq!(explained["explanations"][0]["heard"][0]["channel"], "shop");
    let negated = Rest::admin(&up).get("/routing?labels=team!%3Ddb");
    assert_eq!(negated.invalid_keys(), ["labels"]);
    let viewer = Visitor::with_role(&up, "viewer");
    for (of, expected) in [
        ("team%3Ddb", because),
        ("team%3Ddb", "route rest; held"),
        ("team!%3Ddb", "routes support"),
        ("DiskFull", "enter its labels"),
    ] {
        let page = viewer.get(&format!("/alerts/routing?of={of}")).body;
        assert!(page.contains(expected), "{page}");
    }
}

#[test]
fn warnings_and_hints_take_recent_alerts_into_account() {
    const WARNING: &str = "no monitor, heartbeat or recent alert";
    let (up, cli) = start();
    fire(&cli, &json!({"alertname": "DiskFull", "team": "db"}));
    for (n, (matchers, is_warned)) in [
        ("--label team=db", false),
        ("--label team=db --severity warning", true),
        ("--label incoming=true,team=bd", true),
    ]
    .into_iter()
    .enumerate()
    {
        for command in [
            format!("route add r{n} --to shop"),
            "silence add --for 1h".to_owned(),
        ] {
            let done = cli.run(&words(&format!("{command} {matchers}")));
            assert_eq!(
                (done.code, done.err.contains(WARNING)),
                (0, is_warned),
                "{done:#?}"
            );
        }
    }
    let route = json!({"name": "rest", "matchers": ["team!~db|"], "to": ["shop"]});
    let saved = Rest::admin(&up).post("/routes", &route).data(201);
    assert!(saved["warnings"].to_string().contains(WARNING), "{saved}");

    let editor = Visitor::with_role(&up, "editor");
    let path = "/alerts/routing/rest/edit";
    let saved = editor.submit_form(path, &editor.get(path), &[("labels", "team=bd")]);
    assert!(saved.body.contains(WARNING), "{}", saved.body);
    let list = editor.get("/alerts/silences").body;
    assert_eq!(list.matches(WARNING).count(), 2, "{list}");
    assert!(list.contains("Matches DiskFull."), "{list}");
    let has_keys = |path: &str| {
        let page = editor.get(path).body;
        page.contains("Incoming alerts have: alertname, incoming, team")
    };
    assert_eq!(
        ["/new/route", "/new/silence", "/new/objective"].map(has_keys),
        [true, true, false]
    );
}
