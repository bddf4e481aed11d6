//! Bulk actions, the first steps and the wall display, without JavaScript.

use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Page, Visitor};
use vigilmon_tests::{background, wait};

const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Adds a monitor and returns its ID.
fn add(cli: &Cli, name: &str, target: &Target, flags: &[&str]) -> String {
    let url = target.url();
    cli.ok(&[&["monitor", "add", name, "--http", &url], flags].concat());
    field(cli, name, "id").as_str().unwrap().to_owned()
}

fn field(cli: &Cli, name: &str, field: &str) -> Value {
    let rows = cli.rows(&["monitor", "list"]);
    let row = rows.iter().find(|row| row["name"] == name);
    row.map_or(Value::Null, |row| row[field].clone())
}

fn submit(visitor: &Visitor, action: &str, ids: &[&str], fields: &[(&str, &str)]) -> Page {
    let mut form = vec![("do", action)];
    form.extend(ids.iter().map(|id| ("monitor", *id)));
    form.extend(fields);
    visitor.post("/monitors", &form)
}

fn audited(cli: &Cli, action: &str) -> usize {
    cli.rows(&["audit"])
        .iter()
        .filter(|entry| entry["action"] == action)
        .count()
}

#[test]
fn selected_monitors_are_paused_resumed_silenced_and_deleted() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, editor) = (up.cli(), Visitor::operator(&up));
    let [api, web, _] = ["api", "web", "other"].map(|name| add(&cli, name, &target, &[]));
    let both = [api.as_str(), web.as_str()];

    let paused = submit(
        &editor,
        "pause",
        &[&api, &web, &api],
        &[("view", "q=a&sort=name")],
    );
    assert_eq!(
        paused.location(),
        Some("/?q=a&sort=name&done=pause&changed=2")
    );
    editor.follow(paused).shows("Paused 2 monitors.");
    assert_eq!(field(&cli, "web", "status"), "paused");
    assert_ne!(field(&cli, "other", "status"), "paused");
    let resumed = submit(&editor, "resume", &both, &[("view", "//example.org/\r\n")]);
    assert_eq!(resumed.location(), Some("/?done=resume&changed=2"));
    assert_eq!(
        [
            audited(&cli, "monitor.pause"),
            audited(&cli, "monitor.resume")
        ],
        [2, 2]
    );

    submit(&editor, "silence", &both, &[])
        .expect(200)
        .shows("Silence 2 monitors");
    let silence = |span, reason| {
        submit(
            &editor,
            "silence",
            &both,
            &[("sure", "yes"), ("for", span), ("reason", reason)],
        )
    };
    let long = "x".repeat(201);
    silence("soon", &long)
        .expect(422)
        .shows("not a valid duration")
        .shows("is too long")
        .shows(&long);
    silence("0", "")
        .expect(422)
        .shows("must not be empty or zero");
    silence("31d", "").expect(422).shows("more than 30 days");
    silence(" 2h ", "deploy").expect(303);
    let silences = cli.rows(&["silence", "list"]);
    assert_eq!(silences.len(), 1);
    assert_eq!(silences[0]["monitors"], json!(["api", "web"]));
    assert_eq!(silences[0]["reason"], "deploy");

    let form = format!("/monitors?do=delete&monitor={api}&monitor={web}&view=q%3Da&sure=yes");
    let confirmation = editor.get(&form).expect(200);
    confirmation
        .shows(">api</li>")
        .shows("You can undo this in")
        .shows("matches nothing without")
        .shows("edit or remove it");
    assert_eq!(audited(&cli, "monitor.remove"), 0);
    cli.ok(&["monitor", "remove", "web"]);
    let partial = submit(&editor, "delete", &both, &[("sure", "yes")]).expect(422);
    partial
        .shows("Deleted 1 monitor.")
        .shows(&format!("<code>{web}</code> does not exist"));
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 1);

    assert_eq!(editor.get(&form).location(), Some("/?q=a"));

    // Without monitors, a silence would match everything.
    let fields = [("sure", "yes"), ("for", "1h")];
    submit(&editor, "silence", &both, &fields).expect(422);
    submit(&editor, "silence", &[], &fields)
        .expect(422)
        .shows("No monitors are selected");
    assert_eq!(audited(&cli, "silence.create"), 1);
    submit(&editor, "pause", &["other"; 201], &[])
        .expect(422)
        .shows("at most 200");
    submit(&editor, "explode", &["other"], &[]).expect(404);

    let viewer = Visitor::with_token(&up, cli.ok(&["token", "add", "--role", "viewer"]).trim());
    assert!(!viewer.get("/").expect(200).body.contains("id=\"bulk\""));
    submit(&viewer, "pause", &["other"], &[]).expect(403);
    cli.ok(&["project", "add", "acme"]);
    let foreign = field(&cli, "other", "id");
    let form = [("do", "pause"), ("monitor", foreign.as_str().unwrap())];
    editor
        .post("/projects/acme/monitors", &form)
        .expect(422)
        .shows("does not exist");
    assert_ne!(field(&cli, "other", "status"), "paused");
}

#[test]
fn labels_change_per_monitor_and_everything_else_is_kept() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, editor) = (up.cli(), Visitor::operator(&up));
    let flags = [
        "--label",
        "env=dev",
        "--label",
        "old=1",
        "--label",
        "team=a",
        "--header",
        "authorization: Bearer s3cret",
    ];
    let api = add(&cli, "api", &target, &flags);
    let many: Vec<String> = (0..32).map(|n| format!("--label=k{n}=v")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let full = add(&cli, "full", &target, &many);
    let both = [api.as_str(), full.as_str()];
    let label = |labels| {
        submit(
            &editor,
            "label",
            &both,
            &[("sure", "yes"), ("labels", labels), ("remove", "old")],
        )
    };

    let invalid = label("plain\r\nbad key=1")
        .expect(422)
        .shows("has no <code>=</code>")
        .shows("bad key=1</textarea>");
    assert_eq!(invalid.body.matches("not a valid label key").count(), 1);
    invalid.shows("value=\"old\" checked");
    submit(&editor, "label", &both, &[("sure", "yes")])
        .expect(422)
        .shows("nothing to change");
    assert_eq!(audited(&cli, "monitor.update"), 0);

    let partial = label(" env = prod \r\n\r\n")
        .expect(422)
        .shows("Updated the labels of 1 monitor.");
    let partial = partial
        .shows("<strong>full</strong>: labels: too many labels")
        .shows(" env = prod ");
    assert!(partial.body.contains(&full) && !partial.body.contains(&api));
    assert_eq!(
        field(&cli, "api", "labels"),
        json!({ "env": "prod", "team": "a" })
    );

    let last = [("sure", "yes"), ("remove", "env"), ("remove", "team")];
    submit(&editor, "label", &[&api], &last).expect(303);
    assert_eq!(field(&cli, "api", "labels"), json!({}));
    assert!(
        cli.ok(&["export", "--show-secrets"])
            .contains("Bearer s3cret")
    );
}

#[test]
fn the_first_steps_are_ticked_off_and_then_disappear() {
    let (up, target, receiver) = (
        Up::start(&Options::new()),
        Target::start(),
        Receiver::start(),
    );
    let (cli, editor) = (up.cli(), Visitor::operator(&up));
    let empty = editor
        .get("/")
        .shows("Add a monitor")
        .shows("Add a channel")
        .shows("Send a test");
    assert!(!empty.body.contains("(done)"));
    add(&cli, "api", &target, &[]);
    editor.get("/").shows("1 of 3 done");
    let viewer = Visitor::with_token(&up, cli.ok(&["token", "add", "--role", "viewer"]).trim());
    assert!(!viewer.get("/").body.contains("first-steps"));
    cli.ok(&["channel", "add", "ops", "--webhook", &receiver.url("ops")]);
    editor.get("/").shows("2 of 3 done").shows("Test ops");
    editor.post("/alerts/channels/ops/test", &[]).expect(303);
    wait::until_true("the checklist is gone", WAIT_TIMEOUT, || {
        !editor.get("/").expect(200).body.contains("first-steps")
    });
}

#[test]
fn the_title_favicon_and_wall_show_what_is_down() {
    let (up, healthy, broken) = (Up::start(&Options::new()), Target::start(), Target::start());
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    visitor
        .get("/wall")
        .shows("<title>No monitors configured")
        .shows("/assets/icon.svg");
    broken.behave(Behaviour::status(503));
    add(&cli, "shop", &healthy, &["--label", "team=web"]);
    add(&cli, "billing", &broken, &["--label", "team=pay"]);
    let ping = cli.ok(&words("heartbeat add backup --every 25h --label team=ops"));
    background::get(&format!("{}/fail", ping.trim())).unwrap();
    wait::until_true("every state is known", WAIT_TIMEOUT, || {
        let wall = visitor.get("/wall").body;
        wall.contains("1 monitor and 1 heartbeat are down") && wall.contains("<b>1</b> up")
    });

    visitor
        .get("/agents")
        .shows("<title>(2) ")
        .shows("/assets/down.svg?count=2");
    visitor.get("/assets/down.svg?count=1").shows(">1</text>");
    assert_eq!(
        visitor.get("/live/counts").header("x-vigilmon-down"),
        Some("2")
    );
    let wall = visitor.get("/wall").shows("503").shows("backup");
    assert!(wall.body.find("billing").unwrap() < wall.body.find("shop").unwrap());
    assert!(!wall.body.contains("<nav"));
    let filtered = visitor
        .get("/wall?label=team%3Dweb")
        .shows("The matching monitor is up");
    assert!(!filtered.body.contains("billing") && !filtered.body.contains("backup"));
    visitor
        .get("/wall?label=team%3Dops")
        .shows("The matching heartbeat is down");
    visitor
        .get("/wall?group=team")
        .shows("<h2>pay</h2>")
        .shows("<h2>web</h2>");
    visitor
        .get("/wall?status=%FF&page=-1&group=&label==")
        .expect(200);
}

#[test]
fn the_overview_reflects_heartbeats_severity_and_the_scope_of_silences() {
    let (up, broken) = (Up::start(&Options::new()), Target::start());
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    let ping = cli.ok(&["heartbeat", "add", "DB backup", "--every", "25h"]);
    broken.behave(Behaviour::status(503));
    for (name, severity, headline) in [
        ("shop", "critical", "The monitor is down"),
        ("blog", "info", "All monitors are down"),
    ] {
        add(&cli, name, &broken, &["--severity", severity]);
        wait::until_true(headline, WAIT_TIMEOUT, || {
            visitor.get("/").body.contains(headline)
        });
    }
    let body = visitor
        .get("/")
        .shows(r#">blog</a> <span class="tag severity">info<"#)
        .body;
    assert!(body.find(">shop</a>").unwrap() < body.find(">blog</a>").unwrap());
    assert_eq!(body.matches("tag severity").count(), 1);
    let found = visitor.get("/?q=backup").shows(">DB backup</a>");
    assert!(!found.body.contains("No match"));
    background::get(&format!("{}/fail", ping.trim())).unwrap();
    wait::until_true("the headline has the heartbeat", WAIT_TIMEOUT, || {
        visitor
            .get("/")
            .body
            .contains("<title>(3) 2 monitors and 1 heartbeat are down")
    });

    let incidents = cli.rows(&["incident", "list", "--monitor", "shop"]);
    let incident = format!("/incidents/{}", incidents[0]["id"].as_str().unwrap());
    for name in ["phone", "chat"] {
        cli.ok(&["channel", "add", name, "--webhook", &broken.url()]);
    }
    for (flag, value, rows, has_button) in [
        ("--channel", "phone", 0, true),
        ("--severity", "warning,info", 1, true),
        ("--channel", "chat", 2, false),
    ] {
        cli.ok(&["silence", "add", flag, value, "--for", "1h"]);
        let overview = visitor.get("/").shows("Silenced until").body;
        assert_eq!(overview.matches(">silenced<").count(), rows, "{value}");
        let page = visitor.get(&incident).body;
        assert_eq!(page.contains(r#"id="silence""#), has_button, "{value}");
    }
}

#[test]
fn a_bulk_edit_changes_all_monitors_or_none() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, editor) = (up.cli(), Visitor::operator(&up));
    cli.ok(&["channel", "add", "chat", "--webhook", &target.url()]);
    let api = add(
        &cli,
        "api",
        &target,
        &["--every", "30s", "--header", "Authorization: Bearer s3cret"],
    );
    let flags = words("--every 30s --timeout 8s --depends-on api --notify chat");
    let web = add(&cli, "web", &target, &flags);
    cli.ok(&["monitor", "pause", "web"]);
    let export = || cli.ok(&["export", "--show-secrets"]);
    let before = export();
    let edit = |ids: &[&str], fields: &[(&str, &str)]| {
        submit(&editor, "edit", ids, &[&[("sure", "yes")], fields].concat())
    };
    let both = [api.as_str(), web.as_str()];

    // Only the explicit timeout exceeds the new interval.
    edit(&both, &[("every", "5"), ("down_after", "soon")])
        .expect(422)
        .shows("(web)")
        .shows("not a valid duration");
    edit(&both, &[("every", "5s")]).expect(422).shows("(web)");
    edit(&both, &[])
        .expect(422)
        .shows("No setting is filled in");
    edit(&[&api, "gone"], &[("severity", "info")]).expect(422);
    for (arguments, error) in [
        (["web", "--every", "5s"], "(web)"),
        (
            ["web", "--every", "5s"],
            "--every: the current timeout of 8s",
        ),
        (["gone", "--every", "1m"], "gone"),
        (["gone", "lost", "--every=1m"], "lost"),
        (["web", "--notify", "nobody"], "nobody"),
        (["web", "--timeout", "1s"], "--timeout cannot be used"),
        (["web", "--rename", "new"], "--rename cannot be used"),
    ] {
        let done = cli.run(&[&["monitor", "edit", "api"], &arguments[..]].concat());
        assert!(done.err.contains(error), "{}", done.err);
    }
    assert_eq!(export(), before);

    edit(&both, &[("severity", "info"), ("down_after", "5m")]).expect(303);
    assert_eq!(export().matches("down_after: 5m").count(), 2);
    assert_eq!(export().matches("severity: info").count(), 2);
    let undo = ["--severity", "critical", "--down-after", ""];
    let saved = cli.rows(&[&["monitor", "edit", "api", "web", "api"], &undo[..]].concat());
    assert_eq!(saved.len(), 2);
    assert_eq!(export(), before);
    assert_eq!(field(&cli, "web", "status"), "paused");
}
