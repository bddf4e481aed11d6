//! Cron schedules: hints for pasted lines, and a preview of the next run times.

use std::fs;

use super::HeartbeatFixture;

#[test]
fn a_pasted_schedule_gets_a_hint_with_the_equivalent_flags_or_keys() {
    let fixture = HeartbeatFixture::start();
    let file = fixture.up.directory().join("heartbeats.yaml");
    for (line, cause, flags, keys) in [
        (
            "15 0 * * * root /usr/local/bin/job",
            "is a user and a command",
            "--cron '15 0 * * *'",
            "`cron: '15 0 * * *'`",
        ),
        (
            "CRON_TZ=Europe/Berlin 0 2 * * *",
            "sets a time zone",
            "--cron '0 2 * * *' --tz Europe/Berlin",
            "`cron: '0 2 * * *'` and `tz: Europe/Berlin`",
        ),
        (
            "@every 5m",
            "specifies an interval",
            "--every 5m",
            "`every: 5m`",
        ),
        (
            "0 0 12 ? * MON-FRI",
            "the first field is seconds",
            "--cron '0 12 * * MON-FRI'",
            "`cron: '0 12 * * MON-FRI'`",
        ),
        (
            "0 22-6 * * *",
            "is reversed",
            "--cron '0 22-23,0-6 * * *'",
            "`cron: '0 22-23,0-6 * * *'`",
        ),
    ] {
        let rejected = fixture
            .cli
            .run(&["heartbeat", "add", "job", "--cron", line]);
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        assert!(rejected.err.contains(cause), "{rejected:#?}");
        let hint = format!("hint: use {flags}\n");
        assert!(rejected.err.contains(&hint), "{hint}{rejected:#?}");

        let text = format!("heartbeats:\n  - {{name: job, cron: \"{line}\"}}\n");
        fs::write(&file, text).unwrap();
        let rejected = fixture.cli.run(&["apply", "-f", file.to_str().unwrap()]);
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        let output = format!("{}{}", rejected.out, rejected.err);
        assert!(
            output.contains(&format!("; use {keys}")),
            "{keys}: {output}"
        );
    }
    assert!(fixture.cli.rows(&["heartbeat", "list"]).is_empty());
}

#[test]
fn the_next_three_run_times_are_shown_before_the_first_ping() {
    let fixture = HeartbeatFixture::start();
    let add = ["heartbeat", "add", "job", "--cron", "0 2 * * *"];
    let added = fixture
        .cli
        .run(&[&add[..], &["--tz", "Europe/Berlin"]].concat());
    assert_eq!(added.code, 0, "{added:#?}");
    assert_eq!(
        added.out.lines().count(),
        1,
        "only the URL is on stdout: {added:#?}"
    );
    let times: Vec<&str> = added
        .err
        .lines()
        .filter(|line| line.contains(" 02:00"))
        .collect();
    assert_eq!(times.len(), 3, "{added:#?}");
    assert!(times[0].starts_with("next ping: ") && times[0].ends_with(" Europe/Berlin"));

    let shown = fixture.show("job");
    assert_eq!(
        shown["next_times"].as_array().map(Vec::len),
        Some(3),
        "{shown:#}"
    );
    let text = fixture.cli.ok(&["heartbeat", "show", "job"]);
    for line in times {
        let time = line.trim_start_matches("next ping:").trim();
        let time = time.trim_end_matches(" Europe/Berlin");
        assert!(text.contains(time), "{time}: {text}");
    }
    assert!(
        text.lines().all(|line| line.chars().count() <= 80),
        "{text}"
    );
}
