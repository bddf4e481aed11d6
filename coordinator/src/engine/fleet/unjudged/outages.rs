//! Opens, updates and resolves the system incidents for outages below the quorum. The rules are in
//! [`vigilmon_common::fleet::unjudged::outages`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::decide::{Status, View};
use vigilmon_common::fleet::system::{self, cause_key};
use vigilmon_common::fleet::unjudged::outages::{self, Condition};
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::incident::{AFFECTED_MAX, Author, Incident, NotifiedChannel, Scope, Subject};
use vigilmon_common::monitor::{Monitor, Severity};
use vigilmon_common::name::Region;
use vigilmon_common::notify::matching::{About, Case};
use vigilmon_common::notify::plan::outage_recipients;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use crate::engine::fleet::{Failure, ProjectFleet};
use crate::store::Change;

/// The maximum number of incidents opened at a time. Each is a commit that delays the fleet owner's
/// other work. The remaining monitors are reported with the next group.
const OPENED_MAX: usize = 50;

/// Monitors share an incident only if they have the same severity and recipients.
type Audience = (Severity, BTreeSet<ChannelId>);

impl ProjectFleet<'_> {
    pub(in crate::engine) async fn review_outages(&mut self, now: Time) -> Result<(), Failure> {
        if !self.unjudged.outages.begin_review(now) {
            return Ok(());
        }
        let active = self.active_outages();
        let reported: BTreeSet<&str> = active
            .iter()
            .filter_map(|incident| outages::monitors_of(incident))
            .flatten()
            .map(String::as_str)
            .collect();
        let monitors = self.outage_candidates(&reported);
        let ids: Vec<MonitorId> = monitors.values().map(|monitor| monitor.id).collect();
        let views = if ids.is_empty() {
            Some(HashMap::new())
        } else {
            self.views(Some(&ids)).await
        };
        let Some(views) = views else { return Ok(()) };
        let with_agents = self.directory.read().regions_with_agents(now);

        let removed = |name: &&str| ((*name).to_owned(), Condition::Removed);
        let mut current: BTreeMap<_, _> = reported.iter().map(removed).collect();
        for (name, monitor) in &monitors {
            let condition = match views.get(&monitor.id) {
                Some(view) if self.has_global_incident(view) => Condition::Superseded,
                Some(view) => self.unjudged.outages.condition(view, &with_agents, now),
                None => Condition::Undetermined,
            };
            current.insert(name.clone(), condition);
        }
        let settled = self.unjudged.outages.settle(current, now);
        for incident in &active {
            self.end_outages(incident, &settled, now).await?;
        }
        let new: Vec<_> = settled
            .iter()
            .filter(|(name, state)| **state == Condition::Down && !reported.contains(name.as_str()))
            .filter_map(|(name, _)| monitors.get(name))
            .filter_map(|monitor| Some((&**monitor, views.get(&monitor.id)?)))
            .collect();
        self.report_outages(&new, &with_agents, now).await
    }

    fn active_outages(&mut self) -> Vec<Arc<Incident>> {
        let shared = &self.project.incidents;
        let mut active = match &self.unjudged.outages.incidents {
            Some(ids) => ids.iter().filter_map(|id| shared.get(*id)).collect(),
            None => shared.all(),
        };
        active.retain(|incident| outages::is_active(incident));
        self.unjudged.outages.incidents = Some(active.iter().map(|one| one.id).collect());
        active
    }

    /// The monitors that are failing without a quorum or were already reported, by name.
    fn outage_candidates(&self, reported: &BTreeSet<&str>) -> BTreeMap<String, Arc<Monitor>> {
        let directory = self.directory.read();
        let statuses = self.project.statuses.read();
        let is_candidate = |monitor: &&Arc<Monitor>| {
            let status = statuses.get(&monitor.id);
            status.is_some_and(|summary| summary.status == Status::Unknown && summary.failing)
                || reported.contains(monitor.spec.name.as_str())
        };
        let candidates = directory.monitors().filter(is_candidate);
        candidates
            .map(|monitor| (monitor.spec.name.to_string(), Arc::clone(monitor)))
            .collect()
    }

    /// A regional incident does not count, because most routes ignore it.
    fn has_global_incident(&self, view: &View) -> bool {
        let incident = view.incident.and_then(|id| self.project.incidents.get(id));
        incident.is_some_and(|incident| incident.scope == Scope::Global)
    }

    /// Removes the monitors whose outage has ended from an incident, and resolves it with the last.
    async fn end_outages(
        &mut self,
        incident: &Incident,
        settled: &BTreeMap<String, Condition>,
        now: Time,
    ) -> Result<(), Failure> {
        let (mut ended, mut remaining) = (Vec::new(), Vec::new());
        for name in outages::monitors_of(incident).unwrap_or_default() {
            match settled.get(name).filter(|state| state.end().is_some()) {
                Some(state) => ended.push((name.as_str(), *state)),
                None => remaining.push(name.clone()),
            }
        }
        if ended.is_empty() {
            return Ok(());
        }
        let key = system::key_of(incident).filter(|_| incident.is_open());
        let revised = match key.and_then(|key| self.system.get_mut(&key)) {
            Some(log) if remaining.is_empty() => {
                let (resolution, note) = outages::resolution(&ended);
                let author = Author { by: None, note };
                return match log.close(resolution, now, author, None, now) {
                    Some(closed) => self.system_changed(*closed, Vec::new(), now).await,
                    None => Ok(()),
                };
            }
            Some(log) => log.open.as_mut().map(|open| relist(open, remaining)),
            // Resolved manually. Read it again, in case a comment was added during the review.
            None => (self.project.incidents.get(incident.id))
                .map(|closed| relist(&mut Incident::clone(&closed), remaining)),
        };
        match revised {
            Some(revised) => self.save_revised(revised).await,
            None => Ok(()),
        }
    }

    async fn report_outages(
        &mut self,
        monitors: &[(&Monitor, &View)],
        with_agents: &BTreeSet<Region>,
        now: Time,
    ) -> Result<(), Failure> {
        let routing = self.project.routing();
        let mut groups: BTreeMap<Audience, Vec<(&str, &View)>> = BTreeMap::new();
        for (Monitor { spec, .. }, view) in monitors {
            let (name, labels) = (spec.name.as_str(), &spec.labels);
            let case = Case {
                severity: spec.severity,
                scope: Scope::Global,
                about: About::Monitor { name, labels },
                warning: None,
            };
            if let Some(channels) = outage_recipients(&case, &spec.notify, &routing, now) {
                let group = groups.entry((spec.severity, channels)).or_default();
                group.push((name, view));
            }
        }
        if groups.is_empty() || !self.unjudged.outages.begin_group(now) {
            return Ok(());
        }
        let mut batches = Vec::new();
        for (audience, group) in &groups {
            batches.extend(group.chunks(AFFECTED_MAX).map(|batch| (audience, batch)));
        }
        for ((severity, channels), batch) in batches.into_iter().take(OPENED_MAX) {
            let cause = outages::cause(self.unused_outage_name(), batch, with_agents, now);
            let key = cause.key();
            let log = self.fleet.system.entry(key.clone()).or_default();
            let mut incident = *system::open(log, cause, self.fleet.context.epoch, now);
            incident.severity = *severity;
            let recipient = |channel: &ChannelId| NotifiedChannel {
                channel: *channel,
                events: Vec::new(),
                opened: false,
            };
            incident.told = channels.iter().map(recipient).collect();
            log.open = Some(incident.clone());
            let first = vec![Change::PutGeneration(key, log.generation)];
            let active = self.unjudged.outages.incidents.get_or_insert_default();
            active.push(incident.id);
            self.system_changed(incident, first, now).await?;
        }
        Ok(())
    }

    fn unused_outage_name(&self) -> String {
        let is_open = |number| {
            let key = cause_key(ReasonCode::RegionLost, &outages::about(number));
            self.system.get(&key).is_some_and(|log| log.open.is_some())
        };
        let mut number = 1;
        while is_open(number) {
            number += 1;
        }
        outages::about(number)
    }
}

/// Replaces the monitors that an incident lists and returns a copy. The summary is kept, so that the
/// resolution has the same title as the first notification.
fn relist(incident: &mut Incident, monitors: Vec<String>) -> Incident {
    if let Subject::System(facts) = &mut incident.subject {
        facts.affected = monitors;
    }
    incident.clone()
}
