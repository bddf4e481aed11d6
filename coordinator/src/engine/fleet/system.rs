//! System incidents: opened and closed by their causes, told by routes that name `system`, else
//! by every channel.

use vigilmon_common::fleet::presence::Effect;
use vigilmon_common::fleet::system::{self, Cause, cause_key, project_key};
use vigilmon_common::fleet::unjudged::lacks_agents;
use vigilmon_common::id::{ChannelId, IncidentId, ProjectId};
use vigilmon_common::incident::{
    AFFECTED_MAX, ActionKind, Author, Incident, IncidentLog, Resolution, Standing, Subject,
};
use vigilmon_common::name::Region;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::plan::plan;
use vigilmon_common::notify::row::{Row, RowSubject};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::counted;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::engine::events;
use crate::engine::pending_commit::PendingCommit;
use crate::store::Change;

impl ProjectFleet<'_> {
    pub(super) async fn presence_effects(
        &mut self,
        effects: Vec<Effect>,
        now: Time,
    ) -> Result<(), Failure> {
        for effect in effects {
            match effect {
                Effect::Lost { region, since } => self.region_lost(&region, since, now).await?,
                Effect::Back { region } => {
                    let key = cause_key(ReasonCode::RegionLost, region.as_str());
                    self.close_system(&key, now).await?;
                }
            }
        }
        Ok(())
    }

    async fn region_lost(
        &mut self,
        region: &Region,
        since: Time,
        now: Time,
    ) -> Result<(), Failure> {
        let (affected, down, unknown) = self.affected(region, since, now).await;
        let shown = self.directory.read().display_name(region);
        let count = self.monitored.get(region).copied().unwrap_or_default();
        let count = counted(count, "monitor");
        let mut summary = format!("{shown} has no agent; {count} assigned to it");
        if down > 0 {
            summary.push_str(&format!(", {down} down in other regions"));
        }
        if unknown > 0 {
            summary.push_str(&format!(", {unknown} now unknown"));
        }
        let cause = Cause {
            code: ReasonCode::RegionLost,
            about: region.as_str().to_owned(),
            summary,
            affected,
            since,
            project: ProjectId::DEFAULT,
        };
        self.open_system(cause, now).await
    }

    /// Monitors that suffer from the loss of a region: first those that others see Down, then those
    /// that lost their verdict by it; and how many of each.
    async fn affected(
        &self,
        region: &Region,
        since: Time,
        now: Time,
    ) -> (Vec<String>, usize, usize) {
        let (mut down, mut unknown) = (Vec::new(), Vec::new());
        // The region's votes run out just now, and owners see to that after each message.
        self.views(Some(&[])).await;
        let views = self.views(None).await.unwrap_or_default();
        let directory = self.directory.read();
        let with_agents = directory.regions_with_agents(now);
        let has_agent = |region: &Region| with_agents.contains(region);
        for (&id, view) in &views {
            let assigned = view.regions.iter().any(|r| r.region == *region);
            let Some(monitor) = directory.monitor_by_id(id).filter(|_| assigned) else {
                continue;
            };
            let name = monitor.spec.name.as_str().to_owned();
            if view.regions.iter().any(|r| r.standing == Standing::Failing) {
                down.push(name);
            } else if view.since >= since && lacks_agents(view, has_agent) {
                unknown.push(name);
            }
        }
        down.sort();
        unknown.sort();
        let counts = (down.len(), unknown.len());
        down.extend(unknown);
        (down, counts.0, counts.1)
    }

    pub(crate) async fn channel_failing(
        &mut self,
        channel: ChannelId,
        failing: Option<String>,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let name = {
            let directory = self.directory.read();
            directory
                .channels()
                .get(&channel)
                .map(|c| c.name.as_str().to_owned())
        };
        let Some(name) = name else { return Ok(()) };
        let Some(error) = failing else {
            let key = project_key(self.project.id, ReasonCode::ChannelFailing, &name);
            return self.close_system(&key, now).await;
        };
        // Whose failures nobody hears of until it works again.
        let configuration = self.directory.read().configuration();
        let silenced = configuration.silenced_without(channel).names;
        let cause = Cause {
            code: ReasonCode::ChannelFailing,
            summary: format!("channel {name} is failing: {error}"),
            about: name,
            affected: silenced.iter().map(ToString::to_string).collect(),
            since: now,
            project: self.project.id,
        };
        self.open_system(cause, now).await
    }

    pub(super) async fn open_system(&mut self, cause: Cause, now: Time) -> Result<(), Failure> {
        let key = cause.key();
        let incidents = self.fleet.system.entry(key.clone()).or_default();
        if incidents.open.is_some() {
            return Ok(());
        }
        let opened = system::open(incidents, cause, self.fleet.context.epoch, now);
        let first = vec![Change::PutGeneration(key, incidents.generation)];
        self.system_changed(*opened, first, now).await
    }

    /// Opens the incident of a cause that grows and shrinks, or has the open one say what is so now,
    /// without a message. Who was told, and closed it by hand, is told again only of what joined
    /// later.
    pub(super) async fn keep_system(
        &mut self,
        cause: Cause,
        joined: Option<Time>,
        now: Time,
    ) -> Result<(), Failure> {
        let key = cause.key();
        let incidents = self.system.get_mut(&key);
        let Some(open) = incidents.and_then(|incidents| incidents.open.as_mut()) else {
            let all = self.project.incidents.all();
            let closed = all.iter().filter(|i| was_closed_by_hand(i, cause.code));
            let last = closed.max_by_key(|i| i.resolved_at);
            // Where it is not known when they joined, their names tell whether they were told.
            let unknown = joined == Some(Time::EPOCH);
            let was_told = last.is_some_and(|last| {
                joined <= last.resolved_at && (!unknown || names_all(last, &cause))
            });
            if !was_told {
                return self.open_system(cause, now).await;
            }
            return Ok(());
        };
        if !system::revise(open, cause) {
            return Ok(());
        }
        let incident = open.clone();
        self.save_revised(incident).await
    }

    /// Commits a system incident that changed without a transition.
    pub(super) async fn save_revised(&self, incident: Incident) -> Result<(), Failure> {
        let change = Change::PutIncident(Box::new(incident.clone()));
        self.commit(vec![change]).await?;
        self.project.incidents.put(incident);
        self.changed();
        Ok(())
    }

    pub(super) async fn close_system(&mut self, key: &str, now: Time) -> Result<(), Failure> {
        let closed = self.system.get_mut(key).and_then(|incidents| {
            let author = Author::default();
            incidents.close(Resolution::Recovered, now, author, None, now)
        });
        match closed {
            Some(closed) => self.system_changed(*closed, Vec::new(), now).await,
            None => Ok(()),
        }
    }

    pub(crate) async fn system_action(
        &mut self,
        by: Actor,
        id: IncidentId,
        what: ActionKind,
    ) -> Result<Incident, Failure> {
        let now = self.context.clock.now();
        let is_it = |incidents: &&mut IncidentLog| {
            let open = incidents.open.as_ref();
            open.is_some_and(|open| open.id == id)
        };
        let incidents = self.system.values_mut().find(is_it);
        if let (ActionKind::Resolve { force: false }, Some(open)) =
            (&what, incidents.as_ref().and_then(|one| one.open.as_ref()))
        {
            return Err(CommandError::Refused {
                message: format!("incident {id} is still ongoing: {}", open.reason),
                hint: "acknowledge it (`incident ack`), or add --force".to_owned(),
            }
            .into());
        }
        let object = format!("incident {id}");
        let first = vec![audit::entry(&by, what.as_str(), &object, "", "", now)];
        let changed = incidents.and_then(|incidents| incidents.act(by.name, what, now));
        let changed = changed.ok_or_else(|| not_found(Object::Incident, &id.to_string()))?;
        self.system_changed((*changed).clone(), first, now).await?;
        if !changed.is_open() {
            self.quarantine.dismiss(&changed);
            self.tell_quarantined().await;
        }
        Ok(*changed)
    }

    /// Decides on a step of a system incident.
    pub(crate) async fn step_due(&mut self, row: Row) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let mut all = self
            .fleet
            .system
            .values_mut()
            .filter_map(|one| one.open.as_mut());
        let open = all.find(|open| row.subject == RowSubject::Incident(open.id));
        let mut out = PendingCommit::default();
        let committed = out.step(&self.fleet.context, row, open.as_deref(), &[], now);
        if let (Some(open), Some(committed)) = (open, committed) {
            open.told.clone_from(&committed.told);
        }
        let commit = out.commit(&self.context, |_| None).await;
        commit.map_err(Failure::Store)?;
        out.hand_over(&self.context, || {});
        Ok(())
    }

    /// Commits a system incident with the messages that its last transition makes.
    pub(super) async fn system_changed(
        &mut self,
        mut incident: Incident,
        mut changes: Vec<Change>,
        now: Time,
    ) -> Result<(), Failure> {
        let directory = self.project.routing();
        let rows = plan(&mut incident, &[], &directory, now, &mut || {
            self.context.rows.next()
        });
        changes.push(Change::PutIncident(Box::new(incident.clone())));
        changes.extend(rows.iter().map(|row| Change::PutRow(Box::new(row.clone()))));
        let event = Body::of_transition(&incident, &directory.public_url);
        changes.extend(event.map(|body| events::change(incident.project(), body)));
        self.commit(changes).await?;
        tracing::warn!(
            incident = %incident.id,
            reason = %incident.reason.code,
            status = %incident.status,
            "system incident changed"
        );
        let key = system::key_of(&incident);
        if let Some(incidents) = key.and_then(|key| self.system.get_mut(&key)) {
            incidents.complete(&incident);
        }
        self.project.incidents.put(incident);
        if !rows.is_empty() {
            self.context.notifier.added(rows);
        }
        self.changed();
        Ok(())
    }
}

/// Whether a system incident lists everything that a cause affects.
fn names_all(incident: &Incident, cause: &Cause) -> bool {
    let Subject::System(facts) = &incident.subject else {
        return false;
    };
    let mut listed = cause.affected.iter().take(AFFECTED_MAX);
    listed.all(|name| facts.affected.contains(name))
}

fn was_closed_by_hand(incident: &Incident, code: ReasonCode) -> bool {
    incident.reason.code == code
        && matches!(incident.subject, Subject::System(_))
        && incident.resolution == Some(Resolution::Forced)
}
