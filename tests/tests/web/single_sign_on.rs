//! The links that start single sign-on, whose handling depends on the browser's referrer policy.

use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::json;
use vigilmon_tests::oidc::{Dialect, Provider};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};

use crate::accounts::submit;
use crate::dashboard::wait_for_text;

const LINK: &str = "a[href*='/account/oidc']";
/// The test provider denies a request without claims, which proves that the browser reached it.
const DENIAL: &str = "the user canceled";

#[test]
fn only_links_on_account_pages_lead_directly_to_the_provider() {
    let mut provider = Provider::stopped();
    let up = Up::start(&provider.configure(Options::coordinator()));
    provider.start(&up.url(""), Dialect::Userinfo);
    Visitor::set_up(&up, "owner@example.org");
    let (cli, browser) = (up.cli(), Browser::start());
    let open = |command: &str| browser.open(json(&cli, command)["url"].as_str().unwrap());

    open("member invite new@example.org --role viewer");
    let target = browser.eval(&format!("document.querySelector({}).href", json!(LINK)));
    browser.press(LINK);
    wait_for_text(&browser, "main", DENIAL);

    browser.open(&format!("data:text/html,<a href={target}>Join</a>"));
    browser.press("a");
    wait_for_text(&browser, "main", "Continue only if");

    browser.open(&up.url("/sign-in"));
    let credentials = [("email", "owner@example.org"), ("password", PASSWORD)];
    submit(&browser, &credentials, "Overview");
    browser.open(&up.url("/account"));
    browser.press(LINK);
    wait_for_text(&browser, "main", DENIAL);
}
