//! The JSON output and exit codes of commands, which scripts rely on.

use vigilmon_store::FORMAT;
use vigilmon_tests::cli::run_without_context;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::{programs, wait};

use crate::cli::edits::run;
use crate::fixture::{CHECK_INTERVAL, Fixture, HOOK, WAIT_TIMEOUT, without_scheme};

/// The maximum width of a table.
const COLUMNS: usize = 80;

#[test]
fn the_version_is_printed_with_the_data_format() {
    let version = env!("CARGO_PKG_VERSION");
    for name in ["vigilmon", "vigilmon-coordinator"] {
        let builder = ProcessBuilder::new(programs::vigilmon(name)).args(["--version"]);
        let done = builder.command().output().unwrap();
        assert!(done.status.success(), "{done:?}");
        assert_eq!(
            String::from_utf8_lossy(&done.stdout),
            format!("{name} {version} (data format {FORMAT})\n")
        );
    }
}

#[test]
fn a_monitor_is_added_shown_edited_paused_resumed_and_removed() {
    let fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor(
        "site",
        &target.url(),
        &["--label", "team=web", "--quorum", "all"],
    );

    let shown = fixture.monitor("site");
    assert_eq!(shown["name"], "site");
    assert_eq!(shown["kind"], "http");
    assert_eq!(shown["target"], target.url());
    assert_eq!(shown["interval_seconds"], 1);
    assert_eq!(shown["labels"]["team"], "web");
    assert_eq!(shown["quorum"]["rule"], "all");
    assert_eq!(shown["quorum"]["required"], 3);
    assert_eq!(shown["quorum"]["assigned"], 3);
    assert_eq!(shown["regions"].as_array().unwrap().len(), 3);

    fixture
        .cli
        .ok(&["monitor", "edit", "site", "--every", "2s", "--quorum", "2"]);
    let edited = fixture.monitor("site");
    assert_eq!(
        (&edited["interval_seconds"], &edited["quorum"]["required"]),
        (&2.into(), &2.into())
    );
    assert_eq!(edited["id"], shown["id"]);

    fixture.cli.ok(&["monitor", "pause", "site"]);
    assert_eq!(fixture.monitor("site")["status"], "paused");
    let names = |rows: Vec<serde_json::Value>| -> Vec<String> {
        rows.iter()
            .map(|row| row["name"].as_str().unwrap().to_owned())
            .collect()
    };
    let listed = names(fixture.cli.rows(&["monitor", "list"]));
    assert!(
        listed.contains(&"site".to_owned()),
        "paused ones are listed too: {listed:?}"
    );
    fixture.cli.ok(&["monitor", "resume", "site"]);
    fixture.wait_for_status("site", "up");

    let id = shown["id"].as_str().unwrap();
    fixture.cli.ok(&["monitor", "remove", id]);
    assert_eq!(fixture.cli.run(&["monitor", "show", "site"]).code, 3);
    let before = target.hits().len();
    fixture.wait_for_checks(3);
    assert!(
        target.hits().len() <= before + REGIONS.len(),
        "the target is no longer checked"
    );
}

#[test]
fn a_manual_check_prints_each_regions_result_and_sets_the_exit_code() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let rows = fixture.cli.rows(&["monitor", "check", "site"]);
    let mut seen: Vec<&str> = rows
        .iter()
        .map(|row| row["region"].as_str().unwrap())
        .collect();
    seen.sort_unstable();
    assert_eq!(seen, ["ap-southeast", "eu-west", "us-east"]);
    for row in &rows {
        assert_eq!(row["outcome"], "up");
        assert!(row["phases"]["first_byte_ms"].is_number(), "{row:#}");
    }
    let url = target.url();
    let failed = fixture
        .cli
        .run(&["monitor", "check", &url, "--expect-status", "204"]);
    assert_eq!(failed.code, 1, "{failed:#?}");
    assert!(failed.out.contains("200"), "{failed:#?}");
    assert_eq!(
        fixture.notification_count(),
        0,
        "an on-demand check casts no votes"
    );
}

#[test]
fn connect_to_checks_one_backend_with_the_urls_hostname() {
    let fixture = Fixture::with_email();
    let (good, bad) = (Target::start(), Target::start());
    // This hostname does not resolve, and is never looked up.
    let url = "http://shop.example/health";
    for (name, target) in [("good", &good), ("bad", &bad)] {
        let backend = without_scheme(&target.url());
        let backend = backend.trim_end_matches("/health");
        fixture.add_monitor(name, url, &["--connect-to", backend]);
        let shown = fixture.cli.json(&["monitor", "show", name]);
        assert_eq!(shown["http"]["connect_to"], backend, "{shown:#}");
        assert_eq!(target.hits()[0].headers["host"], "shop.example");
    }
    bad.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "bad");
    assert_eq!(fixture.webhook_events("good"), [""; 0]);
    let named = fixture
        .cli
        .run(&["monitor", "edit", "good", "--connect-to", "backend-1"]);
    assert_eq!(named.code, 1, "{named:#?}");
    assert!(named.err.contains("specify an IP address"), "{named:#?}");
}

#[test]
fn a_manual_check_uses_the_monitors_quorum_or_the_specified_one() {
    let fixture = Fixture::start();
    let target = Target::start();
    target.behave_in("us-east", Behaviour::status(503));
    let url = target.url();
    for (name, rule) in [("strict", "any"), ("lax", "2")] {
        fixture
            .cli
            .ok(&["monitor", "add", name, "--http", &url, "--quorum", rule]);
    }
    let code = |words: &[&str]| {
        fixture
            .cli
            .run(&[&["monitor", "check"], words].concat())
            .code
    };
    assert_eq!((code(&["strict"]), code(&["lax"])), (1, 0));
    assert_eq!(code(&[&url]), 0, "a majority of regions vote up");
    assert_eq!(code(&[&url, "--quorum", "any"]), 1, "one region votes down");
    assert_eq!(
        code(&[&url, "--quorum", "all"]),
        1,
        "the quorum is undecided"
    );
    assert_eq!(code(&["nothing"]), 3);
}

#[test]
fn an_incident_can_be_acknowledged_but_not_resolved_while_its_monitor_is_down() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let id = opened.incident();

    fixture.cli.ok(&["incident", "ack", id, "--note", "on it"]);
    assert_eq!(
        fixture.cli.json(&["incident", "show", id])["status"],
        "acknowledged"
    );
    fixture.wait_for("incident.updated", "site");
    let all_down = || {
        let site = fixture.monitor("site");
        site["regions"]
            .as_array()
            .unwrap()
            .iter()
            .all(|row| row["vote"] == "down")
    };
    wait::until_true_slow("all regions report the failure", WAIT_TIMEOUT, all_down);
    let rejected = fixture.cli.run(&["incident", "resolve", id]);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert!(
        rejected.err.contains("3 of 3") && rejected.err.contains("--force"),
        "{rejected:#?}"
    );

    fixture.cli.ok(&["incident", "resolve", id, "--force"]);
    let resolved = fixture.wait_for("incident.resolved", "site");
    assert_eq!(resolved.body["data"]["incident"]["resolution"], "forced");
    target.wait_for_hits(&REGIONS, 3, CHECK_INTERVAL * 20);
    assert!(
        fixture.cli.rows(&["incident", "list", "--open"]).is_empty(),
        "no new incident opens until the monitor recovers"
    );
}

#[test]
fn tables_fit_eighty_columns_and_routes_list_their_channels() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("a-monitor-with-quite-a-long-name", &target.url(), &[]);
    fixture.cli.ok(&words(&format!(
        "route add web --severity critical --to {HOOK}"
    )));
    assert_eq!(fixture.cli.rows(&["route", "list"]).len(), 1);
    assert!(fixture.cli.ok(&["route", "show", "web"]).contains("global"));
    let tables: [&[&str]; 6] = [
        &["monitor", "list"],
        &["monitor", "results", "a-monitor-with-quite-a-long-name"],
        &["incident", "list"],
        &["channel", "list"],
        &["route", "list"],
        &["agent", "list"],
    ];
    for table in tables {
        let out = fixture.cli.ok(table);
        let wide = out.lines().find(|line| line.chars().count() > COLUMNS);
        assert_eq!(wide, None, "{table:?}");
    }
    fixture.cli.ok(&["route", "remove", "web"]);
    let removed = fixture.cli.run(&["channel", "remove", HOOK]);
    assert_eq!(removed.code, 0, "{removed:#?}");
}

#[test]
fn short_help_is_a_summary_and_long_help_is_complete() {
    let directory = tempfile::tempdir().unwrap();
    let help = |flag| run_without_context(directory.path(), &["monitor", "add", flag]).out;
    let (short, long) = (help("-h"), help("--help"));
    assert!(
        short.contains("--every") && !short.contains("--mqtt"),
        "{short}"
    );
    assert!(
        long.contains("--mqtt") && long.contains("--endpoint"),
        "{long}"
    );
}

#[test]
fn a_bare_url_is_monitored_and_a_name_selects_its_open_incident() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, target) = (up.cli(), Target::start());
    run(&cli, "monitor add shop example.com", 2);
    run(
        &cli,
        &format!("monitor add shop {} --every 1s", target.url()),
        0,
    );
    let error = run(&cli, "incident ack shop", 3).err;
    assert!(error.contains("shop has no open incident"), "{error}");

    target.behave(Behaviour::status(503));
    wait::until_true_slow("an incident opens", WAIT_TIMEOUT, || {
        cli.json(&["monitor", "show", "shop"])["incident"].is_string()
    });
    run(&cli, "incident ack shop", 0);
    let incident = cli.json(&["incident", "show", "shop"]);
    assert_eq!(incident["acknowledged_by"], "local-admin");
    for line in [
        "monitor list",
        "monitor show shop",
        "incident show shop",
        "incident why shop",
    ] {
        let text = run(&cli, line, 0).out.to_lowercase();
        assert!(text.contains("503 service unavailable"), "{text}");
        for term in ["quorum", "global", "1 of 1"] {
            assert!(!text.contains(term), "{text}");
        }
    }

    let channel = format!("channel add team --webhook {}", target.url());
    for (line, code, expected) in [
        ("policy simulate shop --down-after 3m", 0, ", down after 3m"),
        ("policy simulate shop", 0, "still open"),
        ("incident resolve shop", 1, "the monitor is still down\n"),
        (channel.as_str(), 0, "added team"),
        ("route add all --to team", 0, "all incidents → team"),
        ("route edit all --remind 1h", 0, "all incidents → team"),
        ("route list", 0, "all incidents"),
        ("route show all", 0, "team"),
        ("route explain shop", 0, "incidents of shop (critical)"),
    ] {
        let done = run(&cli, line, code);
        let text = done.out + &done.err;
        assert!(text.contains(expected), "{line}: {text}");
        for term in ["quorum", "global", "region", "scope"] {
            assert!(!text.to_lowercase().contains(term), "{line}: {text}");
        }
    }
}

#[test]
fn several_heartbeats_or_monitors_are_paused_and_resumed_together() {
    let up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    for (kind, settings) in [
        ("monitor", target.url()),
        ("heartbeat", "--every 1h".to_owned()),
    ] {
        let [a, b] = ["a", "b"].map(|name| format!("{kind}-{name}"));
        let paused = || cli.rows(&[kind, "list", "--status", "paused"]).len();
        for name in [&a, &b] {
            run(&cli, &format!("{kind} add {name} {settings}"), 0);
        }
        run(&cli, &format!("{kind} pause {a} mistyped"), 3);
        assert_eq!(paused(), 0);
        assert_eq!(cli.rows(&[kind, "pause", &a, &b]).len(), 2);
        assert_eq!(paused(), 2);
        assert_eq!(cli.json(&[kind, "resume", &a])["name"], a);
        run(&cli, &format!("{kind} resume {a} {b}"), 0);
        assert_eq!(paused(), 0);
    }
}
