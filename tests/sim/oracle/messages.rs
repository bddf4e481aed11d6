//! Invariants about notifications, checked at each delivery attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::{Incident, Transition, TransitionKind};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};
use vigilmon_common::notify::warnings::monitor_of;
use vigilmon_common::outcome::ReasonCode;

use super::keys::Keys;
use crate::coordinator::receiver;
use crate::faults::Receiver;
use crate::outbox::RETRY_AFTER;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, MAIL, secs};

const WARNING_RAISED: &str = "monitor.degraded";

#[derive(Default)]
pub(crate) struct Messages {
    /// By outbox entry ID.
    stored: BTreeMap<u64, Message>,
    pub(super) keys: Keys,
    acknowledged: BTreeSet<IncidentId>,
    /// The incidents whose last automatic transition is "up for now", and when that was committed.
    pub(super) up_for_now: BTreeMap<IncidentId, Duration>,
    /// When the last widening of each incident was committed.
    widened_at: BTreeMap<IncidentId, Duration>,
    /// When each receiver last responded with `Retry-After`.
    limited_at: BTreeMap<usize, Duration>,
    /// The latest transition of each incident that each receiver has received, and when that was queued.
    reached: BTreeMap<(IncidentId, usize), (u32, Duration)>,
    /// The monitors and receivers with a queued warning that has not been cleared, and its outbox entry.
    warned: BTreeMap<(MonitorId, usize), u64>,
}

struct Message {
    entry: OutboxEntry,
    queued_at: Duration,
    received_at: Option<Duration>,
    /// The sender cannot know that the notification arrived.
    may_be_redelivered: bool,
    /// An alert for the monitor's next incident, or a report of another failing channel, replaces it.
    is_superseded: bool,
}

impl Message {
    fn opens_channel_failure(&self) -> bool {
        let reason = || Body::from_json(&self.entry.body).ok()?.data.reason;
        self.entry.event == "system.opened"
            && reason().is_some_and(|it| it.code == ReasonCode::ChannelFailing.as_str())
    }
}

impl Messages {
    pub(crate) fn are_delivered(&self) -> bool {
        self.stored
            .values()
            .all(|message| message.received_at.is_some() || message.is_superseded)
    }

    /// Call this for each entry that the outbox changes.
    pub(crate) fn changed(&mut self, sim: &Sim, entry: &OutboxEntry) {
        let OutboxEntryState::Superseded(key) = &entry.state else {
            return;
        };
        let Some(message) = self.stored.get_mut(&entry.id) else {
            return;
        };
        message.is_superseded = true;
        if self.line(entry).any(Message::opens_channel_failure) {
            return self.check_superseded_channel_failure(sim, entry, key);
        }
        let monitor =
            |entry: &OutboxEntry| Some(Body::from_json(&entry.body).ok()?.data.monitor?.id);
        let is_later_alert = |by: &Message| {
            by.entry.key == *key
                && by.received_at.is_some()
                && by.entry.id > entry.id
                && by.entry.subject != entry.subject
                && monitor(&by.entry).is_some_and(|it| Some(it) == monitor(entry))
        };
        sim.require(
            receiver(entry.channel) == MAIL && self.stored.values().any(is_later_alert),
            "only an email is superseded, by one about the monitor's next incident",
            &entry.key,
        );
    }

    /// The messages with the subject and channel of an entry.
    fn line<'a>(&'a self, entry: &'a OutboxEntry) -> impl Iterator<Item = &'a Message> {
        let all = self.stored.values();
        all.filter(move |it| it.entry.subject == entry.subject && it.entry.channel == entry.channel)
    }

    /// The invariant about order ensures that the rest of the line is not sent either.
    fn check_superseded_channel_failure(&self, sim: &Sim, entry: &OutboxEntry, key: &str) {
        sim.count("superseded reports of channels");
        let require = |holds, invariant| sim.require(holds, invariant, &entry.key);
        require(
            receiver(entry.channel) != HOOK,
            "the webhook receives every report of a channel",
        );
        require(
            self.line(entry)
                .any(|it| it.entry.event == "system.resolved"),
            "a channel that keeps failing is reported",
        );
        require(
            entry.attempts == 0 && self.line(entry).all(|it| it.received_at.is_none()),
            "an attempted report of a channel is not superseded",
        );
        let is_substitute = |by: &Message| {
            by.entry.key == key
                && by.entry.channel == entry.channel
                && !by.is_superseded
                && by.opens_channel_failure()
        };
        require(
            self.stored.values().any(is_substitute),
            "a report of a channel is superseded only by another to the same receiver",
        );
    }

    pub(super) fn is_hook_notified(&self, incident: IncidentId, roles: &[usize]) -> bool {
        let mut waiting = self.stored.values().filter(|it| it.received_at.is_none());
        !waiting.any(|it| {
            roles[receiver(it.entry.channel)] == HOOK
                && it.entry.subject == OutboxEntrySubject::Incident(incident)
        })
    }

    /// Whether the webhook, or a member in its role, has received a warning that is still open.
    pub(crate) fn is_hook_warned(&self, sim: &Sim, monitor: MonitorId) -> bool {
        sim.world
            .in_role(HOOK)
            .filter_map(|to| self.warned.get(&(monitor, to)))
            .any(|id| self.stored[id].received_at.is_some())
    }

    /// Whether a receiver has received a notification of this transition or a later one, queued since this time
    /// and since the last widening.
    pub(super) fn has_reached(
        &self,
        incident: IncidentId,
        (seq, since): (u32, Duration),
        receiver: usize,
    ) -> bool {
        let since = since.max(self.widened_at.get(&incident).copied().unwrap_or_default());
        let latest = self.reached.get(&(incident, receiver));
        latest.is_some_and(|&(reached, queued_at)| reached >= seq && queued_at >= since)
    }

    pub(super) fn transition(&mut self, sim: &Sim, incident: &Incident, transition: &Transition) {
        let kind = transition.kind;
        let is_relapse = kind == TransitionKind::Flapping && incident.up_since().is_none();
        if kind == TransitionKind::Flapping && !is_relapse {
            self.up_for_now.insert(incident.id, sim.now());
        } else if transition.by.is_none() {
            self.up_for_now.remove(&incident.id);
        }
        if kind == TransitionKind::Widened {
            self.widened_at.insert(incident.id, sim.now());
        }
        if kind == TransitionKind::Acknowledged {
            self.acknowledged.insert(incident.id);
        } else if kind == TransitionKind::Widened || is_relapse {
            self.acknowledged.remove(&incident.id);
        }
    }

    /// Returns whether the outbox entry has just become ready to be sent.
    pub(super) fn stored(&mut self, sim: &Sim, entry: &OutboxEntry) -> bool {
        if entry.is_waiting()
            || entry.state != OutboxEntryState::Pending
            || self.stored.contains_key(&entry.id)
        {
            return false;
        }
        self.keys.queued(sim, entry);
        if matches!(entry.subject, OutboxEntrySubject::Warning(_)) {
            let key = (monitor_of(entry).unwrap(), receiver(entry.channel));
            let is_first = match entry.event == WARNING_RAISED {
                true => self.warned.insert(key, entry.id).is_none(),
                false => self.warned.remove(&key).is_some(),
            };
            sim.require(is_first, "a warning is raised and cleared once", &entry.key);
        }
        if let (Purpose::Step, OutboxEntrySubject::Incident(incident)) =
            (entry.purpose, &entry.subject)
        {
            sim.count("escalations");
            // A handoff passes on a step that has already notified another member.
            let is_to_member = |row: &OutboxEntry| sim.world.is_member(receiver(row.channel));
            let mut earlier = self.stored.values().map(|it| &it.entry);
            let is_handoff = is_to_member(entry)
                && earlier.any(|it| it.subject == entry.subject && is_to_member(it));
            sim.require(
                is_handoff || !self.acknowledged.contains(incident),
                "nothing escalates after an acknowledgement",
                incident,
            );
            // A step can precede "up for now" in the same commit.
            let up_for_now = self.up_for_now.get(incident);
            sim.require(
                is_handoff || up_for_now.is_none_or(|&at| at == sim.now()),
                "nothing escalates between \"up for now\" and a notified relapse",
                incident,
            );
        }
        self.stored.insert(
            entry.id,
            Message {
                entry: entry.clone(),
                queued_at: sim.now(),
                received_at: None,
                may_be_redelivered: false,
                is_superseded: false,
            },
        );
        true
    }

    pub(super) fn restarted(&mut self, killed_at: Duration) {
        self.limited_at.clear();
        for message in self.stored.values_mut() {
            message.may_be_redelivered |= message
                .received_at
                .is_some_and(|at| killed_at < at + secs(1));
        }
    }

    /// Returns whether the receiver has the notifications now.
    pub(super) fn attempted(
        &mut self,
        sim: &Sim,
        entries: &[OutboxEntry],
        fault: Option<Receiver>,
    ) -> bool {
        let (now, to) = (sim.now(), receiver(entries[0].channel));
        // The response takes up to a second.
        let is_early = self
            .limited_at
            .get(&to)
            .is_some_and(|&at| at + secs(1) < now && now < at + RETRY_AFTER);
        sim.require(!is_early, "Retry-After is respected", CHANNELS[to]);
        if fault == Some(Receiver::LimitsRate) {
            self.limited_at.insert(to, now);
        }
        let is_received = matches!(fault, None | Some(Receiver::AcceptsThenResets));
        for entry in entries {
            sim.trace(format_args!(
                "{} is sent {} {} {fault:?}",
                CHANNELS[to], entry.event, entry.key
            ));
            if is_received {
                self.received(sim, entry, fault.is_some());
            }
        }
        is_received
    }

    fn received(&mut self, sim: &Sim, entry: &OutboxEntry, is_response_lost: bool) {
        let require = |holds, invariant| sim.require(holds, invariant, &entry.key);
        let Some(message) = self.stored.get_mut(&entry.id) else {
            return require(false, "no message is sent that was not stored");
        };
        require(
            (&entry.key, &entry.body) == (&message.entry.key, &message.entry.body),
            "all attempts carry the same key and body",
        );
        if message.received_at.replace(sim.now()).is_some() {
            sim.count("repeated messages");
            require(
                message.may_be_redelivered,
                "a notification is redelivered only after a crash or a lost response",
            );
        }
        message.may_be_redelivered = is_response_lost;
        let subject = message.entry.subject.clone();
        if let OutboxEntrySubject::Incident(id) = subject {
            self.reached.insert(
                (id, receiver(entry.channel)),
                (entry.seq, message.queued_at),
            );
        }
        let mut related = self
            .stored
            .values()
            .filter(|other| other.entry.subject == subject && other.entry.channel == entry.channel);
        require(
            related
                .clone()
                .all(|other| other.entry.seq >= entry.seq || other.received_at.is_some()),
            "messages of an incident come in order",
        );
        let is_opening = |event: &str| event.ends_with(".opened") || event == WARNING_RAISED;
        require(
            related.any(|other| is_opening(&other.entry.event) && other.received_at.is_some()),
            "the first message of an incident is its opening",
        );
    }
}
