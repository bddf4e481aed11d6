//! Alerts from Alertmanager and Grafana.

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::alertmanager::Alertmanager;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::{add_project, fails, ok};
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::blocks;
use vigilmon_tests::receiver::SECRET;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

mod routing;

const MANUAL: &str = "alerting/incoming-alerts.md";
const START: &str = "2020-01-01T00:00:00Z";

fn url(cli: &Cli) -> String {
    ok(cli, "incoming url").trim().to_owned()
}

/// The status and body of the response.
fn send(method: Method, url: &str, body: &str) -> (u16, String) {
    let response = background::send(method, url, "application/json", body.as_bytes()).unwrap();
    (response.status, response.body)
}

fn post(url: &str, alerts: impl IntoIterator<Item = Value>) -> u16 {
    let body = json!({"alerts": Vec::from_iter(alerts)});
    send(Method::POST, url, &body.to_string()).0
}

fn alert(name: &str, severity: &str) -> Value {
    json!({"labels": {"alertname": name, "severity": severity}, "startsAt": START})
}

fn open_incidents(cli: &Cli) -> Vec<Value> {
    cli.rows(&["incident", "list", "--open"])
}

#[track_caller]
fn wait_for_loss(cli: &Cli, about: &str) -> Value {
    wait::until(about, WAIT_TIMEOUT, || {
        open_incidents(cli)
            .into_iter()
            .find(|it| it["system"]["about"] == about)
    })
}

/// The Alertmanager configuration on the setup page.
fn dashboard_snippet(operator: &Visitor) -> String {
    let page = operator.get("/alerts/incoming");
    let (_, rest) = page.body.split_once("id=\"snippet-1\">").unwrap();
    let (snippet, _) = rest.split_once("</code>").unwrap();
    snippet.replace("&#39;", "'").replace("&#34;", "\"")
}

#[test]
fn the_alertmanager_snippets_keep_the_previous_receivers() {
    const PREVIOUS: &str = "    - receiver: pager
      group_by: [namespace]
      routes:
        - {matchers: ['team=\"db\"'], receiver: dba}
receivers:
  - name: pager
  - name: dba
";
    let up = Up::start(&Options::coordinator());
    let manual = blocks(MANUAL, "yaml");
    for snippet in [&manual[0], &dashboard_snippet(&Visitor::operator(&up))] {
        let with_previous = snippet.replace("\nreceivers:\n", &format!("\n{PREVIOUS}"));
        for (labels, alone, both) in [
            ("alertname=DiskFull", "vigilmon", "vigilmon,pager"),
            ("alertname=DiskFull team=db", "vigilmon", "vigilmon,dba"),
            ("team=shop", "vigilmon", "vigilmon,pager"),
            ("alertname=WatchdogStuck", "vigilmon", "vigilmon,pager"),
            ("alertname=Watchdog", "discard", "pager"),
            ("alertname=InfoInhibitor", "discard", "pager"),
        ] {
            let found = [snippet, &with_previous].map(|it| Alertmanager::receivers(it, labels));
            assert_eq!(found, [alone, both], "{labels}");
        }

        // The previous route would inherit any other setting of the root.
        let root = "route:\n  receiver: discard\n  routes:\n";
        assert!(snippet.starts_with(root), "{snippet}");
        let watchdog = manual[1].strip_prefix("route:\n  routes:\n").unwrap();
        let (route, receiver) = watchdog.split_once("receivers:\n").unwrap();
        let with_watchdog = with_previous.replace(root, &format!("{root}{route}")) + receiver;
        for (labels, expected) in [
            ("alertname=Watchdog", "watchdog,pager"),
            ("alertname=DiskFull", "vigilmon,pager"),
        ] {
            assert_eq!(Alertmanager::receivers(&with_watchdog, labels), expected);
        }
    }
}

#[test]
fn the_watchdog_recipe_keeps_its_heartbeat_up() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let url = ok(&cli, "heartbeat add prometheus --every 3m --grace 1m");
    let recipe = blocks(MANUAL, "yaml")[1]
        .replace(
            "route:\n",
            "route:\n  receiver: watchdog\n  group_wait: 0s\n",
        )
        .replace("_interval: 1m", "_interval: 1s")
        .replace("https://vigilmon.example.com/ping/TOKEN", url.trim());
    let alertmanager = Alertmanager::with_config(&recipe);
    let watchdog = json!([{"labels": {"alertname": "Watchdog"}, "endsAt": "2094-01-01T00:00:00Z"}]);
    alertmanager.post("/api/v2/alerts", &watchdog);
    wait::until_true_slow("the ping is repeated", WAIT_TIMEOUT, || {
        cli.json(&["heartbeat", "show", "prometheus"])["pings"].as_u64() >= Some(2)
    });
    let shown = cli.json(&["heartbeat", "show", "prometheus"]);
    assert_eq!(shown["status"], "up");
    assert!(ok(&cli, "heartbeat body prometheus 1").contains(r#""status":"firing""#));
    assert_eq!(cli.rows(&["incident", "list"]).len(), 0);
}

#[test]
fn the_snippet_connects_alertmanager() {
    let fixture = Fixture::with_email();
    let operator = Visitor::operator(&fixture.up);
    operator.get("/alerts/incoming").shows("None since");
    let snippet = dashboard_snippet(&operator);
    let documented = blocks(MANUAL, "yaml").remove(0);
    let placeholder = "https://vigilmon.example.com/ping/alerts/KEY";
    assert_eq!(
        snippet.trim(),
        documented.replace(placeholder, &url(&fixture.cli)).trim()
    );
    let alertmanager = Alertmanager::with_config(&snippet.replace(
        "group_interval: 1m",
        "group_interval: 1s\n      group_wait: 0s",
    ));
    let set = |ends_at: &str| {
        let alerts = json!([{
            "labels": {"alertname": "DiskFull", "instance": "<b>db1</b>"},
            "annotations": {"summary": "<i>At</i> `97%`"},
            "startsAt": START, "endsAt": ends_at,
        }]);
        alertmanager.post("/api/v2/alerts", &alerts);
    };
    let name = "DiskFull (<b>db1</b>)";

    set("2094-01-01T00:00:00Z");
    let opened = fixture.wait_for("incident.opened", name);
    assert_eq!(opened.body["data"]["monitor"]["kind"], "alert");
    let mail = fixture.wait_for_mail("FIRING: ", name);
    assert!(!mail.html.unwrap().contains("<i>At"));
    let incident = format!("/incidents/{}", opened.incident());
    operator.get("/").shows("1 firing alert");
    for path in ["/", "/incidents", &incident] {
        let page = operator.get(path).shows("DiskFull (&#60;b&#62;db1");
        assert!(
            !page.body.contains("<i>At") && !page.body.contains("<code>97%"),
            "{path}"
        );
    }
    operator.get("/alerts/incoming").shows("with 1 alert");

    set("2020-01-02T00:00:00Z");
    fixture.wait_for_mail("RESOLVED: ", name);
    let error = fails(
        &fixture.cli,
        &format!("incident exclude {}", opened.incident()),
        1,
    );
    assert!(error.contains("incoming alert"), "{error}");
}

#[test]
fn an_alert_survives_a_crash_escalates_and_pages_once() {
    let mut fixture = Fixture::start();
    let (cli, url) = (fixture.cli.clone(), url(&fixture.cli));
    let manager = fixture.receiver.url("manager");
    ok(
        &cli,
        &format!("channel add manager --webhook {manager} --secret {SECRET}"),
    );
    ok(&cli, "heartbeat add Disk --every 1h");
    ok(&cli, "route add same-name --monitor Disk --to manager");
    ok(
        &cli,
        &format!("route add alerts --label incoming=true --to {HOOK} --then 3s=manager"),
    );
    assert_eq!(post(&url, [alert("Disk", "page")]), 200);
    fixture.up.process().kill();
    fixture.restart();
    assert_eq!(post(&url, [alert("Disk", "page")]), 200);
    let step = fixture
        .receiver
        .wait_for("manager", "the step", WAIT_TIMEOUT, |_| true);
    assert_eq!(step.body["data"]["step"]["route"], "alerts");
    let id = step.incident();
    assert!(ok(&cli, "incident list").contains("FIRING Disk"));

    // An alert that Vigilmon itself sent opens nothing.
    assert_eq!(post(&url, [json!({"labels": {"incident": id}})]), 200);
    assert_eq!(open_incidents(&cli).len(), 1);
    ok(&cli, &format!("incident ack {id}"));
    let error = fails(&cli, &format!("incident resolve {id}"), 1);
    assert!(error.contains("the sender has not resolved"), "{error}");
    ok(&cli, &format!("incident resolve {id} --force"));
    assert_eq!(post(&url, [alert("Disk", "page")]), 200);
    fixture
        .receiver
        .wait_for(HOOK, "the next page", WAIT_TIMEOUT, |it| {
            it.incident() != id
        });
    let events = fixture.webhook_events("Disk");
    assert_eq!(
        events.iter().filter(|it| *it == "incident.opened").count(),
        2
    );
}

#[test]
fn an_incident_lists_its_delivery_after_a_storm_of_later_alerts() {
    // More than one page of the delivery log.
    const STORM: usize = 520;
    let fixture = Fixture::start();
    let url = url(&fixture.cli);
    assert_eq!(post(&url, [alert("First", "page")]), 200);
    let incident = fixture.wait_for("incident.opened", "First");
    let storm = (0..STORM).map(|it| alert(&format!("Storm{it}"), "page"));
    assert_eq!(post(&url, storm), 200);
    wait::until_true_slow("the storm is delivered", WAIT_TIMEOUT, || {
        fixture.receiver.messages(HOOK).len() > STORM
    });

    let page = Visitor::operator(&fixture.up).get(&format!("/incidents/{}", incident.incident()));
    assert!(page.body.contains("<li class=\"sent\">"), "{}", page.body);
}

#[test]
fn invalid_requests_are_rejected_and_lost_alerts_are_reported() {
    let mut up = Up::start(&Options::coordinator());
    let cli = up
        .cli()
        .env("VIGILMON_TOKEN", &add_project(&up.cli(), "tenant", ""));
    let (previous, url) = (url(&cli), ok(&cli, "incoming url --rotate"));
    let (url, valid) = (url.trim(), r#"{"alerts": [{}]}"#);
    for (method, url, body, status, cause) in [
        (Method::POST, url, "alert=1", 400, "alertname"),
        (Method::POST, url, "[{}]", 400, "alertname"),
        (Method::POST, url, &"[".repeat(100_000), 400, "levels deep"),
        (Method::POST, &format!("{url}x"), valid, 404, "unknown key"),
        (
            Method::POST,
            &format!("{url}/api/v2/alerts"),
            valid,
            404,
            "Alertmanager",
        ),
        (Method::DELETE, url, valid, 405, "POST or PUT"),
        (Method::GET, &previous, "", 404, "unknown key"),
    ] {
        let response = send(method, url, body);
        assert!(
            response.0 == status && response.1.contains(cause),
            "{response:?}"
        );
    }
    assert_eq!(open_incidents(&cli).len(), 0);

    assert_eq!(send(Method::PUT, &previous, valid).0, 404);
    wait_for_loss(&cli, "previous alert URL");
    assert_eq!(send(Method::POST, url, &" ".repeat(5 << 20)).0, 413);
    wait_for_loss(&cli, "alert limits");
    let warnings = (0..101).map(|n| alert(&format!("Slow{n}"), "warning"));
    assert_eq!(post(url, warnings.chain([alert("Page", "critical")])), 403);
    assert_eq!(
        wait_for_loss(&cli, "alert routing")["system"]["affected"],
        json!(["Page"])
    );
    up.start_again(&Options::coordinator());
    assert_eq!(open_incidents(&cli).len(), 104);
    assert_eq!(open_incidents(&up.cli()).len(), 0);
    assert!(!up.process().log().contains("ak_"));

    ok(&up.cli(), "project remove tenant --force");
    assert_eq!(post(url, [alert("Page", "critical")]), 404);
    up.start_again(&Options::coordinator());
}

#[test]
fn a_standby_forwards_a_large_request_and_a_failover_repeats_no_page() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 2);
    let cli = cluster.nodes[1].cli();
    let url = url(&cli);
    let url = cluster.nodes[1].url(&url[url.find("/ping/").unwrap()..]);
    let alerts = (0..150).map(|n| {
        let mut alert = alert(&format!("Slow{n}"), "warning");
        alert["annotations"] = json!({"description": "x".repeat(1_000)});
        alert
    });
    assert_eq!(post(&url, alerts.clone()), 200);
    let before = open_incidents(&cli);
    assert_eq!(before.len(), 150);
    cluster.nodes[0].process().kill();
    cluster.leader_among(&[1]);
    assert_eq!(post(&url, alerts), 200);
    assert_eq!(open_incidents(&cli), before);
}

#[test]
fn an_acknowledged_critical_alert_stays_in_headlines_and_team_reports() {
    let fixture = Fixture::start();
    let (cli, url) = (&fixture.cli, url(&fixture.cli));
    let operator = Visitor::operator(&fixture.up);
    let alerts = [
        ("Disk", "page", "shop", "db1"),
        ("Disk", "page", "shop", "db2"),
        ("Lag", "page", "core", "db1"),
        ("Slow", "warning", "shop", "db1"),
    ];
    let alerts = alerts.map(|(name, severity, team, host)| {
        json!({"labels": {"alertname": name, "severity": severity, "team": team, "host": host}})
    });
    assert_eq!(post(&url, alerts), 200);
    for incident in open_incidents(cli) {
        cli.ok(&["incident", "ack", incident["id"].as_str().unwrap()]);
    }
    let headline = ">3 critical alerts are firing<";
    for path in ["/", "/wall"] {
        operator.get(path).shows(headline).shows("Disk (2 alerts)");
        let filtered = operator.get(&format!("{path}?q=api")).expect(200);
        assert!(!filtered.body.contains(headline), "{path}");
    }

    let firing = json!({"total": 2, "alerts": [{"name": "Disk (2 alerts)", "count": 2}]});
    for (name, only, expected) in [("team", false, firing), ("customer", true, Value::Null)] {
        let webhook = fixture.receiver.url(name);
        let report = format!("--report daily --report-label team=shop --report-only={only}");
        ok(
            cli,
            &format!("channel add {name} --webhook {webhook} --secret {SECRET} {report}"),
        );
        ok(cli, &format!("channel test {name} --report"));
        let report = fixture
            .receiver
            .wait_for(name, "the report", WAIT_TIMEOUT, |it| {
                it.kind() == "report.uptime"
            });
        assert_eq!(report.body["data"]["report"]["firing"], expected);
    }

    let job = cli.json(&["heartbeat", "add", "job", "--every", "1h"]);
    let fail = format!("{}/fail", job["ping_url"].as_str().unwrap());
    assert_eq!(send(Method::POST, &fail, "").0, 200);
    for path in ["/", "/wall"] {
        wait::until_true("the outage replaces the headline", WAIT_TIMEOUT, || {
            operator.get(path).body.contains("heartbeat is down<")
        });
    }
}

/// Sends a firing and its resolution.
fn fire_and_resolve(url: &str, mut alert: Value) {
    assert_eq!(post(url, [alert.clone()]), 200);
    alert["status"] = json!("resolved");
    assert_eq!(post(url, [alert]), 200);
}

#[test]
fn the_dashboard_describes_held_alerts() {
    let up = Up::start(&Options::coordinator());
    let (url, operator) = (url(&up.cli()), Visitor::operator(&up));
    for _ in 0..3 {
        fire_and_resolve(&url, alert("Disk", "page"));
    }
    // Without a channel, a system incident is open too.
    let incidents = || operator.get("/incidents?label=alertname=Disk");
    let list = incidents().shows(">flapping<");
    assert!(!list.body.contains(">ongoing<"));
    assert_eq!(post(&url, [alert("Disk", "page")]), 200);
    incidents().shows(">ongoing<");

    let everything = "Everything, including incoming alerts";
    operator.get("/new/silence").shows(everything);
    let fields = [("scope", "all"), ("for", "1h")];
    operator.post("/new/silence", &fields).expect(303);
    operator.get("/alerts/silences").shows(everything);
}

#[test]
fn the_source_of_an_alert_is_a_link_that_survives_a_restart() {
    let mut fixture = Fixture::with_email();
    let url = url(&fixture.cli);
    let short = "https://prometheus.test/graph";
    let long = format!("https://grafana.test/d/{}", "x".repeat(1_500));
    let (mut disk, mut lag) = (alert("Disk", "page"), alert("Lag", "page"));
    disk["generatorURL"] = json!(short);
    // The line for `note` would fit only without the source.
    disk["annotations"] = json!({"summary": "Full", "note": "x".repeat(980)});
    lag["panelURL"] = json!("javascript:alert(1)");
    lag["dashboardURL"] = json!(long);
    lag["generatorURL"] = json!(short);
    assert_eq!(post(&url, [disk, lag]), 200);
    let mail = fixture.wait_for_mail("FIRING: ", "Disk");
    assert!(mail.text.unwrap().contains(&format!("Source: {short}")));
    let mail = fixture.wait_for_mail("FIRING: ", "Lag");
    assert!(!mail.text.unwrap().contains("Source:"));

    fixture.restart();
    let operator = Visitor::operator(&fixture.up);
    for (name, source) in [("Disk", short), ("Lag", long.as_str())] {
        let opened = fixture.wait_for("incident.opened", name);
        let (id, monitor) = (opened.incident(), &opened.body["data"]["monitor"]);
        assert_eq!(monitor["source_url"], source);
        assert_eq!(monitor["description"], Value::Null);
        let show = ["incident", "show", id];
        assert_eq!(fixture.cli.json(&show)["monitor"]["source_url"], source);
        assert!(fixture.cli.ok(&show).contains(source));
        operator
            .get(&format!("/incidents/{id}"))
            .shows(&format!("href=\"{source}\""));
    }
}

#[test]
fn the_page_of_an_alert_silences_only_that_alert() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let on = |host: &str| json!({"labels": {"alertname": "Disk", "host": host}});
    assert_eq!(post(&url(&cli), [on("db1"), on("db2"), json!({})]), 200);
    let path = |name: &str| {
        let all = open_incidents(&cli);
        let found = all.iter().find(|it| it["monitor"]["name"] == name);
        format!("/incidents/{}", found.unwrap()["id"].as_str().unwrap())
    };
    let paths = ["Disk (db1)", "Disk (db2)", "Alert"].map(path);
    let has_button = |path: &String| operator.get(path).body.contains("Silence for 1 hour");
    assert_eq!(paths.each_ref().map(has_button), [true, true, false]);

    // Without a rule, the silence would hold every alert.
    operator
        .post(&format!("{}/silence", paths[2]), &[])
        .expect(422);
    operator
        .post(&format!("{}/silence", paths[0]), &[])
        .expect(303);
    assert_eq!(paths.each_ref().map(has_button), [false, true, false]);
    operator
        .get(&paths[0])
        .shows("A silence holds every alert that has its labels");
    assert_eq!(
        cli.rows(&["silence", "list"])[0]["labels"],
        json!({"alertname": "Disk", "host": "db1", "incoming": "true"})
    );
}

#[test]
fn the_summary_counts_the_incidents_of_each_rule() {
    let up = Up::start(&Options::coordinator());
    let (cli, url) = (up.cli(), url(&up.cli()));
    let on = |host: &str| json!({"labels": {"alertname": "Disk", "host": host}, "startsAt": START});
    assert_eq!(post(&url, [on("db1"), alert("Cpu", "warning")]), 200);
    let first = cli.rows(&["incident", "list", "--label", "host=db1"]);
    cli.ok(&["incident", "ack", first[0]["id"].as_str().unwrap()]);
    fire_and_resolve(&url, on("db1"));
    fire_and_resolve(&url, on("db2"));

    let rows = cli.rows(&["incident", "list", "--summary"]);
    let columns = |row: &Value| {
        json!([
            row["name"],
            row["incidents"],
            row["acknowledged"],
            row["median_duration_seconds"].is_number()
        ])
    };
    assert_eq!(
        rows.iter().map(columns).collect::<Value>(),
        json!([["Disk", 2, 1, true], ["Cpu", 1, 0, false]])
    );
    let table = ok(&cli, "incident list --summary --open");
    assert!(table.contains("Cpu") && !table.contains("Disk"), "{table}");
}

#[test]
fn the_documented_routes_divide_alerts_between_two_rotations() {
    let fixture = Fixture::start();
    let cli = &fixture.cli;
    for name in ["phone-a", "phone-b", "phone-c", "phone-d", "chat"] {
        let webhook = fixture.receiver.url(name);
        ok(
            cli,
            &format!("channel add {name} --webhook {webhook} --secret {SECRET}"),
        );
    }
    let commands = blocks(MANUAL, "sh")
        .into_iter()
        .find(|it| it.contains("--rotation"));
    for line in commands.unwrap().replace('\'', "").lines() {
        ok(cli, line.strip_prefix("vigilmon ").unwrap());
    }
    let alerts = ["shop", "db"].map(|team| json!({"labels": {"alertname": team, "team": team}}));
    assert_eq!(post(&url(cli), alerts), 200);
    let received = |members: [&str; 2]| {
        let all = members
            .into_iter()
            .flat_map(|it| fixture.receiver.messages(it));
        let alerts = all.filter(|it| it.body["data"]["monitor"]["kind"] == "alert");
        Vec::from_iter(alerts.map(|it| it.monitor().to_owned()))
    };
    let pages = || [["phone-a", "phone-b"], ["phone-c", "phone-d"]].map(received);
    wait::until_true("both rotations are paged", WAIT_TIMEOUT, || {
        pages().iter().all(|it| !it.is_empty())
    });
    assert_eq!(pages(), [["shop"], ["db"]]);
}
