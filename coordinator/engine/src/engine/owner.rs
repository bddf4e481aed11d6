//! Shard owners. Each is the single writer of its monitors' votes, confirmation rounds and
//! incidents.
//!
//! Each batch is processed in this order (see "A check result" in ARCHITECTURE.md):
//! 1. Results are stored and synced.
//! 2. Each input is passed to [`MonitorState::on`], and `CheckNow` requests are sent.
//! 3. Incidents and their outbox entries, collected in [`PendingCommit`], are committed and synced.
//! 4. Results are acknowledged, and the notifier and open pages are woken.
//!
//! A storage error ends the process before any uncommitted change is published.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::{
    CheckNow, Effect, Input, MonitorState, Readings, Status, StatusNotes, StatusSummary, Unreported,
};
use vigilmon_common::fleet::budget::Allowance;
use vigilmon_common::id::{AgentId, MonitorId, ProjectId};
use vigilmon_common::incident::Rejection;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::recent_history::RecentHistory;
use vigilmon_common::result::CheckResult;
use vigilmon_common::time::Time;
use vigilmon_common::warning::{DegradedWarning, PartialFailure, WarningAbout};
use vigilmon_runtime::clock::ClockSteps;
use vigilmon_runtime::fault;
use vigilmon_store::{Change, RegionResult};

use super::applied::Ticket;
use super::context::EngineContext;
use super::dependencies::{Dependents, Verified, check_ancestors, has_dependents};
use super::jumps::JumpDetector;
use super::pending_commit::PendingCommit;
use super::reroutes::Reroutes;

/// Mailbox capacity. Senders wait while it is full.
pub(crate) const MAILBOX: usize = 4096;
/// Maximum number of messages per batch and commit.
const BATCH_MAX: usize = 256;
/// Limits how long a wall clock change can go unnoticed.
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// After a batch, timers wait this many times its duration, up to [`SLEEP_MAX`]. If the CPU is short or
/// commits are slow, timers then share a commit, which leaves more time for the built-in agents.
const REST_FACTOR: u32 = 8;
/// A longer gap between two readings of the clock means that the process was suspended.
const SUSPENDED_AFTER: Duration = Duration::from_secs(10);
/// After a start or an edit, a due notification waits up to this long for new check results.
const STEPS_WARM_UP: Duration = Duration::from_secs(90);
/// How often the watermark of applied results is stored.
const WATERMARK_INTERVAL: Duration = Duration::from_secs(30);

mod dependencies;
mod expiry;
mod holds;
mod inputs;
mod message;
mod page_updates;
mod reroute;

use dependencies::Rechecks;
use expiry::ExpiryWarnings;
pub(crate) use message::{
    AgentStatusChange, ShardMessage, agent_issues, expiring, histories, views,
};
use page_updates::PageUpdates;

struct MonitorEntry {
    monitor: Arc<CompactMonitor>,
    state: MonitorState,
    /// The time of its entry in `timers`, or [`Time::FAR_FUTURE`] if it has none.
    armed: Time,
    /// The latest summary for the status cache.
    summary: StatusSummary,
    /// Published together with the summary.
    status_notes: Option<Box<StatusNotes>>,
    readings: Readings,
    history: RecentHistory,
    /// Whether [`EngineContext::outvoted`] has an entry for it.
    has_outvoted: bool,
    /// As last published.
    unreported: Option<Unreported>,
    allowance: Allowance,
    awaited: Option<Box<holds::AwaitedChecks>>,
    /// The state loaded from the store already reflects all results that started up to this time.
    applied_until: Time,
}

// The allocator's next size class is 896 bytes, which costs 13 MB more with 100,000 monitors.
const _: () = assert!(size_of::<MonitorEntry>() <= 768);

impl MonitorEntry {
    /// Updates the history and the readings after an input. Returns whether the readings changed.
    fn record(&mut self, result: Option<&CheckResult>, now: Time) -> bool {
        let readings = self.state.readings(now);
        self.state
            .update_history(&mut self.history, result, readings.response_time, now);
        std::mem::replace(&mut self.readings, readings) != readings
    }

    fn publish_unreported(&mut self, context: &EngineContext, now: Time) {
        let unreported = self.state.unreported(now);
        if std::mem::replace(&mut self.unreported, unreported) != unreported {
            let project = context.projects.get(self.monitor.project);
            match unreported {
                Some(unreported) => project.unreported.put([(self.monitor.id, unreported)]),
                None => project.unreported.remove(self.monitor.id),
            }
        }
    }

    fn publish_outvoted(&mut self, context: &EngineContext) {
        let (id, outvoted) = (self.monitor.id, self.state.outvoted());
        let was_published = std::mem::replace(&mut self.has_outvoted, !outvoted.is_empty());
        let is_current = || {
            context
                .outvoted
                .read()
                .get(&id)
                .is_some_and(|it| it == outvoted)
        };
        match self.has_outvoted {
            true if !is_current() => context.outvoted.put([(id, outvoted.to_vec())]),
            false if was_published => context.outvoted.remove(id),
            true | false => {}
        }
    }
}

/// How a check request is rate-limited.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Budget {
    /// By its monitor's own allowance, and then like [`Self::Shared`].
    Allowance,
    /// By the budgets of its agent and host, unless dependents wait for the result.
    Shared,
    /// Always by the budgets of its agent and host.
    Retry,
}

pub(crate) struct Owner {
    context: EngineContext,
    /// Boxed, because up to half of a hash table is empty.
    monitors: HashMap<MonitorId, Box<MonitorEntry>>,
    timers: BinaryHeap<Reverse<(Time, MonitorId)>>,
    effects: Vec<Effect>,
    checks: Vec<(MonitorId, CheckNow, Budget)>,
    summaries: Vec<(MonitorId, StatusSummary)>,
    /// Monitors whose readings are newer than those in the cache.
    new_readings: Vec<(ProjectId, MonitorId)>,
    page_updates: PageUpdates,
    summary_requested: HashSet<AgentId>,
    quarantined: Vec<Region>,
    reroutes: Reroutes,
    expiry_warnings: ExpiryWarnings,
    dependents: Dependents,
    rechecks: Rechecks,
    /// Monitors that were removed, or whose [`Verified`] state has changed.
    unpublished: Vec<(ProjectId, MonitorId)>,
    /// Monitors whose incident has a new reason to publish, whether or not it is committed.
    new_reasons: Vec<MonitorId>,
    /// When the watermark was last stored. Zero after a start or a clock step, to store it
    /// immediately: results from both sides of a clock step must not be replayed together.
    watermark_stored_at: Time,
    started: Time,
    steps: ClockSteps,
    jumps: JumpDetector,
    /// The monotonic time of the last reading of the clock.
    awake_at: Duration,
}

impl Owner {
    pub(crate) fn new(context: EngineContext, jumps: JumpDetector) -> Self {
        let started = context.clock.now();
        Self {
            steps: ClockSteps::new(Arc::clone(&context.clock)),
            jumps,
            awake_at: context.clock.monotonic(),
            dependents: Dependents::new(&context),
            context,
            monitors: HashMap::new(),
            timers: BinaryHeap::new(),
            effects: Vec::new(),
            checks: Vec::new(),
            summaries: Vec::new(),
            new_readings: Vec::new(),
            page_updates: PageUpdates::default(),
            summary_requested: HashSet::new(),
            quarantined: Vec::new(),
            reroutes: Reroutes::default(),
            expiry_warnings: ExpiryWarnings::default(),
            rechecks: Rechecks::default(),
            unpublished: Vec::new(),
            new_reasons: Vec::new(),
            started,
            watermark_stored_at: Time::EPOCH,
        }
    }

    /// Adds a monitor with its stored state.
    pub(crate) fn adopt(&mut self, monitor: Arc<CompactMonitor>, state: MonitorState) {
        if state.incident().is_some() {
            self.unpublished.push((monitor.project, monitor.id));
        }
        let now = self.context.clock.now();
        // A new monitor has no past in the uptime log, however long it took to reach its owner.
        let is_new = monitor.version == 1 && (self.started..=now).contains(&monitor.created_at);
        let recorded_since = if is_new { monitor.created_at } else { now };
        let watched = MonitorEntry {
            applied_until: settled(&state),
            summary: state.status_summary(),
            status_notes: None,
            readings: Readings::default(),
            history: RecentHistory::new(monitor.spec.interval, recorded_since),
            monitor,
            state,
            armed: Time::FAR_FUTURE,
            has_outvoted: false,
            unreported: None,
            allowance: Allowance::default(),
            awaited: None,
        };
        let project = self.context.projects.get(watched.monitor.project);
        project
            .statuses
            .put([(watched.monitor.id, watched.summary)]);
        if watched.state.has_warned_of_expiry() {
            self.expiry_warnings
                .warned(&watched.monitor, &project.routing());
        }
        self.monitors.insert(watched.monitor.id, Box::new(watched));
    }

    /// Processes messages until `stop` is canceled, and then drains the mailbox.
    pub(crate) async fn run(
        mut self,
        mut mailbox: mpsc::Receiver<ShardMessage>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut batch = Vec::with_capacity(BATCH_MAX);
        let mut rest = Duration::ZERO;
        loop {
            let sleep = self.sleep().max(rest);
            tokio::select! {
                biased;
                taken = mailbox.recv_many(&mut batch, BATCH_MAX) => if taken == 0 {
                    return self.store_watermark(true).await;
                },
                () = stop.cancelled(), if !mailbox.is_closed() => mailbox.close(),
                () = self.dependents.ready(self.context.clock.monotonic()) => {}
                () = tokio::time::sleep(sleep) => {}
            }
            let started = self.context.clock.monotonic();
            self.apply(&mut batch).await?;
            let elapsed = self.context.clock.monotonic().saturating_sub(started);
            rest = (elapsed * REST_FACTOR).min(SLEEP_MAX);
        }
    }

    fn sleep(&self) -> Duration {
        let now = self.context.clock.now();
        let due = self
            .timers
            .peek()
            .map_or(SLEEP_MAX, |Reverse((at, _))| at.since(now));
        let recheck = self.rechecks.pause(self.context.clock.monotonic());
        due.min(recheck.unwrap_or(SLEEP_MAX)).min(SLEEP_MAX)
    }

    async fn apply(&mut self, batch: &mut Vec<ShardMessage>) -> anyhow::Result<()> {
        let timer = self.context.metrics.start_batch();
        let mut out = PendingCommit::default();
        let mut results = Vec::new();
        let mut done = Vec::new();
        let now = self.now();
        for message in batch.drain(..) {
            match message {
                ShardMessage::Results {
                    results: more,
                    done: ack,
                } => {
                    append_or_take(&mut results, more);
                    done.push(ack);
                }
                other => self.handle_message(other, now, &mut out),
            }
        }
        let ticket = self.store(&results).await?;
        let now = self.now();
        self.rearm_expiry_warnings(&mut out);
        for result in &results {
            if let Some(watched) = self.monitors.get(&result.result.monitor) {
                match result.result.outcome.is_down() {
                    true => out.changed(watched.monitor.project),
                    false => self.page_updates.defer(watched.monitor.project),
                }
            }
            let _ = self.decide(
                result.result.monitor,
                Input::Result(&result.result),
                now,
                &mut out,
            );
        }
        self.fire_timers(now, &mut out);
        self.reroute(now, &mut out);
        self.update_dependencies(now, &mut out);
        for project in self.page_updates.due(self.context.clock.monotonic()) {
            out.changed(project);
        }
        self.request_checks();
        self.commit(&mut out, ticket).await?;
        for ack in done {
            let _ = ack.send(());
        }
        self.publish(out);
        if !results.is_empty() {
            self.context.metrics.committed(timer.elapsed());
            self.count(&results);
        }
        self.store_watermark(false).await
    }

    /// The current time. Shifts all timestamps if the wall clock was changed since the last call,
    /// and accounts for a suspension.
    fn now(&mut self) -> Time {
        let (now, by_millis) = self.steps.now();
        if let Some(jump) = self.jumps.detect() {
            for watched in self.monitors.values_mut() {
                watched.state.split_incident_at(jump);
            }
            self.context.uptime.clock_jumped();
            if by_millis.is_none() {
                // The step preceded this owner. Nothing has to be shifted, only committed.
                self.clock_set(0);
            }
        }
        if let Some(by_millis) = by_millis {
            tracing::warn!(by_millis, "system clock changed");
            self.clock_set(by_millis);
        }
        let monotonic = self.context.clock.monotonic();
        let gap = monotonic.saturating_sub(std::mem::replace(&mut self.awake_at, monotonic));
        if gap > SUSPENDED_AFTER {
            for watched in self.monitors.values_mut() {
                watched.state.skip_suspension(gap, now);
            }
        }
        now
    }

    fn clock_set(&mut self, by_millis: i64) {
        let Self {
            context,
            monitors,
            timers,
            effects: _,
            checks: _,
            summaries,
            new_readings: _,
            page_updates: _,
            summary_requested: _,
            quarantined: _,
            reroutes: _,
            expiry_warnings: _,
            dependents: _,
            rechecks: _,
            unpublished,
            new_reasons: _,
            watermark_stored_at,
            started,
            steps: _,
            jumps: _,
            awake_at: _,
        } = self;
        *watermark_stored_at = Time::EPOCH;
        *started = started.moved(by_millis);
        timers.clear();
        for (&id, watched) in monitors {
            let MonitorEntry {
                monitor,
                state,
                armed,
                summary,
                status_notes,
                readings: _,
                history,
                has_outvoted: _,
                unreported: _,
                allowance: _,
                // This only detects a change, which evaluates the held entries again.
                awaited: _,
                applied_until,
            } = &mut **watched;
            *applied_until = applied_until.moved(by_millis);
            let verified = Verified::of(state);
            state.clock_set(by_millis);
            if Verified::of(state) != verified {
                unpublished.push((monitor.project, id));
            }
            history.clock_set(by_millis);
            *armed = state.next_wake().unwrap_or(Time::FAR_FUTURE);
            timers.extend(state.next_wake().map(|at| Reverse((at, id))));
            *summary = state.status_summary();
            *status_notes = state.status_notes().map(Box::new);
            summaries.push((id, *summary));
            watched.publish_outvoted(context);
        }
    }

    /// Step 1: stores the results.
    async fn store(&self, results: &[RegionResult]) -> anyhow::Result<Option<Ticket>> {
        if results.is_empty() {
            return Ok(None);
        }
        let mut ticket = self
            .context
            .applied
            .begin(self.context.stores.history.last());
        let no = self.context.stores.history.append(results).await?;
        ticket.stored(no);
        fault::point("after-history");
        Ok(Some(ticket))
    }

    /// Applies one input to a monitor's state, and collects the effects.
    fn decide(
        &mut self,
        id: MonitorId,
        input: Input<'_>,
        now: Time,
        out: &mut PendingCommit,
    ) -> Result<(), Rejection> {
        let Some(watched) = self.monitors.get_mut(&id) else {
            return Ok(());
        };
        let project = watched.monitor.project;
        let result = match input {
            Input::Result(result) | Input::Replay(result) => Some(result),
            _ => None,
        };
        let down_at = watched.state.down_at();
        // After a reconnection, and during long outages, the checks of many monitors are due together.
        let is_spread = match input {
            Input::Result(_) => true,
            Input::Tick if watched.summary.status != Status::Down => true,
            _ => down_at.is_some_and(|at| at <= now),
        };
        let verified = Verified::of(&watched.state);
        if watched.summary.failing
            || watched.state.incident().is_some()
            || result.is_some_and(|it| it.outcome.is_down())
        {
            watched.apply_routing(&self.context, now);
        }
        let outcome = watched.state.on(input, now, &mut self.effects);
        watched.wake_held_entries(out);
        if Verified::of(&watched.state) != verified {
            self.unpublished.push((project, id));
        }
        let starts_failing = (!watched.summary.failing && watched.state.status_summary().failing)
            || (down_at.is_none() && watched.state.down_at().is_some());
        let becomes_unknown = watched.summary.status != Status::Unknown
            && watched.state.status_summary().status == Status::Unknown;
        if becomes_unknown || (starts_failing && !watched.monitor.spec.down_after.is_zero()) {
            check_ancestors(&self.context, project, id, now);
        }
        if watched.record(result, now) {
            self.new_readings.push((project, id));
        }
        for effect in self.effects.drain(..) {
            match effect {
                Effect::CheckNow(check) => {
                    let budget = match (watched.state.is_retry(&check), is_spread) {
                        (true, _) => Budget::Retry,
                        (false, true) => Budget::Allowance,
                        (false, false) => Budget::Shared,
                    };
                    self.checks.push((id, check, budget));
                }
                Effect::Transition(mut incident) => {
                    self.jumps.split_onset(&mut incident);
                    let state = self.context.projects.get(project);
                    let directory = state.directory.read();
                    directory.complete_evidence(&watched.monitor, &mut incident);
                    drop(directory);
                    out.dependencies
                        .passed_at
                        .insert(id, watched.state.passed_at(&watched.monitor));
                    let notify = &watched.monitor.spec.notify;
                    let committed = out.transition(&self.context, (id, notify), *incident, now);
                    watched.state.merge_committed(committed);
                }
                Effect::Warning(warning) => {
                    let routing = out.routing(&self.context, project);
                    let monitor = watched.monitor.expand();
                    let notified = out.warning(&self.context, &routing, &monitor, &warning);
                    watched.state.warned(&warning, notified);
                    match warning.about {
                        WarningAbout::Degraded { .. } => {}
                        // `commit` stores the warnings that are still open again.
                        WarningAbout::DegradedCleared { .. } => {
                            let remove = |kind| Change::RemovePartialWarning(id, kind);
                            out.changes.extend(PartialFailure::ALL.map(remove));
                        }
                        WarningAbout::CertificateExpiring { .. }
                        | WarningAbout::DomainExpiring { .. } => {
                            self.expiry_warnings.warned(&watched.monitor, &routing);
                        }
                    }
                }
                Effect::Status { .. } => out.changed(project),
                Effect::Save => {
                    out.save.insert(id);
                }
            }
        }
        if watched.state.take_reason_change() {
            self.new_reasons.push(id);
            out.changed(project);
        }
        watched.publish_outvoted(&self.context);
        watched.publish_unreported(&self.context, now);
        let (summary, status_notes) =
            (watched.state.status_summary(), watched.state.status_notes());
        if summary != watched.summary || status_notes.as_ref() != watched.status_notes.as_deref() {
            watched.summary = summary;
            watched.status_notes = status_notes.map(Box::new);
            self.summaries.push((id, summary));
            out.changed(project);
        }
        if let Some(wake) = watched.state.next_wake()
            && wake < watched.armed
        {
            watched.armed = wake;
            self.timers.push(Reverse((wake, id)));
        }
        outcome
    }

    /// Fires due timers. Also moves those due within [`SLEEP_MAX`] that newer results have postponed, so
    /// that healthy monitors do not wake the owner.
    fn fire_timers(&mut self, now: Time, out: &mut PendingCommit) {
        while let Some(&Reverse((at, id))) = self.timers.peek()
            && at <= now + SLEEP_MAX
        {
            let watched = self.monitors.get_mut(&id);
            let Some(watched) = watched.filter(|it| it.armed == at) else {
                self.timers.pop();
                continue;
            };
            if at <= now {
                self.timers.pop();
                watched.armed = Time::FAR_FUTURE;
                let _ = self.decide(id, Input::Tick, now, out);
                continue;
            }
            watched.state.postpone_wake(now);
            let Some(wake) = watched.state.next_wake().filter(|&wake| wake > at) else {
                return;
            };
            watched.armed = wake;
            self.timers.pop();
            self.timers.push(Reverse((wake, id)));
        }
    }

    /// Sends the pending `CheckNow` requests. They notify nobody, so they can precede the commit.
    fn request_checks(&mut self) {
        let now = self.context.clock.monotonic();
        for (monitor, check, budget) in self.checks.drain(..) {
            if let Some(watched) = self.monitors.get_mut(&monitor) {
                let (requests, interval) = (
                    self.context.constants.budget_per_monitor,
                    watched.monitor.spec.interval,
                );
                // In a large outage, the dependents must not use up the budget of their root cause.
                let is_exempt = budget != Budget::Retry
                    && (watched.state.is_verifying()
                        || has_dependents(&self.context, watched.monitor.project, monitor)
                        || (budget == Budget::Allowance
                            && watched.allowance.take(check.agent, requests, interval, now)));
                let host = (!is_exempt).then(|| watched.monitor.spec.kind.host());
                self.context.dispatch.check_now(monitor, host, &check, now);
            }
        }
    }

    /// Step 3: commits the batch's durable changes.
    async fn commit(
        &mut self,
        out: &mut PendingCommit,
        ticket: Option<Ticket>,
    ) -> anyhow::Result<()> {
        for watched in out.save.iter().filter_map(|id| self.monitors.get(id)) {
            let save = |(kind, open)| {
                let open = Box::new(DegradedWarning::clone(open));
                Change::PutPartialWarning(watched.monitor.id, kind, open)
            };
            out.changes
                .extend(watched.state.partial_warnings().map(save));
        }
        let durable = |id| {
            let state = &self.monitors.get(&id)?.state;
            let durable = Change::PutDurable(id, Box::new(state.durable()));
            Some((state.incident().cloned(), durable))
        };
        out.commit(&self.context, durable).await?;
        if let Some(ticket) = ticket {
            ticket.applied();
        }
        Ok(())
    }

    /// Step 4: publishes the effects of a committed batch.
    fn publish(&mut self, out: PendingCommit) {
        let changed_monitors = out.changed_monitors();
        let summaries = self.summaries.drain(..);
        let changed = self.new_reasons.drain(..);
        let incidents = changed.filter_map(|id| self.monitors.get(&id)?.state.incident());
        self.new_readings.sort_unstable();
        out.publish(&self.context, || {
            // One lock for each project in the batch.
            for batch in self.new_readings.chunk_by(|a, b| a.0 == b.0) {
                let readings = |&(_, id): &(ProjectId, MonitorId)| {
                    Some((id, self.monitors.get(&id)?.readings))
                };
                let project = self.context.projects.get(batch[0].0);
                project.readings.put(batch.iter().filter_map(readings));
            }
            for incident in incidents {
                let project = self.context.projects.get(incident.project());
                project.incidents.put(incident.clone());
            }
            for (id, summary) in summaries {
                if let Some(watched) = self.monitors.get(&id) {
                    let project = self.context.projects.get(watched.monitor.project);
                    match watched.status_notes.as_deref() {
                        Some(status_notes) => {
                            project.status_notes.put([(id, status_notes.clone())])
                        }
                        None => project.status_notes.remove(id),
                    }
                    project.statuses.put([(id, summary)]);
                }
            }
        });
        self.new_readings.clear();
        self.publish_ancestors(changed_monitors);
    }

    /// Stores the watermark of applied results when it is due, or immediately with `force`.
    async fn store_watermark(&mut self, force: bool) -> anyhow::Result<()> {
        let now = self.context.clock.now();
        if !force && now.since(self.watermark_stored_at) < WATERMARK_INTERVAL {
            return Ok(());
        }
        if let Some(no) = self.context.applied.to_store() {
            self.watermark_stored_at = now;
            self.context
                .stores
                .state
                .commit(vec![Change::SetApplied(no)])
                .await?;
        }
        Ok(())
    }

    fn count(&self, results: &[RegionResult]) {
        let mut counts: HashMap<(&str, &'static str), u64> = HashMap::new();
        for one in results {
            let key = (one.region.as_str(), one.result.outcome.kind().as_str());
            *counts.entry(key).or_default() += 1;
        }
        for ((region, outcome), count) in counts {
            self.context.metrics.count_results(region, outcome, count);
        }
    }
}

fn append_or_take(all: &mut Vec<RegionResult>, more: Vec<RegionResult>) {
    if all.is_empty() {
        *all = more
    } else {
        all.extend(more)
    }
}

/// The time up to which the stored state reflects results: the open incident's last transition, or
/// the end of the previous incident. Replaying earlier results would undo that state.
fn settled(state: &MonitorState) -> Time {
    let open = state.incident().and_then(|open| open.transitions.last());
    let ended = state.last_ended_at();
    open.map(|last| last.at).max(ended).unwrap_or(Time::EPOCH)
}
