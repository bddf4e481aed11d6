//! Routes the system incidents that stand in for the incidents of monitors: [outages without a quorum](outages), and
//! [monitors that no agent passes](crate::fleet::unevaluated::groups).
//!
//! Such an incident has the severity of its monitors, and follows their routes, escalation and silences. It also
//! reaches the routes for `system`. Its monitors must therefore have the same [`Audience`].

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, RouteId};
use vigilmon_model::monitor::{CompactSpec, Severity};
use vigilmon_model::time::Time;

use crate::fleet::unevaluated::outages;
use crate::incident::{Incident, NotifiedChannel, Subject};
use crate::notify::channel::{Route, event};
use crate::notify::dependencies::Outage;
use crate::notify::exclusion::excluding_route;
use crate::notify::hold::Reason;
use crate::notify::matching::{
    MatchInput, includes_event, mismatches, select_channels, silenced, steps,
};
use crate::notify::outbox::OutboxEntry;
use crate::notify::plan::outage_channels;
use crate::notify::routing::Routing;
use crate::notify::silenced::postpone;
use crate::notify::system::has_entry;

mod backoff;

pub use backoff::Backoffs;

/// The maximum number of incidents that one review opens. Each is a commit that delays the fleet owner's other work.
pub const OPENED_MAX: usize = 50;
/// How long an entry waits if all monitors are passing, but not yet long enough to resolve the
/// incident.
const RECOVERY_DELAY: Duration = Duration::from_secs(5);

/// Who is notified of a monitor. An incident for several audiences would disclose one's monitors to another.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Audience {
    severity: Severity,
    channels: BTreeSet<ChannelId>,
    /// The routes with escalation steps or reminders.
    routes: BTreeSet<RouteId>,
    /// The subset of `channels` that is notified when a silence ends.
    silenced: BTreeSet<ChannelId>,
    /// Whether a route to nobody excludes the monitor's outages.
    is_excluded: bool,
}

impl Audience {
    #[must_use]
    pub fn of(spec: &CompactSpec, routing: &Routing, now: Time) -> Self {
        let channels = channels(spec, routing);
        let is_silenced =
            |to: &ChannelId| silenced(&input(spec), Some(*to), routing, now).is_some();
        Self {
            severity: spec.severity,
            silenced: channels.iter().copied().filter(is_silenced).collect(),
            channels,
            routes: routes(spec, routing).collect(),
            is_excluded: excluding_route(&input(spec), &spec.notify, routing).is_some(),
        }
    }

    /// Whether silences hold the notifications to all channels, or a route excludes the monitor.
    #[must_use]
    pub fn is_silenced(&self) -> bool {
        self.is_excluded || (!self.channels.is_empty() && self.silenced == self.channels)
    }

    /// The same audience at a time without silences.
    fn without_silences(self) -> Self {
        let silenced = BTreeSet::new();
        Self { silenced, ..self }
    }

    /// Whether an incident has this severity, and notifies all of these channels.
    #[must_use]
    pub fn is_notified_by(&self, incident: &Incident) -> bool {
        self.severity == incident.severity
            && self.channels.iter().all(|it| has_entry(incident, *it))
    }

    /// Sets the severity and the first recipients of a new incident.
    pub fn address(&self, incident: &mut Incident) {
        let recipient = |channel: &ChannelId| NotifiedChannel {
            channel: *channel,
            events: Vec::new(),
            opened: false,
        };
        incident.severity = self.severity;
        incident.notified = (&self.channels - &self.silenced)
            .iter()
            .map(recipient)
            .collect();
        incident.scheduled.has_audience = true;
    }
}

/// The monitors that an incident lists, if it stands in for their incidents.
#[must_use]
pub fn monitors_of(incident: &Incident) -> Option<&[String]> {
    match &incident.subject {
        Subject::System(details) if incident.scheduled.has_audience => Some(&details.affected),
        // Earlier versions stored outages without the field.
        Subject::System(_) | Subject::Monitor(_) => outages::monitors_of(incident),
    }
}

/// The global incident that a monitor would have with a quorum.
#[must_use]
pub fn input(spec: &CompactSpec) -> MatchInput<'_> {
    MatchInput::outage(&spec.name, &spec.labels, spec.severity)
}

/// The channels that are notified immediately, unless they are silenced.
pub(super) fn channels(spec: &CompactSpec, routing: &Routing) -> BTreeSet<ChannelId> {
    outage_channels(&input(spec), &spec.notify, routing)
}

fn routes(spec: &CompactSpec, routing: &Routing) -> impl Iterator<Item = RouteId> {
    let escalates = |route: &&Route| {
        (!route.then.is_empty() || route.remind.is_some())
            && includes_event(&route.events, event::OPENED)
            && mismatches(route, &input(spec)).next().is_none()
    };
    routing.routes.values().filter(escalates).map(|it| it.id)
}

/// Whether the [expected](super::dependencies::coverage::expected) outages of a monitor's ancestors would hold its
/// alert for all of its own channels.
#[must_use]
pub fn is_covered(spec: &CompactSpec, ancestors: &[Outage], routing: &Routing) -> bool {
    if ancestors.is_empty() {
        return false;
    }
    let mut own = select_channels(&input(spec), &spec.notify, routing);
    own.retain(|(_, by)| includes_event(by.events(), event::OPENED));
    let own: BTreeSet<ChannelId> = match own.is_empty() {
        true => channels(spec, routing),
        false => own.into_iter().map(|(to, _)| to).collect(),
    };
    let is_notified = |to: &ChannelId| ancestors.iter().any(|it| it.channels.contains(to));
    let escalates = |to: &ChannelId| ancestors.iter().any(|it| it.escalation.contains(to));
    own.iter().all(is_notified)
        && steps(&input(spec), routing).all(|it| is_notified(&it.channel) || escalates(&it.channel))
}

/// A copy of `routing` in which the escalating routes of these monitors match a system incident.
#[must_use]
pub fn routing(monitors: &[&CompactSpec], routing: &Routing) -> Routing {
    let ids: BTreeSet<RouteId> = monitors.iter().flat_map(|it| routes(it, routing)).collect();
    let mut routing = routing.clone();
    for route in routing
        .routes
        .values_mut()
        .filter(|it| ids.contains(&it.id))
    {
        route.events = vec![event::SYSTEM.to_owned()];
        route.severity.clear();
        route.monitors.clear();
        route.labels.clear();
    }
    routing
}

/// Postpones a due outbox entry unless a monitor is still `failing` and not silenced.
#[must_use]
pub fn postponed(
    entry: &OutboxEntry,
    failing: &[&CompactSpec],
    routing: &Routing,
    now: Time,
) -> Option<OutboxEntry> {
    let silences = failing
        .iter()
        .map(|it| silenced(&input(it), Some(entry.channel), routing, now));
    let silences: Vec<_> = silences.collect::<Option<_>>()?;
    Some(match silences.into_iter().min_by_key(|by| by.until) {
        Some(by) => Reason::Silence(by).hold(entry.clone(), now),
        None => postpone(entry.clone(), now + RECOVERY_DELAY),
    })
}
