//! Tests daylight saving time: no scheduler's behavior causes a false alert, and a stopped job is
//! still detected.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};
use vigilmon_model::zones;

use super::*;

/// How a job scheduler handles skipped and repeated local times.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum DstBehavior {
    /// Runs whenever the clock shows the time: twice in the repeated hour, never in the gap.
    Wall,
    /// Runs at the first occurrence of a repeated time, and never in the gap.
    First,
    /// Runs at the second occurrence of a repeated time, and never in the gap.
    Second,
    /// Runs at the end of the gap.
    GapEnd,
    /// Delays a skipped time by the length of the gap.
    Shifted,
}

const DST_BEHAVIORS: [DstBehavior; 5] = [
    DstBehavior::Wall,
    DstBehavior::First,
    DstBehavior::Second,
    DstBehavior::GapEnd,
    DstBehavior::Shifted,
];

/// DST changes, and two time zones without DST.
const CHANGES: [(&str, &str); 8] = [
    ("Europe/Berlin", "2026-03-29T00:00:00Z"),
    ("Europe/Berlin", "2026-10-25T00:00:00Z"),
    ("America/New_York", "2026-03-08T06:00:00Z"),
    ("America/New_York", "2026-11-01T06:00:00Z"),
    ("Australia/Lord_Howe", "2026-04-04T15:00:00Z"),
    ("Australia/Lord_Howe", "2026-10-03T15:00:00Z"),
    ("Asia/Kathmandu", "2026-10-25T00:00:00Z"),
    ("UTC", "2026-10-25T00:00:00Z"),
];

const EXPRESSIONS: [&str; 13] = [
    "30 2 * * *",
    "0 2 * * *",
    "45 1 * * *",
    "15 1 * * *",
    "59 1 * * *",
    "0 3 * * *",
    "0 0 * * *",
    "*/10 2 * * *",
    "0,30 1-3 * * *",
    "*/10 * * * *",
    "7 * * * *",
    "*/30 * * * *",
    "*/4 * * * *",
];

fn stamp(time: Time) -> Timestamp {
    Timestamp::from_millisecond(time.as_millis()).unwrap()
}

fn time(stamp: Timestamp) -> Time {
    Time::from_millis(stamp.as_millisecond())
}

/// The local times that match the expression, according to an independent cron parser.
fn matching_times(expression: &str, from: DateTime, to: DateTime) -> Vec<DateTime> {
    let crontab = cronexpr::parse_crontab(&format!("{expression} UTC")).unwrap();
    let utc = |local: DateTime| TimeZone::UTC.to_timestamp(local).unwrap();
    let mut times = Vec::new();
    let mut last = utc(from);
    loop {
        last = crontab.find_next(last).unwrap().timestamp();
        let local = TimeZone::UTC.to_datetime(last);
        if local > to {
            return times;
        }
        times.push(local);
    }
}

/// The times at which a scheduler with this behavior runs the job.
fn runs(expression: &str, zone: &str, behavior: DstBehavior, from: Time, to: Time) -> Vec<Time> {
    let zone = zones::get(zone).unwrap();
    let (local_from, local_to) = (zone.to_datetime(stamp(from)), zone.to_datetime(stamp(to)));
    let mut times = Vec::new();
    for local in matching_times(expression, local_from, local_to) {
        let ambiguous = zone.to_ambiguous_timestamp(local);
        let by = |offset: jiff::tz::Offset| time(offset.to_timestamp(local).unwrap());
        match ambiguous.offset() {
            AmbiguousOffset::Unambiguous { offset } => times.push(by(offset)),
            AmbiguousOffset::Fold { before, after } => match behavior {
                DstBehavior::Wall => times.extend([by(before), by(after)]),
                DstBehavior::Second => times.push(by(after)),
                DstBehavior::First | DstBehavior::GapEnd | DstBehavior::Shifted => {
                    times.push(by(before))
                }
            },
            AmbiguousOffset::Gap { before, .. } => {
                let shifted = by(before);
                let change = zone.preceding(stamp(shifted)).next().unwrap();
                match behavior {
                    DstBehavior::GapEnd => times.push(time(change.timestamp())),
                    DstBehavior::Shifted => times.push(shifted),
                    DstBehavior::Wall | DstBehavior::First | DstBehavior::Second => {}
                }
            }
        }
    }
    times.sort();
    times.dedup();
    times
}

/// A heartbeat that was pinged 26 hours before the change.
fn world(expression: &str, zone: &str, change: Time) -> World {
    let mut world = World::begin(&cron(expression, zone), change - hours(26));
    world.success();
    world
}

#[test]
fn no_scheduler_behavior_causes_a_false_alert() {
    for (zone, change) in CHANGES {
        let change = at(change);
        for expression in EXPRESSIONS {
            for behavior in DST_BEHAVIORS {
                for (early, duration) in
                    [(secs(0), secs(0)), (secs(20), secs(0)), (secs(0), mins(9))]
                {
                    let mut world = world(expression, zone, change);
                    for run in runs(expression, zone, behavior, world.now, change + hours(28)) {
                        world.advance_to(run - early + duration);
                        world.success();
                    }
                    let context =
                        format!("{expression} in {zone}, {behavior:?}, {early:?} {duration:?}");
                    assert!(
                        world.incidents.is_empty(),
                        "{context}: {:?}",
                        world.incidents
                    );
                    let was_late = world.statuses.contains(&HeartbeatStatus::Late);
                    assert!(duration > early || !was_late, "{context}: late");
                }
            }
        }
    }
}

#[test]
fn a_stopped_job_is_detected_across_dst_changes() {
    let grace = CRON_GRACE_DEFAULT;
    for (zone, change) in CHANGES {
        let change = at(change);
        for expression in EXPRESSIONS {
            for quarter in 0..12_u64 {
                let stops_at = change - hours(1) + mins(20 * quarter) + secs(7);
                let mut world = world(expression, zone, change);
                let end = change + hours(50);
                for run in runs(expression, zone, DstBehavior::Wall, world.now, end) {
                    if run <= stops_at {
                        world.advance_to(run);
                        world.success();
                    }
                }
                // A repeated time is due at its second occurrence, up to an hour later. A ping
                // between the two satisfies both.
                let firsts = runs(expression, zone, DstBehavior::First, world.now, end);
                let missed = *firsts.iter().find(|run| **run > stops_at).unwrap();
                let context = format!("{expression} in {zone}, dead from {stops_at}");
                world.advance_to(missed + grace);
                assert!(world.incidents.is_empty(), "{context}: too early");
                world.advance_to(missed + hours(1) + grace + secs(1));
                assert_eq!(world.incidents.len(), 1, "{context}");
            }
        }
    }
}

#[test]
fn a_frequent_job_is_watched_through_the_repeated_hour() {
    // 02:00 to 03:00 local time occurs twice: at 00:00 UTC and at 01:00 UTC.
    let change = at("2026-10-25T00:00:00Z");
    for (last, alarm) in [
        ("2026-10-24T23:50:00Z", "2026-10-25T01:10:00Z"),
        ("2026-10-25T00:00:00Z", "2026-10-25T01:20:00Z"),
        ("2026-10-25T00:30:00Z", "2026-10-25T01:50:00Z"),
        ("2026-10-25T01:00:00Z", "2026-10-25T02:10:00Z"),
        ("2026-10-25T02:00:00Z", "2026-10-25T02:20:00Z"),
    ] {
        let mut world = world("*/10 * * * *", "Europe/Berlin", change);
        while world.now < at(last) {
            world.advance(mins(10));
            world.success();
        }
        world.advance_to(at(alarm));
        assert!(world.incidents.is_empty(), "{last}");
        world.advance(secs(1));
        assert_eq!(world.incidents.len(), 1, "{last}");
    }
}

#[test]
fn a_skipped_time_expects_no_ping() {
    let mut world = World::begin(
        &cron("30 2 * * *", "Europe/Berlin"),
        at("2026-03-28T01:30:00Z"),
    );
    world.success();
    let due = world.state.status_summary().due;
    assert_eq!(due, Some(at("2026-03-30T00:30:00Z")));
}

#[test]
fn a_repeated_time_accepts_a_ping_at_either_occurrence() {
    let begin = at("2026-10-24T00:30:00Z");
    let mut world = World::begin(&cron("30 2 * * *", "Europe/Berlin"), begin);
    world.success();
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-10-25T01:30:00Z"))
    );
    let mut twice = world.clone();
    for run in ["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z"] {
        twice.advance_to(at(run));
        twice.success();
        assert_eq!(
            twice.state.status_summary().due,
            Some(at("2026-10-26T01:30:00Z")),
            "{run}"
        );
    }
    world.advance_to(at("2026-10-25T01:40:00Z"));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.open().started_at, at("2026-10-25T01:30:00Z"));
}

#[test]
fn the_30_minute_shift_of_lord_howe_is_handled() {
    // 01:30 to 02:00 occurs twice on 5 April 2026. 02:00 to 02:30 is skipped on 4 October.
    let begin = at("2026-04-03T14:45:00Z");
    let mut world = World::begin(&cron("45 1 * * *", "Australia/Lord_Howe"), begin);
    world.success();
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-04-04T15:15:00Z"))
    );
    world.advance_to(at("2026-04-04T14:45:00Z"));
    world.success();
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-04-05T15:15:00Z"))
    );

    let begin = at("2026-10-02T15:45:00Z");
    let mut world = World::begin(&cron("15 2 * * *", "Australia/Lord_Howe"), begin);
    world.success();
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-10-04T15:15:00Z"))
    );
}

#[test]
fn intervals_are_unaffected_by_dst() {
    let mut world = World::begin(&every(hours(25)), at("2026-10-20T00:30:00Z"));
    let from = world.now;
    for run in runs(
        "30 2 * * *",
        "Europe/Berlin",
        DstBehavior::Second,
        from,
        from + hours(24 * 10),
    ) {
        world.advance_to(run);
        world.success();
    }
    assert!(world.incidents.is_empty());
}

#[test]
fn yearly_and_monthly_jobs_are_waited_for() {
    for (expression, begin, due) in [
        ("0 0 29 2 *", "2028-02-29T00:00:00Z", "2032-02-29T00:00:00Z"),
        ("0 0 29 2 *", "2026-01-01T00:00:00Z", "2028-02-29T00:00:00Z"),
        ("0 0 1 1 *", "2027-01-01T00:00:00Z", "2028-01-01T00:00:00Z"),
        ("0 0 L * *", "2026-12-31T00:00:00Z", "2027-01-31T00:00:00Z"),
        ("0 0 31 * *", "2026-12-31T00:00:00Z", "2027-01-31T00:00:00Z"),
        ("0 0 31 * *", "2027-01-31T00:00:00Z", "2027-03-31T00:00:00Z"),
        ("0 0 L 2 *", "2027-02-28T00:00:00Z", "2028-02-29T00:00:00Z"),
    ] {
        let mut world = World::begin(&cron(expression, "UTC"), at(begin));
        world.success();
        world.advance_to(at(due) + CRON_GRACE_DEFAULT);
        assert!(world.incidents.is_empty(), "{expression} from {begin}");
        world.advance(secs(1));
        assert_eq!(
            world.open().started_at,
            at(due),
            "{expression} from {begin}"
        );
    }
}
