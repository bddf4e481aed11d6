//! Reads selected tables from the output of `mariadb-dump` or `mysqldump`, one line at a time.
//!
//! It accepts only what these tools write with their default options. Other syntax in a selected table is an
//! error, because skipping it would lose rows. A string never contains a raw line break, so no value can look
//! like a statement.

use std::collections::BTreeMap;

/// The start of the comment in the first or second line.
const HEADERS: [&str; 2] = ["-- MariaDB dump", "-- MySQL dump"];
const TRAILER: &[u8] = b"-- Dump completed";

#[derive(Debug, Default, Eq, PartialEq)]
pub struct Table {
    pub columns: Vec<String>,
    /// A number is kept as its text. `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
}

/// It has no content of the dump, which contains secrets.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidDump {
    #[error("line {0} has unsupported syntax")]
    Syntax(u64),
    #[error("line {0} is not UTF-8")]
    Encoding(u64),
    #[error("a row in line {0} does not match the columns of its table")]
    RowLength(u64),
    #[error("line {0} creates a table again")]
    CreatedTwice(u64),
    #[error("the configuration exceeds the size limit in line {0}")]
    TooLarge(u64),
    #[error("it ends in line {0} without `-- Dump completed`")]
    Incomplete(u64),
}

/// A short value takes far more memory than text, so both are limited.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    pub bytes: usize,
    /// Commas in strings count too, because strings can contain JSON.
    pub values: usize,
}

impl Size {
    fn without(self, line: &[u8]) -> Option<Self> {
        Some(Self {
            bytes: self.bytes.checked_sub(line.len())?,
            values: self
                .values
                .checked_sub(line.split(|it| *it == b',').count())?,
        })
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Statement {
    Create,
    Insert,
}

#[derive(Debug)]
pub struct Parser {
    selected: &'static [&'static str],
    tables: BTreeMap<&'static str, Table>,
    /// The unfinished statement, if it is about a selected table.
    open: Option<(Statement, &'static str)>,
    line: u64,
    /// What the statements of the selected tables may still have.
    remaining: Size,
    is_complete: bool,
}

/// Whether a file that starts with this text is a dump.
#[must_use]
pub fn is_dump(start: &str) -> bool {
    let mut lines = start.lines().take(2);
    lines.any(|line| HEADERS.iter().any(|it| line.starts_with(it)))
}

impl Parser {
    #[must_use]
    pub const fn new(selected: &'static [&'static str], max: Size) -> Self {
        Self {
            selected,
            tables: BTreeMap::new(),
            open: None,
            line: 0,
            remaining: max,
            is_complete: false,
        }
    }

    /// Reads the next line, with or without its line break.
    ///
    /// # Errors
    /// The line is invalid, and may belong to a selected table.
    pub fn push(&mut self, line: &[u8]) -> Result<(), InvalidDump> {
        self.line += 1;
        let (line, number) = (line.trim_ascii(), self.line);
        if line.is_empty() {
            return Ok(());
        }
        self.is_complete = line.starts_with(TRAILER);
        // Without backticks, no statement would match a selected table.
        if line.starts_with(b"CREATE TABLE") && !line.contains(&b'`') {
            return Err(InvalidDump::Syntax(number));
        }
        let Some((statement, name)) = self.open.or_else(|| self.opened_by(line)) else {
            return Ok(());
        };
        self.remaining = self
            .remaining
            .without(line)
            .ok_or(InvalidDump::TooLarge(number))?;
        let mut text = str::from_utf8(line).map_err(|_| InvalidDump::Encoding(number))?;
        let syntax = InvalidDump::Syntax(number);
        if self.open.is_none() {
            let opening = match statement {
                Statement::Create => format!("CREATE TABLE `{name}` ("),
                Statement::Insert => format!("INSERT INTO `{name}` VALUES"),
            };
            text = text.strip_prefix(&opening).ok_or(syntax)?.trim_start();
            if statement == Statement::Create
                && self.tables.insert(name, Table::default()).is_some()
            {
                return Err(InvalidDump::CreatedTwice(number));
            }
        }
        self.open = (!text.ends_with(';')).then_some((statement, name));
        let table = self.tables.get_mut(name).ok_or(syntax)?;
        match statement {
            Statement::Create => table.columns.extend(column(text).map(str::to_owned)),
            Statement::Insert => {
                while !text.is_empty() {
                    let row = row(&mut text).ok_or(syntax)?;
                    if row.len() != table.columns.len() {
                        return Err(InvalidDump::RowLength(number));
                    }
                    table.rows.push(row);
                }
            }
        }
        Ok(())
    }

    /// The selected tables that the dump has.
    ///
    /// # Errors
    /// The dump is truncated.
    pub fn finish(self) -> Result<BTreeMap<&'static str, Table>, InvalidDump> {
        match self.is_complete && self.open.is_none() {
            true => Ok(self.tables),
            false => Err(InvalidDump::Incomplete(self.line)),
        }
    }

    /// Includes unsupported forms such as `INSERT IGNORE`, so that they are rejected.
    fn opened_by(&self, line: &[u8]) -> Option<(Statement, &'static str)> {
        let statement = match line {
            _ if line.starts_with(b"CREATE TABLE") => Statement::Create,
            _ if line.starts_with(b"INSERT ") || line.starts_with(b"REPLACE ") => Statement::Insert,
            _ => return None,
        };
        let name = line.split(|it| *it == b'`').nth(1)?;
        Some((
            statement,
            self.selected.iter().find(|it| it.as_bytes() == name)?,
        ))
    }
}

fn column(line: &str) -> Option<&str> {
    Some(line.strip_prefix('`')?.split_once('`')?.0)
}

/// Consumes a row and the comma or the final semicolon after it.
fn row(text: &mut &str) -> Option<Vec<Option<String>>> {
    *text = text.strip_prefix('(')?;
    let mut values = Vec::new();
    loop {
        values.push(match text.strip_prefix("NULL") {
            Some(rest) => {
                *text = rest;
                None
            }
            None => Some(string(text).or_else(|| number(text))?),
        });
        match text.strip_prefix(',') {
            Some(rest) => *text = rest,
            None => break,
        }
    }
    *text = if *text == ");" {
        ""
    } else {
        text.strip_prefix("),")?
    };
    Some(values)
}

fn number(text: &mut &str) -> Option<String> {
    let (number, rest) = text.split_at(text.find([',', ')'])?);
    number.parse::<f64>().ok().filter(|it| it.is_finite())?;
    *text = rest;
    Some(number.to_owned())
}

fn string(text: &mut &str) -> Option<String> {
    let (mut characters, mut value) = (text.strip_prefix('\'')?.chars(), String::new());
    loop {
        value.push(match characters.next()? {
            '\'' => break,
            '\\' => match characters.next()? {
                '0' => '\0',
                'n' => '\n',
                'r' => '\r',
                'Z' => '\u{1a}',
                escaped @ ('\\' | '\'' | '"') => escaped,
                _ => return None,
            },
            other => other,
        });
    }
    *text = characters.as_str();
    Some(value)
}

#[cfg(test)]
mod tests;
