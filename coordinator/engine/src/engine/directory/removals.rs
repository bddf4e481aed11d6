//! Indexes the records of removed objects, and reads the versions that records and changes keep.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::id::{ChannelId, MonitorId, ObjectiveId, RouteId, StatusPageId};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::references::Updates;
use vigilmon_common::references::restore::RemovedReferences;
use vigilmon_common::time::Time;
use vigilmon_store::undo::{ChangeId, ChannelVersion, ObjectId, ObjectKind, Removal, Version};

use super::Directory;

/// A project's removal records.
#[derive(Debug, Default)]
pub struct Removals {
    by_id: HashMap<ObjectId, Arc<Removal>>,
    by_age: BTreeMap<(ChangeId, ObjectId), Arc<Removal>>,
    /// Only monitors and heartbeats.
    by_name: BTreeMap<(String, ChangeId), Arc<Removal>>,
    size: u64,
}

impl Removals {
    /// The record of an object, unless it has expired.
    #[must_use]
    pub fn get(&self, id: &ObjectId, now: Time) -> Option<&Arc<Removal>> {
        self.by_id.get(id).filter(|it| !it.is_expired(now))
    }

    /// The unexpired removals of the monitors and heartbeats with this name, newest first.
    pub fn named(&self, name: &Name, now: Time) -> impl Iterator<Item = &Arc<Removal>> + use<'_> {
        let key = |change| (name.to_string(), change);
        let records = self.by_name.range(key(ChangeId(0))..key(ChangeId::END));
        let records = records.rev().map(|(_, record)| record);
        records.filter(move |it| !it.is_expired(now))
    }

    /// Oldest first, including those that have expired.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<Removal>> {
        self.by_age.values()
    }

    /// Extends `deleted` by the oldest records, until `added` more bytes stay within `limit`.
    pub(crate) fn make_room(&self, deleted: &mut BTreeSet<ObjectId>, added: u64, limit: u64) {
        let freed: u64 = deleted
            .iter()
            .filter_map(|id| self.by_id.get(id))
            .map(|it| it.size())
            .sum();
        let mut size = self.size + added - freed;
        for record in self.iter() {
            if size <= limit {
                break;
            }
            if deleted.insert(record.id) {
                size -= record.size();
            }
        }
    }

    pub(crate) fn put(&mut self, record: Arc<Removal>) {
        self.delete(&record.id);
        self.size += record.size();
        if record.kind.is_watched() {
            self.by_name
                .insert((record.name.clone(), record.change), Arc::clone(&record));
        }
        self.by_age
            .insert((record.change, record.id), Arc::clone(&record));
        self.by_id.insert(record.id, record);
    }

    pub(crate) fn delete(&mut self, id: &ObjectId) {
        let Some(record) = self.by_id.remove(id) else {
            return;
        };
        self.size -= record.size();
        self.by_age.remove(&(record.change, record.id));
        if record.kind.is_watched() {
            self.by_name.remove(&(record.name.clone(), record.change));
        }
        if self.by_id.is_empty() {
            self.by_id.shrink_to_fit();
        }
    }
}

impl Directory {
    #[must_use]
    pub const fn removals(&self) -> &Removals {
        &self.removals
    }

    pub(crate) const fn removals_mut(&mut self) -> &mut Removals {
        &mut self.removals
    }

    /// The current version of an object, with the details of a status page's posts omitted.
    #[must_use]
    pub fn version(&self, kind: ObjectKind, id: ObjectId) -> Option<Version> {
        Some(match kind {
            ObjectKind::Monitor => {
                Version::Monitor(Arc::clone(self.monitor_by_id(MonitorId::from_bytes(id))?))
            }
            ObjectKind::Heartbeat => {
                Version::Heartbeat(Arc::clone(self.heartbeat_by_id(MonitorId::from_bytes(id))?))
            }
            ObjectKind::Channel => {
                let id = ChannelId::from_bytes(id);
                Version::Channel(Box::new(ChannelVersion {
                    channel: self.channels.get(&id)?.clone(),
                    report: self.reports.get(&id).cloned(),
                    notify_shifts: self.notifies_shifts(id),
                }))
            }
            ObjectKind::Route => {
                self.route_version(self.routes.get(&RouteId::from_bytes(id))?, &HashMap::new())
            }
            ObjectKind::StatusPage => {
                let page = &self.status_pages().get(&StatusPageId::from_bytes(id))?.page;
                let details = self.page_details(page.id).without_posts();
                Version::StatusPage(Box::new(page.clone()), Box::new(details))
            }
            ObjectKind::Objective => {
                let objective = self.objectives.get(&ObjectiveId::from_bytes(id))?;
                Version::Objective(Box::new(objective.clone()))
            }
            ObjectKind::Silence | ObjectKind::Maintenance => {
                let silence = self.silences.iter().find(|it| *it.id.as_bytes() == id)?;
                Version::Silence(Box::new(silence.clone()))
            }
        })
    }

    /// `added` has the monitors and heartbeats that are saved together with the route.
    pub(crate) fn route_version(&self, route: &Route, added: &HashMap<Name, MonitorId>) -> Version {
        let id = |name: &Name| {
            added
                .get(name)
                .copied()
                .or_else(|| Some(self.find_watched(name.as_str())?.0))
        };
        Version::Route(
            Box::new(route.clone()),
            route.monitors.iter().map(id).collect(),
        )
    }

    /// The references that each `removed` monitor or heartbeat loses when `updates` are stored.
    pub(crate) fn lost_references(
        &self,
        removed: &BTreeMap<Name, MonitorId>,
        updates: &Updates,
    ) -> HashMap<MonitorId, RemovedReferences> {
        RemovedReferences::of_watched(
            removed,
            self.routes.values(),
            &self.stored_versions(updates),
            updates,
        )
    }

    /// The stored version of each object in `updates` except the routes, in the same order. A new object
    /// stands for itself.
    pub(crate) fn stored_versions(&self, updates: &Updates) -> Updates {
        fn stored<T: Clone>(updated: &[T], find: impl Fn(&T) -> Option<T>) -> Vec<T> {
            updated
                .iter()
                .map(|it| find(it).unwrap_or_else(|| it.clone()))
                .collect()
        }
        Updates {
            silences: stored(&updates.silences, |it| {
                self.silences.iter().find(|one| one.id == it.id).cloned()
            }),
            status_pages: stored(&updates.status_pages, |it| {
                Some(self.status_pages().get(&it.id)?.page.clone())
            }),
            monitors: stored(&updates.monitors, |it| {
                Some(Arc::new(self.monitor_by_id(it.id)?.expand()))
            }),
            heartbeats: stored(&updates.heartbeats, |it| {
                self.heartbeat_by_id(it.id).cloned()
            }),
            ..Updates::default()
        }
    }
}
