//! The manual that the coordinator serves.

use serde_json::json;
use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::WAIT_TIMEOUT;

/// Follows every link within the manual. Returns the number of pages and the broken links.
const CRAWL: &str = "(() => {
    const pages = new Map(), broken = [], links = new Set([location.href]);
    for (const link of links) {
        const url = new URL(link);
        if (!pages.has(url.pathname)) {
            const request = new XMLHttpRequest();
            request.open('GET', url.pathname, false);
            request.send();
            const page = new DOMParser().parseFromString(request.responseText, 'text/html');
            pages.set(url.pathname, request.status === 200 && page);
            for (const a of page.querySelectorAll('main a')) {
                const target = new URL(a.getAttribute('href'), url);
                if (target.origin === url.origin) links.add(target.href);
            }
        }
        const page = pages.get(url.pathname);
        if (!page || !page.getElementById(url.hash.slice(1) || 'main')) broken.push(link);
    }
    return [pages.size, broken];
})()";

#[test]
fn the_manual_needs_no_session_and_has_no_broken_links() {
    let up = Up::start(&Options::coordinator());
    let browser = Browser::start();
    browser.open(&up.url("/manual"));
    let crawled = browser.eval(CRAWL);
    assert!(crawled[0].as_u64() > Some(40), "{crawled}");
    assert_eq!(crawled[1], json!([]));

    let assert_usable = || {
        for (width, is_dark) in [(1280, false), (390, true)] {
            browser.show_as(width, is_dark);
            let fits = format!("document.documentElement.scrollWidth <= {width}");
            assert_eq!(browser.eval(&fits), json!(true));
            assert_eq!(browser.accessibility_findings(), [""; 0]);
        }
    };
    browser.open(&up.url("/manual/monitoring/check-types"));
    assert_usable();
    assert_eq!(browser.text("details.toc summary"), "On this page");

    browser.press("[role=search] input");
    browser.type_keys("rotations\u{e007}");
    wait::until_true("the results are shown", WAIT_TIMEOUT, || {
        browser
            .text(".hits mark")
            .to_lowercase()
            .starts_with("rotation")
    });
    assert_usable();
    assert_eq!(browser.errors(), [""; 0]);
    assert_eq!(get(&up.url("/manual/none")).unwrap().status, 404);
}
