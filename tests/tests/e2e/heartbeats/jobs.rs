//! The tutorials' APScheduler jobs in Litestar and Flask applications. They fail, hang and recover,
//! and each change notifies every channel once.
//!
//! The tutorials' intervals of 25 hours and five minutes are scaled down to eight seconds, and the
//! jobs run twice a second.

use std::time::{Duration, Instant};

use vigilmon_tests::application::{Application, Manner};
use vigilmon_tests::discord::Discord;
use vigilmon_tests::receiver::Delivery;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::wait;

use super::time;
use crate::fixture::{ALERT_WITHIN, Fixture, WAIT_TIMEOUT};

/// How often a ping is expected.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(8);

/// An application with a scheduled job, and email, Slack, Discord and webhook channels.
struct JobFixture {
    scene: Fixture,
    slack: Slack,
    discord: Discord,
    application: Application,
    name: &'static str,
}

impl JobFixture {
    /// Starts all components. `path` is the ping URL's path prefix in the tutorial.
    fn start(name: &'static str, path: &str, start: fn(&str) -> Application) -> Self {
        let scene = Fixture::with_email();
        let (slack, discord) = (Slack::start(), Discord::start());
        let cli = &scene.cli;
        cli.ok(&["channel", "add", "team", "--slack", &slack.url()]);
        cli.ok(&["channel", "add", "guild", "--discord", &discord.url()]);
        let url = cli.ok(&["heartbeat", "add", name, "--every", "8s", "--grace=0s"]);
        let url = url.trim().replace("/ping/", path);
        let application = start(&url);
        let fixture = Self {
            scene,
            slack,
            discord,
            application,
            name,
        };
        fixture.wait_for_pings();
        fixture
    }

    fn ping_count(&self) -> u64 {
        let shown = self.scene.cli.json(&["heartbeat", "show", self.name]);
        shown["pings"].as_u64().unwrap()
    }

    /// Waits for three more pings.
    #[track_caller]
    fn wait_for_pings(&self) {
        let before = self.ping_count();
        let what = format!("the job of {} pings", self.name);
        wait::until_true_slow(&what, WAIT_TIMEOUT, || self.ping_count() >= before + 3);
    }

    /// The number of notifications with this title that email, Slack and Discord accepted.
    fn notification_counts(&self, title: &str) -> [usize; 3] {
        let mailed = self.scene.email_subjects(title).len();
        let posts = self.slack.posts().into_iter();
        let slack = posts.filter(|post| post.status == 200 && post.text().contains(title));
        let posts = self.discord.posts().into_iter();
        // Underscores are escaped for Discord's Markdown.
        let discord = posts
            .filter(|post| post.status < 300 && post.title().replace('\\', "").contains(title));
        [mailed, slack.count(), discord.count()]
    }

    /// Breaks the job and asserts that each channel is notified once. `times` counts the outages,
    /// including this one.
    #[track_caller]
    fn break_job(&self, behavior: Manner, times: usize) {
        let broken_at = Instant::now();
        self.application.job(behavior);
        let opened = self.wait_for_webhook(times * 2 - 1);
        assert_eq!(opened.kind(), "incident.opened");
        let duration = opened.at.duration_since(broken_at);
        assert!(
            duration <= HEARTBEAT_INTERVAL + ALERT_WITHIN,
            "the alert took {duration:?} from the start of the failure"
        );
        self.assert_missed_payload(&opened);
        let title = format!("MISSED: {} heartbeat", self.name);
        wait::until_true(
            &format!("the notification {title} arrives"),
            WAIT_TIMEOUT,
            || self.notification_counts(&title) == [times; 3],
        );
        let mail = self.scene.wait_for_mail("MISSED: ", self.name);
        let text = mail.text.unwrap();
        for fact in ["Expected: every 8s", "Last ping: ", " ago"] {
            assert!(text.contains(fact), "{fact}: {text}");
        }
        // Further missed pings cause no notification.
        super::wait_elapsed(opened.at, HEARTBEAT_INTERVAL / 4);
        assert_eq!(self.scene.webhook_events(self.name).len(), times * 2 - 1);
        assert_eq!(self.notification_counts(&title), [times; 3]);
    }

    /// Fixes the job and asserts that each channel is notified once.
    #[track_caller]
    fn fix_job(&self, times: usize) {
        self.application.job(Manner::Healthy);
        let resolved = self.wait_for_webhook(times * 2);
        assert_eq!(resolved.kind(), "incident.resolved");
        assert_eq!(resolved.body["data"]["incident"]["resolution"], "recovered");
        assert_eq!(resolved.body["data"]["heartbeat"]["state"], "up");
        let title = format!("UP: {} heartbeat", self.name);
        wait::until_true(
            &format!("the notification {title} arrives"),
            WAIT_TIMEOUT,
            || self.notification_counts(&title) == [times; 3],
        );
        self.wait_for_pings();
    }

    /// Waits for the heartbeat's nth webhook, counted from 1.
    #[track_caller]
    fn wait_for_webhook(&self, number: usize) -> Delivery {
        let what = format!("notification {number} about {}", self.name);
        wait::until(&what, WAIT_TIMEOUT, || {
            let messages = self.scene.receiver.messages(crate::fixture::HOOK);
            let mut matching = messages.into_iter().filter(|m| m.monitor() == self.name);
            matching.nth(number - 1)
        })
    }

    #[track_caller]
    fn assert_missed_payload(&self, opened: &Delivery) {
        let data = &opened.body["data"];
        assert_eq!(data["monitor"]["kind"], "heartbeat");
        assert!(data["monitor"]["target"].is_null() && data["regions"].is_null());
        assert_eq!(data["reason"]["code"], "heartbeat_missed");
        assert_eq!(data["incident"]["scope"], "global");
        assert_eq!(data["incident"]["severity"], "critical");
        let heartbeat = &data["heartbeat"];
        assert_eq!(heartbeat["state"], "down");
        assert_eq!(heartbeat["expected_every_seconds"], 8);
        assert_eq!(heartbeat["grace_seconds"], 0);
        assert!(heartbeat["late_seconds"].as_f64().unwrap() < ALERT_WITHIN.as_secs_f64());
        let last = time(heartbeat, "last_ping_at");
        let started = time(&data["incident"], "started_at");
        assert_eq!(
            started.since(last),
            HEARTBEAT_INTERVAL,
            "the incident starts when the ping was due"
        );
    }
}

fn assert_alerts_on_failure_and_hang(fixture: &JobFixture) {
    assert_eq!(
        fixture.scene.notification_count(),
        0,
        "no notification is sent before the outage"
    );
    fixture.break_job(Manner::Fails, 1);
    assert!(fixture.application.log().contains("RuntimeError"));
    fixture.fix_job(1);
    fixture.break_job(Manner::Hangs, 2);
    fixture.fix_job(2);
    let kinds = ["incident.opened", "incident.resolved"];
    assert_eq!(
        fixture.scene.webhook_events(fixture.name),
        [kinds, kinds].concat()
    );
    let open = fixture.scene.cli.rows(&["incident", "list", "--open"]);
    assert!(open.is_empty(), "{open:?}");
}

#[test]
fn a_litestar_job_that_raises_or_hangs_causes_an_alert() {
    let fixture = JobFixture::start(
        "nightly_cleanup",
        "/api/heartbeat/",
        Application::litestar_with_a_job,
    );
    assert_alerts_on_failure_and_hang(&fixture);
}

#[test]
fn a_flask_job_that_raises_or_hangs_causes_an_alert() {
    let fixture = JobFixture::start("sync_inventory", "/ping/", Application::flask_with_a_job);
    assert_alerts_on_failure_and_hang(&fixture);
}
