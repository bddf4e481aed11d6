//! An application behind nginx, which redirects anonymous requests to a sign-in page on another host.

use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{ports, wait};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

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
