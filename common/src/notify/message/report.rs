//! Renders uptime reports: a summary for every channel, and a table of monitors for email.

use vigilmon_model::plural::pluralize;

use super::{Marker, Message, span};
use crate::incoming::ListEntry;
use crate::notify::zone::Zone;
use crate::report::{MonitorFigures, Summary};

/// The number of monitors that one fact lists.
const LISTED_MAX: usize = 10;

/// A monitor in the table of an email.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Row {
    pub name: String,
    /// A percentage, or `not observed`.
    pub uptime: String,
    /// A late start, downtime, outages and gaps. Empty if there were none.
    pub detail: String,
    pub is_below_target: bool,
}

pub(super) fn of_report(report: &Summary) -> Message {
    let period = &report.period;
    let title = match report.uptime_percent {
        Some(uptime) if report.total > 1 => {
            format!("REPORT: {} average uptime in {period}", percent(uptime))
        }
        Some(uptime) => format!("REPORT: {} uptime in {period}", percent(uptime)),
        None if report.total == 0 => format!("REPORT: no monitors in {period}"),
        None => format!("REPORT: no uptime data in {period}"),
    };
    let mut message = Message::new(Marker::Grey, title);
    message.link.clone_from(&report.url);
    message.link_to = "report";
    let monitors = match (report.total, report.outages) {
        (0, _) => "none match this report in this period".to_owned(),
        (total, _) if report.uptime_percent.is_none() => total.to_string(),
        (total, 0) => format!("{total}, with no outages"),
        (total, outages) => format!("{total}, with {}", pluralize(outages, "outage")),
    };
    message.add_fact("Monitors", monitors);
    if let Some(share) = partial_coverage(report.uptime_percent, report.coverage_percent) {
        message.add_fact("Observed", format!("{share} of the time"));
    }
    let counts = report.counts;
    let with_downtime = report.monitors.iter();
    let with_downtime = with_downtime.filter(|it| !it.down_seconds.0.is_zero());
    match report.target_percent {
        Some(target) if counts.below_target > 0 => {
            let below = with_downtime.filter(|it| report.below_target.contains(&it.name));
            let below = list(below.map(with_figures), counts.below_target);
            message.add_fact("", format!("Below {target}%: {below}"));
        }
        Some(target) if report.uptime_percent.is_some() => {
            let scope = match report.total {
                1 => "",
                _ => " by each observed monitor",
            };
            message.add_fact("Target", format!("{target}%, met{scope}"));
        }
        Some(_) => {}
        None => {
            let affected = list(with_downtime.map(with_figures), counts.with_downtime);
            message.add_fact("Downtime", affected);
        }
    }
    let added = report
        .monitors
        .iter()
        .filter_map(|it| Some(format!("{} ({})", it.name, late_start(it, report)?)));
    message.add_fact("Added", list(added.clone(), added.count()));
    message.add_fact("Down now", list(report.down.iter().cloned(), counts.down));
    if let Some(firing) = &report.firing {
        let shown = firing.alerts.iter().take(LISTED_MAX);
        message.add_fact("Firing now", ListEntry::join(shown, firing.total));
    }
    let not_observed = report.not_observed.iter().cloned();
    message.add_fact("Not observed", list(not_observed, counts.not_observed));
    message
}

/// The table of an email, worst first.
#[must_use]
pub fn rows(report: &Summary) -> Vec<Row> {
    let row = |monitor: &MonitorFigures| {
        let (down, maintenance) = (monitor.down_seconds.0, monitor.maintenance_seconds.0);
        let details = [
            late_start(monitor, report),
            (!down.is_zero()).then(|| format!("{} down", span(down))),
            (monitor.outages > 0).then(|| pluralize(monitor.outages, "outage")),
            (!maintenance.is_zero()).then(|| format!("{} maintenance", span(maintenance))),
            partial_coverage(monitor.uptime_percent, monitor.coverage_percent)
                .map(|it| format!("{it} observed")),
        ];
        Row {
            name: monitor.name.clone(),
            uptime: uptime(monitor),
            detail: details.into_iter().flatten().collect::<Vec<_>>().join(", "),
            is_below_target: report.below_target.contains(&monitor.name),
        }
    };
    report.monitors.iter().map(row).collect()
}

/// The text part of an email: the message, followed by one line per monitor.
#[must_use]
pub fn email_text(message: &Message, report: &Summary) -> String {
    let mut text = message.to_text();
    if report.total > 0 {
        text.push_str(&format!("\nUptime by monitor ({}):\n", report.tz));
    }
    for row in rows(report) {
        text.push_str(&match row.detail.as_str() {
            "" => format!("- {}: {}\n", row.name, row.uptime),
            detail => format!("- {}: {} ({detail})\n", row.name, row.uptime),
        });
    }
    let omitted = report.total.saturating_sub(report.monitors.len());
    if omitted > 0 {
        text.push_str(&format!("- and {omitted} more\n"));
    }
    text
}

/// Formats a figure as `vigilmon uptime` does.
#[must_use]
pub fn percent(value: f64) -> String {
    if value < 100.0 {
        format!("{value:.2}%")
    } else {
        "100%".to_owned()
    }
}

fn uptime(monitor: &MonitorFigures) -> String {
    let figure = monitor.uptime_percent.map(percent);
    figure.unwrap_or_else(|| "not observed".to_owned())
}

/// The observed share behind an uptime figure, unless it is 100%. It may be rounded down to zero.
fn partial_coverage(uptime: Option<f64>, coverage: Option<f64>) -> Option<String> {
    uptime.and(coverage).filter(|it| *it < 100.0).map(percent)
}

/// Such as `since 2027-01-31`, if the monitor was created within the period.
fn late_start(monitor: &MonitorFigures, report: &Summary) -> Option<String> {
    let since = Some(monitor.since).filter(|since| *since > report.since)?;
    let local = Zone::from_stored(Some(report.tz.clone())).format(since);
    Some(format!("since {}", local.split(' ').next()?))
}

fn with_figures(monitor: &MonitorFigures) -> String {
    let down = span(monitor.down_seconds.0);
    format!("{} {} ({down} down)", monitor.name, uptime(monitor))
}

fn list(items: impl Iterator<Item = String>, count: usize) -> String {
    let listed: Vec<String> = items.take(LISTED_MAX).collect();
    match count.saturating_sub(listed.len()) {
        0 => listed.join(", "),
        rest => format!("{} and {rest} more", listed.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{Firing, sample};

    #[test]
    fn a_report_lists_missed_targets_outages_and_gaps() {
        let monitors = [("legacy", 0, 0), ("mail", 30, 0), ("shop", 30, 15_300)];
        let report = sample(Some(99.9), &monitors);
        assert_eq!(
            email_text(&of_report(&report), &report),
            "REPORT: 99.70% average uptime in 2026-11\n\n\
             Monitors: 3, with 1 outage\n\
             Observed: 66.66% of the time\n\
             Below 99.9%: shop 99.40% (4h 15m down)\n\
             Down now: mail\n\
             Not observed: legacy\n\n\
             Uptime by monitor (UTC):\n\
             - shop: 99.40% (4h 15m down, 1 outage)\n\
             - mail: 100%\n\
             - legacy: not observed\n"
        );
    }

    #[test]
    fn the_uptime_of_one_monitor_is_not_called_an_average() {
        let report = sample(None, &[("shop", 30, 15_300)]);
        assert_eq!(of_report(&report).title, "REPORT: 99.40% uptime in 2026-11");
    }

    #[test]
    fn a_figure_from_a_few_seconds_shows_its_observed_share() {
        let mut report = sample(None, &[("a", 30, 0)]);
        report.coverage_percent = Some(0.0);
        let text = of_report(&report).to_text();
        assert!(text.contains("Observed: 0.00% of the time"), "{text}");
    }

    #[test]
    fn empty_long_and_successful_reports_state_their_result() {
        for (report, expected) in [
            (sample(Some(99.0), &[]), "Monitors: none match"),
            (sample(None, &[("a", 0, 0)]), "no uptime data in 2026-11"),
            (sample(Some(99.0), &[("a", 30, 60)]), "Target: 99%, met\n"),
            (
                sample(Some(99.0), &[("a", 30, 60); 2]),
                "met by each observed monitor\n",
            ),
            (sample(None, &[("a", 30, 60)]), "Downtime: a 99.99% (1m"),
            (sample(None, &[("a", 30, 60); 201]), "down) and 191 more\n"),
            (sample(None, &[("a", 30, 60); 201]), "\n- and 1 more\n"),
        ] {
            let text = email_text(&of_report(&report), &report);
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn a_monitor_from_within_the_period_shows_its_local_start_date() {
        let mut report = sample(None, &[("store", 30, 0)]);
        report.monitors[0].since = report.until - std::time::Duration::from_hours(25);
        for (zone, date) in [("UTC", "2026-11-29"), ("Asia/Tokyo", "2026-11-30")] {
            zone.clone_into(&mut report.tz);
            let text = email_text(&of_report(&report), &report);
            for start in ["Added: store", "- store: 100%"] {
                assert!(
                    text.contains(&format!("{start} (since {date})\n")),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn firing_alerts_are_listed_also_without_monitors() {
        let text = |rules: usize| {
            let entry = |n| ListEntry {
                name: format!("Rule{n} (2 alerts)"),
                count: 2,
            };
            let mut report = sample(None, &[]);
            report.firing = Some(Firing {
                total: 2 * rules,
                alerts: (0..rules).map(entry).collect(),
            });
            of_report(&report).to_text()
        };
        assert!(!text(0).contains("Firing now"));
        assert!(text(1).contains("Firing now: Rule0 (2 alerts)\n"));
        assert!(text(12).contains("Rule9 (2 alerts) and 4 more\n"));
    }
}
