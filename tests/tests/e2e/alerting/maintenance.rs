//! Maintenance windows in uptime reports and on status pages.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use vigilmon_common::time::Time;
use vigilmon_tests::command_line::words;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;
use crate::operations::backups::restore;

/// A status page with two heartbeats that are up.
struct MaintenanceFixture {
    up: Up,
    ping_urls: [String; 2],
}

impl MaintenanceFixture {
    fn start() -> Self {
        let up = Up::start(&Options::coordinator());
        let ping_urls = ["billing", "search"].map(|name| {
            let url = up.cli().ok(&["heartbeat", "add", name, "--every", "1d"]);
            background::get(url.trim()).unwrap();
            url.trim().to_owned()
        });
        let fixture = Self { up, ping_urls };
        fixture.ok("status-page add acme --title Acme --monitors billing=Billing,search=Search");
        fixture.wait_for_status("up");
        fixture
    }

    fn ok(&self, line: &str) -> String {
        self.up.cli().ok(&words(line))
    }

    fn fail(&self, heartbeat: usize) {
        background::get(&format!("{}/fail", self.ping_urls[heartbeat])).unwrap();
    }

    fn get(&self, path: &str) -> String {
        let response = background::get(&self.up.url(&format!("/status/acme{path}"))).unwrap();
        assert_eq!(response.status, 200, "{path}");
        response.body
    }

    fn summary(&self) -> Value {
        serde_json::from_str(&self.get("/summary.json")).unwrap()
    }

    fn wait_for_status(&self, status: &str) -> Value {
        wait::until(&format!("the page is {status}"), WAIT_TIMEOUT, || {
            Some(self.summary()).filter(|summary| summary["status"] == status)
        })
    }

    fn uptime(&self, name: &str) -> Value {
        self.up.cli().rows(&["uptime", name]).remove(0)
    }

    fn apply(&self, yaml: &str) -> String {
        std::fs::write(self.up.directory().join("windows.yaml"), yaml).unwrap();
        self.ok("apply -f windows.yaml")
    }
}

fn time(value: &Value) -> Time {
    Time::parse_rfc3339(value.as_str().unwrap()).unwrap()
}

#[test]
fn a_failure_during_a_window_is_maintenance_until_the_window_ends() {
    let fixture = MaintenanceFixture::start();
    let add =
        "maintenance add secret-name --monitor billing --for 1h --reason secret-reason --announce";
    let add = [words(add), vec!["New <b>database</b>"]].concat();
    let window = fixture.up.cli().json(&add);
    let summary = fixture.summary();
    assert_eq!(summary["status"], "up");
    let listed = &summary["maintenance"][0];
    assert_eq!(listed["status"], "in_progress");
    assert_eq!(listed["text"], "New <b>database</b>");
    assert_eq!(listed["affected"], json!(["Billing"]));

    fixture.fail(0);
    let summary = fixture.wait_for_status("maintenance");
    assert_eq!(summary["entries"][0]["status"], "maintenance");
    assert!(fixture.get("").contains("<h1>Maintenance in progress</h1>"));
    assert!(fixture.get("/badge/Billing.svg").contains("Maintenance"));
    for path in ["", "/feed.atom", "/summary.json"] {
        let body = fixture.get(path);
        assert!(body.contains("database"), "{path}");
        let id = window["id"].as_str().unwrap();
        for private in ["secret-", id, "Billing is down", "Outages:"] {
            assert!(!body.contains(private), "{path}: {private}");
        }
        assert_eq!(body.contains("<b>database"), path == "/summary.json");
    }
    let uptime = fixture.uptime("billing");
    assert_eq!(
        (&uptime["down_seconds"], &uptime["outages"]),
        (&json!(0), &json!(0))
    );
    assert!(fixture.ok("uptime").contains("MAINTENANCE"));
    let visitor = Visitor::operator(&fixture.up);
    visitor.get("/publish/pages").shows("1 under maintenance");
    visitor.get("/alerts/silences").shows("database");

    fixture.fail(1);
    fixture.wait_for_status("partial");

    let ended = fixture
        .up
        .cli()
        .json(&["maintenance", "remove", "secret-name"]);
    let summary = fixture.wait_for_status("down");
    assert_eq!(summary["maintenance"], json!([]));
    assert!(time(&summary["entries"][0]["since"]) >= time(&ended["ended_at"]));
    let feed = fixture.get("/feed.atom");
    let id = listed["id"].as_str().unwrap();
    for text in ["Billing is down", "Maintenance completed", id] {
        assert!(feed.contains(text), "{text}: {feed}");
    }
    assert_eq!(fixture.uptime("billing")["outages"], 1);
}

#[test]
fn moving_only_the_start_of_a_recurring_window_warns_about_its_length() {
    let fixture = MaintenanceFixture::start();
    let cli = fixture.up.cli();
    let run = |line: &str| cli.run(&words(line)).err;
    run("maintenance add backup --monitor billing --at 02:00 --until 03:00 --every daily --tz UTC");
    let warning = run("maintenance edit backup --at 04:00");
    assert!(warning.contains("lasts 23h instead of 1h"), "{warning}");
    assert_eq!(run("maintenance edit backup --at 04:00 --for 1h"), "");
}

#[test]
fn an_edit_moves_or_extends_a_window_and_does_not_change_the_past() {
    let fixture = MaintenanceFixture::start();
    let cli = fixture.up.cli();
    let json = |line: &str| cli.json(&words(line));
    let added = json(
        "maintenance add upgrade --monitor billing --at 2099-01-10T02:00 --for 1h \
         --tz Europe/Berlin --announce Upgrade",
    );
    let moved = json("maintenance edit upgrade --at 04:00 --tz Europe/Berlin");
    let window = json!([
        {"starts_at": "2099-01-10T03:00:00.000Z", "ends_at": "2099-01-10T04:00:00.000Z"}
    ]);
    assert_eq!(moved["next"], window);
    for key in ["id", "name", "monitors", "announce", "created_at"] {
        assert_eq!(moved[key], added[key], "{key}");
    }

    // An outage before the edit stays an outage, although the window now starts before it.
    fixture.fail(0);
    fixture.wait_for_status("partial");
    let start = added["created_at"].as_str().unwrap();
    json(&format!("maintenance edit upgrade --at {start}"));
    fixture.wait_for_status("maintenance");
    assert_eq!(fixture.uptime("billing")["outages"], 1);

    let extended = json("maintenance edit upgrade --for 3h");
    let end = time(&extended["next"][0]["ends_at"]);
    assert_eq!(end.since(time(&added["created_at"])).as_secs(), 3 * 3600);
    json("maintenance edit upgrade --for 3h");
    let audit = cli.rows(&["audit"]);
    let updates = audit
        .iter()
        .filter(|it| it["action"] == "maintenance.update");
    assert_eq!(updates.count(), 3);

    json("maintenance edit upgrade --monitor search");
    fixture.wait_for_status("partial");
}

#[test]
fn a_short_window_is_counted_exactly_and_survives_a_restart() {
    let mut fixture = MaintenanceFixture::start();
    // Neither of these is planned downtime.
    fixture.ok("silence add --for 1h");
    fixture.ok("maintenance add quiet --severity info --for 1h");
    fixture.ok("maintenance add short --monitor billing --for 2s");
    wait::until_true_slow("the window has ended", WAIT_TIMEOUT, || {
        !fixture.ok("maintenance list").contains("short")
    });
    assert_eq!(fixture.summary()["maintenance"], json!([]));
    fixture.ok("heartbeat edit billing --rename invoices");
    let feed = fixture.get("/feed.atom");
    assert!(feed.contains("Some services may be unavailable"), "{feed}");

    fixture.up.stop();
    fixture.up.start_again(&Options::coordinator());
    assert_eq!(fixture.uptime("invoices")["maintenance_seconds"], 2);
    assert_eq!(fixture.uptime("search")["maintenance_seconds"], 0);
    let ids = |feed: &str| -> Vec<String> {
        let lines = feed.lines().filter(|line| line.starts_with("<id>"));
        lines.map(str::to_owned).collect()
    };
    assert_eq!(ids(&fixture.get("/feed.atom")), ids(&feed));
    let csv = fixture.ok("uptime invoices -o csv");
    assert!(csv.contains(",outages,maintenance_seconds\r\n") && csv.ends_with(",0,2\r\n"));
    let rest = Rest::admin(&fixture.up)
        .get("/uptime?refs=invoices")
        .data(200);
    assert_eq!(rest[0]["maintenance_seconds"], 2);
    let visitor = Visitor::operator(&fixture.up);
    visitor.get("/heartbeats/invoices").shows("2s maintenance");
}

#[test]
fn the_live_stream_reports_the_end_of_a_window() {
    let fixture = MaintenanceFixture::start();
    let url = fixture.up.url("");
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let request = "GET /status/acme/live HTTP/1.0\r\nhost: 127.0.0.1\r\n\r\n";
    stream.write_all(request.as_bytes()).unwrap();
    fixture.ok("maintenance add short --for 2s");
    // The page is requested only after an event. Each keep-alive line counts toward the deadline.
    let mut lines = BufReader::new(stream).lines();
    wait::until_true(
        "an event is sent when the maintenance window ends",
        WAIT_TIMEOUT,
        || {
            lines.next().unwrap().unwrap().starts_with("data:")
                && fixture.get("/feed.atom").contains("Maintenance completed")
        },
    );
}

#[test]
fn applying_a_file_announces_a_window_and_cannot_backdate_it() {
    let fixture = MaintenanceFixture::start();
    let daily = "maintenance:\n  - {name: nightly, at: '03:00', every: daily, for: 1s";
    fixture.apply(&format!(
        "{daily}, monitor: search, announce: Reindexing}}\n"
    ));
    let listed = fixture.summary()["maintenance"].as_array().unwrap().clone();
    assert!((7..=8).contains(&listed.len()), "{listed:?}");
    assert_eq!(fixture.get("").matches("Reindexing").count(), 1);
    assert_eq!(fixture.apply(&fixture.ok("export")), "no changes\n");

    // An older client does not know the field, so it keeps its value.
    let old = json!({"name": "nightly", "at": "03:00", "every": "daily", "duration_seconds": 2});
    let request = json!({"configuration": {"maintenance": [old]}});
    Rest::admin(&fixture.up)
        .post("/config/apply", &request)
        .data(200);
    assert_eq!(fixture.summary()["maintenance"][0]["text"], "Reindexing");
    fixture.apply(&format!("{daily}, monitor: search}}\n"));
    assert!(!fixture.get("").contains("Reindexing"));

    let before = fixture.uptime("billing");
    let (since, until) = (
        before["since"].as_str().unwrap(),
        before["until"].as_str().unwrap(),
    );
    fixture.apply(&format!(
        "maintenance:\n  - {{name: nightly, at: '{since}', for: 1h}}\n"
    ));
    let after = fixture
        .up
        .cli()
        .rows(&["uptime", "billing", "--until", until]);
    assert_eq!(
        after[0]["maintenance_seconds"],
        before["maintenance_seconds"]
    );
    assert!(time(&fixture.summary()["maintenance"][0]["starts_at"]) >= time(&before["until"]));
}

#[test]
fn an_announcement_that_cannot_be_shown_is_rejected_with_the_reason() {
    let fixture = MaintenanceFixture::start();
    let long = "x".repeat(1001);
    for (command, text, reason) in [
        ("silence add", "Soon", "only maintenance windows"),
        (
            "maintenance add w --severity info",
            "Soon",
            "limited to channels",
        ),
        ("maintenance add w", &long, "1001 characters"),
        ("maintenance add w", "a\u{1b}b", "U+001B"),
    ] {
        let line: Vec<_> = command
            .split(' ')
            .chain(["--for", "1h", "--announce", text])
            .collect();
        let done = fixture.up.cli().run(&line);
        let error = done.err.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(done.code, 1, "{done:#?}");
        assert!(
            error.contains("--announce") && error.contains(reason),
            "{error}"
        );
    }
    assert!(fixture.up.cli().rows(&["silence", "list"]).is_empty());
}

#[test]
fn the_dashboard_announces_a_window_and_silences_a_heartbeat() {
    let fixture = MaintenanceFixture::start();
    let visitor = Visitor::operator(&fixture.up);
    visitor.get("/new/maintenance").shows("name=\"announce\"");
    assert!(
        !visitor
            .get("/new/silence")
            .body
            .contains("name=\"announce\"")
    );
    let fields = [
        ("name", "w"),
        ("scope", "all"),
        ("for", "1h"),
        ("announce", " One\r\nTwo "),
    ];
    visitor.post("/new/maintenance", &fields).expect(303);
    assert_eq!(fixture.summary()["maintenance"][0]["text"], "One\nTwo");

    visitor
        .get("/heartbeats/search")
        .shows("Silence for 1 hour");
    visitor.post("/heartbeats/search/silence", &[]).expect(303);
    let silence = fixture.up.cli().rows(&["silence", "list"]).remove(1);
    assert_eq!(silence["monitors"], json!(["search"]));
    let window = &silence["next"][0];
    assert_eq!(
        time(&window["ends_at"])
            .since(time(&window["starts_at"]))
            .as_secs(),
        3600
    );
}

#[test]
fn comments_and_exclusions_need_an_editor_and_survive_a_restart_and_a_backup() {
    let mut fixture = MaintenanceFixture::start();
    let (cli, rest) = (fixture.up.cli(), Rest::admin(&fixture.up));
    fixture.fail(0);
    fixture.fail(1);
    let incident = cli
        .rows(&["incident", "list", "--monitor", "billing"])
        .remove(0);
    let id = incident["id"].as_str().unwrap();
    let path = |action: &str| format!("/incidents/{id}/{action}");
    let rejected = rest.post(&path("exclude"), &json!({})).error(409);
    assert!(rejected.contains("is still open"), "{rejected}");
    for url in &fixture.ping_urls {
        background::get(url).unwrap();
    }

    let viewer = rest.with_role("viewer");
    for (action, body) in [("comment", json!({"text": "No"})), ("exclude", json!({}))] {
        assert_eq!(viewer.post(&path(action), &body).status, 403, "{action}");
    }
    cli.ok(&["incident", "comment", id, "Planned work"]);
    cli.ok(&["incident", "exclude", id]);
    cli.ok(&["incident", "exclude", id, "--undo"]);
    assert_eq!(fixture.uptime("billing")["outages"], 1);
    for _ in 0..2 {
        let excluded = rest.post(&path("exclude"), &json!({})).data(200);
        assert_eq!(excluded["excluded"], true);
    }
    let audit = cli.rows(&["audit"]);
    let count = |action: &str| audit.iter().filter(|it| it["action"] == action).count();
    let actions = ["incident.comment", "incident.exclude", "incident.include"];
    assert_eq!(actions.map(count), [1, 2, 1]);
    cli.ok(&["heartbeat", "edit", "billing", "--rename", "invoices"]);

    let assert_kept = |up: &Up| {
        let cli = up.cli();
        let incident = cli.json(&["incident", "show", id]);
        assert_eq!(incident["excluded"], true);
        assert_eq!(incident["transitions"][2]["note"], "Planned work");
        for (name, outages) in [("invoices", 0), ("search", 1)] {
            assert_eq!(cli.rows(&["uptime", name])[0]["outages"], outages, "{name}");
        }
        assert!(cli.rows(&["maintenance", "list"]).is_empty());
        let feed = background::get(&up.url("/status/acme/feed.atom"))
            .unwrap()
            .body;
        assert!(
            feed.contains("Search is down") && !feed.contains("Billing is down"),
            "{feed}"
        );
    };
    assert_kept(&fixture.up);
    fixture.up.stop();
    fixture.up.start_again(&Options::coordinator());
    assert_kept(&fixture.up);

    let into = tempfile::tempdir().unwrap();
    let (file, data) = (into.path().join("backup"), into.path().join("data"));
    fixture.up.cli().ok(&["backup", file.to_str().unwrap()]);
    let (code, stderr) = restore(&file, &data, Some(&fixture.up.data()));
    assert_eq!(code, 0, "{stderr}");
    std::fs::copy(
        fixture.up.data().join("context.toml"),
        data.join("context.toml"),
    )
    .unwrap();
    drop(fixture);
    assert_kept(&Up::start_in(into, &Options::coordinator()));
}
