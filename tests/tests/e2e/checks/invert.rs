//! Inverted monitors, which are down while their target is up.

use std::fs;
use std::net::TcpListener;

use serde_json::json;
use vigilmon_tests::ports;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::visitor::Visitor;

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

#[test]
fn an_open_port_causes_an_incident_that_shows_the_inversion() {
    let fixture = Fixture::with_email();
    let address = format!("127.0.0.1:{}", ports::free());
    add_monitor(&fixture, "closed", &["--tcp", &address, "--invert"]);
    let site = Target::start();
    let url = site.url();
    let plain = url.split('/').nth(2).unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = format!("http://{}", silent.local_addr().unwrap());
    let token_url = format!("http://{address}/token");
    #[rustfmt::skip] // one case per row
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&["--tcp", &address, "--invert"]),
            Case::up(&["--http", &url, "--expect-status", "404", "--invert"]),
            Case::down(&["--http", &url, "--invert"], "unexpectedly_up").containing(plain),
            Case::down(&["--tls", plain, "--invert"], "unexpectedly_up").containing("port is open"),
            Case::up(&["--http", &silent, "--timeout", "1s", "--invert"]),
            Case::inconclusive(&["--http", &url, "--proxy", &silent, "--timeout", "1s", "--invert"], "proxy_failed"),
            Case::inconclusive(&["--http", &url, "--oauth-token-url", &token_url, "--oauth-client", "id:secret", "--invert"], "oauth_token"),
        ],
    );

    let listener = TcpListener::bind(&address).unwrap();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let opened = fixture.wait_for("incident.opened", "closed");
    let data = &opened.body["data"];
    assert_eq!(data["reason"]["code"], "unexpectedly_up");
    assert_eq!(data["monitor"]["target"], address);
    assert_eq!(data["monitor"]["invert"], true);
    fixture.wait_for_mail("", &format!("{address} (closed, inverted)"));

    let shown = format!("{address} (inverted)");
    for command in [&["monitor", "show", "closed"][..], &["monitor", "list"]] {
        let text = fixture.cli.ok(command);
        assert!(text.contains("(inverted)"), "{text}");
    }
    let viewer = Visitor::with_role(&fixture.up, "viewer");
    let page = viewer.get("/monitors/closed").body;
    for text in [page, fixture.cli.ok(&["monitor", "show", "closed"])] {
        assert!(text.contains("Down if"), "{text}");
    }
    let incident = format!("/incidents/{}", opened.incident());
    for path in ["/", "/monitors/closed", &incident] {
        assert!(viewer.get(path).body.contains(&shown), "{path}");
    }

    fixture
        .cli
        .ok(&["monitor", "edit", "closed", "--invert=false"]);
    fixture.wait_for("incident.resolved", "closed");
}

#[test]
fn the_inversion_survives_updates_that_do_not_specify_it() {
    let mut fixture = Fixture::with_email();
    let address = format!("127.0.0.1:{}", ports::free());
    add_monitor(&fixture, "closed", &["--tcp", &address, "--invert"]);
    fixture.restart();
    let is_inverted = || fixture.monitor("closed")["invert"] == true;
    let apply = |file: &str| {
        fs::write(fixture.up.directory().join("all.yaml"), file).unwrap();
        fixture.cli.ok(&["apply", "-f", "all.yaml"])
    };
    let exported = fixture.cli.ok(&["export"]);
    assert!(exported.contains("  invert: true\n"), "{exported}");
    assert_eq!(apply(&exported), "no changes\n");

    // This is what a client without the field sends.
    let api = Rest::admin(&fixture.up);
    let spec = json!({ "check": { "tcp": { "address": address } } });
    let mut body = json!({ "configuration": { "monitors": [{ "name": "closed", "spec": spec }] } });
    let plan = api.post("/config/plan", &body).data(200);
    body["etag"] = plan["etag"].clone();
    api.post("/config/apply", &body).data(200);
    fixture
        .cli
        .ok(&["monitor", "edit", "closed", "--every", "2s"]);
    assert!(is_inverted());

    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = "/monitors/closed/edit";
    for (typed, expected) in [
        (("every", "3s"), true),
        (("invert", ""), false),
        (("invert", "true"), true),
    ] {
        let saved = editor.submit_form(form, &editor.get(form), &[typed]);
        assert_eq!(saved.status, 303, "{}", saved.body);
        assert_eq!(is_inverted(), expected, "{typed:?}");
    }

    let reset = json!({ "spec": { "invert": null } });
    api.patch("/monitors/closed", &reset).data(200);
    assert!(!is_inverted());
    apply(&exported);
    assert!(is_inverted());
    apply(&exported.replace("  invert: true\n", ""));
    assert!(!is_inverted());
}
