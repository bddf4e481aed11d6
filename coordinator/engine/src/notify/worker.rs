//! The task that owns the delivery state machine and runs its attempts and timers.
//!
//! For each event, it commits the machine's changes before performing the other effects. A failed
//! commit stops the worker and the process, because the machine would be ahead of the store. If the
//! mailbox overflows, the worker reloads the entries from the store.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::{Id, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use vigilmon_common::cluster::handover::UnreachableChannels;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::{
    Attempted, Change, Delivery, DeliveryOutcome, Effects, Failure, FailureKind, Input, Limits,
    Report, is_final_notification,
};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::{ClockSteps, SharedClock, Stopwatch};
use vigilmon_runtime::random;
use vigilmon_store::postgres::Lease;
use vigilmon_store::{DeliveryRecord, StateStore};

use super::attempt::{Attempt, Senders, Untrusted};
use super::mailbox::{Event, Mailbox, PendingNotification};
use super::outbox::Outbox;
use super::quota::within_email_limit;
use super::record::{records, subject};
use crate::metrics::Metrics;

/// Limits how long a wall clock change can delay an entry.
const SLEEP_MAX: Duration = Duration::from_secs(30);
/// How long attempts in flight may continue during shutdown.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(1500);

/// The maximum number of pending entries in one response.
const WAITING_MAX: usize = 1000;

/// The notifier's interface to the component that owns the channels.
#[async_trait]
pub trait Channels: Send + Sync {
    fn channel(&self, id: ChannelId) -> Option<Channel>;

    /// The number of monitors and heartbeats that are down in the channel's project, if known.
    fn down_now(&self, _channel: &Channel) -> Option<usize> {
        None
    }

    /// The restrictions on a channel, if its project is untrusted.
    fn untrusted(&self, _channel: &Channel) -> Option<Untrusted> {
        None
    }

    fn is_suspended(&self, _channel: &Channel) -> bool {
        false
    }

    /// The daily email limit of the channel's project, if it has one.
    fn email_limit(&self, _channel: &Channel) -> Option<u32> {
        None
    }

    /// Counts emails toward the daily limit of the channel's project, and returns the time at which
    /// they were counted. By default, there is no limit.
    async fn reserve_emails(&self, _channel: &Channel, _emails: u32) -> Result<Time, Failure> {
        Ok(Time::EPOCH)
    }

    /// Like [`Self::reserve_emails`], without the share that is reserved for alerts.
    async fn reserve_report_emails(&self, channel: &Channel, emails: u32) -> Result<Time, Failure> {
        self.reserve_emails(channel, emails).await
    }

    /// Whether the channel's report has `only`. Its recipients must learn nothing about the rest of
    /// the project.
    fn is_report_only(&self, _channel: &Channel) -> bool {
        false
    }

    /// Returns emails that were reserved but not sent to the quota.
    async fn refund_emails(&self, _channel: &Channel, _emails: u32, _reserved_at: Time) {}

    /// Allocates an ID for a new outbox entry.
    fn next_outbox_id(&self) -> u64;

    /// Disables a channel whose destination no longer accepts notifications.
    async fn disable(&self, id: ChannelId, why: String);

    /// Reports a channel's error, or its recovery with `None`. May be called twice.
    async fn failing(&self, id: ChannelId, how: Option<String>);

    /// Reports that the SMTP server accepted a channel's email, or failed in a way that affects all emails.
    async fn smtp_result(&self, _channel: &Channel, _result: Result<(), String>) {}

    /// A notification was skipped or given up, so its incident must not hold those of dependents on
    /// that channel. May be called twice.
    async fn undelivered(&self, _entry: &OutboxEntry) {}

    /// A fallback copy is about to be sent, or was sent before a restart. May be called repeatedly.
    async fn copy_attempted(&self, _entry: &OutboxEntry) {}

    /// The settings of a channel or of the senders may have changed, so undelivered notifications
    /// may now be accepted.
    async fn reconfigured(&self, _id: ChannelId) {}

    /// Reports that an escalation step is due. The incident's owner evaluates it, stores the
    /// updated entry and queues it like a new one.
    async fn step_due(&self, entry: OutboxEntry);
}

pub struct Options {
    /// The store that contains the outbox.
    pub outbox: Arc<dyn StateStore>,
    pub channels: Arc<dyn Channels>,
    pub senders: Senders,
    pub clock: SharedClock,
    pub metrics: Arc<Metrics>,
}

/// The task that delivers notifications from the outbox.
pub struct Worker {
    machine: Delivery,
    steps: ClockSteps,
    outbox: Outbox,
    metrics: Arc<Metrics>,
    shared: Arc<Shared>,
    attempts: JoinSet<Finished>,
    /// The IDs of the outbox entries in each attempt.
    entries: HashMap<Id, Vec<u64>>,
    lease: Option<Arc<Lease>>,
}

/// The state shared with the attempt tasks.
struct Shared {
    channels: Arc<dyn Channels>,
    senders: ArcSwap<Senders>,
    /// Only channels of `default`, because other projects must not cause a handover.
    unreachable: Mutex<UnreachableChannels>,
    clock: SharedClock,
}

/// Replaces the senders of a running worker. Attempts in progress keep the previous ones.
#[derive(Clone)]
pub struct SendersSlot(Arc<Shared>);

impl SendersSlot {
    #[must_use]
    pub fn current(&self) -> Arc<Senders> {
        self.0.senders.load_full()
    }

    /// The unreachable channels that the standbys should test now.
    #[must_use]
    pub fn take_unreachable(&self) -> Vec<ChannelId> {
        self.0.unreachable.lock().take_due(self.0.clock.monotonic())
    }

    pub fn replace(&self, senders: Senders) {
        self.0.senders.store(Arc::new(senders));
    }
}

pub(super) struct Finished {
    pub(super) entries: BTreeSet<u64>,
    pub(super) at: Time,
    pub(super) duration: Duration,
    pub(super) attempted: Attempted,
}

impl Worker {
    #[must_use]
    pub fn new(options: Options) -> Self {
        Self {
            machine: Delivery::new(Limits::default()),
            steps: ClockSteps::new(Arc::clone(&options.clock)),
            outbox: Outbox(options.outbox),
            metrics: options.metrics,
            shared: Arc::new(Shared {
                channels: options.channels,
                senders: ArcSwap::from_pointee(options.senders),
                unreachable: Mutex::default(),
                clock: options.clock,
            }),
            attempts: JoinSet::new(),
            entries: HashMap::new(),
            lease: None,
        }
    }

    #[must_use]
    pub fn senders_slot(&self) -> SendersSlot {
        SendersSlot(Arc::clone(&self.shared))
    }

    /// Restricts sending to while this lease is held. Afterward, another coordinator sends the same
    /// entries.
    pub fn with_lease(self, lease: Option<Arc<Lease>>) -> Self {
        Self { lease, ..self }
    }

    /// Loads the outbox and delivers notifications until `stop`.
    pub async fn run(
        mut self,
        mut mailbox: Mailbox,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        self.load().await?;
        loop {
            let delay = self.sleep_duration();
            tokio::select! {
                biased;
                () = stop.cancelled() => return self.drain().await,
                Some(event) = mailbox.events.recv() => match event {
                    Event::Added(entries) => self.apply(Input::Added(entries)).await?,
                    Event::ChannelSaved(id) => self.channel_saved(id).await?,
                    Event::SilenceEnded => self.apply(Input::SilenceEnded).await?,
                    Event::HoldsChanged(ids) => self.apply(Input::HoldsChanged(ids)).await?,
                    Event::ListPending(id, reply) => self.reply_pending(id, reply),
                    Event::CountRetries(reply) => {
                        let _ = reply.send(self.machine.retries());
                    }
                    Event::ListSteps(id, reply) => {
                        let subject = OutboxEntrySubject::Incident(id);
                        let _ = reply.send(self.machine.waiting_steps(&subject).cloned().collect());
                    }
                },
                () = mailbox.overflow.wait() => self.reload(&mut mailbox).await?,
                Some(ended) = self.attempts.join_next_with_id() => {
                    let inputs = self.collect_finished(ended);
                    self.apply_all(inputs).await?;
                }
                () = tokio::time::sleep(delay) => self.apply(Input::Tick).await?,
            }
        }
    }

    async fn load(&mut self) -> anyhow::Result<()> {
        let entries = self.outbox.load().await?;
        if !entries.is_empty() {
            tracing::info!(
                rows = entries.len(),
                "pending notifications loaded from the outbox"
            );
        }
        // Their incidents may not have recorded these before a crash or an upgrade.
        self.report_copies(&entries, |it| it.attempts > 0).await;
        self.apply(Input::Added(entries)).await?;
        // This event may have been lost in a crash or a mailbox overflow.
        self.apply(Input::SilenceEnded).await
    }

    /// Recovers from an overflow. Queued entries can be discarded, because they are also in the
    /// store.
    async fn reload(&mut self, mailbox: &mut Mailbox) -> anyhow::Result<()> {
        tracing::warn!("notifier fell behind, reloading the outbox from the store");
        let mut saved = Vec::new();
        let mut queries = Vec::new();
        while let Ok(event) = mailbox.events.try_recv() {
            match event {
                Event::Added(_)
                | Event::SilenceEnded
                | Event::HoldsChanged(_)
                | Event::CountRetries(_)
                | Event::ListSteps(..) => {}
                Event::ChannelSaved(id) => saved.push(id),
                Event::ListPending(id, reply) => queries.push((id, reply)),
            }
        }
        self.load().await?;
        for (id, reply) in queries {
            self.reply_pending(id, reply);
        }
        for id in saved {
            self.channel_saved(id).await?;
        }
        Ok(())
    }

    async fn channel_saved(&mut self, id: ChannelId) -> anyhow::Result<()> {
        self.apply(Input::ChannelSaved(id)).await?;
        self.shared.channels.reconfigured(id).await;
        Ok(())
    }

    /// Replies with a channel's pending entries. The requester may already be gone.
    fn reply_pending(&self, channel: ChannelId, reply: oneshot::Sender<Vec<PendingNotification>>) {
        let mut waiting: Vec<PendingNotification> = self
            .machine
            .waiting_for(channel)
            .map(|(entry, in_flight)| PendingNotification {
                entry: OutboxEntry {
                    next_at: self.machine.next_attempt(entry),
                    ..entry.clone()
                },
                subject: String::new(),
                in_flight,
            })
            .collect();
        waiting.sort_by_key(|w| (!w.in_flight, w.entry.next_at, w.entry.id));
        waiting.truncate(WAITING_MAX);
        for one in &mut waiting {
            one.subject = subject(&one.entry);
        }
        let _ = reply.send(waiting);
    }

    fn sleep_duration(&self) -> Duration {
        let wake = self.machine.next_wake();
        let wait = wake.map(|at| at.since(self.shared.clock.now()));
        wait.unwrap_or(SLEEP_MAX).min(SLEEP_MAX)
    }

    /// Collects `first` and all other finished attempts, so that they share a commit.
    fn collect_finished(
        &mut self,
        first: Result<(Id, Finished), JoinError>,
    ) -> Vec<(Input, Option<Finished>)> {
        let others = std::iter::from_fn(|| self.attempts.try_join_next_with_id());
        let input = |ended: Result<(Id, Finished), JoinError>| {
            let task = ended.as_ref().map_or_else(JoinError::id, |(id, _)| *id);
            let ids = self.entries.remove(&task)?;
            let first_id = *ids.first()?;
            let finished = ended.map(|(_, finished)| finished).unwrap_or_else(|error| {
                tracing::error!(row = first_id, %error, "delivery attempt failed with an internal error");
                Finished {
                    entries: ids.into_iter().collect(),
                    at: self.shared.clock.now(),
                    duration: Duration::ZERO,
                    attempted: Attempted::failed(Failure::transient(
                        "internal error during the delivery attempt",
                    )),
                }
            });
            let (outcome, random) = (finished.attempted.outcome.clone(), random::number());
            Some((
                Input::Finished {
                    entry_id: first_id,
                    outcome,
                    random,
                },
                Some(finished),
            ))
        };
        [first]
            .into_iter()
            .chain(others)
            .filter_map(input)
            .collect()
    }

    async fn apply(&mut self, input: Input) -> anyhow::Result<()> {
        let named: BTreeSet<ChannelId> = match &input {
            Input::Added(entries) => {
                let named = entries
                    .iter()
                    .flat_map(|entry| [Some(entry.channel), entry.fallback]);
                named.flatten().collect()
            }
            Input::ChannelSaved(id) => [*id].into(),
            _ => BTreeSet::new(),
        };
        for id in named {
            let channel = self.shared.channels.channel(id);
            self.machine.configure_channel(id, channel.as_ref());
        }
        self.apply_all(vec![(input, None)]).await
    }

    /// Decides, commits, and only then acts.
    async fn apply_all(&mut self, inputs: Vec<(Input, Option<Finished>)>) -> anyhow::Result<()> {
        let effects = self.decide(inputs).await?;
        // Start the attempts first, because the calls to the engine below may be slow.
        let alone = effects.attempts.into_iter().map(|entry| vec![entry]);
        for entries in alone.chain(effects.digests) {
            let ids = entries.iter().map(|entry| entry.id).collect();
            let shared = Arc::clone(&self.shared);
            let attempt = async move { attempt(&shared, &entries).await };
            let fenced = Lease::fence(self.lease.clone(), attempt);
            let task = self.attempts.spawn(fenced);
            self.entries.insert(task.id(), ids);
        }
        for entry in effects.steps {
            self.shared.channels.step_due(entry).await;
        }
        for report in effects.reports {
            self.report(report).await;
        }
        Ok(())
    }

    async fn decide(&mut self, inputs: Vec<(Input, Option<Finished>)>) -> anyhow::Result<Effects> {
        let (now, clock_set) = self.steps.now();
        let channels = Arc::clone(&self.shared.channels);
        let mut ids = || channels.next_outbox_id();
        let mut effects = Effects::default();
        // The last change to an entry wins.
        let mut changes = BTreeMap::new();
        let mut log = Vec::new();
        let clock_set = clock_set.map(|by| (Input::ClockSet(by), None));
        for (input, finished) in clock_set.into_iter().chain(inputs) {
            let mut more = self.machine.on(input, now, &mut ids);
            log.extend(records(&more.changes, finished.as_ref(), now));
            // Before the commit, because an entry in a final state is not attempted again after a
            // crash.
            for change in &more.changes {
                if let Some(entry) = undelivered(change, finished.as_ref()) {
                    channels.undelivered(entry).await;
                }
            }
            changes.extend(
                more.changes
                    .drain(..)
                    .map(|change| (change.entry_id(), change)),
            );
            effects.then(more);
        }
        if !changes.is_empty() {
            self.count(&log);
            self.outbox
                .commit(changes.into_values().collect(), log)
                .await?;
        }
        self.update_pending_gauge();
        for entries in effects.digests.iter().chain([&effects.attempts]) {
            self.report_copies(entries, |_| true).await;
        }
        Ok(effects)
    }

    async fn report_copies(&self, entries: &[OutboxEntry], is_attempted: fn(&OutboxEntry) -> bool) {
        for entry in entries {
            if matches!(entry.purpose, Purpose::Fallback(_)) && is_attempted(entry) {
                self.shared.channels.copy_attempted(entry).await;
            }
        }
    }

    async fn report(&self, report: Report) {
        let channels = &self.shared.channels;
        match report {
            Report::Disable { channel, reason } => channels.disable(channel, reason).await,
            Report::Failing { channel, error, .. } => {
                tracing::warn!(%channel, error, "channel is failing");
                channels.failing(channel, Some(error)).await;
            }
            Report::Working { channel } => channels.failing(channel, None).await,
        }
    }

    /// Lets attempts in flight finish, and starts no new ones. Interrupted attempts are repeated
    /// after a restart, with the same idempotency key.
    async fn drain(mut self) -> anyhow::Result<()> {
        if self.lease.as_ref().is_some_and(|lease| !lease.holds()) {
            return Ok(());
        }
        let limit = tokio::time::sleep(DRAIN_TIMEOUT);
        tokio::pin!(limit);
        loop {
            tokio::select! {
                ended = self.attempts.join_next_with_id() => match ended {
                    Some(ended) => {
                        let inputs = self.collect_finished(ended);
                        self.decide(inputs).await?;
                    }
                    None => return Ok(()),
                },
                () = &mut limit => {
                    tracing::info!(
                        attempts = self.attempts.len(),
                        "delivery attempts interrupted by shutdown"
                    );
                    return Ok(());
                }
            }
        }
    }

    /// The channel's label in the metrics. Only channels of `default` have one.
    fn name(&self, channel: ChannelId) -> Option<String> {
        let channel = self.shared.channels.channel(channel)?;
        channel
            .project
            .is_default()
            .then(|| channel.name.to_string())
    }

    fn count(&self, records: &[DeliveryRecord]) {
        for record in records {
            let Some(channel) = self.name(record.channel) else {
                continue;
            };
            self.metrics.count_notification(channel, record.result);
        }
    }

    fn update_pending_gauge(&self) {
        let pending = self.machine.pending();
        let named = pending.filter_map(|(id, count)| Some((self.name(id)?, count)));
        self.metrics.set_outbox_pending(named.collect());
    }
}

/// The entry of a change, if it was given up or its attempt sent nothing.
fn undelivered<'a>(change: &'a Change, finished: Option<&Finished>) -> Option<&'a OutboxEntry> {
    let (Change::Save(entry) | Change::Settle(entry)) = change else {
        return None;
    };
    let is_undelivered = match entry.state {
        OutboxEntryState::Dead(_) => true,
        OutboxEntryState::Suppressed(_) => {
            finished.is_some_and(|it| it.entries.contains(&entry.id))
        }
        OutboxEntryState::Pending | OutboxEntryState::Sent(_) | OutboxEntryState::Superseded(_) => {
            false
        }
    };
    is_undelivered.then_some(entry)
}

/// Sends one entry, or several entries of one channel as a digest.
async fn attempt(shared: &Shared, entries: &[OutboxEntry]) -> Finished {
    let entry = &entries[0];
    let (at, started) = (shared.clock.now(), shared.clock.monotonic());
    let watch = Stopwatch::start();
    let attempted = match shared.channels.channel(entry.channel) {
        None => Attempted::withheld("the channel was removed".to_owned()),
        Some(Channel {
            disabled: Some(why),
            ..
        }) => Attempted::withheld(format!("the channel is disabled: {why}")),
        // Resolutions close the alerts of the paused monitors in services such as PagerDuty.
        Some(channel)
            if shared.channels.is_suspended(&channel)
                && !entries.iter().any(is_final_notification) =>
        {
            Attempted::withheld("the project is suspended".to_owned())
        }
        Some(channel) => {
            let is_digest = entries.len() > 1;
            let attempt = Attempt {
                entries,
                at,
                untrusted: shared.channels.untrusted(&channel),
                copy_of: fallback_origins(&*shared.channels, entries),
                down_now: (is_digest && !shared.channels.is_report_only(&channel))
                    .then(|| shared.channels.down_now(&channel))
                    .flatten(),
            };
            let (channels, senders) = (&*shared.channels, shared.senders.load_full());
            let results = senders.smtp_results(&channel);
            let mut attempted =
                within_email_limit(channels, &senders, &channel, &attempt, at).await;
            if let Some(results) = results.filter(|it| it.has_changed().unwrap_or(false)) {
                let result = results.borrow().clone();
                channels.smtp_result(&channel, result).await;
            }
            if is_digest {
                attempted.detail = format!(
                    "{} (in a digest of {} notifications)",
                    attempted.detail,
                    entries.len()
                );
            }
            if channel.project.is_default()
                && !matches!(attempted.outcome, DeliveryOutcome::Skipped(_))
            {
                let is_unreachable = matches!(&attempted.outcome, DeliveryOutcome::Failed(it) if it.kind == FailureKind::Unreachable);
                shared
                    .unreachable
                    .lock()
                    .record(channel.id, is_unreachable, started);
            }
            log(&channel, entry, &attempted, watch.elapsed());
            attempted
        }
    };
    Finished {
        entries: entries.iter().map(|entry| entry.id).collect(),
        at,
        duration: watch.elapsed(),
        attempted,
    }
}

/// The names of the failed channels for which these entries are fallbacks.
fn fallback_origins(channels: &dyn Channels, entries: &[OutboxEntry]) -> Option<String> {
    let origin = |entry: &OutboxEntry| match entry.purpose {
        Purpose::Fallback(of) => Some(of),
        _ => None,
    };
    let origins: BTreeSet<ChannelId> = entries.iter().filter_map(origin).collect();
    let origins = origins.into_iter().filter_map(|id| channels.channel(id));
    let names: Vec<String> = origins.map(|channel| channel.name.to_string()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

fn log(channel: &Channel, entry: &OutboxEntry, attempted: &Attempted, duration: Duration) {
    let elapsed_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let attempt = entry.attempts + 1;
    let (channel, key, event) = (&channel.name, &entry.key, &entry.event);
    match &attempted.outcome {
        DeliveryOutcome::Delivered => {
            tracing::info!(%channel, key, event, attempt, elapsed_ms, "notification sent");
        }
        DeliveryOutcome::ByReceiver { reached: true, .. } => {
            let refused = &attempted.detail;
            tracing::warn!(%channel, key, event, attempt, elapsed_ms, refused, "notification partially sent");
        }
        DeliveryOutcome::Failed(_) | DeliveryOutcome::ByReceiver { .. } => {
            let error = &attempted.detail;
            tracing::warn!(%channel, key, event, attempt, elapsed_ms, error, "notification not sent");
        }
        DeliveryOutcome::Withheld(why) | DeliveryOutcome::Skipped(why) => {
            tracing::info!(%channel, key, event, why, "notification skipped");
        }
    }
}

#[cfg(test)]
mod tests;
