//! The sort orders of the overview.

use std::cmp::Ordering;

vigilmon_common::keyword_enum! {
    #[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
    pub(super) enum SortKey {
        #[default]
        State = "state";
        Name = "name";
        Uptime = "uptime";
        ResponseTime = "response_time";
        Certificate = "certificate";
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

    /// Compares two monitors by sort value, then by their position in the order of names. Missing
    /// values come last in both directions.
    pub(super) fn compare<T: Ord>(self, a: (Option<T>, usize), b: (Option<T>, usize)) -> Ordering {
        let directed = |order: Ordering| match self.reversed {
            true => order.reverse(),
            false => order,
        };
        if self.key == SortKey::Name {
            return directed(a.1.cmp(&b.1));
        }
        let by_value = match (a.0, b.0) {
            (Some(a), Some(b)) => directed(a.cmp(&b)),
            (a, b) => a.is_none().cmp(&b.is_none()),
        };
        by_value.then(a.1.cmp(&b.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(sort: &str) -> [usize; 5] {
        let sort = Sort::parse(sort).unwrap();
        let mut monitors = [
            (None, 1),
            (Some(2), 4),
            (Some(1), 2),
            (Some(2), 3),
            (None, 0),
        ];
        monitors.sort_by(|a, b| sort.compare(*a, *b));
        monitors.map(|(_, position)| position)
    }

    #[test]
    fn the_order_of_names_ignores_values() {
        assert_eq!(sorted("name"), [0, 1, 2, 3, 4]);
        assert_eq!(sorted("-name"), [4, 3, 2, 1, 0]);
    }

    #[test]
    fn missing_values_sort_last_in_both_directions() {
        assert_eq!(sorted("uptime"), [2, 3, 4, 0, 1]);
        assert_eq!(sorted("-uptime"), [3, 4, 2, 0, 1]);
    }
}
