//! Uptime figures for pages: the completed periods on detail pages, and one period in lists.

use std::time::Duration;

use vigilmon_api::api::RecentUptimes;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Percent, UPTIME_PERIODS, Uptime};

use super::format::{HtmlTime, format_duration};

/// The labels of the periods in [`UPTIME_PERIODS`].
pub(crate) const PERIOD_LABELS: [&str; UPTIME_PERIODS.len()] =
    ["24 hours", "7 days", "30 days", "90 days"];
/// The index of the period that lists show by default. In 30 days, a night's outage is still
/// visible and a minute's does not dominate.
pub(crate) const DEFAULT_PERIOD: usize = 2;
const NONE: &str = "–";

pub(crate) struct Figure {
    pub(crate) span: &'static str,
    /// The creation time, which replaces `span` if the period starts before it.
    pub(crate) since: Option<HtmlTime>,
    pub(crate) uptime: String,
    /// The observed share of the period, if it is below 100%.
    pub(crate) observed: Option<Percent>,
    /// The time in maintenance windows, if there was any.
    pub(crate) maintenance: Option<String>,
}

impl Figure {
    fn of((span, uptime): (&'static str, &Uptime)) -> Self {
        Self {
            span,
            since: None,
            uptime: format_uptime(uptime),
            observed: uptime.coverage().filter(|share| *share < Percent::ALL),
            maintenance: maintenance(uptime.maintenance),
        }
    }

    /// Such as ` (95.83% observed, 1h maintenance)`, or empty if neither applies.
    fn note(&self) -> String {
        let observed = self.observed.map(|share| format!("{share} observed"));
        let maintenance = self
            .maintenance
            .as_ref()
            .map(|it| format!("{it} maintenance"));
        let notes: Vec<String> = observed.into_iter().chain(maintenance).collect();
        match notes.is_empty() {
            true => String::new(),
            false => format!(" ({})", notes.join(", ")),
        }
    }
}

/// The periods that a monitor or heartbeat has completed. The others would all have the same value,
/// so one figure since its creation replaces them.
pub(crate) fn figures(uptimes: Option<&RecentUptimes>, created_at: Time, now: Time) -> Vec<Figure> {
    let is_completed = |(_, length): &&(&str, Duration)| *length <= now.since(created_at);
    let completed = UPTIME_PERIODS.iter().filter(is_completed).count();
    let mut figures = all_periods(uptimes).into_iter();
    let mut shown: Vec<Figure> = figures.by_ref().take(completed).collect();
    shown.extend(figures.next_back().map(|longest| Figure {
        since: Some(HtmlTime::day(created_at)),
        ..longest
    }));
    shown
}

fn all_periods(uptimes: Option<&RecentUptimes>) -> Vec<Figure> {
    let uptimes = uptimes.into_iter().flatten();
    PERIOD_LABELS
        .into_iter()
        .zip(uptimes)
        .map(Figure::of)
        .collect()
}

/// The uptime in a row of a list.
pub(crate) struct UptimeCell {
    pub(crate) uptime: String,
    /// The tooltip, which lists all periods.
    pub(crate) title: String,
}

impl UptimeCell {
    pub(crate) fn of(uptimes: Option<&RecentUptimes>) -> Self {
        let figures = all_periods(uptimes);
        let all = figures
            .iter()
            .map(|one| format!("{}: {}{}", one.span, one.uptime, one.note()));
        Self {
            uptime: uptimes.map_or_else(
                || NONE.to_owned(),
                |all| format_uptime(&all[DEFAULT_PERIOD]),
            ),
            title: format!("Uptime in the last {}", all.collect::<Vec<_>>().join(", ")),
        }
    }
}

/// The time in maintenance windows, unless it is zero.
pub(crate) fn maintenance(length: Duration) -> Option<String> {
    (!length.is_zero()).then(|| format_duration(length))
}

fn format_uptime(uptime: &Uptime) -> String {
    percentage(uptime.uptime())
}

/// A percentage, or a dash if nothing was observed.
pub(crate) fn percentage(share: Option<Percent>) -> String {
    share.map_or_else(|| NONE.to_owned(), |share| share.to_string())
}

#[cfg(test)]
mod tests {
    use vigilmon_common::uptime::{DAY, Span};

    use super::*;

    fn uptimes() -> RecentUptimes {
        UPTIME_PERIODS.map(|(_, span)| Uptime {
            span: Span {
                from: Time::EPOCH,
                to: Time::EPOCH + span,
            },
            observed: span.min(Duration::from_hours(24 * 45)),
            down: Duration::from_hours(1),
            maintenance: Duration::ZERO,
            outages: 1,
        })
    }

    #[test]
    fn one_figure_replaces_the_periods_that_are_not_completed() {
        for (age, expected) in [
            (Duration::from_mins(1), "since 99.90%"),
            (DAY, "24 hours 95.83%, since 99.90%"),
            (DAY * 2, "24 hours 95.83%, since 99.90%"),
            (
                DAY * 100,
                "24 hours 95.83%, 7 days 99.40%, 30 days 99.86%, 90 days 99.90%",
            ),
        ] {
            let text =
                |it: &Figure| format!("{} {}", it.since.map_or(it.span, |_| "since"), it.uptime);
            let shown = figures(Some(&uptimes()), Time::EPOCH, Time::EPOCH + age);
            assert_eq!(Vec::from_iter(shown.iter().map(text)).join(", "), expected);
        }
    }

    #[test]
    fn a_list_shows_thirty_days_and_all_periods_in_the_tooltip() {
        let listed = UptimeCell::of(Some(&uptimes()));
        assert_eq!(listed.uptime, "99.86%");
        assert_eq!(
            listed.title,
            "Uptime in the last 24 hours: 95.83%, 7 days: 99.40%, 30 days: 99.86%, \
             90 days: 99.90% (50.00% observed)"
        );
        assert_eq!(UptimeCell::of(None).uptime, "–");
    }
}
