//! Typed input survives restarts, live updates and changes by other users.

use serde_json::json;
use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{
    WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for, wait_for_text,
};
use crate::forms::choose_type;
use crate::heartbeats::fill;

const TEXT: &str = "Half a sentence about";

/// A coordinator with the heartbeat `job` and the status page `acme`, and a signed-in browser.
fn start() -> (Up, Browser, String) {
    let up = Up::start(&Options::new());
    let ping = up.cli().ok(&["heartbeat", "add", "job", "--every", "25h"]);
    up.cli()
        .ok(&words("status-page add acme --title Acme --monitors job"));
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    (up, browser, ping.trim().to_owned())
}

fn value(browser: &Browser, selector: &str) -> serde_json::Value {
    browser.eval(&format!("document.querySelector('{selector}').value"))
}

#[test]
fn a_post_survives_a_restart_and_is_submitted_after_signing_in_again() {
    let (mut up, browser, _) = start();
    browser.open(&up.url("/publish/pages/acme"));
    fill(&browser, &[("text", TEXT)]);

    up.stop();
    browser.press("#post button.main");
    wait_for_text(&browser, ".blocked", "cannot be reached");
    up.start_again(&Options::new());
    wait_for_text(&browser, ".blocked", "session has ended");
    browser.press("#post button.main");
    assert_responsive_and_accessible(&browser, "the page without a session");
    assert_eq!(value(&browser, "#text"), TEXT);
    assert_eq!(
        browser.eval("localStorage.length + sessionStorage.length"),
        0
    );

    // Sets the cookie, as signing in from another tab does.
    let link = json!(up.cli().ok(&["sign-in"]).trim());
    let request = "{ method: 'POST', body: new URLSearchParams() }";
    assert_eq!(
        browser.eval(&format!("fetch({link}, {request}).then(it => it.ok)")),
        true
    );
    browser.press("#post button.main");
    wait_for_text(&browser, ".posts", TEXT);
}

#[test]
fn an_edit_survives_a_rename_a_conflict_and_the_deletion_of_its_object() {
    let (up, browser, _) = start();
    browser.open(&up.url("/publish/pages/acme/edit"));
    fill(&browser, &[("title", TEXT)]);

    up.cli()
        .ok(&["status-page", "edit", "acme", "--rename", "other"]);
    wait::until_true("the URL no longer has the old name", WAIT_TIMEOUT, || {
        browser.eval("location.pathname.includes('acme')") == false
    });
    browser.press("#form button.main");
    wait_for_text(&browser, ".too-late", "someone else changed");

    up.cli().ok(&["status-page", "remove", "other"]);
    wait_for_text(&browser, ".blocked", "no longer exists");
    assert_eq!(value(&browser, "#title"), TEXT);
}

#[test]
fn a_comment_survives_the_acknowledgment_and_resolution_of_its_incident() {
    let (up, browser, ping) = start();
    get(&format!("{ping}/fail")).unwrap();
    let id = wait::until("an incident is open", WAIT_TIMEOUT, || {
        let incidents = up.cli().rows(&["incident", "list"]);
        Some(incidents.first()?["id"].as_str()?.to_owned())
    });
    browser.open(&up.url(&format!("/incidents/{id}")));
    browser.press("#comment summary");
    fill(&browser, &[("note", TEXT)]);

    up.cli().ok(&["incident", "ack", &id]);
    wait::until_true("the page shows the acknowledgment", WAIT_TIMEOUT, || {
        !browser.text(".button-row").contains("Acknowledge")
    });
    assert_eq!(value(&browser, "details[open] #note"), TEXT);

    get(&ping).unwrap();
    wait_for_text(&browser, "#incident-header .pill", "Resolved");
    assert_eq!(value(&browser, "details[open] #note"), TEXT);

    // Text whose form disappears moves to a banner.
    let update = "import(new URL('unsaved.js', document.querySelector('script[type=module]').src))\
        .then(it => it.keepingInput(() => document.getElementById('comment').remove()))";
    browser.eval(update);
    wait_for_text(&browser, "#rescued:not([hidden])", "no longer available");
    assert_eq!(value(&browser, "#rescued textarea"), TEXT);
}

/// Whether the page would ask before it is left. ChromeDriver dismisses the real dialog.
const ASKS: &str = "!dispatchEvent(new Event('beforeunload', { cancelable: true }))";

#[test]
fn the_browser_asks_before_it_discards_unsaved_input() {
    let (up, browser, _) = start();
    let asks = || browser.eval(ASKS) == true;
    // Neither a search nor a time zone that a script filled in is unsaved input.
    browser.open(&up.url("/heartbeats"));
    browser.type_keys("/job");
    assert!(!asks());
    for untouched in ["/heartbeats/job/edit", "/new/silence", "/new/monitor/http"] {
        browser.open(&up.url(untouched));
        assert!(!asks(), "{untouched}");
    }

    browser.press("#name");
    browser.type_keys("shop");
    assert!(asks());
    // Changing the type, saving and canceling leave the page without a question.
    let record = "addEventListener('beforeunload', (event) => (name += event.defaultPrevented))";
    browser.eval(record);
    choose_type(&browser, "tcp");
    wait_for_text(&browser, "#type summary", "TCP");
    assert_eq!(value(&browser, "#name"), "shop");
    assert!(asks());

    browser.eval(record);
    browser.press("#form button.main");
    wait_for_text(&browser, "#form .problem", "Not saved");
    assert!(asks());

    browser.eval(record);
    browser.press("#form .ways a");
    wait_for(&browser, "location.pathname === '/'");
    assert_eq!(browser.eval("window.name"), "false".repeat(3));
}
