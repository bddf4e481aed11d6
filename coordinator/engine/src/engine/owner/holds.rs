//! Holds due notifications until a monitor's checks confirm them. The rules are in [`hold`].

use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::IncidentStatus;
use vigilmon_common::notify::feedback;
use vigilmon_common::notify::hold::{self, Checks};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::time::Time;

use super::MonitorEntry;
use crate::engine::context::EngineContext;
use crate::engine::pending_commit::PendingCommit;

/// The state of a monitor when one of its outbox entries was last held to await checks.
pub(super) struct AwaitedChecks {
    incident: IncidentId,
    status: IncidentStatus,
    since: Time,
    checks: Checks,
    verified_at: Time,
}

impl MonitorEntry {
    /// Returns whether a due outbox entry of the open incident was held.
    pub(super) fn await_checks(
        &mut self,
        context: &EngineContext,
        entry: &OutboxEntry,
        now: Time,
        out: &mut PendingCommit,
    ) -> bool {
        let routing = out.routing(context, self.monitor.project);
        // A silence may have been ended after `now` was read.
        let mut since = hold::last_silence_end(&routing, context.clock.now());
        // An edit can take a monitor out of a silence.
        if entry.is_silenced() && self.monitor.updated_at <= now {
            since = since.max(self.monitor.updated_at);
        }
        let checks = self.state.checks_since(since);
        let Some(incident) = self.state.incident() else {
            return false;
        };
        let Some(entry) = hold::await_checks(entry, incident, checks, &routing, now) else {
            return false;
        };
        out.add_entry(entry);
        if checks == Checks::Outdated {
            out.dependencies.rechecks.push(self.monitor.id);
        }
        let (incident, status) = (incident.id, incident.status);
        let verified_at = self.state.verified_at();
        self.awaited = Some(Box::new(AwaitedChecks {
            incident,
            status,
            since,
            checks,
            verified_at,
        }));
        true
    }

    /// Reevaluates the held outbox entries when the checks change.
    pub(super) fn wake_held_entries(&mut self, out: &mut PendingCommit) {
        let state = &self.state;
        let changed = self.awaited.take_if(|awaited| {
            state
                .incident()
                .is_none_or(|it| it.id != awaited.incident || it.status != awaited.status)
                || state.checks_since(awaited.since) != awaited.checks
                || state.verified_at() != awaited.verified_at
        });
        out.dependencies
            .changed
            .extend(changed.map(|it| it.incident));
    }

    /// Passes on what the decisions need to know about silences and routes. Call this before an input that
    /// can cause a transition.
    pub(super) fn apply_routing(&mut self, context: &EngineContext, now: Time) {
        let routing = context.projects.get(self.monitor.project).routing();
        let feedback = feedback::compute(&self.monitor.spec, self.state.incident(), &routing, now);
        self.state.set_feedback(feedback, now);
    }
}
