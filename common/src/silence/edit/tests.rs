use proptest::prelude::*;

use super::*;
use crate::silence::tests::{NoNames, silence_from_flags};

const CREATED: &str = "2027-01-15T12:00:00Z";
const NOW: &str = "2027-01-17T12:00:00Z";

fn time(text: &str) -> Time {
    Time::parse_rfc3339(text).unwrap()
}

/// Creates a silence and edits it two days later. Both take flags such as `at=22:00;for=2h`.
fn edited(created: &str, flags: &str) -> Result<Silence, String> {
    edited_with_warning(created, flags).map(|(silence, _)| silence)
}

fn edited_with_warning(created: &str, flags: &str) -> Result<(Silence, Option<String>), String> {
    let stored = silence_from_flags(created, time(CREATED)).unwrap();
    let flags: BTreeMap<_, _> = flags
        .split(';')
        .filter_map(|flag| flag.split_once('='))
        .collect();
    let text = |name| flags.get(name).map(ToString::to_string);
    let span = text("for").map(|span| duration::parse(&span).unwrap());
    let until = text("until");
    let edit = SilenceEdit {
        reason: text("reason"),
        at: text("at"),
        every: text("every"),
        cron: text("cron"),
        time_zone: text("tz"),
        end: (span.is_some() || until.is_some()).then(|| (span, until.unwrap_or_default())),
        ..SilenceEdit::default()
    };
    let edited = edit.apply(&stored, &NoNames, time(NOW));
    let edited = edited.map_err(|problems| problems.to_string())?;
    assert_eq!(
        (edited.id, edited.name(), edited.created_at),
        (stored.id, stored.name(), stored.created_at)
    );
    let warning = edit.length_warning(&stored, &edited, time(NOW));
    Ok((edited, warning))
}

#[test]
fn an_edit_keeps_the_parts_of_the_schedule_that_it_omits() {
    let once = "at=2027-02-07 02:00;until=04:00;tz=Europe/Berlin";
    for (created, edit, expected) in [
        (once, "reason=later", once),
        (once, "at=05:00", "at=2027-02-07 04:00;for=2h"),
        (once, "at=2027-02-09 05:00", "at=2027-02-09 04:00;for=2h"),
        (once, "for=3h", "at=2027-02-07 01:00;for=3h"),
        (once, "until=06:00", "at=2027-02-07 01:00;for=4h"),
        (once, "until=06:00;tz=UTC", "at=2027-02-07 01:00;for=5h"),
        (
            once,
            "at=2027-02-09 22:00 Asia/Tokyo;until=23:00",
            "at=2027-02-09 13:00;for=1h",
        ),
        (once, "tz=UTC", "at=2027-02-07 02:00;for=2h"),
        (once, "cron=0 3 * * *;tz=UTC", "cron=0 3 * * *;for=2h"),
        ("for=3d", "for=4d", "for=4d"),
        ("for=3d", "until=15:00", "until=2027-01-17 15:00"),
        ("for=3d", "until=09:00", "until=2027-01-18 09:00"),
        (
            "cron=30 2 * * sun;for=1h",
            "at=04:15",
            "cron=15 4 * * sun;for=1h",
        ),
        (
            "cron=30 2 * * sun;for=1h",
            "at=04:15;every=daily",
            "at=04:15;every=daily;for=1h",
        ),
        (
            "at=2027-02-07 02:00;every=weekly;for=1h",
            "at=03:00",
            "at=2027-02-07 03:00;every=weekly;for=1h",
        ),
        (
            "at=22:00;until=07:00;every=daily;tz=Asia/Tokyo",
            "at=23:00",
            "at=23:00;until=07:00;every=daily;tz=Asia/Tokyo",
        ),
    ] {
        let expected = silence_from_flags(expected, time(CREATED)).unwrap();
        let edited = edited(created, edit).unwrap();
        assert_eq!(edited.schedule, expected.schedule, "{created}, {edit}");
        assert_eq!(edited.ended_at, None);
    }
}

#[test]
fn a_window_in_progress_ends_now_if_its_new_end_has_passed() {
    assert_eq!(
        edited("for=3d", "for=1d").unwrap().ended_at,
        Some(time(NOW))
    );
    let overnight = edited("at=2027-01-16 22:00;for=18h", "until=11:00");
    assert_eq!(overnight.unwrap().ended_at, Some(time(NOW)));
}

#[test]
fn an_edit_has_the_limits_of_a_new_silence() {
    let once = "at=2027-02-07 02:00;for=1h";
    for (created, edit, error) in [
        (once, "at=2026-02-07 02:00", "ends in the past"),
        ("for=3d", "at=2026-02-07 02:00", "ends in the past"),
        (once, "for=31d", "more than 30 days"),
        (once, "for=1h;until=05:00", "cannot be combined"),
        (once, "tz=Mars", "not a valid IANA time zone"),
        ("cron=*/30 2 * * *;for=5m", "at=04:00", "cannot be combined"),
    ] {
        let message = edited(created, edit).unwrap_err();
        assert!(message.contains(error), "{edit}: {message}");
    }
}

#[test]
fn an_edit_warns_only_if_it_changes_the_length_without_specifying_an_end() {
    let nightly = "at=02:00;until=03:00;every=daily;tz=Europe/Berlin";
    for (edit, lengths) in [
        ("at=04:00", Some("23h instead of 1h")),
        ("cron=30 2 * * sun", Some("30m instead of 1h")),
        ("cron=0 2,14 * * *", Some("13h instead of 1h")),
        ("at=2027-02-07 04:00;every=", Some("23h instead of 1h")),
        ("at=04:00;until=03:00", None),
        ("at=04:00;for=2h", None),
        ("cron=0 2 28 3 *", None),
        ("tz=Asia/Tokyo", None),
        ("reason=later", None),
    ] {
        let (_, warning) = edited_with_warning(nightly, edit).unwrap();
        let expected = lengths.map(|it| {
            format!(
                "the window now lasts {it}, because it still ends at 03:00; to move it, run the \
                 command again with `--for 1h`"
            )
        });
        assert_eq!(warning, expected, "{edit}");
    }
}

proptest! {
    #[test]
    fn moving_the_start_keeps_the_length_or_warns(
        half_hours in prop::array::uniform2(0..48_u32),
        end in prop::sample::select(&["until=03:15", "for=90m"][..]),
    ) {
        let [from, to] = half_hours.map(|it| format!("at={:02}:{:02}", it / 2, it % 2 * 30));
        let created = format!("{from};{end};every=daily");
        let [before, after] = ["reason=same", &to].map(|edit| {
            let (silence, warning) = edited_with_warning(&created, edit).unwrap();
            let window = silence.windows_after(time(NOW)).next().unwrap();
            (window.ends_at.since(window.starts_at), warning)
        });
        prop_assert_eq!(before.0 == after.0, after.1.is_none());
    }
}
