//! Webhook templates, including the documented one against a real Alertmanager.

use serde_json::Value;
use vigilmon_tests::alertmanager::Alertmanager;
use vigilmon_tests::background::get;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::blocks;
use vigilmon_tests::receiver::SECRET;
use vigilmon_tests::services::CANARY;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::Options;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};
use crate::operations::secrets::assert_no_secret_in_directory;

const PAGE: &str = "reference/webhooks.md";

fn add(fixture: &Fixture, name: &str, url: &str, template: &str) {
    let file = fixture.up.directory().join(name);
    std::fs::write(&file, template).unwrap();
    let (file, header) = (
        format!("@{}", file.display()),
        format!("X-Gotify-Key: {CANARY}"),
    );
    let add = ["channel", "add", name, "--webhook", url, "--secret", SECRET];
    let headers = ["--header", &header, "--header", "X-Title: Störung 🔥"];
    fixture
        .cli
        .ok(&[&add[..], &["--template", &file], &headers].concat());
}

#[test]
fn alertmanager_shows_the_alert_exactly_while_the_incident_is_open() {
    let (fixture, site) = (Fixture::start(), Target::start());
    let alertmanager = Alertmanager::start();
    let url = alertmanager.url("/api/v2/alerts");
    let shows = |names: &[&str]| {
        let alerts = get(&url).and_then(|it| serde_json::from_str::<Vec<Value>>(&it.body).ok());
        alerts.is_some_and(|all| {
            all.iter()
                .map(|it| it["labels"]["alertname"].as_str().unwrap())
                .eq(names.iter().copied())
        })
    };
    add(&fixture, "recipe", &url, &blocks(PAGE, "jinja")[0]);
    fixture.cli.ok(&["channel", "test", "recipe"]);
    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    wait::until_true("Alertmanager lists the alert", WAIT_TIMEOUT, || {
        shows(&["api"])
    });

    add(
        &fixture,
        "endless",
        &url,
        r#"[{"labels": {"alertname": "younger"}}]"#,
    );
    fixture.cli.ok(&["channel", "test", "endless"]);
    wait::until_true(
        "the alert outlasts a newer alert that has no end time",
        WAIT_TIMEOUT,
        || shows(&["api"]),
    );

    site.behave(Behaviour::healthy());
    wait::until_true(
        "Alertmanager no longer lists the alert",
        WAIT_TIMEOUT,
        || shows(&[]),
    );
}

#[test]
fn a_templated_request_is_signed_and_its_template_is_kept_secret() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    let template = r#"{% if type != "incident.resolved" %}
        {"token": "TOKEN", "title": {{ title[:250] }}, "url": {{ ack_link or link or "" }}}
        {% endif %}"#;
    let url = fixture.receiver.url("push");
    add(&fixture, "push", &url, &template.replace("TOKEN", CANARY));
    fixture.restart();
    let exported = fixture.cli.ok(&["export"]);
    assert!(!exported.contains(CANARY), "{exported}");
    let (editor, form) = (
        Visitor::with_role(&fixture.up, "editor"),
        "/alerts/channels/push/edit",
    );
    let save = |fields: &[(&str, &str)]| editor.submit_form(form, &editor.get(form), fields);
    assert!(
        save(&[("webhook.template", "[\n{{ titel }}]")])
            .body
            .contains("line 2")
    );
    assert_eq!(save(&[]).status, 303);
    let file = fixture.up.directory().join("all.yaml");
    std::fs::write(&file, exported).unwrap();
    assert!(
        fixture
            .cli
            .ok(&["apply", "-f", file.to_str().unwrap()])
            .contains("no changes")
    );

    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    let delivery = fixture
        .receiver
        .wait_for("push", "the outage", WAIT_TIMEOUT, |_| true);
    assert_eq!(delivery.headers["x-gotify-key"], CANARY);
    assert_eq!(
        delivery.headers["x-title"].as_bytes(),
        "Störung 🔥".as_bytes()
    );
    let push = delivery.body;
    assert!(push["title"].as_str().unwrap().starts_with("DOWN: "));
    assert_eq!(push["token"], CANARY);
    assert!(
        get(push["url"].as_str().unwrap())
            .unwrap()
            .body
            .contains(">Acknowledge<")
    );

    site.behave(Behaviour::healthy());
    wait::until_true_slow("a blank body is not sent", WAIT_TIMEOUT, || {
        fixture.cli.rows(&["channel", "deliveries", "push"])[0]["result"] == "suppressed"
    });
    fixture.up.stop();
    assert_no_secret_in_directory(&fixture.up.data(), CANARY);
}

#[test]
fn a_template_that_overflows_the_stack_is_replaced_after_a_start_without_templates() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    // Validation rejects `namespace` unless it is called under another name.
    let template = r#"{% set namespace = namespace %}{% set create = namespace %}
        {% if data.monitor.labels.team == "db" %}{% set ns = create() %}
        {% set ns.all = [ns] %}{{ ns.all }}{% else %}{"text": {{ title }}}{% endif %}"#;
    let (cli, receiver) = (fixture.up.cli(), &fixture.receiver);
    let (url, spare) = (receiver.url("push"), receiver.url("spare"));
    add(&fixture, "push", &url, template);
    cli.ok(&words(&format!(
        "channel add spare --webhook {spare} --secret {SECRET}"
    )));
    cli.ok(&["channel", "edit", "push", "--fallback", "spare"]);
    let settings = ["--label", "team=db", "--notify", "push"];
    fixture.add_monitor("db", &site.url(), &settings);
    site.behave(Behaviour::status(503));
    assert!(!fixture.up.process().wait(WAIT_TIMEOUT).success());

    let without_templates = Options::new().args(&["--no-templates"]);
    fixture.up.start_again(&without_templates);
    let receiver = &fixture.receiver;
    receiver.wait_for("spare", "the copy", WAIT_TIMEOUT, |it| it.monitor() == "db");
    let channels = cli.json(&["channel", "deliveries", "push"]).to_string();
    assert!(channels.contains("templates are disabled"), "{channels}");
    let fixed = r#"{"text": {{ title }}}"#;
    cli.ok(&["channel", "edit", "push", "--template", fixed]);
    fixture.up.stop();

    fixture.up.start_again(&Options::new());
    receiver.wait_for("push", "the queued alert", WAIT_TIMEOUT, |it| {
        it.body["text"].as_str().unwrap().starts_with("DOWN: ")
    });
}
