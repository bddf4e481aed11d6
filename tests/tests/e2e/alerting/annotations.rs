//! The description and runbook URL of monitors and heartbeats.

use serde_json::{Value, json};
use vigilmon_tests::background::get;
use vigilmon_tests::command_line::words;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

const DESCRIPTION: &str = "@oncall: <b>zebra</b> checkout\nRestart the workers.";
const RUNBOOK: &str = "https://wiki.example.com/zebra?a=1&b=2";
pub(crate) const FLAGS: [&str; 4] = ["--description", DESCRIPTION, "--runbook-url", RUNBOOK];

fn annotations(object: &Value) -> [Option<&str>; 2] {
    ["description", "runbook_url"].map(|field| object[field].as_str())
}

#[test]
fn annotations_reach_incidents_and_notifications_but_not_status_pages() {
    let (mut fixture, site) = (Fixture::with_email(), Target::start());
    fixture.add_monitor("shop", &site.url(), &FLAGS);
    let job = ["heartbeat", "add", "job", "--every", "1h"];
    let ping = fixture.cli.ok(&[&job[..], &FLAGS].concat());
    fixture.cli.ok(&words(
        "status-page add acme --title Acme --monitors shop,job",
    ));
    site.behave(Behaviour::status(503));
    assert_eq!(get(&format!("{}/fail", ping.trim())).unwrap().status, 200);

    let mut incidents = Vec::new();
    for (kind, name) in [("monitor", "shop"), ("heartbeat", "job")] {
        let opened = fixture.wait_for("incident.opened", name);
        let sent = annotations(&opened.body["data"]["monitor"]);
        assert_eq!(sent, [Some(DESCRIPTION), Some(RUNBOOK)]);
        incidents.push((kind, name, opened.incident().to_owned()));
    }
    let mail = fixture.wait_for_mail("DOWN: ", "(shop)");
    let (text, html) = (mail.text.unwrap(), mail.html.unwrap());
    assert!(
        text.contains("Description: @oncall: <b>zebra</b>"),
        "{text}"
    );
    assert!(text.contains(&format!("Runbook: {RUNBOOK}")), "{text}");
    assert!(
        html.contains("checkout<br>Restart") && !html.contains("<b>"),
        "{html}"
    );
    assert!(
        html.contains("href=\"https://wiki.example.com/zebra"),
        "{html}"
    );

    let page = fixture.up.url("/status/acme");
    wait::until_true("the status page shows the outages", WAIT_TIMEOUT, || {
        let feed = get(&format!("{page}/feed.atom")).unwrap().body;
        feed.contains("shop") && feed.contains("job")
    });
    for path in ["", "/summary.json", "/feed.atom", "/badge/shop.svg"] {
        let response = get(&format!("{page}{path}")).unwrap();
        assert_eq!(response.status, 200, "{path}");
        assert!(!response.body.contains("zebra"), "{path}");
    }

    for (kind, name, incident) in &incidents {
        fixture
            .cli
            .ok(&[kind, "edit", name, "--description", "Edited"]);
        wait::until_true_slow("the open incident follows the edit", WAIT_TIMEOUT, || {
            let shown = fixture.cli.json(&["incident", "show", incident]);
            shown["monitor"]["description"] == "Edited"
        });
        assert_eq!(fixture.cli.json(&[kind, "show", name])["status"], "down");
        fixture.cli.ok(&[kind, "remove", name]);
    }
    fixture.restart();
    let viewer = Visitor::with_role(&fixture.up, "viewer");
    for (_, _, incident) in &incidents {
        let page = viewer.get(&format!("/incidents/{incident}")).body;
        assert!(page.contains(">Edited<") && page.contains("wiki.example.com/zebra"));
        let shown = fixture.cli.json(&["incident", "show", incident]);
        assert_eq!(
            annotations(&shown["monitor"]),
            [Some("Edited"), Some(RUNBOOK)]
        );
    }
}

#[test]
fn every_interface_sets_keeps_and_clears_annotations() {
    let options = Options::new();
    let (mut up, site) = (Up::start(&options), Target::start());
    let (cli, url) = (up.cli(), site.url());
    cli.ok(&[&["monitor", "add", "shop", "--http", &url][..], &FLAGS].concat());
    cli.ok(&[&["heartbeat", "add", "job", "--every", "1h"][..], &FLAGS].concat());
    up.start_again(&options);
    let (rest, editor) = (Rest::admin(&up), Visitor::with_role(&up, "editor"));
    let apply = |yaml: &str| {
        std::fs::write(up.directory().join("wanted.yaml"), yaml).unwrap();
        cli.ok(&["apply", "-f", "wanted.yaml"])
    };
    let exported = cli.ok(&["export"]);
    assert!(apply(&exported).contains("no changes"));

    for (kind, name, settings, spec) in [
        (
            "monitor",
            "shop",
            format!("http: {{url: '{url}'}}"),
            json!({"http": {"url": url}}),
        ),
        (
            "heartbeat",
            "job",
            "every: 1h".to_owned(),
            json!({"every_seconds": 3600}),
        ),
    ] {
        let expect = |expected: [Option<&str>; 2]| {
            assert_eq!(
                annotations(&cli.json(&[kind, "show", name])),
                expected,
                "{kind}"
            );
        };
        let (list, path) = (format!("{kind}s"), format!("/{kind}s/{name}"));
        let both = [Some(DESCRIPTION), Some(RUNBOOK)];
        assert_eq!(annotations(&rest.get(&path).data(200)["spec"]), both);
        let shown = cli.ok(&[kind, "show", name]);
        assert!(
            shown.contains("checkout\n                Restart"),
            "{shown}"
        );

        // A client that does not know the fields replaces the whole specification.
        let configuration =
            json!({"configuration": {list.as_str(): [{"name": name, "spec": spec}]}});
        rest.post("/config/apply", &configuration).data(200);
        expect(both);

        let form = format!("{path}/edit");
        let submit =
            |fields: &[(&str, &str)]| editor.submit_form(&form, &editor.get(&form), fields);
        let etag = rest.get(&path).data(200)["etag"].clone();
        let as_a_browser_sends_it = DESCRIPTION.replace('\n', "\r\n");
        assert_eq!(
            submit(&[("description", &as_a_browser_sends_it)]).status,
            303
        );
        assert_eq!(rest.get(&path).data(200)["etag"], etag);
        let rejected = submit(&[("runbook_url", "javascript:alert(1)")]);
        assert!(rejected.body.contains("id=\"runbook_url-wrong\""));
        assert_eq!(
            submit(&[("description", "a\r\nb"), ("runbook_url", "")]).status,
            303
        );
        expect([Some("a\nb"), None]);

        let patch = json!({"spec": {"description": null, "runbook_url": RUNBOOK}});
        rest.patch(&path, &patch).data(200);
        expect([None, Some(RUNBOOK)]);
        let invalid = json!({"spec": {"description": "\u{1b}", "runbook_url": "wiki"}});
        let keys = rest.patch(&path, &invalid).invalid_keys();
        assert_eq!(keys, ["spec.description", "spec.runbook_url"]);

        cli.ok(&[
            kind,
            "edit",
            name,
            "--description",
            "- first",
            "--runbook-url",
            "",
        ]);
        expect([Some("- first"), None]);
        apply(&format!("{list}:\n  - {{name: {name}, {settings}}}\n"));
        expect([None, None]);
    }

    apply(&exported);
    for path in ["/monitors/shop", "/heartbeats/job"] {
        let page = editor.get(path).body;
        assert!(
            page.contains("&#60;b&#62;zebra") && page.contains("href=\"https://wiki.example.com/")
        );
    }
}
