//! One configuration file monitors both applications. Its route notifies email and Slack, and
//! escalates to the on-call channel.

use std::time::Duration;

use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::docs::Reader;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::slack::Slack;
use vigilmon_tests::up::Up;
use vigilmon_tests::{programs, wait};

use crate::fixture::{ADDRESS, WAIT_TIMEOUT, options, without_scheme};

/// The webhook inbox of the on-call channel.
const ON_CALL: &str = "on-call";

/// The escalation delay in the configuration file.
const ESCALATION_DELAY: Duration = Duration::from_secs(15);

/// Two applications with separate databases, a coordinator and all notification receivers.
struct Deployment {
    litestar: Application,
    flask: Application,
    of_litestar: Databases,
    of_flask: Databases,
    up: Up,
    mail: MailServer,
    slack: Slack,
    on_call: Receiver,
}

impl Deployment {
    fn start() -> Self {
        let (of_litestar, of_flask) = (Databases::start(), Databases::start());
        let mail = MailServer::start();
        Self {
            litestar: Application::litestar(&of_litestar),
            flask: Application::flask(&of_flask),
            of_litestar,
            of_flask,
            up: Up::start(&options(&mail)),
            mail,
            slack: Slack::start(),
            on_call: Receiver::start(),
        }
    }

    fn cli(&self) -> Cli {
        self.up.cli()
    }

    /// Applies the configuration file and returns the output.
    #[track_caller]
    fn apply(&self) -> String {
        let reader = Reader::new();
        reader.link(&self.up.data(), "vigilmon-data");
        let file = programs::tests().join("apps/vigilmon.yaml");
        let plan = reader.plan("vigilmon").args(["apply", "-f"]).args([file]);
        let plan = plan
            .env("LITESTAR", self.litestar.url(""))
            .env("FLASK", self.flask.url(""))
            .env("SLACK_URL", self.slack.url())
            .env("ON_CALL_URL", self.on_call.url(ON_CALL))
            .env("ON_CALL_SECRET", SECRET);
        let done = plan.command().output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(done.status.success(), "{}", text(&done.stderr));
        text(&done.stdout)
    }

    /// The title of a monitor in notifications.
    fn title(&self, monitor: &str) -> String {
        let (name, path) = match monitor.split_once('-') {
            None => (monitor, "/health".to_owned()),
            Some((name, rest)) => (name, format!("/health/{rest}")),
        };
        let application = if name == "flask" {
            &self.flask
        } else {
            &self.litestar
        };
        format!("{} ({monitor})", without_scheme(&application.url(&path)))
    }

    /// Waits for an email and a Slack post with this status for each monitor.
    #[track_caller]
    fn wait_for_email_and_slack(&self, status: &str, monitors: [&str; 2]) {
        for monitor in monitors {
            let title = format!("{status}: {}", self.title(monitor));
            let mail = wait::until(&format!("the email {title}"), WAIT_TIMEOUT, || {
                let messages = self.mail.messages().into_iter();
                messages.into_iter().find(|mail| mail.subject == title)
            });
            assert_eq!(mail.to, [ADDRESS]);
            wait::until_true(&format!("{title} in Slack"), WAIT_TIMEOUT, || {
                let mut posts = self.slack.posts().into_iter();
                posts.any(|post| post.status == 200 && post.text().contains(&title))
            });
        }
    }

    /// The event types that the on-call channel received for a monitor, in order.
    fn on_call_events(&self, monitor: &str) -> Vec<String> {
        let messages = self.on_call.messages(ON_CALL).into_iter();
        let matching = messages.filter(|message| message.monitor() == monitor);
        matching.map(|message| message.kind().to_owned()).collect()
    }
}

#[test]
fn one_file_monitors_both_applications_notifies_email_and_slack_and_escalates() {
    let mut deployment = Deployment::start();
    let planned = deployment.apply();
    for line in [
        "+ channel ops-slack",
        "+ route critical",
        "+ monitor flask-report",
        "+ heartbeat nightly_cleanup",
    ] {
        assert!(planned.lines().any(|planned| planned == line), "{planned}");
    }
    assert_eq!(deployment.apply().trim(), "no changes");
    let cli = deployment.cli();
    wait::until_true_slow("all six monitors are up", WAIT_TIMEOUT, || {
        let rows = cli.rows(&["monitor", "list"]);
        rows.len() == 6 && rows.iter().all(|row| row["status"] == "up")
    });

    let litestar = ["litestar", "litestar-report"];
    deployment.of_litestar.postgres.stop();
    deployment.wait_for_email_and_slack("DOWN", litestar);
    for incident in cli.rows(&["incident", "list", "--open"]) {
        cli.ok(&["incident", "ack", incident["id"].as_str().unwrap()]);
    }
    deployment.wait_for_email_and_slack("ACKNOWLEDGED", litestar);

    // Flask fails later, so its escalation proves that Litestar's escalation delay has passed.
    let flask = ["flask", "flask-report"];
    deployment.of_flask.redis.stop();
    deployment.wait_for_email_and_slack("DOWN", flask);
    for monitor in flask {
        let what = format!("{monitor} is escalated");
        let timeout = ESCALATION_DELAY + WAIT_TIMEOUT;
        let step = deployment
            .on_call
            .wait_for(ON_CALL, &what, timeout, |message| {
                message.monitor() == monitor
            });
        assert_eq!(step.body["data"]["step"]["route"], "critical");
        assert_eq!(step.body["data"]["step"]["number"], 1);
    }

    deployment.of_litestar.postgres.start_again();
    deployment.of_flask.redis.start_again();
    deployment.wait_for_email_and_slack("UP", litestar);
    deployment.wait_for_email_and_slack("UP", flask);
    let ended = |monitor| deployment.on_call_events(monitor).len() == 2;
    wait::until_true(
        "the notified channel receives the resolution",
        WAIT_TIMEOUT,
        || flask.iter().all(|m| ended(m)),
    );
    for monitor in flask {
        let events = deployment.on_call_events(monitor);
        assert_eq!(
            events,
            ["incident.opened", "incident.resolved"],
            "{monitor}"
        );
    }
    for monitor in litestar {
        assert_eq!(
            deployment.on_call_events(monitor),
            [""; 0],
            "an acknowledged incident is not escalated"
        );
    }
    let subjects = deployment.mail.messages();
    let subjects: Vec<&str> = subjects.iter().map(|mail| mail.subject.as_str()).collect();
    assert_eq!(
        subjects.len(),
        2 * 3 + 2 * 2,
        "no other email is sent: {subjects:#?}"
    );
    assert!(
        !subjects.iter().any(|subject| subject.contains("live")),
        "{subjects:#?}"
    );
}
