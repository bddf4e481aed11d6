//! Rotations and overrides through the CLI and configuration files.

use std::time::{Duration, UNIX_EPOCH};

use serde_json::json;
use vigilmon_common::time::Time;
use vigilmon_tests::background;
use vigilmon_tests::cli::Done;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::receiver::{Manner, Receiver, SECRET};
use vigilmon_tests::services::Services;
use vigilmon_tests::up::{Options, Up};

use crate::cli::export::{apply, assert_round_trip, run};
use crate::fixture::WAIT_TIMEOUT;

const PAGE: &str = "alerting/on-call.md";

#[test]
fn the_manuals_rotation_and_override_survive_an_export_and_renames() {
    let (up, ntfy, reader) = (Up::start(&Options::new()), Services::start(), Reader::new());
    reader.link(&up.data(), "vigilmon-data");
    let here = |language: &str| {
        let mut examples = blocks(PAGE, language);
        // `alerting::alertmanager` runs that recipe.
        examples.retain(|it| !it.contains("alertmanager"));
        let text = examples.join("\n");
        // The dated override below must be in the future. Both years have the same weekdays.
        let text = text.replace("2027-", "2094-");
        text.replace("https://ntfy.example.com/", &ntfy.url("/topic-"))
    };
    reader.write("on-call.yaml", &here("yaml"));
    reader.types("vigilmon apply -f on-call.yaml");
    let mut printed = reader.types(&here("sh"));
    printed += &reader.types(
        "vigilmon on-call override primary --remove 1
         vigilmon on-call override primary --to c-phone \
             --at '2094-01-08 17:00' --until '2094-01-11 09:00'
         vigilmon on-call show primary",
    );
    for expected in [
        "added override 1 to primary: c-phone from ",
        "added override 2 to primary: c-phone from Fri 2094-01-08 17:00 CET",
        "Shifts (Europe/Berlin)",
        "Fri 2094-01-08 17:00  Mon 2094-01-11 09:00  c-phone  2",
        "added support: team\non call: ",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    let quoted = "\"2094-01-04 09:00\"";
    assert!(here("yaml").contains(quoted));
    for start in [quoted, "2094-01-04 09:00", "2094-01-04T09:00:00"] {
        reader.write("on-call.yaml", &here("yaml").replace(quoted, start));
        let again = reader.types("vigilmon apply -f on-call.yaml");
        assert_eq!(again, "no changes\n", "{start}");
    }

    run(&up, "channel edit c-phone --rename mobile");
    run(&up, "channel edit primary --rename weekly");
    let exported = assert_round_trip(&up).out;
    assert!(!exported.contains("2094-01-08"), "{exported}");
    let cli = up.cli();
    let period = ["--at", "2094-01-04 09:00", "--for", "14d"];
    let shifts = || cli.json(&[&["on-call", "show", "weekly"][..], &period].concat());
    let shift = |from: &str, until: &str, channel: &str, id: Option<u64>| {
        json!({
            "starts_at": format!("2094-01-{from}:00:00.000Z"),
            "ends_at": format!("2094-01-{until}:00:00.000Z"),
            "channels": [channel],
            "override": id,
        })
    };
    let second_week = shift("11T08", "18T08", "b-phone", None);
    let expected = json!([
        shift("04T08", "08T16", "a-phone", None),
        shift("08T16", "11T08", "mobile", Some(2)),
        second_week,
    ]);
    assert_eq!(shifts(), expected);
    let table = run(&up, "on-call show weekly --at 2094-01-12T09:00 --for 1d").out;
    assert!(table.contains("Mon 2094-01-18 09:00  b-phone"), "{table}");
    run(&up, "on-call override weekly --remove 2");
    let first_week = shift("04T08", "11T08", "a-phone", None);
    assert_eq!(shifts(), json!([first_week, second_week]));

    let edited = run(
        &up,
        "channel edit support --shift 1d --add-rotation mobile --start 2094-01-04T09:00",
    );
    assert!(!edited.err.contains("removed"), "{edited:#?}");
    let edited = cli.json(&["channel", "edit", "support", "--shift", "2d"]);
    let expected = json!({
        "members": ["team", "mobile"],
        "start": "2094-01-04 09:00",
        "shift_seconds": 172_800,
        "hours": ["mon-fri 09:00-17:00"],
        "otherwise": "weekly",
        "notify_shifts": false,
    });
    assert_eq!(edited["rotation"], expected);
    assert_eq!(edited["time_zone"], "Europe/Berlin");
    for line in [
        "on-call list",
        "on-call show support",
        "channel show support",
    ] {
        let out = run(&up, line).out;
        assert!(out.lines().all(|it| it.chars().count() <= 80), "{out}");
    }
}

#[test]
fn repeated_members_and_notify_shifts_survive_edits_and_an_export() {
    let (up, receiver) = (Up::start(&Options::new()), Receiver::start());
    for name in ["a", "b", "c"] {
        let url = receiver.url(name);
        run(
            &up,
            &format!("channel add {name} --webhook {url} --secret {SECRET}"),
        );
    }
    let settings = || up.cli().json(&["channel", "show", "team"])["rotation"].clone();
    run(
        &up,
        "channel add team --rotation a,b,a,c --start 2027-01-04T09:00",
    );
    let edited = run(&up, "channel edit team --notify-shifts");
    assert!(!edited.err.contains("warning"), "{edited:#?}");
    run(&up, "channel edit team --shift 1d");
    assert!(
        run(&up, "channel show team")
            .out
            .contains("start of each shift")
    );
    let exported = assert_round_trip(&up).out;
    assert!(exported.contains("notify_shifts: true"), "{exported}");
    assert_eq!(settings()["members"], json!(["a", "b", "a", "c"]));

    run(&up, "channel edit team --notify-shifts=false");
    assert_eq!(settings()["notify_shifts"], false);
    for (key, expected) in [(", notify_shifts: true", true), ("", false)] {
        let file = format!("channels: [{{name: team, rotation: {{members: [a]{key}}}}}]");
        assert_eq!(apply(&up, &file).code, 0);
        assert_eq!(settings()["notify_shifts"], expected);
    }
}

#[test]
fn editing_the_members_keeps_the_current_one_on_call() {
    let up = Up::start(&Options::coordinator());
    for name in ["a", "b", "c", "d", "e"] {
        run(
            &up,
            &format!("channel add {name} --webhook http://127.0.0.1:1/"),
        );
    }
    let now = Time::EPOCH + UNIX_EPOCH.elapsed().unwrap();
    let start = (now - Duration::from_hours(37 * 24)).to_date();
    let add = "channel add rot --rotation a,b,c,d --tz Pacific/Auckland";
    run(&up, &format!("{add} --start {start}T09:00"));
    let duty = || up.cli().rows(&["on-call", "list"]).remove(0);
    let before = duty();
    assert_eq!(before["channels"], json!(["b"]));
    for members in ["a,b,c", "a,b,c,e", "b,e,a,c"] {
        let done = run(&up, &format!("channel edit rot --rotation {members}"));
        assert_eq!(duty(), before, "{members}");
        let is_warned = done.err.contains("which continues the current shift");
        assert!(is_warned || members != "a,b,c", "{done:#?}");
    }
    run(
        &up,
        &format!("channel edit rot --rotation a,b,c --start {start}T09:00"),
    );
    assert_eq!(duty()["channels"], json!(["c"]));
}

#[test]
fn a_failing_channel_that_a_file_turns_into_a_rotation_stops_failing() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    receiver.behave("pager", Manner::Status(410));
    for name in ["pager", "a"] {
        let url = receiver.url(name);
        run(
            &up,
            &format!("channel add {name} --webhook {url} --secret {SECRET}"),
        );
    }
    let url = run(&up, "heartbeat add job --every 1h --notify pager").out;
    background::get(&format!("{}/fail", url.trim())).unwrap();
    let wait_for = |kind: &str| receiver.wait_for("a", kind, WAIT_TIMEOUT, |it| it.kind() == kind);
    wait_for("system.opened");
    let done = apply(&up, "channels: [{name: pager, rotation: {members: [a]}}]");
    assert_eq!(done.code, 0, "{done:#?}");
    wait_for("system.resolved");
}

#[test]
fn changes_that_lose_alerts_succeed_with_a_warning() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    for name in ["one", "two", "three"] {
        let url = receiver.url(name);
        run(
            &up,
            &format!("channel add {name} --webhook {url} --secret {SECRET}"),
        );
    }
    let file = "
channels:
- {name: primary, tz: Europe/Berlin, rotation: {members: [one]}}
- {name: secondary, rotation: {members: [two]}}
- name: office
  rotation: {members: [one, two], start: 2094-01-04 09:00, shift: 12h,
             hours: ['mon-fri 09:00-17:00'], otherwise: primary}
routes:
- {name: all, to: [primary], then: [{after: 15m, to: [secondary]}]}
";
    let applied = apply(&up, file);
    let printed = format!("{} {}", applied.out, applied.err);
    let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        printed.contains("all turns of two are outside"),
        "{applied:#?}"
    );
    for (line, expected) in [
        (
            "channel edit office --tz UTC",
            "all turns of two are outside",
        ),
        (
            "on-call override primary --to two --at 2094-01-04T09:00 --for 1d",
            "step 1 of route all notifies no additional channel from 2094-01-04 08:00 UTC",
        ),
        (
            "on-call override office --to three --at 2094-02-01T09:00 --for 5d",
            "also applies outside the rotation's hours",
        ),
        (
            "silence add --channel one --for 1h",
            "holds alerts to one, on call for primary now",
        ),
        (
            "on-call override secondary --to one --for 1h",
            "holds alerts to one, on call for secondary now",
        ),
        ("on-call show primary --at 2020-01-01T00:00", "not a record"),
    ] {
        let err = run(&up, line).err;
        let err = err.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(err.contains(expected), "{line}: {err}");
    }
    // Summer time ends in this week.
    let week = "--at 2094-10-25T09:00 --for 7d";
    let added = run(&up, &format!("on-call override primary --to three {week}"));
    assert!(added.out.contains("2094-11-01 09:00"), "{added:#?}");
    assert_eq!(added.err, "");
    assert_eq!(run(&up, &format!("on-call show primary {week}")).err, "");
    run(&up, "on-call show primary --at 2094-10-31T00:00 --for 366d");
}

#[track_caller]
fn assert_rejected(done: &Done, expected: &[&str]) {
    assert_eq!(done.code, 1, "{done:#?}");
    for text in expected {
        assert!(done.err.contains(text), "{text}: {done:#?}");
    }
}

#[test]
fn bad_input_lists_every_problem_and_a_channel_in_use_is_kept() {
    let (up, receiver) = (Up::start(&Options::new()), Receiver::start());
    for name in ["one", "two", "spare"] {
        let url = receiver.url(name);
        run(
            &up,
            &format!("channel add {name} --webhook {url} --secret {SECRET}"),
        );
    }
    let added = run(&up, "channel add first --rotation one");
    assert_eq!(added.out, "added first: one\non call: one\n");
    let edited = run(&up, "channel edit first --rotation two");
    let warning = "warning: this changes who is on call now from one to two";
    assert!(edited.err.contains(warning), "{edited:#?}");
    run(&up, "channel test first");
    assert_eq!(receiver.messages("two").len(), 1);
    let listed = run(&up, "channel deliveries first");
    assert!(listed.err.contains("under its members"), "{listed:#?}");
    assert!(run(&up, "on-call show first").out.contains("(continues)"));
    let cli = up.cli();
    // `_` stands for a space in an argument.
    let attempt = |line: &str| {
        let words: Vec<String> = line.split(' ').map(|it| it.replace('_', " ")).collect();
        cli.run(&words.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let hours = "--hours mon_09:00-17:00";
    let second = attempt(&format!(
        "channel add second --rotation one {hours} --otherwise first"
    ));
    assert_eq!(second.code, 0, "{second:#?}");
    run(&up, "on-call override first --to spare --for 1h");
    run(&up, "route add all --to second");
    let shown = run(&up, "channel show spare").out;
    let words = shown.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("by override 1 of first"), "{shown}");
    assert!(!words.contains("no route uses"), "{shown}");
    let before = run(&up, "export").out;

    let cases: [(&str, &[&str]); 10] = [
        (
            "channel add bad --rotation one+nobody,first --start 2027-02-30_09:00 --shift 5m \
             --hours someday --tz Mars/Base",
            &[
                "--rotation: channel `nobody` does not exist",
                "--rotation: `first` is a rotation",
                "--start: `2027-02-30 09:00` is not a valid time",
                "--shift: 5m is out of range",
                "--hours: ",
                "--otherwise: is required",
                "--tz: unknown time zone",
            ],
        ),
        (
            "channel edit first --hours mon_09:00-17:00 --otherwise second",
            &["--otherwise: creates a cycle"],
        ),
        (
            "on-call override first --to nobody --at soon --for 0",
            &["--to: channel `nobody`", "--at: `soon`", "--for: must be"],
        ),
        ("on-call show first --for 367d", &["--for: "]),
        (
            "on-call override first --to one --at 2020-01-02_09:00 --for 2d",
            &["--for: the override would end at 2020-01-04 09:00"],
        ),
        ("on-call show one", &["is not a rotation", "on-call list"]),
        ("channel edit one --fallback first", &["rotation"]),
        ("channel remove two", &["first"]),
        ("channel remove first", &["second"]),
        ("channel remove spare", &["override"]),
    ];
    for (line, expected) in cases {
        assert_rejected(&attempt(line), expected);
    }
    let file = "
channels:
- {name: empty, rotation: {members: []}}
- {name: unknown, rotation: {members: [one, nobody]}}
- {name: comma, rotation: {members: ['one, two']}}
- {name: ping, rotation: {members: [one], hours: ['mon 09:00-17:00'], otherwise: pong}}
- {name: pong, rotation: {members: [one], hours: ['tue 09:00-17:00'], otherwise: ping}}
";
    let expected = [
        "channel empty: ",
        "`nobody`",
        "rotation.start",
        "cycle",
        "`one, two` contains a comma",
    ];
    assert_rejected(&apply(&up, file), &expected);
    let file = "channels: [{name: bad, rotation: {members: [[one, two]], shift: 1w}}]";
    assert_rejected(&apply(&up, file), &["`phone+mail`", "12h or 7d"]);
    let weeks = attempt("channel edit first --shift 1w");
    assert!(weeks.err.contains("12h or 7d"), "{weeks:#?}");
    assert_eq!(run(&up, "export").out, before);
    for line in [
        "on-call override first --to one",
        "on-call override first --for 1h",
    ] {
        assert_eq!(attempt(line).code, 2, "{line}");
    }
}
