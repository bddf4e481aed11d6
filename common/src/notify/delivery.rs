//! The outbox state machine: schedules delivery attempts and records their outcomes, without I/O.
//!
//! An outbox entry is *settled* once it is sent, suppressed, superseded or dead.
//!
//! # Rules
//! - The entries of one subject and channel form a *line* and are delivered in order, so Up never
//!   overtakes Down. A failing channel delays only its own queue.
//! - The line of a monitor's open incident follows those of its resolved incidents ([`successors`]).
//! - Failures are retried with jittered [`backoff`] for [`EXPIRY`]. `Retry-After` pauses the whole
//!   queue. When a failing channel accepts an entry, the others are retried immediately.
//! - A new entry cuts short the backoff of its line's head.
//! - A channel that cannot resolve or connect is retried at least every minute, and one that
//!   returns a temporary error at growing intervals ([`probes`]).
//! - Repeated HTTP 4xx responses back off the whole channel ([`rejections`]).
//! - The fallback channel gets a copy after a rejection, [`COPY_AFTER_FAILURES`] failed attempts or
//!   [`COPY_AFTER`], while retries continue. Later entries of the line are copied immediately, so
//!   the fallback also receives the resolution. Copies are not copied again. Delivery of the
//!   original supersedes its copy only if no copy about that subject was attempted.
//! - After [`FAILING_AFTER`] without a delivery, or when an entry is given up, the channel is
//!   reported as failing until a delivery succeeds.
//! - People get one page about failing channels that recover together ([`channel_failures`]).
//! - An email is delivered once any recipient accepts it. Permanently rejected recipients are not
//!   retried. A temporarily rejected one gets a separate entry, line and queue, which affect no
//!   other recipient, the channel's health or its fallback. While that entry is pending, later
//!   entries of the line are split too, to preserve the order for each recipient.
//! - An escalation step waits outside its line until it is due. The incident's owner then releases
//!   or withdraws it. A newer step for the same incident and channel supersedes it.
//! - In an alert storm, channels that people read get pending entries as one digest ([`pace`]). The
//!   entries share an attempt and its outcome, but are settled individually.
//! - Late openings whose resolutions are queued also share a digest ([`digests`]).
//! - Uptime reports have separate queues, and yield to the alerts of their channel. A failed report
//!   affects the channel's health only when it is given up.
//! - A `channel test` is attempted once, and its failure affects nothing else.
//!
//! After a crash, the entries are reloaded from the store. An attempt whose outcome was not saved
//! is repeated with the same idempotency key.
//!
//! # Caller requirements
//! Save [`Effects::changes`] in one commit before executing any other effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::notify::outbox::{
    OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose, Recipients,
};
use crate::warning;

mod channel_failures;
mod context;
mod copies;
mod digests;
mod effects;
mod lane;
pub mod limit_notice;
mod outcome;
mod pace;
mod per_recipient;
mod probes;
mod queue;
mod rate_limit;
mod rejections;
mod settled;
pub mod smtp;
mod successors;
pub mod unstored;
mod waiting;

use channel_failures::Hold;
use context::Context;
pub use effects::{Change, Effects, Input, Report};
pub use outcome::{
    Attempted, DeliveryOutcome, Failure, FailureKind, RETRY_MAX, RETRY_MIN, RejectedRecipient,
    backoff,
};
use queue::{Destination, Queues};
pub use queue::{FAILING_AFTER, Limits};
pub use rate_limit::RateLimit;
use rate_limit::Throttle;
use settled::Settled;
pub use vigilmon_model::time::retry_after;
use waiting::Waiting;

/// For each channel, the number of entries that are being retried, and the error of the newest.
pub type Retries = BTreeMap<ChannelId, (usize, String)>;

/// How long an entry is retried.
pub const EXPIRY: Duration = Duration::from_secs(24 * 3_600);
/// The retry period for failures caused by the coordinator's own configuration.
pub const CONFIG_ERROR_RETRY: Duration = Duration::from_secs(300);
/// The number of failed attempts after which the fallback channel gets a copy.
pub const COPY_AFTER_FAILURES: u32 = 3;
/// The time after which the fallback channel gets a copy, regardless of attempts.
pub const COPY_AFTER: Duration = Duration::from_secs(120);
/// How long a settled entry is retained if its incident is never resolved.
pub const COPY_MEMORY: Duration = Duration::from_secs(30 * 24 * 3_600);

#[derive(Debug)]
struct Queued {
    entry: OutboxEntry,
    in_flight: bool,
    /// The time of the last attempt by this process.
    tried_at: Option<Time>,
    /// The ID of the incident's monitor or heartbeat.
    monitor: Option<String>,
    /// Whether it has let earlier lines go first since its last attempt.
    has_yielded: bool,
    /// The attempts of this process that did not reach the service.
    probes: u32,
    /// The attempts of this process that got an error response that starts [`probes`].
    temporary_errors: u32,
}

/// The unsettled outbox entries and the delivery state of their channels.
#[derive(Debug, Default)]
pub struct Delivery {
    entries: BTreeMap<u64, Queued>,
    /// The monitor, channel and ID of each entry that has a monitor.
    by_monitor: BTreeSet<(String, ChannelId, u64)>,
    queues: Queues,
    takes_digests: BTreeSet<ChannelId>,
    read_by_people: BTreeSet<ChannelId>,
    holds: BTreeMap<ChannelId, Hold>,
    /// Only for channels whose service has a [`RateLimit`].
    throttles: BTreeMap<ChannelId, Throttle>,
    /// Maps the first entry of each digest in flight to its other entries.
    digests: BTreeMap<u64, Vec<u64>>,
    /// When each entry's fallback copy is due.
    copy_due: BTreeSet<(Time, u64)>,
    /// Settled entries that stay in the store while their subject is active: resolutions, and
    /// delivered fallback copies, whose channels must also receive later notifications.
    retained: BTreeMap<OutboxEntrySubject, Vec<OutboxEntry>>,
    /// Deferred entries that are not yet due or await their owner's decision.
    waiting: Waiting,
    /// Subjects whose final notification is pending.
    ending: BTreeSet<OutboxEntrySubject>,
    settled: Settled,
}

impl Delivery {
    /// Creates an empty outbox. Load the stored entries with [`Input::Added`].
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            queues: Queues::new(limits),
            ..Self::default()
        }
    }

    /// Applies an input and returns its effects. `ids` allocates IDs for new entries.
    pub fn on(&mut self, input: Input, now: Time, ids: &mut dyn FnMut() -> u64) -> Effects {
        let mut cx = Context {
            now,
            ids,
            changes: BTreeMap::new(),
            reports: Vec::new(),
        };
        match input {
            Input::Added(entries) => self.added(entries, &mut cx),
            Input::Finished {
                entry_id: id,
                outcome,
                random,
            } => self.finished(id, outcome, random, &mut cx),
            Input::ChannelSaved(channel) => {
                for to in self.queues.destinations(channel) {
                    let queue = self.queues.queue(&to);
                    queue.held_until = None;
                    queue.rejections.end_backoff();
                    self.expedite_retries(&to, now);
                }
            }
            Input::ClockSet(by_millis) => self.clock_set(by_millis, &mut cx),
            Input::SilenceEnded => self.waiting.reevaluate_held(now, |_| true),
            Input::HoldsChanged(incidents) => {
                let subjects: BTreeSet<_> = incidents
                    .into_iter()
                    .map(OutboxEntrySubject::Incident)
                    .collect();
                self.waiting
                    .reevaluate_held(now, |entry| subjects.contains(&entry.subject));
            }
            Input::Tick => {}
        }
        self.end_holds(&mut cx);
        self.copies_due(&mut cx);
        self.report_failing(&mut cx);
        self.forget_old(&mut cx);
        self.schedule_probes(&mut cx);
        let (attempts, digests) = self.start_attempts(&mut cx);
        self.queues.remove_idle();
        Effects {
            attempts,
            digests,
            steps: self.waiting.take_due(now),
            changes: cx.changes.into_values().collect(),
            reports: cx.reports,
        }
    }

    /// When the next [`Input::Tick`] is due.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        let copy = self.copy_due.first().map(|(at, _)| *at);
        let unreported =
            |(_, queue): (ChannelId, &queue::ChannelQueue)| match queue.reported_failing {
                Some(true) => None,
                Some(false) | None => queue.failing_since.map(|since| since + FAILING_AFTER),
            };
        let report = self.queues.channels().filter_map(unreported).min();
        let wakes = [self.queues.next_start(), copy, report, self.waiting.next()];
        let holds = self.holds.values().map(|hold| hold.until);
        wakes.into_iter().chain(holds).flatten().min()
    }

    /// The number of pending entries per channel.
    pub fn pending(&self) -> impl Iterator<Item = (ChannelId, usize)> {
        self.queues.pending()
    }

    /// A subject's escalation steps that have not fired.
    pub fn waiting_steps(
        &self,
        subject: &OutboxEntrySubject,
    ) -> impl Iterator<Item = &OutboxEntry> {
        let entries = self.waiting.of(subject);
        entries.filter(|entry| entry.purpose == Purpose::Step)
    }

    /// A channel's unsettled entries, each with whether an attempt is in flight.
    pub fn waiting_for(&self, channel: ChannelId) -> impl Iterator<Item = (&OutboxEntry, bool)> {
        let entries = self.entries.values();
        let of_channel = entries.filter(move |e| e.entry.channel == channel);
        let steps = self
            .waiting
            .entries()
            .filter(move |entry| entry.channel == channel);
        let steps = steps.map(|entry| (entry, false));
        of_channel.map(|e| (&e.entry, e.in_flight)).chain(steps)
    }

    /// The entries that are retried after a failed attempt.
    #[must_use]
    pub fn retries(&self) -> Retries {
        let mut retries = Retries::new();
        for Queued { entry, .. } in self.entries.values() {
            if entry.first_failed_at.is_some() && !entry.is_waiting() {
                let (count, error) = retries.entry(entry.channel).or_default();
                *count += 1;
                error.clone_from(&entry.last_error);
            }
        }
        retries
    }

    fn clock_set(&mut self, by_millis: i64, cx: &mut Context<'_>) {
        let Self {
            entries,
            by_monitor: _,
            queues,
            takes_digests: _,
            read_by_people: _,
            holds,
            throttles,
            digests: _,
            copy_due,
            // These entries are settled, so their times schedule nothing.
            retained: _,
            waiting,
            ending: _,
            settled: _,
        } = self;
        for queued in entries.values_mut() {
            let Queued {
                entry,
                in_flight: _,
                tried_at,
                monitor: _,
                has_yielded: _,
                probes: _,
                temporary_errors: _,
            } = queued;
            let OutboxEntry {
                id: _,
                key: _,
                subject: _,
                seq: _,
                channel: _,
                purpose: _,
                event: _,
                body: _,
                region_names: _,
                created_at,
                attempts: _,
                next_at,
                state: _,
                fallback: _,
                fell_back: _,
                first_failed_at,
                last_error: _,
                recipients: _,
            } = entry;
            for at in [created_at, next_at]
                .into_iter()
                .chain(first_failed_at)
                .chain(tried_at)
            {
                *at = at.moved(by_millis);
            }
        }
        let copies = std::mem::take(copy_due).into_iter();
        *copy_due = copies.map(|(at, id)| (at.moved(by_millis), id)).collect();
        queues.clock_set(by_millis);
        for throttle in throttles.values_mut() {
            throttle.clock_set(by_millis);
        }
        for hold in holds.values_mut() {
            hold.until = hold.until.map(|at| at.moved(by_millis));
        }
        waiting.clock_set(by_millis);
        // Silences end by the wall clock.
        waiting.reevaluate_held(cx.now, |_| true);
        // Only deferred entries are saved: unlike retries, they can wait for days and across a
        // restart.
        for entry in waiting.undispatched() {
            cx.save(entry.clone());
        }
    }

    fn added(&mut self, mut entries: Vec<OutboxEntry>, cx: &mut Context<'_>) {
        entries.sort_by_key(|entry| entry.id);
        // Entries that are loaded together after a restart are not new to each other.
        let was_empty = self.entries.is_empty();
        for entry in entries {
            if self.waiting.contains(entry.id) {
                self.apply_owner_decision(entry, cx);
                continue;
            }
            if self.entries.contains_key(&entry.id) || self.settled.contains(entry.id) {
                continue;
            }
            if is_final_notification(&entry) {
                self.ending.insert(entry.subject.clone());
            }
            if entry.is_waiting() {
                self.defer(entry, cx);
            } else if entry.state == OutboxEntryState::Pending && was_empty {
                self.insert(entry, cx);
            } else if entry.state == OutboxEntryState::Pending {
                self.enqueue(entry, cx);
            } else if matches!(
                entry.purpose,
                Purpose::Step | Purpose::Held | Purpose::Reminder(_)
            ) {
                self.withdrawn(entry, cx);
            } else {
                self.settled.insert(entry.id);
                self.retain_settled(entry);
            }
        }
    }

    /// Enqueues a new pending entry, which must not wait for an old backoff of its line.
    fn enqueue(&mut self, entry: OutboxEntry, cx: &mut Context<'_>) {
        if let Some(head) = self.queues.head(&entry) {
            self.expedite_retry(head, cx.now);
        }
        self.insert(entry, cx);
    }

    fn insert(&mut self, mut entry: OutboxEntry, cx: &mut Context<'_>) {
        // A creation time in the future means that the clock was set back undetected, by an unknown
        // amount.
        if entry.created_at > cx.now {
            (entry.created_at, entry.next_at) = (cx.now, cx.now);
            entry.first_failed_at = entry.first_failed_at.map(|_| cx.now);
        }
        let id = entry.id;
        if entry.attempts > 0 && entry.first_failed_at.is_some() {
            let queue = self.queues.queue(&Destination::of(&entry));
            queue.failing_since = queue.failing_since.max(entry.first_failed_at);
            queue.last_error.clone_from(&entry.last_error);
        }
        if entry.fallback.is_some() && !entry.fell_back {
            self.copy_due.insert((entry.created_at + COPY_AFTER, id));
        }
        let follows_copy = entry
            .fallback
            .is_some_and(|to| self.has_fallback_copy(&entry.subject, entry.channel, to));
        let monitor = successors::monitor_of(&entry);
        self.by_monitor
            .extend(monitor.clone().map(|it| (it, entry.channel, id)));
        let queued = Queued {
            entry: entry.clone(),
            in_flight: false,
            tried_at: None,
            monitor,
            has_yielded: false,
            probes: 0,
            temporary_errors: 0,
        };
        self.entries.insert(id, queued);
        self.queues.join(&entry, next_at(&self.entries));
        self.hold_channel_failure(&entry);
        if follows_copy {
            self.copy(id, cx);
        }
    }

    fn finished(&mut self, id: u64, outcome: DeliveryOutcome, random: u64, cx: &mut Context<'_>) {
        let Some(first) = self.entries.get(&id).filter(|e| e.in_flight) else {
            return;
        };
        let first = first.entry.clone();
        self.queues.finish_attempt(&first, next_at(&self.entries));
        let others = self.digests.remove(&id).unwrap_or_default();
        self.count_rejection(&first, &others, &outcome, cx.now);
        self.release_unused_slot(&first, &outcome, cx.now);
        self.note_reachability(&first, &outcome, cx.now);
        for id in [id].into_iter().chain(others) {
            self.apply_outcome(id, outcome.clone(), random, cx);
        }
        self.expire_backed_off(&Destination::of(&first), cx);
        cx.reports.dedup();
    }

    fn apply_outcome(
        &mut self,
        id: u64,
        outcome: DeliveryOutcome,
        random: u64,
        cx: &mut Context<'_>,
    ) {
        let Some(queued) = self.entries.get_mut(&id) else {
            return;
        };
        queued.in_flight = false;
        queued.has_yielded = false;
        queued.tried_at = Some(cx.now);
        let entry = queued.entry.clone();
        let related = self.of_same_monitor(id);
        self.queues
            .set_in_flight(&entry, false, next_at(&self.entries));
        match outcome {
            DeliveryOutcome::Delivered => self.delivered(entry, cx),
            DeliveryOutcome::Failed(failure) => self.failed(entry, failure, random, cx),
            DeliveryOutcome::ByReceiver {
                reached,
                rejected_recipients,
            } => {
                self.apply_recipient_outcomes(entry, reached, rejected_recipients, random, cx);
            }
            DeliveryOutcome::Skipped(reason) => {
                self.settle(id, OutboxEntryState::Suppressed(reason), cx);
                // The entry may have failed with an earlier template. An empty queue is not
                // failing.
                let to = Destination::of(&entry);
                if entry.attempts > 0 && self.queues.waiting(&to).is_empty() {
                    self.queues.queue(&to).failing_since = None;
                }
            }
            DeliveryOutcome::Withheld(reason) => {
                self.queues.queue(&Destination::of(&entry)).failing_since = None;
                self.copy(id, cx);
                self.settle(id, OutboxEntryState::Suppressed(reason), cx);
            }
        }
        self.resume(related, self.entries.contains_key(&id), cx.now);
    }

    fn delivered(&mut self, mut entry: OutboxEntry, cx: &mut Context<'_>) {
        entry.attempts += 1;
        let (id, channel) = (entry.id, entry.channel);
        let to = Destination::of(&entry);
        self.update(entry.clone());
        self.supersede_earlier(&entry, cx);
        self.settle(id, OutboxEntryState::Sent(cx.now), cx);
        self.supersede_copy(&entry, cx);
        // Keep `held_until`: this attempt may have started before the service requested a pause.
        if self.queues.queue(&to).failing_since.take().is_some() {
            self.expedite_retries(&to, cx.now);
        }
        // A delivered report does not prove that failing alerts have recovered.
        let whole = self.queues.queue(&Destination::whole(channel));
        let is_working = to.recipient.is_none() && whole.failing_since.is_none();
        if is_working && whole.reported_failing != Some(false) {
            whole.reported_failing = Some(false);
            cx.reports.push(Report::Working { channel });
        }
    }

    /// Cuts the backoff of pending retries short, because the channel may have recovered.
    fn expedite_retries(&mut self, to: &Destination, now: Time) {
        for id in self.queues.waiting(to) {
            self.expedite_retry(id, now);
        }
    }

    /// Cuts an entry's wait short if it is a backoff.
    fn expedite_retry(&mut self, id: u64, now: Time) {
        let queued = self.entries.get(&id);
        if queued.is_some_and(|it| it.entry.attempts > 0 && !it.has_yielded) {
            self.retry_soon(id, now);
        }
    }

    /// Cuts an entry's wait short, but keeps the shortest delay between its attempts.
    fn retry_soon(&mut self, id: u64, now: Time) {
        let Some(queued) = self.entries.get_mut(&id) else {
            return;
        };
        let soonest = queued.tried_at.map_or(now, |at| now.max(at + RETRY_MIN));
        if queued.entry.next_at > soonest {
            queued.entry.next_at = soonest;
            let entry = queued.entry.clone();
            self.queues.rearm(&entry, next_at(&self.entries));
        }
    }

    fn failed(
        &mut self,
        mut entry: OutboxEntry,
        failure: Failure,
        random: u64,
        cx: &mut Context<'_>,
    ) {
        let now = cx.now;
        entry.attempts += 1;
        entry.last_error.clone_from(&failure.text);
        let first_failed = *entry.first_failed_at.get_or_insert(now);
        if matches!(entry.subject, OutboxEntrySubject::Test(_)) {
            let id = entry.id;
            self.update(entry);
            self.settle(id, OutboxEntryState::Dead(failure.text), cx);
            return;
        }
        let queue = self.queues.queue(&Destination::of(&entry));
        queue.failing_since.get_or_insert(now);
        queue.last_error.clone_from(&failure.text);
        let held_until = failure.retry_after.map(|wait| now + wait.min(EXPIRY));
        queue.held_until = queue.held_until.max(held_until);
        let last_try = match failure.kind {
            FailureKind::Permanent | FailureKind::Gone => now,
            FailureKind::ConfigError => {
                (first_failed + CONFIG_ERROR_RETRY).min(entry.created_at + EXPIRY)
            }
            FailureKind::Transient
            | FailureKind::ServerError
            | FailureKind::Unreachable
            | FailureKind::Rejected => entry.created_at + EXPIRY,
        };
        if failure.kind == FailureKind::Gone {
            cx.reports.push(Report::Disable {
                channel: entry.channel,
                reason: failure.text.clone(),
            });
        }
        if now >= last_try {
            self.give_up(entry, failure, cx);
            return;
        }
        let wait = now + backoff(self.counted_attempts(&entry, &failure), random);
        entry.next_at = wait
            .max(held_until.unwrap_or(wait))
            .min(last_try.max(now + RETRY_MIN));
        let rejected = failure.kind == FailureKind::Rejected;
        if rejected {
            self.advance_hold(&entry, now);
        }
        let (id, owes_copy) = (entry.id, rejected || entry.attempts >= COPY_AFTER_FAILURES);
        self.update(entry.clone());
        self.queues.rearm(&entry, next_at(&self.entries));
        cx.save(entry);
        if owes_copy {
            self.copy(id, cx);
        }
    }

    fn give_up(&mut self, entry: OutboxEntry, failure: Failure, cx: &mut Context<'_>) {
        let (id, to) = (entry.id, Destination::of(&entry));
        let reason = match failure.kind {
            FailureKind::Transient
            | FailureKind::ServerError
            | FailureKind::Unreachable
            | FailureKind::Rejected => {
                format!("gave up after 24h: {}", failure.text)
            }
            FailureKind::ConfigError | FailureKind::Permanent | FailureKind::Gone => failure.text,
        };
        self.update(entry);
        self.copy(id, cx);
        self.settle(id, OutboxEntryState::Dead(reason), cx);
        if to.recipient.is_none() {
            let error = self.queues.queue(&to).last_error.clone();
            self.queues
                .queue(&Destination::whole(to.channel))
                .last_error = error;
            self.report(to.channel, cx);
        }
    }

    fn copies_due(&mut self, cx: &mut Context<'_>) {
        while let Some((at, id)) = self.copy_due.first().copied()
            && at <= cx.now
        {
            self.copy_due.remove(&(at, id));
            self.copy(id, cx);
        }
    }

    fn report_failing(&mut self, cx: &mut Context<'_>) {
        let due = |queue: &queue::ChannelQueue| {
            let long = queue
                .failing_since
                .is_some_and(|s| s + FAILING_AFTER <= cx.now);
            long && queue.reported_failing != Some(true)
        };
        let channels = self.queues.channels().filter(|(_, queue)| due(queue));
        let channels: Vec<ChannelId> = channels.map(|(channel, _)| channel).collect();
        for channel in channels {
            self.report(channel, cx);
        }
    }

    fn report(&mut self, channel: ChannelId, cx: &mut Context<'_>) {
        let queue = self.queues.queue(&Destination::whole(channel));
        if queue.reported_failing == Some(true) {
            return;
        }
        queue.reported_failing = Some(true);
        cx.reports.push(Report::Failing {
            channel,
            since: queue.failing_since.unwrap_or(cx.now),
            error: queue.last_error.clone(),
        });
    }

    fn start_attempts(
        &mut self,
        cx: &mut Context<'_>,
    ) -> (Vec<OutboxEntry>, Vec<Vec<OutboxEntry>>) {
        let (mut attempts, mut digests) = (Vec::new(), Vec::new());
        while let Some(id) = self.queues.start_next(cx.now, |id| {
            self.entries.get(&id).map(|e| e.entry.subject.clone())
        }) {
            if self.yield_to_earlier(id, cx.now) {
                continue;
            }
            self.split(id, cx);
            if let Some(queued) = self.entries.get_mut(&id) {
                queued.in_flight = true;
                let first = queued.entry.clone();
                let entries = self.gather(first, cx);
                if entries.len() == 1 {
                    attempts.extend(entries);
                } else {
                    let others = entries[1..].iter().map(|entry| entry.id);
                    self.digests.insert(id, others.collect());
                    digests.push(entries);
                }
            }
        }
        (attempts, digests)
    }

    fn update(&mut self, entry: OutboxEntry) {
        if let Some(queued) = self.entries.get_mut(&entry.id) {
            queued.entry = entry;
        }
    }

    /// Gives an entry its final state and removes it from its queue.
    fn settle(&mut self, id: u64, state: OutboxEntryState, cx: &mut Context<'_>) {
        let Some(Queued {
            mut entry, monitor, ..
        }) = self.entries.remove(&id)
        else {
            return;
        };
        if let Some(monitor) = monitor {
            self.by_monitor.remove(&(monitor, entry.channel, id));
        }
        self.settled.insert(id);
        self.copy_due.remove(&(entry.created_at + COPY_AFTER, id));
        self.queues.leave(&entry, next_at(&self.entries));
        entry.state = state;
        self.advance_hold(&entry, cx.now);
        let subject = entry.subject.clone();
        let delivered = matches!(entry.state, OutboxEntryState::Sent(_));
        let is_copy = matches!(entry.purpose, Purpose::Fallback(_));
        let has_pending = self.queues.has_subject(&subject);
        // Per-recipient entries need not be retained, because the original entry covers them.
        let is_per_recipient = entry.recipients.only.is_some();
        if !is_per_recipient
            && ((is_copy && delivered) || (is_final_notification(&entry) && has_pending))
        {
            cx.save(entry.clone());
            self.retain_settled(entry);
        } else {
            cx.settle(entry);
        }
        if !has_pending && self.ending.remove(&subject) {
            self.forget(&subject, cx);
        }
    }
}

/// Copies a notification into a new entry with no attempts, no recipient filter and no fallback.
fn fresh_copy(entry: &OutboxEntry, key: String, cx: &mut Context<'_>) -> OutboxEntry {
    OutboxEntry {
        id: (cx.ids)(),
        key,
        attempts: 0,
        next_at: cx.now,
        state: OutboxEntryState::Pending,
        fallback: None,
        fell_back: false,
        first_failed_at: None,
        last_error: String::new(),
        recipients: Recipients::default(),
        ..entry.clone()
    }
}

/// Whether an entry is a channel's first notification about an incident.
fn is_opening(entry: &OutboxEntry) -> bool {
    entry.event.ends_with(".opened")
}

/// Whether an entry is the last notification about its subject.
#[must_use]
pub fn is_final_notification(entry: &OutboxEntry) -> bool {
    entry.event.ends_with(".resolved") || warning::is_last(&entry.event)
}

/// Returns a function that looks up the time of an entry's next attempt.
fn next_at(entries: &BTreeMap<u64, Queued>) -> impl Fn(u64) -> Time + '_ {
    |id| {
        entries
            .get(&id)
            .map_or(Time::FAR_FUTURE, |e| e.entry.next_at)
    }
}

#[cfg(test)]
mod tests;
