//! The subscription form of a status page in a real browser.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::wait_for;

#[test]
fn the_form_appears_live_keeps_its_input_during_updates_and_can_be_submitted() {
    let mail = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&mail));
    let cli = up.cli();
    ok(&cli, "heartbeat add job --every 25h");
    ok(&cli, "status-page add acme --title Acme --monitors job");
    let browser = Browser::start();
    browser.open(&up.url("/status/acme"));
    ok(&cli, "status-page edit acme --subscriptions on");
    wait_for(&browser, "document.getElementById('email') != null");

    browser.press("#email");
    browser.type_keys("reader@exa");
    ok(
        &cli,
        "status-page post acme --status identified --text Slow",
    );
    wait_for(&browser, "document.querySelector('.notice') != null");
    browser.type_keys("mple.com");
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    browser.press("#subscribe button");
    wait_for(&browser, "document.title.startsWith('Check your inbox')");

    let subscribers = cli.rows(&["status-page", "subscribers", "acme"]);
    assert_eq!(subscribers[0]["email"], "reader@example.com");
    assert_eq!(browser.errors(), [""; 0]);
}
