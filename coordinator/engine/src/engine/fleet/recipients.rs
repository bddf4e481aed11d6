//! Adds recipients to open system incidents. The rules are in [`vigilmon_common::notify::system`].

use std::collections::BTreeSet;

use vigilmon_common::fleet::system::key_of;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::row::OutboxEntry;
use vigilmon_common::notify::{handoff, system};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};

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
            entries = self.hand_over(&mut incident, now);
        }
        if system::is_unreported(&incident, &self.failing_channels(), &routing) {
            entries.extend(self.add_recipients(&mut incident, now));
        }
        if entries.is_empty() && incident.scheduled.handoffs == handoffs {
            return Ok(());
        }
        let mut changes = vec![Change::PutIncident(Box::new(incident.clone()))];
        changes.extend(entries.iter().cloned().map(Box::new).map(Change::PutRow));
        self.commit(changes).await?;
        if let Some(log) = key_of(&incident).and_then(|key| self.system.get_mut(&key)) {
            log.complete(&incident);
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
        let monitors = self.outage_monitors(incident);
        let specs: Option<Vec<_>> = monitors
            .as_ref()
            .map(|all| all.iter().map(|it| &it.spec).collect());
        system::recipients(
            incident,
            specs.as_deref(),
            &self.failing_channels(),
            &self.project.routing(),
        )
    }

    fn failing_channels(&self) -> BTreeSet<ChannelId> {
        let routing = self.project.routing();
        let all = routing.channels.values();
        let failing = all.filter(|it| self.is_open(ReasonCode::ChannelFailing, it.name.as_str()));
        failing.map(|it| it.id).collect()
    }
}
