//! An application behind nginx, which responds in its place with a sign-in page or a bot challenge.

use std::time::Duration;

use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{ports, wait};

use super::{Case, assert_cases};
use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

const HINT: &str = "the check ends at localhost, so it may pass while 127.0.0.1 is down";

#[test]
fn a_sign_in_page_gets_a_hint_that_leads_to_a_working_monitor() {
    let (fixture, app, port) = (Fixture::start(), Target::start(), ports::free());
    let backend = app.url();
    let locations = format!(
        "location = /app {{
             auth_request /auth;
             error_page 401 http://localhost:{port}/login;
             proxy_pass {backend};
         }}
         location = /auth {{ return 401; }}
         location = /login {{ default_type text/html; return 200 Welcome; }}
         location = /health {{ proxy_pass {backend}; add_header Age 7200; }}"
    );
    let _nginx = Nginx::start(port, &locations);
    let (cli, url) = (&fixture.cli, |path| {
        format!("http://127.0.0.1:{port}/{path}")
    });
    let output = |args: &[&str]| cli.json(args).to_string();
    assert!(output(&["monitor", "check", "--http", &url("app")]).contains(HINT));

    fixture.add_monitor("app", &url("app"), &[]);
    fixture.add_monitor("with-text", &url("app"), &["--contains", "Welcome"]);
    for name in ["app", "with-text"] {
        wait::until_true_slow("the monitor has the hint", WAIT_TIMEOUT, || {
            fixture.monitor(name)["hint"].to_string().contains(HINT)
        });
    }
    let _ = Visitor::operator(&fixture.up)
        .open("/monitors/app")
        .shows(HINT);
    assert!(output(&["doctor"]).contains("may not reach the application: app\""));
    let stored = cli.rows(&["monitor", "results", "app"]);
    assert!(!stored.is_empty() && stored.iter().all(|it| it["observation"].is_null()));

    cli.ok(&["monitor", "edit", "app", "--http", &url("health")]);
    fixture.wait_for_checks(2);
    fixture.wait_for_status("app", "up");
    assert!(output(&["monitor", "check", "app"]).contains("comes from a cache"));
    assert!(fixture.monitor("app")["hint"].is_null());
    assert!(fixture.webhook_events("app").is_empty());
    app.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "app");
}

/// AWS WAF's challenge, which replaces the application while that responds with status 418.
fn behind_challenge(port: u16, app: &Target) -> Nginx {
    let locations = format!(
        "location = /app {{ proxy_pass {}; proxy_intercept_errors on; error_page 418 = /challenge; }}
         location = /challenge {{ add_header x-amzn-waf-action challenge always; return 202 Verify; }}
         location = /captcha {{ add_header x-amzn-waf-action captcha always; return 405; }}",
        app.url()
    );
    Nginx::start(port, &locations)
}

#[test]
fn a_bot_challenge_with_a_successful_status_is_inconclusive() {
    let (up, app, port) = (Up::start(&Options::new()), Target::start(), ports::free());
    let _nginx = behind_challenge(port, &app);
    let [challenge, captcha] =
        ["challenge", "captcha"].map(|it| format!("http://127.0.0.1:{port}/{it}"));
    let file = up.directory().join("steps.yaml");
    std::fs::write(&file, "[{url: /challenge}]").unwrap();
    let steps = format!("--steps=@{}", file.display());
    let inconclusive =
        |flags| Case::inconclusive(flags, "http_status").containing("is a bot challenge");
    assert_cases(
        &up.cli(),
        &[
            inconclusive(&["--http", &challenge]),
            inconclusive(&[
                "--http",
                &challenge,
                "--expect-status=202",
                "--contains=Verify",
            ]),
            inconclusive(&["--multistep", &challenge, &steps]),
            Case::down(&["--http", &challenge, "--contains=Welcome"], "http_body"),
            Case::down(&["--http", &captcha], "http_status"),
            Case::up(&["--http", &captcha, "--expect-status=405"]),
        ],
    );
}

#[test]
fn a_bot_challenge_notifies_and_the_next_outage_pages() {
    let (fixture, app, port) = (Fixture::start(), Target::start(), ports::free());
    let _nginx = behind_challenge(port, &app);
    fixture.add_monitor("app", &format!("http://127.0.0.1:{port}/app"), &[]);
    fixture.wait_for_status("app", "up");
    app.behave(Behaviour::status(418));
    let timeout = Duration::from_mins(1) + 2 * WAIT_TIMEOUT;
    let report = fixture
        .receiver
        .wait_for(HOOK, "the report", timeout, |it| {
            it.body["data"]["reason"]["code"] == "monitors_unjudged"
        });
    let text = report.body.to_string();
    assert!(text.contains("bot challenge"), "{text}");
    app.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "app");
}

#[test]
fn a_secret_header_does_not_follow_a_redirect_to_another_host() {
    let (up, app, port) = (Up::start(&Options::new()), Target::start(), ports::free());
    let (own, other) = (app.url(), app.url().replace("127.0.0.1", "localhost"));
    let locations = format!(
        "location = /own {{ return 302 {own}; }}
         location = /other {{ return 302 {other}; }}"
    );
    let _nginx = Nginx::start(port, &locations);
    app.behave(Behaviour::status(403));
    for (path, is_sent) in [("own", true), ("other", false)] {
        let url = format!("--http=http://127.0.0.1:{port}/{path}");
        let secret = "--header=x-vercel-protection-bypass: 0123456789abcdef";
        let case = Case::down(&[&url, secret, "--header=x-env: prod"], "http_status");
        let case = match is_sent {
            true => case,
            false => case.containing("monitor the final URL"),
        };
        assert_cases(&up.cli(), &[case]);
        let headers = app.hits().pop().unwrap().headers;
        assert_eq!(headers.contains_key("x-vercel-protection-bypass"), is_sent);
        assert_eq!(headers["x-env"], "prod");
    }
}
