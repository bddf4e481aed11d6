//! The layout of errors and warnings.

use vigilmon_tests::background::{self, get};
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::confirmations::confirm;
use crate::dashboard::{WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for_text};

#[test]
fn retries_failed_tests_and_errors_are_accessible() {
    let (mail, hook, browser) = (MailServer::start(), Target::start(), Browser::start());
    let up = Up::start(&Options::coordinator().smtp(&mail));
    let cli = up.cli();
    hook.behave(Behaviour::status(503));
    mail.refuse(&[("vigilmon@example.com", "421 shutting down")]);
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    ok(&cli, "channel add primary --rotation pager");
    let ping = ok(&cli, "heartbeat add job --every 1h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors job --subscriptions on",
    );
    get(&format!("{}/fail", ping.trim())).unwrap();
    let (url, kind) = (
        up.url("/status/acme/subscribe"),
        "application/x-www-form-urlencoded",
    );
    background::send(http::Method::POST, &url, kind, b"email=user@example.com").unwrap();
    sign_in(&up, &browser, &[]);

    for (path, text) in [
        ("/alerts/channels", "being retried"),
        ("/publish/pages/acme", "1 email is waiting"),
    ] {
        wait::until_true_slow(text, WAIT_TIMEOUT, || {
            browser.open(&up.url(path));
            browser.text("main").contains(text)
        });
        assert_responsive_and_accessible(&browser, path);
    }
    browser.open(&up.url("/alerts/channels/primary"));
    browser.press("form[action$='/test'] button");
    wait_for_text(&browser, "main", "the test failed");
    assert_responsive_and_accessible(&browser, "a warning");
    browser.open(&up.url("/alerts/channels/pager"));
    confirm(&browser, "/remove");
    assert_eq!(browser.text(".ways a"), "Back");
    assert_responsive_and_accessible(&browser, "an error");
}
