use super::*;
use crate::silence::tests::{NoNames, silence_from_flags};

const ID: SilenceId = SilenceId::from_bytes([9; 16]);

fn now() -> Time {
    Time::parse_rfc3339("2027-01-15T23:00:07.250Z").unwrap()
}

#[test]
fn a_schedule_is_exported_exactly_and_does_not_depend_on_the_time() {
    let berlin = "Europe/Berlin";
    for (flags, at, zone) in [
        (
            "at=22:00;until=07:00;every=daily;tz=Europe/Berlin",
            "22:00",
            berlin,
        ),
        ("at=22:00;until=07:00:30;every=daily", "22:00", "UTC"),
        (
            "at=03:00;for=1h;every=weekly;tz=Asia/Kathmandu",
            "",
            "Asia/Kathmandu",
        ),
        (
            "at=2027-02-07 02:00;for=1h;every=weekly",
            "2027-02-07 02:00",
            "UTC",
        ),
        (
            "at=2027-03-28 02:30;for=1h;every=daily;tz=Europe/Berlin",
            "2027-03-28 02:30",
            berlin,
        ),
        (
            "at=2027-09-05 00:30;for=1h;every=daily;tz=America/Santiago",
            "2027-09-05 00:30",
            "America/Santiago",
        ),
        ("cron=*/30 2 * * sun;for=10m", "", "UTC"),
        ("cron=@daily;for=10m", "", "UTC"),
        ("for=2h", "2027-01-15 23:00:07.25", "UTC"),
        (
            "until=07:00;tz=Europe/Berlin",
            "2027-01-16 00:00:07.25",
            berlin,
        ),
        (
            "at=2027-06-01 02:30;for=1h;tz=Europe/Berlin",
            "2027-06-01 02:30",
            berlin,
        ),
        (
            "at=2027-03-28 02:30;for=1h;tz=Europe/Berlin",
            "2027-03-28 01:30",
            berlin,
        ),
        (
            "at=2027-10-31 02:30;for=10m;tz=Europe/Berlin",
            "2027-10-31 02:30",
            berlin,
        ),
    ] {
        let silence = silence_from_flags(flags, now()).unwrap();
        let draft = silence.schedule_draft();
        // `@daily` may be stored in either form.
        if !flags.contains('@') {
            assert_eq!(
                (draft.at.as_str(), draft.time_zone.as_str()),
                (at, zone),
                "{flags}"
            );
        }
        for days in [0, 3, 400] {
            let later = now() + Duration::from_hours(24 * days);
            let applied = draft.check_declared(&NoNames, ID, later).unwrap();
            assert!(applied.has_same_definition(&silence), "{flags}: {draft:?}");
        }
    }
}

#[test]
fn a_start_that_depends_on_the_time_is_rejected() {
    for (at, every) in [("", ""), ("22:00", ""), ("22:00", "weekly")] {
        let draft = SilenceDraft {
            at: at.to_owned(),
            every: every.to_owned(),
            span: Some(Duration::from_hours(1)),
            ..SilenceDraft::default()
        };
        let problems = draft.check_declared(&NoNames, ID, now()).unwrap_err();
        assert!(
            problems.to_string().starts_with("at: needs a date"),
            "{problems}"
        );
    }
}

#[test]
fn a_past_window_is_valid_without_its_monitors() {
    let draft = SilenceDraft {
        at: "2026-05-01 10:00".to_owned(),
        until: "11:00".to_owned(),
        monitors: vec!["retired".to_owned()],
        ..SilenceDraft::default()
    };
    assert!(
        draft
            .check_declared(&NoNames, ID, now())
            .unwrap()
            .is_over(now())
    );
}

#[test]
fn an_unnamed_entry_never_overwrites_a_silence_from_the_command_line() {
    let daily =
        |at: &str| silence_from_flags(&format!("at={at};for=1h;every=daily"), now()).unwrap();
    let stored = [
        daily("01:00"),
        daily("02:00").replacing(None),
        daily("03:00").replacing(None),
    ];
    let pair = |times: &[&str]| {
        let declared: Vec<Silence> = times.iter().map(|at| daily(at)).collect();
        pair_with_stored(&declared.iter().collect::<Vec<_>>(), &stored)
    };
    assert_eq!(pair(&["01:00"]), [Some(0)]);
    assert_eq!(pair(&["04:00", "02:00", "05:00"]), [Some(2), Some(1), None]);
}
