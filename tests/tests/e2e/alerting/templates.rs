//! Webhook templates, including the documented one against a real Alertmanager.

use serde_json::Value;
use vigilmon_tests::background::get;
use vigilmon_tests::docs::blocks;
use vigilmon_tests::process::Plan;
use vigilmon_tests::receiver::SECRET;
use vigilmon_tests::services::CANARY;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::{ports, wait};

use crate::operations::secrets::clean_folder;
use crate::scene::{SOON, Scene};
use crate::visit::Visit;

const PAGE: &str = "reference/webhooks.md";
const ALERTMANAGER: &str = "global: {resolve_timeout: 3s}
route: {receiver: nobody}
receivers: [{name: nobody}]";

fn add(scene: &Scene, name: &str, url: &str, template: &str) {
    let file = scene.up.folder().join(name);
    std::fs::write(&file, template).unwrap();
    let (file, header) = (
        format!("@{}", file.display()),
        format!("X-Gotify-Key: {CANARY}"),
    );
    let add = ["channel", "add", name, "--webhook", url, "--secret", SECRET];
    scene
        .cli
        .ok(&[&add[..], &["--template", &file, "--header", &header]].concat());
}

#[test]
fn alertmanager_shows_the_alert_exactly_while_the_incident_is_open() {
    let (scene, site) = (Scene::start(), Target::start());
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("settings.yml"), ALERTMANAGER).unwrap();
    let address = format!("127.0.0.1:{}", ports::free());
    let _server = Plan::system("prometheus-alertmanager")
        .args([
            "--config.file=settings.yml",
            "--storage.path=.",
            "--cluster.listen-address=",
        ])
        .args([format!("--web.listen-address={address}")])
        .folder(folder.path())
        .start(&folder.path().join("log"));
    let url = format!("http://{address}/api/v2/alerts");
    let shows = |names: &[&str]| {
        let alerts = get(&url).and_then(|it| serde_json::from_str::<Vec<Value>>(&it.body).ok());
        alerts.is_some_and(|all| {
            all.iter()
                .map(|it| it["labels"]["alertname"].as_str().unwrap())
                .eq(names.iter().copied())
        })
    };
    wait::until_true("Alertmanager answers", SOON, || shows(&[]));
    add(&scene, "recipe", &url, &blocks(PAGE, "jinja")[0]);
    scene.cli.ok(&["channel", "test", "recipe"]);
    scene.watch("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    wait::until_true("it shows the alert", SOON, || shows(&["api"]));

    add(
        &scene,
        "endless",
        &url,
        r#"[{"labels": {"alertname": "younger"}}]"#,
    );
    scene.cli.ok(&["channel", "test", "endless"]);
    wait::until_true("it outlasts a younger one without an end", SOON, || {
        shows(&["api"])
    });

    site.behave(Behaviour::well());
    wait::until_true("it is gone", SOON, || shows(&[]));
}

#[test]
fn a_templated_request_is_signed_and_its_template_is_kept_secret() {
    let (mut scene, site) = (Scene::start(), Target::start());
    let template = r#"{% if type != "incident.resolved" %}
        {"token": "TOKEN", "title": {{ title[:250] }}, "url": {{ ack_link or link or "" }}}
        {% endif %}"#;
    let url = scene.receiver.url("push");
    add(&scene, "push", &url, &template.replace("TOKEN", CANARY));
    scene.restart();
    let exported = scene.cli.ok(&["export"]);
    assert!(!exported.contains(CANARY), "{exported}");
    let (editor, form) = (
        Visit::begin(&scene.up, "editor"),
        "/alerts/channels/push/edit",
    );
    let save = |typed: &[(&str, &str)]| editor.send_form(form, &editor.look(form), typed);
    assert!(
        save(&[("webhook.template", "[\n{{ titel }}]")])
            .body
            .contains("line 2")
    );
    assert_eq!(save(&[]).status, 303);
    let file = scene.up.folder().join("all.yaml");
    std::fs::write(&file, exported).unwrap();
    assert!(
        scene
            .cli
            .ok(&["apply", "-f", file.to_str().unwrap()])
            .contains("no changes")
    );

    scene.watch("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    let got = scene
        .receiver
        .wait_for("push", "the outage", SOON, |_| true);
    assert_eq!(got.headers["x-gotify-key"], CANARY);
    let push = got.body;
    assert!(push["title"].as_str().unwrap().starts_with("DOWN: "));
    assert_eq!(push["token"], CANARY);
    assert!(
        get(push["url"].as_str().unwrap())
            .unwrap()
            .body
            .contains(">Acknowledge<")
    );

    site.behave(Behaviour::well());
    wait::until_a_command_says("a blank body is not sent", SOON, || {
        scene.cli.rows(&["channel", "deliveries", "push"])[0]["result"] == "suppressed"
    });
    scene.up.stop();
    clean_folder(&scene.up.data(), CANARY);
}
