//! The navigation and the first screen during an outage, on a laptop and on a phone.

use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::dashboard::{assert_responsive_and_accessible, sign_in, wait_for, wait_for_text};
use crate::heartbeats::fill;

/// The number of rows above the lower edge of the screen, or above a navigation bar at that edge.
const COMPLETE_ROWS: &str = "(() => {
    const bar = document.querySelector('.top nav');
    const edge = getComputedStyle(bar).position === 'fixed' ? bar.getBoundingClientRect().top : innerHeight;
    return [...document.querySelectorAll('.monitors > li')].filter(row => row.getBoundingClientRect().bottom <= edge).length;
})()";
const ESCAPE: &str = "\u{e00c}";

/// Starts 26 monitors and a heartbeat, and signs in. The first `down` monitors fail.
fn start(down: usize) -> (Up, Browser, [Target; 2]) {
    let up = Up::start(&Options::new());
    let targets = [Target::start(), Target::start()];
    targets[1].behave(Behaviour::status(503));
    let monitor = |n: usize| {
        let http = json!({ "url": targets[usize::from(n < down)].url() });
        json!({ "name": format!("service-{n:02}"), "http": http, "every": "5s" })
    };
    let configuration = json!({
        "monitors": Vec::from_iter((0..26).map(monitor)),
        "heartbeats": [{ "name": "backup", "every": "1d" }],
        "channels": [{ "name": "hook", "webhook": { "url": targets[0].url() } }],
        "status_pages": [{ "name": "acme", "title": "Acme", "monitors": ["service-00=API"] }],
    });
    let file = up.directory().join("vigilmon.yaml");
    std::fs::write(&file, configuration.to_string()).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait_for_text(&browser, "h1", &format!("{down} of 26 monitors are down"));
    wait_for_text(&browser, "#open-incidents", &down.to_string());
    wait_for(
        &browser,
        "document.querySelector('#first-steps, .monitors > .unknown') === null",
    );
    (up, browser, targets)
}

#[test]
fn the_first_screen_lists_many_monitors_and_leads_to_every_section() {
    let (up, browser, _targets) = start(4);
    for (width, height, required) in [(1440, 900, 14), (390, 664, 5)] {
        browser.resize(width, height);
        let rows = browser.eval(COMPLETE_ROWS).as_u64().unwrap();
        assert!(rows >= required, "{rows} rows at {width} x {height}");
    }

    let has_agents = "document.querySelector('.to-agents').checkVisibility()";
    assert_eq!(browser.eval(has_agents), false);
    browser.press("#more summary");
    assert_eq!(browser.eval(has_agents), true);
    browser.type_keys(ESCAPE);
    assert_eq!(browser.eval(has_agents), false);
    browser.press("#more summary");
    browser.press(".to-agents");
    wait_for(&browser, "location.pathname === '/agents'");

    browser.resize(1440, 900);
    let search = "document.activeElement.id === 'q' && location.pathname === '/' && q.value";
    browser.type_keys("/");
    wait_for(&browser, &format!("({search}) === ''"));
    browser.press("h1");
    browser.type_keys("/a/b");
    assert_eq!(browser.eval(search), "a/b");

    browser.open(&up.url("/monitors/service-00"));
    assert_eq!(browser.text(".top [aria-current]"), "Overview");
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_phone_without_scripts_acknowledges_six_incidents_and_resolves_one_notice() {
    let (up, browser, _targets) = start(6);
    let incidents = up
        .cli()
        .rows(&["incident", "list", "--monitor", "service-00"]);
    let incident = up.url(&format!(
        "/incidents/{}",
        incidents[0]["id"].as_str().unwrap()
    ));
    browser.open(&incident);
    assert_responsive_and_accessible(&browser, "an open incident");

    browser.disable_page_scripts();
    browser.resize(390, 664);
    browser.open(&incident);
    browser.press("#incident-actions .main");
    wait_for_text(&browser, "#incident-details", "Acknowledged by");
    wait_for_text(&browser, "#unacknowledged", "5 other incidents");
    browser.press("#unacknowledged");
    wait_for_text(&browser, "#acknowledge-all", "Acknowledge all (5)");
    browser.press("#acknowledge-all button");
    wait_for_text(&browser, "main", "No unacknowledged incidents");

    browser.open(&incident);
    browser.press("#post-update");
    for (number, status) in (1..).zip(["investigating", "identified", "resolved"]) {
        // The responder chooses a title for the whole outage, and comes back once through the incident.
        if number == 2 {
            browser.open(&incident);
            browser.press("#post-update");
        }
        wait_for_text(&browser, "#new-post", "New post");
        if number == 1 {
            fill(&browser, &[("notice-title", "Site outage")]);
        }
        browser.eval(&format!(
            "document.querySelector('[value={status}]').click()"
        ));
        fill(&browser, &[("text", status)]);
        browser.press("#post button.main");
        wait_for_text(&browser, &format!("#post-{number} .markdown"), status);
    }
    let count = |selector| browser.eval(&format!("document.querySelectorAll('{selector}').length"));
    assert_eq!(
        [count(".notice"), count("#past-notices .posts > li")],
        [1, 3]
    );
}
