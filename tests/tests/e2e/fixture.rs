//! The fixture of most tests: `vigilmon up`, a webhook receiver, a witness monitor and optionally an SMTP server.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::{Mail, MailServer};
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

/// The channel and inbox of the webhook.
pub(crate) const HOOK: &str = "hook";
/// The email channel.
pub(crate) const MAIL: &str = "mail";
/// The email recipient.
pub(crate) const ADDRESS: &str = "ops@example.com";
/// The check interval of the fixture's monitors.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The default timeout for waiting on a notification or status.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// The guaranteed time from the first failed response to the alert, which also applies in tests.
pub(crate) const ALERT_WITHIN: Duration = Duration::from_secs(5);

/// A running `vigilmon up` with a webhook channel.
pub(crate) struct Fixture {
    pub(crate) up: Up,
    pub(crate) receiver: Receiver,
    pub(crate) mail: Option<MailServer>,
    pub(crate) cli: Cli,
    witness: Target,
}

impl Fixture {
    pub(crate) fn start() -> Self {
        Self::start_with(|options, _| options)
    }

    /// Starts `up` with more options, which may refer to its directory.
    pub(crate) fn start_with(more: impl FnOnce(Options, &Path) -> Options) -> Self {
        Self::launch(None, more)
    }

    /// Also starts an SMTP server, which needs Python, and adds an email channel.
    pub(crate) fn with_email() -> Self {
        Self::with_email_and(|options, _| options)
    }

    pub(crate) fn with_email_and(more: impl FnOnce(Options, &Path) -> Options) -> Self {
        Self::launch(Some(MailServer::start()), more)
    }

    fn launch(mail: Option<MailServer>, more: impl FnOnce(Options, &Path) -> Options) -> Self {
        let directory = tempfile::tempdir().expect("a directory can be created");
        let options = more(
            mail.as_ref().map_or_else(Options::new, options),
            directory.path(),
        );
        let up = Up::start_in(directory, &options);
        let receiver = Receiver::start();
        let cli = up.cli();
        let hook = receiver.url(HOOK);
        cli.ok(&words(&format!(
            "channel add {HOOK} --webhook {hook} --secret {}",
            receiver::SECRET
        )));
        if mail.is_some() {
            cli.ok(&["channel", "add", MAIL, "--email", ADDRESS]);
        }
        let fixture = Self {
            up,
            receiver,
            mail,
            cli,
            witness: Target::start(),
        };
        fixture.add_monitor("witness", &fixture.witness.url(), &[]);
        fixture
    }

    /// Kills `up` and restarts it with the same data.
    pub(crate) fn restart(&mut self) {
        self.up.process().kill();
        self.up
            .start_again(&self.mail.as_ref().map_or_else(Options::new, options));
    }

    #[track_caller]
    pub(crate) fn mail(&self) -> &MailServer {
        self.mail
            .as_ref()
            .expect("the test uses `Fixture::with_email`")
    }

    /// Adds an HTTP monitor and waits until it is up.
    pub(crate) fn add_monitor(&self, name: &str, url: &str, more: &[&str]) {
        let add = [
            "monitor",
            "add",
            name,
            "--http",
            url,
            "--every",
            "1s",
            "--timeout",
            "1s",
        ];
        self.cli.ok(&[&add, more].concat());
        self.wait_for_status(name, "up");
    }

    /// A monitor as `monitor show` prints it.
    pub(crate) fn monitor(&self, name: &str) -> Value {
        self.cli.json(&["monitor", "show", name])
    }

    /// Waits for a monitor's status.
    #[track_caller]
    pub(crate) fn wait_for_status(&self, name: &str, status: &str) {
        wait::until_true_slow(&format!("{name} is {status}"), WAIT_TIMEOUT, || {
            self.monitor(name)["status"] == status
        });
    }

    /// Waits for `count` more checks from every region, so that any pending effects have occurred.
    #[track_caller]
    pub(crate) fn wait_for_checks(&self, count: usize) {
        let timeout =
            WAIT_TIMEOUT + CHECK_INTERVAL * u32::try_from(count).expect("the count fits in u32");
        self.witness.wait_for_hits(&REGIONS, count, timeout);
    }

    /// Waits for a webhook of this type about this monitor.
    #[track_caller]
    pub(crate) fn wait_for(&self, kind: &str, monitor: &str) -> Delivery {
        let description = format!("{kind} of {monitor}");
        self.receiver
            .wait_for(HOOK, &description, WAIT_TIMEOUT, |delivery| {
                delivery.kind() == kind && delivery.monitor() == monitor
            })
    }

    /// Waits for an email whose subject has this prefix and contains the target.
    #[track_caller]
    pub(crate) fn wait_for_mail(&self, prefix: &str, target: &str) -> Mail {
        wait::until(
            &format!("an email {prefix}… about {target}"),
            WAIT_TIMEOUT,
            || {
                let matches =
                    |mail: &Mail| mail.subject.starts_with(prefix) && mail.subject.contains(target);
                self.mail().messages().into_iter().find(matches)
            },
        )
    }

    /// The event types of all webhooks about a monitor, in order of arrival.
    pub(crate) fn webhook_events(&self, monitor: &str) -> Vec<String> {
        let messages = self.receiver.messages(HOOK).into_iter();
        let about = messages.filter(|delivery| delivery.monitor() == monitor);
        about.map(|delivery| delivery.kind().to_owned()).collect()
    }

    /// All email subjects that contain this target, in order of arrival.
    pub(crate) fn email_subjects(&self, target: &str) -> Vec<String> {
        let messages = self.mail().messages().into_iter();
        messages
            .map(|mail| mail.subject)
            .filter(|subject| subject.contains(target))
            .collect()
    }

    /// The number of webhooks and emails received so far.
    pub(crate) fn notification_count(&self) -> usize {
        self.receiver.messages(HOOK).len() + self.mail().messages().len()
    }
}

/// The default options, with an SMTP server.
pub(crate) fn options(mail: &MailServer) -> Options {
    Options::new().smtp(mail)
}

/// A URL as notifications show it.
pub(crate) fn without_scheme(url: &str) -> String {
    url.trim_start_matches("http://").to_owned()
}

/// An incident's duration, from its resolution webhook.
#[track_caller]
pub(crate) fn duration(resolved: &Delivery) -> Duration {
    let seconds = resolved.body["data"]["incident"]["duration_seconds"].as_f64();
    Duration::from_secs_f64(seconds.expect("a resolved incident has a duration"))
}

/// Asserts that two durations differ by at most `tolerance`.
#[track_caller]
pub(crate) fn assert_close(reported: Duration, actual: Duration, tolerance: Duration) {
    assert!(
        reported.abs_diff(actual) <= tolerance,
        "reported {reported:?}, actual {actual:?}"
    );
}

/// Converts an instant to the time since the Unix epoch, for comparison with the product's
/// timestamps.
pub(crate) fn wall_time(at: Instant) -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.expect("the clock is after the Unix epoch") - at.elapsed()
}

/// When the target first returned this status.
pub(crate) fn first_response_at(target: &Target, status: u16) -> Option<Instant> {
    target
        .hits()
        .iter()
        .find(|hit| hit.status == status)
        .map(|hit| hit.at)
}
