//! Combines the entries that have the same group and public name.
//!
//! Posts and mailings store monitor IDs. A component of several members is therefore identified by its
//! *exclusive* members, which no other entry of the page lists.

use std::collections::HashMap;

use vigilmon_model::id::MonitorId;

use super::notice::Affected;
use super::{EntryStatus, PageEntry, StatusPage};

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

/// How an edit of a page moves what is stored by key, so that outages and impacts stay with their component.
#[derive(Default)]
pub(super) struct Regrouping<'a> {
    /// The former keys whose state would pass to an unrelated component.
    pub(super) displaced: Vec<MonitorId>,
    /// The former and the current keys of a component. New members get its state, which then outlasts the others.
    pub(super) inherited: Vec<(&'a [MonitorId], &'a [MonitorId])>,
}

impl<'a> Regrouping<'a> {
    pub(super) fn new(former: &'a [Component<'_>], current: &'a [Component<'_>]) -> Self {
        let combined_owner = |key: &MonitorId| {
            current
                .iter()
                .find(|it| it.is_combined() && it.keys.contains(key))
        };
        let (mut regrouping, mut kept) = (Self::default(), Vec::new());
        for before in former {
            let keys = || before.keys.iter().copied();
            let Some(after) = current.iter().find(|it| it.has_name_of(before)) else {
                // A renamed or merged entry keeps its state. A removed one leaves none to a component that shared
                // its member.
                regrouping.displaced.extend(keys().filter(|key| {
                    combined_owner(key).is_some_and(|owner| {
                        former
                            .iter()
                            .any(|it| it.has_name_of(owner) && it.members.contains(key))
                    })
                }));
                continue;
            };
            kept.extend(keys().filter(|it| after.keys.contains(it)));
            // Between plain entries, the state follows the monitor.
            if before.keys != after.keys
                && (before.is_combined()
                    || after.is_combined()
                    || keys().any(|it| combined_owner(&it).is_some()))
            {
                regrouping.displaced.extend(keys());
                regrouping.inherited.push((&before.keys, &after.keys));
            }
        }
        regrouping.displaced.retain(|it| !kept.contains(it));
        regrouping
    }
}

impl StatusPage {
    /// The entries as visitors see them, each at the position of its first member.
    #[doc(hidden)]
    #[must_use]
    pub fn components(&self) -> Vec<Component<'_>> {
        Component::all(&self.entries)
    }

    /// Removes deleted monitors, and the components that lose their last exclusive member. Returns the
    /// names of those components.
    #[doc(hidden)]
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
