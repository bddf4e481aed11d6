//! Checks the delivery invariants under random responses and crashes.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

/// How a channel's endpoint currently responds.
#[derive(Clone, Copy, Debug)]
enum Behavior {
    Accepts,
    Rejects(u16),
    RejectsPermanently,
    /// Reports a configuration error, such as a wrong SMTP password.
    Misconfigured,
    /// Accepts the notification, but the response is lost.
    LosesResponse,
    RetryAfter(u64),
}

/// The recipients of channel 1, an email channel.
const RECIPIENTS: [&str; 3] = ["ann", "bob", "cem"];

/// The current state of a recipient's mailbox.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Mailbox {
    Accepts,
    IsFull,
    IsGone,
}

#[derive(Clone, Debug)]
enum Event {
    /// Notifies channels 1 and 3 of the incident's next transition. Both fall back to channel 2.
    Transition(u8),
    Behavior(u8, Behavior),
    Mailbox(usize, Mailbox),
    Wait(u64),
    /// Completes the in-flight attempt with this index.
    Answer(usize),
    /// The process crashes. If `true`, in-flight attempts had reached their endpoints.
    Crash(bool),
    Acknowledge(u8),
    /// The owner decides a due step. If `true`, it notifies the outbox immediately.
    Decide(usize, bool),
    /// The outbox reloads the store to recover missed entries.
    Reload,
}

fn event() -> impl Strategy<Value = Event> {
    let behavior = prop_oneof![
        3 => Just(Behavior::Accepts),
        2 => prop::sample::select(vec![500, 503, 429, 404, 400, 302, 410]).prop_map(Behavior::Rejects),
        1 => Just(Behavior::RejectsPermanently),
        1 => Just(Behavior::Misconfigured),
        1 => Just(Behavior::LosesResponse),
        1 => (1..4_000u64).prop_map(Behavior::RetryAfter),
    ];
    let mailbox = prop::sample::select(vec![Mailbox::Accepts, Mailbox::IsFull, Mailbox::IsGone]);
    prop_oneof![
        3 => (0..4u8).prop_map(Event::Transition),
        2 => (0..RECIPIENTS.len(), mailbox).prop_map(|(who, mailbox)| Event::Mailbox(who, mailbox)),
        3 => (1..4u8, behavior).prop_map(|(channel, behavior)| Event::Behavior(channel, behavior)),
        3 => prop_oneof![0..10u64, 0..200u64, 0..8_000u64].prop_map(Event::Wait),
        8 => any::<usize>().prop_map(Event::Answer),
        1 => any::<bool>().prop_map(Event::Crash),
        1 => (0..4u8).prop_map(Event::Acknowledge),
        3 => (any::<usize>(), prop::bool::weighted(0.9)).prop_map(|(n, notify)| Event::Decide(n, notify)),
        1 => Just(Event::Reload),
    ]
}

struct World {
    fixture: Fixture,
    behaviors: BTreeMap<ChannelId, Behavior>,
    mailboxes: [Mailbox; RECIPIENTS.len()],
    /// The emails that recipients received, in order.
    mails: Vec<(OutboxEntrySubject, &'static str, u32)>,
    /// The permanent rejections, by notification and recipient.
    refused: BTreeSet<(OutboxEntrySubject, &'static str, u32)>,
    /// Notifications that may be duplicated because of a crash or a lost response.
    repeated: BTreeSet<(OutboxEntrySubject, u32)>,
    in_flight: Vec<OutboxEntry>,
    /// The number of transitions of each incident. The third resolves it.
    transitions: [u32; 4],
    acknowledged: [bool; 4],
    /// The incidents that were escalated to channel 4.
    escalated: [bool; 4],
    /// The outbox missed an entry, and receives no more until it reloads the store.
    missed: bool,
    next_id: u64,
    notices: u64,
    /// The entries that endpoints accepted, in order.
    accepted: Vec<OutboxEntry>,
    /// Idempotency keys that may be sent twice because of a crash or a lost response.
    repeatable_keys: BTreeSet<String>,
    /// Queues in which a crash or a lost response hid the delivery of a fallback copy. If that copy
    /// is abandoned, the copies from another channel may repeat it or arrive out of order.
    unconfirmed: BTreeSet<(OutboxEntrySubject, ChannelId)>,
    bodies: BTreeMap<String, String>,
    tried_at: BTreeMap<u64, Time>,
    held_until: BTreeMap<Destination, Time>,
}

impl World {
    fn new() -> Self {
        Self {
            fixture: Fixture::new(),
            behaviors: BTreeMap::new(),
            mailboxes: [Mailbox::Accepts; RECIPIENTS.len()],
            mails: Vec::new(),
            refused: BTreeSet::new(),
            repeated: BTreeSet::new(),
            in_flight: Vec::new(),
            transitions: [0; 4],
            acknowledged: [false; 4],
            escalated: [false; 4],
            missed: false,
            next_id: 0,
            notices: 0,
            accepted: Vec::new(),
            repeatable_keys: BTreeSet::new(),
            unconfirmed: BTreeSet::new(),
            bodies: BTreeMap::new(),
            tried_at: BTreeMap::new(),
            held_until: BTreeMap::new(),
        }
    }

    fn input(&mut self, input: Input) {
        let now = self.fixture.now;
        for entry in self.fixture.on(input) {
            assert!(
                !entry.body.is_empty(),
                "an escalation step was sent before it was evaluated"
            );
            let body = self.bodies.entry(entry.key.clone());
            let body = body.or_insert_with(|| entry.body.clone());
            assert_eq!(
                *body, entry.body,
                "an idempotency key always has the same body"
            );
            if let Some(before) = self.tried_at.insert(entry.id, now) {
                assert!(
                    now.since(before) >= RETRY_MIN,
                    "retried before the minimum backoff"
                );
            }
            if let Some(until) = self.held_until.get(&Destination::of(&entry)) {
                assert!(now >= *until, "retried before Retry-After elapsed");
            }
            let same_line = |o: &OutboxEntry| {
                o.subject == entry.subject && Destination::of(o) == Destination::of(&entry)
            };
            let alone = !self.in_flight.iter().any(same_line);
            assert!(alone, "concurrent attempts for one subject and destination");
            self.in_flight.push(entry);
        }
    }

    fn accept(&mut self, entry: &OutboxEntry) {
        let again = self.accepted.iter().any(|t| t.key == entry.key);
        let may_repeat = self.repeatable_keys.contains(&entry.key);
        assert!(!again || may_repeat, "unexpected duplicate delivery");
        self.accepted.push(entry.clone());
    }

    /// Records that this entry may have been delivered without confirmation.
    fn mark_unconfirmed(&mut self, entry: &OutboxEntry) {
        if matches!(entry.purpose, Purpose::Fallback(_)) {
            self.unconfirmed
                .insert((entry.subject.clone(), entry.channel));
        }
    }

    /// Delivers the entry to its channel and returns the response.
    fn deliver(&mut self, entry: &OutboxEntry) -> DeliveryOutcome {
        if entry.channel != channel_id(1) {
            self.accept(entry);
            return DeliveryOutcome::Delivered;
        }
        let mut rejected_recipients = Vec::new();
        let mut reached = false;
        for (recipient, mailbox) in RECIPIENTS.into_iter().zip(self.mailboxes) {
            let is_addressed = match &entry.recipients.only {
                Some(only) => only == recipient,
                None => !entry
                    .recipients
                    .without
                    .iter()
                    .any(|other| other == recipient),
            };
            let mail = (entry.subject.clone(), recipient, entry.seq);
            let failure = match mailbox {
                _ if !is_addressed => continue,
                Mailbox::Accepts => {
                    reached = true;
                    self.mails.push(mail);
                    continue;
                }
                Mailbox::IsFull => Failure::transient("452 full"),
                Mailbox::IsGone => {
                    let again = !self.refused.insert(mail);
                    let may_repeat = self.repeated.contains(&(entry.subject.clone(), entry.seq));
                    assert!(!again || may_repeat, "retried after a permanent rejection");
                    Failure::new(FailureKind::Permanent, "550 gone")
                }
            };
            let receiver = recipient.to_owned();
            rejected_recipients.push(RejectedRecipient { receiver, failure });
        }
        if reached {
            self.accept(entry);
        }
        match (reached, rejected_recipients.as_slice()) {
            (true, []) => DeliveryOutcome::Delivered,
            _ => DeliveryOutcome::ByReceiver {
                reached,
                rejected_recipients,
            },
        }
    }

    fn finish_attempt(&mut self, index: usize) {
        if self.in_flight.is_empty() {
            return;
        }
        let entry = self.in_flight.remove(index % self.in_flight.len());
        let behavior = self
            .behaviors
            .get(&entry.channel)
            .copied()
            .unwrap_or(Behavior::Accepts);
        let outcome = match behavior {
            Behavior::Accepts => self.deliver(&entry),
            Behavior::Rejects(status) => DeliveryOutcome::of_status(status, None),
            Behavior::RejectsPermanently => permanent_failure(),
            Behavior::Misconfigured => {
                DeliveryOutcome::Failed(Failure::new(FailureKind::ConfigError, "wrong password"))
            }
            Behavior::LosesResponse => {
                self.deliver(&entry);
                self.repeatable_keys.insert(entry.key.clone());
                self.repeated.insert((entry.subject.clone(), entry.seq));
                self.mark_unconfirmed(&entry);
                DeliveryOutcome::Failed(Failure::transient("no answer within 10 s"))
            }
            Behavior::RetryAfter(seconds) => {
                let wait = Duration::from_secs(seconds);
                let until = self.fixture.now + wait;
                let held = self
                    .held_until
                    .entry(Destination::of(&entry))
                    .or_insert(until);
                *held = until.max(*held);
                DeliveryOutcome::of_status(429, Some(wait))
            }
        };
        let random = entry.id.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ index as u64;
        self.input(Input::Finished {
            entry_id: entry.id,
            outcome,
            random,
        });
    }

    fn transition(&mut self, incident: u8) {
        let seq = self.transitions[usize::from(incident)] + 1;
        let events = ["incident.opened", "incident.updated", "incident.resolved"];
        let Some(event) = events.get(seq as usize - 1) else {
            return;
        };
        self.transitions[usize::from(incident)] = seq;
        let mut entries = Vec::new();
        let escalated = self.escalated[usize::from(incident)].then_some(4);
        for channel in [1, 3].into_iter().chain(escalated) {
            self.notices += 1;
            entries.push(self.new_entry(incident, seq, channel, event));
        }
        if seq == 1 {
            let mut step = self.new_entry(incident, seq, 4, event);
            step.key = notification_key(
                Epoch::default(),
                &step.subject,
                seq,
                step.channel,
                Purpose::Step,
                0,
            );
            step.purpose = Purpose::Step;
            step.body.clear();
            step.next_at = self.fixture.now + Duration::from_secs(100);
            entries.push(step);
        }
        self.commit(entries, true);
    }

    /// Stores the entries and then optionally notifies the outbox, as an owner does.
    fn commit(&mut self, entries: Vec<OutboxEntry>, notify: bool) {
        let stored = entries.iter().map(|r| (r.id, r.clone()));
        self.fixture.stored.extend(stored);
        self.missed |= !notify;
        if !self.missed {
            self.input(Input::Added(entries));
        }
    }

    fn new_entry(&mut self, incident: u8, seq: u32, channel: u8, event: &str) -> OutboxEntry {
        self.next_id += 1;
        let mut entry = test_entry(self.next_id, incident, seq, channel, event);
        entry.created_at = self.fixture.now;
        entry.next_at = self.fixture.now;
        entry.fallback = Some(channel_id(B));
        entry
    }

    /// Decides a dispatched step, as the incident's owner does.
    fn decide(&mut self, index: usize, notify: bool) {
        if self.fixture.dispatched.is_empty() {
            return;
        }
        let mut entry = self
            .fixture
            .dispatched
            .remove(index % self.fixture.dispatched.len());
        let OutboxEntrySubject::Incident(id) = &entry.subject else {
            panic!("an escalation step must belong to an incident");
        };
        let incident = usize::from(id.as_bytes()[0]);
        if self.acknowledged[incident] || self.transitions[incident] == 3 {
            entry.state = OutboxEntryState::Suppressed("taken, or over".to_owned());
        } else {
            assert!(
                !self.escalated[incident],
                "an escalation step was evaluated again after it fired"
            );
            self.escalated[incident] = true;
            entry.body = format!("as of {}", self.transitions[incident]);
            entry.created_at = self.fixture.now;
            entry.next_at = self.fixture.now;
        }
        self.commit(vec![entry], notify);
    }

    fn reload(&mut self) {
        self.missed = false;
        let entries = self.fixture.stored.values().cloned().collect();
        self.input(Input::Added(entries));
    }

    fn crash(&mut self, reached: bool) {
        for entry in std::mem::take(&mut self.in_flight) {
            let accepts = matches!(
                self.behaviors.get(&entry.channel),
                None | Some(Behavior::Accepts)
            );
            if reached && accepts {
                self.deliver(&entry);
            }
            self.repeated.insert((entry.subject.clone(), entry.seq));
            self.repeatable_keys.insert(entry.key.clone());
            self.mark_unconfirmed(&entry);
        }
        self.tried_at.clear();
        self.held_until.clear();
        self.fixture.dispatched.clear();
        self.fixture.machine = Delivery::new(Limits::default());
        self.reload();
    }

    fn step(&mut self, event: Event) {
        match event {
            Event::Transition(incident) => self.transition(incident),
            Event::Behavior(channel, behavior) => {
                self.behaviors.insert(channel_id(channel), behavior);
            }
            Event::Mailbox(recipient, mailbox) => self.mailboxes[recipient] = mailbox,
            Event::Wait(seconds) => {
                self.fixture.now = self.fixture.now + Duration::from_secs(seconds);
                self.input(Input::Tick);
            }
            Event::Answer(index) => self.finish_attempt(index),
            Event::Crash(reached) => self.crash(reached),
            Event::Acknowledge(incident) => self.acknowledged[usize::from(incident)] = true,
            Event::Decide(index, notify) => self.decide(index, notify),
            Event::Reload => self.reload(),
        }
    }

    /// Makes all endpoints healthy, resolves all incidents and drains the outbox.
    fn recover_and_drain(&mut self) {
        self.behaviors.clear();
        self.mailboxes = [Mailbox::Accepts; RECIPIENTS.len()];
        self.reload();
        for incident in 0..4 {
            while (1..3).contains(&self.transitions[usize::from(incident)]) {
                self.transition(incident);
            }
        }
        loop {
            while !self.in_flight.is_empty() || !self.fixture.dispatched.is_empty() {
                self.finish_attempt(0);
                self.decide(0, true);
            }
            let Some(wake) = self.fixture.machine.next_wake() else {
                break;
            };
            self.fixture.now = self.fixture.now.max(wake);
            self.input(Input::Tick);
        }
    }

    fn check(&self) {
        let left: Vec<&OutboxEntry> = self.fixture.stored.values().collect();
        assert!(left.is_empty(), "unsettled entries: {left:?}");
        let log: Vec<&OutboxEntry> = self.fixture.log.values().collect();
        let keys: BTreeSet<&String> = log.iter().map(|entry| &entry.key).collect();
        assert_eq!(
            keys.len(),
            log.len(),
            "two outbox entries share an idempotency key"
        );
        let notices = log
            .iter()
            .filter(|entry| entry.purpose == Purpose::Notice && entry.recipients.only.is_none());
        let notices = notices.count() as u64;
        assert_eq!(notices, self.notices, "every due entry is settled");
        let steps = log.iter().filter(|entry| entry.purpose == Purpose::Step);
        let begun = self.transitions.iter().filter(|count| **count > 0).count();
        assert_eq!(steps.count(), begun, "every escalation step is settled");
        for entry in &log {
            let accepted = self.accepted.iter().any(|t| t.key == entry.key);
            match &entry.state {
                OutboxEntryState::Pending => panic!("a settled entry is pending: {entry:?}"),
                OutboxEntryState::Sent(_) => {
                    assert!(accepted, "marked as sent, but not accepted: {entry:?}")
                }
                OutboxEntryState::Superseded(by) => {
                    assert_eq!(entry.attempts, 0);
                    assert!(self.accepted.iter().any(|t| t.key == *by));
                }
                OutboxEntryState::Dead(_) => check_copied(entry, &log),
                OutboxEntryState::Suppressed(_) => {
                    assert_eq!(
                        entry.purpose,
                        Purpose::Step,
                        "only escalation steps can be suppressed here: {entry:?}"
                    );
                    assert!(!accepted, "marked as withheld, but accepted: {entry:?}");
                }
            }
        }
        self.check_order();
        self.check_mails(&log);
    }

    /// Checks that each recipient of a sent email received it once and in order, or rejected it.
    fn check_mails(&self, log: &[&OutboxEntry]) {
        for recipient in RECIPIENTS {
            let mut received: BTreeMap<&OutboxEntrySubject, Vec<u32>> = BTreeMap::new();
            for (subject, _, seq) in self.mails.iter().filter(|(_, to, _)| *to == recipient) {
                received.entry(subject).or_default().push(*seq);
            }
            for (subject, seqs) in &received {
                let in_order = seqs.windows(2).all(|pair| {
                    let again = self.repeated.contains(&((*subject).clone(), pair[0]));
                    pair[0] < pair[1] || (pair[0] == pair[1] && again)
                });
                assert!(
                    in_order,
                    "{recipient} received {seqs:?} of {subject:?} out of order"
                );
            }
            let sent = |entry: &&&OutboxEntry| {
                let is_whole = entry.recipients.only.is_none();
                is_whole
                    && entry.channel == channel_id(1)
                    && matches!(entry.state, OutboxEntryState::Sent(_))
            };
            for entry in log.iter().filter(sent) {
                let got = received
                    .get(&entry.subject)
                    .is_some_and(|s| s.contains(&entry.seq));
                let refused = self
                    .refused
                    .contains(&(entry.subject.clone(), recipient, entry.seq));
                let given_up = log.iter().any(|other| {
                    let is_individual = other.recipients.only.as_deref() == Some(recipient);
                    let is_same_transition =
                        other.subject == entry.subject && other.seq == entry.seq;
                    is_individual
                        && is_same_transition
                        && matches!(other.state, OutboxEntryState::Dead(_))
                });
                assert!(
                    got || refused || given_up,
                    "{recipient} was never notified: {entry:?}"
                );
            }
        }
    }

    /// Checks that, after deduplication by key, each transition arrives once and in order.
    fn check_order(&self) {
        let mut received: BTreeMap<(&OutboxEntrySubject, Destination), Vec<u32>> = BTreeMap::new();
        let mut keys = BTreeSet::new();
        for entry in self.accepted.iter().filter(|entry| keys.insert(&entry.key)) {
            let line = received
                .entry((&entry.subject, Destination::of(entry)))
                .or_default();
            line.push(entry.seq);
        }
        for ((subject, Destination { channel, .. }), seqs) in received {
            let is_unconfirmed = self.unconfirmed.contains(&(subject.clone(), channel));
            let rising = is_unconfirmed || seqs.windows(2).all(|pair| pair[0] < pair[1]);
            assert!(rising, "{subject:?} to {channel} out of order: {seqs:?}");
        }
    }
}

fn check_copied(dead: &OutboxEntry, log: &[&OutboxEntry]) {
    let is_its_copy = |entry: &&&OutboxEntry| {
        entry.subject == dead.subject && entry.seq >= dead.seq && entry.channel == channel_id(B)
    };
    let copied = log.iter().any(|entry| is_its_copy(&entry));
    let has_no_fallback = dead.fallback.is_none();
    assert!(
        has_no_fallback || copied,
        "a dead entry has no fallback copy: {dead:?}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 500,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    #[test]
    fn every_entry_is_settled_once_and_in_order_despite_failures_and_crashes(
        events in prop::collection::vec(event(), 1..80),
    ) {
        let mut world = World::new();
        for event in events {
            world.step(event);
        }
        world.recover_and_drain();
        world.check();
    }
}
