//! The selection on the overview, the browser tab and the wall display.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};

use crate::dashboard::{assert_responsive_and_accessible, wait_for, wait_for_text};
use crate::heartbeats::fill;

const EMAIL: &str = "wall@example.com";

fn checkbox(name: &str) -> String {
    format!("[aria-label=\"Select {name}\"]")
}

fn press_key(browser: &Browser, key: &str) {
    browser.eval(&format!(
        "document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {{ key: '{key}', bubbles: true }}))"
    ));
}

#[test]
fn the_selection_the_tab_and_the_wall_follow_live_changes() {
    let options = Options::new();
    let (mut up, target, browser) = (Up::start(&options), Target::start(), Browser::start());
    // Unlike the session of a token, that of an account survives the restart.
    Visitor::set_up(&up, EMAIL);
    browser.open(&up.url("/sign-in"));
    fill(&browser, &[("email", EMAIL), ("password", PASSWORD)]);
    browser.press("form:has(#password) button");
    wait_for_text(&browser, "#first-steps", "Send a test");
    assert_responsive_and_accessible(&browser, "the first steps");
    for name in ["a", "b", "c"] {
        up.cli().ok(&[
            "monitor",
            "add",
            name,
            "--http",
            &target.url(),
            "--label",
            "team=web",
        ]);
    }
    browser.open(&up.url("/?group=team&sort=name"));
    wait_for_text(&browser, "h1", "All monitors are up");

    selects_with_the_mouse_and_the_keyboard(&browser);
    keeps_the_selection_and_acts_on_it(&up, &browser);
    let broken = Target::start();
    broken.behave(Behaviour::status(503));
    updates_a_background_tab(&up, &browser, &broken);
    assert_eq!(browser.errors(), [""; 0]);

    browser.open(&up.url("/wall"));
    wait_for_text(&browser, "#cards", "broken");
    assert_responsive_and_accessible(&browser, "/wall");
    assert_eq!(
        browser.eval("document.documentElement.scrollHeight <= innerHeight"),
        true
    );
    browser.press("#full-screen");
    wait_for(&browser, "document.fullscreenElement !== null");
    assert_eq!(browser.errors(), [""; 0]);

    up.stop();
    wait_for_text(&browser, ".stale", "Connection lost");
    wait_for(&browser, "document.title.startsWith('(?) ')");
    up.start_again(&options);
    up.cli().ok(&["monitor", "pause", "broken"]);
    wait_for_text(&browser, "#tiles", "broken");
    wait_for(
        &browser,
        "!document.querySelector('.stale').checkVisibility()",
    );
    browser.eval("fetch('/sign-out', { method: 'POST' }).then(() => true)");
    wait_for_text(&browser, ".stale", "Signed out");
}

#[test]
fn the_alert_delay_of_eleven_monitors_changes_in_one_action() {
    let (up, target, browser) = (
        Up::start(&Options::new()),
        Target::start(),
        Browser::start(),
    );
    let (cli, url) = (up.cli(), target.url());
    let staging = (1..=11).map(|n| format!("staging-{n}"));
    let monitor = |name: String| format!("  - name: {name}\n    http: {{url: '{url}'}}\n");
    let monitors: String = staging.chain(["shop".to_owned()]).map(monitor).collect();
    let file = up.directory().join("monitors.yaml");
    std::fs::write(&file, format!("monitors:\n{monitors}")).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    cli.ok(&["channel", "add", "chat", "--webhook", &url]);
    Visitor::set_up(&up, EMAIL);
    browser.open(&up.url("/sign-in"));
    fill(&browser, &[("email", EMAIL), ("password", PASSWORD)]);
    browser.press("form:has(#password) button");
    wait_for_text(&browser, "h1", "All monitors are up");

    browser.open(&up.url("/?q=staging"));
    browser.press(&checkbox("staging-1"));
    browser.press("#select-all");
    browser.press("#bulk [value=edit]");
    wait_for_text(&browser, "h1", "Edit 11 monitors");
    assert_responsive_and_accessible(&browser, "the bulk edit form");
    // A rejected form can be corrected and submitted again.
    fill(&browser, &[("down_after", "soon")]);
    browser.press(".bulk button.main");
    wait_for_text(&browser, ".bulk .problem", "Nothing was changed.");
    let errors = browser.errors();
    assert!(errors.iter().all(|it| it.contains("422")), "{errors:?}");
    fill(&browser, &[("down_after", "5m")]);
    browser.press(".bulk button.main");
    wait_for_text(&browser, "#bulk-result", "Edited 11 monitors.");
    assert_eq!(cli.ok(&["export"]).matches("down_after: 5m").count(), 11);
    assert_eq!(browser.errors(), [""; 0]);
}

fn selects_with_the_mouse_and_the_keyboard(browser: &Browser) {
    let has_bar = || browser.eval("document.getElementById('bulk').checkVisibility()");
    let position = || browser.eval("document.getElementById('monitors').offsetTop");
    let before = position();
    assert_eq!(has_bar(), false);
    browser.press(&checkbox("a"));
    assert_eq!(has_bar(), true);
    assert_eq!(position(), before);
    browser.eval(&format!(
        "document.querySelector('{}').dispatchEvent(new MouseEvent('click', {{ shiftKey: true, bubbles: true }}))",
        checkbox("c")
    ));
    assert_eq!(browser.text("#selected-count"), "3 of 3 selected");
    assert_responsive_and_accessible(browser, "the action bar");
    press_key(browser, "Escape");
    assert_eq!(has_bar(), false);

    browser.press(&checkbox("b"));
    press_key(browser, "Enter");
    assert_eq!(browser.eval("document.activeElement.id"), "select-all");
    browser.press("#select-all");
    assert_eq!(browser.text("#selected-count"), "3 of 3 selected");
    browser.press("#bulk [type=reset]");
    assert_eq!(has_bar(), false);
}

fn keeps_the_selection_and_acts_on_it(up: &Up, browser: &Browser) {
    browser.press(&checkbox("b"));
    up.cli()
        .ok(&["monitor", "edit", "b", "--label", "team=payments"]);
    wait_for(
        browser,
        "document.querySelectorAll('#monitors .group').length == 2",
    );
    assert_eq!(browser.text("#selected-count"), "1 of 3 selected");
    browser.press("#bulk [value=label]");
    wait_for_text(browser, "h1", "Label 1 monitor");
    assert_responsive_and_accessible(browser, "the label form");
    fill(browser, &[("labels", "env=prod")]);
    browser.press(".bulk button.main");
    wait_for_text(browser, "#bulk-result", "Updated the labels of 1 monitor.");
    wait_for(
        browser,
        "location.search.includes('group=team') && !location.search.includes('done')",
    );
    browser.back();
    wait_for_text(browser, "h1", "Label 1 monitor");
    browser.press(".bulk .path a");
    wait_for(browser, "document.getElementById('monitors') !== null");
}

fn updates_a_background_tab(up: &Up, browser: &Browser, broken: &Target) {
    browser.eval(
        "Object.defineProperty(document, 'hidden', { value: true })
            .dispatchEvent(new Event('visibilitychange'))",
    );
    up.cli()
        .ok(&["monitor", "add", "broken", "--http", &broken.url()]);
    wait_for(
        browser,
        "document.title == '(1) 1 of 4 monitors is down · Vigilmon'",
    );
    wait_for(
        browser,
        "document.querySelector('link[rel=icon]').href.endsWith('down.svg?count=1')",
    );
}
