//! The history bar in a real browser.

use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{WAIT_TIMEOUT, sign_in};

const BAR: &str = "document.querySelector('.history-bar')";
const TOOLTIP: &str = "[role=tooltip]";

/// Presses keys, with no live update in between. Returns the selected position after each.
fn press_keys(browser: &Browser, keys: &[&str]) -> serde_json::Value {
    browser.eval(&format!(
        "{}.map((key) => {{
            document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {{ key, bubbles: true }}));
            return {BAR}.getAttribute('aria-valuenow');
        }})",
        json!(keys)
    ))
}

#[test]
fn a_segment_shows_its_details_by_keyboard_and_pointer_across_live_updates() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    site.behave(Behaviour::status(503));
    let add = ["monitor", "add", "shop", "--every", "2s", "--http"];
    up.cli().ok(&[&add[..], &[&site.url()]].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait::until_true("the bar shows an outage", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('.history-bar .d').length > 1") == true
    });

    browser.eval(&format!("{BAR}.focus()"));
    wait::until_true("the newest segment has its details", WAIT_TIMEOUT, || {
        press_keys(&browser, &["End"]);
        let text = browser.text(TOOLTIP);
        text.starts_with("Down") && text.contains("503 Service Unavailable")
    });
    let keys = ["Home", "ArrowLeft", "ArrowRight", "Escape"];
    assert_eq!(press_keys(&browser, &keys), json!(["1", "1", "2", null]));

    press_keys(&browser, &["End"]);
    let time = browser.text("[role=tooltip] .quiet");
    assert!(time.contains(':'), "{time}");
    // Unlike the text of the tooltip, this does not change at midnight.
    let selected_time = format!("+{BAR}.dataset.start + {BAR}.dataset.step * {BAR}.ariaValueNow");
    let selected = browser.eval(&selected_time);
    wait::until_true("a live update adds a segment", WAIT_TIMEOUT, || {
        browser.eval(&format!("+{BAR}.ariaValueNow < +{BAR}.ariaValueMax")) == true
    });
    assert_eq!(
        browser.eval(&format!("document.activeElement === {BAR}")),
        true
    );
    assert_eq!(browser.eval(&selected_time), selected);

    // A phone shows the bars only while the filters are open.
    browser.eval("document.getElementById('show-menus').open = true");
    for (width, dark) in [(390, true), (1280, false)] {
        browser.show_as(width, dark);
        assert_eq!(browser.accessibility_findings(), [""; 0]);
        wait::until_true("the tooltip is inside the viewport", WAIT_TIMEOUT, || {
            let inside = "(({ left, right }) => left > 0 && right < innerWidth)";
            let tooltip = "document.querySelector('[role=tooltip]').getBoundingClientRect()";
            browser.eval(&format!("{inside}({tooltip})")) == true
        });
    }

    press_keys(&browser, &["Escape"]);
    browser.press(".history-bar i:last-child");
    let shown = "document.querySelector('[role=tooltip]').checkVisibility()";
    assert_eq!(browser.eval(shown), true);
    assert_eq!(browser.eval("location.pathname"), "/");
    assert_eq!(browser.errors(), [""; 0]);
}
