//! Email through SMTP servers that require TLS and authentication, or reject some recipients.

use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::mail::{Mail, MailServer, Protection};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::scene::SOON;

const USER: &str = "vigilmon@example.com";
/// Has characters that a URL must escape.
const PASSWORD: &str = "p@ss/w:rd canary5f1c";

/// A running Vigilmon with a mail channel.
struct Office {
    up: Up,
    cli: Cli,
}

impl Office {
    /// With this relay, whose certificate is trusted as an operator would have it trusted.
    fn start(relay: &MailServer, url: &str) -> Self {
        let options = Options::new()
            .env("VIGILMON_SMTP_URL", url)
            .env("VIGILMON_SMTP_FROM", "Vigilmon <vigilmon@example.com>");
        let options = match relay.authority() {
            Some(file) => options.env("VIGILMON_SMTP_CA_FILE", file.to_str().unwrap()),
            None => options,
        };
        Self::with(&options)
    }

    fn with(options: &Options) -> Self {
        let up = Up::start(options);
        let cli = up.cli();
        cli.ok(&["channel", "add", "mail", "--email", "ops@example.com"]);
        Self { up, cli }
    }

    /// Sends a test that must arrive.
    #[track_caller]
    fn sends(&self, relay: &MailServer) -> Mail {
        self.cli.ok(&["channel", "test", "mail"]);
        relay.messages().pop().expect("the relay took it")
    }

    /// Sends a test that must not; what is said of it everywhere.
    #[track_caller]
    fn fails(&mut self, relay: &MailServer) -> String {
        let done = self.cli.run(&["channel", "test", "mail"]);
        assert_eq!(done.code, 1, "{done:#?}");
        assert!(relay.messages().is_empty());
        let tried = self.cli.rows(&["channel", "deliveries", "mail"]);
        let detail = tried[0]["detail"].as_str().unwrap().to_owned();
        assert!(done.err.contains(&detail), "{done:#?}");
        let log = self.up.process().log();
        for place in [&done.err, &detail, &log] {
            assert!(
                !place.contains("canary5f1c"),
                "the password is shown: {place}"
            );
        }
        detail
    }
}

#[test]
fn email_is_sent_with_authentication_over_starttls_and_implicit_tls() {
    for protection in [Protection::StartTls, Protection::Wrapped] {
        let relay = MailServer::start_with(protection, Some((USER, PASSWORD)));
        let office = Office::start(&relay, &relay.url_for(Some((USER, PASSWORD))));
        let mail = office.sends(&relay);
        assert!(mail.encrypted, "{mail:?}");
        assert_eq!(mail.login.as_deref(), Some(USER), "{mail:?}");
        assert_eq!(mail.to, ["ops@example.com"]);
    }
}

#[test]
fn a_wrong_password_is_reported_but_not_shown() {
    let relay = MailServer::start_with(Protection::StartTls, Some((USER, "another one")));
    let mut office = Office::start(&relay, &relay.url_for(Some((USER, PASSWORD))));
    let said = office.fails(&relay);
    assert!(
        said.contains("535") && said.contains("username and password"),
        "{said}"
    );
}

#[test]
fn missing_smtp_credentials_are_reported_with_the_fix() {
    let relay = MailServer::start_with(Protection::StartTls, Some((USER, PASSWORD)));
    let mut office = Office::start(&relay, &relay.url_for(None));
    let said = office.fails(&relay);
    assert!(
        said.contains("530") && said.contains("username and password"),
        "{said}"
    );
}

#[test]
fn an_smtp_server_with_an_untrusted_ca_receives_nothing() {
    for protection in [Protection::StartTls, Protection::Wrapped] {
        let relay = MailServer::start_with(protection, None);
        let url = relay.url_for(None);
        let options = Options::new()
            .env("VIGILMON_SMTP_URL", &url)
            .env("VIGILMON_SMTP_FROM", "vigilmon@example.com");
        let said = Office::with(&options).fails(&relay);
        assert!(
            said.contains("certificate is not trusted") && said.contains("--smtp-ca-file"),
            "{said}"
        );
    }
}

#[test]
fn plaintext_smtp_is_used_only_if_allowed() {
    let relay = MailServer::start();
    let required = relay.url().replace("tls=none", "tls=required");
    let mut office = Office::start(&relay, &required);
    let said = office.fails(&relay);
    assert!(said.contains("STARTTLS"), "{said}");

    let opportunistic = relay.url().replace("tls=none", "tls=opportunistic");
    let mail = Office::start(&relay, &opportunistic).sends(&relay);
    assert!(!mail.encrypted, "{mail:?}");

    let relay = MailServer::start_with(Protection::StartTls, None);
    let opportunistic = relay.url_for(None).replace("required", "opportunistic");
    let mail = Office::start(&relay, &opportunistic).sends(&relay);
    assert!(mail.encrypted, "where it is offered it is taken: {mail:?}");
}

/// By then a third and a fourth attempt were made.
const RETRIED_WITHIN: Duration = Duration::from_secs(90);
const OPS: &str = "ops@example.com";
const GONE: &str = "gone@example.com";
const FULL: &str = "full@example.com";
const REFUSALS: [(&str, &str); 2] = [
    (GONE, "550 5.1.1 User unknown"),
    (FULL, "452 4.2.2 Mailbox full"),
];

/// Who did not take a delivery, why, and whether for good.
fn refused(delivery: &Value) -> Vec<(&str, &str, bool)> {
    let refusals = delivery["refusals"].as_array().unwrap().iter();
    refusals
        .map(|one| {
            let receiver = one["receiver"].as_str().unwrap();
            let detail = one["detail"].as_str().unwrap();
            (receiver, detail, one["final"] == true)
        })
        .collect()
}

#[test]
fn only_deferred_recipients_are_retried_and_in_order() {
    let relay = MailServer::start_as(&["--strict"]);
    relay.refuse(&REFUSALS);
    let office = Office::start(&relay, &relay.url());
    let all = [OPS, GONE, FULL].join(",");
    office.cli.ok(&["channel", "add", "team", "--email", &all]);

    let done = office.cli.ok(&["channel", "test", "team"]);
    for (receiver, answer) in REFUSALS {
        assert!(done.contains(&format!("{receiver}: {answer}")), "{done}");
    }
    let tried = office.cli.rows(&["channel", "deliveries", "team"]);
    let expected = [(GONE, REFUSALS[0].1, true), (FULL, REFUSALS[1].1, true)];
    assert_eq!(refused(&tried[0]), expected, "a test is tried once");

    office.cli.ok(&["route", "add", "all", "--to", "team"]);
    let target = Target::start();
    let url = target.url();
    let add = ["monitor", "add", "site", "--http", &url, "--every", "1s"];
    office.cli.ok(&add);
    wait::until_a_command_says("the site is up", SOON, || {
        office.cli.json(&["monitor", "show", "site"])["status"] == "up"
    });
    target.behave(Behaviour::status(503));
    let heard = |who: &str| {
        let subjects = relay.subjects_to(who).into_iter();
        let begins = subjects.map(|subject| subject.split(':').next().unwrap().to_owned());
        begins.filter(|begin| begin != "TEST").collect::<Vec<_>>()
    };
    wait::until_true("ops hears that it is down", SOON, || heard(OPS) == ["DOWN"]);
    target.behave(Behaviour::status(200));
    wait::until_true("ops hears that it is up", SOON, || {
        heard(OPS) == ["DOWN", "UP"]
    });
    assert!(heard(FULL).is_empty());
    let waiting = office.cli.rows(&["channel", "deliveries", "team"]);
    let apart = waiting.iter().filter(|one| one["receiver"] == FULL);
    assert!(apart.count() >= 2, "{waiting:#?}");

    relay.refuse(&REFUSALS[..1]);
    wait::until_true(
        "the full mailbox gets both in order",
        RETRIED_WITHIN,
        || heard(FULL) == ["DOWN", "UP"],
    );
    wait::until_a_command_says("nothing waits any more", SOON, || {
        let left = office.cli.rows(&["channel", "deliveries", "team"]);
        left.iter().all(|one| one["next_attempt_at"].is_null())
    });
    assert_eq!(heard(OPS), ["DOWN", "UP"]);
    assert!(heard(GONE).is_empty());
}

#[test]
fn a_slow_smtp_server_receives_the_email_once() {
    let relay = MailServer::start_as(&["--slow", "35"]);
    let office = Office::start(&relay, &relay.url());
    let done = office.cli.run(&["channel", "test", "mail"]);
    assert!(done.err.contains("no response yet"), "{done:#?}");
    wait::until_a_command_says("the mail is sent", Duration::from_secs(60), || {
        let tried = office.cli.rows(&["channel", "deliveries", "mail"]);
        tried[0]["result"] == "sent"
    });
    assert_eq!(relay.messages().len(), 1);
}

#[test]
fn a_rejected_ehlo_name_is_reported_with_the_setting_to_fix() {
    let relay = MailServer::start_as(&["--strict"]);
    let options = Options::new()
        .env("VIGILMON_SMTP_URL", &relay.url())
        .env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
        .env("VIGILMON_SMTP_HELLO", "monitor");
    let said = Office::with(&options).fails(&relay);
    assert!(
        said.contains("504 ") && said.contains("--smtp-hello"),
        "{said}"
    );
    let options = options.env("VIGILMON_SMTP_HELLO", "monitor.example.com");
    let mail = Office::with(&options).sends(&relay);
    assert_eq!(mail.hello, "monitor.example.com");
}

#[test]
fn internationalized_addresses_work_if_the_server_supports_them() {
    let relay = MailServer::start();
    let office = Office::start(&relay, &relay.url());
    let to = "käthe@bücher.example,ops@bücher.example";
    office.cli.ok(&["channel", "add", "books", "--email", to]);
    office.cli.ok(&["channel", "test", "books"]);
    let messages = relay.messages();
    let to: Vec<&str> = messages
        .iter()
        .flat_map(|m| &m.to)
        .map(String::as_str)
        .collect();
    assert_eq!(
        to,
        ["ops@xn--bcher-kva.example", "käthe@xn--bcher-kva.example"]
    );

    let relay = MailServer::start_as(&["--ascii"]);
    let office = Office::start(&relay, &relay.url());
    let add = |to| office.cli.run(&["channel", "add", "books", "--email", to]);
    let refused = add("käthe@example.com");
    assert_ne!(refused.code, 0, "{refused:#?}");
    assert!(
        refused.err.contains("does not support SMTPUTF8"),
        "{refused:#?}"
    );
    assert_eq!(add("ops@bücher.example").code, 0);
}
