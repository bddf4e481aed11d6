//! The dashboard in WebKit, and in Chromium with the limitations of Safari 16.4 and of an iPhone.

use serde_json::json;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::confirmations::confirm;
use crate::dashboard::{sign_in, wait_for, wait_for_text};

/// Removes the features that Safari added in version 17.
const SAFARI_16: &str = "delete AbortSignal.any;
    delete URLSearchParams.prototype.size;
    for (const method of ['has', 'delete']) {
        const original = URLSearchParams.prototype[method];
        URLSearchParams.prototype[method] = function (name) { return original.call(this, name); };
    }";

#[test]
fn a_monitor_is_added_acknowledged_and_deleted_in_webkit() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let browser = Browser::start_webkit();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/new/monitor/http"));
    for (field, text) in [
        ("#http-url", &*site.url()),
        ("#name", "shop"),
        ("#every", "1s"),
    ] {
        browser.press(field);
        browser.type_keys(text);
    }
    browser.press("#form button.main");
    wait_for_text(&browser, "#monitor-header h1", "shop");

    browser.open(&up.url("/"));
    wait_for_text(&browser, "h1", "The monitor is up");
    browser.eval("window.isSamePage = true");
    site.behave(Behaviour::status(503));
    wait_for_text(&browser, "h1", "The monitor is down");
    wait_for_text(&browser, "#unacknowledged", "1 unacknowledged incident");
    // A poll would not reveal this change, which only the stream reports.
    ok(&up.cli(), "heartbeat add job --every 25h");
    wait_for_text(&browser, "main", "1 heartbeat");
    assert_eq!(browser.eval("window.isSamePage"), true);
    assert_eq!(browser.text("#lost:not([hidden])"), "");

    let incident = || up.cli().rows(&["incident", "list"]).remove(0);
    let path = format!("/incidents/{}", incident()["id"].as_str().unwrap());
    browser.open(&up.url(&path));
    browser.press("#incident-actions .main");
    wait_for_text(&browser, "#incident-details", "Acknowledged by");
    assert_eq!(incident()["status"], "acknowledged");

    browser.open(&up.url("/monitors/shop"));
    confirm(&browser, "/remove");
    assert_eq!(up.cli().rows(&["monitor", "list"]).len(), 0);
}

/// Browser tests poll a page while a form submission replaces it.
#[test]
fn a_script_that_a_navigation_interrupts_runs_again() {
    let (browser, site) = (Browser::start_webkit(), Target::start());
    browser.open(&site.url());
    let reload = "new Promise(() => { sessionStorage.page = 'next'; location.reload(); })";
    let page = browser.eval(&format!("sessionStorage.page ?? {reload}"));
    assert_eq!(page, "next");
}

#[test]
fn updates_searches_and_groups_work_without_the_features_of_safari_17() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    for name in ["api", "shop"] {
        let options = format!("--http {} --every 1s --label team={name}", site.url());
        ok(&up.cli(), &format!("monitor add {name} {options}"));
    }
    let browser = Browser::start();
    browser.prepare_pages(SAFARI_16);
    sign_in(&up, &browser, &[]);
    wait_for_text(&browser, "h1", "All monitors are up");
    site.behave(Behaviour::status(503));
    wait_for_text(&browser, "h1", "All monitors are down");
    assert_eq!(browser.text("#lost:not([hidden])"), "");

    browser.type_keys("/shop");
    wait_for_text(&browser, "h1", "The matching monitor is down");

    browser.open(&up.url("/?group=team"));
    let collapsed = "new URLSearchParams(location.search).getAll('collapsed').length";
    for (group, count) in [(1, 1), (2, 2), (1, 1)] {
        browser.press(&format!(".group:nth-of-type({group}) > summary .mark"));
        wait_for(&browser, &format!("{collapsed} == {count}"));
    }
    assert_eq!(browser.errors(), [""; 0]);
}

/// `showPicker` opens nothing on an iPhone.
#[test]
fn a_tap_on_pick_reaches_the_date_input() {
    let up = Up::start(&Options::coordinator());
    let browser = Browser::start();
    browser.use_touch_screen();
    browser.resize(390, 844);
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/new/maintenance"));
    browser.eval("document.querySelector('.with-picker').scrollIntoView({ block: 'center' })");
    browser.eval("addEventListener('click', ({ target }) => (window.tapped = target))");
    browser.tap(".with-picker input", 0);
    assert_eq!(browser.eval("tapped.name"), "at");
    browser.tap(".with-picker button", 0);
    let input = browser.eval("[tapped.type, Boolean(tapped.value)]");
    assert_eq!(input, json!(["datetime-local", true]));
}

#[test]
fn phones_do_not_capitalize_or_correct_names_and_labels() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    ok(
        &up.cli(),
        &format!("monitor add shop --http {}", site.url()),
    );
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    let assert_verbatim = |fields: &str| {
        let attributes = "['autocapitalize', 'autocorrect'].map(name => it.getAttribute(name))";
        for field in fields.split(' ') {
            let element = format!("document.querySelector('[name={field}]')");
            let found = browser.eval(&format!("(it => {attributes})({element})"));
            assert_eq!(found, json!(["none", "off"]), "{field}");
        }
    };
    for (path, fields) in [
        ("/new/monitor/http", "name labels depends_on"),
        ("/new/silence", "monitor labels"),
        ("/incidents", "monitor label"),
        ("/reports/uptime", "label"),
        ("/alerts/routing", "of"),
        ("/changes", "object"),
    ] {
        browser.open(&up.url(path));
        assert_verbatim(fields);
    }
    browser.open(&up.url("/"));
    browser.press(".monitors .select");
    browser.press("#bulk [value=label]");
    wait_for(&browser, "document.getElementById('labels') != null");
    assert_verbatim("labels");
}
