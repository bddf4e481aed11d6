//! The sign-in and account pages in a browser.

use serde_json::json;
use vigilmon_tests::authenticator::Authenticator;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};
use vigilmon_tests::wait;

use crate::dashboard::WAIT_TIMEOUT;

const USER: &str = "user@example.com";

/// Fills in the main form, submits it, and waits for a page with the expected text.
#[track_caller]
pub(crate) fn submit(browser: &Browser, fields: &[(&str, &str)], expected: &str) {
    for (id, value) in fields {
        browser.eval(&format!(
            "document.getElementById('{id}').value = {}",
            json!(value)
        ));
    }
    browser.press("button.main");
    wait::until_true(expected, WAIT_TIMEOUT, || {
        browser.text("body").contains(expected)
    });
}

#[track_caller]
fn assert_usable(browser: &Browser) {
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    assert_eq!(
        browser.eval("document.documentElement.scrollWidth <= 390"),
        true
    );
}

#[test]
fn an_invited_user_joins_enables_totp_and_signs_in_on_a_phone() {
    let up = Up::start(&Options::coordinator());
    Visitor::set_up(&up, "admin@example.com");
    let invitation = up
        .cli()
        .json(&["member", "invite", USER, "--role", "viewer"]);
    let browser = Browser::start();
    browser.show_as(390, true);
    browser.open(invitation["url"].as_str().unwrap());
    submit(&browser, &[("password", "short")], "too short");
    assert_usable(&browser);
    submit(&browser, &[("password", PASSWORD)], "Overview");
    assert_eq!(browser.eval("document.referrer"), up.url("/"));

    browser.open(&up.url("/account/totp"));
    assert_usable(&browser);
    let fills = "[...document.querySelector('.qr').children].map(it => getComputedStyle(it).fill)";
    assert_eq!(
        browser.eval(fills),
        json!(["rgb(255, 255, 255)", "rgb(0, 0, 0)"])
    );
    let app = Authenticator::scan(&browser.text("#uri"));
    submit(
        &browser,
        &[("code", &app.code(0)), ("password", PASSWORD)],
        "is enabled",
    );
    assert_usable(&browser);

    browser.press("form[action$='/sign-out'] button");
    wait::until_true("the user is signed out", WAIT_TIMEOUT, || {
        browser.text("h1") == "Sign in"
    });
    browser.open(&up.url("/account/password"));
    assert_usable(&browser);
    submit(
        &browser,
        &[("email", USER), ("password", PASSWORD)],
        "Authentication code",
    );
    submit(&browser, &[("code", &app.code(1))], "Change password");
}
