//! The demo page, and the bar that controls the demo site from the dashboard.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for, wait_for_text};

#[test]
fn a_visitor_breaks_the_site_follows_the_notification_fixes_it_and_returns() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let browser = Browser::start();
    browser.show_as(1280, false);
    // The offset is not a whole hour, and there is no daylight saving time.
    browser.set_time_zone("Asia/Kolkata");
    browser.open(&up.url("/demo"));
    wait_for_text(&browser, "#verdict", "All monitors are up");
    browser.press("#break-one");
    wait_for_text(&browser, "#site", "only. One region is not a quorum");
    browser.press("#break");
    wait_for_text(&browser, "#verdict", "2 monitors are down");
    assert_eq!(browser.text("#site"), "The site is broken.");
    wait_for_text(&browser, "#inbox", "DOWN: ");
    wait_for_text(&browser, "#inbox", "View incident");
    let is_visible = "document.querySelector('#inbox li').getBoundingClientRect().bottom <= 800";
    assert_eq!(browser.eval(is_visible), true);

    browser.press("#inbox a:not([hidden])");
    wait_for_text(&browser, "#incident-header .pill", "Open");
    wait_for(&browser, "document.readyState == 'complete'");
    browser.press("#demo-fix");
    wait_for_text(&browser, "#demo [role=status]", "Site fixed.");
    wait_for_text(&browser, "#incident-header .pill", "Resolved");
    assert_eq!(browser.eval("document.activeElement.id"), "demo-fix");
    wait_for(
        &browser,
        "!document.querySelector('#demo [role=status]').textContent",
    );
    browser.press("#demo a");
    wait_for_text(&browser, "#site", "The site is healthy.");
    wait_for_text(&browser, "#inbox", "UP: ");
    browser.press("#incidents a");
    wait_for(&browser, "location.pathname.startsWith('/incidents/')");

    browser.open(&up.url("/monitors/demo-api?span=7d"));
    wait_for_text(&browser, ".trend output", ":30");
    assert!(!browser.text(".trend output").contains("UTC"));
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn the_bar_fits_a_small_phone_and_reports_a_failed_request() {
    let regions = "eu,us,averyveryverylongnameofadatacenterregion";
    let mut up = Up::start(&Options::new().args(&["--demo", "--regions", regions]));
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.resize(320, 600);
    browser.open(&up.url("/monitors/demo-api"));
    browser.press("#demo-break");
    wait_for_text(&browser, "#demo [role=status]", "Site broken.");
    wait_for(
        &browser,
        "document.querySelectorAll('.regions > .down').length == 3",
    );
    wait_for_text(&browser, ".incidents", "503 Service Unavailable");
    assert_eq!(browser.eval("document.documentElement.scrollWidth"), 320);
    // A list clips its rows instead of widening the page.
    let is_clipped =
        "[...document.querySelectorAll('.list')].some(it => it.scrollWidth > it.clientWidth)";
    assert_eq!(browser.eval(is_clipped), false);
    assert_responsive_and_accessible(&browser, "a monitor of the demo");
    assert_eq!(browser.errors(), [""; 0]);

    up.stop();
    browser.press("#demo-fix");
    wait_for_text(&browser, "#demo [role=status]", "The request failed.");
}
