use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};

use super::*;
use crate::uptime::{Judged, Mark, Marked, UptimeLog};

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
fn figures(period: Span, down: Duration, evaluation: Judged, now: Time) -> Figures {
    let (id, mut log) = (MonitorId::from_bytes([2; 16]), UptimeLog::default());
    let outage = Marked::Down(id, IncidentId::from_bytes([3; 16]));
    for (what, to) in [(Marked::Running, now), (outage, period.from + down)] {
        let (from, to) = (period.from, Some(to));
        log.take(&Mark { what, from, to });
    }
    let log = log.at(now);
    let member = Member {
        name: Name::parse("member").unwrap(),
        history: log.history(id, Time::EPOCH, evaluation),
        is_evaluated: evaluation == Judged::Yes,
    };
    let target = monthly("").target;
    Figures::new(target, period, &[&member], log.running_time(), now)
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
            let budget = |down| figures(period, down, Judged::Yes, now).budget.unwrap();
            assert_eq!(budget(total).remaining(), Ok(Duration::ZERO), "{month}");
            assert_eq!(budget(total + SECOND).remaining(), Err(SECOND), "{month}");
        }
    }
}

#[test]
fn a_paused_member_is_inactive_unless_it_was_observed_in_a_period_that_has_ended() {
    let period = monthly("").period("2026-11".parse().ok(), Time::EPOCH);
    let paused = |since, now| {
        let figures = figures(period, SECOND, Judged::NotSince(since), now);
        (figures.inactive_members, figures.budget.is_some())
    };
    let (during, after) = (period.from + DAY, period.to + DAY);
    assert_eq!(paused(during, period.to), (1, true));
    assert_eq!(paused(during, after), (0, true));
    assert_eq!(paused(period.from, during), (1, false));
    assert_eq!(paused(period.from, after), (1, false));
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
