//! Silence schedules and their validation, including DST changes.

use vigilmon_model::duration;

use super::*;
use crate::notify::route::RouteNames;

const NOW: &str = "2027-01-15T23:00:00Z";

pub(super) struct NoNames;

impl RouteNames for NoNames {
    fn monitor(&self, _: &str) -> Option<Name> {
        None
    }

    fn channel(&self, _: &str) -> Option<ChannelId> {
        None
    }
}

fn time(text: &str) -> Time {
    Time::parse_rfc3339(text).unwrap()
}

/// Creates a silence from flags such as `at=22:00;for=2h`.
pub(crate) fn silence_from_flags(flags: &str, now: Time) -> Result<Silence, String> {
    let flags: BTreeMap<_, _> = flags
        .split(';')
        .filter_map(|flag| flag.split_once('='))
        .collect();
    let text = |name| flags.get(name).copied().unwrap_or_default().to_owned();
    let draft = SilenceDraft {
        at: text("at"),
        every: text("every"),
        cron: text("cron"),
        until: text("until"),
        time_zone: text("tz"),
        span: flags.get("for").map(|span| duration::parse(span).unwrap()),
        monitors: flags
            .get("monitor")
            .iter()
            .map(ToString::to_string)
            .collect(),
        ..SilenceDraft::default()
    };
    draft
        .check(&NoNames, SilenceId::from_bytes([7; 16]), "admin", now)
        .map_err(|problems| problems.to_string())
}

/// The start (UTC) and length of the next two windows.
fn windows(flags: &str) -> String {
    let silence = silence_from_flags(flags, time(NOW)).unwrap();
    let shown = |one: Window| {
        format!(
            "{} {}",
            &one.starts_at.to_rfc3339()[5..16],
            duration::format(one.ends_at.since(one.starts_at))
        )
    };
    silence
        .windows_after(time(NOW))
        .take(2)
        .map(shown)
        .collect::<Vec<_>>()
        .join(", ")
}

#[test]
fn start_and_end_times_resolve_to_the_expected_windows() {
    for (flags, expected) in [
        ("for=30d", "01-15T23:00 30d"),
        ("until=7:00", "01-15T23:00 8h"),
        ("until=2027-01-17", "01-15T23:00 25h"),
        ("at=02:30;for=1h", "01-16T02:30 1h"),
        ("at=22:00;until=22:00", "01-15T23:00 23h"),
        (
            "at= 2027-02-01  2:30 ;for=1h;tz=asia/kathmandu",
            "01-31T20:45 1h",
        ),
        ("at=2027-02-01T02:30:00+01:00;for=1h", "02-01T01:30 1h"),
        (
            "at=22:00;until=07:00;every=Daily",
            "01-15T23:00 8h, 01-16T22:00 9h",
        ),
        (
            "at=2027-02-07 02:00;for=1h;every=weekly",
            "02-07T02:00 1h, 02-14T02:00 1h",
        ),
        ("cron=0 3 L * *;for=2h", "01-31T03:00 2h, 02-28T03:00 2h"),
    ] {
        assert_eq!(windows(flags), expected, "{flags}");
    }
}

#[test]
fn a_window_covers_both_interpretations_of_a_skipped_or_repeated_time() {
    for (zone, at, expected) in [
        (
            "Europe/Berlin",
            "03-28 02:30",
            "03-28T00:30 2h, 03-29T00:30 1h",
        ),
        (
            "Europe/Berlin",
            "10-31 02:30",
            "10-31T00:30 2h, 11-01T01:30 1h",
        ),
        (
            "America/New_York",
            "03-14 02:30",
            "03-14T06:30 2h, 03-15T06:30 1h",
        ),
        (
            "America/New_York",
            "11-07 01:30",
            "11-07T05:30 2h, 11-08T06:30 1h",
        ),
        (
            "Australia/Lord_Howe",
            "10-03 02:15",
            "10-02T15:15 1h30m, 10-03T15:15 1h",
        ),
        (
            "Australia/Lord_Howe",
            "04-04 01:45",
            "04-03T14:45 1h30m, 04-04T15:15 1h",
        ),
        (
            "Asia/Kathmandu",
            "03-28 02:30",
            "03-27T20:45 1h, 03-28T20:45 1h",
        ),
    ] {
        assert_eq!(
            windows(&format!("at=2027-{at};for=1h;every=daily;tz={zone}")),
            expected,
            "{zone}"
        );
    }
    let nights = "at=2027-03-27 22:00;until=07:00;every=daily;tz=Europe/Berlin";
    assert_eq!(windows(nights), "03-27T21:00 8h, 03-28T20:00 9h");
}

#[test]
fn all_validation_errors_are_reported_together() {
    for (flags, parts) in [
        (
            "monitor=none;at=25:00;tz=Berlin;every=hourly",
            &["`none`", "`25:00`", "`Berlin`", "`hourly`", "no end"][..],
        ),
        (
            "at=2027-01-01 10:00;for=1h",
            &["ends in the past", "incident exclude"],
        ),
        (
            "at=2027-02-02 10:00;until=2027-02-01 10:00",
            &["ends before it starts"],
        ),
        ("for=0s", &["ends before it starts"]),
        ("for=31d", &["`31d`", "30 days"]),
        ("cron=0 0 * 2,6,7 *;for=1d", &["without a break"]),
        ("cron=0 * * * *;for=1h", &["without a break"]),
        ("cron=0 3 * * *;until=2027-02-01 10:00", &["is recurring"]),
        (
            "cron=soon;at=10:00;for=1h;until=11:00",
            &["`soon`", "combined with --at", "combined with --for"],
        ),
    ] {
        let error = silence_from_flags(flags, time(NOW)).unwrap_err();
        assert!(
            parts.iter().all(|part| error.contains(part)),
            "{flags}: {error}"
        );
    }
}

#[test]
fn an_ended_silence_keeps_its_past_windows() {
    let (now, ended) = (time(NOW), time("2027-01-16T01:00:00Z"));
    let mut silence = silence_from_flags("at=22:00;until=07:00;every=daily", now).unwrap();
    silence.ended_at = Some(ended);
    assert_eq!(silence.holds_until(now), Some(ended));
    assert!(silence.has_begun(ended) && silence.is_over(ended));
    assert!(
        !silence_from_flags("at=02:00;for=1h", now)
            .unwrap()
            .has_begun(ended)
    );
}

#[test]
fn the_labels_of_silences_and_routes_have_the_limits_of_monitor_labels() {
    let label = |key: usize, value: usize| BTreeMap::from([("k".repeat(key), "é".repeat(value))]);
    let many = |count| {
        (0..count)
            .map(|n| (format!("k{n}"), String::new()))
            .collect()
    };
    for (labels, limit) in [
        (label(63, 200), None),
        (many(32), None),
        (label(64, 1), Some("at most 63")),
        (label(1, 201), Some("at most 200")),
        (many(33), Some("at most 32")),
    ] {
        let route = crate::notify::route::RouteDraft {
            labels: labels.clone(),
            ..Default::default()
        };
        let silence = SilenceDraft {
            labels,
            ..SilenceDraft::default()
        };
        let id = SilenceId::from_bytes([7; 16]);
        // Both drafts lack other fields.
        for problems in [
            route.check(&NoNames).unwrap_err(),
            silence.check(&NoNames, id, "admin", time(NOW)).unwrap_err(),
        ] {
            let found = problems.as_slice().iter().find(|it| it.field == "labels");
            let has_limit = found.map(|it| it.remedy.contains(limit.unwrap_or_default()));
            assert_eq!(has_limit, limit.map(|_| true), "{problems}");
        }
    }
}
