//! CLI output for heartbeats and their incidents: errors, incident lists and due times.

use vigilmon_tests::cli::Done;
use vigilmon_tests::command_line::words;
use vigilmon_tests::wait;

use super::{HeartbeatFixture, http_get, ping};
use crate::fixture::WAIT_TIMEOUT;

/// The output width without a terminal.
const COLUMNS: usize = 80;

/// Asserts the exit code, and returns the field or flag of each error.
#[track_caller]
fn invalid_fields(rejected: &Done, code: i32) -> Vec<&str> {
    assert_eq!(rejected.code, code, "{rejected:#?}");
    let errors = rejected.err.lines();
    let errors = errors.filter_map(|line| line.strip_prefix("error: "));
    errors
        .map(|error| error.split(':').next().unwrap())
        .collect()
}

#[test]
fn client_and_server_flag_errors_are_reported_together() {
    let fixture = HeartbeatFixture::start();
    let invalid_flags = words("--grace 900d --severity foo --label bad --notify nope");
    let add = ["heartbeat", "add", "bad/name", "--every", "0s"];
    let rejected = fixture.cli.run(&[&add[..], &invalid_flags].concat());
    assert_eq!(
        invalid_fields(&rejected, 1),
        [
            "--severity",
            "--label",
            "name",
            "--every",
            "--grace",
            "--notify"
        ],
        "{rejected:#?}"
    );
    assert!(
        rejected.err.contains("hint: use key=value"),
        "{rejected:#?}"
    );
    assert!(fixture.cli.rows(&["heartbeat", "list"]).is_empty());

    fixture.add("job", &["--cron", "0 2 * * *"]);
    let edit = ["heartbeat", "edit", "job", "--rename", "a/b"];
    let edit = [
        &edit[..],
        &["--cron", "every day", "--tz", ""],
        &invalid_flags,
    ]
    .concat();
    let rejected = fixture.cli.run(&edit);
    assert_eq!(
        invalid_fields(&rejected, 1),
        [
            "--tz",
            "--severity",
            "--label",
            "name",
            "--cron",
            "--grace",
            "--notify"
        ],
        "{rejected:#?}"
    );
    let zone = fixture.cli.run(&["heartbeat", "edit", "job", "--tz", ""]);
    assert_eq!(invalid_fields(&zone, 2), ["--tz"], "{zone:#?}");
    assert_eq!(fixture.show("job")["cron"], "0 2 * * *");

    let add = ["monitor", "add", "bad/name", "--http", "x", "--header", "a"];
    let add = [
        &add[..],
        &["--label", "bad", "--label", "worse", "--every", "0s"],
    ]
    .concat();
    let rejected = fixture.cli.run(&add);
    let names = invalid_fields(&rejected, 1);
    for name in ["--label", "--header", "name", "--every"] {
        assert!(names.contains(&name), "{name}: {rejected:#?}");
    }
}

#[test]
fn the_incident_list_shows_subject_and_reason_in_80_columns() {
    let fixture = HeartbeatFixture::start();
    let missed = fixture.add("reports_of_the_day", &["--every", "1s"]);
    let failed = fixture.add("nightly_cleanup", &["--every", "1h"]);
    let overrun = fixture.add("db backup", &["--every", "1h", "--max-run", "1s"]);
    ping(&missed);
    assert_eq!(http_get(&format!("{failed}/3")).status, 200);
    assert_eq!(http_get(&format!("{overrun}/start")).status, 200);
    for name in ["reports_of_the_day", "nightly_cleanup", "db backup"] {
        fixture.wait_for("incident.opened", name);
    }
    let list = fixture.cli.ok(&["incident", "list"]);
    for expected in [
        "MISSED reports_of_the_day",
        "FAILED nightly_cleanup",
        "OVERRUN db backup",
    ] {
        let line = list.lines().find(|line| line.contains(expected));
        let line = line.unwrap_or_else(|| panic!("{expected}: {list}"));
        assert!(line.chars().count() <= COLUMNS, "{list}");
        let id = line.split_whitespace().next().unwrap();
        assert!(id.len() >= 8 && id.len() < 36, "{list}");
        let shown = fixture.cli.ok(&["incident", "show", id]);
        let name = expected.split_once(' ').unwrap().1;
        assert!(shown.starts_with(&format!("{name}: ")), "{id}: {shown}");
    }
    assert!(list.contains("exit code 3"), "{list}");
}

#[test]
fn the_list_shows_due_times_and_overdue_pings() {
    let fixture = HeartbeatFixture::start();
    let quick = fixture.add("quick", &["--every", "10s"]);
    let missed = fixture.add("missed", &["--every", "1s"]);
    fixture.add("new", &["--every", "1h"]);
    ping(&missed);
    fixture.wait_for("incident.opened", "missed");
    ping(&quick);
    let list = fixture.cli.ok(&["heartbeat", "list"]);
    let next = |name: &str| {
        let line = list.lines().find(|line| line.starts_with(name));
        line.unwrap_or_else(|| panic!("{list}")).to_owned()
    };
    assert!(next("missed").ends_with("s overdue"), "{list}");
    assert!(next("new").ends_with("  -"), "{list}");
    let left = |line: &str| {
        let (_, left) = line.split_once("  in ")?;
        left.strip_suffix('s')?.parse::<u64>().ok()
    };
    let first = left(&next("quick")).unwrap_or_else(|| panic!("{list}"));
    assert!(first <= 10, "{list}");
    wait::until_true_slow(
        "the time until the next ping decreases or expires",
        WAIT_TIMEOUT,
        || {
            let list = fixture.cli.ok(&["heartbeat", "list"]);
            let mut lines = list.lines();
            let quick = lines.find(|line| line.starts_with("quick")).unwrap();
            left(quick).map_or(quick.ends_with("s overdue"), |now| now < first)
        },
    );
}

#[test]
fn an_invalid_argument_is_a_usage_error_with_a_hint() {
    let fixture = HeartbeatFixture::start();
    fixture.add("job", &["--every", "1h"]);
    let show = ["heartbeat", "show", "job"];
    for (more, hint) in [
        (&["--snippets=nope"][..], "use one of: shell, "),
        (&["--snippets", "shell"], "show job --snippets=shell"),
        (&["at", "night"], "--help"),
        (&["night"], "put quotes around"),
    ] {
        let rejected = fixture.cli.run(&[&show[..], more].concat());
        assert_eq!(rejected.code, 2, "{rejected:#?}");
        assert!(rejected.err.contains(hint), "{rejected:#?}");
    }
    let unknown = fixture.cli.run(&["heartbeat", "list", "--nope"]);
    assert_eq!(unknown.code, 2, "{unknown:#?}");
    let usage = "Usage: vigilmon heartbeat list";
    assert!(unknown.err.contains(usage), "{unknown:#?}");
    assert!(
        !unknown.err.contains("--context"),
        "the usage omits --context, which is set by an environment variable: {unknown:#?}"
    );
}
