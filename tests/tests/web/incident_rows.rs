//! The rows of incidents, in the list and on the pages of their monitors and heartbeats.

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for, wait_for_text};

const ROWS: &str = "[...document.querySelectorAll('.incidents > li')]";

#[test]
fn a_laptop_shows_fifteen_incidents_with_one_line_each() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let cli = up.cli();
    for number in 0..15 {
        let add = format!("heartbeat add job-{number} --every 1h --severity warning");
        let url = ok(&cli, &add);
        get(&format!("{}/fail", url.trim())).unwrap();
        get(url.trim()).unwrap();
    }
    let keyword = format!("\"><b>{}", "welcome-".repeat(18));
    let (url, name) = (site.url(), "shop-".repeat(19) + "eu");
    site.behave(Behaviour::body("closed"));
    let add = ["monitor", "add", &name, "--every", "1s", "--http", &url];
    cli.ok(&[&add[..], &["--contains", &keyword]].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.resize(1280, 800);
    browser.open(&up.url("/incidents"));
    wait_for(&browser, &format!("{ROWS}.length >= 16"));
    let boxes = format!("{ROWS}.map(it => it.getBoundingClientRect())");
    let visible = browser.eval(&format!("{boxes}.filter(it => it.bottom <= 800).length"));
    assert!(visible.as_u64().unwrap() >= 15, "{visible}");
    assert_eq!(
        browser.eval(&format!("{boxes}.filter(it => it.height > 45).length")),
        0
    );

    let reason = format!("body does not contain {keyword} — all regions");
    wait_for_text(&browser, ".incidents .open .why", "all regions");
    let title = "document.querySelector('.incidents .open .why').title";
    assert_eq!(browser.eval(title), reason);
    assert_eq!(browser.text(".incidents .open .tag"), "");
    assert_eq!(browser.text(".incidents .open .pill"), "Open");
    assert_eq!(browser.text(".incidents .resolved .tag"), "warning");
    assert_eq!(browser.text(".incidents .resolved .pill"), "");
    assert!(browser.text(".incidents .resolved").contains("resolved"));
    assert_responsive_and_accessible(&browser, "the incident list");

    let has_filters = "document.getElementById('filters').checkVisibility()";
    assert_eq!(browser.eval(has_filters), false);
    browser.press("#show-filters summary");
    assert_eq!(browser.eval(has_filters), true);
    browser.open(&up.url("/incidents?state=resolved&period=24h"));
    assert_eq!(browser.eval(has_filters), true);
    assert_eq!(browser.text("h1"), "Resolved incidents");

    browser.open(&up.url("/heartbeats/job-0"));
    let link = browser.text(".incidents a");
    assert!(!link.is_empty() && !link.contains("job-0"), "{link}");
    browser.open(&up.url(&format!("/monitors/{name}")));
    assert_eq!(browser.text(".incidents a"), reason);
    browser.press(".incidents a");
    wait_for(&browser, "location.pathname.startsWith('/incidents/')");
    assert_eq!(browser.errors(), [""; 0]);
}
