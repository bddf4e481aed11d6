//! The invariant that each repeated page needs a new fault, and the record of each monitor's alerts.
//!
//! A page is an opening, a widening or a relapse that reaches any receiver except the webhook. Any fault can justify
//! any page, so the rule is strict only in worlds with few faults.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Scope, Subject, Transition, TransitionKind};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use vigilmon_common::outcome::ReasonCode;

use super::Record;
use crate::coordinator::receiver;
use crate::faults::{Fault, Kind};
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, World};

/// A periodic or random fault can open this many incidents in an hour before its monitor is flapping.
const PAGES_PER_HOUR: usize = 3;
const DEFAULT_FLAP_HOLD: Duration = Duration::from_mins(20);
const SHORTEST_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Pages {
    /// The clock steps and suspensions of the recovery phase, which are not in [`Sim::faults`].
    pub(crate) unlisted_faults: usize,
    /// The IDs of the outbox entries that have arrived.
    received: BTreeSet<u64>,
    /// By receiver.
    counts: BTreeMap<(usize, Page), usize>,
    /// For each monitor, when the webhook first received each transition that reports a failure of it.
    alerts: BTreeMap<usize, BTreeMap<(IncidentId, u32), Duration>>,
}

impl Pages {
    /// Whether the webhook received a new alert about the monitor in this period.
    pub(crate) fn was_paged(&self, monitor: usize, period: Range<Duration>) -> bool {
        let mut times = self
            .alerts
            .get(&monitor)
            .into_iter()
            .flat_map(BTreeMap::values);
        times.any(|at| period.contains(at))
    }
}

#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Page {
    kind: TransitionKind,
    code: ReasonCode,
    subject: String,
}

impl Record {
    /// Call this for each notification that arrives. Equal pages in one digest count once.
    pub(super) fn check_pages(&mut self, sim: &Sim, entries: &[OutboxEntry]) {
        let to = receiver(entries[0].channel);
        if sim.world.role(to) == HOOK {
            entries
                .iter()
                .for_each(|it| self.record_hook_alert(sim, it));
        }
        if to == HOOK {
            return;
        }
        let mut pages = BTreeSet::new();
        for entry in entries {
            if self.pages.received.insert(entry.id) {
                pages.extend(self.page(sim, entry));
            }
        }
        for page in pages {
            if page.code == ReasonCode::ChannelFailing && World::has_lost_uplink(sim.world.seed) {
                sim.count("pages about channels after a lost uplink");
            }
            let faults = self.faults_so_far(sim);
            let count = self.pages.counts.entry((to, page.clone())).or_default();
            *count += 1;
            sim.require(
                *count <= faults,
                "each repeated page needs a new fault",
                format_args!(
                    "{page:?} to {}: {count} pages, {faults} faults",
                    CHANNELS[to]
                ),
            );
        }
    }

    /// Records a global opening, widening or relapse, or the opening of a system incident that lists monitors.
    fn record_hook_alert(&mut self, sim: &Sim, entry: &OutboxEntry) {
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return;
        };
        // A held opening reports the current scope.
        let body = Body::from_json(&entry.body).unwrap();
        let is_regional = body
            .data
            .incident
            .is_some_and(|it| it.scope == Scope::Regional.as_str());
        // Another oracle reports a notification that was never stored.
        let Some(incident) = self.incidents.get(&id).filter(|_| !is_regional) else {
            return;
        };
        let is_alert = |it: &&Transition| match it.kind {
            TransitionKind::Opened | TransitionKind::Widened => it.scope != Scope::Regional,
            TransitionKind::Flapping => {
                it.scope == Scope::Global && !self.backstop.is_up_for_now(id, it.seq)
            }
            _ => false,
        };
        // A delayed opening refers to a later transition.
        let is_opening = entry.event.ends_with(".opened");
        let transitions = incident.transitions.iter();
        let mut notified =
            transitions.filter(|it| it.seq == entry.seq || is_opening && it.seq < entry.seq);
        let Some(seq) = notified.rfind(is_alert).map(|it| it.seq) else {
            return;
        };
        for monitor in 0..self.monitors.len() {
            let is_subject = match &incident.subject {
                Subject::Monitor(details) => details.id == sim.world.id(monitor),
                Subject::System(_) => self.backstop.reports_of(monitor).any(|it| it == id),
            };
            if is_subject {
                let alerts = self.pages.alerts.entry(monitor).or_default();
                alerts.entry((id, seq)).or_insert(sim.now());
            }
        }
    }

    /// Whether an entry reports a narrowing, a comment or "up for now".
    pub(crate) fn is_minor_update(&self, entry: &OutboxEntry) -> bool {
        let (OutboxEntrySubject::Incident(id), "incident.updated") =
            (&entry.subject, &*entry.event)
        else {
            return false;
        };
        let mut transitions = self
            .incidents
            .get(id)
            .into_iter()
            .flat_map(|it| &it.transitions);
        let kind = transitions.find(|it| it.seq == entry.seq).map(|it| it.kind);
        matches!(
            kind,
            Some(TransitionKind::Narrowed | TransitionKind::Commented)
        ) || self.backstop.is_up_for_now(*id, entry.seq)
    }

    /// Returns `None` if the entry is not a page, or reports a receiver that still fails.
    fn page(&self, sim: &Sim, entry: &OutboxEntry) -> Option<Page> {
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return None;
        };
        let incident = self.incidents.get(&id)?;
        let transition = incident.transitions.iter().find(|it| it.seq == entry.seq)?;
        let kind = match transition.kind {
            // The reminder for a returning member can refer to a widening.
            _ if matches!(entry.purpose, Purpose::Reminder(_)) => return None,
            // A delayed opening refers to a later transition.
            _ if entry.event.ends_with(".opened") => TransitionKind::Opened,
            TransitionKind::Widened => transition.kind,
            TransitionKind::Flapping if !self.backstop.is_up_for_now(id, entry.seq) => {
                transition.kind
            }
            _ => return None,
        };
        let code = incident.reason.code;
        let subject = match &incident.subject {
            Subject::Monitor(details) => details.name.clone(),
            Subject::System(details) if code == ReasonCode::ChannelFailing => {
                let reported = CHANNELS
                    .iter()
                    .position(|it| *it == details.resource)
                    .unwrap();
                if sim.receiver_fault(reported).is_some() {
                    return None;
                }
                "any channel".to_owned()
            }
            Subject::System(details) => details.resource.clone(),
        };
        Some(Page {
            kind,
            code,
            subject,
        })
    }

    /// Includes the actions of operators.
    fn faults_so_far(&self, sim: &Sim) -> usize {
        let (now, faults) = (sim.now(), sim.faults.lock().unwrap());
        let begun = faults.iter().filter(|it| it.at <= now);
        begun
            .map(|it| weight(it, sim.world.flap_hold, now))
            .sum::<usize>()
            + self.killed_at.len()
            + self.pages.unlisted_faults
            + usize::from(World::has_declines(sim.world.seed))
    }
}

/// How many equal pages a fault that has begun justifies.
fn weight(fault: &Fault, flap_hold: Duration, now: Duration) -> usize {
    match fault.kind {
        Kind::Flapping { .. }
        | Kind::CrashLoop { .. }
        | Kind::LostResponses { .. }
        | Kind::BrokenBackend { .. } => {
            let duration = fault.until.min(now).saturating_sub(fault.at);
            // An operator who shortens the hold chooses a page for each outage that follows it.
            let cycle = match fault.kind {
                Kind::Flapping { period, .. } => period,
                Kind::CrashLoop { down, up, .. } => down + up,
                _ => SHORTEST_INTERVAL,
            };
            let after_holds = match flap_hold < DEFAULT_FLAP_HOLD {
                true => duration.div_duration_f64(flap_hold.max(cycle)) as usize,
                false => 0,
            };
            PAGES_PER_HOUR * (duration.as_secs() as usize / 3600 + 1) + after_holds
        }
        // `Record::killed_at` counts these, together with the kills of the recovery phase.
        Kind::CoordinatorKilled(_) => 0,
        _ => 1,
    }
}
