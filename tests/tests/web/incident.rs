//! One incident, from its cause to its correction.

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for_text};

#[test]
fn an_outage_caused_by_an_edit_is_explained_annotated_and_excluded_from_uptime() {
    let site = Target::start();
    site.behave(Behaviour::body("Welcome"));
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let run = |line: &str| cli.ok(&words(line));
    let url = site.url();
    run(&format!(
        "monitor add shop --http {url} --contains Welcome --every 1s --timeout 1s"
    ));
    run("status-page add acme --title Acme --monitors shop=Shop");
    wait::until_true("the monitor is up", WAIT_TIMEOUT, || {
        cli.json(&["monitor", "show", "shop"])["status"] == "up"
    });
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);

    run("monitor edit shop --contains Welcom3");
    let id = wait::until("an incident opens", WAIT_TIMEOUT, || {
        let incidents = cli.rows(&["incident", "list", "--monitor", "shop"]);
        Some(incidents.first()?["id"].as_str()?.to_owned())
    });
    browser.open(&up.url(&format!("/incidents/{id}")));
    for text in ["What led to it", "Edited"] {
        wait_for_text(&browser, "main", text);
    }

    // The fix resolves the incident in the middle of a sentence.
    browser.press("#comment summary");
    browser.press("#note");
    browser.type_keys("A typo ");
    run("monitor edit shop --contains Welcome");
    wait_for_text(&browser, "#incident-header .pill", "Resolved");
    browser.type_keys("in the keyword");
    browser.press("#comment button");
    wait_for_text(&browser, ".ledger", "A typo in the keyword");

    let assert_counted = |is_counted: bool| {
        let uptime = cli.rows(&["uptime", "shop"]).remove(0);
        assert_eq!(uptime["outages"], u8::from(is_counted), "{uptime}");
        let feed = get(&up.url("/status/acme/feed.atom")).unwrap().body;
        assert_eq!(feed.contains("Shop is down"), is_counted, "{feed}");
        assert!(!feed.contains("Maintenance"), "{feed}");
    };
    assert_counted(true);
    browser.press("#exclude summary");
    assert_responsive_and_accessible(&browser, "a resolved incident");
    browser.press("#exclude button");
    wait_for_text(&browser, "#incident-details", "counts as maintenance");
    assert_counted(false);
    browser.press("#include button");
    wait_for_text(&browser, "#incident-actions", "Exclude from uptime");
    assert_counted(true);

    let incident = browser.eval("location.href");
    let is_shaded = || {
        browser.open(&up.url("/monitors/shop?span=24h"));
        browser.eval("document.querySelector('.plot .outage[d^=M]') !== null") == true
    };
    assert!(is_shaded());
    browser.open(incident.as_str().unwrap());
    browser.press("#exclude summary");
    browser.press("#exclude button");
    wait_for_text(&browser, "#incident-details", "counts as maintenance");
    assert!(!is_shaded());
}
