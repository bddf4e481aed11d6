//! Combines the entries that have the same group and public name.
//!
//! Posts and mailings store monitor IDs. A component of several members is therefore identified by its
//! *exclusive* members, which no other entry of the page lists.

use std::collections::HashMap;

use vigilmon_model::id::MonitorId;

use super::notice::Affected;
use super::{EntryStatus, PageEntry, StatusPage};

mod regrouping;

pub(super) use regrouping::Regrouping;

/// What visitors see as one entry. Most have one member.
#[derive(Debug)]
pub struct Component<'a> {
    /// Has the group and the public name.
    pub first: &'a PageEntry,
    pub members: Vec<MonitorId>,
    /// The index of each member among the page's entries.
    pub places: Vec<usize>,
    /// What identifies it, sorted: its only member, or else its exclusive members.
    pub keys: Vec<MonitorId>,
}

impl<'a> Component<'a> {
    pub(super) fn all(entries: &'a [PageEntry]) -> Vec<Self> {
        let (mut all, mut by_name) = (Vec::new(), HashMap::new());
        // The component that lists a monitor, or `None` if several do.
        let mut owners = HashMap::new();
        for (place, entry) in entries.iter().enumerate() {
            let index = *by_name
                .entry((&entry.group, &entry.name))
                .or_insert_with(|| {
                    all.push(Self {
                        first: entry,
                        members: Vec::new(),
                        places: Vec::new(),
                        keys: Vec::new(),
                    });
                    all.len() - 1
                });
            all[index].members.push(entry.watched);
            all[index].places.push(place);
            owners
                .entry(entry.watched)
                .or_insert(Some(index))
                .take_if(|it| *it != index);
        }
        for it in &mut all {
            it.keys = it
                .members
                .iter()
                .copied()
                .filter(|id| !it.is_combined() || owners[id].is_some())
                .collect();
            it.keys.sort_unstable();
        }
        all
    }

    #[must_use]
    pub const fn is_combined(&self) -> bool {
        self.members.len() > 1
    }

    pub(super) fn has_name_of(&self, other: &Component<'_>) -> bool {
        (&self.first.group, &self.first.name) == (&other.first.group, &other.first.name)
    }

    /// A member's status with the component's impact.
    #[must_use]
    pub fn with_impact(&self, measured: EntryStatus, affected: &Affected) -> EntryStatus {
        self.keys
            .iter()
            .fold(measured, |status, key| affected.status(*key, status))
    }

    /// The statuses of its members with its impact, given the measured ones of all the page's entries.
    #[must_use]
    pub fn statuses(
        &self,
        measured: &[Option<EntryStatus>],
        affected: &Affected,
    ) -> Vec<EntryStatus> {
        let own = self.places.iter().filter_map(|it| *measured.get(*it)?);
        own.map(|it| self.with_impact(it, affected)).collect()
    }
}

impl StatusPage {
    /// The entries as visitors see them, each at the position of its first member.
    #[must_use]
    pub fn components(&self) -> Vec<Component<'_>> {
        Component::all(&self.entries)
    }

    /// Removes deleted monitors, and the components that lose their last exclusive member. Returns the
    /// names of those components.
    pub fn remove_deleted(&mut self, is_deleted: impl Fn(&MonitorId) -> bool) -> Vec<String> {
        let components = self.components().into_iter();
        let lost: Vec<_> = components
            .filter(|it| it.is_combined() && it.keys.iter().all(&is_deleted))
            .map(|it| it.first.clone())
            .collect();
        let names = lost.iter().map(|it| self.label(it)).collect();
        self.entries.retain(|entry| {
            !is_deleted(&entry.watched)
                && !lost
                    .iter()
                    .any(|it| (&it.group, &it.name) == (&entry.group, &entry.name))
        });
        names
    }
}
