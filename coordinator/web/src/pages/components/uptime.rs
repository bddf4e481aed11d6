//! Uptime figures for pages: every period on detail pages, and one period in lists.

use std::time::Duration;

use vigilmon_api::api::UptimeLately;
use vigilmon_common::uptime::{LATELY, Percent, Uptime};

use super::format::format_duration;

/// The labels of the periods in [`LATELY`].
pub(crate) const PERIOD_LABELS: [&str; LATELY.len()] = ["24 hours", "7 days", "30 days", "90 days"];
/// The index of the period that lists show by default. In 30 days, a night's outage is still
/// visible and a minute's does not dominate.
pub(crate) const DEFAULT_PERIOD: usize = 2;
const NONE: &str = "–";

pub(crate) struct Figure {
    pub(crate) span: &'static str,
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
            uptime: format_uptime(uptime),
            observed: uptime.coverage().filter(|share| *share < Percent::ALL),
            maintenance: maintenance(uptime.maintenance),
        }
    }

    /// Such as ` (95.83% observed, 1h maintenance)`, or empty if neither applies.
    pub(crate) fn note(&self) -> String {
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

pub(crate) fn figures(uptimes: Option<&UptimeLately>) -> Vec<Figure> {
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
    pub(crate) fn of(uptimes: Option<&UptimeLately>) -> Self {
        let figures = figures(uptimes);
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
    use vigilmon_common::time::Time;
    use vigilmon_common::uptime::Span;

    use super::*;

    #[test]
    fn a_list_shows_thirty_days_and_all_periods_in_the_tooltip() {
        let uptimes = LATELY.map(|(_, span)| Uptime {
            span: Span {
                from: Time::EPOCH,
                to: Time::EPOCH + span,
            },
            observed: span.min(Duration::from_hours(24 * 45)),
            down: Duration::from_hours(1),
            maintenance: Duration::ZERO,
            outages: 1,
        });
        let listed = UptimeCell::of(Some(&uptimes));
        assert_eq!(listed.uptime, "99.86%");
        assert_eq!(
            listed.title,
            "Uptime in the last 24 hours: 95.83%, 7 days: 99.40%, 30 days: 99.86%, \
             90 days: 99.90% (50.00% observed)"
        );
        assert_eq!(UptimeCell::of(None).uptime, "–");
    }
}
