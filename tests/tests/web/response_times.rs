//! The response times of a status page in a real browser.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{WAIT_TIMEOUT, wait_for};

/// Adds a line, because a real one takes two minutes to appear. Returns its height, whether it has
/// a stroke, and whether the page fits the screen.
const MEASURE_LINE: &str = r#"(() => {
    const row = document.querySelector('.response');
    row.firstChild.insertAdjacentHTML('beforeend', '<small>Last 23 h 59 min, up to 65535 ms</small>');
    row.insertAdjacentHTML('beforeend',
        '<svg viewBox="0 0 1 99" preserveAspectRatio="none" role="img" aria-label="Line"><path d="M0 59l1 -40"/></svg>');
    return [
        Math.round(row.lastChild.getBoundingClientRect().height),
        getComputedStyle(row.querySelector('path')).stroke != 'none',
        document.documentElement.scrollWidth <= 360,
    ].join();
})()"#;

#[test]
fn the_response_times_of_the_demo_fit_a_phone_in_both_color_schemes() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    wait::until_true_slow("the demo has a status page", WAIT_TIMEOUT, || {
        !up.cli().rows(&["status-page", "list"]).is_empty()
    });
    let browser = Browser::start();
    for is_dark in [false, true] {
        browser.show_as(360, is_dark);
        browser.open(&up.url("/status/demo"));
        wait_for(&browser, "document.querySelector('.response span') != null");
        assert_eq!(browser.eval(MEASURE_LINE), "19,true,true");
        assert_eq!(browser.accessibility_findings(), [""; 0]);
        assert_eq!(browser.errors(), [""; 0]);
    }
}
