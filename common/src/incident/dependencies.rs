//! An incident's record of the ancestors that hold its notifications. The rules are in
//! [`crate::notify::dependencies`].

use std::collections::BTreeSet;

use vigilmon_model::id::{ChannelId, MonitorId};
use vigilmon_model::time::Time;

/// How dependencies affect the notifications of an incident. Usually empty for a monitor without any.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Dependencies {
    /// How many monitors and heartbeats depend on the incident's subject, directly or not.
    pub dependents: u32,
    /// The transition for which the ancestors were last checked. 0 if the next failure needs a check.
    pub confirmed_seq: u32,
    /// Present while the notifications wait for checks of the ancestors.
    pub confirmation: Option<Confirmation>,
    /// At most one for each ancestor, root causes first.
    pub holds: Vec<Hold>,
    /// The channels whose notification of this incident was skipped or could not be delivered. The
    /// incident does not hold them for its dependents, and notifies them again once they are repaired.
    pub undelivered: BTreeSet<ChannelId>,
}

/// A wait for the confirmation checks of the ancestors.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Confirmation {
    /// Checks that started earlier do not count.
    pub since: Time,
    /// The name of one ancestor whose checks are outstanding.
    pub name: String,
}

/// The effect of one ancestor's outage on an incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Hold {
    pub ancestor: MonitorId,
    /// The ancestor's last known name.
    pub name: String,
    /// The channels that receive the ancestor's incident.
    pub channels: BTreeSet<ChannelId>,
    /// The channels of the ancestor's remaining escalation steps.
    pub escalation: BTreeSet<ChannelId>,
    /// How far the hold has progressed.
    pub phase: HoldPhase,
    /// How often the ancestor failed again between its recovery and the release.
    pub interruptions: u32,
}

/// The phases of a hold, in their usual order.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum HoldPhase {
    /// The ancestor is down.
    Down,
    /// The ancestor has recovered, and the dependent has until this time to follow.
    Grace(Time),
    /// The hold ends after a check of the dependent that starts at this time or later.
    Recheck(Time),
    /// The hold ended at this time.
    Released(Time),
}

impl Hold {
    /// Records that an ancestor's outage holds nothing, because the dependent passed a check at this time.
    /// Votes are not stored, so a restart would otherwise lose that fact.
    pub(crate) const fn unrelated(ancestor: MonitorId, name: String, passed_at: Time) -> Self {
        Self {
            ancestor,
            name,
            channels: BTreeSet::new(),
            escalation: BTreeSet::new(),
            phase: HoldPhase::Released(passed_at),
            interruptions: 0,
        }
    }

    /// The time that was given to [`Self::unrelated`].
    pub(crate) fn passed_at(&self) -> Option<Time> {
        let HoldPhase::Released(at) = self.phase else {
            return None;
        };
        (self.channels.is_empty() && self.escalation.is_empty()).then_some(at)
    }

    /// Whether it still holds notifications, provided that the incident is open.
    #[must_use]
    pub const fn is_active(&self) -> bool {
        !matches!(self.phase, HoldPhase::Released(_))
    }
}

impl Dependencies {
    /// Shifts the running timers after a change of the wall clock.
    pub(crate) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            dependents: _,
            confirmed_seq: _,
            confirmation,
            holds,
            undelivered: _,
        } = self;
        if let Some(Confirmation { since, name: _ }) = confirmation {
            *since = since.moved(by_millis);
        }
        for hold in holds {
            let Hold {
                ancestor: _,
                name: _,
                channels: _,
                escalation: _,
                phase,
                interruptions: _,
            } = hold;
            match phase {
                HoldPhase::Grace(at) | HoldPhase::Recheck(at) => *at = at.moved(by_millis),
                // A release is compared with the published times of incidents.
                HoldPhase::Down | HoldPhase::Released(_) => {}
            }
        }
    }
}
