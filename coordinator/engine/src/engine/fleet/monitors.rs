//! Commands that create, update and remove monitors.

use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::draft::{MonitorDraft, ValidationContext};
use vigilmon_common::monitor::{CompactMonitor, Monitor, MonitorSpec};
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::tls::client_certificate;
use vigilmon_store::undo::Version;

use super::{Failure, ProjectFleet};
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};
use crate::engine::owner::ShardMessage;
use crate::engine::trust::TargetPolicy;
use crate::engine::{audit, round_trip};

impl ProjectFleet<'_> {
    pub(crate) async fn create_monitor(
        &mut self,
        by: &Actor,
        draft: MonitorDraft,
        paused: bool,
    ) -> Result<Arc<Monitor>, Failure> {
        let project = self.project.settings();
        let spec = project.check_monitor(&draft, None, |draft| self.check(draft, None))?;
        self.check_name_available(&spec.name, None)?;
        let now = self.context.clock.now();
        let (at, random) = random::for_id(now);
        let monitor = Monitor {
            paused,
            project: self.project.id,
            ..Monitor::new(MonitorId::new(at, random), spec, now)
        };
        self.save(by, monitor, None, now).await
    }

    pub(crate) async fn update_monitor(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
        edit: Option<impl FnOnce(&MonitorSpec) -> Result<MonitorDraft, Problems> + Send>,
        paused: Option<bool>,
    ) -> Result<Arc<Monitor>, Failure> {
        let former = self.find(reference, etag)?;
        let now = self.context.clock.now();
        let mut monitor = former.saved_again(now);
        if let Some(edit) = edit {
            let (project, draft) = (self.project.settings(), edit(&former.spec)?);
            let check = |draft: &MonitorDraft| self.check(draft, Some(former.id));
            monitor.spec = project.check_monitor(&draft, Some(&former.spec), check)?;
            self.check_name_available(&monitor.spec.name, Some(former.id))?;
        }
        monitor.paused = paused.unwrap_or(former.paused);
        if monitor.spec == former.spec && monitor.paused == former.paused {
            return Ok(former);
        }
        self.save(by, monitor, Some(&former), now).await
    }

    pub(crate) async fn remove_monitor(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
        prune_keys: &[String],
    ) -> Result<(), Failure> {
        let former = CompactMonitor::shared(&*self.find(reference, etag)?);
        // Resolve the open incident first, so that a crash in between never leaves an incident
        // without its monitor.
        let state = self
            .close_monitors(std::slice::from_ref(&former))
            .await?
            .remove(0);
        let now = self.context.clock.now();
        let reassigned = self.assignments.reassign([], &[former.id], now);
        let object = format!("monitor {}", former.id);
        let mut changes = vec![
            Change::RemoveMonitor(former.id),
            audit::entry(
                by,
                "monitor.remove",
                &object,
                former.spec.name.as_str(),
                "",
                now,
            ),
        ];
        changes.extend(reassigned.changes.iter().cloned());
        let kept = (Version::Monitor(Arc::clone(&former)), state);
        self.commit_watched_removal(by, kept, prune_keys, changes)
            .await?;
        self.count_monitors([(None, Some(&*former))], now).await?;
        self.announce(reassigned).await;
        Ok(())
    }

    /// Commits a monitor, and updates the directory, its owner, references to it and its agents.
    async fn save(
        &mut self,
        by: &Actor,
        monitor: Monitor,
        former: Option<&Monitor>,
        now: Time,
    ) -> Result<Arc<Monitor>, Failure> {
        let mut changes = vec![Change::PutMonitor(Box::new(monitor.clone()))];
        self.check_quotas(&changes)?;
        let (compact, monitor) = (CompactMonitor::shared(&monitor), Arc::new(monitor));
        let reassigned = self.assignments.reassign([&compact], &[], now);
        changes.extend(audit::of_monitor(by, former, &monitor, "", now));
        changes.extend(self.record_save(by, &Version::Monitor(Arc::clone(&compact))));
        changes.extend(reassigned.changes.iter().cloned());
        let names = (former.map(|former| &former.spec.name), &monitor.spec.name);
        let renamed = self.follow_rename(by, names, &mut changes, now);
        self.commit(changes).await?;
        if let Some(updates) = &renamed {
            self.match_both_names(updates);
        }
        self.directory.write().put_monitor(Arc::clone(&compact));
        self.send_to_owner(monitor.id, ShardMessage::Saved(Arc::clone(&compact)))
            .await;
        if let Some(updates) = &renamed {
            self.finish_rename(updates).await;
        }
        let former = former.map(CompactMonitor::from);
        self.count_monitors([(Some(&*compact), former.as_ref())], now)
            .await?;
        self.announce(reassigned).await;
        Ok(monitor)
    }

    fn check(
        &self,
        draft: &MonitorDraft,
        replaces: Option<MonitorId>,
    ) -> Result<MonitorSpec, Problems> {
        let directory = self.directory.read();
        let regions: Vec<Region> = directory.usable_region_ids();
        let channels = directory.channel_names();
        let local = self.context.probe_addresses.load_full();
        let local = local.as_deref();
        let stored = replaces.and_then(|id| directory.monitor_by_id(id));
        let stored = stored.map_or(&[][..], |it| &it.spec.regions);
        let draft = &*directory.default_regions().apply(draft, stored);
        let targets = TargetPolicy::new(&self.project, &directory, local, &self.context.built_in);
        let spec = draft.check_to_save(&ValidationContext {
            regions: Some(&regions),
            channels: Some(&channels),
            addresses: targets.of(draft),
            client_certificates: Some(client_certificate::check),
            dependencies: Some(directory.dependency_scope(replaces)),
        })?;
        round_trip::check(&spec.kind)?;
        Ok(spec)
    }

    fn find(&self, reference: &str, etag: Option<u64>) -> Result<Arc<Monitor>, CommandError> {
        let found = self.directory.read().monitor(reference).cloned();
        let found = found.ok_or_else(|| not_found(Object::Monitor, reference))?;
        check_etag(etag, found.version, Object::Monitor, reference)?;
        Ok(Arc::new(found.expand()))
    }
}
