//! The dashboard in a real browser: a new user's first steps, sign-in and roles.

use std::time::Duration;

use http::Method;
use vigilmon_tests::background::{get, request};
use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

/// The default timeout for waiting on a condition.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// The time within which an open page must show a change without a reload.
pub(crate) const LIVE_UPDATE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn sign_in(up: &Up, browser: &Browser, more: &[&str]) -> String {
    let link = up.cli().ok(&[&["sign-in"], more].concat());
    browser.open(link.trim());
    wait::until_true("the link leads to the overview", WAIT_TIMEOUT, || {
        browser.eval("location.pathname") == "/"
    });
    link.trim().to_owned()
}

/// Waits for a script expression to be true. It must tolerate a page that is still loading.
#[track_caller]
pub(crate) fn wait_for(browser: &Browser, expression: &str) {
    wait::until_true(expression, WAIT_TIMEOUT, || {
        browser.eval(expression) == true
    });
}

#[track_caller]
pub(crate) fn wait_for_text(browser: &Browser, selector: &str, text: &str) {
    let what = format!("`{selector}` shows `{text}`");
    wait::until_true(&what, WAIT_TIMEOUT, || {
        browser.text(selector).contains(text)
    });
}

fn verdict_is(browser: &Browser, what: &str) -> bool {
    browser.text("h1") == what
}

/// How many monitors are down.
fn down_count(up: &Up) -> usize {
    let rows = up.cli().rows(&["monitor", "list"]);
    rows.iter().filter(|row| row["status"] == "down").count()
}

#[test]
fn a_new_user_sees_an_outage_its_explanation_and_the_recovery_without_a_reload() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait::until_true("both monitors are up", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are up")
    });
    browser.eval("window.same = true");

    up.cli().ok(&["demo", "break"]);
    wait::until_true_slow("a monitor is down", WAIT_TIMEOUT, || down_count(&up) > 0);
    wait::until_true("the page shows the outage", LIVE_UPDATE_TIMEOUT, || {
        browser.text("h1").contains("down")
    });
    wait::until_true("both monitors are down", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are down")
    });
    up.cli().ok(&["demo", "fix"]);
    wait::until_true_slow("a monitor is up again", WAIT_TIMEOUT, || {
        down_count(&up) < 2
    });
    wait::until_true("the page shows the recovery", LIVE_UPDATE_TIMEOUT, || {
        !verdict_is(&browser, "All monitors are down")
    });
    wait::until_true("both monitors are up again", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are up")
    });
    assert_eq!(
        browser.eval("window.same"),
        true,
        "the page was not reloaded"
    );

    up.cli().ok(&["demo", "break"]);
    wait::until_true("both monitors are down again", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are down")
    });
    let open = up.cli().rows(&["incident", "list", "--open"]);
    let incident = open.iter().find(|row| row["monitor"]["name"] == "demo-api");
    let incident = incident.unwrap_or_else(|| panic!("{open:#?}"));
    browser.open(&up.url("/incidents"));
    browser.press(&format!("#i-{} a.name", incident["id"].as_str().unwrap()));
    wait_for_text(&browser, ".ledger", "Votes");
    assert!(!browser.text(".ledger").contains("quorum"));
    browser.press(".votes summary");
    wait_for_text(&browser, ".ledger", "no incident would have opened");
    assert!(
        browser
            .text(".rule")
            .contains("quorum is 2 of 3 (majority)")
    );
    wait::until_true("the incident page lists the delivery", WAIT_TIMEOUT, || {
        browser.text(".deliveries").contains("demo-inbox")
    });

    up.cli().ok(&["demo", "fix"]);
    wait::until_true(
        "the incident page shows the resolution",
        WAIT_TIMEOUT,
        || browser.text("#incident-header .pill") == "Resolved",
    );
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_failure_in_only_one_region_is_shown() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait::until_true("both monitors are up", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are up")
    });
    let output = up.cli().ok(&["demo", "break", "--region", "us-east"]);
    assert_eq!(output.trim(), "the site is broken for us-east");
    wait::until_true("the page shows the regional failure", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are failing in some regions")
    });
    assert!(
        browser
            .text(".monitors .why")
            .contains("1 of 3 regions: US-East")
    );
    assert_eq!(browser.text(".monitors .pill"), "Failing");
    let output = up.cli().ok(&["demo", "fix"]);
    assert_eq!(output.trim(), "the site is healthy");
    wait::until_true("the page shows the recovery", WAIT_TIMEOUT, || {
        verdict_is(&browser, "All monitors are up")
    });
    let unknown = up.cli().run(&["demo", "break", "--region", "mars"]);
    assert_eq!(unknown.code, 3, "{unknown:?}");
}

#[test]
fn every_page_fits_a_phone_in_light_and_dark() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let browser = Browser::start();
    browser.open(&up.url("/sign-in"));
    assert_responsive_and_accessible(&browser, "/sign-in");
    sign_in(&up, &browser, &[]);
    let name = "a-name-as-long-as-names-may-be-".repeat(4);
    let target = Target::start();
    target.behave(Behaviour::status(503));
    let url = format!("{}/{}", target.url(), "path".repeat(60));
    up.cli()
        .ok(&["monitor", "add", &name[..99], "--http", &url]);
    wait::until_true("an incident is open", WAIT_TIMEOUT, || {
        !up.cli().rows(&["incident", "list", "--open"]).is_empty()
    });
    let incident = up.cli().rows(&["incident", "list"])[0]["id"].clone();
    let incident = format!("/incidents/{}", incident.as_str().unwrap());
    let monitor = format!("/monitors/{}", &name[..99]);
    let pages = [
        "/",
        &monitor,
        "/heartbeats",
        "/heartbeats/new",
        "/heartbeats/demo-job",
        "/heartbeats/demo-job/edit",
        "/incidents",
        &incident,
        "/agents",
        "/new/monitor/http",
        "/new/monitor/keyword",
        "/monitors/demo-api/edit",
        "/monitors/demo-api/duplicate",
        "/new/channel/slack",
        "/new/channel/webhook",
        "/new/channel/email",
        "/new/route",
        "/alerts/channels",
        "/alerts/channels/demo-inbox",
        "/alerts/routing",
        "/alerts/routing?of=demo-api",
        "/demo",
    ];
    for path in pages {
        browser.open(&up.url(path));
        // The checks skip collapsed content, so expand it.
        browser.eval("document.querySelectorAll('form details').forEach(one => one.open = true)");
        assert_responsive_and_accessible(&browser, path);
    }
    assert_eq!(browser.errors(), [""; 0]);
}

pub(crate) fn assert_responsive_and_accessible(browser: &Browser, path: &str) {
    for (width, dark) in [(390, false), (390, true), (1280, false)] {
        browser.show_as(width, dark);
        let overflow = browser.eval("document.documentElement.scrollWidth - innerWidth");
        assert!(
            overflow.as_f64().unwrap() <= 0.0,
            "{path} at {width}: {overflow}"
        );
        let is_dark = browser.eval("matchMedia('(prefers-color-scheme: dark)').matches");
        assert_eq!(is_dark, dark);
        let findings = browser.accessibility_findings();
        assert_eq!(findings, [""; 0], "{path} at {width}, dark: {dark}");
    }
}

#[test]
fn a_sign_in_link_works_once_and_a_notification_link_redirects_through_sign_in() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let browser = Browser::start();
    browser.open(&up.url("/agents"));
    assert_eq!(browser.eval("location.search"), "?to=%2Fagents");
    let context = std::fs::read_to_string(up.data().join("context.toml")).unwrap();
    let token = context.split('"').find(|part| part.starts_with("vtk_"));
    let token = serde_json::json!(token.unwrap());
    browser.eval(&format!("document.getElementById('token').value = {token}"));
    browser.press("button.main");
    wait::until_true(
        "sign-in redirects to the requested page",
        WAIT_TIMEOUT,
        || browser.eval("location.pathname") == "/agents",
    );
    browser.press(".who button");
    wait::until_true(
        "signing out redirects to the sign-in page",
        WAIT_TIMEOUT,
        || browser.eval("location.pathname") == "/sign-in",
    );

    let link = sign_in(&up, &browser, &[]);
    browser.open(&link);
    assert_eq!(browser.text("h1"), "This link has already been used");
    assert_eq!(get(&link).unwrap().status, 410);
    assert_eq!(get(&up.url("/")).unwrap().status, 303);
    let forged = request(Method::GET, &up.url("/"), &[("host", "evil.example")]);
    assert_eq!(forged.unwrap().status, 421);
    // A cross-site request is rejected (CSRF).
    let foreign = request(
        Method::POST,
        &up.url("/sign-out"),
        &[("sec-fetch-site", "cross-site")],
    );
    assert_eq!(foreign.unwrap().status, 403);
}

#[test]
fn a_viewer_is_offered_no_actions() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let browser = Browser::start();
    sign_in(&up, &browser, &["--read-only"]);
    browser.open(&up.url("/monitors/demo-api"));
    assert_eq!(browser.text("h1"), "demo-api");
    assert!(!browser.text("main").contains("Run now"));
    let status = "(() => { const ask = new XMLHttpRequest(); \
                  ask.open('POST', '/monitors/demo-api/check', false); ask.send(); \
                  return ask.status; })()";
    assert_eq!(browser.eval(status), 403);
}

#[test]
fn response_times_are_charted_per_region_and_listed_in_a_table() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait::until_true_slow("every region has a successful check", WAIT_TIMEOUT, || {
        let shown = up.cli().ok(&["monitor", "show", "demo-api"]);
        shown.matches("  median ").count() == 3
    });
    browser.open(&up.url("/monitors/demo-api"));
    let lines = "document.querySelectorAll('.trend path.median[d^=M]').length";
    assert_eq!(browser.eval(lines), 3);
    browser.press(".chips a[href*='90d']");
    wait::until_true("the URL has the selected time span", WAIT_TIMEOUT, || {
        browser.eval("location.search") == "?span=90d"
    });
    assert_eq!(browser.eval(lines), 3);
    browser.press(".trends summary");
    assert!(browser.text(".trends tbody").contains("p95"));
    assert_eq!(browser.errors(), [""; 0]);
}
