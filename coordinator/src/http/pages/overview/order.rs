//! The sort orders of the overview.

use std::cmp::Ordering;

/// What monitors are sorted by.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum SortKey {
    #[default]
    State,
    Name,
    Uptime,
    ResponseTime,
    Certificate,
}

impl SortKey {
    const ALL: [Self; 5] = [
        Self::State,
        Self::Name,
        Self::Uptime,
        Self::ResponseTime,
        Self::Certificate,
    ];

    const fn as_str(self) -> &'static str {
        match self {
            Self::State => "state",
            Self::Name => "name",
            Self::Uptime => "uptime",
            Self::ResponseTime => "response_time",
            Self::Certificate => "certificate",
        }
    }
}

/// A sort order. Unless it is reversed, the monitors that need attention come first.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Sort {
    pub(super) key: SortKey,
    reversed: bool,
}

impl Sort {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let both = |key| [false, true].map(|reversed| Self { key, reversed });
        SortKey::ALL.into_iter().flat_map(both)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::all().find(|sort| sort.parameter().eq_ignore_ascii_case(text))
    }

    /// The value of the `sort` parameter.
    pub(super) fn parameter(self) -> String {
        let sign = if self.reversed { "-" } else { "" };
        format!("{sign}{}", self.key.as_str())
    }

    pub(super) const fn title(self) -> &'static str {
        match (self.key, self.reversed) {
            (SortKey::State, false) => "State: worst first",
            (SortKey::State, true) => "State: best first",
            (SortKey::Name, false) => "Name: A to Z",
            (SortKey::Name, true) => "Name: Z to A",
            (SortKey::Uptime, false) => "Uptime: lowest first",
            (SortKey::Uptime, true) => "Uptime: highest first",
            (SortKey::ResponseTime, false) => "Response time: slowest first",
            (SortKey::ResponseTime, true) => "Response time: fastest first",
            (SortKey::Certificate, false) => "Certificate: expires first",
            (SortKey::Certificate, true) => "Certificate: expires last",
        }
    }

    /// Compares two monitors by sort value, then by name. Missing values come last in both directions.
    pub(super) fn compare<T: Ord>(self, a: (Option<T>, &str), b: (Option<T>, &str)) -> Ordering {
        let directed = |order: Ordering| match self.reversed {
            true => order.reverse(),
            false => order,
        };
        if self.key == SortKey::Name {
            return directed(alphabetical(a.1, b.1));
        }
        let by_value = match (a.0, b.0) {
            (Some(a), Some(b)) => directed(a.cmp(&b)),
            (a, b) => a.is_none().cmp(&b.is_none()),
        };
        by_value.then_with(|| alphabetical(a.1, b.1))
    }
}

/// Compares texts without regard to case, and numbers in them by value: `svc-2` precedes `svc-10`.
/// Only identical texts are equal, so paging is stable.
pub(crate) fn alphabetical(a: &str, b: &str) -> Ordering {
    // Generated names have long common prefixes. The skipped part must not end within a number.
    let mut common = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    while !a.is_char_boundary(common) {
        common -= 1;
    }
    let common = a[..common]
        .trim_end_matches(|it: char| it.is_ascii_digit())
        .len();
    let (a, b) = (&a[common..], &b[common..]);
    sort_keys(a).cmp(sort_keys(b)).then_with(|| a.cmp(b))
}

/// A key for each character and each number. Numbers compare by their length, then by their digits.
fn sort_keys(mut text: &str) -> impl Iterator<Item = (char, usize, &str)> {
    std::iter::from_fn(move || {
        let first = text.chars().next()?;
        let length = text.bytes().take_while(u8::is_ascii_digit).count();
        let (head, rest) = text.split_at(length.max(first.len_utf8()));
        text = rest;
        if length == 0 {
            return Some((first.to_lowercase().next()?, 0, ""));
        }
        let digits = head.trim_start_matches('0');
        Some(('0', digits.len(), digits))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(sort: &str) -> [&'static str; 5] {
        let sort = Sort::parse(sort).unwrap();
        let mut monitors = [
            (None, "api"),
            (Some(2), "Öl"),
            (Some(1), "Web"),
            (Some(2), "äther"),
            (None, "API"),
        ];
        monitors.sort_by(|a, b| sort.compare(*a, *b));
        monitors.map(|(_, name)| name)
    }

    #[test]
    fn numbers_in_names_sort_by_value() {
        let names = [
            "s", "s-01", "s-1", "s-1a", "S-2", "s-10", "s-19", "s-100", "s-a",
        ];
        for (i, a) in names.iter().enumerate() {
            for (j, b) in names.iter().enumerate() {
                assert_eq!(alphabetical(a, b), i.cmp(&j), "{a} and {b}");
            }
        }
    }

    #[test]
    fn names_sort_without_regard_to_case() {
        assert_eq!(sorted("name"), ["API", "api", "Web", "äther", "Öl"]);
        assert_eq!(sorted("-name"), ["Öl", "äther", "Web", "api", "API"]);
    }

    #[test]
    fn missing_values_sort_last_in_both_directions() {
        assert_eq!(sorted("uptime"), ["Web", "äther", "Öl", "API", "api"]);
        assert_eq!(sorted("-uptime"), ["äther", "Öl", "Web", "API", "api"]);
    }
}
