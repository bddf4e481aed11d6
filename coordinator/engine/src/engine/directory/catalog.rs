//! A project's monitors in display order, with the types and labels in use.
//!
//! The directory builds it on demand and keeps it until a monitor changes. Open pages refresh every few
//! seconds, and reading every monitor's name and labels would be most of their cost.
//!
//! Searches and lookups that run for every monitor are here too, because the `release` profile
//! optimizes the dashboard for size.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::decide::StatusSummary;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{CompactMonitor, Severity};
use vigilmon_common::name::composed;
use vigilmon_common::time::Time;

use crate::engine::statuses::MonitorStatuses;

/// The cached monitor list of one project.
#[derive(Debug)]
pub struct Catalog {
    /// In [`alphabetical`] order.
    pub monitors: Vec<CatalogEntry>,
    pub kinds: BTreeSet<&'static str>,
    /// The first [`Self::KEYS_MAX`] label keys, with their trimmed values. A key with more than
    /// [`Self::VALUES_MAX`] values has one value more than that.
    pub labels: BTreeMap<String, BTreeSet<String>>,
}

/// A monitor, with copies of the fields that sorting needs.
#[derive(Debug)]
pub struct CatalogEntry {
    pub id: MonitorId,
    pub created_at: Time,
    pub severity: Severity,
    pub monitor: Arc<CompactMonitor>,
}

impl Catalog {
    const KEYS_MAX: usize = 32;
    pub const VALUES_MAX: usize = 25;

    pub(super) fn new<'a>(monitors: impl Iterator<Item = &'a Arc<CompactMonitor>>) -> Self {
        let mut named = Vec::new();
        let mut kinds = BTreeSet::new();
        let mut labels: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for monitor in monitors {
            kinds.insert(monitor.spec.kind.as_str());
            for (key, value) in monitor.spec.labels.iter() {
                let values = labels.entry(key).or_default();
                if values.len() <= Self::VALUES_MAX {
                    values.insert(value.trim());
                }
                if labels.len() > Self::KEYS_MAX {
                    labels.pop_last();
                }
            }
            let entry = CatalogEntry {
                id: monitor.id,
                created_at: monitor.created_at,
                severity: monitor.spec.severity,
                monitor: Arc::clone(monitor),
            };
            named.push((monitor.spec.name.as_str(), entry));
        }
        // The stable sort is fast on names that are already in byte order.
        named.sort_by(|(a, _), (b, _)| alphabetical(a, b));
        let labels = labels.into_iter().map(|(key, values)| {
            let values = values.into_iter().map(str::to_owned);
            (key.to_owned(), values.collect())
        });
        Self {
            monitors: named.into_iter().map(|(_, entry)| entry).collect(),
            kinds,
            labels: labels.collect(),
        }
    }

    /// The status of each of [`Self::monitors`].
    pub fn statuses(&self, cache: &MonitorStatuses) -> Vec<Option<StatusSummary>> {
        let statuses = cache.read();
        let status = |entry: &CatalogEntry| statuses.get(&entry.id).copied();
        self.monitors.iter().map(status).collect()
    }
}

/// Substring search that ignores case and Unicode normalization.
pub fn contains_folded(text: &str, needle: &str) -> bool {
    if !needle.is_ascii() {
        let folded = |text: &str| composed(&text.to_lowercase()).into_owned();
        return !text.is_ascii() && folded(text).contains(&folded(needle));
    }
    let (text, needle) = (text.as_bytes(), needle.as_bytes());
    needle.is_empty()
        || text
            .windows(needle.len())
            .any(|window| window.eq_ignore_ascii_case(needle))
}

/// Compares texts without regard to case, and numbers in them by value: `svc-2` precedes `svc-10`.
/// Only identical texts are equal, so paging is stable.
pub fn alphabetical(a: &str, b: &str) -> Ordering {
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
        let mut names = ["api", "Öl", "Web", "äther", "API"];
        names.sort_by(|a, b| alphabetical(a, b));
        assert_eq!(names, ["API", "api", "Web", "äther", "Öl"]);
    }

    #[test]
    fn search_ignores_case() {
        assert!(contains_folded("API-Gateway", "gate"));
        assert!(contains_folded("api", ""));
        assert!(!contains_folded("api", "apis"));
        assert!(contains_folded("Netz-Störung", "STO\u{308}R"));
        assert!(!contains_folded("Störung", "stör-"));
    }
}
