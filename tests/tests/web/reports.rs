//! The incident filters, the uptime report and the silence forms in a browser.

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for_text};
use crate::heartbeats::fill;

#[test]
fn the_report_follows_the_time_zone_of_the_browser() {
    let up = Up::start(&Options::coordinator());
    up.cli().ok(&["heartbeat", "add", "job", "--every", "1h"]);
    let browser = Browser::start();
    browser.set_time_zone("America/New_York");
    sign_in(&up, &browser, &[]);

    for control in ["nav a[href$='/reports/uptime']", "#filters button"] {
        browser.open(&up.url("/reports/uptime"));
        wait_for_text(&browser, ".report-summary", "midnight UTC");
        browser.press(control);
        wait_for_text(&browser, ".report-summary", "midnight America/New_York");
        let query = browser.eval("location.search").to_string();
        assert!(query.contains("tz=America%2FNew_York"), "{query}");
    }
    assert_responsive_and_accessible(&browser, "the local report");
    browser.press("[aria-label=Periods] a");
    wait_for_text(&browser, "h1", "Uptime on ");
    let download = browser.eval("document.querySelector('.report-title a').href");
    assert!(download.to_string().contains("New_York"), "{download}");
    browser.press(".report-summary a");
    wait_for_text(&browser, "label[for=since]", "America/New_York");
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn an_outage_is_found_in_the_report_and_silenced() {
    let up = Up::start(&Options::coordinator());
    let name = "nightly-export-of-all-customer-records-to-the-data-warehouse";
    let fail = |name: &str| {
        let added = up.cli().json(&["heartbeat", "add", name, "--every", "1h"]);
        let url = format!("{}/1", added["ping_url"].as_str().unwrap());
        assert_eq!(get(&url).unwrap().status, 200);
    };
    fail(name);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);

    browser.open(&up.url("/reports/uptime?q=nightly"));
    wait_for_text(&browser, ".report .affected", name);
    wait_for_text(&browser, ".report-outages", "Ongoing");
    assert_responsive_and_accessible(&browser, "the report");
    browser.press(".report td a");
    wait_for_text(&browser, ".incidents", name);
    assert_responsive_and_accessible(&browser, "the incident list");

    // Selecting a period replaces the dates of the report.
    browser.press("#period option[value='7d']");
    browser.press("#filters button");
    wait::until_true(
        "the URL has only the filters that are set",
        WAIT_TIMEOUT,
        || browser.eval("location.search") == format!("?monitor={name}&period=7d"),
    );
    fill(&browser, &[("label", "half=typed")]);
    fail("other");
    wait_for_text(&browser, "h1", "1 of 2 open incidents matches");
    assert_eq!(
        browser.eval("document.getElementById('label').value"),
        "half=typed"
    );
    assert!(!browser.text(".incidents").contains("other"));

    browser.open(&up.url(&format!("/new/silence?monitor={name}")));
    let zone = browser.eval("Intl.DateTimeFormat().resolvedOptions().timeZone");
    assert_eq!(browser.eval("document.getElementById('tz').value"), zone);
    assert_responsive_and_accessible(&browser, "the silence form");
    browser.eval(
        "Object.assign(document.querySelector('#until ~ span input'), { value: '2099-01-02T03:04' })
           .dispatchEvent(new Event('input'))",
    );
    let ends =
        browser.eval("['for', 'until'].map((id) => document.getElementById(id).value).join()");
    assert_eq!(ends, ",2099-01-02 03:04");
    fill(
        &browser,
        &[("until", ""), ("for", "2h"), ("reason", "migration")],
    );
    browser.press(".kinds a[data-takes-along]");
    wait_for_text(&browser, "h1", "New maintenance window");
    fill(&browser, &[("name", "warehouse")]);
    browser.press("#form button.main");
    wait_for_text(&browser, ".silence-list", "migration");
    assert_responsive_and_accessible(&browser, "the silence list");
    browser.press(".silence-list a.button");
    wait_for_text(&browser, "h1", "Edit warehouse");
    assert_responsive_and_accessible(&browser, "the edit form");
    fill(&browser, &[("for", "3h"), ("reason", "extended")]);
    browser.press("#form button.main");
    wait_for_text(&browser, ".silence-list", "extended");

    browser.open(&up.url("/heartbeats?q=nightly"));
    browser.press(".silences button");
    wait::until_true("the banner is gone", WAIT_TIMEOUT, || {
        browser.text(".silences").is_empty()
    });
    assert_eq!(browser.eval("location.search"), "?q=nightly");
    assert_eq!(browser.errors(), [""; 0]);
}
