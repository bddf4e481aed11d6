//! Recognizes the columns of a table by their titles.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Column {
    Url,
    /// The target if there is no URL column. Beside one, it can mean something else.
    Host,
    Name,
    Type,
    Port,
    Interval,
    Timeout,
    Keyword,
    KeywordType,
    Method,
    Status,
    Paused,
    Enabled,
    Description,
    /// The other tool's ID, which affects no check.
    Id,
}

/// The titles of each column, in the form that [`word`] returns.
const TITLES: [(Column, &str); 15] = [
    (
        Column::Url,
        "url urls urlip urlorip urlhost uri target endpoint siteurl websiteurl",
    ),
    (
        Column::Host,
        "host hostname address ip ipaddress domain website site link",
    ),
    (
        Column::Name,
        "name friendlyname displayname sitename websitename title",
    ),
    (Column::Type, "type kind protocol"),
    (Column::Port, "port"),
    (Column::Interval, "interval every frequency rate"),
    (Column::Timeout, "timeout requesttimeout"),
    (Column::Keyword, "keyword keywordvalue contains"),
    (Column::KeywordType, "keywordtype"),
    (Column::Method, "method httpmethod"),
    (Column::Status, "status state"),
    (Column::Paused, "paused disabled"),
    (Column::Enabled, "enabled active"),
    (Column::Description, "description note notes comment"),
    (Column::Id, "id"),
];
/// The units that can end the title of a duration column, as in `Interval (min)`.
const UNITS: [(u32, &str); 4] = [
    (1, "ms msec millis milliseconds"),
    (1_000, "s sec secs seconds"),
    (60_000, "m min mins minutes"),
    (3_600_000, "h hours"),
];

/// The non-empty cells of a row.
#[derive(Debug, Default)]
pub(super) struct Cells<'a> {
    pub(super) values: BTreeMap<Column, &'a str>,
    /// The milliseconds that a number without a unit stands for.
    pub(super) units: BTreeMap<Column, u32>,
}

impl<'a> Cells<'a> {
    pub(super) fn of_target(target: &'a str) -> Self {
        Self {
            values: [(Column::Url, target)].into(),
            units: BTreeMap::new(),
        }
    }

    pub(super) fn get(&self, column: Column) -> Option<&'a str> {
        self.values.get(&column).copied()
    }
}

impl Column {
    /// The column with this title, and the unit in the title in milliseconds.
    pub(super) fn titled(title: &str) -> Option<(Self, Option<u32>)> {
        let title = word(title);
        let prefixes = ["monitoring", "monitor", "check"];
        let bare = prefixes.iter().find_map(|it| title.strip_prefix(it));
        let title = bare.unwrap_or(&title);
        if let Some(column) = lookup(&TITLES, title) {
            return Some((column, None));
        }
        let mut durations = TITLES.iter().filter(|(it, _)| it.is_duration());
        durations.find_map(|(column, titles)| {
            let unit = titles.split(' ').find_map(|it| title.strip_prefix(it))?;
            let unit = lookup(&UNITS, unit.trim_prefix("in"))?;
            Some((*column, Some(unit)))
        })
    }

    pub(super) const fn is_duration(self) -> bool {
        matches!(self, Self::Interval | Self::Timeout)
    }
}

/// The letters and digits of a text in lowercase, for comparison.
pub(super) fn word(text: &str) -> String {
    let kept: String = text.chars().filter(|c| c.is_alphanumeric()).collect();
    kept.to_lowercase()
}

/// The value whose space-separated words include `word`.
pub(super) fn lookup<T: Copy>(table: &[(T, &str)], word: &str) -> Option<T> {
    let mut rows = table.iter();
    let found = rows.find(|(_, words)| words.split(' ').any(|it| it == word));
    found.map(|(value, _)| *value)
}
