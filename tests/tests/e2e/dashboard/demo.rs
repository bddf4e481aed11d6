//! The resources that `vigilmon up --demo` creates.

use std::collections::BTreeSet;

use http::Method;
use vigilmon_tests::background::{get, request};
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

fn wait_for_banner(up: &mut Up, page: &str) {
    let line = format!("Status page    {}\n", up.url(page));
    wait::until_true("the banner links to the status page", WAIT_TIMEOUT, || {
        up.process().log().contains(&line)
    });
}

#[test]
fn the_demo_has_a_status_page_and_several_check_types_and_keeps_edits() {
    let options = Options::new().args(&["--demo"]);
    let mut up = Up::start(&options);
    wait_for_banner(&mut up, "/status/demo");
    let cli = up.cli();
    let monitors = || cli.rows(&["monitor", "list"]);
    wait::until_true_slow("all monitors are up", WAIT_TIMEOUT, || {
        monitors().iter().all(|monitor| monitor["status"] == "up")
    });
    let created = monitors();
    let kinds: BTreeSet<_> = created
        .iter()
        .filter_map(|it| it["kind"].as_str())
        .collect();
    assert_eq!(kinds, BTreeSet::from(["grpc", "http", "tcp", "tls"]));
    assert!(created.iter().all(|it| it["labels"]["team"].is_string()));
    assert_eq!(created[0]["runbook_url"], up.url("/demo#runbook"));
    let page = get(&up.url("/status/demo")).unwrap().body;
    assert!(page.contains("Website") && page.contains("Order export"));
    let state = get(&up.url("/demo/state")).unwrap().body;
    assert!(state.contains("\"status_page\":\"status/demo\""), "{state}");

    ok(
        &cli,
        "monitor edit demo-api --description Mine --label team=mine",
    );
    ok(&cli, "status-page edit demo --title Mine");
    up.stop();
    up.start_again(&options);
    let kept = monitors();
    assert_eq!(kept.len(), created.len());
    assert_eq!(kept[0]["description"], "Mine");
    assert_eq!(kept[0]["labels"], serde_json::json!({"team": "mine"}));
    let pages = cli.rows(&["status-page", "list"]);
    assert_eq!(pages.len(), 1);
    assert_eq!(pages[0]["title"], "Mine");
}

#[test]
fn the_demo_completes_its_older_monitors_and_leaves_those_of_the_user_alone() {
    let (mut up, own) = (Up::start(&Options::new()), Target::start());
    let (cli, url) = (up.cli(), own.url());
    let address = url.split('/').nth(2).unwrap();
    for line in [
        format!("monitor add demo-api --http http://{address}/health"),
        format!("monitor add demo-port --tcp {address}"),
        format!("monitor add demo-job --tcp {address}"),
        "heartbeat add demo-grpc --every 1h".to_owned(),
        "status-page add demo --title Own --monitors demo-port".to_owned(),
    ] {
        ok(&cli, &line);
    }
    up.stop();
    up.start_again(&Options::new().args(&["--demo"]));
    wait_for_banner(&mut up, "/status/demo-status");

    let api = cli.json(&["monitor", "show", "demo-api"]);
    assert_eq!(api["labels"]["env"], "demo");
    assert_ne!(api["target"], format!("http://{address}/health"));
    assert_eq!(
        cli.json(&["monitor", "show", "demo-port"])["target"],
        address
    );
    assert_eq!(cli.json(&["status-page", "show", "demo"])["title"], "Own");
    let page = get(&up.url("/status/demo-status")).unwrap().body;
    assert!(page.contains("Internal services"));
    let entries = cli
        .json(&["status-page", "show", "demo-status"])
        .to_string();
    assert!(entries.contains("demo-api") && !entries.contains("demo-port"));
}

#[test]
fn only_the_demo_page_on_this_machine_signs_in_without_a_credential() {
    const PATH: &str = "/sign-in/demo";
    let up = Up::start(&Options::new().args(&["--demo"]));
    let status_with = |header: (&str, &str)| {
        let headers = [("origin", "http://other.example"), header];
        request(Method::POST, &up.url(PATH), &headers)
            .unwrap()
            .status
    };
    assert_eq!(status_with(("sec-fetch-site", "cross-site")), 403);
    assert_eq!(status_with(("host", "other.example")), 421);
    Visitor::new(&up).get(PATH).expect(405);

    for _ in 0..2 {
        let visitor = Visitor::new(&up);
        let page = visitor.follow(visitor.post(PATH, &[("to", "agents")]));
        page.expect(200).shows("demo visitor");
        visitor.get("/new/monitor/http").expect(200);
        visitor.get("/settings/tokens").expect(403);
    }
    let tokens = up.cli().ok(&["token", "list", "-o", "json"]);
    assert_eq!(tokens.matches("demo visitor").count(), 1, "{tokens}");
    let operator = Visitor::operator(&up);
    let entered = operator.post(PATH, &[("to", "/other.example")]);
    assert_eq!(entered.location(), Some("/"));
    operator.get("/settings/tokens").expect(200);

    let plain = Up::start(&Options::coordinator());
    let visitor = Visitor::new(&plain);
    assert_eq!(visitor.post(PATH, &[]).location(), Some("/sign-in"));
    assert_eq!(visitor.cookie_header(), "");
}

#[test]
fn only_the_default_project_of_a_demo_has_the_demo_bar() {
    let has_bar = |up: &Up, path: &str| {
        let page = Visitor::operator(up).get(path).expect(200).body;
        ["<aside id=\"demo\"", "demo-bar.js"].map(|part| page.contains(part))
    };
    let up = Up::start(&Options::new().args(&["--demo"]));
    ok(&up.cli(), "project add acme");
    for (path, expected) in [
        ("/", true),
        ("/heartbeats/demo-job", true),
        ("/settings/server", true),
        ("/wall", false),
        ("/projects/acme/", false),
    ] {
        assert_eq!(has_bar(&up, path), [expected; 2], "{path}");
    }
    let plain = Up::start(&Options::coordinator());
    assert_eq!(has_bar(&plain, "/"), [false; 2]);
}
