//! Records each commit that changes the configuration, and keeps the objects that it removes.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::removal::Cause;
use vigilmon_store::undo::{
    Action, ChangeRecord, ChangedObject, ChannelVersion, EncodedVersion, KeptState, ObjectId,
    ObjectKind, Removal, Removed, Version,
};
use vigilmon_store::{Change, HistoryRecord, Seal};

use super::apply::Reports;
use super::{Failure, ProjectFleet};
use crate::engine::changes::Limits;
use crate::engine::command::Actor;
use crate::engine::configuration::{Plan, PlanExtras, Save};
use crate::engine::directory::Directory;

/// Collects the objects of one change.
pub(super) struct Recorder {
    change: ChangeRecord,
    seal: Arc<dyn Seal>,
    limits: Limits,
    versions_size: u64,
    removals: Vec<Arc<Removal>>,
}

impl Recorder {
    /// Records a creation, or an edit of `former`.
    pub(super) fn saved(&mut self, former: Option<Version>, version: &Version) {
        let Some(former) = former else {
            return self.add(version, String::new(), Action::Create);
        };
        if version.repeats(&former) {
            return;
        }
        let encode = || [&former, version].map(|it| EncodedVersion::new(it, &*self.seal));
        let versions = (!self.change.is_too_large).then(encode).map(Box::new);
        self.versions_size += versions
            .iter()
            .flat_map(|it| it.iter())
            .map(EncodedVersion::size)
            .sum::<u64>();
        self.change.is_too_large = self.versions_size > self.limits.versions;
        let former_name = Some(former.name()).filter(|it| *it != version.name());
        self.add(
            version,
            former_name.unwrap_or_default(),
            Action::Edit(versions),
        );
    }

    pub(super) fn removed(&mut self, removed: &Removed) {
        self.add(&removed.version, String::new(), Action::Remove);
        let record = Removal::new(&self.change, removed, &*self.seal);
        self.removals.push(Arc::new(record));
    }

    fn add(&mut self, version: &Version, former_name: String, action: Action) {
        self.change.objects.push(ChangedObject {
            kind: version.kind(),
            id: version.id(),
            name: version.name(),
            former_name,
            action,
        });
    }
}

/// The removal records that a commit adds and deletes.
#[must_use]
pub(super) struct RemovalUpdates {
    pub(super) added: Vec<Arc<Removal>>,
    deleted: BTreeSet<ObjectId>,
}

impl RemovalUpdates {
    pub(super) fn changes(&self) -> impl Iterator<Item = Change> + Send {
        let deleted = self.deleted.iter().copied().map(Change::DeleteRemoval);
        deleted.chain(self.added.iter().cloned().map(Change::PutRemoval))
    }

    /// Call this under the lock that removes or restores the objects, so that the uptime log finds
    /// each of them exactly once.
    pub(super) fn apply(self, directory: &mut Directory) {
        let removals = directory.removals_mut();
        self.deleted.iter().for_each(|id| removals.delete(id));
        self.added.into_iter().for_each(|it| removals.put(it));
    }
}

impl ProjectFleet<'_> {
    pub(super) fn recorder(&self, by: &Actor) -> Recorder {
        let now = self.context.clock.now();
        Recorder {
            change: ChangeRecord {
                project: self.project.id,
                id: self.project.changes.next_id(now),
                at: now,
                actor: by.name.clone(),
                is_too_large: false,
                objects: Vec::new(),
            },
            seal: self.context.stores.state.encryption(),
            limits: Limits::of(&self.project),
            versions_size: 0,
            removals: Vec::new(),
        }
    }

    /// The record of the change, unless it has no object, and the updates of the removal records.
    /// `restored` are the IDs of the objects that the change restores.
    pub(super) fn finish(
        &self,
        recorder: Recorder,
        restored: BTreeSet<ObjectId>,
    ) -> (Option<Change>, RemovalUpdates) {
        let Recorder {
            mut change,
            limits,
            removals: added,
            ..
        } = recorder;
        for object in change.objects.iter_mut().filter(|_| change.is_too_large) {
            if let Action::Edit(versions) = &mut object.action {
                *versions = None;
            }
        }
        self.project.changes.add(change.stored_size() as u64);
        let mut deleted = restored;
        if !added.is_empty() {
            let size = added.iter().map(|it| it.size()).sum();
            self.directory
                .read()
                .removals()
                .make_room(&mut deleted, size, limits.removals);
        }
        let change = (!change.objects.is_empty())
            .then(|| Change::Record(HistoryRecord::Change(Box::new(change))));
        (change, RemovalUpdates { added, deleted })
    }

    /// The change that records the creation or edit of one object, if any setting changes.
    pub(super) fn record_save(&self, by: &Actor, version: &Version) -> Option<Change> {
        let mut recorder = self.recorder(by);
        let former = self.directory.read().version(version.kind(), version.id());
        recorder.saved(former, version);
        self.finish(recorder, BTreeSet::new()).0
    }

    /// Commits the removal of one object with its records. `remove` then takes it out of the directory.
    pub(super) async fn commit_removal(
        &self,
        by: &Actor,
        removed: &Removed,
        mut changes: Vec<Change>,
        remove: impl FnOnce(&mut Directory),
    ) -> Result<(), Failure> {
        let mut recorder = self.recorder(by);
        recorder.removed(removed);
        let (change, removals) = self.finish(recorder, BTreeSet::new());
        changes.extend(removals.changes().chain(change));
        self.commit(changes).await?;
        let mut directory = self.directory.write();
        remove(&mut directory);
        removals.apply(&mut directory);
        Ok(())
    }

    pub(super) fn record_saves(
        &self,
        recorder: &mut Recorder,
        plan: &Plan,
        extras: &PlanExtras,
        reports: &Reports,
    ) {
        let directory = self.directory.read();
        let mut record = |version: Version| {
            let name = version.name();
            match extras.restored(version.kind(), &name) {
                Some(_) => recorder.add(&version, name, Action::Create),
                None => recorder.saved(directory.version(version.kind(), version.id()), &version),
            }
        };
        let reports: HashMap<_, _> = reports.iter().map(|(id, it)| (id, it.as_ref())).collect();
        for Save { after: channel, .. } in &plan.channels {
            let id = &channel.id;
            let notify_shifts = plan.notify_shifts.get(id).copied();
            record(Version::Channel(Box::new(ChannelVersion {
                channel: channel.clone(),
                report: reports
                    .get(id)
                    .copied()
                    .unwrap_or(directory.reports().get(id))
                    .cloned(),
                notify_shifts: notify_shifts.unwrap_or(directory.notifies_shifts(*id)),
            })));
        }
        let added = plan.saved_names().filter(|_| !plan.routes.is_empty());
        let added = added.map(|(id, name)| (name, id)).collect();
        plan.routes
            .iter()
            .for_each(|save| record(directory.route_version(&save.after, &added)));
        plan.monitors
            .iter()
            .for_each(|save| record(Version::Monitor(Arc::clone(&save.after))));
        plan.heartbeats
            .iter()
            .for_each(|save| record(Version::Heartbeat(Arc::clone(&save.after))));
        for Save { after: page, .. } in &plan.status_pages {
            let stored = directory.page_details(page.id);
            let details = plan
                .page_details
                .get(&page.id)
                .map_or(&*stored, |save| &save.after);
            record(Version::StatusPage(
                Box::new(page.clone()),
                Box::new(details.without_posts()),
            ));
        }
        plan.silences
            .iter()
            .for_each(|save| record(Version::Silence(Box::new(save.after.clone()))));
        for save in &extras.objectives {
            record(Version::Objective(Box::new(save.after.clone())));
        }
    }

    /// `states` has the final states of the removed monitors, followed by those of the heartbeats.
    pub(super) fn record_removals(
        &self,
        recorder: &mut Recorder,
        plan: &Plan,
        extras: &PlanExtras,
        states: Vec<KeptState>,
    ) {
        let names = plan
            .removed_names()
            .into_iter()
            .map(|(id, name)| (name, id))
            .collect();
        let mut lost = self
            .directory
            .read()
            .lost_references(&names, &plan.references);
        let monitors = plan.removed_monitors.iter().cloned().map(Version::Monitor);
        let heartbeats = plan
            .removed_heartbeats
            .iter()
            .cloned()
            .map(Version::Heartbeat);
        for (version, state) in monitors.chain(heartbeats).zip(states) {
            let id = MonitorId::from_bytes(version.id());
            recorder.removed(&Removed {
                cause: match extras.undone_restorations.contains(&id) {
                    true => Cause::UndoneRestoration,
                    false => extras.removal_cause.clone(),
                },
                state,
                lost: lost.remove(&id).unwrap_or_default(),
                ..Removed::of(version)
            });
        }
    }

    /// The version of an object that the caller has found in the directory.
    pub(super) fn stored_version(&self, kind: ObjectKind, id: &ObjectId) -> Version {
        let version = self.directory.read().version(kind, *id);
        version.expect("only the fleet owner changes the directory")
    }
}
