//! Finds the header and the delimiter of a table, and reads its rows.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::duration;

use super::columns::{Cells, Column};
use super::{DELIMITERS, Entry, List, ROWS_MAX, has_target, is_padding, unquoted};

/// The number of non-empty lines that are searched for the header.
const HEADER_LINES_MAX: usize = 50;
/// Limits the memory for one row.
const COLUMNS_MAX: usize = 1_000;
/// A lower interval without a unit is as likely to be minutes as seconds.
const SECONDS_MIN: f64 = 30.0;
const SECONDS: (&str, &str) = ("seconds", "s");
const MILLISECONDS: (&str, &str) = ("milliseconds", "ms");

pub(super) struct Header {
    /// From 1.
    pub(super) line: usize,
    delimiter: char,
    titles: Vec<String>,
}

/// The line of a row, and its cells or the reason why they cannot be read.
type Record = (usize, Result<Vec<String>, &'static str>);

impl Header {
    /// The line and delimiter that yield a target column and the most known columns.
    pub(super) fn find(text: &str) -> Option<Self> {
        let lines = (1..).zip(text.lines());
        let lines = lines.filter(|(_, text)| !text.trim_matches(is_padding).is_empty());
        let lines = lines.take(HEADER_LINES_MAX);
        let lines = lines.filter(|(_, text)| !has_target(text));
        let candidates = lines.flat_map(|(line, text)| {
            DELIMITERS.into_iter().filter_map(move |delimiter| {
                let titles = reader(text, delimiter).into_records().next()?.ok()?;
                let titles = titles
                    .iter()
                    .take(COLUMNS_MAX)
                    .map(|it| unquoted(it).to_owned());
                Some(Self {
                    line,
                    delimiter,
                    titles: titles.collect(),
                })
            })
        });
        candidates
            .filter(|it| {
                it.columns()
                    .any(|it| matches!(it, Column::Url | Column::Host))
            })
            .min_by_key(|it| std::cmp::Reverse((it.columns().count(), it.titles.len())))
    }

    pub(super) const fn is_table(&self) -> bool {
        self.titles.len() > 1
    }

    fn columns(&self) -> impl Iterator<Item = Column> {
        let known = self.titles.iter().filter_map(|it| Column::titled(it));
        known.map(|(column, _)| column)
    }

    /// The index of each known column.
    fn positions(&self) -> Result<BTreeMap<Column, usize>, String> {
        let has_url = self.columns().any(|it| it == Column::Url);
        let mut positions = BTreeMap::new();
        for (index, title) in self.titles.iter().enumerate() {
            let column = match Column::titled(title) {
                Some((Column::Host, _)) if !has_url => Column::Url,
                Some((Column::Host, _)) | None => continue,
                Some((column, _)) => column,
            };
            if let Some(first) = positions.insert(column, index) {
                return Err(format!(
                    "the columns `{}` and `{title}` on line {} have the same meaning; rename or \
                     remove one",
                    self.titles[first], self.line
                ));
            }
        }
        Ok(positions)
    }
}

pub(super) fn read(text: &str, header: &Header, list: &mut List) -> Result<(), String> {
    let positions = header.positions()?;
    let mut start = 0;
    for (number, line) in (1..=header.line).zip(text.split_inclusive('\n')) {
        start += line.len();
        if line.contains("://") && has_target(line) {
            list.add(number, "", Err("it is above the header".to_owned()))?;
        }
    }
    let records = records(
        &text[start..],
        header,
        positions.get(&Column::Keyword).copied(),
    );
    let (mut cells, mut doubtful) = (Cells::default(), Vec::new());
    for (column, index) in positions.iter().filter(|(it, _)| it.is_duration()) {
        let (unit, is_doubtful) = unit(*column, &header.titles[*index], *index, &records, list);
        cells.units.insert(*column, unit);
        doubtful.extend(is_doubtful.then_some(*column));
    }
    let interval_title = positions
        .get(&Column::Interval)
        .map(|it| header.titles[*it].as_str());
    let unitless_title = interval_title.filter(|it| matches!(Column::titled(it), Some((_, None))));
    let mut filled = BTreeSet::new();
    for (line, record) in &records {
        let values = match record {
            Ok(values) => values,
            Err(reason) => {
                list.add(*line, "", Err((*reason).to_owned()))?;
                continue;
            }
        };
        let with_value = (0..values.len()).filter(|index| is_value(unquoted(&values[*index])));
        let mut unknown = with_value.clone();
        let loses_values = unknown.any(|index| !positions.values().any(|it| *it == index));
        filled.extend(with_value);
        let cell = |(column, index): (&Column, &usize)| {
            let value = values.get(*index)?.as_str();
            // Quotes can be part of a keyword.
            let value = if *column == Column::Keyword {
                value
            } else {
                unquoted(value)
            };
            is_value(value).then_some((*column, value))
        };
        cells.values = positions.iter().filter_map(cell).collect();
        let name = cells.get(Column::Name).unwrap_or_default();
        let entry = Entry::read(&cells);
        let is_heartbeat = entry.as_ref().is_ok_and(|it| it.check.is_none());
        let ambiguity = unitless_title.and_then(|title| ambiguity(&cells, title, is_heartbeat));
        let row = list.add(*line, name, ambiguity.map_or(entry, Err))?;
        let is_number =
            |column: &Column| cells.get(*column).and_then(super::entry::number).is_some();
        row.is_inexact = loses_values || doubtful.iter().any(is_number);
    }
    for index in filled {
        let message = match header.titles[index].as_str() {
            "" => format!("column {} has no title and is not imported", index + 1),
            title => format!("the column `{title}` is not imported"),
        };
        if positions.get(&Column::Id) == Some(&index) {
            list.notes.push(message);
        } else if !positions.values().any(|it| *it == index) {
            list.warnings.push(message);
        }
    }
    Ok(())
}

fn is_value(cell: &str) -> bool {
    !matches!(cell, "" | "-" | "N/A" | "n/a" | "NULL")
}

/// The error for an interval that is plausible in two units, in a column whose title has none.
fn ambiguity(cells: &Cells<'_>, title: &str, is_heartbeat: bool) -> Option<String> {
    let number = super::entry::number(cells.get(Column::Interval)?).filter(|it| *it > 0.0)?;
    let is_millis = cells.units.get(&Column::Interval) == Some(&1);
    let is_hours = number % 3_600.0 == 0.0 && number % 1_000.0 != 0.0;
    let is_short_as_millis = is_ambiguous(number / 1_000.0);
    let has_two_readings = match is_millis {
        true => is_heartbeat || is_short_as_millis,
        false => !is_heartbeat && !is_short_as_millis && !is_hours,
    };
    let (unit, symbol, value) = if is_ambiguous(number) {
        ("minutes", "min", format!("{number}m"))
    } else if has_two_readings {
        let value = match number % 1_000.0 == 0.0 {
            true => format!("{}s", number / 1_000.0),
            false => format!("{number}ms"),
        };
        ("milliseconds", "ms", value)
    } else {
        return None;
    };
    Some(format!(
        "the interval `{number}` can be seconds or {unit}; write `{number}s` or `{value}`, or \
         rename the column to `{title} (s)` or `{title} ({symbol})`"
    ))
}

fn is_ambiguous(interval: f64) -> bool {
    interval > 0.0 && interval < SECONDS_MIN
}

/// The milliseconds that a number without a unit stands for in a duration column, and whether the
/// numbers of the column suggest different units.
fn unit(
    column: Column,
    title: &str,
    index: usize,
    records: &[Record],
    list: &mut List,
) -> (u32, bool) {
    if let Some((_, Some(unit))) = Column::titled(title) {
        return (unit, false);
    }
    let numbers = records.iter().filter_map(|(line, record)| {
        let number = super::entry::number(unquoted(record.as_ref().ok()?.get(index)?))?;
        (number > 0.0).then_some((line, number))
    });
    let (mut first, mut are_thousands, mut may_be_minutes) = (None, true, false);
    let (mut like_millis, mut may_be_seconds) = (None, false);
    for (line, number) in numbers {
        if column == Column::Interval && is_ambiguous(number) {
            may_be_minutes = true;
            continue;
        }
        first = first.or(Some((line, number)));
        let is_thousands = number % 1_000.0 == 0.0;
        are_thousands &= is_thousands;
        may_be_seconds |= column == Column::Interval && is_ambiguous(number / 1_000.0);
        if is_thousands && !is_ambiguous(number / 1_000.0) {
            like_millis = like_millis.or(Some((line, number)));
        }
    }
    match like_millis.or(first) {
        Some((line, number)) if may_be_minutes => list.warnings.push(format!(
            "numbers in the column `{title}` are read as seconds, such as `{number}` on line \
             {line}, but others look like minutes; rename the column to `{title} (s)` or \
             `{title} (min)`"
        )),
        Some((line, number)) if are_thousands => {
            let warning = both_readings(title, *line, number, [MILLISECONDS, SECONDS]);
            list.warnings.push(warning);
            return (1, may_be_seconds);
        }
        Some((line, number)) if like_millis.is_some() => {
            let warning = both_readings(title, *line, number, [SECONDS, MILLISECONDS]);
            list.warnings.push(warning);
        }
        Some(_) => list.notes.push(format!(
            "numbers in the column `{title}` are read as seconds; for another unit, rename it to \
             `{title} (ms)` or `{title} (min)`"
        )),
        None => {}
    }
    (1_000, may_be_minutes || like_millis.is_some())
}

/// The warning about a number that is read in the first unit, but can have the second.
fn both_readings(title: &str, line: usize, number: f64, units: [(&str, &str); 2]) -> String {
    let [(used, span), (other, other_span)] = units.map(|(name, symbol)| {
        let text = format!("{number}{symbol}");
        (
            name,
            duration::parse(&text).map_or(text.clone(), duration::format),
        )
    });
    format!(
        "numbers in the column `{title}` are read as {used}, so `{number}` on line {line} is {span} \
         ({other_span} as {other}); rename the column to `{title} (s)` or `{title} (ms)`"
    )
}

fn reader(text: &str, delimiter: char) -> csv::Reader<&[u8]> {
    csv::ReaderBuilder::new()
        .delimiter(delimiter as u8)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes())
}

/// The rows below the header, without empty rows, comments and repeated headers. It stops once there
/// are too many.
fn records(mut text: &str, header: &Header, keyword_index: Option<usize>) -> Vec<Record> {
    let (mut records, mut line) = (Vec::new(), header.line + 1);
    let mut rows = reader(text, header.delimiter);
    let (mut record, mut position) = (csv::StringRecord::new(), 0);
    while records.len() <= ROWS_MAX && rows.read_record(&mut record).unwrap_or(false) {
        let end = usize::try_from(rows.position().byte()).unwrap_or(text.len());
        let raw = text[position..end].trim_start_matches('\n');
        let first_line = line + (end - position - raw.len());
        (line, position) = (first_line + raw.matches('\n').count(), end);
        if let Some((first, _)) = raw.trim_end().split_once('\n')
            && !has_paired_quotes(raw, header.delimiter)
        {
            // The quote has taken in the following rows, so continue on the next line.
            records.push((first_line, Err("it has an unclosed quote")));
            text = &text[end - raw.len() + first.len() + 1..];
            (rows, line, position) = (reader(text, header.delimiter), first_line + 1, 0);
            continue;
        }
        let cells = || record.iter().map(str::trim);
        let mut filled = cells().filter(|cell| !cell.is_empty());
        let is_blank =
            filled.next().is_none_or(|it| it.starts_with('#')) && filled.next().is_none();
        if is_blank || cells().eq(header.titles.iter().map(String::as_str)) {
            continue;
        }
        let width = header.titles.len();
        let keyword = keyword_index.and_then(|index| record.get(index));
        let keyword = keyword.map(|it| read_keyword(it, raw));
        let values = if !cells().skip(width).all(str::is_empty) {
            Err(
                "it has more columns than the header; quote values that contain the delimiter, without a space before the quote",
            )
        } else if keyword == Some(None) {
            Err(
                "its keyword has ambiguous quotes; enclose it in quotes directly after the delimiter, and double the quotes inside it",
            )
        } else {
            let cell = |(index, cell)| {
                keyword
                    .flatten()
                    .filter(|_| Some(index) == keyword_index)
                    .unwrap_or(cell)
            };
            Ok(cells()
                .take(width)
                .enumerate()
                .map(cell)
                .map(str::to_owned)
                .collect())
        };
        records.push((first_line, values));
    }
    records
}

/// The keyword in a cell of the row `raw`, with its outer spaces if it is quoted. `None` if its quotes are ambiguous.
///
/// The reader accepts malformed quoting. It keeps a quote that follows a space, and removes one that is closed
/// inside a cell. In a keyword, either can be meant as text, such as a JSON string.
fn read_keyword<'a>(cell: &'a str, raw: &str) -> Option<&'a str> {
    let trimmed = cell.trim();
    if !trimmed.is_empty() && raw.contains(&format!("\"{}\"", cell.replace('"', "\"\""))) {
        return Some(cell);
    }
    (raw.contains(trimmed) && !trimmed.starts_with('"')).then_some(trimmed)
}

/// Whether every quoted value is closed at the end of its cell.
fn has_paired_quotes(raw: &str, delimiter: char) -> bool {
    let mut after_closing = raw.split('"').skip(2).step_by(2);
    raw.matches('"').count().is_multiple_of(2)
        && after_closing.all(|rest| rest.is_empty() || rest.starts_with([delimiter, '\n', ' ']))
}
