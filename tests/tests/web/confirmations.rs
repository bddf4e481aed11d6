//! Every confirmation, operated with the mouse. A scripted click would move no focus.

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::dashboard::{
    WAIT_TIMEOUT, assert_responsive_and_accessible, sign_in, wait_for, wait_for_text,
};

/// Safari does not focus a clicked control. The focus moves to the nearest focusable ancestor instead.
const SAFARI_FOCUS: &str = "addEventListener('mousedown', (event) => {
    if (!event.target.closest('main :is(button, [type=checkbox])')) return;
    event.preventDefault();
    document.getElementById('main').focus({ preventScroll: true });
})";
const TAB: &str = "\u{e004}";

fn is_open(browser: &Browser, details: &str) -> bool {
    browser.eval(&format!(r#"document.querySelector("{details}").open"#)) == true
}

/// Opens the confirmation whose form has this action, clicks each of its parts, and submits it.
#[track_caller]
pub(crate) fn confirm(browser: &Browser, action: &str) {
    let details = format!("details:has(> form[action$='{action}'])");
    let has = |part: &str| {
        browser.eval(&format!(r#"!!document.querySelector("{details} {part}")"#)) == true
    };
    wait::until_true(action, WAIT_TIMEOUT, || has("summary"));
    browser.press(&format!("{details} summary"));
    if has("p") {
        browser.press_first_word(&format!("{details} p"));
        assert!(is_open(browser, &details), "{action}: the text closed it");
    }
    if has("[type=checkbox]") {
        for (part, is_checked) in [
            ("label.check", true),
            (".check input", false),
            ("label.check", true),
        ] {
            browser.press(&format!("{details} {part}"));
            assert!(is_open(browser, &details), "{action}: {part} closed it");
            assert_eq!(has(":checked[type=checkbox]"), is_checked, "{action}");
        }
    }
    browser.eval("window.isUnsubmitted = true");
    browser.press(&format!("{details} button"));
    wait_for(
        browser,
        "!window.isUnsubmitted && document.readyState == 'complete'",
    );
}

fn operate_the_headers(browser: &Browser) {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let cli = up.cli();
    ok(&cli, &format!("monitor add shop --http {}", site.url()));
    let ping = ok(&cli, "heartbeat add job --every 25h");
    for page in ["acme", "other"] {
        let line = format!("status-page add {page} --title {page} --monitors job");
        ok(&cli, &line);
    }
    get(&format!("{}/fail", ping.trim())).unwrap();
    sign_in(&up, browser, &[]);

    browser.open(&up.url("/monitors/shop"));
    browser.press("#delete summary");
    browser.type_keys(&TAB.repeat(3));
    assert!(is_open(browser, "#delete"));
    browser.type_keys(TAB);
    assert!(!is_open(browser, "#delete"), "it covers the focus");
    browser.press("#delete summary");
    browser.drag("#delete label", 0, -400);
    browser.release();
    assert!(is_open(browser, "#delete"), "selecting its text closed it");
    browser.press("h1");
    assert!(!is_open(browser, "#delete"), "a click elsewhere closes it");
    confirm(browser, "/remove");
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 0);

    let id = wait::until("an incident is open", WAIT_TIMEOUT, || {
        let incidents = cli.rows(&["incident", "list", "--monitor", "job"]);
        Some(incidents.first()?["id"].as_str()?.to_owned())
    });
    let incident = up.url(&format!("/incidents/{id}"));
    browser.open(&incident);
    browser.press("#post-update summary");
    browser.press("#post-update a");
    wait_for_text(browser, "#new-post", "New post");
    browser.open(&incident);
    confirm(browser, "/resolve");
    wait_for_text(browser, "#incident-header .pill", "Resolved");
    confirm(browser, "/exclude");
    wait_for_text(browser, "#incident-details", "counts as maintenance");

    browser.open(&up.url("/heartbeats/job"));
    confirm(browser, "/rotate");
    assert_eq!(get(ping.trim()).unwrap().status, 200);
    browser.open(&up.url("/heartbeats/job"));
    confirm(browser, "/rotate");
    assert_eq!(get(ping.trim()).unwrap().status, 404);
    browser.open(&up.url("/heartbeats/job"));
    confirm(browser, "/remove");
    assert_eq!(cli.rows(&["heartbeat", "list"]).len(), 0);
}

#[test]
fn a_click_inside_a_floating_confirmation_does_not_close_it() {
    operate_the_headers(&Browser::start());
}

#[test]
fn floating_confirmations_work_if_clicked_controls_get_no_focus() {
    let browser = Browser::start();
    browser.prepare_pages(SAFARI_FOCUS);
    operate_the_headers(&browser);
}

#[test]
fn the_controls_for_alerts_projects_and_sharing_are_accessible() {
    let (up, hook) = (Up::start(&Options::coordinator()), Target::start());
    let cli = up.cli();
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    ok(&cli, "project add acme");
    ok(&cli, "region add edge");
    let ping = ok(&cli, "heartbeat add job --every 1h");
    get(&format!("{}/fail", ping.trim())).unwrap();
    wait::until_true("the alert is sent", WAIT_TIMEOUT, || {
        let rows = cli.rows(&["channel", "deliveries", "pager"]);
        rows.iter().any(|it| it["result"] == "sent")
    });
    let browser = Browser::start();
    sign_in(&up, &browser, &[]);
    for (path, control) in [
        ("/alerts/channels/pager", ".deliveries summary"),
        ("/alerts/incoming", "#replace-url summary"),
        ("/agents", "#private-edge summary"),
        ("/settings/all-projects", "#create-project input"),
        // Last, because the browser confirms leaving a changed form.
        ("/new/agent", "[name=sharing]"),
    ] {
        browser.open(&up.url(path));
        if path == "/alerts/channels/pager" {
            let before = hook.hits().len();
            confirm(&browser, "/resend");
            assert_eq!(hook.hits().len(), before + 1);
        }
        browser.press(control);
        assert_responsive_and_accessible(&browser, path);
    }
}

#[test]
fn every_inline_confirmation_can_be_operated_with_the_mouse() {
    let (mail, site) = (MailServer::start(), Target::start());
    let up = Up::start(&Options::new().args(&["--regions", "eu"]).smtp(&mail));
    let (cli, url) = (up.cli(), site.url());
    for line in [
        &format!("monitor add shop --http {url}"),
        &format!("channel add hook --webhook {url}"),
        "route add all --to hook",
        "objective add api --label team=web --target 99",
        "silence add --at 2099-01-01T00:00:00Z --for 1h",
        "status-page add acme --title Acme --monitors shop --subscriptions on",
        "status-page post acme --status identified --text Slow",
        "member invite colleague@example.com --role viewer",
    ] {
        ok(&cli, line);
    }
    let revocation = |line: &str| format!("{}/revoke", json(&cli, line)["id"].as_str().unwrap());
    let api_token = revocation("token add --label pipeline --role viewer");
    let agent_token = revocation("agent token add --region us");
    let subscription = [("email", "reader@example.com")];
    Visitor::new(&up).post("/status/acme/subscribe", &subscription);
    let browser = Browser::start();
    browser.prepare_pages(SAFARI_FOCUS);
    sign_in(&up, &browser, &[]);

    for (path, action) in [
        ("/alerts/routing", "/remove"),
        ("/alerts/channels/hook", "/remove"),
        ("/alerts/silences", "/end"),
        ("/reports/objectives/api/edit", "/remove"),
        ("/publish/pages/acme/subscribers", "/subscribers/remove"),
        ("/publish/pages/acme", "/posts/1/remove"),
        ("/publish/pages/acme", "/remove"),
        ("/settings/members", "/members/remove"),
        ("/settings/tokens", &api_token),
        ("/alerts/incoming", "/alerts/incoming"),
        ("/agents", "/us/private"),
        ("/agents", "/us/share"),
        ("/agents", "/us/assign"),
        ("/agents", "/us/unassign"),
        ("/agents", &agent_token),
        ("/agents", "/us/remove"),
        ("/agents", "/revoke"),
    ] {
        let recorded = || cli.rows(&["audit"]).len();
        let before = recorded();
        browser.open(&up.url(path));
        confirm(&browser, action);
        assert!(recorded() > before, "{path}, {action}: nothing changed");
    }
    assert_eq!(browser.errors(), [""; 0]);
}
