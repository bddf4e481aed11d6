//! A notification's acknowledgment link in a real browser, without signing in.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::WAIT_TIMEOUT;

#[test]
fn opening_the_link_changes_nothing_and_its_button_acknowledges() {
    let (up, slack, site) = (Up::start(&Options::new()), Slack::start(), Target::start());
    let cli = up.cli();
    site.behave(Behaviour::status(503));
    cli.ok(&["channel", "add", "team", "--slack", &slack.url()]);
    cli.ok(&["monitor", "add", "api", "--http", &site.url()]);
    let down = slack.wait_for("🔴 DOWN: ", WAIT_TIMEOUT);
    let (_, link) = down.text().split_once("Acknowledge: ").unwrap();
    assert!(cli.run(&["doctor"]).out.contains("warn  links"));

    let browser = Browser::start();
    browser.set_time_zone("Asia/Tokyo");
    for _ in 0..10 {
        browser.open(link);
    }
    assert_eq!(browser.text("#zone"), "Times are in Asia/Tokyo.");
    assert!(!browser.text("time").contains("UTC"));
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    assert_eq!(cli.rows(&["incident", "list"])[0]["status"], "open");

    browser.press("button");
    let acknowledged = slack.wait_for("⚪ ACKNOWLEDGED: ", WAIT_TIMEOUT);
    assert!(
        acknowledged.text().contains("By: link in team"),
        "{acknowledged:?}"
    );
    assert!(!acknowledged.text().contains("/ack/"), "{acknowledged:?}");
    wait::until_true("the page shows the acknowledgment", WAIT_TIMEOUT, || {
        browser.text("h1") == "Acknowledged: api"
    });
}
