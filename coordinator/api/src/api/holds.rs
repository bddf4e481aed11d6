//! Determines why the notifications of a monitor or heartbeat are held, or would be if it failed
//! now.

use std::collections::BTreeMap;
use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::{Dependencies, Hold, HoldPhase, Incident};
use vigilmon_common::name::Name;
use vigilmon_common::notify::dependencies::coverage;
use vigilmon_common::notify::dependencies::{Kind, Outage};
use vigilmon_common::notify::explain::{Explanation, SelectedChannel};
use vigilmon_common::notify::hold::{self, Checks};
use vigilmon_common::notify::matching::MatchInput;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::Watched;
use vigilmon_common::time::Time;

use super::Viewer;
use super::dependency::open_outages;

/// The arguments of [`hold::reason`] for one monitor or heartbeat.
pub(super) struct Holds {
    name: Name,
    labels: BTreeMap<String, String>,
    pub(super) dependencies: Dependencies,
    open: Option<Arc<Incident>>,
    is_paused: bool,
    routing: Arc<Routing>,
    now: Time,
}

impl Holds {
    pub(super) fn of(ctx: &Viewer, reference: &str) -> Option<Self> {
        let (monitor, heartbeat) = (ctx.monitor(reference).ok(), ctx.heartbeat(reference).ok());
        let watched = monitor
            .as_deref()
            .map(Watched::from)
            .or(heartbeat.as_deref().map(Watched::from))?;
        let open = ctx.open_incident_of(watched.id);
        let dependencies = match &open {
            Some(incident) => incident.scheduled.dependencies.clone(),
            None => Dependencies {
                holds: open_outages(ctx, watched.id)
                    .iter()
                    .filter_map(|(id, it)| expected_hold(ctx, &watched, *id, it))
                    .collect(),
                ..Dependencies::default()
            },
        };
        Some(Self {
            name: watched.name.clone(),
            labels: watched.labels.clone(),
            dependencies,
            is_paused: watched.paused,
            open,
            routing: ctx.routing(),
            now: ctx.now(),
        })
    }

    /// Why one channel of an explanation is held.
    pub(super) fn reason(
        &self,
        explanation: &Explanation,
        notified: &SelectedChannel,
    ) -> Option<String> {
        if self.is_paused {
            return Some(format!("not sent while {} is paused", self.name));
        }
        let input = MatchInput::outage(&self.name, &self.labels, explanation.severity);
        let kind = notified.after.map_or(Kind::Opening, |_| Kind::FollowUp);
        let checks = match &self.open {
            Some(incident) if hold::is_passing(incident, kind) => Checks::Passing,
            Some(_) | None => Checks::Failing,
        };
        let reason = hold::reason(
            &input,
            (notified.channel, kind),
            &self.dependencies,
            checks,
            &self.routing,
            self.now,
        )?;
        (explanation.warning.is_none() || matches!(reason, hold::Reason::Silence(_)))
            .then(|| reason.to_string())
    }
}

/// The hold that an ancestor's incident would have on a dependent that has passed its checks until now.
fn expected_hold(
    ctx: &Viewer,
    dependent: &Watched<'_>,
    ancestor: MonitorId,
    incident: &Incident,
) -> Option<Hold> {
    let (routing, now) = (ctx.routing(), ctx.now());
    let reference = ancestor.to_string();
    let notify = match ctx.monitor(&reference) {
        Ok(monitor) => monitor.spec.notify.clone(),
        Err(_) => ctx.heartbeat(&reference).ok()?.spec.notify.clone(),
    };
    let outage = Outage::of(incident, &notify, &routing)?;
    let input = MatchInput::outage(dependent.name, dependent.labels, dependent.severity);
    let outage = coverage::expected(outage, incident, input, (now, now), &routing, now)?;
    Some(Hold {
        ancestor,
        name: ctx.directory().watched_name(ancestor)?.to_string(),
        channels: outage.channels,
        escalation: outage.escalation,
        phase: HoldPhase::Down,
        interruptions: 0,
    })
}
