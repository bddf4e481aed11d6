//! The outages behind the figures of a report. They have no reasons or comments, because reports
//! are passed on to customers.

use std::time::Duration;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

/// The maximum number of outages that a report lists.
const LISTED_MAX: usize = 200;

/// One incident's share of the downtime in a period. Ordered by start.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct CountedOutage {
    /// May be before the period.
    pub from: Time,
    pub monitor: MonitorId,
    /// May be after the period. `None` while ongoing.
    pub to: Option<Time>,
    /// The observed downtime within the period and outside maintenance.
    pub down: Duration,
}

/// The earliest outages of a report, and the sums of the others.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct CountedOutages {
    /// Oldest first.
    pub listed: Vec<CountedOutage>,
    pub omitted: usize,
    pub omitted_down: Duration,
}

impl Extend<CountedOutage> for CountedOutages {
    fn extend<I: IntoIterator<Item = CountedOutage>>(&mut self, outages: I) {
        for outage in outages {
            let index = self.listed.partition_point(|it| *it <= outage);
            self.listed.insert(index, outage);
            if self.listed.len() > LISTED_MAX
                && let Some(latest) = self.listed.pop()
            {
                self.omitted += 1;
                self.omitted_down += latest.down;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_model::id::IncidentId;

    use super::*;
    use crate::uptime::{Evaluable, MarkState, Span, Spans, UptimeLog, UptimeMark};

    const ID: MonitorId = MonitorId::from_bytes([1; 16]);

    fn outage(from: i64, to: Option<i64>, down: u64) -> CountedOutage {
        CountedOutage {
            from: Time::from_secs(from),
            monitor: ID,
            to: to.map(Time::from_secs),
            down: Duration::from_secs(down),
        }
    }

    #[test]
    fn the_outages_of_a_period_add_up_to_its_figures() {
        let at = Time::from_secs;
        let span = |from, to| Span {
            from: at(from),
            to: at(to),
        };
        let down = |number| MarkState::Down(ID, IncidentId::from_bytes([number; 16]));
        let mut log = UptimeLog::default();
        for (state, from, to) in [
            (MarkState::Running, 0, Some(500)),
            (MarkState::Running, 520, Some(1000)),
            (down(1), 10, Some(20)),
            (down(2), 90, Some(130)),
            // Overlaps the previous incident.
            (down(3), 120, Some(150)),
            // Partly and entirely in maintenance.
            (down(4), 190, Some(260)),
            (down(5), 300, Some(310)),
            // Flaps, and is partly unobserved.
            (down(6), 470, Some(480)),
            (down(6), 490, Some(530)),
            (down(7), 880, None),
        ] {
            let (from, to) = (at(from), to.map(at));
            log.take(&UptimeMark { state, from, to });
        }
        let maintenance = |_: MonitorId| Spans::from_iter([span(200, 250), span(300, 310)]);
        let log = log.at(at(1000)).excluding(&maintenance);
        let outages = log.counted_outages(ID, at(0), Evaluable::Yes, span(100, 900));
        let expected = [
            outage(90, Some(130), 30),
            outage(120, Some(150), 20),
            outage(190, Some(260), 20),
            outage(470, Some(530), 30),
            outage(880, None, 20),
        ];
        assert_eq!(outages, expected);
        let [uptime] = log.of(ID, at(0), Evaluable::Yes, [span(100, 900)]);
        assert_eq!((uptime.outages, uptime.down.as_secs()), (5, 120));
    }

    #[test]
    fn outages_beyond_the_limit_are_summed() {
        let mut all = CountedOutages::default();
        all.extend((0..203).rev().map(|from| outage(from, None, 2)));
        let earliest: Vec<_> = (0..200).map(|from| outage(from, None, 2)).collect();
        assert_eq!(all.listed, earliest);
        assert_eq!((all.omitted, all.omitted_down.as_secs()), (3, 6));
    }
}
