//! The password and the subscription settings of status pages, through every interface.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::command_line::words;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

const PASSWORD: &str = "-canary: sésame";
const PAGE: &str = "/status/acme";

/// A coordinator with the private page `acme`.
fn start(options: &Options) -> Up {
    let up = Up::start(options);
    up.cli().ok(&["heartbeat", "add", "job", "--every", "25h"]);
    up.cli().ok(&[
        "status-page",
        "add",
        "acme",
        "--title",
        "Acme",
        "--monitors",
        "job",
        "--password",
        PASSWORD,
    ]);
    up
}

#[track_caller]
fn sign_in(base: &str, password: &str) -> Visitor {
    let visitor = Visitor::at(base);
    visitor.get(PAGE).expect(401).shows("name=\"password\"");
    let signed_in = visitor.post(PAGE, &[("password", password)]).expect(303);
    visitor.follow(signed_in).expect(200).shows("Acme");
    visitor
}

fn is_public(up: &Up) -> bool {
    Visitor::new(up).get(PAGE).status == 200
}

#[test]
fn a_session_survives_edits_and_a_restart_until_the_password_changes() {
    let options = Options::coordinator();
    let mut up = start(&options);
    let visitor = sign_in(&up.url(""), PASSWORD);
    fs::write(up.directory().join("password"), format!("{PASSWORD}\r\n")).unwrap();
    up.cli()
        .ok(&["status-page", "edit", "acme", "--password", "@password"]);
    up.cli()
        .ok(&["status-page", "edit", "acme", "--notify-after", "0s"]);
    up.stop();
    up.start_again(&options);
    visitor.get(PAGE).expect(200);

    let cli = up.cli().env("PAGE_PASSWORD", "canary 2");
    let shown = cli.json(&words("status-page edit acme --password env:PAGE_PASSWORD"));
    assert_eq!(shown["password_protected"], true);
    assert_eq!(shown["notify_after_seconds"], 0);
    visitor.get(PAGE).expect(401);
    sign_in(&up.url(""), "canary 2");

    let rejected = cli.run(&[
        "status-page",
        "edit",
        "acme",
        "--password",
        "canary\n",
        "--subscriptions",
        "on",
        "--notify-after",
        "25h",
    ]);
    for problem in [
        "--password: contains a line break",
        "VIGILMON_SMTP_URL",
        "--notify-after",
    ] {
        assert!(
            rejected.code == 1 && rejected.err.contains(problem),
            "{rejected:#?}"
        );
    }
    for output in [
        rejected.err,
        cli.ok(&["status-page", "show", "acme"]),
        cli.ok(&["export", "--show-secrets"]),
        cli.json(&["audit"]).to_string(),
        Rest::admin(&up).get("/status-pages").text(),
        Visitor::operator(&up).get("/publish/pages/acme/edit").body,
        up.process().log(),
    ] {
        assert!(
            !output.contains("canary") && !output.contains("argon2"),
            "{output}"
        );
    }

    let edited = cli.run(&["status-page", "edit", "acme", "--password", ""]);
    assert!(edited.err.contains("now public"), "{}", edited.err);
    assert!(is_public(&up));
}

#[test]
fn a_configuration_file_makes_a_page_public_only_on_request() {
    let up = start(&Options::coordinator());
    let (cli, visitor) = (up.cli(), sign_in(&up.url(""), PASSWORD));
    let apply = |text: &str| {
        fs::write(up.directory().join("page.yaml"), text).unwrap();
        cli.run(&["apply", "-f", "page.yaml"])
    };
    let page = |keys: &str| {
        format!("status_pages: [{{name: acme, title: Acme, monitors: [job], {keys}}}]")
    };
    let export = cli.ok(&["export"]);
    assert!(export.contains("password: keep"), "{export}");
    for text in [
        export.clone(),
        page(&format!("password: '{PASSWORD}'")),
        page("subscriptions: off"),
    ] {
        let applied = apply(&text);
        assert!(applied.out.contains("no changes"), "{applied:#?}");
    }
    visitor.get(PAGE).expect(200);

    let changed = apply(&page("password: canary 2"));
    assert!(changed.out.contains("password"), "{changed:#?}");
    assert!(
        !changed.out.contains("canary") && !changed.out.contains("argon2"),
        "{changed:#?}"
    );
    visitor.get(PAGE).expect(401);
    assert_eq!(apply(&page("password: ''")).code, 0);
    assert!(is_public(&up));

    cli.ok(&["status-page", "remove", "acme"]);
    let rejected = apply(&export);
    assert!(
        rejected.err.contains("cannot keep the stored password"),
        "{rejected:#?}"
    );
    Visitor::new(&up).get(PAGE).expect(404);
}

#[test]
fn the_dashboard_and_the_rest_api_keep_change_and_remove_the_password() {
    let up = start(&Options::coordinator());
    let (operator, rest) = (Visitor::operator(&up), Rest::admin(&up));
    let save = |fields: &[(&str, &str)]| {
        let stored = rest.get("/status-pages/acme").data(200);
        let version = stored["etag"].as_str().unwrap();
        let unchanged = [
            ("version", version),
            ("name", "acme"),
            ("title", "Acme"),
            ("monitors", "job"),
        ];
        operator.post(
            "/publish/pages/acme/edit",
            &[&unchanged[..], fields].concat(),
        )
    };
    let visitor = sign_in(&up.url(""), PASSWORD);
    save(&[("password", ""), ("notify_after", "1m")]).expect(303);
    let patched = rest
        .patch("/status-pages/acme", &json!({ "language": "de" }))
        .data(200);
    assert_eq!(patched["password"], "…");
    visitor.get(PAGE).expect(200);

    let rejected = save(&[("password", "canary 2"), ("accent", "red")]).expect(422);
    assert!(!rejected.body.contains("canary"));
    rejected.shows("Enter the password again");
    save(&[("password", " \"canary 2\"")]).expect(303);
    sign_in(&up.url(""), " \"canary 2\"");
    save(&[("password", ""), ("password.remove", "true")]).expect(303);
    assert!(is_public(&up));

    rest.patch("/status-pages/acme", &json!({ "password": PASSWORD }))
        .data(200);
    sign_in(&up.url(""), PASSWORD);
    rest.patch("/status-pages/acme", &json!({ "password": Value::Null }))
        .data(200);
    assert!(is_public(&up));
}

#[test]
fn a_caching_proxy_with_a_path_prefix_serves_the_page_only_to_its_visitor() {
    let port = ports::free();
    let base = format!("http://127.0.0.1:{port}/ops");
    let up = start(&Options::coordinator().args(&["--public-url", &base]));
    let cache = "proxy_cache_path kept keys_zone=status:1m;";
    let location = format!(
        "location /ops/ {{ proxy_cache status; proxy_cache_valid any 1m; proxy_pass {}; }}",
        up.url("/")
    );
    let _nginx = Nginx::start_with(port, cache, &location);
    let visitor = sign_in(&base, PASSWORD);
    for path in [PAGE, "/status/acme/summary.json"] {
        visitor.get(path).expect(200);
        Visitor::at(&base).get(path).expect(401);
    }
    let signed_in = visitor.post(PAGE, &[("password", PASSWORD)]);
    let cookie = signed_in.header("set-cookie").unwrap();
    assert!(cookie.contains("; Path=/ops/status/acme;"), "{cookie}");
}
