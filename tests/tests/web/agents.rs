//! Adding and revoking an agent, diagnostics and the 404 page in a browser.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for_text};

#[test]
fn a_live_update_confirms_a_new_agent_and_keeps_the_commands() {
    let up = Up::start(&Options::coordinator());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/new/agent?region=eu"));
    assert_responsive_and_accessible(&browser, "the form");
    browser.press("#form button");
    wait_for_text(&browser, "#enrollment", "Waiting for the agent");
    assert_responsive_and_accessible(&browser, "the commands");

    let command = browser.text("#shell-command");
    // Over plain HTTP, browsers offer no Clipboard API.
    browser.eval(
        "Object.defineProperty(navigator, 'clipboard', {}) && \
         addEventListener('copy', () => (window.copied = String(getSelection())))",
    );
    let button = "[data-copy=shell-command]";
    browser.press(button);
    wait_for_text(&browser, button, "Copied");
    assert_eq!(browser.eval("window.copied"), command);
    browser.eval("Boolean(document.execCommand = () => false)");
    browser.press(button);
    wait_for_text(&browser, button, "Press Ctrl+C");

    let (variable, _) = command.split_once(' ').unwrap();
    let (name, token) = variable.split_once('=').unwrap();
    let builder = ProcessBuilder::new(programs::vigilmon("vigilmon-agent")).env(name, token);
    let _agent = builder.start(&up.directory().join("agent.log"));
    wait_for_text(&browser, "#enrollment", "Connected");
    assert_eq!(browser.text("#shell-command"), command);

    browser.press("#enrollment a");
    wait_for_text(&browser, "h1", "1 agent connected");
    browser.press(".agents summary");
    wait_for_text(
        &browser,
        ".agents form",
        "No other agent is connected in eu",
    );
    assert_responsive_and_accessible(&browser, "the confirmation");
    browser.press(".agents form button");
    wait_for_text(&browser, ".agents .pill", "Revoked");
    assert_responsive_and_accessible(&browser, "a revoked agent");

    browser.open(&up.url("/settings/diagnostics"));
    assert_responsive_and_accessible(&browser, "diagnostics");
    assert_eq!(browser.errors(), [""; 0]);
    // The browser logs the status of this page as an error.
    browser.open(&up.url("/nope"));
    assert_eq!(browser.text("h1"), "Page not found");
    assert_responsive_and_accessible(&browser, "the 404 page");
}
