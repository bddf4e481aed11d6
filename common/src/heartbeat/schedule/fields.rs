//! Finds the local times that match a parsed cron expression.
//!
//! As in cron, both day fields must match if either starts with `*`. Otherwise, one match is
//! enough.

use jiff::civil::{Date, DateTime, Time};

/// The search horizon. February 29 on a particular weekday can be forty years away.
const YEARS_AHEAD: i16 = 41;

/// The five cron fields, as bit sets.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Fields {
    pub(super) minutes: u64,
    pub(super) hours: u64,
    /// Days of the month, as bits 1 to 31.
    pub(super) days: u64,
    /// The last day of the month.
    pub(super) last_day: bool,
    /// The weekdays nearest to these days of the month.
    pub(super) near_days: u64,
    pub(super) months: u64,
    /// Bit 0 is Sunday.
    pub(super) weekdays: u64,
    /// Weekdays that match only on their last occurrence in the month.
    pub(super) last_weekdays: u64,
    /// The nth occurrence of a weekday in the month: bit 7·(n − 1) + weekday.
    pub(super) nth_weekdays: u64,
    /// Whether both day fields must match, because one starts with `*`.
    pub(super) both_days: bool,
}

fn has(set: u64, value: i8) -> bool {
    u32::try_from(value).is_ok_and(|value| value < 64 && set >> value & 1 == 1)
}

impl Fields {
    /// The first matching local time in or after the minute of `from`.
    pub(super) fn first_from(&self, from: DateTime) -> Option<DateTime> {
        let last_year = from.year().saturating_add(YEARS_AHEAD);
        let mut date = from.date();
        let mut time = from.time();
        while date.year() <= last_year {
            if !has(self.months, date.month()) {
                date = date.last_of_month().tomorrow().ok()?;
            } else if !self.matches_day(date) {
                date = date.tomorrow().ok()?;
            } else if let Some(time) = self.first_time_from(time) {
                return Some(date.to_datetime(time));
            } else {
                date = date.tomorrow().ok()?;
            }
            time = Time::midnight();
        }
        None
    }

    fn first_time_from(&self, from: Time) -> Option<Time> {
        for hour in from.hour()..24 {
            if !has(self.hours, hour) {
                continue;
            }
            let earliest = match hour == from.hour() {
                true => from.minute(),
                false => 0,
            };
            if let Some(minute) = (earliest..60).find(|minute| has(self.minutes, *minute)) {
                return Time::new(hour, minute, 0, 0).ok();
            }
        }
        None
    }

    fn matches_day(&self, date: Date) -> bool {
        let (by_month, by_week) = (self.matches_day_of_month(date), self.matches_weekday(date));
        match self.both_days {
            true => by_month && by_week,
            false => by_month || by_week,
        }
    }

    fn matches_day_of_month(&self, date: Date) -> bool {
        let day = date.day();
        has(self.days, day)
            || self.last_day && day == date.days_in_month()
            || self.near_days != 0 && self.is_nearest_weekday(date)
    }

    /// Whether `date` is the nearest weekday in its month to one of `near_days`.
    fn is_nearest_weekday(&self, date: Date) -> bool {
        let target_days = (1..=date.days_in_month()).filter(|day| has(self.near_days, *day));
        target_days.into_iter().any(|day| {
            let Ok(target) = Date::new(date.year(), date.month(), day) else {
                return false;
            };
            let shift = match target.weekday().to_sunday_zero_offset() {
                6 if day == 1 => 2,
                6 => -1,
                0 if day == date.days_in_month() => -2,
                0 => 1,
                _ => 0,
            };
            day + shift == date.day()
        })
    }

    fn matches_weekday(&self, date: Date) -> bool {
        let weekday = date.weekday().to_sunday_zero_offset();
        let nth = (date.day() - 1) / 7;
        has(self.weekdays, weekday)
            || has(self.last_weekdays, weekday) && date.day() + 7 > date.days_in_month()
            || has(self.nth_weekdays, 7 * nth + weekday)
    }
}
