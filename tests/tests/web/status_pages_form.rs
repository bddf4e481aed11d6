//! Creating, editing, posting to and removing status pages in the dashboard, in a real browser. The
//! public view is tested separately.

use serde_json::json;
use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::dashboard::{
    LIVE_UPDATE_TIMEOUT, WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in,
};
use crate::heartbeats::fill;

pub(crate) const ADD_ALL: &str = ".offered > button";

/// Fills in a field and fires its `input` event, as typing does.
fn write(browser: &Browser, field: &str, text: &str) {
    fill(browser, &[(field, text)]);
    browser.eval(&format!(
        "document.getElementById('{field}').dispatchEvent(new Event('input', {{ bubbles: true }}))"
    ));
}

fn value(browser: &Browser, field: &str) -> String {
    let value = browser.eval(&format!("document.getElementById('{field}').value"));
    value.as_str().unwrap().to_owned()
}

/// A PNG of one pixel, in base64. Decoders ignore any padding after it.
const PIXEL: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNoAAAAggCBd81ytgAAAABJRU5ErkJggg==";

/// Selects a PNG of this size as the logo.
fn choose_logo(browser: &Browser, bytes: usize) {
    let script = format!(
        "(() => {{
            const file = document.getElementById('logo');
            const bytes = new Uint8Array({bytes}).fill(255);
            bytes.set(Uint8Array.from(atob('{PIXEL}'), c => c.charCodeAt(0)));
            const chosen = new DataTransfer();
            chosen.items.add(new File([bytes], 'logo.png', {{ type: 'image/png' }}));
            file.files = chosen.files;
            file.dispatchEvent(new Event('change'));
        }})()"
    );
    browser.eval(&script);
}

/// Expands all `<details>` elements.
fn expand_details(browser: &Browser) {
    browser.eval("document.querySelectorAll('main details').forEach(one => one.open = true)");
}

/// Saves a status page that has an entry without a public name.
pub(crate) fn save_and_publish_names(browser: &Browser) {
    browser.press("#form button.main");
    wait::until_true("the form asks for a confirmation", WAIT_TIMEOUT, || {
        browser.text(".confirmation").contains("Visitors will see")
    });
    let errors = browser.errors();
    assert!(
        !errors.is_empty() && errors.iter().all(|it| it.contains("422")),
        "{errors:?}"
    );
    browser.press(".confirmation input");
    browser.press("#form button.main");
}

/// Creates a status page with all monitors, and waits for its management page.
fn create_page(up: &Up, browser: &Browser, title: &str) {
    browser.open(&up.url("/new/status-page"));
    write(browser, "title", title);
    browser.press(ADD_ALL);
    save_and_publish_names(browser);
    wait_for_heading(browser, title);
}

fn wait_for_heading(browser: &Browser, expected: &str) {
    wait::until_true(expected, WAIT_TIMEOUT, || browser.text("h1") == expected);
}

#[test]
fn a_new_user_creates_a_page_and_sees_its_url() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.press("nav a[href$='/publish/pages']");
    wait::until_true("the status page list is empty", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No status pages yet")
    });
    browser.press(".empty .button");
    wait_for_heading(&browser, "New status page");
    assert_eq!(browser.eval("document.activeElement.id"), "title");
    assert_eq!(value(&browser, "monitors"), "");
    browser.press(".offered li button");
    browser.press(ADD_ALL);
    assert_eq!(value(&browser, "monitors"), "demo-api\ndemo-shop\ndemo-job");

    // The name follows the title until somebody types one.
    write(&browser, "title", "Über Acme!");
    assert_eq!(value(&browser, "name"), "uber-acme");
    write(&browser, "name", "acme");
    write(&browser, "title", "Acme");
    assert_eq!(value(&browser, "name"), "acme");

    // A monitor that is removed from the list is suggested again.
    write(&browser, "monitors", "Core/demo-api=Public API\ndemo-job");
    assert_eq!(browser.text(".offered ul").trim(), "demo-shop");
    assert!(!browser.text(".offered").contains("Add all"));
    browser.press(".offered li:not([hidden]) button");
    let entries = "Core/demo-api=Public API\ndemo-job\ndemo-shop";
    assert_eq!(value(&browser, "monitors"), entries);
    assert_eq!(
        browser.eval("document.querySelector('.offered').hidden"),
        true
    );

    // Each entry has a row with its own fields.
    browser.press("[aria-label='Group of demo-shop']");
    browser.type_keys("Store");
    browser.press("[aria-label='Move demo-shop up']");
    browser.press("[aria-label='Remove demo-job']");
    let entries = "Core/demo-api=Public API\nStore/demo-shop";
    assert_eq!(value(&browser, "monitors"), entries);
    browser.press(".offered li:not([hidden]) button");
    let untouched =
        "document.querySelector('[aria-label=\"Public name of demo-job\"]').placeholder";
    assert_eq!(browser.eval(untouched), "demo-job");
    assert!(browser.text(".entry-rows").contains("Visitors see"));
    save_and_publish_names(&browser);

    wait_for_heading(&browser, "Acme");
    let published = get(&up.url("/status/acme/summary.json")).unwrap().body;
    assert!(published.contains(r#""demo-job""#), "{published}");
    assert_eq!(browser.text("#page-url"), up.url("/status/acme"));
    let opens = browser.eval("document.querySelector('.ping-url a.button').href");
    assert_eq!(opens, json!(up.url("/status/acme")));
    assert!(browser.text(".published").contains("Public API"));
    browser.press(".copied .copy");
    // Without clipboard access, the button selects the text instead.
    wait::until_true("the URL is copied, or selected", WAIT_TIMEOUT, || {
        browser.text(".copied .copy") == "Copied"
            || browser.eval("String(getSelection())") == up.url("/status/acme")
    });
    let snippet = browser.eval("document.getElementById('snippet-2').textContent");
    let badge = up.url("/status/acme/badge/Public%20API.svg");
    assert!(snippet.as_str().unwrap().contains(&badge), "{snippet}");

    wait::until_true("the status page is shown as up", WAIT_TIMEOUT, || {
        browser.text(".beside .pill") == "Up"
    });
    browser.eval("window.same = true");
    up.cli().ok(&["demo", "break"]);
    wait::until_true("the open page shows the outage", WAIT_TIMEOUT, || {
        browser.text(".beside").contains("2 down")
    });
    assert_eq!(
        browser.eval("window.same"),
        true,
        "the page was not reloaded"
    );
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn errors_appear_at_their_fields_and_the_input_is_kept() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/new/status-page"));
    expand_details(&browser);
    for (field, text) in [
        ("title", "Acme"),
        ("name", "My Acme"),
        ("monitors", "demo-api\nnothing"),
        ("accent", "#ffd400"),
        ("website", "ftp://example.com"),
        ("host", "127.0.0.1"),
    ] {
        write(&browser, field, text);
    }
    let picked = "document.querySelector('.colour [type=color]').value";
    assert_eq!(browser.eval(picked), "#ffd400");
    choose_logo(&browser, 100_001);
    assert!(browser.text("#logo-wrong").contains("The file is 101 kB"));
    choose_logo(&browser, 100_000);
    let logo = "document.querySelector('[name=logo]').value.length";
    wait::until_true("the logo is loaded", WAIT_TIMEOUT, || {
        browser.eval(logo).as_u64() > Some(133_000)
    });
    assert_eq!(browser.text("#logo-wrong"), "");
    browser.press("#form button.main");

    wait::until_true("the form shows the validation error", WAIT_TIMEOUT, || {
        browser.text(".problem").contains("Not saved")
    });
    for (field, expected) in [
        ("name", "such as my-acme"),
        ("monitors", "monitor or heartbeat nothing does not exist"),
        ("website", "http"),
        ("host", "cannot be used as a custom domain"),
    ] {
        let error = browser.text(&format!("#{field}-wrong"));
        assert!(error.to_lowercase().contains(expected), "{field}: {error}");
    }
    assert_eq!(value(&browser, "monitors"), "demo-api\nnothing");
    assert!(browser.eval(logo).as_u64() > Some(133_000));

    for (field, text) in [
        ("name", "acme"),
        ("monitors", "demo-api"),
        ("website", "https://example.com/"),
        ("host", "status.example.com"),
    ] {
        write(&browser, field, text);
    }
    save_and_publish_names(&browser);
    wait_for_heading(&browser, "Acme");
    let url = browser.text("#page-url");
    assert!(url.starts_with("http://status.example.com:"), "{url}");
    assert_eq!(browser.errors(), [""; 0]);

    // The edit form contains the stored logo.
    browser.press(".button-row a[href$='/edit']");
    wait_for_heading(&browser, "Edit acme");
    assert!(browser.eval(logo).as_u64() > Some(133_000));
}

#[test]
fn a_conflicting_edit_shows_what_saving_would_change() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    create_page(&up, &browser, "Acme");
    browser.press(".button-row a[href$='/edit']");
    wait_for_heading(&browser, "Edit acme");

    let other = Browser::start();
    sign_in(&up, &other, &[]);
    other.open(&up.url("/publish/pages/acme/edit"));
    write(&other, "title", "Acme Cloud");
    other.press("#form button.main");
    wait_for_heading(&other, "Acme Cloud");

    write(&browser, "monitors", "demo-api=API");
    browser.press("#form button.main");
    wait::until_true("the form reports the edit conflict", WAIT_TIMEOUT, || {
        browser
            .text(".too-late")
            .contains("someone else changed these settings")
    });
    let changes = browser.text(".over");
    for part in [
        "Acme Cloud → Acme",
        "demo-api, demo-shop, demo-job → demo-api=API",
    ] {
        assert!(changes.replace('\n', " ").contains(part), "{changes}");
    }
    assert_eq!(value(&browser, "monitors"), "demo-api=API");
    browser.press("#form button.main");
    wait_for_heading(&browser, "Acme");
    assert_eq!(browser.text(".published a.name"), "API");
}

#[test]
fn editors_can_post_updates_and_viewers_cannot() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    create_page(&up, &browser, "Acme");
    let viewer = Browser::start();
    sign_in(&up, &viewer, &["--read-only"]);
    viewer.open(&up.url("/publish/pages/acme"));
    wait_for_heading(&viewer, "Acme");

    let long = "a".repeat(8_001);
    write(&browser, "text", &long);
    browser.press("input[value=identified]");
    browser.press("#post button.main");
    wait::until_true(
        "the form rejects the text as too long",
        WAIT_TIMEOUT,
        || browser.text("#text-wrong").contains("8001 characters"),
    );
    assert_eq!(value(&browser, "text"), long);
    let chosen = "document.querySelector('#post input:checked').value";
    assert_eq!(browser.eval(chosen), "identified");

    write(
        &browser,
        "text",
        "We know **why**: https://example.com/notes.",
    );
    browser.press("#post button.main");
    wait::until_true("the post is published", WAIT_TIMEOUT, || {
        browser.text(".posts").contains("We know why")
    });
    let link = browser.eval("document.querySelector('.markdown a').href");
    assert_eq!(link, "https://example.com/notes");
    assert_eq!(
        browser.eval(chosen),
        "identified",
        "the form preselects the latest status"
    );
    wait::until_true("the open page shows the post", LIVE_UPDATE_TIMEOUT, || {
        viewer.text(".posts").contains("We know why") && viewer.text(".beside").contains("notice")
    });
    let forms = "document.querySelectorAll('main form, main a[href$=edit]').length";
    assert_eq!(viewer.eval(forms), 0);
    viewer.open(&up.url("/new/status-page"));
    assert_eq!(viewer.text("h1"), "Permission denied");

    expand_details(&browser);
    browser.press(".posts form button");
    wait::until_true("the post is deleted", WAIT_TIMEOUT, || {
        browser.text("main").contains("No posts yet")
    });
    expand_details(&browser);
    browser.press("form[action$='/remove'] input[name=sure]");
    browser.press("form[action$='/remove'] button");
    wait::until_true("the status page is deleted", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No status pages yet")
    });
}

#[test]
fn the_management_pages_and_the_navigation_fit_a_phone() {
    let up = Up::start(&Options::new().args(&["--demo"])).with_demo_site_only();
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/publish/pages"));
    assert_responsive_and_accessible(&browser, "the empty list");
    let title = "A title that is about as long as they may be. ".repeat(2);
    create_page(&up, &browser, title.trim());
    write(
        &browser,
        "text",
        "See https://example.com/a-rather-long-address/of-a-page/with-notes",
    );
    browser.press("#post button.main");
    wait::until_true("the post is published", WAIT_TIMEOUT, || {
        browser.text(".posts").contains("See https")
    });
    let job = words("heartbeat add import --every 1s --grace 1s");
    let ping = up.cli().ok(&job);
    assert_eq!(get(ping.trim()).unwrap().status, 200);
    wait::until_true("the navigation shows one problem", WAIT_TIMEOUT, || {
        browser.text("#wrong") == "1"
    });
    let page_path = browser.eval("location.pathname");
    let page_path = page_path.as_str().unwrap();
    // On the heartbeats page, the navigation badge has a different background.
    let edit = format!("{page_path}/edit");
    for path in [
        "/publish/pages",
        page_path,
        &edit,
        "/new/status-page",
        "/heartbeats",
    ] {
        browser.open(&up.url(path));
        expand_details(&browser);
        assert_responsive_and_accessible(&browser, path);
        browser.show_as(390, false);
        let last = "(link => (link.focus(), link.getBoundingClientRect().right <= innerWidth))\
                    (document.querySelector('.top nav a:last-child'))";
        assert_eq!(
            browser.eval(last),
            true,
            "the last navigation link on {path}"
        );
    }
    assert_eq!(browser.errors(), [""; 0]);
}
