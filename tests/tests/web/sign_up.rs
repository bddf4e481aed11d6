//! A new user of a shared installation follows the tutorials in the browser, from sign-up to an
//! invitation.

use std::net::Ipv4Addr;

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::PASSWORD;
use vigilmon_tests::{namespaces, wait};

use crate::dashboard::{WAIT_TIMEOUT, wait_for_text};
use crate::forms::wait_for_heading;
use crate::heartbeats::{add, fill, status_is};
use crate::status_pages_form::{ADD_ALL, save_and_publish_names};

/// An untrusted project can check only public addresses. This one is on the loopback interface of the
/// test's network namespace.
const TARGET: Ipv4Addr = Ipv4Addr::new(11, 0, 0, 1);
const OWNER: &str = "owner@example.com";
const COLLEAGUE: &str = "colleague@example.com";

struct SignUpFixture {
    up: Up,
    mail: MailServer,
    site: Target,
}

impl SignUpFixture {
    /// The URL of a page of the owner's project.
    fn url(&self, path: &str) -> String {
        self.up.url(&format!("/projects/shop{path}"))
    }

    fn sign_up(&self, email: &str, project: &str) -> Browser {
        let browser = Browser::start();
        browser.open(&self.up.url("/sign-in"));
        browser.press("a[href$='/account/sign-up']");
        wait_for_path(&browser, "/account/sign-up");
        fill(&browser, &[("email", email)]);
        browser.press("button.main");
        browser.open(&self.mail.link_to(email, 0));
        fill(&browser, &[("password", PASSWORD), ("project", project)]);
        browser.press("button.main");
        wait_for_path(&browser, &format!("/projects/{project}/"));
        wait_for_text(&browser, ".empty", "First steps");
        assert!(!browser.text("main").contains("vigilmon "), "needs no CLI");
        browser
    }

    fn submit_monitor(&self, browser: &Browser, name: &str) {
        browser.open(&self.url("/new/monitor/http"));
        fill(browser, &[("name", name), ("http-url", &self.site.url())]);
        browser.press("#form button.main");
    }

    /// Waits for an email to the owner, and returns its text.
    fn alert(&self, status: &str, name: &str) -> String {
        wait::until(
            &format!("{status} for {name} arrives"),
            WAIT_TIMEOUT,
            || {
                let mut all = self.mail.messages().into_iter();
                let mail =
                    all.find(|it| it.subject.starts_with(status) && it.subject.contains(name))?;
                assert_eq!(mail.to, [OWNER]);
                mail.text
            },
        )
    }
}

#[test]
fn a_new_user_signs_up_is_alerted_reaches_the_limit_and_invites_a_colleague() {
    if !namespaces::enter_network_with(TARGET) {
        return;
    }
    let mail = MailServer::start();
    let up = Up::start(&Options::new().smtp(&mail).args(&["--sign-up"]));
    let site = Target::start_at(TARGET);
    let fixture = SignUpFixture { up, mail, site };

    let owner = fixture.sign_up(OWNER, "shop");
    a_monitor_and_a_channel_are_added(&fixture, &owner);
    a_heartbeat_fails_and_recovers(&fixture, &owner);
    let incident = an_outage_is_reported_and_acknowledged(&fixture, &owner);
    a_status_page_is_published(&fixture, &owner);
    let colleague = fixture.sign_up(COLLEAGUE, "blog");
    for url in [
        fixture.url("/"),
        fixture.url("/monitors/app"),
        incident.clone(),
    ] {
        colleague.open(&url);
        assert_eq!(colleague.text("h1"), "Permission denied");
    }
    the_colleague_is_invited_and_joins(&fixture, &owner, &colleague);
    colleague.open(&incident);
    wait_for_text(&colleague, "h1", "app-report");
    a_token_stays_visible_during_live_updates(&fixture, &owner);
    assert_eq!(owner.errors(), [""; 0]);
    the_sixth_monitor_is_rejected(&fixture, &owner);
}

fn a_monitor_and_a_channel_are_added(fixture: &SignUpFixture, browser: &Browser) {
    browser.press(".empty .button");
    wait_for_heading(browser, "New monitor");
    let default_interval = browser.eval("document.getElementById('every').placeholder");
    assert_eq!(default_interval, "1m");
    fill(
        browser,
        &[("name", "app"), ("http-url", &fixture.site.url())],
    );
    browser.press("button[name=do]");
    wait::until_true("every shared region responds", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('#tried li.up').length") == 3
    });
    browser.press("#form button.main");
    wait_for_heading(browser, "app");
    wait::until_true("the monitor is up", WAIT_TIMEOUT, || {
        status_is(browser, "up")
    });

    browser.open(&fixture.url("/new/channel/email"));
    fill(browser, &[("name", "me"), ("email-to", OWNER)]);
    browser.press("#form button.main");
    wait_for_heading(browser, "me");
    browser.press("form[action$='/test'] button");
    wait_for_text(browser, ".deliveries", "Sent");
}

fn a_heartbeat_fails_and_recovers(fixture: &SignUpFixture, browser: &Browser) {
    browser.open(&fixture.url("/heartbeats/new"));
    add(browser, "sync_inventory", "5m");
    wait_for_heading(browser, "sync_inventory");
    let ping_url = browser.text("#ping-url");
    assert!(
        ping_url.starts_with(&fixture.up.url("/ping/")),
        "{ping_url}"
    );
    for (suffix, subject, status) in [("/fail", "FAILED", "down"), ("", "UP", "up")] {
        assert_eq!(get(&format!("{ping_url}{suffix}")).unwrap().status, 200);
        fixture.alert(subject, "sync_inventory");
        wait::until_true("the open page updates", WAIT_TIMEOUT, || {
            status_is(browser, status)
        });
    }
}

/// Returns the link to the incident.
fn an_outage_is_reported_and_acknowledged(fixture: &SignUpFixture, browser: &Browser) -> String {
    // A new monitor is checked immediately, so the test does not wait for the minimum interval.
    fixture.site.behave(Behaviour::status(503));
    fixture.submit_monitor(browser, "app-report");
    let alert = fixture.alert("DOWN", "app-report");
    let link = |prefix: String| {
        let mut words = alert.split_whitespace();
        let link = words.find(|word| word.starts_with(&prefix));
        link.unwrap_or_else(|| panic!("no link to {prefix}: {alert}"))
    };
    let incident = link(fixture.url("/incidents/"));
    browser.open(link(fixture.up.url("/ack/")));
    browser.press("button");
    wait_for_heading(browser, "Acknowledged: app-report");
    browser.press(".ways a");
    wait_for_text(browser, ".ledger", OWNER);
    assert_eq!(browser.eval("location.href"), incident);
    incident.to_owned()
}

fn a_status_page_is_published(fixture: &SignUpFixture, browser: &Browser) {
    browser.open(&fixture.url("/new/status-page"));
    fill(browser, &[("title", "Shop status"), ("name", "shop")]);
    browser.press(ADD_ALL);
    save_and_publish_names(browser);
    wait_for_heading(browser, "Shop status");
    let url = browser.text("#page-url");
    assert_eq!(url, fixture.up.url("/status/shop"));
    let page = get(&url).unwrap().body;
    assert!(page.contains("sync_inventory"), "{page}");
}

fn the_colleague_is_invited_and_joins(
    fixture: &SignUpFixture,
    owner: &Browser,
    colleague: &Browser,
) {
    owner.press("nav a[href*='/settings/']");
    wait_for_heading(owner, "Members");
    fill(owner, &[("email", COLLEAGUE), ("role", "editor")]);
    owner.press("#invite button");
    wait_for_text(owner, ".records", "Invited");
    assert!(!owner.text("main").contains("/account/join/"));
    assert_eq!(owner.accessibility_findings(), [""; 0]);
    colleague.open(&fixture.url("/"));
    assert_eq!(colleague.text("h1"), "Permission denied");

    colleague.open(&fixture.mail.link_to(COLLEAGUE, 1));
    colleague.press("button.main");
    wait_for_path(colleague, "/projects/shop/");
    wait_for_text(colleague, ".monitors", "app-report");
    colleague.press(".switcher summary");
    assert_eq!(colleague.accessibility_findings(), [""; 0]);
    colleague.press(".switcher a[href$='/projects/blog/']");
    wait_for_text(colleague, ".empty", "First steps");
}

fn a_token_stays_visible_during_live_updates(fixture: &SignUpFixture, browser: &Browser) {
    browser.open(&fixture.url("/settings/tokens"));
    fill(browser, &[("label", "deploy")]);
    browser.press("#create button");
    wait_for_text(browser, "#made-secret", "vtk_");
    assert_eq!(browser.accessibility_findings(), [""; 0]);
    let cli = fixture.up.cli();
    cli.ok(&words(
        "--project shop token add --role viewer --label second",
    ));
    cli.ok(&["--project", "shop", "monitor", "pause", "app"]);
    wait_for_text(browser, ".records", "second");
    assert!(browser.text("#made-secret").starts_with("vtk_"));
}

fn the_sixth_monitor_is_rejected(fixture: &SignUpFixture, browser: &Browser) {
    for name in ["fourth", "fifth"] {
        fixture.submit_monitor(browser, name);
        wait_for_heading(browser, name);
    }
    fixture.submit_monitor(browser, "sixth");
    wait_for_text(browser, ".problem", "limit of 5 monitors");
    browser.open(&fixture.url("/settings/plan"));
    wait_for_text(browser, ".usage li", "5 of 5");
    assert_eq!(browser.accessibility_findings(), [""; 0]);
}

#[track_caller]
fn wait_for_path(browser: &Browser, path: &str) {
    wait::until_true(path, WAIT_TIMEOUT, || {
        browser.eval("location.pathname") == path
    });
}
