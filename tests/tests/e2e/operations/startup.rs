//! No accepted input prevents the next start.
//!
//! The sample `format-37-unreadable` has the monitors of [`monitors`]. Commit `cea7d0e` stored them, and
//! could then neither start nor restore its backup.

use serde_json::json;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use super::stored_data::{restored, unpacked};
use crate::cli::restoration::{applied, apply};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

const SAMPLE: &str = "37-unreadable";

/// The name, URL and JSON assertion of each monitor that is now rejected, and the error.
fn monitors() -> [(&'static str, String, String, &'static str); 3] {
    let host = "127.0.0.1:1";
    let (short, long) = ("$.a exists", format!("$.a==\"{}\"", "x".repeat(2041)));
    #[rustfmt::skip]
    let monitors = [
        ("line-break", format!("http://ci:secret%0A@{host}/"), short.into(), "the credentials contain a line break"),
        ("long-url", format!("http://{host}/{}", "я".repeat(700)), short.into(), "the URL is too long after percent-encoding"),
        ("long-json", format!("http://{host}/"), long, "the assertion is too long"),
    ];
    monitors
}

#[test]
fn a_monitor_either_works_after_a_restart_or_is_rejected() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    let editor = Visitor::with_role(&fixture.up, "editor");
    for (name, url, json, reason) in monitors() {
        let check = ["--http", &url, "--json", &json];
        let file = json!({"monitors": [{"name": name, "http": {"url": url, "json": [json]}}]});
        for done in [
            fixture
                .cli
                .run(&[&["monitor", "add", name], &check[..]].concat()),
            fixture
                .cli
                .run(&[&["monitor", "check"], &check[..]].concat()),
            apply(&fixture.cli, &file.to_string(), ""),
        ] {
            let error = done.err.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(done.code != 0 && error.contains(reason), "{done:#?}");
        }
        let (form, fields) = (
            "/new/monitor/http",
            [("name", name), ("http.url", &url), ("http.json", &json)],
        );
        let page = editor.submit_form(form, &editor.get(form), &fields);
        assert!(
            page.body.to_lowercase().contains(&reason.to_lowercase()),
            "{name}"
        );
    }

    let url = site.url().replace("//", "//team%3Aci:secret@");
    fixture.add_monitor("colon", &url, &[]);
    fixture.restart();
    site.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "colon");
    let hit = site.hits().pop().unwrap();
    // This is `team:ci:secret`.
    assert_eq!(hit.headers["authorization"], "Basic dGVhbTpjaTpzZWNyZXQ=");
}

#[test]
fn unreadable_monitors_of_an_earlier_version_are_complete_and_can_be_corrected() {
    for directory in [unpacked(SAMPLE), restored(SAMPLE)] {
        let mut up = Up::start_in(directory, &Options::new());
        let cli = up.cli();
        let exported = cli.json(&["export", "--show-secrets"]);
        let http = |name: &str| {
            let mut all = exported["monitors"].as_array().unwrap().iter();
            &all.find(|it| it["name"] == name).unwrap()["http"]
        };
        assert_eq!(http("colon")["basic"], "team:ci:secret");
        assert_eq!(http("line-break")["basic"], "ci:secret\n");
        let url = format!("http://127.0.0.1:1/{}", "%D1%8F".repeat(700));
        assert_eq!(http("long-url")["url"], url);
        let assertion = format!("$.a == \"{}\"", "x".repeat(2041));
        assert_eq!(http("long-json")["json"], json!([assertion]));

        for (name, .., reason) in monitors() {
            wait::until_true_slow("the agent runs the check", WAIT_TIMEOUT, || {
                cli.json(&["monitor", "show", name])["status"] == "down"
            });
            let edit = cli.run(&["monitor", "edit", name, "--every", "1m"]);
            assert!(edit.err.contains(reason), "{edit:#?}");
            cli.ok(&["monitor", "pause", name]);
        }
        up.stop();
        up.start_again(&Options::new());
        cli.ok(&["monitor", "edit", "line-break", "--basic", "ci:secret"]);
        cli.ok(&["monitor", "remove", "long-url"]);

        let (receiver, site) = (Receiver::start(), Target::start());
        site.behave(Behaviour::status(503));
        let file = json!({
            "channels": [{"name": "hook", "webhook": {"url": receiver.url("hook"), "secret": SECRET}}],
            "monitors": [{"name": "api", "every": "1s", "http": {"url": site.url()}}],
        });
        applied(&cli, &file.to_string(), "");
        receiver.wait_for("hook", "the outage", WAIT_TIMEOUT, |it| {
            it.kind() == "incident.opened" && it.monitor() == "api"
        });
    }
}
