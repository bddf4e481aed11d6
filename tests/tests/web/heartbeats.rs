//! Heartbeats in a real browser: the form, and live updates for received and missed pings.

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{
    LIVE_UPDATE_TIMEOUT, WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for,
};

/// Fills in fields of the form.
pub(crate) fn fill(browser: &Browser, fields: &[(&str, &str)]) {
    for (field, value) in fields {
        let value = serde_json::json!(value);
        browser.eval(&format!(
            "document.getElementById('{field}').value = {value}"
        ));
    }
}

/// Fills in the form for a new heartbeat and sends it.
pub(crate) fn add(browser: &Browser, name: &str, every: &str) {
    fill(browser, &[("name", name), ("every", every)]);
    browser.press("#new button.main");
}

/// How far ahead the next ping is expected, in hours.
fn hours_until_expected(browser: &Browser) -> Option<f64> {
    let ahead =
        "(Date.parse(document.querySelector('.figures time.until')?.dateTime) - Date.now())";
    Some(browser.eval(ahead).as_f64()? / 3_600_000.0)
}

/// Whether the next ping is expected in about `hours` hours.
fn is_expected_in(browser: &Browser, hours: f64) -> bool {
    hours_until_expected(browser).is_some_and(|ahead| (ahead - hours).abs() < 0.1)
}

pub(crate) fn status_is(browser: &Browser, expected: &str) -> bool {
    browser.text(".lead .pill").eq_ignore_ascii_case(expected)
}

#[test]
fn a_heartbeat_added_in_the_browser_goes_up_on_a_ping_and_down_on_a_miss() {
    let up = Up::start(&Options::new());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/heartbeats"));
    assert!(browser.text(".empty").contains("No heartbeats yet"));
    browser.press(".empty .button");
    add(&browser, "-", "often");
    wait::until_true("the form shows the validation error", WAIT_TIMEOUT, || {
        browser.text(".problem").contains("Not saved")
    });
    assert!(
        browser
            .text("#every-wrong")
            .contains("not a valid duration")
    );
    assert!(browser.text("#name-wrong").contains("not a valid name"));
    let kept = browser.eval("document.getElementById('every').value");
    assert_eq!(kept, "often");
    let errors = browser.errors();
    assert!(errors.iter().all(|line| line.contains("422")), "{errors:?}");

    add(&browser, "import", "6s");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        browser.text("h1") == "import"
    });
    assert!(status_is(&browser, "new"));
    let url = browser.text("#ping-url");
    assert!(url.starts_with(&up.url("/ping/")), "{url}");
    assert!(browser.text(".panels").contains(&url));
    browser.eval("window.same = true");
    browser.press(".copied .copy");
    // Without clipboard access, the button selects the text instead.
    wait::until_true("the URL is copied, or selected", WAIT_TIMEOUT, || {
        browser.text(".copied .copy") == "Copied" || browser.eval("String(getSelection())") == url
    });

    assert_eq!(get(&url).unwrap().status, 200);
    wait::until_true(
        "the page shows the heartbeat as up",
        LIVE_UPDATE_TIMEOUT,
        || status_is(&browser, "up"),
    );
    assert!(browser.text(".pings").contains("success"));
    wait::until_true("the page shows the heartbeat as down", WAIT_TIMEOUT, || {
        status_is(&browser, "down")
    });
    wait::until_true("the navigation shows one problem", WAIT_TIMEOUT, || {
        browser.text("#wrong") == "1"
    });
    assert_eq!(get(&format!("{url}/0")).unwrap().status, 200);
    wait::until_true("the page shows the recovery", LIVE_UPDATE_TIMEOUT, || {
        status_is(&browser, "up")
    });
    assert_eq!(
        browser.eval("window.same"),
        true,
        "the page was not reloaded"
    );

    browser.press(".incidents a.name");
    wait::until_true("the incident is shown", WAIT_TIMEOUT, || {
        browser.text(".ledger").contains("every 6 seconds")
    });
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn an_editor_pauses_rotates_and_removes_and_a_viewer_sees_no_ping_url() {
    let up = Up::start(&Options::new());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/heartbeats/new"));
    add(&browser, "nightly", "25h");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        browser.text("h1") == "nightly"
    });
    let page = browser.eval("location.href");
    let former = browser.text("#ping-url");

    browser.press("form[action$='/pause'] button");
    wait::until_true("the heartbeat is paused", WAIT_TIMEOUT, || {
        status_is(&browser, "paused")
    });
    browser.press("form[action$='/resume'] button");
    wait::until_true("the heartbeat is resumed", WAIT_TIMEOUT, || {
        status_is(&browser, "new")
    });
    browser.press("#rotate summary");
    browser.press("form[action$='/rotate'] button");
    wait::until_true("the heartbeat has a new ping URL", WAIT_TIMEOUT, || {
        let url = browser.text("#ping-url");
        !url.is_empty() && url != former
    });
    assert!(browser.text(".ping-url").contains("is valid until"));
    for url in [&former, &browser.text("#ping-url")] {
        assert_eq!(get(url).unwrap().status, 200);
    }

    let viewer = Browser::start();
    sign_in(&up, &viewer, &["--read-only"]);
    viewer.open(page.as_str().unwrap());
    assert_eq!(viewer.text("h1"), "nightly");
    let html = viewer.eval("document.documentElement.innerHTML");
    assert!(!html.as_str().unwrap().contains("/ping/"));
    viewer.open(&up.url("/heartbeats/new"));
    assert_eq!(viewer.text("h1"), "Permission denied");

    browser.press("#delete summary");
    browser.press("form[action$='/remove'] input[name=sure]");
    browser.press("form[action$='/remove'] button");
    wait::until_true("the heartbeat is deleted", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No heartbeats yet")
    });
    assert_eq!(get(&former).unwrap().status, 404);
}

#[test]
fn an_edit_in_the_browser_moves_the_next_expected_ping_on_every_open_page() {
    let up = Up::start(&Options::new());
    let url = up
        .cli()
        .ok(&["heartbeat", "add", "import", "--every", "25h"]);
    assert_eq!(get(url.trim()).unwrap().status, 200);
    let watcher = Browser::start();
    sign_in(&up, &watcher, &["--read-only"]);
    watcher.open(&up.url("/heartbeats"));
    watcher.press(".heartbeats a.name");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        is_expected_in(&watcher, 25.0)
    });
    watcher.eval("window.same = true");

    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/heartbeats/import"));
    browser.press(".button-row a.button");
    wait::until_true("the form shows the current interval", WAIT_TIMEOUT, || {
        browser.eval("document.getElementById('every')?.value") == "25h"
    });
    fill(
        &browser,
        &[("name", "-"), ("every", "2h"), ("grace", "soon")],
    );
    browser.press("#edit button.main");
    wait::until_true("the form shows the validation error", WAIT_TIMEOUT, || {
        browser
            .text("#grace-wrong")
            .contains("not a valid duration")
    });
    assert!(browser.text("#name-wrong").contains("not a valid name"));
    let focus = browser.eval("document.activeElement.id");
    assert_eq!(focus, "name", "the first invalid field has the focus");
    fill(&browser, &[("name", "nightly import"), ("grace", "5m")]);
    browser.press("#edit button.main");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        browser.text("h1") == "nightly import"
    });
    assert!(
        is_expected_in(&browser, 2.0),
        "the input from before the validation error is saved"
    );
    wait::until_true(
        "the second browser shows the change",
        LIVE_UPDATE_TIMEOUT,
        || is_expected_in(&watcher, 2.0) && watcher.text("h1") == "nightly import",
    );
    assert_eq!(
        watcher.eval("window.same"),
        true,
        "the page was not reloaded"
    );

    // Switch to a cron schedule, which hides the interval field.
    browser.press(".button-row a.button");
    wait::until_true("the edit form is shown", WAIT_TIMEOUT, || {
        browser.eval("document.getElementById('edit') !== null") == true
    });
    browser.press("input[value=cron]");
    let shown = "['every', 'cron'].map(id => document.getElementById(id).checkVisibility())";
    assert_eq!(browser.eval(shown), serde_json::json!([false, true]));
    fill(&browser, &[("cron", "0 3 * * *"), ("tz", "Asia/Kathmandu")]);
    // A concurrent edit causes a conflict.
    up.cli()
        .ok(&["heartbeat", "edit", "nightly import", "--every", "3h"]);
    browser.press("#edit button.main");
    wait::until_true("the form reports the edit conflict", WAIT_TIMEOUT, || {
        browser
            .text(".too-late")
            .contains("someone else changed these settings")
    });
    assert!(browser.text(".over").contains("3h → –"));
    assert_eq!(
        browser.eval("document.getElementById('cron').value"),
        "0 3 * * *"
    );
    browser.press("#edit button.main");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        browser
            .text(".monitor-header .target")
            .contains("every day at 03:00, Asia/Kathmandu")
    });
    wait::until_true(
        "the second browser shows the change",
        LIVE_UPDATE_TIMEOUT,
        || {
            watcher
                .text(".monitor-header .target")
                .contains("every day at 03:00, Asia/Kathmandu")
        },
    );
    assert_eq!(watcher.errors(), [""; 0]);
    let errors = browser.errors();
    let is_rejection = |line: &String| line.contains("422") || line.contains("409");
    assert!(errors.iter().all(is_rejection), "{errors:?}");
}

/// Delays the page's requests until the sign-out form is submitted, and records any response.
const DELAY_REQUESTS: &str = "window.fetch = ((send) => async (...question) => {
      window.isAsking = true;
      await new Promise((go) => addEventListener('submit', go));
      const answer = await send(...question);
      sessionStorage.answered = answer.status;
      return answer;
    })(window.fetch)";

/// A request after sign-out would be rejected, and the browser would log an error.
#[test]
fn a_page_sends_no_more_requests_after_sign_out() {
    let up = Up::start(&Options::new());
    let url = up
        .cli()
        .ok(&["heartbeat", "add", "import", "--every", "25h"]);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/heartbeats/import"));
    browser.eval(DELAY_REQUESTS);
    assert_eq!(get(url.trim()).unwrap().status, 200);
    wait::until_true("the page polls for changes", WAIT_TIMEOUT, || {
        browser.eval("window.isAsking") == true
    });
    browser.press(".who button");
    wait::until_true("the session has ended", WAIT_TIMEOUT, || {
        browser.eval("location.pathname") == "/sign-in"
    });
    assert_eq!(
        browser.eval("sessionStorage.answered ?? null"),
        serde_json::Value::Null
    );
}

#[test]
fn a_heartbeats_page_shows_each_run_with_its_last_line() {
    let up = Up::start(&Options::coordinator());
    let url = up.cli().ok(&["heartbeat", "add", "job", "--every", "1h"]);
    let ping = |suffix: &str, body: &str| {
        let url = format!("{}{suffix}", url.trim());
        vigilmon_tests::background::post(&url, &Default::default(), body.as_bytes()).unwrap();
    };
    let failure = format!(
        "dumping\n\u{1b}[31mNo space left\u{1b}[0m {}\n",
        "x".repeat(300)
    );
    for run in 0..10 {
        ping("/start", "");
        match run {
            8 => ping("/1", &failure),
            _ => ping("", "done"),
        }
    }
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.resize(1280, 800);
    browser.open(&up.url("/heartbeats/job"));
    let rows = || browser.eval("document.querySelectorAll('.pings > li').length");
    assert_eq!(rows(), 10);
    for list in ["#incidents ul", "#pings ul"] {
        let top = browser.eval(&format!(
            "document.querySelector('{list}').getBoundingClientRect().top"
        ));
        assert!(top.as_f64().unwrap() < 700.0, "{list}: {top}");
    }
    assert!(
        browser
            .text("#p-18 summary")
            .starts_with("No space left xxx")
    );
    browser.press("#p-18 summary");
    assert_responsive_and_accessible(&browser, "a heartbeat with runs");

    ping("/fail", "");
    wait_for(
        &browser,
        "document.querySelectorAll('#incidents li').length === 2",
    );
    assert_eq!(
        browser.eval("document.querySelector('#p-18 details').open"),
        true
    );
    up.cli().ok(&["heartbeat", "pause", "job"]);
    ping("/start", "");
    browser.open(&up.url("/heartbeats/job"));
    assert_eq!(browser.text("#p-22 .what").trim(), "start");
    browser.press("#pings .paging a");
    wait_for(
        &browser,
        "document.querySelectorAll('.pings > li').length === 22",
    );
}

#[test]
fn open_and_closed_gaps_between_pings_fit_the_page() {
    let up = Up::start(&Options::coordinator());
    let url = up.cli().ok(&["heartbeat", "add", "job", "--every", "1s"]);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    for gap in ["#g-1", "#g-2"] {
        assert_eq!(get(&format!("{}/fail", url.trim())).unwrap().status, 200);
        wait::until_true("the gap is listed", WAIT_TIMEOUT, || {
            browser.open(&up.url("/heartbeats/job"));
            browser.text(gap).contains("Since")
        });
    }
    assert!(browser.text("#g-1").contains(" to "));
    assert_responsive_and_accessible(&browser, "the heartbeat with gaps");
}
