//! Uptime matches the outage that the target logged, and excludes coordinator downtime.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use http::HeaderMap;
use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, ports, programs, wait};

use crate::fixture::{WAIT_TIMEOUT, assert_close};

const OUTAGE_SECONDS: &[u8] = b"5";
/// The tolerance between the site's log and the recorded check times.
const TOLERANCE: Duration = Duration::from_secs(1);
const MINUTE: u64 = 60;

/// A site that logs the time and status of each response.
struct Site {
    server: Process,
    url: String,
    _directory: TempDir,
}

impl Site {
    fn start() -> Self {
        let directory = TempDir::new().unwrap();
        let port = ports::free();
        let mut server = ProcessBuilder::new(programs::python("python"))
            .args([programs::tests().join("apps/deployed/server.py")])
            .args([port.to_string()])
            .start(&directory.path().join("log"));
        wait::until_true("the site listens", WAIT_TIMEOUT, || {
            server.must_run();
            server.log().contains("listening")
        });
        Self {
            server,
            url: format!("http://127.0.0.1:{port}"),
            _directory: directory,
        }
    }

    /// The time from the first 503 response to the next 200 response.
    fn outage(&self) -> Option<Duration> {
        let log = self.server.log();
        let responses = log.lines().filter_map(|line| line.split_once(' '));
        let at = |time: &str| Duration::from_secs_f64(time.parse().unwrap());
        let mut since = responses.skip_while(|(_, status)| *status != "503");
        let (began, _) = since.next()?;
        let (ended, _) = since.find(|(_, status)| *status == "200")?;
        Some(at(ended) - at(began))
    }
}

/// The only row of `vigilmon uptime site`.
fn uptime(cli: &Cli) -> Value {
    cli.rows(&["uptime", "site"]).remove(0)
}

fn seconds(value: &Value) -> Duration {
    Duration::from_secs_f64(value.as_f64().unwrap())
}

#[test]
fn downtime_matches_the_targets_log_and_a_restart_leaves_a_gap() {
    let site = Site::start();
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    let add = ["monitor", "add", "site", "--http", &site.url];
    cli.ok(&[&add[..], &["--every", "1s", "--timeout", "1s"]].concat());
    let is = |status: &str| {
        wait::until_true_slow(&format!("the site is {status}"), WAIT_TIMEOUT, || {
            cli.json(&["monitor", "show", "site"])["status"] == status
        });
    };
    is("up");

    let deployed = background::post(
        &format!("{}/deploy", site.url),
        &HeaderMap::new(),
        OUTAGE_SECONDS,
    )
    .unwrap();
    assert_eq!(deployed.status, 202);
    // A slow machine can miss the few seconds of `down`; the incident stays.
    wait::until_true_slow("the outage is counted", WAIT_TIMEOUT, || {
        uptime(&cli)["outages"] == 1
    });
    wait::until_true_slow("the incident is resolved", WAIT_TIMEOUT, || {
        cli.rows(&["incident", "list", "--open"]).is_empty()
    });
    is("up");
    let incident = cli.rows(&["incident", "list"]).remove(0);
    let before = uptime(&cli);
    assert_eq!(before["down_seconds"], incident["duration_seconds"]);
    assert_eq!(before["outages"], 1);
    let logged = site.outage().unwrap();
    assert_close(seconds(&before["down_seconds"]), logged, TOLERANCE);

    up.stop();
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let next_but_one = Duration::from_secs((now().as_secs() / MINUTE + 2) * MINUTE);
    let timeout = Duration::from_secs(2 * MINUTE + 1);
    wait::until_true("a whole minute passes", timeout, || now() >= next_but_one);
    up.start_again(&Options::new());
    is("up");
    let after = uptime(&cli);
    assert_eq!(after["down_seconds"], before["down_seconds"]);
    let time = |row: &Value, field: &str| {
        let text = row[field].as_str().unwrap().to_owned();
        vigilmon_common::time::Time::parse_rfc3339(&text).unwrap()
    };
    let span = time(&after, "until").since(time(&after, "since"));
    let gap = span - seconds(&after["observed_seconds"]);
    assert!(gap >= Duration::from_secs(MINUTE), "{after}");
    assert!(after["coverage_percent"].as_f64().unwrap() < 100.0);

    let csv = cli.ok(&["uptime", "site", "-o", "csv"]);
    let (header, row) = csv.split_once("\r\n").unwrap();
    assert!(
        header.starts_with("name,since,until,uptime_percent,"),
        "{csv}"
    );
    assert!(
        row.starts_with("site,20") && row.ends_with(",1,0\r\n"),
        "{csv}"
    );
}
