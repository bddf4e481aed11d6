//! A public status page in a real browser, without signing in.

use serde_json::json;
use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{LIVE_UPDATE_TIMEOUT, WAIT_TIMEOUT, wait_for};

const PAGE: &str = "status_pages:
  - name: acme
    title: Acme
    language: LANGUAGE
    accent: '#ff6600'
    website: https://www.example.com/
    monitors: ['Core/demo-api=Public API', 'Core/demo-shop=Shop', 'Jobs/demo-job=Nightly import']
";

fn apply(up: &Up, language: &str) {
    let file = up.directory().join("page.yaml");
    std::fs::write(&file, PAGE.replace("LANGUAGE", language)).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
}

fn is_down(up: &Up) -> bool {
    // An open incident is not enough: the status page shows a regional one as up.
    let rows = up.cli().rows(&["monitor", "list"]);
    rows.iter().any(|row| row["status"] == "down")
}

#[test]
fn visitors_see_an_outage_and_the_recovery_without_a_reload() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    apply(&up, "en");
    let browser = Browser::start();
    browser.open(&up.url("/status/acme"));
    wait::until_true(
        "the page shows all systems as operational",
        WAIT_TIMEOUT,
        || browser.text("h1") == "All systems operational",
    );
    browser.eval("window.same = true");
    // A screen reader announces only changes within a live region that already exists.
    browser.eval("Boolean(window.liveRegion = document.querySelector('[role=status]'))");
    browser.eval("document.querySelector('.bar').focus()");

    up.cli().ok(&["demo", "break"]);
    wait::until_true_slow("a monitor is down", WAIT_TIMEOUT, || is_down(&up));
    wait::until_true(
        "the open page shows the outage",
        LIVE_UPDATE_TIMEOUT,
        || browser.text("h1").contains("outage"),
    );
    wait::until_true(
        "the page shows the outage count",
        LIVE_UPDATE_TIMEOUT,
        || browser.text("main").contains("Outages: 1"),
    );
    let is_announced = "liveRegion?.isConnected && liveRegion.innerText.includes('outage')";
    assert_eq!(browser.eval(is_announced), true);
    assert_eq!(browser.eval("document.activeElement.matches('.bar')"), true);
    up.cli().ok(&["demo", "fix"]);
    wait::until_true("the open page shows the recovery", WAIT_TIMEOUT, || {
        browser.text("h1") == "All systems operational"
    });
    assert_eq!(
        browser.eval("window.same"),
        true,
        "the page was not reloaded"
    );
    assert_eq!(browser.errors(), [""; 0]);
}

/// The classes of a bar's days whose contrast with the card is below the 3:1 of WCAG 1.4.11.
const FAINT_DAYS: &str = "['day', 'slow', 'brief', 'out', 'planned'].filter(name => {
    const luminance = color => color.match(/[\\d.]+/g).slice(0, 3).map(it => it / 255)
        .map(it => it <= 0.04045 ? it / 12.92 : ((it + 0.055) / 1.055) ** 2.4)
        .reduce((sum, it, n) => sum + it * [0.2126, 0.7152, 0.0722][n], 0.05);
    const path = document.querySelector('.bar path');
    path.setAttribute('class', name);
    const day = luminance(getComputedStyle(path)[name == 'day' ? 'stroke' : 'fill']);
    const card = luminance(getComputedStyle(path.closest('.card')).backgroundColor);
    return !(Math.max(day / card, card / day) >= 3);
})";

#[test]
fn every_state_of_a_day_has_enough_contrast() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    cli.ok(&["heartbeat", "add", "job", "--every", "25h"]);
    let add = ["status-page", "add", "acme", "--title", "Acme"];
    cli.ok(&[&add[..], &["--monitors", "job"]].concat());
    let browser = Browser::start();
    browser.open(&up.url("/status/acme"));
    for is_dark in [false, true] {
        browser.show_as(1280, is_dark);
        assert_eq!(browser.eval(FAINT_DAYS), json!([]), "dark: {is_dark}");
    }
}

#[test]
fn visitors_collapse_groups_and_read_a_day_by_mouse_touch_and_keyboard() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let ping_urls = ["api", "job"].map(|name| {
        let added = cli.json(&["heartbeat", "add", name, "--every", "25h"]);
        added["ping_url"].as_str().unwrap().to_owned()
    });
    for url in &ping_urls {
        get(url).unwrap();
    }
    // One more entry than a page shows expanded.
    let mut entries = vec!["Core/api".to_owned()];
    entries.extend((0..20).map(|number| format!("Jobs/job=Job {number}")));
    let add = ["status-page", "add", "acme", "--title", "Acme"];
    cli.ok(&[&add[..], &["--monitors", &entries.join(",")]].concat());
    let browser = Browser::start();
    browser.show_as(390, false);
    browser.open(&up.url("/status/acme"));
    let open = "[...document.querySelectorAll('.group')].map(one => one.open).join()";
    wait_for(
        &browser,
        "document.querySelectorAll('.group[data-status=up]').length == 2",
    );
    // The first response may have preceded the pings.
    browser.open(&up.url("/status/acme?healthy"));
    assert_eq!(browser.eval(open), "false,false");

    get(&format!("{}/fail", ping_urls[0])).unwrap();
    wait_for(&browser, &format!("{open} == 'true,false'"));
    // A new outage may have no length yet. The next change shows it.
    let post = |text: &str| {
        let post = ["status-page", "post", "acme", "--status", "identified"];
        cli.ok(&[&post[..], &["--text", text]].concat());
        wait::until_true("the page shows the post", WAIT_TIMEOUT, || {
            browser.text("#current").contains(text)
        });
    };
    post("First");
    let tooltip =
        || browser.eval("document.querySelector('#tooltip:not([hidden])')?.textContent ?? ''");
    let shows = |text: &str| tooltip().as_str().unwrap().contains(text);
    browser.hover("[data-down]");
    assert!(shows("(UTC)\nDown for "), "{}", tooltip());
    browser.hover("h1");
    assert_eq!(tooltip(), "");
    browser.tap("[data-down]", -7);
    assert!(shows("Down for "), "a tap nearby: {}", tooltip());

    let (tab, escape, end, home) = ("\u{e004}", "\u{e00c}", "\u{e010}", "\u{e011}");
    let right = "\u{e014}";
    browser.eval("document.querySelector('.group summary').focus()");
    browser.type_keys(&format!("{escape}{tab}"));
    assert!(shows("Down for "), "{}", tooltip());
    browser.type_keys(&format!("{home}{right}"));
    post("Second");
    assert!(shows("No data"), "{}", tooltip());
    assert_eq!(browser.eval("document.activeElement.ariaValueNow"), "1");
    browser.type_keys(end);
    let announced = browser.eval("document.activeElement.ariaValueText");
    assert!(announced.as_str().unwrap().contains("(UTC), "));
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    browser.type_keys(escape);
    assert_eq!(tooltip(), "");

    browser.press(".group summary");
    browser.press(".group + .group summary");
    post("Third");
    assert_eq!(browser.eval(open), "false,true");
    browser.press("#current h3 a");
    wait_for(&browser, "document.title == 'Notice · Acme'");
    assert_eq!(browser.accessibility_findings(), [""; 0]);

    browser.disable_page_scripts();
    browser.open(&up.url("/status/acme?plain"));
    assert_eq!(browser.eval("document.querySelector('.bar').role"), "img");
    let native = browser.eval("document.querySelector('[data-down] title').textContent");
    assert!(native.as_str().unwrap().contains("Down for "));
    browser.press(".group + .group summary");
    assert_eq!(browser.eval(open), "true,true");
}

#[test]
fn an_open_private_page_returns_to_the_form_when_the_password_changes() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    cli.ok(&["heartbeat", "add", "job", "--every", "25h"]);
    cli.ok(&words(
        "status-page add acme --title Acme --monitors job --password sésame",
    ));
    let has_form = "document.getElementById('password') !== null";
    let browser = Browser::start();
    browser.open(&up.url("/status/acme"));
    wait_for(&browser, has_form);
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    browser.eval("document.getElementById('password').value = 'sésame'");
    browser.press("button");
    wait_for(&browser, "document.title.endsWith('Acme')");

    cli.ok(&["status-page", "edit", "acme", "--title", "Acme Cloud"]);
    wait_for(&browser, "document.title.endsWith('Acme Cloud')");
    cli.ok(&["status-page", "edit", "acme", "--password", "another"]);
    wait_for(&browser, has_form);
}

#[test]
fn a_page_is_accessible_in_every_language() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    up.cli().ok(&["demo", "break"]);
    wait::until_true_slow("a monitor is down", WAIT_TIMEOUT, || is_down(&up));
    let browser = Browser::start();
    for language in ["en", "de", "fr", "es", "zh"] {
        apply(&up, language);
        // Browsers cache the page for two seconds, so vary the URL.
        browser.open(&up.url(&format!("/status/acme?{language}")));
        assert_eq!(browser.eval("document.documentElement.lang"), language);
        browser.eval("document.querySelectorAll('details').forEach(one => one.open = true)");
        for (width, dark) in [(390, false), (390, true), (1280, false)] {
            browser.show_as(width, dark);
            let overflow = browser.eval("document.documentElement.scrollWidth - innerWidth");
            assert!(overflow.as_f64().unwrap() <= 0.0, "{language} at {width}");
            let findings = browser.accessibility_findings();
            assert_eq!(findings, [""; 0], "{language} at {width}, dark: {dark}");
        }
    }
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn the_badge_and_the_summary_load_cross_origin() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    apply(&up, "en");
    let badge = up.url("/status/acme/badge/Public%20API.svg?uptime=30d");
    assert_eq!(get(&badge).unwrap().status, 200);
    let elsewhere = Target::start();
    let browser = Browser::start();
    browser.open(&elsewhere.url());
    let image = json!(format!("<img id=badge src='{badge}'>"));
    browser.eval(&format!("document.body.innerHTML = {image}"));
    wait::until_true("the badge is shown", WAIT_TIMEOUT, || {
        let width = browser.eval("document.getElementById('badge')?.naturalWidth ?? 0");
        width.as_u64() > Some(80)
    });
    let summary = json!(up.url("/status/acme/summary.json"));
    browser.eval(&format!(
        "fetch({summary}).then(answer => answer.json()).then(page => window.title = page.title) && true"
    ));
    wait::until_true("the script has fetched the summary", WAIT_TIMEOUT, || {
        browser.eval("window.title ?? null") == "Acme"
    });
}

fn open_page(up: &Up, language: &str) -> Browser {
    let cli = up.cli();
    cli.ok(&["heartbeat", "add", "job", "--every", "25h"]);
    let page = words("status-page add acme --title Acme --monitors Jobs/job");
    cli.ok(&[&page[..], &["--language", language]].concat());
    let browser = Browser::start();
    browser.open(&up.url("/status/acme"));
    browser
}

#[test]
fn an_open_page_shows_a_banner_while_the_coordinator_is_unreachable() {
    let options = Options::new();
    let mut up = Up::start(&options);
    let browser = open_page(&up, "de");
    browser.eval("window.same = true");
    wait_for(&browser, "document.getElementById('stale').hidden");

    up.stop();
    wait_for(
        &browser,
        "document.getElementById('stale').checkVisibility()",
    );
    assert!(browser.text("#stale").contains("möglicherweise veraltet"));
    crate::dashboard::assert_responsive_and_accessible(&browser, "the stale page");

    up.start_again(&options);
    wait_for(&browser, "document.getElementById('stale').hidden");
    assert_eq!(browser.eval("window.same"), true);
}

#[test]
fn an_open_page_follows_edits_a_rename_and_its_deletion() {
    let up = Up::start(&Options::new());
    let browser = open_page(&up, "en");
    let edit = |flag, value| up.cli().ok(&["status-page", "edit", "acme", flag, value]);

    edit("--accent", "#003366");
    let header = "getComputedStyle(document.querySelector('header') ?? document.documentElement)";
    wait_for(
        &browser,
        &format!("{header}.backgroundColor == 'rgb(0, 51, 102)'"),
    );
    edit("--language", "es");
    wait_for(&browser, "document.documentElement.lang == 'es'");
    for (file, width) in [("first.svg", 11), ("second.svg", 22)] {
        let svg = format!("<svg width='{width}' height='9'><circle r='4'/></svg>");
        std::fs::write(up.directory().join(file), svg).unwrap();
        edit("--logo", file);
        wait_for(
            &browser,
            &format!("document.querySelector('img')?.naturalWidth == {width}"),
        );
    }
    edit("--rename", "other");
    wait_for(
        &browser,
        "location.pathname == '/status/other' && document.readyState == 'complete'",
    );
    up.cli().ok(&["status-page", "remove", "other"]);
    wait_for(&browser, "document.title == 'Page not found'");
}
