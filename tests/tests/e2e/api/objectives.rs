//! Objectives: their figures in every interface, their validation and their storage.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::background::get;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, json, ok, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

mod disclosure;

const FILE: &str = "
objectives:
- {name: api, labels: {service: api}, target: 99.9}
- {name: shop, labels: {service: shop, tier: 1}, target: '99,95 %', window: Month, tz: europe/berlin}
";

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value}"))
}

/// Returns the arguments that select the file.
fn file(up: &Up, text: &str) -> String {
    let path = up.directory().join("objectives.yaml");
    fs::write(&path, text).unwrap();
    format!("-f {}", path.display())
}

/// Adds a heartbeat that is up, and returns its ping URL.
fn add_member(cli: &Cli, name: &str) -> String {
    let line = format!("heartbeat add {name} --every 1h --label service=api");
    let url = json(cli, &line)["ping_url"].as_str().unwrap().to_owned();
    assert_eq!(get(&url).unwrap().status, 200);
    url
}

fn cause_outage(cli: &Cli, name: &str, url: &str) {
    assert_eq!(get(&format!("{url}/fail")).unwrap().status, 200);
    wait::until_true_slow("it is down for a second", WAIT_TIMEOUT, || {
        number(&json(cli, &format!("uptime {name}"))[0]["down_seconds"]) >= 1.0
    });
    assert_eq!(get(url).unwrap().status, 200);
}

fn gauge(metrics: &str, series: &str) -> Option<f64> {
    let mut lines = metrics.lines();
    lines.find_map(|line| line.strip_prefix(series)?.trim().parse().ok())
}

fn objective_gauge(metrics: &str, name: &str, objective: &str) -> Option<f64> {
    let labels = format!(r#"{{project="default",objective="{objective}"}}"#);
    gauge(metrics, &format!("vigilmon_objective_{name}{labels}"))
}

#[test]
fn members_that_each_meet_the_target_miss_it_together_in_every_interface() {
    let up = Up::start(&Options::coordinator());
    let (cli, rest) = (up.cli(), Rest::admin(&up).with_role("viewer"));
    let visitor = Visitor::operator(&up);
    for (name, url) in ["a", "b", "c"].map(|name| (name, add_member(&cli, name))) {
        cause_outage(&cli, name, &url);
    }
    let members = cli.rows(&["uptime"]);
    let each = |field: &'static str| members.iter().map(move |it| number(&it[field]));
    let target = each("uptime_percent").fold(100.0, f64::min);
    ok(
        &cli,
        &format!("objective add api --label service=api --target {target}"),
    );

    // The figures improve with time, so two readings of the CLI enclose the others.
    let first = json(&cli, "objective show api");
    let in_rest = rest.get("/objectives/api").data(200)["state"].take();
    let metrics = rest.get("/metrics").text();
    let page = visitor.get("/reports/objectives").expect(200);
    let last = json(&cli, "objective list")[0].take();
    let assert_enclosed = |field: &str, value: f64| {
        let range = number(&first[field])..=number(&last[field]);
        assert!(range.contains(&value), "{field}: {value} {range:?}");
    };
    let down = each("down_seconds").sum::<f64>();
    for state in [&first, &in_rest, &last] {
        assert!((number(&state["down_seconds"]) - down).abs() < 1e-6);
        assert_eq!(state["outages"], 3, "{state}");
        assert_eq!(state["members"], 3, "{state}");
        assert_eq!(state["inactive_members"], 0, "{state}");
        assert_eq!(state["most_downtime"].as_array().unwrap().len(), 3);
    }
    assert!(number(&first["uptime_percent"]) < target, "{first}");
    assert!(number(&first["budget_remaining_seconds"]) < 0.0, "{first}");
    for field in ["budget_seconds", "budget_remaining_seconds"] {
        assert_enclosed(field, number(&in_rest[field]));
        assert_enclosed(field, objective_gauge(&metrics, field, "api").unwrap());
    }
    let ratio = objective_gauge(&metrics, "uptime_ratio", "api").unwrap();
    let (cells, _) = page.body.rsplit_once("%</td><td class=\"budget").unwrap();
    for percent in [
        number(&in_rest["uptime_percent"]),
        (ratio * 10_000.0 + 1e-9).floor() / 100.0,
        cells.rsplit('>').next().unwrap().parse().unwrap(),
    ] {
        assert_enclosed("uptime_percent", percent);
    }
    let worst = first["most_downtime"][0]["name"].as_str().unwrap();
    page.shows("3 members").shows(&format!(">{worst}</a>"));
    let series = r#"vigilmon_monitor_uptime_ratio{project="default",monitor="a",window="24h"}"#;
    assert!((target / 100.0..1.0).contains(&gauge(&metrics, series).unwrap()));
    visitor.get("/reports/uptime").shows("Average uptime");

    ok(&cli, "heartbeat pause a");
    ok(&cli, "objective edit api --window 7d");
    assert!(ok(&cli, "objective list").contains("3 (1 inactive"));
    assert_eq!(gauge(&rest.get("/metrics").text(), series), None);
}

#[test]
fn an_objective_without_observed_time_has_no_budget() {
    let up = Up::start(&Options::coordinator());
    let (cli, rest) = (up.cli(), Rest::admin(&up));
    add_member(&cli, "job");
    ok(&cli, "heartbeat add new --every 1h --label service=new");
    let typo = cli.run(&words("objective add typo --label service=apo --target 99"));
    assert!(typo.err.contains("no monitor or heartbeat"), "{typo:?}");
    ok(&cli, "objective add new --label service=new --target 99");
    ok(&cli, "objective add api --label service=api --target 99");

    let metrics = rest.get("/metrics").text();
    for (arguments, members) in [
        ("typo", 0),
        ("new", 1),
        ("api --month 2020-01", 0),
        ("api --month 2999-01", 1),
    ] {
        let state = json(&cli, &format!("objective show {arguments}"));
        for field in [
            "uptime_percent",
            "budget_seconds",
            "budget_remaining_seconds",
        ] {
            assert_eq!(state.get(field), Some(&Value::Null), "{state}");
        }
        assert_eq!(state["members"], members, "{state}");
        assert_eq!(state["inactive_members"], members, "{state}");
    }
    assert_eq!(objective_gauge(&metrics, "target_ratio", "new"), Some(0.99));
    assert_eq!(objective_gauge(&metrics, "budget_seconds", "new"), None);
    let page = Visitor::operator(&up).get("/reports/objectives");
    page.shows("No monitors match").shows("Not observed");

    let scrape = rest.get("/metrics?labels=service=new").text();
    assert!(scrape.contains(r#"objective="new""#) && !scrape.contains(r#"objective="api""#));
    assert_eq!(rest.get("/objectives?month=May").invalid_keys(), ["month"]);
}

#[test]
fn all_problems_are_listed_and_a_project_has_at_most_100_objectives() {
    let up = Up::start(&Options::coordinator());
    let (cli, rest) = (up.cli(), Rest::admin(&up));
    let invalid = json!({
        "name": "a/b", "labels": {"team": ""}, "target": "100", "window": "91d", "time_zone": "Mars"
    });
    let mut keys = rest.post("/objectives", &invalid).invalid_keys();
    keys.sort();
    assert_eq!(keys, ["labels", "name", "target", "time_zone", "window"]);

    let entry = |n| format!("- {{name: o{n}, labels: {{n: {n}}}, target: 99}}\n");
    let list = |count| format!("objectives:\n{}", String::from_iter((0..count).map(entry)));
    let too_many = fails(&cli, &format!("apply {}", file(&up, &list(101))), 1);
    assert!(too_many.contains("at most 100"), "{too_many}");
    ok(&cli, &format!("apply {}", file(&up, &list(100))));
    let more = cli.run(&words("objective add more --label a=b --target 99"));
    assert!(more.err.contains("at most 100"), "{more:?}");
    ok(&cli, "objective edit o1 --target 98");
    assert!(fails(&cli, "objective edit o1 --rename o2", 1).contains("already exists"));
    let stale = rest.patch("/objectives/o1", &json!({"target": "97", "etag": "1"}));
    stale.error(409);
    assert_eq!(cli.rows(&words("objective list")).len(), 100);
}

#[test]
fn objectives_survive_a_restart_an_export_and_an_undone_removal() {
    let options = Options::coordinator();
    let mut up = Up::start(&options);
    let cli = up.cli();
    assert!(!ok(&cli, "export").contains("objectives"));
    let apply = format!("apply {}", file(&up, FILE));
    assert!(ok(&cli, &apply).contains("objective shop"));
    assert!(ok(&cli, &apply).contains("no changes"));
    let (exported, shop) = (ok(&cli, "export"), json(&cli, "objective show shop"));
    assert_eq!(shop["target_percent"], 99.95);
    assert_eq!(shop["time_zone"], "Europe/Berlin");

    ok(&cli, "objective edit api --target 99.5");
    ok(&cli, "objective remove shop");
    up.start_again(&options);
    let changes = ok(&cli, "changes");
    assert!(changes.contains("99.9 -> 99.5"), "{changes}");
    for change in &cli.rows(&["changes"])[..2] {
        cli.ok(&["undo", change["id"].as_str().unwrap()]);
    }
    assert_eq!(ok(&cli, "export"), exported);
    assert_eq!(json(&cli, "objective show shop")["id"], shop["id"]);
    assert!(ok(&cli, "audit").contains("objective.remove"));

    ok(&cli, "project add other");
    ok(
        &cli,
        &format!("--project other apply {}", file(&up, &exported)),
    );
    assert_eq!(ok(&cli, "--project other export"), exported);
    assert!(fails(&cli, "project remove other", 1).contains("2 objectives"));
    ok(&cli, "project remove other --force");
    up.start_again(&options);
    assert_eq!(ok(&cli, "export"), exported);
}

#[test]
fn an_editor_creates_edits_and_deletes_an_objective_in_the_dashboard() {
    let up = Up::start(&Options::coordinator());
    let (cli, editor) = (up.cli(), Visitor::with_role(&up, "editor"));
    let submit =
        |path: &str, values: &[(&str, &str)]| editor.submit_form(path, &editor.get(path), values);
    let invalid = submit("/new/objective", &[("name", "api"), ("target", "100")]);
    assert_eq!(invalid.status, 422, "{}", invalid.body);
    assert!(invalid.body.contains("leaves no error budget"));
    let values = [("name", "api"), ("labels", "team=<b>"), ("target", "99.9")];
    // Nothing has this label, which causes a warning.
    assert!(
        submit("/new/objective", &values)
            .body
            .contains("Objective saved")
    );
    let edited = submit("/reports/objectives/api/edit", &[("window", "month")]);
    assert!(edited.body.contains("Objective saved"), "{}", edited.body);
    assert_eq!(json(&cli, "objective show api")["window"], "month");

    let viewed = Visitor::with_role(&up, "viewer").get("/reports/objectives");
    assert!(viewed.body.contains("team=&#60;b&#62;") && !viewed.body.contains("/new/objective"));
    let removed = editor.post("/reports/objectives/api/remove", &[("sure", "yes")]);
    assert_eq!(removed.status, 303);
    assert!(
        editor
            .get("/reports/objectives")
            .body
            .contains("No objectives yet")
    );
}
