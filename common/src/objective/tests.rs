use std::ops::Range;
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};

use super::*;
use crate::uptime::{Evaluable, MarkState, Spans, UptimeLog, UptimeMark};

const SECOND: Duration = Duration::from_secs(1);

fn monthly(time_zone: &str) -> Objective {
    let draft = ObjectiveDraft {
        name: "api".to_owned(),
        labels: [("service".to_owned(), "api".to_owned())].into(),
        target: "99.9".to_owned(),
        window: "month".to_owned(),
        time_zone: time_zone.to_owned(),
    };
    let id = ObjectiveId::from_bytes([1; 16]);
    draft.check(id, ProjectId::DEFAULT, Time::EPOCH).unwrap()
}

/// The figures of one member that was down for the first `down` of the period.
fn figures(period: Span, down: Duration, evaluation: Evaluable, now: Time) -> ObjectiveStats {
    let (id, mut log) = (MonitorId::from_bytes([2; 16]), UptimeLog::default());
    let outage = MarkState::Down(id, IncidentId::from_bytes([3; 16]));
    for (state, to) in [(MarkState::Running, now), (outage, period.from + down)] {
        let (from, to) = (period.from, Some(to));
        log.take(&UptimeMark { state, from, to });
    }
    let log = log.at(now);
    let member = Member {
        name: Name::parse("member").unwrap(),
        history: log.history(id, Time::EPOCH, evaluation),
        is_evaluated: evaluation == Evaluable::Yes,
    };
    let target = monthly("").target;
    ObjectiveStats::new(target, period, &[&member], log.running_time(), now)
}

#[test]
fn the_budget_of_a_month_is_exact_from_its_first_day() {
    // Berlin's October has an additional hour.
    for (month, zone, millis) in [
        ("2026-11", "", 2_592_000),
        ("2026-10", "Europe/Berlin", 2_682_000),
    ] {
        let (objective, total) = (monthly(zone), Duration::from_millis(millis));
        let period = objective.period(month.parse().ok(), Time::EPOCH);
        assert_eq!(objective.period(None, period.from), period);
        for now in [period.from + DAY, period.to + DAY] {
            let budget = |down| figures(period, down, Evaluable::Yes, now).budget.unwrap();
            assert_eq!(budget(total).remaining(), Ok(Duration::ZERO), "{month}");
            assert_eq!(budget(total + SECOND).remaining(), Err(SECOND), "{month}");
        }
    }
}

#[test]
fn a_paused_member_is_inactive_unless_it_was_observed_in_a_period_that_has_ended() {
    let period = monthly("").period("2026-11".parse().ok(), Time::EPOCH);
    let paused = |since, now| {
        let figures = figures(period, SECOND, Evaluable::NotSince(since), now);
        (figures.inactive_members, figures.budget.is_some())
    };
    let (during, after) = (period.from + DAY, period.to + DAY);
    assert_eq!(paused(during, period.to), (1, true));
    assert_eq!(paused(during, after), (0, true));
    assert_eq!(paused(period.from, during), (1, false));
    assert_eq!(paused(period.from, after), (1, false));
}

/// The least observed member of an ended month, in which `b` is always evaluated. The arguments are days of
/// that month: the creation of `a`, and when the engine was stopped, `a` was paused, and `a` was in maintenance.
fn least_observed(created: u32, [stopped, paused, maintenance]: [Range<u32>; 3]) -> Option<String> {
    let period = monthly("").period("2026-11".parse().ok(), Time::EPOCH);
    let (day, now) = (|n: u32| period.from + DAY * n, period.to + DAY);
    let [a, b] = [2, 3].map(|it| MonitorId::from_bytes([it; 16]));
    let mut log = UptimeLog::default();
    for (state, days) in [
        (MarkState::Running, 0..stopped.start),
        (MarkState::Running, stopped.end..31),
        (MarkState::Unevaluated(a), paused),
    ] {
        let (from, to) = (day(days.start), Some(day(days.end)));
        log.take(&UptimeMark { state, from, to });
    }
    let window = Span {
        from: day(maintenance.start),
        to: day(maintenance.end),
    };
    let windows = |id| Spans::from_iter((id == a).then_some(window));
    let log = log.at(now).excluding(&windows);
    let members = [("a", a, created), ("b", b, 0)].map(|(name, id, created)| Member {
        name: Name::parse(name).unwrap(),
        history: log.history(id, day(created), Evaluable::Yes),
        is_evaluated: true,
    });
    let figures = ObjectiveStats::new(
        monthly("").target,
        period,
        &members.each_ref(),
        log.running_time(),
        now,
    );
    figures
        .least_observed
        .map(|(name, coverage)| format!("{name} {coverage}"))
}

#[test]
fn only_a_members_own_gaps_make_it_the_least_observed() {
    const NEVER: Range<u32> = 1..1;
    for (created, periods, expected) in [
        (0, [NEVER, 15..31, NEVER], Some("a 50.00%")),
        (20, [21..24, 24..25, NEVER], Some("a 60.00%")),
        // It is inactive instead.
        (0, [NEVER, 0..31, NEVER], None),
        (0, [21..24, NEVER, NEVER], None),
        (20, [NEVER, NEVER, NEVER], None),
        (0, [NEVER, 5..10, 0..20], None),
        (20, [21..24, 21..24, NEVER], None),
        (0, [21..24, NEVER, 0..20], None),
    ] {
        let actual = least_observed(created, periods.clone());
        assert_eq!(actual.as_deref(), expected, "{created} {periods:?}");
    }
}

#[test]
fn a_window_is_a_month_or_up_to_90_whole_days() {
    for (text, expected) in [
        ("", "30d"),
        (" Month ", "month"),
        ("24h", "1d"),
        ("90d", "90d"),
    ] {
        assert_eq!(Window::parse(text).unwrap().to_string(), expected);
    }
    for text in [
        "0d",
        "91d",
        "36h",
        "1d1ms",
        "1m",
        "-1d",
        "monthly",
        "99999999999d",
    ] {
        assert_eq!(Window::parse(text), None, "{text}");
    }
}
