//! The worker: owns the outbox machine, holds attempts and timers around it.
//!
//! One loop: something happens, the machine says what follows, the changes are committed, and only
//! then the rest is done. If a commit fails the worker ends, and with it the process: the machine
//! would be ahead of the disk. Rows that the engine could not hand over, because the mailbox was
//! full, are read from the store instead; none is lost.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::oneshot;
use tokio::task::{Id, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::{
    Answer, Attempted, Change, Delivery, Effects, Failure, Input, Limits, Report,
};
use vigilmon_common::notify::row::{Purpose, Row, RowState};
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::{ClockSteps, SharedClock, Stopwatch};
use vigilmon_runtime::random;

use super::attempt::{Attempt, Senders, Untrusted};
use super::mailbox::{Event, Mailbox, Waiting};
use super::outbox::Outbox;
use super::quota::within_email_limit;
use super::record::{records, subject};
use crate::metrics::Metrics;
use crate::store::postgres::Lease;
use crate::store::{DeliveryRecord, StateStore};

/// Longest sleep, so that a wall clock that was set does not hold a row back for long.
const SLEEP_MAX: Duration = Duration::from_secs(30);
/// How long attempts under way may go on when the coordinator stops.
const DRAIN: Duration = Duration::from_millis(1500);

/// Most waiting rows that are told at once.
const WAITING_MAX: usize = 1000;

/// What the notifier asks of the part that owns the channels.
#[async_trait]
pub trait Channels: Send + Sync {
    /// A channel as it stands.
    fn channel(&self, id: ChannelId) -> Option<Channel>;

    /// How many monitors and heartbeats are down, where that is known.
    fn down_now(&self) -> Option<usize> {
        None
    }

    /// Like [`Self::down_now`], but only in the channel's project.
    fn down_in_project_of(&self, _channel: &Channel) -> Option<usize> {
        self.down_now()
    }

    /// The restrictions on a channel, if its project is untrusted.
    fn untrusted(&self, _channel: &Channel) -> Option<Untrusted> {
        None
    }

    /// The daily email limit of the channel's project, if it has one.
    #[doc(hidden)]
    fn email_limit(&self, _channel: &Channel) -> Option<u32> {
        None
    }

    /// Counts emails toward the daily limit of the channel's project, and returns the time at which
    /// they were counted. By default, there is no limit.
    async fn reserve_emails(&self, _channel: &Channel, _emails: u32) -> Result<Time, Failure> {
        Ok(Time::EPOCH)
    }

    /// Returns emails that were reserved but not sent to the quota.
    async fn refund_emails(&self, _channel: &Channel, _emails: u32, _reserved_at: Time) {}

    /// A number for a new row.
    fn next_row(&self) -> u64;

    /// The receiver wants nothing any more: the channel is to be switched off.
    async fn disable(&self, id: ChannelId, why: String);

    /// The channel fails, and how; `None`: it works. May be told twice.
    async fn failing(&self, id: ChannelId, how: Option<String>);

    /// A notification was skipped or given up, so its incident must not hold those of dependents on
    /// that channel. May be called twice.
    async fn undelivered(&self, _row: &Row) {}

    /// A step is due: whoever owns its incident decides on it, stores the row as it then is, and
    /// brings it to the outbox like a new one.
    async fn step_due(&self, row: Row);
}

/// What a worker works with.
pub struct Options {
    /// Where rows wait.
    pub outbox: Arc<dyn StateStore>,
    /// Who knows the channels.
    pub channels: Arc<dyn Channels>,
    /// How to send.
    pub senders: Senders,
    /// By which it decides.
    pub clock: SharedClock,
    /// What it counts.
    pub metrics: Arc<Metrics>,
}

/// See the module.
pub struct Worker {
    machine: Delivery,
    steps: ClockSteps,
    outbox: Outbox,
    metrics: Arc<Metrics>,
    shared: Arc<Shared>,
    attempts: JoinSet<Finished>,
    /// Which rows each attempt carries.
    rows: HashMap<Id, Vec<u64>>,
    lease: Option<Arc<Lease>>,
}

/// What attempts need.
struct Shared {
    channels: Arc<dyn Channels>,
    senders: Senders,
    clock: SharedClock,
}

/// An attempt that has ended.
pub(super) struct Finished {
    pub(super) rows: BTreeSet<u64>,
    pub(super) at: Time,
    pub(super) took: Duration,
    pub(super) met: Attempted,
}

impl Worker {
    /// A worker that has not begun.
    #[must_use]
    pub fn new(options: Options) -> Self {
        Self {
            machine: Delivery::new(Limits::default()),
            steps: ClockSteps::new(Arc::clone(&options.clock)),
            outbox: Outbox(options.outbox),
            metrics: options.metrics,
            shared: Arc::new(Shared {
                channels: options.channels,
                senders: options.senders,
                clock: options.clock,
            }),
            attempts: JoinSet::new(),
            rows: HashMap::new(),
            lease: None,
        }
    }

    /// Sends only while this lease holds: after it, another coordinator sends the same rows.
    pub(crate) fn under(self, lease: Option<Arc<Lease>>) -> Self {
        Self { lease, ..self }
    }

    /// Takes up what the store holds and works until `stop`.
    ///
    /// # Errors
    /// The store failed.
    pub async fn run(
        mut self,
        mut mailbox: Mailbox,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        self.load().await?;
        loop {
            let nap = self.nap();
            tokio::select! {
                biased;
                () = stop.cancelled() => return self.drain().await,
                Some(event) = mailbox.events.recv() => match event {
                    Event::Added(rows) => self.apply(Input::Added(rows)).await?,
                    Event::ChannelSaved(id) => self.apply(Input::ChannelSaved(id)).await?,
                    Event::SilenceEnded => self.apply(Input::SilenceEnded).await?,
                    Event::HoldsChanged(ids) => self.apply(Input::HoldsChanged(ids)).await?,
                    Event::Waiting(id, reply) => self.tell_waiting(id, reply),
                },
                () = mailbox.missed.wait() => self.reload(&mut mailbox).await?,
                Some(ended) = self.attempts.join_next_with_id() => {
                    let inputs = self.landed(ended);
                    self.apply_all(inputs).await?;
                }
                () = tokio::time::sleep(nap) => self.apply(Input::Tick).await?,
            }
        }
    }

    async fn load(&mut self) -> anyhow::Result<()> {
        let rows = self.outbox.load().await?;
        if !rows.is_empty() {
            tracing::info!(
                rows = rows.len(),
                "pending notifications loaded from the outbox"
            );
        }
        self.apply(Input::Added(rows)).await?;
        // That news may have been lost, with a crash or a full mailbox.
        self.apply(Input::SilenceEnded).await
    }

    /// What is in the mailbox is in the store as well.
    async fn reload(&mut self, mailbox: &mut Mailbox) -> anyhow::Result<()> {
        tracing::warn!("notifier fell behind, reloading the outbox from the store");
        let mut saved = Vec::new();
        let mut asked = Vec::new();
        while let Ok(event) = mailbox.events.try_recv() {
            match event {
                Event::Added(_) | Event::SilenceEnded | Event::HoldsChanged(_) => {}
                Event::ChannelSaved(id) => saved.push(id),
                Event::Waiting(id, reply) => asked.push((id, reply)),
            }
        }
        self.load().await?;
        for (id, reply) in asked {
            self.tell_waiting(id, reply);
        }
        for id in saved {
            self.apply(Input::ChannelSaved(id)).await?;
        }
        Ok(())
    }

    /// Whoever asked may have gone meanwhile.
    fn tell_waiting(&self, channel: ChannelId, reply: oneshot::Sender<Vec<Waiting>>) {
        let mut waiting: Vec<Waiting> = self
            .machine
            .waiting_for(channel)
            .map(|(row, in_flight)| Waiting {
                row: Row {
                    next_at: self.machine.next_attempt(row),
                    ..row.clone()
                },
                subject: String::new(),
                in_flight,
            })
            .collect();
        waiting.sort_by_key(|w| (!w.in_flight, w.row.next_at, w.row.id));
        waiting.truncate(WAITING_MAX);
        for one in &mut waiting {
            one.subject = subject(&one.row);
        }
        let _ = reply.send(waiting);
    }

    fn nap(&self) -> Duration {
        let wake = self.machine.next_wake();
        let wait = wake.map(|at| at.since(self.shared.clock.now()));
        wait.unwrap_or(SLEEP_MAX).min(SLEEP_MAX)
    }

    /// This attempt and all others that have ended by now: they share a commit.
    fn landed(
        &mut self,
        first: Result<(Id, Finished), JoinError>,
    ) -> Vec<(Input, Option<Finished>)> {
        let others = std::iter::from_fn(|| self.attempts.try_join_next_with_id());
        let input = |ended: Result<(Id, Finished), JoinError>| {
            let task = ended.as_ref().map_or_else(JoinError::id, |(id, _)| *id);
            let rows = self.rows.remove(&task)?;
            let row = *rows.first()?;
            let finished = ended.map(|(_, finished)| finished).unwrap_or_else(|error| {
                tracing::error!(row, %error, "delivery attempt failed with an internal error");
                Finished {
                    rows: rows.into_iter().collect(),
                    at: self.shared.clock.now(),
                    took: Duration::ZERO,
                    met: Attempted::failed(Failure::transient(
                        "internal error during the delivery attempt",
                    )),
                }
            });
            let (answer, random) = (finished.met.answer.clone(), random::number());
            Some((
                Input::Finished {
                    row,
                    answer,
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
            Input::Added(rows) => {
                let named = rows
                    .iter()
                    .flat_map(|row| [Some(row.channel), row.fallback]);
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
        // Attempts first: the engine may be busy with something large.
        let alone = effects.attempts.into_iter().map(|row| vec![row]);
        for rows in alone.chain(effects.digests) {
            let ids = rows.iter().map(|row| row.id).collect();
            let shared = Arc::clone(&self.shared);
            let attempt = async move { attempt(&shared, &rows).await };
            let fenced = Lease::fence(self.lease.clone(), attempt);
            let task = self.attempts.spawn(fenced);
            self.rows.insert(task.id(), ids);
        }
        for row in effects.steps {
            self.shared.channels.step_due(row).await;
        }
        for report in effects.reports {
            self.report(report).await;
        }
        Ok(())
    }

    async fn decide(&mut self, inputs: Vec<(Input, Option<Finished>)>) -> anyhow::Result<Effects> {
        let (now, clock_set) = self.steps.now();
        let channels = Arc::clone(&self.shared.channels);
        let mut ids = || channels.next_row();
        let mut effects = Effects::default();
        // Of several changes to one row the last counts.
        let mut changes = BTreeMap::new();
        let mut log = Vec::new();
        let clock_set = clock_set.map(|by| (Input::ClockSet(by), None));
        for (input, finished) in clock_set.into_iter().chain(inputs) {
            let mut more = self.machine.on(input, now, &mut ids);
            log.extend(records(&more.changes, finished.as_ref(), now));
            // Before the commit, because a settled row is not attempted again after a crash.
            for change in &more.changes {
                if let Some(row) = undelivered(change, finished.as_ref()) {
                    channels.undelivered(row).await;
                }
            }
            changes.extend(more.changes.drain(..).map(|change| (change.row(), change)));
            effects.then(more);
        }
        if !changes.is_empty() {
            self.count(&log);
            self.outbox
                .commit(changes.into_values().collect(), log)
                .await?;
        }
        self.gauge();
        Ok(effects)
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

    /// Attempts under way may end; nothing new begins. What is cut off is made again after the
    /// next start, under the same key.
    async fn drain(mut self) -> anyhow::Result<()> {
        if self.lease.as_ref().is_some_and(|lease| !lease.holds()) {
            return Ok(());
        }
        let limit = tokio::time::sleep(DRAIN);
        tokio::pin!(limit);
        loop {
            tokio::select! {
                ended = self.attempts.join_next_with_id() => match ended {
                    Some(ended) => {
                        let inputs = self.landed(ended);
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

    fn gauge(&self) {
        let pending = self.machine.pending();
        let named = pending.filter_map(|(id, count)| Some((self.name(id)?, count)));
        self.metrics.set_outbox_pending(named.collect());
    }
}

/// The row of a change, if it was given up or its attempt sent nothing.
fn undelivered<'a>(change: &'a Change, finished: Option<&Finished>) -> Option<&'a Row> {
    let (Change::Save(row) | Change::Settle(row)) = change else {
        return None;
    };
    let is_undelivered = match row.state {
        RowState::Dead(_) => true,
        RowState::Suppressed(_) => finished.is_some_and(|it| it.rows.contains(&row.id)),
        RowState::Pending | RowState::Sent(_) | RowState::Superseded(_) => false,
    };
    is_undelivered.then_some(row)
}

/// Sends one row, or several of one channel as a digest.
async fn attempt(shared: &Shared, rows: &[Row]) -> Finished {
    let row = &rows[0];
    let at = shared.clock.now();
    let watch = Stopwatch::start();
    let met = match shared.channels.channel(row.channel) {
        None => Attempted::withheld("the channel was removed".to_owned()),
        Some(Channel {
            disabled: Some(why),
            ..
        }) => Attempted::withheld(format!("the channel is disabled: {why}")),
        Some(channel) => {
            let is_digest = rows.len() > 1;
            let attempt = Attempt {
                rows,
                untrusted: shared.channels.untrusted(&channel),
                copy_of: copies_of(&*shared.channels, rows),
                down_now: is_digest
                    .then(|| shared.channels.down_in_project_of(&channel))
                    .flatten(),
            };
            let (channels, senders) = (&*shared.channels, &shared.senders);
            let mut met = within_email_limit(channels, senders, &channel, &attempt, at).await;
            if is_digest {
                met.detail = format!(
                    "{} (in a digest of {} notifications)",
                    met.detail,
                    rows.len()
                );
            }
            log(&channel, row, &met, watch.elapsed());
            met
        }
    };
    Finished {
        rows: rows.iter().map(|row| row.id).collect(),
        at,
        took: watch.elapsed(),
        met,
    }
}

/// The names of the channels that could not deliver these rows themselves.
fn copies_of(channels: &dyn Channels, rows: &[Row]) -> Option<String> {
    let origin = |row: &Row| match row.purpose {
        Purpose::Fallback(of) => Some(of),
        _ => None,
    };
    let origins: BTreeSet<ChannelId> = rows.iter().filter_map(origin).collect();
    let origins = origins.into_iter().filter_map(|id| channels.channel(id));
    let names: Vec<String> = origins.map(|channel| channel.name.to_string()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

fn log(channel: &Channel, row: &Row, met: &Attempted, took: Duration) {
    let elapsed_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    let attempt = row.attempts + 1;
    let (channel, key, event) = (&channel.name, &row.key, &row.event);
    match &met.answer {
        Answer::Delivered => {
            tracing::info!(%channel, key, event, attempt, elapsed_ms, "notification sent");
        }
        Answer::ByReceiver { reached: true, .. } => {
            let refused = &met.detail;
            tracing::warn!(%channel, key, event, attempt, elapsed_ms, refused, "notification partially sent");
        }
        Answer::Failed(_) | Answer::ByReceiver { .. } => {
            let error = &met.detail;
            tracing::warn!(%channel, key, event, attempt, elapsed_ms, error, "notification not sent");
        }
        Answer::Withheld(why) | Answer::Skipped(why) => {
            tracing::info!(%channel, key, event, why, "notification skipped");
        }
    }
}

#[cfg(test)]
mod tests;
