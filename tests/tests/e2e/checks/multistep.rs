//! The manual's multi-step checks, against Django, Flask-WTF and Vigilmon's own REST API.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::{ports, programs, wait};

use super::{Case, assert_cases};
use crate::fixture::Fixture;

const PAGE: &str = "monitoring/multistep.md";
const PASSWORD: &str = "canary &=+%\"ü{{csrf}}";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// An application with a login, served over HTTPS.
struct Site {
    server: Process,
    url: String,
    directory: TempDir,
}

impl Site {
    /// Starts an application of `tests/apps`, and waits until it logs `ready`.
    fn start(name: &str, ready: &str, authority: &Authority) -> Self {
        let (directory, port) = (tempfile::tempdir().unwrap(), ports::free());
        authority.issue(directory.path(), |_| {});
        let mut server = ProcessBuilder::new(programs::python("python"))
            .args([programs::tests().join(format!("apps/{name}/app.py"))])
            .args([
                &port.to_string(),
                directory.path().to_str().unwrap(),
                PASSWORD,
            ])
            .start(&directory.path().join("log"));
        wait::until_true("the application listens", START_TIMEOUT, || {
            server.must_run();
            server.log().contains(ready)
        });
        Self {
            server,
            url: format!("https://127.0.0.1:{port}"),
            directory,
        }
    }

    /// Runs the manual's login example, and asserts that it reaches the logout.
    fn run_login_example(&self, reader: &Reader, authority: &Authority) {
        let example = docs::blocks(PAGE, "yaml")[0]
            .replace("https://shop.example.com", &self.url)
            .replace("      steps:", "      tls_ca: ca.pem\n      steps:");
        reader.write("ca.pem", authority.pem());
        reader.write("login.yaml", &example);
        let table = run_example(reader, 0, "", ["SHOP_PASSWORD", PASSWORD]);
        assert!(
            table.contains("logout") && !table.contains("skipped"),
            "{table}"
        );
        let log = self.server.log();
        assert!(
            log.contains(r#""POST /admin/logout/ HTTP/1.1" 200"#),
            "{log}"
        );
    }

    fn deactivate_django_users(&self) {
        let script = "import sqlite3\n\
            with sqlite3.connect('db.sqlite3') as db: db.execute('UPDATE auth_user SET is_active = 0')";
        let python =
            ProcessBuilder::new(programs::python("python")).directory(self.directory.path());
        assert!(
            python
                .args(["-c", script])
                .command()
                .status()
                .unwrap()
                .success()
        );
    }
}

/// Runs the shell block of the manual with this index, with one more environment variable.
fn run_example(reader: &Reader, index: usize, url: &str, [name, value]: [&str; 2]) -> String {
    let commands = docs::blocks(PAGE, "sh")[index].replace("https://vigilmon.example.com", url);
    reader.types(&format!("export {name}='{value}'\n{commands}"))
}

#[test]
fn a_django_login_is_monitored_and_its_alert_names_the_failed_step() {
    let authority = Authority::new();
    let django = Site::start("django", "Uvicorn running", &authority);
    let (fixture, reader) = (Fixture::with_email(), Reader::new());
    reader.link(&fixture.up.data(), "vigilmon-data");
    django.run_login_example(&reader, &authority);

    django.deactivate_django_users();
    let cli = &fixture.cli;
    // The interval also limits the timeout, and Django is slow on a busy machine.
    cli.ok(&["monitor", "edit", "admin-login", "--every", "10s"]);
    let reason = "step 2 (login): body does not contain `Log out`";
    assert!(docs::page(PAGE).contains(reason));
    let webhook = fixture
        .wait_for("incident.opened", "admin-login")
        .body
        .to_string();
    let mail = fixture.wait_for_mail("DOWN:", django.url.trim_start_matches("https://"));
    let results = cli.json(&["monitor", "results", "admin-login"]).to_string();
    for text in [webhook, mail.text.unwrap(), results] {
        assert!(text.contains(reason) && !text.contains("canary"), "{text}");
    }
    assert!(!cli.ok(&["export"]).contains("canary"));
}

#[test]
fn the_login_example_passes_the_csrf_protection_of_flask_wtf() {
    let authority = Authority::new();
    let flask = Site::start("flask_wtf", "Running on https://", &authority);
    let (fixture, reader) = (Fixture::start(), Reader::new());
    reader.link(&fixture.up.data(), "vigilmon-data");
    flask.run_login_example(&reader, &authority);
}

#[test]
fn a_rest_object_is_created_read_and_deleted_even_after_a_failure() {
    let (fixture, reader) = (Fixture::start(), Reader::new());
    reader.link(&fixture.up.data(), "vigilmon-data");
    let (url, api) = (fixture.up.url(""), Rest::admin(&fixture.up));
    let steps = &docs::blocks(PAGE, "yaml")[1];
    reader.write("steps.yaml", steps);
    let table = run_example(&reader, 1, &url, ["API_TOKEN", api.token()]);
    assert!(
        table.contains("delete") && !table.contains("skipped"),
        "{table}"
    );

    let broken = steps.replace(r#"== "probe-"#, r#"== "other-"#);
    fs::write(fixture.up.directory().join("broken.yaml"), broken).unwrap();
    let flags = |secret| {
        [
            "--multistep",
            &url,
            "--steps",
            "@broken.yaml",
            "--secret",
            secret,
        ]
    };
    let token = format!("token={}", api.token());
    assert_cases(
        &fixture.cli,
        &[
            Case::down(&flags(&token), "http_json")
                .containing("step 2 (read): ")
                .without("skipped")
                .without(api.token()),
            Case::down(&flags("token=canary-wrong"), "http_status")
                .containing("step 1 (create): 401")
                .containing("skipped")
                .without("canary"),
        ],
    );
    assert!(fixture.cli.rows(&["heartbeat", "list"]).is_empty());
}
