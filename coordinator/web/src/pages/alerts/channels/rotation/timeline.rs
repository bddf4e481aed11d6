//! Lays out four weeks of shifts in rows of weeks, or in rows of days if the shifts are short.
//!
//! Every day has the same width, even if a clock change makes it shorter or longer. Each recipient
//! has a number, which labels rows of short shifts. The table of shifts also lists bars without a label.

use jiff::tz::TimeZone;
use jiff::{ToSpan, ZonedDateTime};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use vigilmon_common::time::Time;

use crate::pages::alerts::channels::on_call::zoned;

const DAYS: usize = 28;
/// With more shifts, they are too narrow for a number in a week's row on a phone.
const WEEKLY_SHIFTS_MAX: usize = 4 * DAYS;
/// Positions are in hundredths of a percent of a row.
const ROW_WIDTH: i64 = 10_000;
/// The characters that fit in a row on a phone, and on a wider screen.
const ROW_CHARACTERS: [i64; 2] = [48, 120];
/// A shorter part of a name does not help to recognize it.
const ABBREVIATION_MIN: usize = 8;
/// The number of colors in the stylesheet.
const COLORS: usize = 6;

/// A shift with the name of its member.
pub(super) struct NamedShift {
    pub(super) starts_at: Time,
    pub(super) ends_at: Time,
    pub(super) name: String,
    pub(super) is_override: bool,
}

/// The starts of today, of the following days, and of the day after the last.
pub(super) struct Days(Vec<ZonedDateTime>);

pub(super) struct Timeline {
    pub(super) is_daily: bool,
    pub(super) rows: Vec<Row>,
    /// The position of the current time in the first row.
    pub(super) now: Percent,
    pub(super) legend: Vec<Recipient>,
    pub(super) has_overrides: bool,
}

pub(super) struct Row {
    /// The weekday and date of each day.
    pub(super) days: Vec<(String, String)>,
    pub(super) bars: Vec<Bar>,
}

pub(super) struct Bar {
    pub(super) x: Percent,
    pub(super) width: Percent,
    pub(super) color: usize,
    pub(super) is_override: bool,
    pub(super) phone_label: String,
    pub(super) label: String,
    pub(super) title: String,
}

pub(super) struct Recipient {
    pub(super) number: usize,
    pub(super) color: usize,
    pub(super) name: String,
}

#[derive(Clone, Copy)]
pub(super) struct Percent(i64);

impl std::fmt::Display for Percent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{:02}%", self.0 / 100, self.0 % 100)
    }
}

impl Days {
    pub(super) fn from_today(now: Time, zone: &TimeZone) -> Self {
        let dates = zoned(now, zone).date().series(1.day());
        let starts = dates.filter_map(|date| date.to_zoned_datetime(zone.clone()).ok());
        Self(starts.take(DAYS + 1).collect())
    }

    pub(super) fn end(&self) -> Time {
        self.0.last().map_or(Time::EPOCH, instant)
    }
}

impl Timeline {
    /// `members` are numbered in their order, followed by the other recipients of `shifts`.
    pub(super) fn new(days: &Days, now: Time, members: &[String], shifts: &[NamedShift]) -> Self {
        let mut names: Vec<&String> = Vec::new();
        for name in members.iter().chain(shifts.iter().map(|it| &it.name)) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let is_daily = shifts.len() > WEEKLY_SHIFTS_MAX;
        let length = if is_daily { 1 } else { 7 };
        let rows = || days.0.windows(length + 1).step_by(length);
        let row = |starts: &[ZonedDateTime]| {
            let label = |day: &ZonedDateTime| {
                let date = day.strftime("%b %-d").to_string();
                (day.strftime("%a").to_string(), date)
            };
            let bars = shifts.iter().filter_map(|shift| {
                let index = names.iter().position(|name| **name == shift.name)?;
                Some((bar(starts, shift, index)?, index + 1, shift.name.as_str()))
            });
            let shown: Vec<_> = bars.collect();
            let [phone, screen] = ROW_CHARACTERS.map(|characters| {
                let rooms = shown.iter().map(|(bar, number, name)| {
                    let room = (bar.width.0 * characters + ROW_WIDTH / 2) / ROW_WIDTH;
                    (*number, *name, usize::try_from(room).unwrap_or_default())
                });
                row_labels(&rooms.collect::<Vec<_>>())
            });
            let labeled = shown.into_iter().zip(phone.into_iter().zip(screen));
            let bars = labeled.map(|((bar, ..), (phone_label, label))| Bar {
                phone_label,
                label,
                ..bar
            });
            Row {
                days: starts.iter().take(length).map(label).collect(),
                bars: bars.collect(),
            }
        };
        let legend = names.iter().enumerate().map(|(index, name)| Recipient {
            number: index + 1,
            color: index % COLORS,
            name: (*name).clone(),
        });
        let legend = legend.filter(|one| shifts.iter().any(|shift| shift.name == one.name));
        Self {
            is_daily,
            rows: rows().map(row).collect(),
            now: Percent(rows().next().map_or(0, |starts| position(starts, now))),
            legend: legend.collect(),
            has_overrides: shifts.iter().any(|shift| shift.is_override),
        }
    }
}

/// Formats a time in a rotation's zone: `Mon Jan 4, 2027, 09:00`.
pub(super) fn local_time(at: Time, zone: &TimeZone) -> String {
    zoned(at, zone).strftime("%a %b %-d, %Y, %H:%M").to_string()
}

/// Formats a time in the near future, which needs no year: `Mon Jan 4, 09:00`.
pub(super) fn near_time(at: Time, zone: &TimeZone) -> String {
    zoned(at, zone).strftime("%a %b %-d, %H:%M").to_string()
}

fn instant(at: &ZonedDateTime) -> Time {
    Time::from_millis(at.timestamp().as_millisecond())
}

/// The position of a time in the row whose days lie between `starts`, clamped to the row.
fn position(starts: &[ZonedDateTime], at: Time) -> i64 {
    let (mut elapsed, mut count) = (0, 0);
    for (start, end) in starts.iter().zip(starts.iter().skip(1)) {
        let (start, end) = (instant(start).as_millis(), instant(end).as_millis());
        let length = (end - start).max(1);
        elapsed += (at.as_millis() - start).clamp(0, length) * ROW_WIDTH / length;
        count += 1;
    }
    elapsed / i64::max(count, 1)
}

/// The part of a shift that lies in a row, without labels.
fn bar(starts: &[ZonedDateTime], shift: &NamedShift, index: usize) -> Option<Bar> {
    let (first, last) = (starts.first()?, starts.last()?);
    if shift.ends_at <= instant(first) || shift.starts_at >= instant(last) {
        return None;
    }
    let x = position(starts, shift.starts_at);
    let width = position(starts, shift.ends_at) - x;
    let start = local_time(shift.starts_at, first.time_zone());
    let note = if shift.is_override { " (override)" } else { "" };
    Some(Bar {
        x: Percent(x),
        width: Percent(width),
        color: index % COLORS,
        is_override: shift.is_override,
        phone_label: String::new(),
        label: String::new(),
        title: format!("{}{note} from {start}", shift.name),
    })
}

/// Labels the bars of a row, given the number, name and room in characters of each. The row shows
/// only names or only numbers, because a number next to a name looks like a count. Its widest bars
/// decide which, and a bar without room has no label.
fn row_labels(bars: &[(usize, &str, usize)]) -> Vec<String> {
    let most_room = bars.iter().map(|&(.., room)| room).max();
    let mut widest = bars.iter().filter(|&&(.., room)| Some(room) == most_room);
    let shows_names = widest.all(|&(_, name, room)| fitting_name(name, room).is_some());
    let label = |&(number, name, room): &(usize, &str, usize)| match shows_names {
        true => fitting_name(name, room),
        false => Some(number.to_string()).filter(|label| label.len() <= room),
    };
    let labels = bars.iter().map(label);
    labels.map(Option::unwrap_or_default).collect()
}

/// The name or its start within `room` characters, or `None` if only a number fits.
fn fitting_name(name: &str, room: usize) -> Option<String> {
    if name.width() < room {
        return Some(name.to_owned());
    }
    if room < ABBREVIATION_MIN {
        return None;
    }
    let mut label = String::new();
    for character in name.chars() {
        if label.width() + character.width().unwrap_or(0) + 2 > room {
            break;
        }
        label.push(character);
    }
    label.push('…');
    Some(label)
}

#[cfg(test)]
mod tests;
