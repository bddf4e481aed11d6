//! Times on the command line: offsets, `--tz`, and local time zones without an IANA name.

use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, Up};

use crate::cli::edits::run;

const BERLIN_RULE: &str = "CET-1CEST,M3.5.0,M10.5.0/3";

#[test]
fn a_window_is_in_local_time_even_if_the_zone_has_no_name() {
    let up = Up::start(&Options::new());
    for (zone, at, start, end) in [
        (
            "JST-9",
            "2099-07-01 22:00",
            "2099-07-01T13:00",
            "2099-07-01T14:00",
        ),
        (
            ":Europe/Berlin",
            "2099-07-01 22:00",
            "2099-07-01T20:00",
            "2099-07-01T21:00",
        ),
        (
            BERLIN_RULE,
            "2099-07-01 22:00",
            "2099-07-01T20:00",
            "2099-07-01T21:00",
        ),
        // 02:30 occurs twice in this night.
        (
            BERLIN_RULE,
            "2099-10-25 02:30",
            "2099-10-25T00:30",
            "2099-10-25T02:30",
        ),
        (
            "Mars/Base",
            "2099-07-01 22:00 +01:00",
            "2099-07-01T21:00",
            "2099-07-01T22:00",
        ),
    ] {
        let cli = up.cli().env("TZ", zone);
        let window = &cli.json(&["silence", "add", "--at", at, "--for", "1h"])["next"][0];
        assert_eq!(window["starts_at"], format!("{start}:00.000Z"), "{zone}");
        assert_eq!(window["ends_at"], format!("{end}:00.000Z"), "{zone}");
    }
    let listed = run(&up.cli().env("TZ", BERLIN_RULE), "silence list", 0).out;
    assert!(
        listed.contains("2099-10-25 02:30 CEST to 03:30 CET"),
        "{listed}"
    );
    let until = run(&up.cli().env("TZ", "JST-9"), "silence add --until 07:00", 0).out;
    assert!(
        until.contains("Active") && until.contains("07:00 JST"),
        "{until}"
    );

    for (zone, line) in [
        (
            BERLIN_RULE,
            "maintenance add m --at 22:00 --for 1h --every daily",
        ),
        ("JST-9", "maintenance add m --cron @daily --for 1h"),
        ("Mars/Base", "maintenance add m --at 22:00 --for 1h"),
    ] {
        assert!(
            run(&up.cli().env("TZ", zone), line, 2).err.contains("--tz"),
            "{zone}"
        );
    }
}

#[test]
fn a_window_uses_the_zone_name_in_its_start() {
    let up = Up::start(&Options::new());
    let cli = up.cli().env("TZ", "America/Los_Angeles");
    // Daylight saving time starts on the next day.
    let at = "2099-03-28 04:00 Europe/Berlin";
    for (flags, index, end) in [
        ("add backup --for 1h --every daily", 1, "2099-03-29T03:00"),
        (
            "add explicit --for 1h --every daily --tz UTC",
            1,
            "2099-03-29T04:00",
        ),
        ("add move --until 05:00", 0, "2099-03-28T04:00"),
        ("edit move --until 06:00", 0, "2099-03-28T05:00"),
    ] {
        let mut command = vec!["maintenance"];
        command.extend(words(flags).into_iter().chain(["--at", at]));
        assert_eq!(
            cli.json(&command)["next"][index]["ends_at"],
            format!("{end}:00.000Z"),
            "{flags}"
        );
    }
    let file = format!("maintenance: [{{name: backup, at: {at}, for: 1h, every: daily}}]");
    std::fs::write(up.directory().join("windows.yaml"), file).unwrap();
    assert_eq!(run(&cli, "apply -f windows.yaml", 0).out, "no changes\n");
}

#[test]
fn uptime_and_cron_schedules_use_utc_unless_a_zone_is_specified() {
    let up = Up::start(&Options::new());
    let cli = up.cli().env("TZ", "Asia/Tokyo");
    let added = run(&cli, "heartbeat add job --cron @daily", 0);
    assert!(added.err.contains("the schedule is in UTC"), "{added:#?}");
    assert!(
        run(&cli, "heartbeat edit job --tz local", 0)
            .out
            .contains("Asia/Tokyo")
    );

    let created = cli.json(&["heartbeat", "show", "job"])["created_at"].clone();
    let day = &created.as_str().unwrap()[..10];
    let until = |time: &str, more: &[&str]| {
        let time = format!("{day} {time}");
        cli.rows(&[&["uptime", "--until", &time], more].concat())[0]["until"].clone()
    };
    let utc = until("00:00", &[]);
    assert_eq!(until("01:00 +01:00", &[]), utc);
    assert_eq!(until("09:00", &["--tz", "local"]), utc);
    assert_eq!(until("05:45", &["--tz", "Asia/Kathmandu"]), utc);
    let default = run(&cli, &format!("uptime --since {day}"), 0);
    assert!(
        default.out.contains("SINCE (UTC)") && default.err.contains("--tz local"),
        "{default:#?}"
    );
    assert!(
        run(&cli, "uptime --tz local", 0)
            .out
            .contains("SINCE (Asia/Tokyo)")
    );
    run(&cli, "uptime --tz Mars", 2);
    assert!(
        !cli.rows(&["audit", "--since", &format!("{day} 00:00 UTC")])
            .is_empty()
    );
}

#[test]
fn uptime_errors_use_the_requested_time_zone() {
    let up = Up::start(&Options::new());
    for (period, expected) in [
        (
            "--since 2099-12-26",
            "2099-12-26 00:00:00 EST is in the future",
        ),
        (
            "--since 2020-07-02 --until 2020-07-01",
            "2020-07-02 00:00:00 EDT is not before the end time 2020-07-01 00:00:00 EDT",
        ),
    ] {
        let line = format!("uptime {period} --tz America/New_York");
        let error = up.cli().run(&words(&line)).err;
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn tables_and_details_are_in_local_time_and_json_is_in_utc() {
    let up = Up::start(&Options::new());
    let cli = up.cli().env("TZ", "Asia/Tokyo");
    run(&cli, "heartbeat add job --every 1h", 0);
    let tokyo = |time: &serde_json::Value| {
        let time = time.as_str().unwrap();
        assert!(time.ends_with('Z'), "{time}");
        let hour = (time[11..13].parse::<u32>().unwrap() + 9) % 24;
        format!(" {hour:02}{}", &time[13..19])
    };
    let since = tokyo(&cli.json(&["heartbeat", "show", "job"])["since"]);
    let details = run(&cli, "heartbeat show job", 0).out;
    assert!(details.contains(&format!("{since} JST")), "{details}");
    let at = tokyo(&cli.rows(&["audit"])[0]["at"]);
    let table = run(&cli, "audit", 0).out;
    assert!(
        table.contains("TIME (local)") && table.contains(&at[..6]),
        "{table}"
    );
    let in_utc = up.cli().env("TZ", "UTC");
    for command in ["audit", "incident list", "uptime"] {
        let hints = |cli, since: &str| {
            let notes = run(cli, &format!("{command} --since {since}"), 0).err;
            notes.matches("without an offset are in UTC").count()
        };
        assert_eq!(hints(&cli, "2026-01-01"), 1, "{command}");
        assert_eq!(hints(&in_utc, "2026-01-01"), 0, "{command}");
        for since in ["2026-01-01 -o json", "2026-01-01T00:00+09:00", "7d"] {
            assert_eq!(hints(&cli, since), 0, "{command} {since}");
        }
    }
}
