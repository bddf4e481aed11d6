//! Holds the notifications of a monitor or heartbeat while one of its ancestors is down.
//!
//! # The rules
//! - Holding is per channel. [`coverage`] selects the channels for which the ancestor's alert is a substitute.
//! - A dependent that still passed a check [`RELATED_WITHIN`] into the outage has an outage of its own.
//! - A new failure first waits for confirmation checks of all ancestors that are not known to be down.
//! - After the ancestor recovers, the dependent gets a grace period and is then checked again. If the
//!   ancestor stops holding for another reason, there is no grace period.
//! - A flapping ancestor interrupts the grace period at most [`INTERRUPTIONS_MAX`] times.
//!
//! [`update`] records all of this in the incident. Planning reads only that record, through
//! [`holder`], and a held entry waits in the outbox as it does in a silence.

use std::fmt;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, MonitorId};
use vigilmon_model::time::Time;

use crate::decide::Constants;
use crate::incident::{Confirmation, Dependencies, Hold, HoldPhase, Incident, ScheduledKind};
use crate::notify::matching::{MatchInput, silences};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;

pub mod coverage;
mod grace;
mod outage;

pub use outage::Outage;

/// How often an ancestor that fails again can cancel the grace period of one incident.
pub const INTERRUPTIONS_MAX: u32 = 2;
/// Failures this close together share a round of confirmation checks.
const COALESCE: Duration = Duration::from_secs(1);
/// How long an ancestor's outage may take to affect its dependents.
const RELATED_WITHIN: Duration = Duration::from_mins(1);
/// The prefix of a held outbox entry's `last_error`.
pub(super) const HELD_BY: &str = "held by dependency ";

/// The current state of one ancestor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Ancestor {
    pub id: MonitorId,
    pub name: String,
    /// Its current or latest outage. `None` while it is unknown or paused.
    pub outage: Option<Outage>,
    /// When its last completed confirmation checks started. `None` for a heartbeat.
    pub verified_at: Option<Time>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Update {
    pub dependencies: Dependencies,
    /// The ancestors to check, each with the earliest start of a check that counts.
    pub confirm: Vec<(MonitorId, Time)>,
    /// Whether the dependent must be checked now.
    pub recheck: bool,
}

/// The notifications that are held under the same conditions.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// The first notification of an incident, or of its widening.
    Opening,
    /// An escalation step or a reminder.
    FollowUp,
}

/// The ancestor that holds a notification.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Holder<'a> {
    pub name: &'a str,
    /// Whether it is being checked, as opposed to being down or having just recovered.
    pub is_confirming: bool,
}

impl fmt::Display for Holder<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self.is_confirming {
            true => "confirmation checks",
            false => "outage",
        };
        write!(f, "{HELD_BY}`{}` ({why})", self.name)
    }
}

/// The checks or pings of a dependent.
#[derive(Clone, Copy, Debug)]
pub struct Observed {
    /// The last success before its current failure, if known.
    pub passed_at: Option<Time>,
    /// See [`update`].
    pub verified_at: Option<Time>,
}

/// Limits the outage of each ancestor, given with its incident, to what it covers, and then calls [`update`].
#[must_use]
pub fn evaluate<'a>(
    incident: &Incident,
    observed: Observed,
    ancestors: impl Iterator<Item = (&'a Ancestor, Option<&'a Incident>)>,
    routing: &Routing,
    constants: &Constants,
    now: Time,
) -> Update {
    let holds = incident.scheduled.dependencies.holds.iter();
    let passed_at = holds
        .clone()
        .filter_map(Hold::passed_at)
        .chain(observed.passed_at)
        .max();
    let (mut covering, mut unrelated) = (Vec::new(), Vec::new());
    for (ancestor, cause) in ancestors {
        let mut ancestor = ancestor.clone();
        if let (Some(outage), Some(cause)) = (&mut ancestor.outage, cause) {
            coverage::limit(
                outage,
                cause,
                &coverage::Dependent::of(incident),
                routing,
                now,
            );
            let known = holds.clone().find(|it| it.ancestor == ancestor.id);
            let applies = outage.is_ongoing() || known.is_some_and(Hold::is_active);
            // A relapse of the ancestor does not explain a failure that was already unrelated when the
            // ancestor recovered. A later failure may be the first sign of that relapse.
            let last_up = cause.up_spans.ended.last();
            let predates_recovery = last_up.is_none_or(|&(up, _)| incident.failing_since() < up);
            let recorded = known
                .filter(|_| predates_recovery)
                .and_then(Hold::passed_at)
                .filter(|at| *at >= cause.decided_at + RELATED_WITHIN && Some(*at) == passed_at);
            let found = passed_at.filter(|at| applies && is_unrelated(cause, *at, routing, now));
            if let Some(at) = found.or(recorded) {
                unrelated.push(Hold::unrelated(ancestor.id, ancestor.name.clone(), at));
            }
        }
        covering.push(ancestor);
    }
    let covering: Vec<&Ancestor> = covering.iter().collect();
    let mut result = update(incident, &covering, observed.verified_at, constants, now);
    let holds = &mut result.dependencies.holds;
    holds.retain(|hold| unrelated.iter().all(|it| it.ancestor != hold.ancestor));
    // After the recovery, a hold keeps its channels. It must still follow a handoff.
    for hold in holds.iter_mut().filter(|it| it.is_active()) {
        let ancestor = covering.iter().find(|it| it.id == hold.ancestor);
        if let Some(outage) = ancestor.and_then(|it| it.outage.as_ref()) {
            let channels = outage.channels.iter();
            hold.channels
                .extend(channels.filter(|it| routing.is_on_duty(**it)));
        }
    }
    holds.extend(unrelated);
    result
}

/// Whether an ancestor's incident is too old to explain the failure of a dependent that passed at this time.
/// Planned work can affect a dependent at any time.
#[must_use]
pub fn is_unrelated(ancestor: &Incident, passed_at: Time, routing: &Routing, now: Time) -> bool {
    // A widening from global to global starts no hold, because no transition ends that total outage.
    let scoped_at = ancestor.last_scope_change().map(|it| ancestor.time_of(it));
    let relapsed_at = ancestor.up_spans.ended.last().map(|&(_, at)| at);
    passed_at >= scoped_at.max(relapsed_at).unwrap_or(ancestor.decided_at) + RELATED_WITHIN
        && !silences(&MatchInput::of(ancestor), routing, now)
            .any(|it| it.silence.is_planned_downtime())
}

/// Brings the record of an open incident up to date. Call it before planning any notification of the
/// incident, when an ancestor changes, and as time passes.
///
/// `ancestors` lists root causes first. `verified_at` is the start of the dependent's own last
/// completed recheck, and `None` for a heartbeat.
#[must_use]
pub fn update(
    incident: &Incident,
    ancestors: &[&Ancestor],
    verified_at: Option<Time>,
    constants: &Constants,
    now: Time,
) -> Update {
    let mut record = incident.scheduled.dependencies.clone();
    let confirm = confirm(&mut record, incident, ancestors, constants, now);
    let mut dependent = Dependent {
        incident,
        verified_at,
        grace: constants.dependency_grace,
        now,
        recheck: false,
    };
    let mut former = std::mem::take(&mut record.holds);
    for ancestor in ancestors {
        let index = former.iter().position(|hold| hold.ancestor == ancestor.id);
        let known = index.map(|index| former.remove(index));
        if let Some(mut hold) = known.or_else(|| dependent.new_hold(ancestor)) {
            hold.name.clone_from(&ancestor.name);
            record
                .holds
                .extend(dependent.advance(hold, ancestor.outage.as_ref()));
        }
    }
    // These are no longer ancestors.
    for mut hold in former {
        if matches!(hold.phase, HoldPhase::Grace(_)) {
            hold.phase = HoldPhase::Recheck(now);
        }
        record.holds.extend(dependent.advance(hold, None));
    }
    Update {
        dependencies: record,
        confirm,
        recheck: dependent.recheck,
    }
}

/// Starts, continues or ends the wait for confirmation checks. Returns the checks to request.
fn confirm(
    record: &mut Dependencies,
    incident: &Incident,
    ancestors: &[&Ancestor],
    constants: &Constants,
    now: Time,
) -> Vec<(MonitorId, Time)> {
    // A flapping monitor fails again without a transition.
    let is_failing = incident.up_since().is_none() && !ancestors.is_empty();
    let scoped = incident.last_scoped().filter(|_| is_failing);
    let seq = scoped.map_or(0, |transition| transition.seq);
    let is_new = std::mem::replace(&mut record.confirmed_seq, seq) != seq && seq != 0;
    let since = match record.confirmation.take() {
        _ if is_new => incident.started_at.max(now - COALESCE).min(now),
        Some(confirmation) => confirmation.since.min(now),
        None => return Vec::new(),
    };
    if now >= since + constants.dependency_confirmation_max {
        return Vec::new();
    }
    let mut checks = Vec::new();
    for ancestor in ancestors {
        // A heartbeat cannot be checked, but its incident may be opening in the same commit.
        let is_outstanding = ancestor.verified_at.map_or(is_new, |at| at < since);
        if is_outstanding && !ancestor.outage.as_ref().is_some_and(Outage::is_ongoing) {
            checks.extend(ancestor.verified_at.map(|_| (ancestor.id, since)));
            record.confirmation.get_or_insert_with(|| Confirmation {
                since,
                name: ancestor.name.clone(),
            });
        }
    }
    checks
}

/// The incident whose holds are being updated.
struct Dependent<'a> {
    incident: &'a Incident,
    verified_at: Option<Time>,
    grace: Duration,
    now: Time,
    recheck: bool,
}

impl Dependent<'_> {
    fn grace_end(&self, recovered_at: Time) -> Time {
        grace::end(self.incident, recovered_at, self.grace)
    }

    fn new_hold(&self, ancestor: &Ancestor) -> Option<Hold> {
        let outage = ancestor.outage.as_ref().filter(|it| it.has_channels())?;
        let phase = match outage.recovered_at {
            None => HoldPhase::Down,
            // The failure began during the outage, but took longer to confirm.
            Some(at)
                if self.incident.started_at < at
                    && (at..self.grace_end(at)).contains(&self.now) =>
            {
                HoldPhase::Grace(self.grace_end(at))
            }
            Some(_) => return None,
        };
        Some(Hold {
            ancestor: ancestor.id,
            name: ancestor.name.clone(),
            channels: outage.channels.clone(),
            escalation: outage.escalation.clone(),
            phase,
            interruptions: 0,
        })
    }

    /// Moves a hold through all phases that are over. Returns `None` if it has lost its last channel.
    fn advance(&mut self, mut hold: Hold, outage: Option<&Outage>) -> Option<Hold> {
        let (now, before) = (self.now, hold.phase);
        let is_up = self.incident.up_since().is_some();
        if is_up {
            hold.interruptions = 0;
        }
        if let Some(outage) = outage.filter(|it| it.is_ongoing() && it.has_channels())
            && hold.interruptions <= INTERRUPTIONS_MAX
        {
            let is_interrupted = hold.is_active() && hold.phase != HoldPhase::Down;
            hold.interruptions += u32::from(is_interrupted);
            if hold.interruptions <= INTERRUPTIONS_MAX {
                hold.phase = HoldPhase::Down;
                hold.channels.clone_from(&outage.channels);
                hold.escalation.clone_from(&outage.escalation);
                return Some(hold);
            }
        }
        if hold.phase == HoldPhase::Down {
            self.recheck = true;
            hold.phase = match outage.and_then(|it| it.recovered_at) {
                Some(_) => HoldPhase::Grace(self.grace_end(now)),
                None => HoldPhase::Recheck(now),
            };
        }
        // The limits on `until` and `since` apply if the clock was set back.
        if let HoldPhase::Grace(until) = hold.phase {
            hold.phase = match now < until {
                true => {
                    HoldPhase::Grace(until.min(now + grace::longest(self.incident, self.grace)))
                }
                false => HoldPhase::Recheck(now),
            };
        }
        if let HoldPhase::Recheck(since) = hold.phase {
            let since = since.min(now);
            let is_checked = self.verified_at.is_none_or(|at| at >= since);
            self.recheck |= !is_checked;
            // A flapping monitor that is up for now must not be reported as down.
            hold.phase = match is_checked && !is_up {
                true => HoldPhase::Released(now),
                false => HoldPhase::Recheck(since),
            };
        }
        // An escalation step that the ancestor never reached returns to the dependent's own schedule.
        if hold.phase != before && !matches!(hold.phase, HoldPhase::Recheck(_)) {
            hold.escalation
                .retain(|to| outage.is_some_and(|it| it.escalation.contains(to)));
            return (!(hold.channels.is_empty() && hold.escalation.is_empty())).then_some(hold);
        }
        Some(hold)
    }
}

/// The ancestor that holds an open incident's notifications of this kind to a channel, if any.
#[must_use]
pub fn holder(incident: &Incident, channel: ChannelId, kind: Kind) -> Option<Holder<'_>> {
    holder_in(&incident.scheduled.dependencies, channel, kind)
}

pub(super) fn holder_in(
    record: &Dependencies,
    channel: ChannelId,
    kind: Kind,
) -> Option<Holder<'_>> {
    let mut active = record.holds.iter().filter(|hold| hold.is_active());
    let hold = active.find(|hold| covers(hold, channel, kind));
    let down = hold.map(|hold| (&hold.name, false));
    let confirming = record.confirmation.as_ref().map(|it| (&it.name, true));
    down.or(confirming).map(|(name, is_confirming)| Holder {
        name,
        is_confirming,
    })
}

fn covers(hold: &Hold, channel: ChannelId, kind: Kind) -> bool {
    hold.channels.contains(&channel)
        || (kind == Kind::FollowUp && hold.escalation.contains(&channel))
}

/// Whether replacing the incident's record with `record` ends or changes the hold on a waiting
/// entry.
#[must_use]
pub fn affects_held_entries(incident: &Incident, record: &Dependencies) -> bool {
    waiting(incident).any(|(channel, kind)| {
        let before = holder(incident, channel, kind);
        before.is_some() && before != holder_in(record, channel, kind)
    })
}

/// Whether a held notification would be sent if the selected ancestors stopped holding it.
#[must_use]
pub fn is_released_without(incident: &Incident, is_selected: impl Fn(MonitorId) -> bool) -> bool {
    let mut record = incident.scheduled.dependencies.clone();
    record.holds.retain(|hold| !is_selected(hold.ancestor));
    incident.acknowledged_by.is_none()
        && waiting(incident).any(|(channel, kind)| {
            holder(incident, channel, kind).is_some() && holder_in(&record, channel, kind).is_none()
        })
}

fn waiting(incident: &Incident) -> impl Iterator<Item = (ChannelId, Kind)> {
    incident
        .scheduled
        .entries
        .iter()
        .map(|entry| match entry.kind {
            ScheduledKind::Held => (entry.channel, Kind::Opening),
            ScheduledKind::Step | ScheduledKind::Reminder(_) => (entry.channel, Kind::FollowUp),
        })
}

/// Records that an outbox entry was skipped or given up. Returns the incident's new record if the
/// entry was its channel's notification of the current scope or of the latest relapse.
#[must_use]
pub fn undelivered(incident: &Incident, entry: &OutboxEntry) -> Option<Dependencies> {
    let is_opening = match entry.purpose {
        Purpose::Notice | Purpose::Held | Purpose::Step => {
            entry.subject == OutboxEntrySubject::Incident(incident.id)
                && [incident.last_alert(), incident.last_failure()]
                    .iter()
                    .flatten()
                    .any(|it| it.seq == entry.seq)
        }
        Purpose::Fallback(_) | Purpose::Reminder(_) => false,
    };
    // The other recipients of an email may have received it.
    if !is_opening || entry.recipients.only.is_some() {
        return None;
    }
    let mut record = incident.scheduled.dependencies.clone();
    record.undelivered.insert(entry.channel).then_some(record)
}

/// When the last hold on an escalation step to this channel ended.
pub(super) fn released_at(incident: &Incident, channel: ChannelId) -> Option<Time> {
    let delayed = |hold: &&Hold| covers(hold, channel, Kind::FollowUp);
    let holds = incident.scheduled.dependencies.holds.iter();
    let releases = holds.filter(delayed).filter_map(|hold| match hold.phase {
        HoldPhase::Released(at) => Some(at),
        HoldPhase::Down | HoldPhase::Grace(_) | HoldPhase::Recheck(_) => None,
    });
    releases.max()
}

#[cfg(test)]
mod tests;
