//! Configuring dependencies, and where commands and pages show them.

use serde_json::{Value, json};
use vigilmon_tests::background::get;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::run;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Visitor, value};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

#[track_caller]
fn ok(cli: &Cli, line: &str) -> Done {
    let done = run(cli, line);
    assert_eq!(done.code, 0, "{line}: {}", done.err);
    done
}

/// Errors are wrapped, so the parts are compared without line breaks.
#[track_caller]
fn assert_rejected(done: &Done, parts: &[&str]) {
    let error = done.err.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_ne!(done.code, 0, "{}", done.line);
    for part in parts {
        assert!(error.contains(part), "{part}: {error}");
    }
}

fn parents(cli: &Cli, kind: &str, name: &str) -> Value {
    cli.json(&[kind, "show", name])["depends_on"].clone()
}

fn apply(up: &Up, yaml: &str, flags: &str) -> Done {
    std::fs::write(up.directory().join("wanted.yaml"), yaml).unwrap();
    run(&up.cli(), format!("apply -f wanted.yaml {flags}").trim())
}

/// One heartbeat per line, from line 2 on.
fn heartbeats(entries: &[(&str, &str)]) -> String {
    let line = |(name, parents): &(&str, &str)| {
        format!("  - {{name: {name}, every: 1h, labels: {{a: b}}, depends_on: {parents}}}\n")
    };
    format!(
        "heartbeats:\n{}",
        entries.iter().map(line).collect::<String>()
    )
}

#[test]
fn references_follow_renames_and_removals_and_survive_a_restart() {
    let options = Options::new();
    let (mut up, site) = (Up::start(&options), Target::start());
    let (cli, url) = (up.cli(), site.url());
    ok(&cli, &format!("monitor add router --http {url}"));
    ok(&cli, "heartbeat add job --every 1h --depends-on router");
    ok(
        &cli,
        &format!("monitor add api --http {url} --depends-on job,router,job"),
    );

    let before = cli.ok(&["export"]);
    let invalid = run(&cli, "monitor edit router --depends-on job,apii,nothing");
    let expected = [
        "router -> job -> router",
        "did you mean `api`?",
        "`nothing` does not exist",
    ];
    assert_rejected(&invalid, &expected);
    let itself = run(&cli, "heartbeat add new --every 1h --depends-on new");
    assert_rejected(&itself, &["new -> new"]);
    assert_eq!(cli.ok(&["export"]), before);

    ok(&cli, "monitor edit router --rename gateway");
    ok(&cli, "monitor edit api --every 1m");
    up.start_again(&options);
    assert_eq!(parents(&cli, "monitor", "api"), json!(["job", "gateway"]));
    let gateway = cli.json(&["monitor", "show", "gateway"]);
    assert_eq!(gateway["dependents"], json!(["api", "job"]));
    let shown = ok(&cli, "heartbeat show job").out;
    assert!(
        shown.contains("Depends on    gateway\n  Dependents    api\n"),
        "{shown}"
    );
    let cycle = run(&cli, "heartbeat edit job --depends-on api");
    assert_rejected(&cycle, &["job -> api -> job"]);

    let warning = ok(&cli, "monitor remove gateway").err;
    assert!(
        warning.contains("warning: api, job no longer depend on gateway"),
        "{warning}"
    );
    up.start_again(&options);
    assert_eq!(parents(&cli, "heartbeat", "job"), json!([]));
    ok(&cli, "monitor edit api --every 2m");
    assert_eq!(parents(&cli, "monitor", "api"), json!(["job"]));
    cli.ok(&["monitor", "edit", "api", "--depends-on", ""]);
    assert_eq!(parents(&cli, "monitor", "api"), json!([]));
}

#[test]
fn apply_validates_the_final_graph() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let invalid = heartbeats(&[("a", "[b]"), ("b", "[a]"), ("c", "[nothing]")]);
    for flags in ["", "--dry-run"] {
        let expected = [
            "wanted.yaml:2:",
            "a -> b -> a",
            "wanted.yaml:4:",
            "`nothing`",
        ];
        assert_rejected(&apply(&up, &invalid, flags), &expected);
    }
    assert!(cli.rows(&["heartbeat", "list"]).is_empty());

    let chain = ["a", "b", "c", "d", "e", "f", "g", "h", "[]"];
    let chain: Vec<_> = chain.windows(2).map(|pair| (pair[0], pair[1])).collect();
    assert_eq!(apply(&up, &heartbeats(&chain), "").code, 0);
    let deeper = heartbeats(&[("i", "[]"), ("h", "[i]")]);
    assert_rejected(
        &apply(&up, &deeper, ""),
        &["wanted.yaml:3:", "more than 8 levels"],
    );

    let exported = cli.ok(&["export"]);
    assert!(apply(&up, &exported, "").out.contains("no changes"));
    let empty = Up::start(&Options::new());
    assert_eq!(apply(&empty, &exported, "").code, 0);
    assert_eq!(empty.cli().ok(&["export"]), exported);

    let reversed = apply(&up, &heartbeats(&[("b", "[a]"), ("a", "[]")]), "");
    assert!(reversed.out.contains("depends_on"), "{}", reversed.err);
    assert_eq!(parents(&cli, "heartbeat", "a"), json!([]));
    assert_eq!(parents(&cli, "heartbeat", "b"), json!(["a"]));

    ok(&cli, "heartbeat add unlabeled --every 1h --depends-on a,c");
    let pruned = apply(&up, &heartbeats(&[("a", "[]")]), "--prune --label a=b");
    assert!(
        pruned.err.contains("unlabeled no longer depends on c"),
        "{}",
        pruned.err
    );
    assert_eq!(parents(&cli, "heartbeat", "unlabeled"), json!(["a"]));
}

#[test]
fn the_api_and_forms_set_keep_and_clear_dependencies() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let (cli, rest, editor) = (
        up.cli(),
        Rest::admin(&up),
        Visitor::with_role(&up, "editor"),
    );
    ok(&cli, "heartbeat add router --every 1h");
    for (kind, name, mut spec) in [
        ("monitor", "shop", json!({"http": {"url": site.url()}})),
        ("heartbeat", "job", json!({"every_seconds": 3600})),
    ] {
        let (list, path) = (format!("{kind}s"), format!("/{kind}s/{name}"));
        let stored = || rest.get(&path).data(200)["spec"]["depends_on"].clone();
        let replace = |spec: &Value| {
            let body = json!({"configuration": {list.as_str(): [{"name": name, "spec": spec}]}});
            rest.post("/config/apply", &body).data(200);
        };
        let patch = |parents: Value| rest.patch(&path, &json!({"spec": {"depends_on": parents}}));
        replace(&spec);
        patch(json!([" router "])).data(200);
        assert_eq!(patch(json!([name])).invalid_keys(), ["spec.depends_on"]);
        // A client that does not know the field replaces the whole specification.
        replace(&spec);
        assert_eq!(stored(), json!(["router"]));
        assert!(editor.get(&path).body.contains("<dt>Depends on</dt>"));

        let form = format!("{path}/edit");
        assert_eq!(value(&editor.get(&form), "depends_on").trim(), "router");
        let submit =
            |text: &str| editor.submit_form(&form, &editor.get(&form), &[("depends_on", text)]);
        assert!(
            submit("ruoter")
                .body
                .contains("did you mean <code>router</code>?")
        );
        assert_eq!(submit("").status, 303);
        assert_eq!(stored(), json!([]));
        assert_eq!(submit("router\r\n\r\nrouter").status, 303);
        assert_eq!(stored(), json!(["router"]));

        spec["depends_on"] = json!([]);
        replace(&spec);
        assert_eq!(stored(), json!([]));
        patch(json!(["router"])).data(200);
    }
    let copy = editor.get("/monitors/shop/duplicate");
    assert_eq!(value(&copy, "depends_on").trim(), "router");

    ok(&cli, "project add other");
    let foreign = run(
        &cli,
        "heartbeat add job --every 1h --depends-on router --project other",
    );
    assert_rejected(&foreign, &["`router` does not exist"]);
}

#[test]
fn commands_and_pages_name_the_ancestor_that_is_down() {
    let (fixture, site) = (Fixture::start(), Target::start());
    let cli = &fixture.cli;
    fixture.add_monitor("router", &site.url(), &[]);
    fixture.add_monitor("api", &site.url(), &["--depends-on", "router"]);
    fixture.add_monitor("unrelated", &site.url(), &[]);
    let ping = ok(cli, "heartbeat add job --every 1h --depends-on api").out;
    site.behave(Behaviour::status(503));
    let outage = fixture.wait_for("incident.opened", "router");
    fixture.wait_for_status("api", "down");
    fixture.wait_for_status("unrelated", "down");
    assert_eq!(get(&format!("{}/fail", ping.trim())).unwrap().status, 200);
    let incident = wait::until("the job has an incident", WAIT_TIMEOUT, || {
        let job = cli.json(&["heartbeat", "show", "job"]);
        job["incident"].as_str().map(str::to_owned)
    });

    for command in [["incident", "why", &incident], ["route", "explain", "job"]] {
        let root = wait::until("the root cause holds the channel", WAIT_TIMEOUT, || {
            let root = cli.json(&command)["down_ancestors"][0].clone();
            let held = root["held_channels"].as_array()?.contains(&json!(HOOK));
            held.then_some(root)
        });
        assert_eq!(root["name"], "router");
        assert_eq!(root["incident"], outage.incident());
        assert!(cli.ok(&command).contains("router is down since"));
    }
    let shown = cli.json(&["incident", "show", outage.incident()]);
    assert_eq!(shown["affected_dependents"], json!(["api", "job"]));

    let viewer = Visitor::with_role(&fixture.up, "viewer");
    let page = viewer.get(&format!("/incidents/{incident}")).body;
    assert!(
        page.contains("<strong>router</strong>, which is down"),
        "{page}"
    );
    let page = viewer
        .get(&format!("/incidents/{}", outage.incident()))
        .body;
    assert!(page.contains("Affected dependents") && page.contains(">job</a>"));

    let overview = viewer.get("/").body;
    let rows: Vec<&str> = overview.split("<li id=\"m-").skip(1).collect();
    let router = rows
        .iter()
        .position(|row| row.contains(">router</a>"))
        .unwrap();
    assert!(rows[router].contains("2 dependents affected"));
    for part in [">api</a>", " nested\"", "depends on router"] {
        assert!(rows[router + 1].contains(part), "{part}");
    }

    // A new parent does not reset the votes.
    let edited = cli.json(&["monitor", "edit", "unrelated", "--depends-on", "router"]);
    assert_eq!(edited["status"], "down");

    // The incident still names the ancestor after both are gone.
    ok(cli, "heartbeat remove job");
    ok(cli, "monitor remove router");
    let explained = cli.ok(&["incident", "why", &incident]);
    assert!(explained.contains("router was down"), "{explained}");
}
