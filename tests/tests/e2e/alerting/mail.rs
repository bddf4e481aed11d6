//! Email through SMTP servers that require TLS and authentication, or reject some recipients.

use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, fails, ok};
use vigilmon_tests::mail::{Mail, MailServer, Protection};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const USER: &str = "vigilmon@example.com";
/// Has characters that a URL must escape.
const PASSWORD: &str = "p@ss/w:rd canary5f1c";

/// A running Vigilmon with an email channel.
struct MailFixture {
    up: Up,
    cli: Cli,
}

impl MailFixture {
    /// Starts with this SMTP server, and trusts its CA through `VIGILMON_SMTP_CA_FILE`.
    fn start(smtp: &MailServer, url: &str) -> Self {
        let options = Options::new()
            .env("VIGILMON_SMTP_URL", url)
            .env("VIGILMON_SMTP_FROM", "Vigilmon <vigilmon@example.com>");
        let options = match smtp.authority() {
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

    /// Sends a test email that must arrive.
    #[track_caller]
    fn assert_test_succeeds(&self, smtp: &MailServer) -> Mail {
        self.cli.ok(&["channel", "test", "mail"]);
        smtp.messages()
            .pop()
            .expect("the SMTP server accepted the email")
    }

    /// Sends a test email that must fail without leaking the password. Returns the error detail.
    #[track_caller]
    fn assert_test_fails(&mut self, smtp: &MailServer) -> String {
        let done = self.cli.run(&["channel", "test", "mail"]);
        assert_eq!(done.code, 1, "{done:#?}");
        assert!(smtp.messages().is_empty());
        let deliveries = self.cli.rows(&["channel", "deliveries", "mail"]);
        let detail = deliveries[0]["detail"].as_str().unwrap().to_owned();
        assert!(done.err.contains(&detail), "{done:#?}");
        let log = self.up.process().log();
        for output in [&done.err, &detail, &log] {
            assert!(
                !output.contains("canary5f1c"),
                "the password is shown: {output}"
            );
        }
        detail
    }
}

#[test]
fn email_is_sent_with_authentication_over_starttls_and_implicit_tls() {
    for protection in [Protection::StartTls, Protection::Wrapped] {
        let smtp = MailServer::start_with(protection, Some((USER, PASSWORD)));
        let fixture = MailFixture::start(&smtp, &smtp.url_for(Some((USER, PASSWORD))));
        let mail = fixture.assert_test_succeeds(&smtp);
        assert!(mail.encrypted, "{mail:?}");
        assert_eq!(mail.login.as_deref(), Some(USER), "{mail:?}");
        assert_eq!(mail.to, ["ops@example.com"]);
    }
}

#[test]
fn a_wrong_password_is_reported_but_not_shown() {
    let smtp = MailServer::start_with(Protection::StartTls, Some((USER, "another one")));
    let mut fixture = MailFixture::start(&smtp, &smtp.url_for(Some((USER, PASSWORD))));
    let error = fixture.assert_test_fails(&smtp);
    assert!(
        error.contains("535") && error.contains("username and password"),
        "{error}"
    );
}

#[test]
fn missing_smtp_credentials_are_reported_with_the_fix() {
    let smtp = MailServer::start_with(Protection::StartTls, Some((USER, PASSWORD)));
    let mut fixture = MailFixture::start(&smtp, &smtp.url_for(None));
    let error = fixture.assert_test_fails(&smtp);
    assert!(
        error.contains("530") && error.contains("username and password"),
        "{error}"
    );
}

#[test]
fn an_smtp_server_with_an_untrusted_ca_receives_nothing() {
    for protection in [Protection::StartTls, Protection::Wrapped] {
        let smtp = MailServer::start_with(protection, None);
        let url = smtp.url_for(None);
        let options = Options::new()
            .env("VIGILMON_SMTP_URL", &url)
            .env("VIGILMON_SMTP_FROM", "vigilmon@example.com");
        let error = MailFixture::with(&options).assert_test_fails(&smtp);
        assert!(
            error.contains("certificate is not trusted") && error.contains("--smtp-ca-file"),
            "{error}"
        );
    }
}

#[test]
fn the_ca_file_and_the_ehlo_name_apply_to_a_stored_server() {
    let smtp = MailServer::start_with(Protection::StartTls, None);
    let (options, url) = (Options::coordinator(), smtp.url_for(None));
    let mut up = Up::start(&options);
    let cli = up.cli();
    let save = |from| cli.ok(&["settings", "set", "--smtp-url", &url, "--smtp-from", from]);
    save("old@example.com");
    let test = ["settings", "test-email", "ops@example.com"];
    let done = cli.run(&test);
    assert!(done.err.contains("--smtp-ca-file"), "{done:#?}");

    let ca_file = smtp.authority().unwrap();
    let options = options
        .args(&["--smtp-ca-file", ca_file.to_str().unwrap()])
        .args(&["--smtp-hello", "monitor.example.com"]);
    up.start_again(&options);
    cli.ok(&test);
    save("new@example.com");
    cli.ok(&["channel", "add", "mail", "--email", "ops@example.com"]);
    cli.ok(&["channel", "test", "mail"]);
    let names: Vec<_> = smtp.messages().into_iter().map(|it| it.hello).collect();
    assert_eq!(names, ["monitor.example.com"; 2]);
}

#[test]
fn disabled_smtp_passwords_are_distinguished_from_a_wrong_password() {
    const RELAY: &str = "use a relay connector or another SMTP service";
    const BASIC: &str = "550 5.7.30 Basic authentication is not supported for Client Submission.";
    let login = Some((USER, PASSWORD));
    let smtp = MailServer::start_with(Protection::StartTls, login);
    let microsoft = |text: &str| format!("535 5.7.139 Authentication unsuccessful, {text}");
    let tenant = "SmtpClientAuthentication is disabled for the Tenant.";
    let locked = "user is locked by your organization's security defaults policy.";
    let fixture = MailFixture::start(&smtp, &smtp.url_for(login));
    let test_email = |step: &str, reply: &str| {
        smtp.refuse(&[(step, reply)]);
        let done = fixture
            .cli
            .run(&["settings", "test-email", "a@example.org"]);
        let error = done.err.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(done.code != 0 && error.contains(reply), "{done:#?}");
        error
    };
    for (step, reply) in [
        ("AUTH", microsoft("basic authentication is disabled.")),
        ("AUTH", microsoft(tenant)),
        ("AUTH", microsoft(locked)),
        ("AUTH", BASIC.to_owned()),
        ("AUTH", "550 5.7.30 Not supported".to_owned()),
        (USER, BASIC.to_owned()),
    ] {
        let error = test_email(step, &reply);
        assert_eq!(error.matches(RELAY).count(), 1, "{error}");
        assert!(!error.contains("check the"), "{error}");
    }
    for reply in [
        "535 5.7.8 Authentication credentials invalid".to_owned(),
        microsoft("the user credentials were incorrect."),
    ] {
        let error = test_email("AUTH", &reply);
        assert!(error.contains("check the username and password"), "{error}");
        assert!(!error.contains(RELAY), "{error}");
    }
    // Gmail uses the same code for a message.
    let error = test_email("DATA", "550 5.7.30 DKIM authentication didn't pass");
    assert!(!error.contains(RELAY), "{error}");

    smtp.refuse(&[("AUTH", BASIC)]);
    let error = { fixture }.assert_test_fails(&smtp);
    assert!(error.ends_with(RELAY), "{error}");
}

#[test]
fn plaintext_smtp_is_used_only_if_allowed() {
    let smtp = MailServer::start();
    let required = smtp.url().replace("tls=none", "tls=required");
    let mut fixture = MailFixture::start(&smtp, &required);
    let error = fixture.assert_test_fails(&smtp);
    assert!(error.contains("STARTTLS"), "{error}");

    let opportunistic = smtp.url().replace("tls=none", "tls=opportunistic");
    let mail = MailFixture::start(&smtp, &opportunistic).assert_test_succeeds(&smtp);
    assert!(!mail.encrypted, "{mail:?}");

    let smtp = MailServer::start_with(Protection::StartTls, None);
    let opportunistic = smtp.url_for(None).replace("required", "opportunistic");
    let mail = MailFixture::start(&smtp, &opportunistic).assert_test_succeeds(&smtp);
    assert!(mail.encrypted, "STARTTLS is used when offered: {mail:?}");
}

/// Long enough for a third and a fourth attempt.
const RETRY_TIMEOUT: Duration = Duration::from_secs(90);
const OPS: &str = "ops@example.com";
const GONE: &str = "gone@example.com";
const FULL: &str = "full@example.com";
const REJECTIONS: [(&str, &str); 2] = [
    (GONE, "550 5.1.1 User unknown"),
    (FULL, "452 4.2.2 Mailbox full"),
];

/// Returns each rejected recipient, the reason, and whether the rejection is permanent.
fn rejected_recipients(delivery: &Value) -> Vec<(&str, &str, bool)> {
    let rejections = delivery["refusals"].as_array().unwrap().iter();
    rejections
        .map(|entry| {
            let recipient = entry["receiver"].as_str().unwrap();
            let detail = entry["detail"].as_str().unwrap();
            (recipient, detail, entry["final"] == true)
        })
        .collect()
}

#[test]
fn only_deferred_recipients_are_retried_and_in_order() {
    let smtp = MailServer::start_as(&["--strict"]);
    smtp.refuse(&REJECTIONS);
    let fixture = MailFixture::start(&smtp, &smtp.url());
    let all = [OPS, GONE, FULL].join(",");
    fixture.cli.ok(&["channel", "add", "team", "--email", &all]);

    let done = fixture.cli.ok(&["channel", "test", "team"]);
    for (recipient, reply) in REJECTIONS {
        assert!(done.contains(&format!("{recipient}: {reply}")), "{done}");
    }
    let deliveries = fixture.cli.rows(&["channel", "deliveries", "team"]);
    let expected = [(GONE, REJECTIONS[0].1, true), (FULL, REJECTIONS[1].1, true)];
    assert_eq!(
        rejected_recipients(&deliveries[0]),
        expected,
        "a test notification is not retried"
    );

    fixture.cli.ok(&["route", "add", "all", "--to", "team"]);
    let target = Target::start();
    let url = target.url();
    let add = ["monitor", "add", "site", "--http", &url, "--every", "1s"];
    fixture.cli.ok(&add);
    wait::until_true_slow("the site is up", WAIT_TIMEOUT, || {
        fixture.cli.json(&["monitor", "show", "site"])["status"] == "up"
    });
    target.behave(Behaviour::status(503));
    let received_by = |address: &str| {
        let subjects = smtp.subjects_to(address).into_iter();
        let prefixes = subjects.map(|subject| subject.split(':').next().unwrap().to_owned());
        prefixes
            .filter(|prefix| prefix != "TEST")
            .collect::<Vec<_>>()
    };
    wait::until_true("ops receives the alert", WAIT_TIMEOUT, || {
        received_by(OPS) == ["DOWN"]
    });
    target.behave(Behaviour::status(200));
    wait::until_true("ops receives the resolution", WAIT_TIMEOUT, || {
        received_by(OPS) == ["DOWN", "UP"]
    });
    assert!(received_by(FULL).is_empty());
    let waiting = fixture.cli.rows(&["channel", "deliveries", "team"]);
    let deferred = waiting.iter().filter(|entry| entry["receiver"] == FULL);
    assert!(deferred.count() >= 2, "{waiting:#?}");

    smtp.refuse(&REJECTIONS[..1]);
    wait::until_true(
        "the previously full mailbox receives both emails in order",
        RETRY_TIMEOUT,
        || received_by(FULL) == ["DOWN", "UP"],
    );
    wait::until_true_slow("no delivery is pending", WAIT_TIMEOUT, || {
        let remaining = fixture.cli.rows(&["channel", "deliveries", "team"]);
        remaining
            .iter()
            .all(|entry| entry["next_attempt_at"].is_null())
    });
    assert_eq!(received_by(OPS), ["DOWN", "UP"]);
    assert!(received_by(GONE).is_empty());
}

#[test]
fn a_slow_smtp_server_receives_the_email_once() {
    let smtp = MailServer::start_as(&["--slow", "35"]);
    let fixture = MailFixture::start(&smtp, &smtp.url());
    let done = fixture.cli.run(&["channel", "test", "mail"]);
    assert!(done.err.contains("no response yet"), "{done:#?}");
    wait::until_true_slow("the email is sent", Duration::from_secs(60), || {
        let deliveries = fixture.cli.rows(&["channel", "deliveries", "mail"]);
        deliveries[0]["result"] == "sent"
    });
    assert_eq!(smtp.messages().len(), 1);
}

#[test]
fn a_rejected_ehlo_name_is_reported_with_the_setting_to_fix() {
    let smtp = MailServer::start_as(&["--strict"]);
    let options = Options::new()
        .env("VIGILMON_SMTP_URL", &smtp.url())
        .env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
        .env("VIGILMON_SMTP_HELLO", "monitor");
    let error = MailFixture::with(&options).assert_test_fails(&smtp);
    assert!(
        error.contains("504 ") && error.contains("--smtp-hello"),
        "{error}"
    );
    let options = options.env("VIGILMON_SMTP_HELLO", "monitor.example.com");
    let mail = MailFixture::with(&options).assert_test_succeeds(&smtp);
    assert_eq!(mail.hello, "monitor.example.com");
}

#[test]
fn internationalized_addresses_work_if_the_server_supports_them() {
    let smtp = MailServer::start();
    let fixture = MailFixture::start(&smtp, &smtp.url());
    let to = "käthe@bücher.example,ops@bücher.example";
    fixture.cli.ok(&["channel", "add", "books", "--email", to]);
    fixture.cli.ok(&["channel", "test", "books"]);
    let messages = smtp.messages();
    let to: Vec<&str> = messages
        .iter()
        .flat_map(|m| &m.to)
        .map(String::as_str)
        .collect();
    assert_eq!(
        to,
        ["ops@xn--bcher-kva.example", "käthe@xn--bcher-kva.example"]
    );

    let smtp = MailServer::start_as(&["--ascii"]);
    let fixture = MailFixture::start(&smtp, &smtp.url());
    let add = |to| fixture.cli.run(&["channel", "add", "books", "--email", to]);
    let rejected = add("käthe@example.com");
    assert_ne!(rejected.code, 0, "{rejected:#?}");
    assert!(
        rejected.err.contains("does not support SMTPUTF8"),
        "{rejected:#?}"
    );
    assert_eq!(add("ops@bücher.example").code, 0);
}

/// The server rejects lines of more than 998 bytes, as RFC 5321 allows.
#[test]
fn an_alert_with_the_most_recipients_and_the_longest_url_is_delivered() {
    let smtp = MailServer::start();
    let fixture = MailFixture::start(&smtp, &smtp.url());
    let to = Vec::from_iter((1..=50).map(|n| format!("first.lastname{n:02}@example.org")));
    let cli = &fixture.cli;
    cli.ok(&["channel", "edit", "mail", "--email", &to.join(",")]);
    let target = Target::start();
    target.behave(Behaviour::status(503));
    let url = format!(
        "{:a<4096}",
        target.url().trim_end_matches('/').to_owned() + "/"
    );
    cli.ok(&["monitor", "add", "site", "--http", &url, "--every", "1s"]);
    let assert_delivered = |prefix: &str| {
        let mail = wait::until("the email arrives", WAIT_TIMEOUT, || {
            let mut all = smtp.messages().into_iter();
            all.find(|it| it.subject.starts_with(prefix))
        });
        assert_eq!(mail.to, to);
        assert_eq!(mail.headers["To"], to.join(", "));
        assert!(mail.subject.contains("a… (site)"), "{}", mail.subject);
    };
    assert_delivered("DOWN");
    target.behave(Behaviour::healthy());
    assert_delivered("UP");
}

/// Such a domain is not a valid hostname, but internal DNS zones and SMTP servers accept it.
#[test]
fn a_sender_and_a_recipient_can_have_an_underscore_in_their_domain() {
    let smtp = MailServer::start();
    let sender = "Wächter <vigilmon@my_app.internal>";
    let options = Options::coordinator().env("VIGILMON_SMTP_URL", &smtp.url());
    let up = Up::start(&options.env("VIGILMON_SMTP_FROM", sender));
    let cli = up.cli();
    let recipients = ["ops@mail_relay.example", "ops@example.com"];
    ok(
        &cli,
        &format!("channel add mail --email {}", recipients.join(",")),
    );
    ok(&cli, "channel test mail");
    let mail = smtp.messages().pop().unwrap();
    assert_eq!(mail.from, "vigilmon@my_app.internal");
    assert_eq!(mail.to, recipients);
    assert_eq!(mail.headers["From"], sender);
    assert_eq!(mail.headers["To"], recipients.join(", "));

    ok(&cli, "heartbeat add job --every 1h");
    ok(
        &cli,
        "status-page add acme --title Acme --monitors job --subscriptions on",
    );
    let (url, form) = (
        up.url("/status/acme/subscribe"),
        "application/x-www-form-urlencoded",
    );
    background::send(Method::POST, &url, form, b"email=reader@example.com").unwrap();
    let mail = wait::until("the confirmation", WAIT_TIMEOUT, || {
        smtp.messages().into_iter().nth(1)
    });
    assert_eq!(mail.headers["From"], "Acme <vigilmon@my_app.internal>");

    for address in [
        "ops@_relay.example",
        "ops@mail_relay.example\r\nBcc:x@example.com\r\nDATA",
    ] {
        let done = cli.run(&["channel", "add", "bad", "--email", address]);
        assert!(
            done.err.contains("is not a valid email address"),
            "{done:#?}"
        );
    }
    let untrusted = up
        .cli()
        .env("VIGILMON_TOKEN", &add_project(&cli, "acme", ""));
    let error = fails(
        &untrusted,
        "channel add mail --email ops@mail_relay.example",
        1,
    );
    assert!(error.contains("is not a member"), "{error}");
}
