//! Determines the recipients of open system incidents. The rules are in [`system`] and [`audience`].

use std::sync::Arc;

use vigilmon_common::fleet::system::key_of;
use vigilmon_common::fleet::unevaluated::outages;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::{AFFECTED_MAX, Incident};
use vigilmon_common::monitor::{CompactMonitor, CompactSpec};
use vigilmon_common::name::Name;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::{audience, handoff, system};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::projects::failing_name;

impl Fleet {
    /// Routes the incidents that have reached no channel again and hands all over to the channels
    /// on duty, after a change of any routing or of a channel's health.
    pub(super) async fn reroute_system(&mut self, now: Time) -> Result<(), Failure> {
        let version = self.context.projects.routing_version();
        if self.rerouted.replace(version) == Some(version) {
            return Ok(());
        }
        let open = self.system.values().filter_map(|log| log.open.clone());
        for incident in open.collect::<Vec<_>>() {
            if let Some(project) = self.context.projects.find(incident.project()) {
                self.in_project(project).reroute(incident, now).await?;
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    async fn reroute(&mut self, mut incident: Incident, now: Time) -> Result<(), Failure> {
        let (routing, handoffs) = (self.project.routing(), incident.scheduled.handoffs.clone());
        let mut entries = Vec::new();
        if routing.has_rotations() {
            let mut channels = routing.channels.values();
            let failing = failing_name(&incident)
                .and_then(|name| channels.find(|it| it.name.as_str() == name));
            // A rotation delivers nothing itself, so it cannot recover.
            if let Some(rotation) = failing.filter(|it| it.kind.is_rotation()) {
                return self.resolve_channel_failing(&rotation.name, now).await;
            }
            entries = self.hand_over(&mut incident, now);
        }
        if system::is_unreported(&incident, &routing) {
            entries.extend(self.add_recipients(&mut incident, now));
        }
        if entries.is_empty() && incident.scheduled.handoffs == handoffs {
            return Ok(());
        }
        let mut changes = vec![Change::PutIncident(Box::new(incident.clone()))];
        changes.extend(
            entries
                .iter()
                .cloned()
                .map(Box::new)
                .map(Change::PutOutboxEntry),
        );
        self.commit(changes).await?;
        if let Some(log) = key_of(&incident).and_then(|key| self.system.get_mut(&key)) {
            log.merge_committed(&incident);
        }
        self.project.incidents.put(incident);
        if !entries.is_empty() {
            self.context.notifier.added(entries);
        }
        Ok(())
    }

    /// Returns the outbox entries that the channels on duty lack.
    fn hand_over(&self, incident: &mut Incident, now: Time) -> Vec<OutboxEntry> {
        let (recipients, routing) = (self.recipients(incident), self.system_routing(incident));
        handoff::system(incident, &recipients, &routing, now, &mut || {
            self.context.outbox_ids.next()
        })
    }

    /// Returns the outbox entries for the recipients that an open system incident lacks.
    pub(super) fn add_recipients(&self, incident: &mut Incident, now: Time) -> Vec<OutboxEntry> {
        let (recipients, routing) = (self.recipients(incident), self.project.routing());
        system::add_missing(incident, &recipients, &routing, now, &mut || {
            self.context.outbox_ids.next()
        })
    }

    pub(super) fn recipients(&self, incident: &Incident) -> Vec<ChannelId> {
        let monitors = self.followed_monitors(incident);
        let routing = self.project.routing();
        system::recipients(
            incident,
            monitors.as_deref().map(specs).as_deref(),
            &routing,
        )
    }

    /// The routing for a system incident. One with an audience also follows the escalation of its monitors.
    pub(super) fn system_routing(&self, incident: &Incident) -> Arc<Routing> {
        let routing = self.project.routing();
        match self.followed_monitors(incident) {
            Some(monitors) => Arc::new(audience::routing(&specs(&monitors), &routing)),
            None => routing,
        }
    }

    /// The rescheduled outbox entry, if the monitors of its incident are silenced or recovering.
    pub(super) fn postponed(
        &mut self,
        entry: &OutboxEntry,
        incident: &Incident,
        now: Time,
    ) -> Option<OutboxEntry> {
        let mut failing = self.members(incident, usize::MAX)?;
        if outages::monitors_of(incident).is_some() {
            let outages = &self.health().unevaluated.outages;
            failing.retain(|it| !outages.is_ending(it.spec.name.as_str()));
        }
        audience::postponed(entry, &specs(&failing), &self.project.routing(), now)
    }

    /// The monitors whose routing an incident with an audience follows. An edit can have moved a monitor to another
    /// audience, which must not learn of the others.
    pub(super) fn followed_monitors(
        &self,
        incident: &Incident,
    ) -> Option<Vec<Arc<CompactMonitor>>> {
        let mut monitors = self.members(incident, AFFECTED_MAX)?;
        let is_unchanged = |it: &Arc<CompactMonitor>| it.updated_at <= incident.decided_at;
        if monitors.iter().any(is_unchanged) {
            monitors.retain(is_unchanged);
        }
        Some(monitors)
    }

    /// Up to `limit` monitors of an incident with an audience.
    fn members(&self, incident: &Incident, limit: usize) -> Option<Vec<Arc<CompactMonitor>>> {
        let (names, directory) = (audience::monitors_of(incident)?, self.directory.read());
        let health = self.fleet.health.projects.get(&self.project.id);
        let members = health
            .iter()
            .flat_map(|it| it.unevaluated.groups.members(incident.id));
        let members = members.filter_map(|id| directory.monitor_by_id(id));
        let mut monitors: Vec<_> = members.take(limit).cloned().collect();
        if monitors.is_empty() {
            let find = |name: &String| directory.monitor_named(&Name::parse(name).ok()?);
            monitors.extend(names.iter().filter_map(find).take(limit).cloned());
        }
        Some(monitors)
    }
}

fn specs(monitors: &[Arc<CompactMonitor>]) -> Vec<&CompactSpec> {
    monitors.iter().map(|it| &it.spec).collect()
}
