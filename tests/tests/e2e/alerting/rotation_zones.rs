//! Compares the shifts of rotations with Python's `zoneinfo` across clock changes.

use std::process::Command;

use serde_json::Value;
use vigilmon_common::time::Time;
use vigilmon_tests::programs;
use vigilmon_tests::up::{Options, Up};

const MEMBERS: &str = "a,b,c";
const DAYS: &str = "6";

/// A zone, a time that one of its clock changes skips or repeats, and a day shortly before it.
const CLOCK_CHANGES: [(&str, &str, &str); 8] = [
    ("Europe/Berlin", "2026-03-29 02:30", "2026-03-26"),
    ("Europe/Berlin", "2026-10-25 02:30", "2026-10-22"),
    ("America/New_York", "2026-03-08 02:00", "2026-03-05"),
    ("America/New_York", "2026-11-01 01:30", "2026-10-29"),
    ("America/Santiago", "2025-09-07 00:00", "2025-09-04"),
    ("America/Santiago", "2025-04-05 23:30", "2025-04-02"),
    ("Australia/Lord_Howe", "2026-10-04 02:15", "2026-10-01"),
    ("Australia/Lord_Howe", "2026-04-05 01:45", "2026-04-02"),
];

/// A shift in the format of `schedule.py`.
fn line(shift: &Value) -> String {
    let [start, end] = ["starts_at", "ends_at"].map(|key| {
        let time = Time::parse_rfc3339(shift[key].as_str().unwrap());
        time.unwrap().as_millis() / 1000
    });
    format!("{start} {end} {}\n", shift["channels"][0].as_str().unwrap())
}

#[test]
fn shifts_agree_with_zoneinfo_across_both_clock_changes() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    for name in MEMBERS.split(',').chain(["night"]) {
        let url = format!("http://127.0.0.1:9/{name}");
        let _ = cli.json(&["channel", "add", name, "--ntfy", url.as_str()]);
    }
    for (index, (zone, start, day)) in CLOCK_CHANGES.into_iter().enumerate() {
        let (_, time) = start.split_once(' ').unwrap();
        for (minutes, hours) in [
            ("60", String::new()),
            ("1440", format!("mon,fri,sat 17:00-{time}")),
            ("90", format!("thu,sat,sun {time}-09:00")),
        ] {
            let (name, shift) = (format!("r{index}-{minutes}"), format!("{minutes}m"));
            let (name, shift, hours) = (name.as_str(), shift.as_str(), hours.as_str());
            let mut add = vec!["channel", "add", name, "--rotation", MEMBERS];
            add.extend(["--tz", zone, "--start", start, "--shift", shift]);
            if !hours.is_empty() {
                add.extend(["--hours", hours, "--otherwise", "night"]);
            }
            let _ = cli.json(&add);
            let (from, span) = (format!("{day} 12:00"), format!("{DAYS}d"));
            let (from, span) = (from.as_str(), span.as_str());
            let shifts = cli.json(&["on-call", "show", name, "--at", from, "--for", span]);
            let actual: String = shifts.as_array().unwrap().iter().map(line).collect();

            let python = Command::new(programs::system("python3"))
                .arg(programs::tests().join("apps/rotations/schedule.py"))
                .args([zone, start, minutes, MEMBERS, hours, from, DAYS])
                .output()
                .unwrap();
            assert!(python.status.success(), "{python:?}");
            let expected = String::from_utf8(python.stdout).unwrap();
            assert_eq!(actual, expected, "{add:?}");
        }
    }
}
