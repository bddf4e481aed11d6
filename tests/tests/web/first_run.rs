//! A new user goes from the image's default command to an email alert, using only a browser.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::path::Path;

use tempfile::TempDir;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::PASSWORD;
use vigilmon_tests::{namespaces, programs, wait};

use crate::dashboard::{WAIT_TIMEOUT, assert_responsive_and_accessible, wait_for_text};
use crate::forms::wait_for_heading;
use crate::heartbeats::fill;

const LAN_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 20);
const URL: &str = "http://nas.lan:8440";
const OPERATOR: &str = "me@example.org";
const SMTP_PASSWORD: &str = "p@ss/w%rd #1";
const STEPS_MAX: usize = 25;

/// A browser that counts each click and each field.
struct User {
    browser: Browser,
    steps: Cell<usize>,
}

impl User {
    /// Waits for an element, which may be on the page that is still loading.
    fn find(&self, selector: &str) {
        self.steps.set(self.steps.get() + 1);
        let query = format!("document.querySelector({selector:?}) !== null");
        wait::until_true(selector, WAIT_TIMEOUT, || self.browser.eval(&query) == true);
    }

    fn press(&self, selector: &str) {
        self.find(selector);
        self.browser.press(selector);
    }

    fn enter(&self, id: &str, text: &str) {
        self.find(&format!("#{id}"));
        fill(&self.browser, &[(id, text)]);
    }
}

/// Runs the image's entrypoint with the command and the listen addresses of the Dockerfile.
fn start_image(directory: &Path) -> Process {
    let docker = programs::tests().join("../deploy/docker");
    let dockerfile = std::fs::read_to_string(docker.join("Dockerfile")).unwrap();
    let (_, command) = dockerfile.rsplit_once("\nCMD ").unwrap();
    let command: Vec<String> = serde_json::from_str(command).unwrap();
    let binaries = programs::vigilmon("vigilmon").with_file_name("");
    let mut builder = ProcessBuilder::new(docker.join("entrypoint"))
        .args(command)
        .env("PATH", format!("{}:/usr/bin:/bin", binaries.display()))
        .env("VIGILMON_DATA", directory.join("data"));
    for name in ["VIGILMON_HTTP", "VIGILMON_GRPC"] {
        let (_, rest) = dockerfile.split_once(&format!("{name}=")).unwrap();
        builder = builder.env(name, rest.split_whitespace().next().unwrap());
    }
    builder.start(&directory.join("log"))
}

#[test]
fn a_home_server_is_set_up_and_sends_its_first_alert_without_a_shell() {
    if !namespaces::enter_network_with(LAN_ADDRESS) {
        return;
    }
    let directory = TempDir::with_prefix("vigilmon-first-run-").unwrap();
    let mail = MailServer::start_with(Protection::None, Some((OPERATOR, SMTP_PASSWORD)));
    let site = Target::start_at(LAN_ADDRESS);
    site.behave(Behaviour::status(503));
    let mut server = start_image(directory.path());
    let code = wait::until("the setup code is logged", WAIT_TIMEOUT, || {
        server.must_run();
        let log = server.log();
        let (_, rest) = log.split_once("Setup code")?;
        Some(rest.split_once('\n')?.0.trim().to_owned())
    });
    let user = User {
        browser: Browser::start(),
        steps: Cell::new(0),
    };
    let browser = &user.browser;

    browser.open(URL);
    assert_responsive_and_accessible(browser, "setup");
    user.enter("setup_code", &code);
    user.enter("email", OPERATOR);
    user.enter("password", PASSWORD);
    user.press("#private_networks");
    user.press("button.main");

    user.press("nav a[href='/settings/server']");
    user.enter("smtp_host", &mail.address());
    user.enter("smtp_encryption", "none");
    user.enter("smtp_user", OPERATOR);
    user.enter("smtp_password", SMTP_PASSWORD);
    user.enter("smtp_from", "vigilmon@example.org");
    user.press("button[name=test]");
    wait_for_text(browser, "#server", "accepted a test email");
    assert_eq!(mail.subjects_to(OPERATOR), ["Test email from Vigilmon"]);
    assert_responsive_and_accessible(browser, "/settings/server");

    user.press("nav a[href^='/alerts']");
    user.press("main a[href^='/new/channel/']");
    user.enter("email-to", OPERATOR);
    user.enter("name", "me");
    user.press("#form button.main");
    wait_for_heading(browser, "me");

    user.press("nav a[href='/']");
    user.press("main a[href^='/new/monitor/']");
    user.enter("http-url", &site.url());
    user.press("#form button.main");

    let alert = wait::until("the alert arrives", WAIT_TIMEOUT, || {
        let mut all = mail.messages().into_iter();
        all.find(|it| it.subject.starts_with("DOWN:"))
    });
    assert_eq!(alert.login.as_deref(), Some(OPERATOR));
    let text = alert.text.unwrap();
    assert!(text.contains(&format!("{URL}/incidents/")), "{text}");
    assert!(user.steps.get() <= STEPS_MAX, "{} steps", user.steps.get());
    assert!(!server.log().contains(SMTP_PASSWORD));

    browser.open("http://other.lan:8440/");
    assert_eq!(browser.text("h1"), "Unknown hostname");
    assert_responsive_and_accessible(browser, "unknown hostname");
}
