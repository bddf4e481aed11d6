//! The snippets retry their pings during a short coordinator restart.

use std::time::{Duration, Instant};

use vigilmon_tests::process::Process;
use vigilmon_tests::up::Options;

use super::snippets::SnippetFixture;
use super::{signals, wait_elapsed};
use crate::fixture::WAIT_TIMEOUT;

/// How long the coordinator is stopped.
const DOWNTIME: Duration = Duration::from_secs(3);
/// Enables debug logging in a Python script.
const DEBUG_LOGGING: &str = "import logging\n\nlogging.basicConfig(level=logging.DEBUG)\n";

#[test]
fn a_job_gets_its_pings_through_a_restart_and_prints_no_url() {
    let mut snippets = SnippetFixture::start(&["--every", "25h", "--max-run", "2h"]);
    let url = snippets.heartbeats.show("nightly cleanup")["ping_url"].clone();
    let token = url.as_str().unwrap().rsplit('/').next().unwrap().to_owned();
    snippets.copy("shell", "true", "heartbeat.sh");
    snippets.copy("node", "true", "heartbeat.mjs");
    for tool in ["httpx", "requests"] {
        let text = DEBUG_LOGGING.to_owned() + &snippets.snippet(tool, "true");
        snippets.reader.write(&format!("{tool}_job.py"), &text);
    }

    snippets.heartbeats.up.stop();
    let stopped = Instant::now();
    let jobs: [(&str, &[&str]); 4] = [
        ("sh", &["heartbeat.sh", "true"]),
        ("node", &["heartbeat.mjs"]),
        ("python", &["httpx_job.py"]),
        ("python", &["requests_job.py"]),
    ];
    let start = |(index, (program, arguments)): (usize, (&str, &[&str]))| {
        let log = snippets.reader.directory().join(format!("log-{index}"));
        snippets.reader.plan(program).args(arguments).start(&log)
    };
    let jobs: Vec<Process> = jobs.into_iter().enumerate().map(start).collect();
    wait_elapsed(stopped, DOWNTIME);
    snippets.heartbeats.up.start_again(&Options::coordinator());
    for mut job in jobs {
        let status = job.wait(WAIT_TIMEOUT);
        let output = job.log();
        assert!(status.success(), "{output}");
        assert!(!output.contains(&token), "{output}");
    }
    let mut signals = signals(&snippets.heartbeats.show("nightly cleanup"));
    signals.sort_unstable();
    let success = ["success"; 3];
    let start = ["start"; 4];
    assert_eq!(signals, [&["exit 0"][..], &start, &success].concat());
}
