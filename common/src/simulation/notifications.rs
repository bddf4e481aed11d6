//! Counts the notifications that the transitions of a simulated incident cause, and computes the
//! routing feedback for its decisions.
//!
//! The real planner selects the channels from today's routes. Everything that depends on what people
//! did or on other monitors is left out: silences, dependencies, escalation steps and reminders.

use vigilmon_model::monitor::{CompactMonitor, CompactSpec, Monitor};
use vigilmon_model::time::Time;

use crate::decide::Feedback;
use crate::incident::{Incident, Scope};
use crate::notify::feedback;
use crate::notify::matching::{MatchInput, MatchSubject, select_channels};
use crate::notify::outbox::Purpose;
use crate::notify::plan::plan;
use crate::notify::routing::Routing;

/// The channels that a monitor's incidents can reach.
#[derive(Debug)]
pub(super) struct Recipients {
    spec: CompactSpec,
    /// `None` if no channel is notified of the monitor's incidents.
    routing: Option<Routing>,
}

impl Recipients {
    pub(super) fn new(monitor: &Monitor, routing: &Routing) -> Self {
        let spec = CompactMonitor::from(monitor).spec;
        let routing = Routing {
            channels: routing.channels.clone(),
            routes: routing.routes.clone(),
            report_only: routing.report_only.clone(),
            on_call: routing.on_call.clone(),
            ..Routing::default()
        };
        let has_channel = |scope, severity| {
            let input = MatchInput {
                severity,
                scope,
                subject: MatchSubject::Monitor {
                    name: spec.name.as_str(),
                    labels: &spec.labels,
                },
                warning: None,
            };
            !select_channels(&input, &spec.notify, &routing).is_empty()
        };
        let is_routed = has_channel(Scope::Global, spec.severity)
            || has_channel(Scope::Regional, spec.severity.lower());
        Self {
            spec,
            routing: is_routed.then_some(routing),
        }
    }

    pub(super) const fn is_routed(&self) -> bool {
        self.routing.is_some()
    }

    pub(super) fn feedback(&self, open: &Incident, now: Time) -> Feedback {
        match &self.routing {
            Some(routing) => feedback::compute(&self.spec, Some(open), routing, now),
            None => Feedback::default(),
        }
    }

    /// The number of notifications about the incident's last transition. Updates `incident.notified`.
    pub(super) fn count(&self, incident: &mut Incident, now: Time) -> u32 {
        let Some(routing) = &self.routing else {
            // Two zeros would compare nothing, so assume one channel with the default routing.
            return u32::from(was_global(incident));
        };
        let entries = plan(incident, &self.spec.notify, routing, now, &mut || 0);
        let immediate = entries
            .iter()
            .filter(|entry| entry.purpose == Purpose::Notice);
        u32::try_from(immediate.count()).unwrap_or(u32::MAX)
    }
}

pub(super) fn was_global(incident: &Incident) -> bool {
    let mut transitions = incident.transitions.iter();
    transitions.any(|transition| transition.scope == Scope::Global)
}
