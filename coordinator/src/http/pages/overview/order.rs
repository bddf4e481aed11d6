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

/// Compares texts by their lowercase forms. Only identical texts are equal, so paging is stable.
pub(super) fn alphabetical(a: &str, b: &str) -> Ordering {
    // Generated names have long common prefixes, which need no case conversion.
    let mut common = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    while !a.is_char_boundary(common) {
        common -= 1;
    }
    let (a, b) = (&a[common..], &b[common..]);
    let lowercase_a = a.chars().flat_map(char::to_lowercase);
    let lowercase_b = b.chars().flat_map(char::to_lowercase);
    lowercase_a.cmp(lowercase_b).then_with(|| a.cmp(b))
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
