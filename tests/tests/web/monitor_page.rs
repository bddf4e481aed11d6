//! The monitor page and the region comparison with seven regions, in a real browser.

use vigilmon_tests::browser::Browser;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{
    WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for, wait_for_text,
};

const REGIONS: &str = "af-south,ap-east,ap-south,eu-north,eu-west,us-east,us-west";

#[test]
fn a_monitor_leads_with_its_charts_and_its_incident_compares_the_regions() {
    let up = Up::start(&Options::new().args(&["--regions", REGIONS]));
    let (cli, site) = (up.cli(), Target::start());
    let add = [
        "monitor",
        "add",
        "shop",
        "--http",
        &site.url(),
        "--regions",
        REGIONS,
    ];
    let options = [
        "--every",
        "2s",
        "--quorum",
        "any",
        "--description",
        "Takes orders",
    ];
    cli.ok(&[&add[..], &options].concat());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.show_as(1280, false);
    browser.open(&up.url("/monitors/shop"));
    wait::until_true("every region has a chart and a vote", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('.trend path.median[d^=M]').length") == 7
            && browser.text(".figures").contains("median of regions")
            && !browser.text(".warnings").contains("no vote")
    });
    // On a loaded machine, a warning about a late vote can push the charts down for a moment.
    wait_for(
        &browser,
        "document.querySelector('.trend:last-child svg').getBoundingClientRect().bottom <= 800",
    );
    assert!(browser.text(".figures").contains("Detection time"));
    assert!(browser.text(".warnings").contains("set failures to 3"));
    assert_eq!(browser.text(".description"), "Takes orders");
    browser.eval("document.querySelector('.trend svg').focus()");
    assert!(
        browser
            .eval("document.querySelector('.trend .cursor').getAttribute('d')")
            .is_string()
    );

    browser.press("form[action$='/silence'] button");
    wait_for_text(&browser, ".silences", "shop");
    browser.press("#delete summary");
    assert_responsive_and_accessible(&browser, "the monitor page");
    browser.press("#delete summary");

    site.behave_in("us-east", Behaviour::status(503));
    site.behave_in("ap-east", Behaviour::status(403));
    wait_for_text(&browser, ".lead", "View incident");
    wait_for_text(&browser, ".lead", "503 Service Unavailable");
    wait_for_text(&browser, ".failures", "checks since");
    wait_for(
        &browser,
        "document.querySelector('.lead time').textContent.startsWith('for ')",
    );
    // A click could miss the link, which moves whenever the reason before it changes.
    let incident = browser.eval("document.querySelector('.lead a').href");
    browser.open(incident.as_str().unwrap());
    wait::until_true(
        "both failures are compared with the rest",
        WAIT_TIMEOUT,
        || {
            let marks = "[...document.querySelectorAll('mark')].map(it => it.textContent).join()";
            let marks = browser.eval(marks);
            marks.as_str().is_some_and(|it| it.starts_with("403,503"))
                && browser.text(".comparison thead").contains("healthy")
        },
    );
    assert_eq!(browser.text(".description"), "Takes orders");
    assert_responsive_and_accessible(&browser, "the incident page");
    assert_eq!(browser.errors(), [""; 0]);
}
