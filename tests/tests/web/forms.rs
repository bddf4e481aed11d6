//! The tutorials in a real browser: testing and adding a monitor, a channel and a route, followed
//! by an outage.

use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::authority::Authority;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, programs, wait};

use crate::dashboard::{
    LIVE_UPDATE_TIMEOUT, WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for,
    wait_for_text,
};
use crate::heartbeats::fill;
use crate::status_pages_form::save_and_publish_names;

/// The inbox of the receiver.
const HOOK: &str = "hook";

#[track_caller]
pub(crate) fn wait_for_heading(browser: &Browser, expected: &str) {
    wait::until_true(expected, WAIT_TIMEOUT, || browser.text("h1") == expected);
}

#[track_caller]
pub(crate) fn choose_type(browser: &Browser, name: &str) {
    browser.press("#type summary");
    browser.press(&format!("#type a[href$={name}]"));
}

#[test]
fn the_browser_tutorial_leads_to_outage_and_recovery_notifications() {
    let mut databases = Databases::start();
    let application = Application::flask(&databases);
    let receiver = Receiver::start();
    let up = Up::start(&Options::new());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);

    assert!(browser.text(".empty").contains("First steps"));
    browser.press(".empty .button");
    wait_for_heading(&browser, "New monitor");
    fill(&browser, &[("name", "typed before")]);
    choose_type(&browser, "keyword");
    wait::until_true("the keyword field is visible", WAIT_TIMEOUT, || {
        browser.eval("document.getElementById('http-contains')?.checkVisibility()") == true
    });
    let name = browser.eval("document.getElementById('name').value");
    assert_eq!(name, "typed before");
    // As Flask prints it in debug mode. Production output has no whitespace.
    let keyword = "\"status\": \"ok\"";
    let url = application.url("/health");
    let typed = [
        ("name", "app"),
        ("http-url", &url),
        ("http-contains", keyword),
        ("every", "1s"),
    ];
    fill(&browser, &typed);
    browser.press("button[name=do]");
    wait::until_true("every region reports down", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('#tried li.down').length") == 3
    });
    browser.press("button[name=instead]");
    wait::until_true("every region reports up", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('#tried li.up').length") == 3
    });
    assert_eq!(
        browser.eval("document.getElementById('http-json').value"),
        "$.status == \"ok\""
    );
    browser.press("#form button.main");
    wait_for_heading(&browser, "app");

    browser.press("nav a[href$='/alerts/channels']");
    wait::until_true("the channel list is empty", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No channels")
    });
    browser.press(".empty .button");
    wait_for_heading(&browser, "New channel");
    choose_type(&browser, "webhook");
    wait::until_true("the URL field is shown", WAIT_TIMEOUT, || {
        browser.eval("document.getElementById('webhook-url') !== null") == true
    });
    let hook = receiver.url(HOOK);
    let typed = [
        ("name", "on-call"),
        ("webhook-url", &hook),
        ("webhook-secret", receiver::SECRET),
    ];
    fill(&browser, &typed);
    browser.press("#form button.main");
    wait_for_heading(&browser, "on-call");
    browser.press("form[action$='/test'] button");
    wait::until_true(
        "the test notification is listed as sent",
        WAIT_TIMEOUT,
        || browser.text(".deliveries").contains("Sent"),
    );
    assert_eq!(receiver.messages(HOOK).len(), 1);

    browser.open(&up.url("/alerts/channels"));
    browser.press(".kinds a[href$=routing]");
    wait::until_true("the route list is empty", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No routes")
    });
    browser.press(".empty .button");
    wait_for_heading(&browser, "New route");
    fill(&browser, &[("name", "everything")]);
    browser.press("input[name=to]");
    browser.press("#form button.main");
    wait::until_true("the route is listed", WAIT_TIMEOUT, || {
        browser.text(".routes").contains("on-call")
    });
    fill(&browser, &[("of", "app")]);
    browser.press(".asks button");
    wait::until_true("the page shows the matching route", WAIT_TIMEOUT, || {
        browser.text(".heard").contains("route everything")
    });

    browser.press("nav a[href$='/publish/pages']");
    wait::until_true("the status page list is empty", WAIT_TIMEOUT, || {
        browser.text(".empty").contains("No status pages")
    });
    browser.press(".empty .button");
    wait_for_heading(&browser, "New status page");
    fill(&browser, &[("title", "Our shop"), ("name", "shop")]);
    browser.press(".offered li button");
    save_and_publish_names(&browser);
    wait_for_heading(&browser, "Our shop");
    let reader = Browser::start();
    reader.open(&browser.text("#page-url"));
    wait_for_heading(&reader, "All systems operational");
    reader.eval("window.same = true");

    databases.redis.stop();
    let wait_for_event = |kind: &str| {
        receiver.wait_for(HOOK, kind, WAIT_TIMEOUT, |delivery| {
            delivery.kind() == kind && delivery.monitor() == "app"
        })
    };
    let opened = wait_for_event("incident.opened");
    assert!(opened.body.to_string().contains("503"), "{}", opened.body);
    let shows = |expected: &str| {
        wait::until_true(expected, LIVE_UPDATE_TIMEOUT, || {
            reader.text("h1") == expected
        });
    };
    shows("Major outage");
    databases.redis.start_again();
    wait_for_event("incident.resolved");
    shows("All systems operational");
    assert_eq!(
        reader.eval("window.same"),
        true,
        "the page was not reloaded"
    );
    assert_eq!(reader.errors(), [""; 0]);
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_url_and_an_email_address_are_enough_to_get_alerts() {
    let mut databases = Databases::start();
    let application = Application::litestar(&databases);
    let smtp = MailServer::start();
    let options = Options::new()
        .env("VIGILMON_SMTP_URL", &smtp.url())
        .env("VIGILMON_SMTP_FROM", "Vigilmon <vigilmon@example.com>");
    let up = Up::start(&options);
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);

    browser.press(".empty .button");
    wait_for_heading(&browser, "New monitor");
    let url = application.url("/health");
    fill(
        &browser,
        &[("name", "app"), ("http-url", &url), ("every", "1s")],
    );
    browser.press("#form button.main");
    wait_for_heading(&browser, "app");

    browser.open(&up.url("/new/channel/email"));
    fill(
        &browser,
        &[("name", "mail"), ("email-to", "ops@example.com")],
    );
    browser.press("#form button.main");
    wait_for_heading(&browser, "mail");
    browser.press("form[action$='/test'] button");
    wait::until_true(
        "the test notification is listed as sent",
        WAIT_TIMEOUT,
        || browser.text(".deliveries").contains("Sent"),
    );
    assert_eq!(smtp.messages().len(), 1);

    let arrives = |subject: &str| {
        wait::until_true(subject, WAIT_TIMEOUT, || {
            let mut subjects = smtp.subjects_to("ops@example.com").into_iter();
            subjects.any(|one| one.starts_with(subject))
        });
    };
    databases.postgres.stop();
    arrives("DOWN: ");
    databases.postgres.start_again();
    arrives("UP: ");
    browser.open(&up.url("/monitors/app"));
    let uptime = browser.text(".uptime dd");
    assert!(uptime.contains('%') && uptime != "100%", "{uptime}");
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn a_multistep_login_is_created_tested_and_edited_without_a_terminal() {
    let (authority, directory) = (Authority::new(), tempfile::tempdir().unwrap());
    authority.issue(directory.path(), |_| {});
    let port = ports::free().to_string();
    let mut django = ProcessBuilder::new(programs::python("python"))
        .args([programs::tests().join("apps/django/app.py")])
        .args([port.as_str(), directory.path().to_str().unwrap(), "canary"])
        .start(&directory.path().join("log"));
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    wait::until_true("Django listens", WAIT_TIMEOUT, || {
        django.must_run();
        django.log().contains("Uvicorn running")
    });
    let edit_steps = |from: &str, to: &str| {
        let field = "document.getElementById('multistep-steps')";
        browser.eval(&format!(
            "{field}.value = {field}.value.replaceAll('{from}', '{to}')"
        ));
    };
    let wait_for_outcomes = |parent: &str, expected: &str| {
        let pills = format!("[...document.querySelectorAll('{parent} .step-results .pill')]");
        wait_for(
            &browser,
            &format!("{pills}.map(it => it.textContent).join() == '{expected}'"),
        );
    };
    let is_in_view = |selector: &str| {
        let bounds = format!("document.querySelector('{selector}').getBoundingClientRect()");
        browser.eval(&format!(
            "{bounds}.top >= 0 && {bounds}.bottom <= innerHeight"
        )) == true
    };

    browser.show_as(1280, false);
    browser.open(&up.url("/new/monitor/http"));
    let first = browser.eval("document.querySelector('#form .field [name]').name");
    assert_eq!(first, "http.url");
    assert!(is_in_view("#form button.main") && is_in_view("[value=try]"));
    assert!(browser.text("#form").contains("Consecutive failures"));
    choose_type(&browser, "multistep");
    wait_for(&browser, "document.querySelector('.line-numbers') !== null");
    let url = format!("https://127.0.0.1:{port}");
    let typed = [
        ("multistep-url", url.as_str()),
        ("multistep-tls_ca", authority.pem()),
        ("name", "login"),
        // The interval also limits the timeout, and Django is slow on a busy machine.
        ("every", "10s"),
    ];
    fill(&browser, &typed);
    edit_steps("/login", "/admin/login/?next=/admin/");
    edit_steps("csrf_token", "csrfmiddlewaretoken");
    browser.press("[value=try]");
    wait_for_text(&browser, "#multistep-steps-wrong", "Line 9: step 2 (login)");

    fill(&browser, &[("multistep-secret", "password=canary")]);
    browser.press("[value=try]");
    wait_for_outcomes("#tried", "up,up");
    assert!(is_in_view("#tried h2") && is_in_view("#form button.main"));
    assert_responsive_and_accessible(&browser, "the tested form");
    browser.press("#form button.main");
    wait_for_outcomes("#steps", "up,up");

    browser.open(&up.url("/monitors/login/edit"));
    let secrets = browser.eval("document.getElementById('multistep-secret').value");
    assert_eq!(secrets, "password=…");
    edit_steps("Log out", "Goodbye");
    browser.press("[value=try]");
    wait_for_outcomes("#tried", "up,down");
    browser.press("#form button.main");
    wait_for_outcomes("#steps", "up,down");
}

#[test]
fn forms_propose_a_grace_period_and_a_time_zone_and_fit_a_phone() {
    let up = Up::start(&Options::coordinator());
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    let value = |id: &str| browser.eval(&format!("document.getElementById('{id}').value"));

    browser.open(&up.url("/heartbeats/new"));
    browser.press("#every");
    for (keys, grace) in [("10", "5s"), ("h", "1h")] {
        browser.type_keys(keys);
        assert_eq!(value("grace"), grace);
    }
    fill(&browser, &[("grace", "7m")]);
    browser.type_keys("30m");
    assert_eq!(value("grace"), "7m");

    browser.open(&up.url("/new/channel/email"));
    let zone = browser.eval("Intl.DateTimeFormat().resolvedOptions().timeZone");
    assert_eq!(value("tz"), zone);
    let link = browser.eval("document.querySelector('#no-smtp a').href");
    assert_eq!(link, up.url("/settings/server"));

    browser.show_as(390, false);
    browser.open(&up.url("/new/monitor/http"));
    let height = browser.eval("document.querySelector('#type').offsetHeight");
    assert!(height.as_u64().unwrap() < 100, "{height}");
    assert_eq!(browser.errors(), [""; 0]);
}

#[test]
fn pasting_replaces_a_stored_secret_in_chromium() {
    pasting_replaces_a_stored_secret(&Browser::start());
}

#[test]
fn pasting_replaces_a_stored_secret_in_webkit() {
    pasting_replaces_a_stored_secret(&Browser::start_webkit());
}

fn pasting_replaces_a_stored_secret(browser: &Browser) {
    const OLD: &str = "0123456789abcdef0123456789abcdef";
    const NEW: &str = "fedcba9876543210fedcba9876543210";
    const BASE64: &str = "bmv3a2v5mq==";
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let (url, header) = ("http://127.0.0.1:1/", format!("X-Api-Key: {OLD}"));
    cli.ok(&["monitor", "add", "api", "--http", url, "--header", &header]);
    // With an open incident, a new key would be saved with a warning page.
    cli.ok(&["monitor", "pause", "api"]);
    cli.ok(&["channel", "add", "duty", "--pagerduty", OLD, "--url", url]);
    let exported = || cli.ok(&["export", "--show-secrets"]);
    let save = || {
        browser.press("#form button.main");
        wait::until_true("the form is saved", WAIT_TIMEOUT, || {
            browser.eval("location.pathname.endsWith('/edit')") == false
        });
    };
    sign_in(&up, browser, &[]);
    let copy = |text: &str| {
        browser.open(&up.url("/new/monitor/http"));
        browser.press("#name");
        browser.type_keys(text);
        browser.type_shortcut('a');
        browser.type_shortcut('x');
    };
    copy(NEW);

    for (form, field) in [
        ("/alerts/channels/duty/edit", "input[name^=pagerduty]"),
        ("/monitors/api/edit", "#http-header"),
    ] {
        let before = exported();
        browser.open(&up.url(form));
        save();
        assert_eq!(exported(), before);
        browser.open(&up.url(form));
        browser.press(field);
        browser.type_shortcut('v');
        save();
        assert_eq!(exported(), before.replacen(OLD, NEW, 1));
    }

    // Pasting a further header keeps the secret.
    browser.open(&up.url("/monitors/api/edit"));
    browser.press("#http-header");
    browser.type_keys("\u{e007}X-Z: 1");
    browser.eval("document.getElementById('http-header').setSelectionRange(12, 99)");
    browser.type_shortcut('x');
    browser.type_shortcut('v');
    let headers = browser.eval("document.getElementById('http-header').value");
    assert_eq!(headers, "x-api-key: …\nX-Z: 1");
    save();
    assert!(exported().contains("x-z") && exported().matches(NEW).count() == 2);

    // The padding of a key is not the separator of a parameter.
    copy(BASE64);
    browser.open(&up.url("/monitors/api/edit"));
    browser.press("#http-header");
    browser.eval("(it => it.selectionStart = it.selectionEnd = it.value.indexOf('…') + 1)(document.activeElement)");
    browser.type_shortcut('v');
    save();
    assert!(exported().contains(BASE64) && exported().matches(NEW).count() == 1);
}

#[test]
fn long_lists_of_channels_show_the_selected_ones() {
    let up = Up::start(&Options::coordinator());
    let (cli, browser) = (up.cli(), Browser::start());
    let long = format!("z{}", "-long".repeat(11));
    for name in ('a'..='k').map(String::from).chain([long.clone()]) {
        cli.ok(&["channel", "add", &name, "--webhook", "http://127.0.0.1:1/"]);
    }
    cli.ok(&["route", "add", "all", "--to", &long, "--then", "15m=k"]);
    sign_in(&up, &browser, &[]);
    browser.open(&up.url("/alerts/routing/all/edit"));
    let selected = || {
        browser
            .eval("[...document.querySelectorAll('.picker .tag')].map(it => it.textContent).join()")
    };
    assert_eq!(selected(), format!("{long},k"));
    browser.press(".step-row summary");
    browser.press(".step-row .check");
    browser.type_keys("\u{e004} ");
    assert_eq!(selected(), format!("{long},a,b,k"));
    assert_responsive_and_accessible(&browser, "a route with many channels");

    fill(&browser, &[("remind", "soon")]);
    browser.press("#form button.main");
    wait_for(&browser, "document.querySelector('#remind-wrong') !== null");
    wait::until_true("the selection is kept", WAIT_TIMEOUT, || {
        selected() == format!("{long},a,b,k")
    });
    fill(&browser, &[("remind", "")]);
    browser.press("#form button.main");
    wait_for_text(&browser, ".tells", "a, b, k");
}
