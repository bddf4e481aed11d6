//! Decides which period a report covers and when it is due.

use std::fmt;

use jiff::civil::{self, Date};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use vigilmon_model::time::Time;

use super::{Frequency, ReportSettings};
use crate::notify::zone::Zone;
use crate::uptime::Span;

/// How far a change of time zone can put a reported date ahead of the local date, in days.
const DAYS_AHEAD_MAX: i64 = 2;

/// The schedule of a report in the time zone of its channel.
#[derive(Clone, Debug)]
pub struct Schedule {
    every: Frequency,
    at: civil::Time,
    zone: TimeZone,
}

/// A calendar day, week or month.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Period {
    pub every: Frequency,
    pub start: Date,
    /// The day after the period, on which its report is due.
    pub end: Date,
    /// From the start of `start` to the start of `end`.
    pub span: Span,
}

/// What a schedule requires now.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Step {
    Wait,
    /// Send this report, and store the end of its period in the same commit.
    Send(Period),
    /// Store this date without sending anything, because the stored one came from a wrong clock.
    Reset(Date),
}

impl Schedule {
    #[must_use]
    pub fn new(settings: &ReportSettings, zone: &Zone) -> Self {
        Self {
            every: settings.every,
            at: settings.at,
            zone: zone.rules(),
        }
    }

    /// The latest period whose report is due.
    #[must_use]
    pub fn latest_due(&self, now: Time) -> Period {
        let mut end = self.start_of_period(self.date(now));
        if self.instant(end, self.at) > now {
            end = self.previous_start(end);
        }
        let start = self.previous_start(end);
        let [from, to] = [start, end].map(|day| self.instant(day, civil::Time::midnight()));
        Period {
            every: self.every,
            start,
            end,
            span: Span { from, to },
        }
    }

    /// `reported` is the [`Period::end`] of the last report. Missed periods are skipped.
    #[must_use]
    pub fn step(&self, reported: Date, now: Time) -> Step {
        let due = self.latest_due(now);
        let latest_plausible = self.date(now).saturating_add(DAYS_AHEAD_MAX.days());
        if reported < due.end {
            Step::Send(due)
        } else if reported <= latest_plausible {
            Step::Wait
        } else {
            Step::Reset(due.end)
        }
    }

    /// When the first report after `now` is due.
    #[must_use]
    pub fn next_due(&self, now: Time) -> Time {
        let length = match self.every {
            Frequency::Daily => 1.day(),
            Frequency::Weekly => 1.week(),
            Frequency::Monthly => 1.month(),
        };
        self.instant(self.latest_due(now).end.saturating_add(length), self.at)
    }

    fn start_of_period(&self, day: Date) -> Date {
        match self.every {
            Frequency::Daily => day,
            Frequency::Weekly => {
                day.saturating_sub(i64::from(day.weekday().to_monday_zero_offset()).days())
            }
            Frequency::Monthly => day.first_of_month(),
        }
    }

    fn previous_start(&self, start: Date) -> Date {
        self.start_of_period(start.yesterday().unwrap_or(start))
    }

    fn date(&self, at: Time) -> Date {
        let at = Timestamp::from_millisecond(at.as_millis()).unwrap_or_default();
        self.zone.to_datetime(at).date()
    }

    /// A skipped time moves forward by the gap, and a repeated time is its first occurrence.
    fn instant(&self, day: Date, time: civil::Time) -> Time {
        let at = self.zone.to_timestamp(day.to_datetime(time));
        at.map_or(Time::FAR_FUTURE, |at| {
            Time::from_millis(at.as_millisecond())
        })
    }
}

/// `2026-11-30`, `2026-11-23 to 2026-11-29` or `2026-11`.
impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { start, end, .. } = *self;
        match self.every {
            Frequency::Daily => write!(f, "{start}"),
            Frequency::Weekly => write!(f, "{start} to {}", end.yesterday().unwrap_or(end)),
            Frequency::Monthly => write!(f, "{}", start.strftime("%Y-%m")),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use jiff::civil::date;

    use super::Frequency::{Daily, Monthly, Weekly};
    use super::*;

    fn schedule(every: Frequency, at: &str, zone: &str) -> Schedule {
        Schedule {
            every,
            at: at.parse().unwrap(),
            zone: crate::zones::get(zone).unwrap(),
        }
    }

    fn time(text: &str) -> Time {
        Time::parse_rfc3339(text).unwrap()
    }

    #[test]
    fn a_period_is_due_at_the_local_time_on_the_day_after_it() {
        for (every, due, before, period) in [
            (Monthly, "2027-01-01T07:00:00Z", "2026-11", "2026-12"),
            (Monthly, "2028-03-01T07:00:00Z", "2028-01", "2028-02"),
            (Daily, "2028-03-01T07:00:00Z", "2028-02-28", "2028-02-29"),
            (
                Weekly,
                "2027-01-04T07:00:00Z",
                "2026-12-21 to 2026-12-27",
                "2026-12-28 to 2027-01-03",
            ),
        ] {
            let (schedule, due) = (schedule(every, "08:00", "Europe/Berlin"), time(due));
            assert_eq!(schedule.latest_due(due.moved(-1)).to_string(), before);
            let latest = schedule.latest_due(due);
            assert_eq!(latest.to_string(), period);
            assert_eq!(latest.span.to, due - Duration::from_hours(8));
        }
    }

    #[test]
    fn each_day_is_reported_once_across_both_clock_changes() {
        for (zone, at, due, hours) in [
            // 02:30 is skipped, and then repeated.
            ("Europe/Berlin", "02:30", "2026-03-29T01:30:00Z", 23),
            ("Europe/Berlin", "02:30", "2026-10-25T00:30:00Z", 25),
            // Midnight is skipped.
            ("America/Santiago", "00:00", "2026-09-06T04:00:00Z", 23),
        ] {
            let (schedule, due) = (schedule(Daily, at, zone), time(due));
            let mut reported = schedule.latest_due(due.moved(-1)).end;
            let mut sent = Vec::new();
            for minutes in (0..36 * 60).step_by(10) {
                let now = due + Duration::from_mins(minutes);
                if let Step::Send(period) = schedule.step(reported, now) {
                    reported = period.end;
                    sent.push((now, period.span));
                }
            }
            assert_eq!((sent.len(), sent[0].0), (2, due), "{zone}");
            assert_eq!(sent[0].1.to, sent[1].1.from);
            assert_eq!(sent[1].1.length(), Duration::from_hours(hours));
        }
    }

    #[test]
    fn only_the_latest_period_is_sent_after_downtime() {
        let (schedule, now) = (
            schedule(Monthly, "08:00", "UTC"),
            time("2026-12-15T00:00:00Z"),
        );
        let Step::Send(period) = schedule.step(date(2026, 8, 1), now) else {
            panic!("a report is due");
        };
        assert_eq!(period.to_string(), "2026-11");
        assert_eq!(schedule.step(period.end, now), Step::Wait);
        assert_eq!(schedule.next_due(now), time("2027-01-01T08:00:00Z"));
    }

    #[test]
    fn a_clock_step_or_another_zone_or_time_repeats_nothing() {
        let reported = date(2026, 12, 1);
        for (at, zone, now) in [
            ("00:00", "UTC", "2026-11-29T00:00:00Z"),
            ("00:00", "Pacific/Pago_Pago", "2026-11-30T10:00:00Z"),
            ("23:00", "UTC", "2026-12-01T23:30:00Z"),
        ] {
            let step = schedule(Daily, at, zone).step(reported, time(now));
            assert_eq!(step, Step::Wait, "{zone} {now}");
        }
        let corrected = time("2026-11-28T12:00:00Z");
        let step = schedule(Daily, "08:00", "UTC").step(reported, corrected);
        assert_eq!(step, Step::Reset(date(2026, 11, 28)));
    }
}
