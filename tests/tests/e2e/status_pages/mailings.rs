//! Emails to status page subscribers, through a real SMTP server.

mod markdown;

use std::time::{Duration, SystemTime};

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_common::time::Time;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, json, ok};
use vigilmon_tests::mail::{HOLD, Mail, MailServer};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

mod backdated;
mod components;
mod impacts;

/// Longer than the first retry delays.
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// A coordinator with the page `acme`, which shows two heartbeats.
struct Acme {
    up: Up,
    smtp: MailServer,
    options: Options,
    cli: Cli,
    ping_urls: [String; 2],
}

fn address(number: usize) -> String {
    format!("user{number}@example.com")
}

#[track_caller]
fn submit(url: &str, form: &str) {
    let kind = "application/x-www-form-urlencoded";
    let response = background::send(Method::POST, url, kind, form.as_bytes()).unwrap();
    assert!(response.status < 400, "{url}: {}", response.status);
}

fn unsubscribe(mail: &Mail) {
    let url = mail.headers["List-Unsubscribe"].trim_matches(['<', '>']);
    submit(url, &mail.headers["List-Unsubscribe-Post"]);
}

impl Acme {
    /// `project` has the flags of a project for the page, or is empty for `default`.
    fn start(subscribers: usize, project: &str) -> Self {
        let smtp = MailServer::start();
        let options = Options::coordinator().smtp(&smtp);
        let up = Up::start(&options);
        let cli = match project {
            "" => up.cli(),
            flags => {
                let token = add_project(&up.cli(), "acme", flags);
                up.cli().env("VIGILMON_TOKEN", &token)
            }
        };
        let ping_urls = ["private-a", "private-b"].map(|name| {
            let heartbeat = json(&cli, &format!("heartbeat add {name} --every 1h"));
            heartbeat["ping_url"].as_str().unwrap().to_owned()
        });
        ok(
            &cli,
            "status-page add acme --title Acme --monitors private-a=API,private-b=Shop \
             --subscriptions on --notify-after 0s",
        );
        let acme = Self {
            up,
            smtp,
            options,
            cli,
            ping_urls,
        };
        (1..=subscribers).for_each(|number| acme.subscribe(number));
        for number in 1..=subscribers {
            let text = acme.received(number, 0).text.unwrap();
            let link = text.lines().find(|line| line.starts_with("http"));
            submit(link.unwrap(), "");
        }
        acme
    }

    fn subscribe(&self, number: usize) {
        let url = self.up.url("/status/acme/subscribe");
        submit(&url, &format!("email={}", address(number)));
    }

    fn post(&self, text: &str) {
        let post = ["status-page", "post", "acme", "--status", "identified"];
        self.cli.ok(&[&post[..], &["--text", text]].concat());
    }

    fn inbox(&self, subscriber: usize) -> Vec<Mail> {
        let all = self.smtp.messages().into_iter();
        all.filter(|mail| mail.to == [address(subscriber)])
            .collect()
    }

    /// Waits for an email to a subscriber. The one with the index 0 is the confirmation.
    #[track_caller]
    fn received(&self, subscriber: usize, index: usize) -> Mail {
        wait::until("the email arrives", WAIT_TIMEOUT, || {
            self.inbox(subscriber).into_iter().nth(index)
        })
    }

    /// The first lines of the posts that a subscriber received.
    fn posts_to(&self, subscriber: usize) -> Vec<String> {
        let subjects = self.inbox(subscriber).into_iter().map(|mail| mail.subject);
        subjects
            .filter_map(|it| it.strip_prefix("[Acme] Identified: ").map(str::to_owned))
            .collect()
    }

    /// Waits until the page's email queue meets a condition, and returns it.
    #[track_caller]
    fn queue(&self, what: &str, condition: impl Fn(&Value) -> bool) -> Value {
        let mut queue = Value::Null;
        wait::until_true_slow(what, WAIT_TIMEOUT, || {
            queue = json(&self.cli, "status-page show acme")["mailings"].take();
            condition(&queue)
        });
        queue
    }

    #[track_caller]
    fn wait_for_error(&self, expected: &str) -> Value {
        self.queue(expected, |queue| {
            let error = queue["last_error"].as_str();
            error.is_some_and(|error| error.contains(expected))
        })
    }

    #[track_caller]
    fn wait_until_sent(&self) {
        self.queue("the queue is empty", |queue| queue["pending"] == json!([]));
    }
}

#[test]
fn each_event_is_sent_once_and_contains_only_public_text() {
    let mut acme = Acme::start(1, "");
    let ping_all = |suffix: &str| {
        for url in &acme.ping_urls {
            background::get(&format!("{url}{suffix}")).unwrap();
        }
    };
    acme.post("<b>Cause</b> found\n.\nBcc: eve@example.com");
    let post = acme.received(1, 1);
    let text = post.text.unwrap().replace('\r', "");
    assert!(text.contains("found\n.\nBcc: eve@example.com"), "{text}");
    assert!(!post.html.unwrap().contains("<b>") && !post.headers.contains_key("Bcc"));

    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let later = (Time::EPOCH + now + Duration::from_hours(48)).to_rfc3339();
    let day = &later[..10];
    let window = format!("--monitor private-b --at {day}T03:00 --for 1h --tz UTC --reason private");
    ok(
        &acme.cli,
        &format!("maintenance add private-silent {window}"),
    );
    let announced = format!("maintenance add private-window {window} --announce Upgrade");
    ok(&acme.cli, &announced);
    let text = acme.received(1, 2).text.unwrap();
    let period = format!("{day} 03:00 to {day} 04:00 UTC");
    for part in [period.as_str(), "Affected: Shop"] {
        assert!(text.contains(part), "{text}");
    }

    ping_all("/fail");
    acme.received(1, 3);
    acme.wait_until_sent();
    acme.up.start_again(&acme.options);
    ping_all("");
    acme.received(1, 4);
    ok(&acme.cli, "status-page edit acme --language de");
    ok(&acme.cli, "maintenance remove private-window");
    acme.received(1, 5);

    let inbox = acme.inbox(1);
    let subjects: Vec<&str> = inbox.iter().map(|mail| mail.subject.as_str()).collect();
    let expected = [
        "Confirm your subscription to Acme",
        "[Acme] Identified: <b>Cause</b> found",
        "[Acme] Planned maintenance: Upgrade",
        "[Acme] Several systems are down: API, Shop",
        "[Acme] Several outages have ended: API, Shop",
        "[Acme] Wartung abgesagt: Upgrade",
    ];
    assert_eq!(subjects, expected);
    for mail in &inbox {
        assert!(!format!("{mail:?}").contains("private"), "{mail:#?}");
        let link = mail.headers["List-Unsubscribe"].trim_matches(['<', '>']);
        let mut parts = [&mail.text, &mail.html].into_iter().flatten();
        assert!(parts.all(|part| part.contains(link)), "{mail:#?}");
        let one_click = &mail.headers["List-Unsubscribe-Post"];
        assert_eq!(one_click, "List-Unsubscribe=One-Click");
        assert_eq!(mail.headers["Auto-Submitted"], "auto-generated");
    }
}

#[test]
fn a_flapping_monitor_is_announced_only_when_a_relapse_lasts() {
    let (acme, target) = (Acme::start(1, ""), Target::start());
    let _agent = Agent::start(&acme.up, "local");
    let add = format!("monitor add api --http {} --every 1s", target.url());
    ok(&acme.cli, &add);
    ok(
        &acme.cli,
        "status-page edit acme --monitors api --notify-after 15s",
    );
    let respond_with = |status, vote: &str| {
        target.behave(Behaviour::status(status));
        wait::until_true_slow(vote, WAIT_TIMEOUT, || {
            let monitor = json(&acme.cli, "monitor show api");
            monitor["regions"][0]["vote"] == vote && (vote == "up" || monitor["status"] == "down")
        });
    };
    respond_with(200, "up");
    for _ in 0..3 {
        respond_with(503, "down");
        respond_with(200, "up");
    }
    target.wait_for_hits(&["local"], 20, WAIT_TIMEOUT);
    assert_eq!(json(&acme.cli, "monitor show api")["status"], "down");
    assert_eq!(acme.inbox(1).len(), 1);

    respond_with(503, "down");
    target.wait_for_hits(&["local"], 3, WAIT_TIMEOUT);
    respond_with(200, "up");
    assert_eq!(acme.inbox(1).len(), 1);

    respond_with(503, "down");
    assert_eq!(acme.received(1, 1).subject, "[Acme] api is down");
}

#[test]
fn a_crash_in_a_mailing_skips_nobody_and_repeats_only_the_email_in_flight() {
    let mut acme = Acme::start(6, "");
    acme.smtp.refuse(&[(&address(3), HOLD)]);
    acme.post("First");
    acme.received(3, 1);
    acme.post("Deleted");
    acme.post("Second");
    ok(&acme.cli, "status-page post acme --remove 2");
    unsubscribe(&acme.received(5, 0));
    acme.subscribe(7);
    let queue = acme.queue("all are queued", |queue| queue["confirmations"] == 1);
    let first = &queue["pending"][0];
    assert_eq!([&first["recipients"], &first["remaining"]], [5, 3]);

    // An alert does not wait for the mailing.
    ok(&acme.cli, "channel add ops --email ops@example.com");
    ok(&acme.cli, "channel test ops");

    acme.up.process().kill();
    acme.smtp.refuse(&[]);
    let sent_before = acme.smtp.messages().len();
    acme.up.start_again(&acme.options);
    acme.received(6, 2);
    acme.wait_until_sent();
    assert_eq!(acme.smtp.messages()[sent_before].to, [address(7)]);
    for subscriber in 1..=7 {
        let expected: &[&str] = match subscriber {
            3 => &["First", "First", "Second"],
            5 | 7 => &[],
            _ => &["First", "Second"],
        };
        assert_eq!(acme.posts_to(subscriber), expected, "{subscriber}");
    }
    let id = |subscriber, index| acme.received(subscriber, index).headers["Message-ID"].clone();
    assert_eq!(id(3, 1), id(3, 2));
    assert!(id(3, 1) != id(3, 3) && id(3, 1) != id(4, 1));
}

#[test]
fn an_unavailable_server_skips_nobody_and_a_rejection_affects_one_recipient() {
    let mut acme = Acme::start(3, "");
    let sender = acme.received(1, 0).from;
    acme.smtp.refuse(&[(&sender, "421 shutting down")]);
    acme.post("Canceled");
    acme.wait_for_error("421 shutting down");
    Visitor::operator(&acme.up)
        .get("/publish/pages/acme")
        .shows("3 emails are waiting.")
        .shows("Last email error: ");
    let doctor = acme.cli.run(&["doctor", "-o", "json"]).out;
    assert!(doctor.contains("acme cannot email"), "{doctor}");
    ok(&acme.cli, "status-page edit acme --subscriptions off");
    ok(&acme.cli, "status-page edit acme --subscriptions on");
    acme.post("First");
    acme.post("Second");
    acme.wait_for_error("421 shutting down");

    acme.smtp.refuse(&[
        (&address(1), "452 mailbox full"),
        (&address(2), "550 <user2@example.com> is unknown"),
    ]);
    acme.received(3, 2);
    assert_eq!(acme.inbox(1).len(), 1);
    acme.smtp.refuse(&[]);
    acme.wait_until_sent();
    assert_eq!(acme.posts_to(1), ["First", "Second"]);
    assert_eq!(acme.posts_to(2), [""; 0]);
    assert_eq!(acme.posts_to(3), ["First", "Second"]);
    let log = acme.up.process().log();
    assert!(
        log.contains("is unknown") && !log.contains("user2@"),
        "{log}"
    );
}

#[test]
fn the_failed_emails_of_a_post_are_reported_after_a_restart() {
    let mut acme = Acme::start(3, "");
    acme.smtp.refuse(&[
        (&address(1), "550 5.1.1 user is unknown"),
        (&address(3), "550 5.1.1 user is unknown"),
    ]);
    acme.post("First");
    acme.wait_for_error("2 emails about post 1 failed, most recently at 20");
    acme.smtp.refuse(&[]);
    acme.up.start_again(&acme.options);
    acme.post("Second");
    acme.wait_until_sent();
    acme.wait_for_error("2 emails about post 1 failed");
}

#[test]
fn an_exhausted_provider_quota_delays_alerts_and_mailings_without_losing_them() {
    const QUOTA: &str = "550 5.4.5 Daily user sending limit exceeded";
    let acme = Acme::start(2, "");
    acme.smtp.refuse(&[("DATA", QUOTA)]);
    ok(
        &acme.cli,
        &format!("channel add ops --email {}", address(9)),
    );
    acme.post("News");
    background::get(&format!("{}/fail", acme.ping_urls[0])).unwrap();
    assert_eq!(acme.wait_for_error(QUOTA)["pending"][0]["remaining"], 2);
    wait::until_true_slow("the alert is rejected", WAIT_TIMEOUT, || {
        let deliveries = json(&acme.cli, "channel deliveries ops");
        deliveries.to_string().contains(QUOTA)
    });

    acme.smtp.refuse(&[]);
    assert!(acme.received(9, 0).subject.contains("private-a"));
    acme.wait_until_sent();
    assert_eq!([acme.posts_to(1), acme.posts_to(2)], [["News"]; 2]);
}

#[test]
fn subscriber_emails_count_toward_the_quota_and_leave_a_fifth_for_alerts() {
    let margin = Duration::from_mins(2);
    wait::until_true("the quota is not about to reset", 2 * margin, || {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
        (now + margin).as_secs() % 86_400 > margin.as_secs()
    });
    let acme = Acme::start(3, "--trusted --max-mails 5");
    acme.post("News");
    let queue = acme.wait_for_error("has used 4 of its limit of 5 emails");
    assert_eq!(queue["pending"][0]["remaining"], 2);
    let invite = ["member", "invite", "dev@example.com", "--role", "viewer"];
    assert!(acme.cli.run(&invite).err.contains("reserved for alerts"));
    ok(&acme.cli, "channel add ops --email ops@example.com");
    ok(&acme.cli, "channel test ops");
    assert_eq!(acme.smtp.messages().len(), 5);

    ok(&acme.up.cli(), "project edit acme --max-mails 50");
    let queue = acme.queue("the mailing ends", |queue| queue["pending"] == json!([]));
    assert_eq!(queue["last_error"], Value::Null);
    assert_eq!(acme.posts_to(3), ["News"]);
}
