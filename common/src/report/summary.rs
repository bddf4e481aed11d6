//! Summarizes the figures of one period as the `data.report` object of a `report.uptime` event.
//!
//! Reports go to customers, so they contain only names and figures: no targets, labels or reasons. The
//! names of incoming alerts are derived from labels, so a channel that only receives reports gets none.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vigilmon_model::matcher::label_texts;
use vigilmon_model::name::has_labels;
use vigilmon_model::time::Time;

use super::{Frequency, Period, Target};
use crate::incident::{Incident, MonitorDetails};
use crate::incoming::ListEntry;
use crate::notify::body::Seconds;
use crate::notify::zone::Zone;
use crate::uptime::report::{Totals, worst_first};
use crate::uptime::{Percent, Uptime};

/// The event type of a report.
pub const EVENT: &str = "report.uptime";
/// The longest list in a report.
const LIST_MAX: usize = 200;

/// A monitor or heartbeat that a report covers.
#[derive(Clone, Debug)]
pub struct ReportItem {
    pub name: String,
    pub uptime: Uptime,
    /// Whether it is down when the report is created.
    pub is_down: bool,
}

/// A report within an event. Each list is sorted worst first and may be truncated.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Summary {
    /// As [`Period`] displays it.
    pub period: String,
    pub tz: String,
    pub since: Time,
    pub until: Time,
    /// Weighted by observed time. `None` if nothing was observed.
    pub uptime_percent: Option<f64>,
    pub coverage_percent: Option<f64>,
    pub target_percent: Option<f64>,
    pub outages: usize,
    pub below_target: Vec<String>,
    pub down: Vec<String>,
    pub not_observed: Vec<String>,
    /// The number of covered monitors and heartbeats.
    pub total: usize,
    pub counts: Counts,
    pub monitors: Vec<MonitorFigures>,
    /// The report in the dashboard. `None` for a channel that only receives reports.
    pub url: Option<String>,
    /// `None` for a channel that only receives reports.
    pub firing: Option<Firing>,
}

/// The critical incoming alerts that are firing when a report is created.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Firing {
    /// The number of alerts, including those that the list omits.
    pub total: usize,
    /// Sorted by name.
    pub alerts: Vec<ListEntry>,
}

impl Firing {
    /// Those among `incidents` that have all of `labels`.
    pub fn among<'a>(
        incidents: impl Iterator<Item = &'a Incident>,
        labels: &BTreeMap<String, String>,
    ) -> Self {
        let mut firing: Vec<&MonitorDetails> = incidents
            .filter_map(Incident::firing_critical_alert)
            .filter(|it| has_labels(&it.labels, labels))
            .collect();
        firing.sort_by(|a, b| a.name.cmp(&b.name));
        let total = firing.len();
        let mut alerts = ListEntry::of_alerts(firing);
        alerts.truncate(LIST_MAX);
        Self { total, alerts }
    }
}

/// Numbers of monitors, including those that the lists omit.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Counts {
    pub below_target: usize,
    pub down: usize,
    pub not_observed: usize,
    pub with_downtime: usize,
}

/// The same fields as a row of `vigilmon uptime -o json`.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct MonitorFigures {
    pub name: String,
    pub since: Time,
    pub until: Time,
    pub uptime_percent: Option<f64>,
    pub coverage_percent: Option<f64>,
    pub observed_seconds: Seconds,
    pub down_seconds: Seconds,
    pub outages: usize,
    pub maintenance_seconds: Seconds,
}

impl Summary {
    /// Monitors with equal figures keep their order.
    #[must_use]
    pub fn new(
        period: &Period,
        zone: &Zone,
        target: Option<Target>,
        mut covered: Vec<ReportItem>,
        url: Option<String>,
    ) -> Self {
        covered.sort_by_key(|it| worst_first(&it.uptime));
        let totals = Totals::of(covered.iter().map(|it| &it.uptime));
        let list = |matches: &dyn Fn(&ReportItem) -> bool| {
            let all: Vec<&ReportItem> = covered.iter().filter(|it| matches(it)).collect();
            let names = all.iter().take(LIST_MAX).map(|it| it.name.clone());
            (names.collect::<Vec<_>>(), all.len())
        };
        let below_target = list(&|it| target.is_some_and(|target| is_below(&it.uptime, target)));
        let down = list(&|it| it.is_down);
        let not_observed = list(&|it| it.uptime.observed.is_zero());
        Self {
            period: period.to_string(),
            tz: zone.name().unwrap_or("UTC").to_owned(),
            since: period.span.from,
            until: period.span.to,
            uptime_percent: totals.uptime().map(Percent::as_f64),
            coverage_percent: totals.coverage().map(Percent::as_f64),
            target_percent: target.map(Target::as_f64),
            outages: totals.outages,
            counts: Counts {
                below_target: below_target.1,
                down: down.1,
                not_observed: not_observed.1,
                with_downtime: list(&|it| !it.uptime.down.is_zero()).1,
            },
            below_target: below_target.0,
            down: down.0,
            not_observed: not_observed.0,
            total: covered.len(),
            monitors: covered.iter().take(LIST_MAX).map(figures).collect(),
            url,
            firing: None,
        }
    }
}

/// The dashboard's report for a period, with the same filter.
#[must_use]
pub fn dashboard_link(
    public_url: &str,
    period: &Period,
    zone: &Zone,
    labels: &BTreeMap<String, String>,
) -> String {
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    let last_day = period.end.yesterday().unwrap_or(period.end);
    query.append_pair("since", &period.start.to_string());
    query.append_pair("until", &last_day.to_string());
    query.append_pair("tz", zone.name().unwrap_or("UTC"));
    for label in label_texts(labels) {
        query.append_pair("label", &label);
    }
    let base = public_url.trim_end_matches('/');
    format!("{base}/reports/uptime?{}", query.finish())
}

fn is_below(uptime: &Uptime, target: Target) -> bool {
    !target.is_met(uptime.observed.saturating_sub(uptime.down), uptime.observed)
}

fn figures(ReportItem { name, uptime, .. }: &ReportItem) -> MonitorFigures {
    MonitorFigures {
        name: name.clone(),
        since: uptime.span.from,
        until: uptime.span.to,
        uptime_percent: uptime.uptime().map(Percent::as_f64),
        coverage_percent: uptime.coverage().map(Percent::as_f64),
        observed_seconds: Seconds(uptime.observed),
        down_seconds: Seconds(uptime.down),
        outages: uptime.outages,
        maintenance_seconds: Seconds(uptime.maintenance),
    }
}

/// A report for November 2026. Each monitor has a name, the observed days and the seconds of
/// downtime. The one named `mail` is down.
pub(crate) fn sample(target: Option<f64>, monitors: &[(&str, u64, u64)]) -> Summary {
    let span = crate::uptime::Span {
        from: Time::from_secs(1_793_491_200),
        to: Time::from_secs(1_796_083_200),
    };
    let period = Period {
        every: Frequency::Monthly,
        start: jiff::civil::date(2026, 11, 1),
        end: jiff::civil::date(2026, 12, 1),
        span,
    };
    let covered = monitors.iter().map(|&(name, days, down)| ReportItem {
        name: name.to_owned(),
        uptime: Uptime {
            span,
            observed: Duration::from_hours(24 * days),
            down: Duration::from_secs(down),
            maintenance: Duration::ZERO,
            outages: usize::from(down > 0),
        },
        is_down: name == "mail",
    });
    let target = target.and_then(|it| Target::parse(&it.to_string()));
    Summary::new(&period, &Zone::default(), target, covered.collect(), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_selects_the_days_of_the_period() {
        let period = Period {
            every: Frequency::Weekly,
            start: jiff::civil::date(2026, 10, 26),
            end: jiff::civil::date(2026, 11, 2),
            span: crate::uptime::Span {
                from: Time::EPOCH,
                to: Time::EPOCH,
            },
        };
        let link = dashboard_link("", &period, &Zone::default(), &BTreeMap::new());
        assert_eq!(
            link,
            "/reports/uptime?since=2026-10-26&until=2026-11-01&tz=UTC"
        );
    }

    #[test]
    fn a_target_is_compared_with_the_exact_uptime() {
        let monitors = [("equal", 30, 2_592), ("lower", 30, 2_593), ("new", 0, 0)];
        assert_eq!(sample(Some(99.9), &monitors).below_target, ["lower"]);
        let monitors = [("higher", 30, 25), ("lower", 30, 26)];
        assert_eq!(sample(Some(99.999), &monitors).below_target, ["lower"]);
    }

    #[test]
    fn the_total_is_weighted_and_includes_what_the_lists_omit() {
        let mut monitors = vec![("good", 30, 0); 10];
        monitors.extend([("bad", 1, 86_400); 300]);
        let report = sample(Some(99.0), &monitors);
        assert_eq!((report.uptime_percent, report.total), (Some(50.0), 310));
        assert_eq!(report.counts.below_target, 300);
        assert_eq!(report.below_target.len(), LIST_MAX);
        assert!(report.monitors.iter().all(|it| it.name == "bad"));
    }
}
