//! The README's demo, and then the quick start in the same terminal, with the default ports.

use std::net::Ipv4Addr;

use vigilmon_tests::browser::Browser;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::process::Process;
use vigilmon_tests::services::{Mock, Services};
use vigilmon_tests::visitor::PASSWORD;
use vigilmon_tests::{namespaces, wait};

use crate::dashboard::{WAIT_TIMEOUT, wait_for, wait_for_text};
use crate::forms::wait_for_heading;
use crate::heartbeats::fill;

const URL: &str = "http://127.0.0.1:8440";

/// Runs shell commands that end with `vigilmon up`, until its summary is printed.
fn start(reader: &Reader, commands: &str, log: &str) -> Process {
    let script = commands.replace("vigilmon up", "exec vigilmon up");
    let mut server = reader
        .plan("sh")
        .args(["-ec", &script])
        .start(&reader.directory().join(log));
    wait::until_true("the summary is printed", WAIT_TIMEOUT, || {
        server.must_run();
        server.log().contains("In another terminal")
    });
    server
}

/// Clicks the link or button with this label, as soon as the page has one that nothing covers.
/// One script finds and clicks it, so that no live update can intervene.
#[track_caller]
fn select(browser: &Browser, label: &str) {
    let script = format!(
        "document.readyState === 'complete' && [...document.querySelectorAll('a, button')].some(it => {{
            if (it.innerText.trim() !== '{label}' || it.ariaDisabled === 'true' || !it.checkVisibility()) return false;
            it.scrollIntoView({{ block: 'center', behavior: 'instant' }});
            const {{ x, y, width, height }} = it.getClientRects()[0];
            const isOnTop = it.contains(document.elementFromPoint(x + width / 2, y + height / 2));
            if (isOnTop) it.click();
            return isOnTop;
        }})"
    );
    wait_for(browser, &script);
}

#[test]
fn the_quick_start_delivers_an_alert_after_the_demo() {
    if !namespaces::enter_network_with(Ipv4Addr::new(192, 168, 1, 20)) {
        return;
    }
    let (reader, browser, services) = (Reader::new(), Browser::start(), Services::start());
    let site = Mock::start(|request, _| (if request.path() == "/" { 200 } else { 404 }, "".into()));

    let command = blocks("../README.md", "sh")[0].replace("cargo run --", "vigilmon");
    let mut demo = start(&reader, &command, "demo.log");
    browser.open(&format!("{URL}/demo"));
    select(&browser, "Break everywhere");
    wait_for_text(&browser, "body", "DOWN");
    demo.kill();
    let mut same_directory = start(&reader, "vigilmon up", "same.log");
    assert!(same_directory.log().contains("holds demo data"));
    same_directory.kill();

    let server = start(
        &reader,
        &blocks("getting-started/quick-start.md", "sh")[0],
        "up.log",
    );
    let log = server.log();
    assert!(!log.contains("demo data"), "{log}");
    let code = log
        .lines()
        .find_map(|line| line.trim().strip_prefix("Setup code"));
    browser.open(URL);
    fill(
        &browser,
        &[
            ("setup_code", code.unwrap().trim()),
            ("email", "me@example.org"),
            ("password", PASSWORD),
        ],
    );
    browser.press("button.main");

    for label in ["Alerts", "New channel"] {
        select(&browser, label);
    }
    wait_for(&browser, "document.getElementById('ntfy-url') !== null");
    fill(
        &browser,
        &[("name", "phone"), ("ntfy-url", &services.url("/topic"))],
    );
    select(&browser, "Save and test");
    wait_for_heading(&browser, "phone");

    select(&browser, "Overview");
    select(&browser, "New monitor");
    wait_for_heading(&browser, "New monitor");
    assert_eq!(
        browser.eval("document.getElementsByName('regions').length"),
        0
    );
    fill(&browser, &[("http-url", &site.url("/"))]);
    select(&browser, "Test");
    wait_for(&browser, "document.querySelector('#tried li.up') !== null");
    select(&browser, "Save");

    for (count, path, prefix) in [(2, "/does-not-exist", "DOWN"), (3, "/", "UP")] {
        select(&browser, "Edit");
        wait_for_text(&browser, "h1", "Edit ");
        fill(&browser, &[("http-url", &site.url(path))]);
        select(&browser, "Save");
        let title = services.wait_for("ntfy", count, WAIT_TIMEOUT)[count - 1]["title"].to_string();
        assert!(title.contains(prefix), "{title}");
    }
}
