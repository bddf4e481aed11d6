//! The list of outages in a filtered uptime report.

use std::collections::HashMap;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use vigilmon_api::api::uptime::Report;
use vigilmon_common::plural::pluralize;
use vigilmon_common::uptime::{CountedOutage, Span};

use crate::pages::components::format::format_duration;

pub(super) struct OutageRow {
    pub(super) name: String,
    /// In the time zone of the report, which may differ from the browser's.
    pub(super) start: String,
    pub(super) downtime: String,
    /// Marks an outage that extends beyond the period.
    pub(super) note: &'static str,
}

pub(super) struct OutageTable {
    pub(super) rows: Vec<OutageRow>,
    /// Sums up the outages that are not listed.
    pub(super) omitted: Option<String>,
}

impl OutageTable {
    pub(super) fn of(report: &Report, period: Span, zone: &TimeZone) -> Self {
        let names: HashMap<_, _> = report.rows.iter().map(|it| (it.id, &it.name)).collect();
        let row = |outage: &CountedOutage| {
            let start = Timestamp::from_millisecond(outage.from.as_millis()).unwrap_or_default();
            let start = zone.to_datetime(start);
            Some(OutageRow {
                name: names.get(&outage.monitor)?.to_string(),
                start: start.strftime("%Y-%m-%d %H:%M:%S").to_string(),
                downtime: match outage.down.is_zero() {
                    true => "0s".to_owned(),
                    false => format_duration(outage.down),
                },
                note: note(outage, period),
            })
        };
        let outages = &report.outages;
        Self {
            rows: outages.listed.iter().filter_map(row).collect(),
            omitted: (outages.omitted > 0).then(|| {
                let count = pluralize(outages.omitted, "later outage");
                let down = format_duration(outages.omitted_down);
                format!("Not listed: {count} with {down} of downtime.")
            }),
        }
    }
}

fn note(outage: &CountedOutage, period: Span) -> &'static str {
    let ends_later = outage.to.map(|to| to > period.to);
    match (outage.from < period.from, ends_later) {
        (false, Some(false)) => "",
        (false, Some(true)) => "Ended after this period",
        (false, None) => "Ongoing",
        (true, Some(false)) => "Began before this period",
        (true, Some(true)) => "Began before and ended after this period",
        (true, None) => "Began before this period, ongoing",
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_common::id::MonitorId;
    use vigilmon_common::time::Time;

    use super::*;

    #[test]
    fn only_an_outage_that_extends_beyond_the_period_is_marked() {
        let period = Span {
            from: Time::from_secs(10),
            to: Time::from_secs(20),
        };
        for (from, to, expected) in [
            (10, Some(20), ""),
            (9, Some(20), "Began before this period"),
            (10, Some(21), "Ended after this period"),
            (10, None, "Ongoing"),
        ] {
            let outage = CountedOutage {
                from: Time::from_secs(from),
                monitor: MonitorId::from_bytes([1; 16]),
                to: to.map(Time::from_secs),
                down: Duration::ZERO,
            };
            assert_eq!(note(&outage, period), expected);
        }
    }
}
