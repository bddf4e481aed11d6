//! The outbox machine: when which row is tried, and what becomes of it. No sockets, no store.
//!
//! # The rules
//! - One line per subject and channel: the next row is tried when the one before it is settled, so
//!   Up never overtakes Down. A bad receiver delays only its own queue.
//! - A failed row is tried again after a growing, random wait ([`backoff`]), for [`EXPIRY`]; a
//!   receiver's `Retry-After` holds back its whole queue. When a failing channel takes a row again,
//!   the others that wait for it are tried at once.
//! - Repeated HTTP 4xx responses back off the whole channel ([`rejections`]).
//! - Its fallback gets a copy after a refusal of the message, [`COPY_AFTER_FAILURES`] failed attempts
//!   or [`COPY_AFTER`]; the row itself is still tried. What comes later on the same line is copied at
//!   once, since who was told of a beginning is told of the end. A copy makes no further hop. One
//!   that nobody tried yet when the row gets through, of a subject that the fallback knows nothing
//!   of, is superseded; a row that was tried never is.
//! - Nothing got through for [`FAILING_AFTER`], or a row is given up: the channel is reported as
//!   failing, until something gets through.
//! - Of a mail channel's receivers some may refuse what others take. The row is delivered then. Who
//!   refused it for good is not asked again; whoever refused it for a while gets a row apart, in a
//!   line and a queue of its own: it delays nobody and counts for neither the channel nor its
//!   fallback. While one waits, what follows on the line is split before it is tried, so that each
//!   receiver gets all messages of a subject in order.
//! - A step waits outside of its line until it is due; then the owner of its incident is asked, and
//!   the row that it answers with is sent like any other, or ends. A newer step of the same
//!   incident to the same channel takes its place.
//! - In a storm, a channel that people read gets what waits as one digest ([`pace`]). Its rows share
//!   the attempt and the answer, and each is settled on its own.
//! - A row that tells of a `channel test` is tried once and counts for nothing else.
//!
//! Every row ends as sent, suppressed, superseded or dead. After a crash the machine is filled
//! again with the rows of the store and goes on; an attempt whose outcome was not saved is made
//! again under the same key.
//!
//! # The caller's part
//! Save [`Effects::changes`] in one commit before anything else that the effects ask for.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::ChannelId;
use crate::notify::row::{Purpose, Recipients, Row, RowState, RowSubject};
use crate::time::Time;
use crate::warning;

mod answer;
mod apart;
mod copies;
mod digests;
mod effects;
#[doc(hidden)]
pub mod limit_notice;
mod pace;
mod queue;
mod rate_limit;
mod rejections;
mod settled;
#[doc(hidden)]
pub mod smtp;
mod step;
mod waiting;

pub use crate::time::retry_after;
pub use answer::{Answer, Attempted, Failure, FailureKind, RETRY_MAX, RETRY_MIN, Refusal, backoff};
pub use effects::{Change, Effects, Input, Report};
use queue::{Destination, Queues};
pub use queue::{FAILING_AFTER, Limits};
pub use rate_limit::RateLimit;
use rate_limit::Throttle;
use settled::Settled;
use step::Step;
use waiting::Waiting;

/// How long a row is tried.
pub const EXPIRY: Duration = Duration::from_secs(24 * 3_600);
/// How long a failure that a setting of our own causes is tried.
pub const DOUBT: Duration = Duration::from_secs(300);
/// After how many failed attempts the fallback gets its copy.
pub const COPY_AFTER_FAILURES: u32 = 3;
/// After what time the fallback gets its copy, whatever was tried.
pub const COPY_AFTER: Duration = Duration::from_secs(120);
/// How long a settled row is remembered when its incident does not end.
pub const COPY_MEMORY: Duration = Duration::from_secs(30 * 24 * 3_600);

#[derive(Debug)]
struct Entry {
    row: Row,
    in_flight: bool,
    /// When it was last tried by this process.
    tried_at: Option<Time>,
}

/// The rows that are not settled, and what is known of their channels.
#[derive(Debug, Default)]
pub struct Delivery {
    entries: BTreeMap<u64, Entry>,
    queues: Queues,
    takes_digests: BTreeSet<ChannelId>,
    /// Only for channels whose service has a [`RateLimit`].
    throttles: BTreeMap<ChannelId, Throttle>,
    /// The other rows of each digest in flight, by its first.
    digests: BTreeMap<u64, Vec<u64>>,
    /// When the fallback's copy of a row is due.
    copy_due: BTreeSet<(Time, u64)>,
    /// Settled rows that stay in the store while their subject goes on: delivered copies, since
    /// who got one hears of what follows, and ends.
    lingering: BTreeMap<RowSubject, Vec<Row>>,
    /// Steps whose time has not come, or on which their owner decides.
    waiting: Waiting,
    /// Subjects whose last message is on its way.
    ending: BTreeSet<RowSubject>,
    settled: Settled,
}

impl Delivery {
    /// Starts empty; bring the stored rows by [`Input::Added`].
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            queues: Queues::new(limits),
            ..Self::default()
        }
    }

    /// Takes what happened; returns what must follow. `ids` gives new rows their numbers.
    pub fn on(&mut self, input: Input, now: Time, ids: &mut dyn FnMut() -> u64) -> Effects {
        let mut step = Step {
            now,
            ids,
            changes: BTreeMap::new(),
            reports: Vec::new(),
        };
        match input {
            Input::Added(rows) => self.added(rows, &mut step),
            Input::Finished {
                row,
                answer,
                random,
            } => self.finished(row, answer, random, &mut step),
            Input::ChannelSaved(channel) => {
                for to in self.queues.destinations(channel) {
                    let queue = self.queues.queue(&to);
                    queue.held_until = None;
                    queue.rejections.end_backoff();
                    self.hurry(&to, now);
                }
            }
            Input::ClockSet(by_millis) => self.clock_set(by_millis, &mut step),
            Input::SilenceEnded => self.waiting.hurry_held(now, |_| true),
            Input::HoldsChanged(incidents) => {
                let subjects: BTreeSet<_> =
                    incidents.into_iter().map(RowSubject::Incident).collect();
                self.waiting
                    .hurry_held(now, |row| subjects.contains(&row.subject));
            }
            Input::Tick => {}
        }
        self.copies_due(&mut step);
        self.report_failing(&mut step);
        self.forget_old(&mut step);
        let (attempts, digests) = self.start_attempts(&mut step);
        self.queues.forget_idle_receivers();
        Effects {
            attempts,
            digests,
            steps: self.waiting.take_due(now),
            changes: step.changes.into_values().collect(),
            reports: step.reports,
        }
    }

    /// When [`Input::Tick`] is wanted, if nothing happens before.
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
        wakes.into_iter().flatten().min()
    }

    /// How many rows wait for each channel.
    pub fn pending(&self) -> impl Iterator<Item = (ChannelId, usize)> {
        self.queues.pending()
    }

    /// The rows that are not settled and go to a channel, each with whether it is being tried.
    pub fn waiting_for(&self, channel: ChannelId) -> impl Iterator<Item = (&Row, bool)> {
        let entries = self.entries.values();
        let of_channel = entries.filter(move |e| e.row.channel == channel);
        let steps = self
            .waiting
            .rows()
            .filter(move |row| row.channel == channel);
        let steps = steps.map(|row| (row, false));
        of_channel.map(|e| (&e.row, e.in_flight)).chain(steps)
    }

    fn clock_set(&mut self, by_millis: i64, step: &mut Step<'_>) {
        for entry in self.entries.values_mut() {
            let row = &mut entry.row;
            row.created_at = row.created_at.moved(by_millis);
            row.next_at = row.next_at.moved(by_millis);
            row.first_failed_at = row.first_failed_at.map(|at| at.moved(by_millis));
            entry.tried_at = entry.tried_at.map(|at| at.moved(by_millis));
        }
        let copies = std::mem::take(&mut self.copy_due);
        let copies = copies.into_iter();
        self.copy_due = copies.map(|(at, id)| (at.moved(by_millis), id)).collect();
        self.queues.clock_set(by_millis);
        for throttle in self.throttles.values_mut() {
            throttle.clock_set(by_millis);
        }
        self.waiting.clock_set(by_millis);
        // Silences end by the wall clock.
        self.waiting.hurry_held(step.now, |_| true);
        // Attempts are repeated soon enough; a step may wait for days, and over a restart.
        for row in self.waiting.unasked() {
            step.save(row.clone());
        }
    }

    fn added(&mut self, mut rows: Vec<Row>, step: &mut Step<'_>) {
        rows.sort_by_key(|row| row.id);
        for row in rows {
            if self.waiting.contains(row.id) {
                self.step_answered(row, step);
                continue;
            }
            if self.entries.contains_key(&row.id) || self.settled.contains(row.id) {
                continue;
            }
            if is_end(&row) {
                self.ending.insert(row.subject.clone());
            }
            if row.is_waiting() {
                self.wait_for_step(row, step);
            } else if row.state == RowState::Pending {
                self.admit(row, step);
            } else if matches!(
                row.purpose,
                Purpose::Step | Purpose::Held | Purpose::Reminder(_)
            ) {
                self.withdrawn(row, step);
            } else {
                self.settled.insert(row.id);
                self.linger(row);
            }
        }
    }

    /// Takes a pending row in.
    fn admit(&mut self, mut row: Row, step: &mut Step<'_>) {
        // It was made in the future: the clock was set back while nobody watched, by an unknown span.
        if row.created_at > step.now {
            (row.created_at, row.next_at) = (step.now, step.now);
            row.first_failed_at = row.first_failed_at.map(|_| step.now);
        }
        let id = row.id;
        if row.attempts > 0 && row.first_failed_at.is_some() {
            let queue = self.queues.queue(&Destination::of(&row));
            queue.failing_since = queue.failing_since.max(row.first_failed_at);
            queue.last_error.clone_from(&row.last_error);
        }
        if row.fallback.is_some() && !row.fell_back {
            self.copy_due.insert((row.created_at + COPY_AFTER, id));
        }
        let follows_copy = row
            .fallback
            .is_some_and(|to| self.knows_by_copy(&row.subject, row.channel, to));
        let entry = Entry {
            row: row.clone(),
            in_flight: false,
            tried_at: None,
        };
        self.entries.insert(id, entry);
        self.queues.join(&row, next_at(&self.entries));
        if follows_copy {
            self.copy(id, step);
        }
    }

    fn finished(&mut self, id: u64, answer: Answer, random: u64, step: &mut Step<'_>) {
        let Some(first) = self.entries.get(&id).filter(|e| e.in_flight) else {
            return;
        };
        let first = first.row.clone();
        self.queues.landed(&first, next_at(&self.entries));
        let others = self.digests.remove(&id).unwrap_or_default();
        self.count_rejection(&first, &others, &answer, step.now);
        for id in [id].into_iter().chain(others) {
            self.answered(id, answer.clone(), random, step);
        }
        self.expire_backed_off(&Destination::of(&first), step);
        step.reports.dedup();
    }

    fn answered(&mut self, id: u64, answer: Answer, random: u64, step: &mut Step<'_>) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        entry.in_flight = false;
        entry.tried_at = Some(step.now);
        let row = entry.row.clone();
        self.queues
            .set_in_flight(&row, false, next_at(&self.entries));
        match answer {
            Answer::Delivered => self.delivered(row, step),
            Answer::Failed(failure) => self.failed(row, failure, random, step),
            Answer::ByReceiver { reached, refusals } => {
                self.answered_by_receivers(row, reached, refusals, random, step);
            }
            Answer::Skipped(reason) => {
                self.settle(id, RowState::Suppressed(reason), step);
                // It may have failed under an earlier template: with nothing left, nothing fails.
                let to = Destination::of(&row);
                if row.attempts > 0 && self.queues.waiting(&to).is_empty() {
                    self.queues.queue(&to).failing_since = None;
                }
            }
            Answer::Withheld(reason) => {
                self.queues.queue(&Destination::of(&row)).failing_since = None;
                self.copy(id, step);
                self.settle(id, RowState::Suppressed(reason), step);
            }
        }
    }

    fn delivered(&mut self, mut row: Row, step: &mut Step<'_>) {
        row.attempts += 1;
        let (id, channel) = (row.id, row.channel);
        let to = Destination::of(&row);
        self.update(row.clone());
        self.settle(id, RowState::Sent(step.now), step);
        self.supersede_copy(&row, step);
        // This message may have left before the channel asked to be left alone: that still holds.
        let queue = self.queues.queue(&to);
        if to.receiver.is_none() && queue.reported_failing != Some(false) {
            queue.reported_failing = Some(false);
            step.reports.push(Report::Working { channel });
        }
        if queue.failing_since.take().is_some() {
            self.hurry(&to, step.now);
        }
    }

    /// The channel works again, or may: those that wait for their next attempt need wait no longer.
    fn hurry(&mut self, to: &Destination, now: Time) {
        for id in self.queues.waiting(to) {
            let Some(entry) = self.entries.get_mut(&id) else {
                continue;
            };
            let soonest = entry.tried_at.map_or(now, |at| now.max(at + RETRY_MIN));
            if entry.row.attempts > 0 && entry.row.next_at > soonest {
                entry.row.next_at = soonest;
                let row = entry.row.clone();
                self.queues.rearm(&row, next_at(&self.entries));
            }
        }
    }

    fn failed(&mut self, mut row: Row, failure: Failure, random: u64, step: &mut Step<'_>) {
        let now = step.now;
        row.attempts += 1;
        row.last_error.clone_from(&failure.text);
        let first_failed = *row.first_failed_at.get_or_insert(now);
        if matches!(row.subject, RowSubject::Test(_)) {
            let id = row.id;
            self.update(row);
            self.settle(id, RowState::Dead(failure.text), step);
            return;
        }
        let queue = self.queues.queue(&Destination::of(&row));
        queue.failing_since.get_or_insert(now);
        queue.last_error.clone_from(&failure.text);
        let held_until = failure.retry_after.map(|wait| now + wait.min(EXPIRY));
        queue.held_until = queue.held_until.max(held_until);
        let last_try = match failure.kind {
            FailureKind::Permanent | FailureKind::Gone => now,
            FailureKind::Doubtful => (first_failed + DOUBT).min(row.created_at + EXPIRY),
            FailureKind::Transient | FailureKind::Rejected => row.created_at + EXPIRY,
        };
        if failure.kind == FailureKind::Gone {
            step.reports.push(Report::Disable {
                channel: row.channel,
                reason: failure.text.clone(),
            });
        }
        if now >= last_try {
            self.give_up(row, failure, step);
            return;
        }
        let wait = now + backoff(row.attempts, random);
        row.next_at = wait
            .max(held_until.unwrap_or(wait))
            .min(last_try.max(now + RETRY_MIN));
        let rejected = failure.kind == FailureKind::Rejected;
        let (id, owes_copy) = (row.id, rejected || row.attempts >= COPY_AFTER_FAILURES);
        self.update(row.clone());
        self.queues.rearm(&row, next_at(&self.entries));
        step.save(row);
        if owes_copy {
            self.copy(id, step);
        }
    }

    fn give_up(&mut self, row: Row, failure: Failure, step: &mut Step<'_>) {
        let (id, to) = (row.id, Destination::of(&row));
        let reason = match failure.kind {
            FailureKind::Transient | FailureKind::Rejected => {
                format!("gave up after 24h: {}", failure.text)
            }
            FailureKind::Doubtful | FailureKind::Permanent | FailureKind::Gone => failure.text,
        };
        self.update(row);
        self.copy(id, step);
        self.settle(id, RowState::Dead(reason), step);
        if to.receiver.is_none() {
            self.report(to.channel, step);
        }
    }

    fn copies_due(&mut self, step: &mut Step<'_>) {
        while let Some((at, id)) = self.copy_due.first().copied()
            && at <= step.now
        {
            self.copy_due.remove(&(at, id));
            self.copy(id, step);
        }
    }

    fn report_failing(&mut self, step: &mut Step<'_>) {
        let due = |queue: &queue::ChannelQueue| {
            let long = queue
                .failing_since
                .is_some_and(|s| s + FAILING_AFTER <= step.now);
            long && queue.reported_failing != Some(true)
        };
        let channels = self.queues.channels().filter(|(_, queue)| due(queue));
        let channels: Vec<ChannelId> = channels.map(|(channel, _)| channel).collect();
        for channel in channels {
            self.report(channel, step);
        }
    }

    fn report(&mut self, channel: ChannelId, step: &mut Step<'_>) {
        let queue = self.queues.queue(&Destination::whole(channel));
        if queue.reported_failing == Some(true) {
            return;
        }
        queue.reported_failing = Some(true);
        step.reports.push(Report::Failing {
            channel,
            since: queue.failing_since.unwrap_or(step.now),
            error: queue.last_error.clone(),
        });
    }

    fn start_attempts(&mut self, step: &mut Step<'_>) -> (Vec<Row>, Vec<Vec<Row>>) {
        let (mut attempts, mut digests) = (Vec::new(), Vec::new());
        while let Some(id) = self.queues.start_next(step.now, |id| {
            self.entries.get(&id).map(|e| e.row.subject.clone())
        }) {
            self.split(id, step);
            if let Some(entry) = self.entries.get_mut(&id) {
                entry.in_flight = true;
                let first = entry.row.clone();
                let rows = self.gather(first, step);
                if rows.len() == 1 {
                    attempts.extend(rows);
                } else {
                    let others = rows[1..].iter().map(|row| row.id);
                    self.digests.insert(id, others.collect());
                    digests.push(rows);
                }
            }
        }
        (attempts, digests)
    }

    fn update(&mut self, row: Row) {
        if let Some(entry) = self.entries.get_mut(&row.id) {
            entry.row = row;
        }
    }

    /// The row has come to its end.
    fn settle(&mut self, id: u64, state: RowState, step: &mut Step<'_>) {
        let Some(Entry { mut row, .. }) = self.entries.remove(&id) else {
            return;
        };
        self.settled.insert(id);
        self.copy_due.remove(&(row.created_at + COPY_AFTER, id));
        self.queues.leave(&row, next_at(&self.entries));
        row.state = state;
        let subject = row.subject.clone();
        let delivered = matches!(row.state, RowState::Sent(_));
        let is_copy = matches!(row.purpose, Purpose::Fallback(_));
        let goes_on = self.queues.any_of(&subject);
        // What the others got says all that must be remembered.
        let is_apart = row.recipients.only.is_some();
        if !is_apart && ((is_copy && delivered) || (is_end(&row) && goes_on)) {
            step.save(row.clone());
            self.linger(row);
        } else {
            step.settle(row);
        }
        if !goes_on && self.ending.remove(&subject) {
            self.forget(&subject, step);
        }
    }
}

/// A row of its own for the message of another one: nobody has tried it yet, it goes to all
/// receivers of its channel, and no fallback gets a copy.
fn untried(row: &Row, key: String, step: &mut Step<'_>) -> Row {
    Row {
        id: (step.ids)(),
        key,
        attempts: 0,
        next_at: step.now,
        state: RowState::Pending,
        fallback: None,
        fell_back: false,
        first_failed_at: None,
        last_error: String::new(),
        recipients: Recipients::default(),
        ..row.clone()
    }
}

/// Whether a row is the last that its channel hears of its subject.
fn is_end(row: &Row) -> bool {
    row.event.ends_with(".resolved") || warning::is_last(&row.event)
}

/// When a row wants its next attempt.
fn next_at(entries: &BTreeMap<u64, Entry>) -> impl Fn(u64) -> Time + '_ {
    |id| entries.get(&id).map_or(Time::FAR_FUTURE, |e| e.row.next_at)
}

#[cfg(test)]
mod tests;
