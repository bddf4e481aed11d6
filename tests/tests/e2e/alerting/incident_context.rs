//! What led to an incident, in the CLI, on the incident page and in the REST API.

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// The output of `incident why` without the sections that are computed when it is read.
pub(crate) fn without_context(why: &str) -> String {
    let sections = why.split("\n\n");
    let computed = ["What led to it\n", "Opening failure, ", "Other failure, "];
    let stored = sections.filter(|it| !computed.iter().any(|title| it.starts_with(title)));
    stored.collect::<Vec<_>>().join("\n\n")
}

fn json(cli: &Cli, line: &str) -> Value {
    cli.json(&words(line))
}

/// Waits for the open incident of the monitor that `show` prints, and returns its ID.
fn open_incident(cli: &Cli, show: &str) -> String {
    wait::until("the incident opens", WAIT_TIMEOUT, || {
        json(cli, show)["incident"].as_str().map(str::to_owned)
    })
}

#[test]
fn an_incident_shows_its_edit_its_neighbors_and_its_predecessor_within_its_project() {
    let mut up = Up::start(&Options::new());
    let (cli, site, broken) = (up.cli(), Target::start(), Target::start());
    let run = |line: &str| cli.ok(&words(line));
    site.behave(Behaviour::body("welcome"));
    broken.behave(Behaviour::status(503));
    let (url, broken_url) = (site.url(), broken.url());
    run("project add acme");
    run("project set acme --trusted --min-every 1s");
    run(&format!(
        "--project acme monitor add foreign --http {broken_url} --every 2s"
    ));
    run(&format!("monitor add cart --http {broken_url} --every 2s"));
    run(&format!(
        "monitor add shop --http {url} --every 2s --contains wrong"
    ));
    let foreign = open_incident(&cli, "--project acme monitor show foreign");
    let cart = open_incident(&cli, "monitor show cart");
    let first = open_incident(&cli, "monitor show shop");
    cli.ok(&["incident", "comment", &first, "a <b>typo</b>"]);
    run("monitor edit shop --contains welcome");
    wait::until_true_slow("the incident is resolved", WAIT_TIMEOUT, || {
        cli.json(&["incident", "show", &first])["status"] == "resolved"
    });
    run("monitor edit shop --contains welcom3");
    let second = open_incident(&cli, "monitor show shop");
    up.stop();
    up.start_again(&Options::new());

    let context = |id: &str| json(&cli, &format!("incident why {id}"))["context"].clone();
    // Later edits are not what led to the first incident.
    assert_eq!(context(&first)["edit"]["action"], "created");
    assert!(context(&first)["recurrence"].is_null());
    let found = context(&second);
    assert_eq!(found["edit"]["action"], "edited", "{found}");
    assert_eq!(found["recurrence"]["incident"], first.as_str());
    assert_eq!(
        found["concurrent"]["incidents"][0]["incident"],
        cart.as_str()
    );
    let other = json(&cli, &format!("--project acme incident why {foreign}"));
    assert!(other["context"]["concurrent"].is_null(), "{other}");

    let why = run(&format!("incident why {second}"));
    for fact in [
        "What led to it\n  Edited ",
        "Began around the same time as `cart`, on the same host\n",
        "Second time in 30 days",
        "a <b>typo</b>",
    ] {
        assert!(why.contains(fact), "{why}");
    }

    let by = format!(
        "first failure, by {}",
        found["edit"]["by"].as_str().unwrap()
    );
    let (admin, path) = (Rest::admin(&up), format!("/incidents/{second}"));
    let editor = admin.with_role("editor");
    for (rest, sees_author) in [(&admin, true), (&editor, false)] {
        let edit = rest.get(&format!("{path}/why")).data(200)["context"]["edit"].clone();
        assert_eq!(edit["by"] == found["edit"]["by"], sees_author, "{edit}");
        assert_eq!(edit.to_string().contains(&by), sees_author, "{edit}");
        let page = Visitor::with_token(&up, rest.token()).get(&path);
        let page = page
            .shows("What led to it")
            .shows(&format!(
                "/incidents/{cart}\">cart</a>, on the same host</li>"
            ))
            .shows(&format!("/incidents/{first}\">previous incident"));
        assert_eq!(page.body.contains("first failure, by"), sees_author);
        assert!(page.body.contains("typo") && !page.body.contains("<b>typo"));
    }
}

#[test]
fn an_edit_lists_up_to_five_changed_settings_without_their_values() {
    let (fixture, site) = (Fixture::start(), Target::start());
    fixture.add_monitor("shop", &site.url(), &[]);
    for line in [
        "heartbeat add job --every 1h",
        "heartbeat edit job --every 2h --grace 7m --max-run 1m --severity info --label a=b --depends-on shop",
        "monitor edit shop --label a=canary --contains absent --header X-Key:canary",
    ] {
        ok(&fixture.cli, line);
    }
    fixture.wait_for("incident.opened", "shop");
    let why = ok(&fixture.cli, "incident why shop -o json");
    assert!(
        why.contains(": http.header, http.contains, labels\""),
        "{why}"
    );
    let audit = ok(&fixture.cli, "audit -o json");
    assert!(
        audit.contains("\"changed: every, grace, max_run, severity, labels and 1 more\""),
        "{audit}"
    );
    assert!(!audit.contains("canary"), "{audit}");
}
