//! Lists of incidents in which the alerts of one rule share an entry, so that a storm hides no other alert.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::RULE_LABEL;
use super::request::{NAME_MAX, line};
use crate::incident::MonitorDetails;

/// One subject, or all alerts of one rule.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ListEntry {
    /// `PostgresDown (orders:9187)` or `InstanceDown (30 alerts)`.
    pub name: String,
    /// The number of incidents.
    pub count: usize,
}

impl ListEntry {
    /// Merges the alerts that share a rule, at the position of the first.
    pub fn of_alerts<'a>(alerts: impl IntoIterator<Item = &'a MonitorDetails>) -> Vec<Self> {
        let alerts = alerts.into_iter();
        Self::merged(alerts.map(|it| (it.name.clone(), rule(&it.labels))))
    }

    /// As [`Self::of_alerts`], for names with their rule. A name without a rule keeps its own entry.
    pub(crate) fn merged<'a>(
        subjects: impl IntoIterator<Item = (String, Option<&'a str>)>,
    ) -> Vec<Self> {
        let mut entries: Vec<Self> = Vec::new();
        let mut positions = BTreeMap::new();
        for (name, rule) in subjects {
            let end = entries.len();
            let position = rule.map_or(end, |it| *positions.entry(it).or_insert(end));
            if let (Some(entry), Some(rule)) = (entries.get_mut(position), rule) {
                entry.count += 1;
                entry.name = format!("{} ({} alerts)", line(rule, NAME_MAX), entry.count);
            } else {
                entries.push(Self { name, count: 1 });
            }
        }
        entries
    }

    /// `InstanceDown (30 alerts), api and 8 more`, where `total` is the number of all incidents.
    pub fn join<'a>(shown: impl IntoIterator<Item = &'a Self>, total: usize) -> String {
        let shown = Vec::from_iter(shown);
        let names = Vec::from_iter(shown.iter().map(|it| it.name.as_str())).join(", ");
        match total.saturating_sub(shown.iter().map(|it| it.count).sum()) {
            0 => names,
            all if shown.is_empty() => format!("{all} not listed"),
            more => format!("{names} and {more} more"),
        }
    }
}

/// The name of the rule that an alert with these labels belongs to.
#[must_use]
pub(crate) fn rule(labels: &BTreeMap<String, String>) -> Option<&str> {
    let name = labels.get(RULE_LABEL).map(String::as_str);
    name.filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_is_listed_at_the_position_of_its_first_alert() {
        let subjects = [
            ("B (1)", Some("B")),
            ("Alert", None),
            ("A (1)", Some("A")),
            ("Alert", None),
            ("B (2)", Some("B")),
        ];
        let entries = ListEntry::merged(subjects.map(|(name, rule)| (name.to_owned(), rule)));
        assert_eq!(
            [4, 1, 0].map(|shown| ListEntry::join(&entries[..shown], subjects.len())),
            [
                "B (2 alerts), Alert, A (1), Alert",
                "B (2 alerts) and 3 more",
                "5 not listed"
            ]
        );
    }
}
