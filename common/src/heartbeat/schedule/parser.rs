//! Parses cron expressions.
//!
//! The five fields accept numbers, names, `*`, lists, ranges and steps. The extensions are `L` and
//! `15W` for days of the month, `5L` and `5#3` for weekdays, `?` for `*` as in Quartz, and
//! shortcuts such as `@daily`. A step larger than its field matches only the first value.

use jiff::civil::date;
use vigilmon_model::plural::pluralize;
use vigilmon_model::text::excerpt;

use super::diagnosis::{self, Diagnosis};
use super::fields::Fields;

/// The standard cron shortcuts.
const SHORTCUTS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];
const MONTHS: [&str; 12] = [
    "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC",
];
const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
/// Longest expression, in bytes.
const EXPRESSION_MAX: usize = 500;

/// One of the five fields.
struct Field {
    name: &'static str,
    min: u8,
    max: u8,
    /// The names of the values, starting at `min`.
    names: &'static [&'static str],
}

const MINUTE: Field = Field::of("minute", 0, 59, &[]);
const HOUR: Field = Field::of("hour", 0, 23, &[]);
const DAY: Field = Field::of("day of the month", 1, 31, &[]);
const MONTH: Field = Field::of("month", 1, 12, &MONTHS);
const WEEKDAY: Field = Field::of("day of the week", 0, 7, &WEEKDAYS);
const NTH: Field = Field::of("number after `#`", 1, 5, &[]);

/// Parses an expression into its normalized text and fields, or diagnoses the error.
pub(super) fn read(text: &str) -> Result<(String, Fields), Diagnosis> {
    if text.len() > EXPRESSION_MAX {
        return Err(Diagnosis {
            cause: format!("it is longer than {EXPRESSION_MAX} characters"),
            spelling: None,
        });
    }
    let parts: Vec<&str> = text.split_whitespace().collect();
    read_parts(&parts).map_err(|cause| diagnosis::explain(text, cause))
}

/// Parses five fields or a shortcut, already split at whitespace.
pub(super) fn read_parts<T: AsRef<str>>(parts: &[T]) -> Result<(String, Fields), String> {
    let parts: Vec<&str> = parts.iter().map(AsRef::as_ref).collect();
    let parts: Vec<&str> = match parts.as_slice() {
        [name] if name.starts_with('@') => expand_shortcut(name)?.split(' ').collect(),
        _ => {
            let parts = parts.into_iter();
            parts
                .map(|part| if part == "?" { "*" } else { part })
                .collect()
        }
    };
    let [minute, hour, day, month, weekday] = parts.as_slice() else {
        return Err(format!(
            "it has {} instead of 5",
            pluralize(parts.len(), "field")
        ));
    };
    let mut fields = Fields {
        minutes: MINUTE.set(minute)?,
        hours: HOUR.set(hour)?,
        months: MONTH.set(month)?,
        both_days: day.starts_with('*') || weekday.starts_with('*'),
        ..Fields::default()
    };
    read_days(day, &mut fields)?;
    read_weekdays(weekday, &mut fields)?;
    // The start date is arbitrary: an expression with no match in forty years never matches.
    let begin = date(2024, 1, 1).at(0, 0, 0, 0);
    if fields.first_from(begin).is_none() {
        return Err("it matches no date, so a ping would never be due".to_owned());
    }
    Ok((parts.join(" "), fields))
}

/// Splits each reversed range in two, and replaces each random range with its first value.
pub(super) fn with_plain_ranges(parts: &[&str]) -> Vec<String> {
    let fields = [MINUTE, HOUR, DAY, MONTH, WEEKDAY];
    let mut fields = fields.iter();
    let mut forwards = |part: &&str| match fields.next() {
        Some(field) => {
            let items = part.split(',');
            let items =
                items.map(|item| field.rewrite_range(item).unwrap_or_else(|| item.to_owned()));
            items.collect::<Vec<_>>().join(",")
        }
        None => (*part).to_owned(),
    };
    parts.iter().map(&mut forwards).collect()
}

/// Whether a word begins with the name of a month or a weekday, or with `L`.
pub(super) fn is_name(word: &str) -> bool {
    let begins = |name: &&str| {
        let start = word.get(..name.len());
        let rest = word.get(name.len()..).unwrap_or_default();
        let rest = rest.trim_prefix(['L', 'l']);
        start.is_some_and(|start| start.eq_ignore_ascii_case(name))
            && !rest.starts_with(|c: char| c.is_ascii_alphabetic())
    };
    MONTHS.iter().chain(&WEEKDAYS).any(begins) || word.eq_ignore_ascii_case("L")
}

fn expand_shortcut(name: &str) -> Result<&'static str, String> {
    let lower = name.to_ascii_lowercase();
    if lower == "@reboot" {
        return Err("`@reboot` has no fixed time, so a ping would never be due".to_owned());
    }
    let found = SHORTCUTS.into_iter().find(|(name, _)| *name == lower);
    found.map(|(_, expression)| expression).ok_or_else(|| {
        let known: Vec<&str> = SHORTCUTS.into_iter().map(|(name, _)| name).collect();
        format!(
            "`{}` is not a known shortcut ({})",
            excerpt(name),
            known.join(" ")
        )
    })
}

fn read_days(text: &str, fields: &mut Fields) -> Result<(), String> {
    for item in text.split(',') {
        if item.eq_ignore_ascii_case("L") {
            fields.last_day = true;
        } else if let Some(day) = item.strip_suffix(['W', 'w']).filter(|d| !d.is_empty()) {
            fields.near_days |= 1 << DAY.value(day)?;
        } else {
            fields.days |= DAY.item(item)?;
        }
    }
    Ok(())
}

fn read_weekdays(text: &str, fields: &mut Fields) -> Result<(), String> {
    for item in text.split(',') {
        if let Some((day, nth)) = item.split_once('#') {
            let (day, nth) = (WEEKDAY.value(day)? % 7, NTH.value(nth)?);
            fields.nth_weekdays |= 1 << (7 * (nth - 1) + day);
        } else if let Some(day) = item.strip_suffix(['L', 'l']).filter(|d| !d.is_empty()) {
            fields.last_weekdays |= 1 << (WEEKDAY.value(day)? % 7);
        } else {
            fields.weekdays |= WEEKDAY.item(item)?;
        }
    }
    // Both 0 and 7 are Sunday.
    if fields.weekdays >> 7 & 1 == 1 {
        fields.weekdays = fields.weekdays & 0b111_1111 | 1;
    }
    Ok(())
}

impl Field {
    const fn of(name: &'static str, min: u8, max: u8, names: &'static [&'static str]) -> Self {
        Self {
            name,
            min,
            max,
            names,
        }
    }

    fn set(&self, text: &str) -> Result<u64, String> {
        let mut items = text.split(',');
        items.try_fold(0, |set, item| Ok(set | self.item(item)?))
    }

    /// Parses `*`, `*/5`, `3`, `3-9`, `3-9/2` or `3/2` into a bit set.
    fn item(&self, item: &str) -> Result<u64, String> {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(self.step(step)?)),
            None => (item, None),
        };
        let (from, to) = match range.split_once('-') {
            _ if range == "*" => (self.min, self.wildcard_max()),
            Some((from, to)) => (self.value(from)?, self.value(to)?),
            None => {
                let from = self.value(range)?;
                (from, step.map_or(from, |_| self.wildcard_max().max(from)))
            }
        };
        // At the end of a range such as FRI-SUN, Sunday is 7.
        let to = match (self.max, to) {
            (7, 0) if from > 0 => 7,
            (_, to) => to,
        };
        if from > to {
            return Err(format!(
                "the {} range `{}` is reversed, so cron rejects it or never runs the job",
                self.name,
                excerpt(range)
            ));
        }
        let values = (from..=to).step_by(step.unwrap_or(1));
        Ok(values.fold(0, |set, value| set | 1 << value))
    }

    /// Rewrites a reversed range (`22-6` as `22-23,0-6`) or a random one.
    fn rewrite_range(&self, item: &str) -> Option<String> {
        if let Some((first, _)) = item.split_once('~') {
            let from = Some(first).filter(|first| !first.is_empty());
            return Some(from.map_or_else(|| self.min.to_string(), str::to_owned));
        }
        let (range, step) = item.split_once('/').unwrap_or((item, ""));
        let (first, last) = range.split_once('-')?;
        let (from, to) = (self.value(first).ok()?, self.value(last).ok()?);
        let max = self.wildcard_max();
        // FRI-SUN is not reversed.
        if from <= to || (self.max == 7 && to == 0) {
            return None;
        }
        if !step.is_empty() {
            let step = self.step(step).ok()?;
            let values = (from..=max).chain(self.min..=to).step_by(step);
            let mut values: Vec<u8> = values.collect();
            values.sort_unstable();
            let values: Vec<String> = values.iter().map(u8::to_string).collect();
            return Some(values.join(","));
        }
        let spelled = |value: u8| {
            let name = self.names.get(usize::from(value - self.min));
            let name = name.filter(|_| !first.starts_with(|c: char| c.is_ascii_digit()));
            name.map_or_else(|| value.to_string(), |name| (*name).to_owned())
        };
        let range = |from: u8, to: u8| match from == to {
            true => spelled(from),
            false => format!("{}-{}", spelled(from), spelled(to)),
        };
        // A range from 7 starts on Sunday, so it does not wrap.
        Some(match from > max {
            true => range(self.min, to),
            false => format!("{},{}", range(from, max), range(self.min, to)),
        })
    }

    /// The last value of `*`. For weekdays, this excludes 7, the alias of Sunday.
    const fn wildcard_max(&self) -> u8 {
        if self.max == 7 { 6 } else { self.max }
    }

    /// Parses a step of any size, because cron accepts `*/60` and `*/90` for minutes.
    fn step(&self, text: &str) -> Result<usize, String> {
        let is_number = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        // A step that overflows is larger than any field.
        let step = is_number.then(|| text.parse().unwrap_or(usize::MAX));
        step.filter(|step| *step > 0).ok_or_else(|| {
            format!(
                "the {} step `{}` is not a positive integer",
                self.name,
                excerpt(text)
            )
        })
    }

    fn value(&self, text: &str) -> Result<u8, String> {
        if text.eq_ignore_ascii_case("H") {
            return Err(format!(
                "`H` is resolved by the job's scheduler: specify the {} that the scheduler chose",
                self.name
            ));
        }
        if text.contains('~') {
            return Err(format!(
                "the {} `{}` is chosen at random by the job's scheduler: specify the start of the \
                 range and a grace period that covers the rest",
                self.name,
                excerpt(text)
            ));
        }
        let mut names = (self.min..).zip(self.names);
        if let Some((value, _)) = names.find(|(_, name)| name.eq_ignore_ascii_case(text)) {
            return Ok(value);
        }
        let value = number(text).filter(|value| (self.min..=self.max).contains(value));
        value.ok_or_else(|| {
            format!(
                "the {} `{}` is not {} from {} to {}",
                self.name,
                excerpt(text),
                match self.names.first() {
                    Some(first) => format!("a name such as {first} or a number"),
                    None => "a number".to_owned(),
                },
                self.min,
                self.max
            )
        })
    }
}

/// Parses an unsigned decimal number.
fn number(text: &str) -> Option<u8> {
    let plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    plain.then(|| text.parse().ok())?
}
