//! Reads lists of targets: one URL or `host:port` per line, or a table with a header.
//!
//! A file whose structure is ambiguous is an error, and an invalid row affects only itself. Targets
//! are validated later, like those of any monitor. Messages never quote a target, because it can
//! contain credentials.

mod columns;
mod entry;
mod names;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;

use vigilmon_model::text;

use self::columns::Cells;
pub use self::entry::Entry;
pub use self::names::Names;
use self::table::Header;

/// `apply` accepts no more than this, and a monitor is longer than its row.
const BYTES_MAX: usize = 10 * 1024 * 1024;
/// Limits the time and memory of an import.
const ROWS_MAX: usize = 100_000;
const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
/// A derived name depends on the other rows, so another list can derive it for a different target.
const DERIVED_NAMES: &str = "names are derived from the targets, and `apply` replaces monitors with \
    the same names; run `vigilmon diff` first, or add a `Name` column";

/// A parsed list.
#[derive(Debug, Default)]
pub struct List {
    /// In the order of the file.
    pub rows: Vec<Row>,
    /// Data that is not used.
    pub warnings: Vec<String>,
    /// Assumptions about the whole file.
    pub notes: Vec<String>,
}

/// One target of a list.
#[derive(Debug)]
pub struct Row {
    /// From 1.
    pub line: usize,
    /// The text of the name column, or else an unused name that is derived from the target.
    pub name: String,
    /// The settings, or the reason why the row is invalid.
    pub entry: Result<Entry, String>,
    /// Whether it has a value in a column that is not imported, or a number whose unit is doubtful.
    /// The list has the warning.
    pub is_inexact: bool,
}

/// Parses a list or a table.
///
/// # Errors
/// The text is too long, or its structure is ambiguous.
pub fn parse(text: &str) -> Result<List, String> {
    if text.len() > BYTES_MAX {
        let limit = BYTES_MAX / 1024 / 1024;
        return Err(format!("it exceeds {limit} MiB; split the file"));
    }
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let text = text.replace('\u{feff}', "");
    let mut list = List::default();
    match Header::find(&text) {
        Some(header) if header.is_table() => table::read(&text, &header, &mut list)?,
        header => read_lines(&text, header.map_or(0, |it| it.line), &mut list)?,
    }
    list.derive_names();
    Ok(list)
}

/// Splits text at whitespace, and at a comma or semicolon that another URL follows. Duplicates are
/// removed.
#[must_use]
pub fn split(text: &str) -> Vec<String> {
    let mut text = text.to_owned();
    for start in [",http://", ",https://", ";http://", ";https://"] {
        text = text.replace(start, &format!(" {}", &start[1..]));
    }
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let separators: &[char] = if words.len() > 1 { &[',', ';'] } else { &[] };
    let mut seen = BTreeSet::new();
    let urls = words.iter().map(|word| word.trim_end_matches(separators));
    urls.filter(|url| !url.is_empty() && seen.insert(*url))
        .map(str::to_owned)
        .collect()
}

impl List {
    fn add(
        &mut self,
        line: usize,
        name: &str,
        entry: Result<Entry, String>,
    ) -> Result<&mut Row, String> {
        if self.rows.len() == ROWS_MAX {
            return Err(format!("it has more than {ROWS_MAX} rows; split the file"));
        }
        let name = name.replace(char::is_whitespace, " ");
        let index = self.rows.len();
        self.rows.push(Row {
            line,
            name,
            entry,
            is_inexact: false,
        });
        Ok(&mut self.rows[index])
    }

    fn derive_names(&mut self) {
        let mut names = Names::new(self.rows.iter().map(|row| row.name.clone()));
        let unnamed = self.rows.iter_mut().filter(|row| row.name.is_empty());
        let unnamed = unnamed.filter_map(|row| Some((&mut row.name, row.entry.as_ref().ok()?)));
        let (slots, targets): (Vec<_>, Vec<_>) = unnamed
            .map(|(name, entry)| (name, entry.target.as_str()))
            .unzip();
        if !targets.is_empty() {
            self.notes.push(DERIVED_NAMES.to_owned());
        }
        for (slot, name) in slots.into_iter().zip(names.derive_all(&targets, "")) {
            *slot = name;
        }
    }
}

/// Reads a list without columns. The first `title_lines` lines need not be targets.
fn read_lines(text: &str, title_lines: usize, list: &mut List) -> Result<(), String> {
    let (mut with_columns, mut with_delimiter) = (Vec::new(), Vec::new());
    for (number, line) in (1..).zip(text.lines()) {
        let line = line.split(" #").next().unwrap_or_default();
        let line = line.trim_matches(is_padding);
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let words = split(line);
        let words: Vec<&str> = words.iter().map(|word| unquoted(word)).collect();
        if words.iter().all(|word| is_target(word)) {
            for word in words {
                let mut entry = Entry::read(&Cells::of_target(word));
                if let Ok(entry) = &mut entry
                    && word.contains([',', ';'])
                    && !line.starts_with('"')
                    && title_lines == 0
                {
                    with_delimiter.push(number);
                    entry.warn(
                        "its URL contains a comma or semicolon; if that separates columns, add a \
                         header",
                    );
                }
                list.add(number, "", entry)?;
            }
        } else if line.contains(DELIMITERS) && has_target(line) {
            with_columns.push(number);
            let reason = "it has several columns, but no header describes them";
            list.add(number, "", Err(reason.to_owned()))?;
        } else if number > title_lines {
            let starts_with_url = |word: &&str| word.contains("://") && is_target(word);
            let reason = if words.first().is_some_and(starts_with_url) {
                "it has text after its URL; write a space in a URL as %20, or use a CSV file with a \
                 header"
            } else if line.contains("://") {
                "it is not a single URL; use one URL per line, or a CSV file with a header"
            } else {
                entry::NO_TARGET
            };
            list.add(number, "", Err(reason.to_owned()))?;
        }
    }
    // One URL can contain a comma, but in most lines it is probably a delimiter.
    if with_delimiter.len() > 1 {
        with_columns.append(&mut with_delimiter);
    }
    match with_columns.iter().min() {
        Some(line) if title_lines == 0 && with_columns.len() * 2 > list.rows.len() => Err(format!(
            "line {line} has several columns, but no header has a `URL` column; add a header such \
             as `Name,URL`"
        )),
        _ => Ok(()),
    }
}

fn is_padding(c: char) -> bool {
    c.is_whitespace() || DELIMITERS.contains(&c)
}

fn unquoted(cell: &str) -> &str {
    text::value(cell).unwrap_or(cell.trim())
}

/// Whether any column of a line looks like a target, whatever the delimiter is.
fn has_target(line: &str) -> bool {
    line.split(DELIMITERS).any(|cell| is_target(unquoted(cell)))
}

/// Whether a word looks like a URL, `host:port`, a domain name or an IP address.
fn is_target(word: &str) -> bool {
    let (scheme, rest) = word.split_once("://").unwrap_or(("", word));
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    let is_in_host = |c: char| c.is_alphanumeric() || ".-_:[]%".contains(c);
    let has_port = entry::split_port(host).1.is_some();
    let is_clear = has_port || host.trim_matches('.').contains('.') || is_ip(host);
    !word.contains(char::is_whitespace)
        && scheme
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '+')
        && host.chars().all(is_in_host)
        && (!scheme.is_empty() || (is_clear && host == authority))
}

fn is_ip(host: &str) -> bool {
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}
