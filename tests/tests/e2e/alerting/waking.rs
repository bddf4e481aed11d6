//! Waking a person, and stopping the escalation from a phone: digest links, calls, the Pushover app and
//! critical tests.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use http::Method;
use serde_json::{Value, json};
use vigilmon_tests::background::{get, request, send};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::services::{Mock, Received, Services, pushover, twilio};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

mod calls;
mod digest_links;

/// Covers the minute between two calls or digests.
const PACED_TIMEOUT: Duration = Duration::from_secs(90);

/// A heartbeat, whose pings start and end an outage immediately.
struct Job(String);

impl Job {
    fn add(cli: &Cli, name: &str, flags: &str) -> Self {
        let line = format!("heartbeat add {name} --every 25h {flags}");
        Self(ok(cli, line.trim()).trim().to_owned())
    }

    fn many(cli: &Cli, count: usize) -> Vec<Self> {
        Vec::from_iter((0..count).map(|n| Self::add(cli, &format!("job-{n:02}"), "")))
    }

    fn fail(&self) {
        assert_eq!(get(&format!("{}/fail", self.0)).unwrap().status, 200);
    }

    fn succeed(&self) {
        assert_eq!(get(&self.0).unwrap().status, 200);
    }
}

/// The monitor `flapping`. The incident of its next failure stays open after a recovery.
struct Flapping(Cli, Target);

impl Flapping {
    fn add(cli: &Cli) -> Self {
        let monitor = Self(cli.clone(), Target::start());
        let url = monitor.1.url();
        ok(
            cli,
            &format!("monitor add flapping --http {url} --every 1s --timeout 1s"),
        );
        monitor.succeed();
        for _ in 0..2 {
            monitor.fail();
            monitor.succeed();
        }
        monitor
    }

    fn fail(&self) {
        self.respond(503, true);
    }

    fn succeed(&self) {
        self.respond(200, false);
    }

    /// The status of a flapping monitor lags behind its incident, and the votes are ahead of it.
    fn respond(&self, code: u16, is_down: bool) {
        self.1.behave(Behaviour::status(code));
        wait::until_true_slow("the incident has changed", WAIT_TIMEOUT, || {
            let monitor = self.0.json(&["monitor", "show", "flapping"]);
            let shown = monitor["incident"]
                .as_str()
                .map(|id| self.0.ok(&["incident", "show", id]));
            monitor["status"] != "unknown"
                && shown.is_some_and(|it| !it.contains("up since")) == is_down
        });
    }
}

/// The sorted names of the monitors and heartbeats whose incidents are not acknowledged.
fn unacknowledged(cli: &Cli) -> Vec<String> {
    let open = cli.rows(&["incident", "list", "--open"]);
    let open = open.iter().filter(|it| it["status"] == "open");
    let mut names = Vec::from_iter(open.filter_map(|it| it["monitor"]["name"].as_str()));
    names.sort_unstable();
    names.into_iter().map(str::to_owned).collect()
}

fn results(cli: &Cli, channel: &str) -> Vec<Value> {
    let deliveries = cli.rows(&["channel", "deliveries", channel]);
    deliveries.iter().map(|it| it["result"].clone()).collect()
}

/// Waits until the log of the channel has this many deliveries with a result.
fn wait_for_results(cli: &Cli, channel: &str, result: &str, count: usize) {
    let what = format!("{channel} has {count} deliveries that are {result}");
    wait::until_true_slow(&what, PACED_TIMEOUT * 2, || {
        results(cli, channel)
            .iter()
            .filter(|it| *it == result)
            .count()
            >= count
    });
}

fn add_pushover(cli: &Cli, name: &str, service: &Mock, flags: &str) {
    let (token, user, url) = (pushover::TOKEN, pushover::USER_KEY, service.url(""));
    let line =
        format!("channel add {name} --pushover {token} --user-key {user} --url {url} {flags}");
    ok(cli, line.trim());
}

fn unix_time() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap().as_secs()
}

#[test]
fn the_pushover_app_acknowledges_the_failure_that_its_user_saw() {
    let up = Up::start(&Options::new().args(&["--regions", "eu"]));
    let monitor = Flapping::add(&up.cli());
    let (cli, app, plain) = (
        up.cli(),
        Mock::start(pushover::respond),
        Mock::start(pushover::respond),
    );
    add_pushover(&cli, "app", &app, "--priority 2 --acknowledge App");
    add_pushover(&cli, "plain", &plain, "--priority 2");
    for (flags, error) in [
        ("--priority 1", "requires priority 2"),
        ("--acknowledge yes", "must be app"),
    ] {
        let printed = fails(&cli, &format!("channel edit app {flags}"), 1);
        assert!(printed.contains(error), "{printed}");
    }
    let emergency = |name: &str| {
        wait::until("an emergency message arrives", WAIT_TIMEOUT, || {
            let mut all = app.requests().into_iter();
            all.find(|it| it.body["priority"] == 2 && it.text("/title").contains(name))
        })
    };
    let job = Job::add(&cli, "job", "");
    job.fail();
    let resolved = emergency("job");
    job.succeed();
    let before = unix_time() - 1;
    monitor.fail();
    let open = emergency("flapping");
    assert_eq!(
        plain.wait_for(1, WAIT_TIMEOUT)[0].body["callback"],
        json!(null)
    );
    assert_eq!(pushover::acknowledge(&resolved, unix_time()), 200);
    assert_eq!(pushover::acknowledge(&open, before), 200);
    assert_eq!(unacknowledged(&cli), ["flapping"]);

    // The callback is delayed beyond a relapse.
    let pressed_at = unix_time();
    wait::until_true("a second has begun", WAIT_TIMEOUT, || {
        unix_time() > pressed_at
    });
    monitor.succeed();
    monitor.fail();
    assert_eq!(pushover::acknowledge(&open, pressed_at), 200);
    assert_eq!(unacknowledged(&cli), ["flapping"]);
    assert_eq!(pushover::acknowledge(&open, unix_time()), 200);
    assert_eq!(unacknowledged(&cli), [""; 0]);

    Job::add(&cli, "other", "").fail();
    let message = emergency("other");
    ok(&cli, "channel remove app");
    assert_eq!(pushover::acknowledge(&message, unix_time()), 200);
    assert_eq!(unacknowledged(&cli), ["other"]);
}

#[test]
fn only_a_critical_test_has_the_priority_of_a_critical_alert() {
    let up = Up::start(&Options::coordinator());
    let (cli, push, services) = (up.cli(), Mock::start(pushover::respond), Services::start());
    add_pushover(&cli, "push", &push, "--priority 2 --acknowledge app");
    ok(
        &cli,
        &format!("channel add ntfy --ntfy {}", services.url("/topic")),
    );
    ok(&cli, "channel add primary --rotation push+ntfy");
    ok(&cli, "channel test primary");
    ok(&cli, "channel test primary --critical");
    let sent = push.wait_for(2, WAIT_TIMEOUT);
    let fields =
        |it: &Received| json!(["priority", "expire", "callback"].map(|name| &it.body[name]));
    assert_eq!(fields(&sent[0]), json!([0, null, null]));
    assert_eq!(fields(&sent[1]), json!([2, 120, null]));
    assert_eq!(
        sent[1].text("/title"),
        "🔴 TEST: Vigilmon test notification"
    );

    let editor = Visitor::operator(&up);
    let page = editor.get("/alerts/channels/ntfy");
    assert!(page.body.contains("Test as critical alert"));
    let _ = editor
        .post("/alerts/channels/ntfy/test-critical", &[])
        .expect(303);
    let key = cli.rows(&["channel", "deliveries", "ntfy"])[0]["key"].clone();
    ok(
        &cli,
        &format!("channel deliveries ntfy --resend {}", key.as_str().unwrap()),
    );
    let sent = services.wait_for("ntfy", 4, WAIT_TIMEOUT);
    let priorities = Vec::from_iter(sent.iter().map(|it| it["priority"].clone()));
    assert_eq!(priorities, [3, 5, 5, 5]);

    ok(
        &cli,
        &format!("channel add hook --webhook {}", push.url("")),
    );
    let page = editor.get("/alerts/channels/hook");
    assert!(!page.body.contains("Test as critical alert"));
    let printed = fails(&cli, "channel test ntfy --critical --report", 2);
    assert!(printed.contains("--report"), "{printed}");
}
