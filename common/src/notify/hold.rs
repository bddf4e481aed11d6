//! Decides whether a notification that reports an outage is sent now or held.
//!
//! [`reason`] is used for openings, escalation steps and reminders, and by `route explain`. The first
//! reason that applies is reported, and the notification is sent when none does:
//!
//! 1. A silence or maintenance window matches the incident and the channel.
//! 2. An ancestor's outage covers the channel, or the ancestors are being checked ([`dependencies`]).
//! 3. The monitor's checks pass, although its incident is still open. See also [`is_passing`].
//! 4. The monitor has not been checked since a silence ended.
//!
//! An acknowledgment, a resolution or a change of scope cancels a waiting notification instead.

use std::fmt;
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

pub use crate::decide::Checks;
use crate::incident::{Dependencies, Incident, IncidentStatus};
use crate::notify::dependencies::{self, Holder, Kind};
use crate::notify::matching::{MatchInput, Silenced, silenced};
use crate::notify::outbox::{OutboxEntry, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::postpone;

/// A held entry is evaluated as soon as its reason changes. This interval is only a safeguard.
const REEVALUATE_AFTER: Duration = Duration::from_mins(10);
/// How long after its end a silence still requires a new check.
const SILENCE_LOOKBACK: Duration = Duration::from_mins(10);
/// The `last_error` of an entry that is held for [`Reason::Passing`].
pub(super) const PASSING: &str = "held while the checks pass or fail only briefly";

/// Why a notification is held, in order of precedence.
#[derive(Clone, Copy, Debug)]
pub enum Reason<'a> {
    /// A silence or maintenance window.
    Silence(Silenced<'a>),
    /// An ancestor.
    Dependency(Holder<'a>),
    /// See [`Checks::Passing`].
    Passing,
    /// See [`Checks::Outdated`].
    Outdated,
}

/// Returns why a notification of this kind to this channel is held, or `None` if it is sent.
#[must_use]
pub fn reason<'a>(
    input: &MatchInput<'_>,
    (channel, kind): (ChannelId, Kind),
    dependencies: &'a Dependencies,
    checks: Checks,
    routing: &'a Routing,
    now: Time,
) -> Option<Reason<'a>> {
    if let Some(silence) = silenced(input, Some(channel), routing, now) {
        return Some(Reason::Silence(silence));
    }
    if let Some(ancestor) = dependencies::holder_in(dependencies, channel, kind) {
        return Some(Reason::Dependency(ancestor));
    }
    match checks {
        Checks::Passing => Some(Reason::Passing),
        Checks::Outdated => Some(Reason::Outdated),
        Checks::Failing => None,
    }
}

/// The [`reason`] for an incident that is confirmed by a transition or by [`await_checks`].
pub(super) fn while_failing<'a>(
    incident: &'a Incident,
    to: (ChannelId, Kind),
    routing: &'a Routing,
    now: Time,
) -> Option<Reason<'a>> {
    let dependencies = &incident.scheduled.dependencies;
    reason(
        &MatchInput::of(incident),
        to,
        dependencies,
        Checks::Failing,
        routing,
        now,
    )
}

/// Holds a due outbox entry unless the checks confirm its incident. Evaluate it again when the
/// checks change. [`is_passing`] overrides `checks`.
#[must_use]
pub fn await_checks(
    entry: &OutboxEntry,
    incident: &Incident,
    checks: Checks,
    routing: &Routing,
    now: Time,
) -> Option<OutboxEntry> {
    let kind = match entry.purpose {
        Purpose::Step | Purpose::Reminder(_) => Kind::FollowUp,
        Purpose::Held | Purpose::Notice | Purpose::Fallback(_) => Kind::Opening,
    };
    let checks = match is_passing(incident, kind) {
        true => Checks::Passing,
        false => checks,
    };
    if checks == Checks::Failing || incident.status != IncidentStatus::Open {
        return None;
    }
    let (input, dependencies) = (MatchInput::of(incident), &incident.scheduled.dependencies);
    let reason = reason(
        &input,
        (entry.channel, kind),
        dependencies,
        checks,
        routing,
        now,
    )?;
    Some(reason.hold(entry.clone(), now))
}

/// Whether a flapping incident counts as up for this kind of notification.
///
/// "Up for now" promises that short failures cause no notification, so escalation steps and
/// reminders wait until a relapse is notified. An opening waits only for the next failure, because
/// its channel knows nothing of the incident yet.
#[must_use]
pub fn is_passing(incident: &Incident, kind: Kind) -> bool {
    incident.up_since().is_some() || (kind == Kind::FollowUp && incident.up_for_now().is_some())
}

/// The time before which checks are [outdated](Checks::Outdated): the last end of any silence.
///
/// Matchers are ignored, because a window also affects the dependents of the monitors that it matches.
#[must_use]
pub fn last_silence_end(routing: &Routing, now: Time) -> Time {
    let ends = routing.silences.iter().flat_map(|silence| {
        let windows = silence.windows_after(now - SILENCE_LOOKBACK);
        windows.map(|it| it.ends_at).take_while(|end| *end <= now)
    });
    ends.max().unwrap_or(Time::EPOCH)
}

impl Reason<'_> {
    /// Holds an outbox entry for this reason.
    pub(super) fn hold(self, mut entry: OutboxEntry, now: Time) -> OutboxEntry {
        if entry.purpose == Purpose::Notice {
            entry.purpose = Purpose::Held;
        }
        // If the new check passes, the delivery log should name the silence.
        if !(matches!(self, Self::Outdated) && entry.is_held()) {
            entry.last_error = self.to_string();
        }
        match self {
            Self::Silence(by) => postpone(entry, by.until),
            Self::Dependency(_) | Self::Passing | Self::Outdated => {
                postpone(entry, now + REEVALUATE_AFTER)
            }
        }
    }
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silence(by) => write!(f, "held by {}", by.silence),
            Self::Dependency(by) => by.fmt(f),
            Self::Passing => f.write_str(PASSING),
            Self::Outdated => f.write_str("held until the next check"),
        }
    }
}
