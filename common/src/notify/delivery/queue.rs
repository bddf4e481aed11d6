//! Selects the next outbox entry to deliver, within the concurrency limits.
//!
//! Each subject and destination has an ordered *line* of entries. Only the head of a line is in the
//! destination's queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::{ChannelId, ProjectId};
use vigilmon_model::time::Time;

use super::lane::Lane;
use super::rejections::Rejections;
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject};

/// Limits on concurrent delivery attempts.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// For a healthy channel. A failing channel is limited to one attempt.
    pub per_channel: usize,
    /// For all channels of `default` together. Other projects have separate limits.
    pub in_all: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            per_channel: 8,
            in_all: 64,
        }
    }
}

/// The concurrent attempts of one project other than `default`.
pub(super) const PER_PROJECT: usize = 16;
/// The concurrent attempts of all projects other than `default` together.
pub(super) const OTHER_PROJECTS: usize = 128;
/// How many of those only a project without an attempt in progress can use.
pub(super) const RESERVED: usize = 32;

/// The attempts in progress. They are counted by project, so that one project's slow recipients
/// cannot delay the notifications of `default` or use up the slots of the other projects.
#[derive(Default)]
struct Slots {
    default: usize,
    others: usize,
    by_project: BTreeMap<ProjectId, usize>,
    /// Reports are sent one at a time, and do not count toward the other limits.
    has_report: bool,
}

impl Slots {
    /// `None` means the `default` project.
    fn has_room(&self, project: Option<&ProjectId>, limits: Limits) -> bool {
        match self.used_by(project) {
            _ if project.is_none() => self.default < limits.in_all,
            0 => self.others < OTHER_PROJECTS,
            used => self.others < OTHER_PROJECTS - RESERVED && used < PER_PROJECT,
        }
    }

    /// Zero for `default`, which does not compete with the other projects.
    fn used_by(&self, project: Option<&ProjectId>) -> usize {
        let used = project.and_then(|it| self.by_project.get(it));
        used.copied().unwrap_or(0)
    }
}

/// A channel, or a single recipient of a channel.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Destination {
    pub(super) channel: ChannelId,
    /// Reports have separate queues, so that their failures and pauses do not affect alerts.
    pub(super) is_for_reports: bool,
    pub(super) recipient: Option<String>,
}

impl Destination {
    pub(super) const fn whole(channel: ChannelId) -> Self {
        Self {
            channel,
            is_for_reports: false,
            recipient: None,
        }
    }

    pub(super) fn of(entry: &OutboxEntry) -> Self {
        Self {
            channel: entry.channel,
            is_for_reports: matches!(entry.subject, OutboxEntrySubject::Report(_)),
            recipient: entry.recipients.only.clone(),
        }
    }

    const fn is_whole(&self) -> bool {
        !self.is_for_reports && self.recipient.is_none()
    }

    /// Whether its attempts count in [`Queues::recipient_attempts`].
    const fn is_alert_recipient(&self) -> bool {
        !self.is_for_reports && self.recipient.is_some()
    }
}

/// Identifies a line: the notifications about one subject to one destination, which must arrive in
/// order.
type LineKey = (OutboxEntrySubject, Destination);

/// The sort key within a line: transition number, then entry ID.
type LinePosition = (u32, u64);

#[derive(Debug, Default)]
struct Line {
    entries: BTreeSet<LinePosition>,
    /// See [`Lane::index_of`].
    lane: usize,
    in_flight: bool,
    /// A [held](super::channel_failures) line is not queued.
    is_held: bool,
    /// The due time and ID under which the head is queued.
    armed: Option<(Time, u64)>,
}

/// The delivery state of a destination.
#[derive(Debug, Default)]
pub(super) struct ChannelQueue {
    /// The start of the current streak of failures.
    pub(super) failing_since: Option<Time>,
    pub(super) last_error: String,
    /// The last reported health. `None` after startup.
    pub(super) reported_failing: Option<bool>,
    /// The end of a pause that the service requested, or of `min_interval`.
    pub(super) held_until: Option<Time>,
    /// The latest time of the next attempt, while the destination is [unreachable](super::probes).
    pub(super) probe_at: Option<Time>,
    /// By [`Lane::index_of`].
    pub(super) lanes: [Lane; 2],
    /// Whether the lanes share the next digest, because the channel is near its rate limit.
    pub(super) shares_digest: bool,
    /// Like [`Lane::due`], for test notifications, which do not wait for digests.
    tests: BTreeSet<(Time, u64)>,
    pub(super) rejections: Rejections,
    /// The number of concurrent requests that the service allows, if it has a limit.
    pub(super) connection_limit: Option<usize>,
    /// The shortest time between the starts of two attempts, if the service has one.
    min_interval: Option<Duration>,
    in_flight: usize,
    pending: usize,
}

impl ChannelQueue {
    fn has_room(&self, limits: Limits) -> bool {
        let room = match self.failing_since {
            Some(_) => 1,
            None => limits.per_channel,
        };
        self.in_flight < room.min(self.connection_limit.unwrap_or(room))
    }

    /// The earliest start of the next attempt, ignoring concurrency limits.
    fn next_start(&self) -> Option<Time> {
        let starts = self
            .lanes
            .iter()
            .filter_map(|it| it.next_start(&self.rejections));
        let due = match self.tests.first() {
            Some((due, _)) => *due,
            None => starts.min()?,
        };
        Some(due).max(self.held_until)
    }

    fn pop_next(&mut self, now: Time) -> Option<(Time, u64)> {
        self.tests.pop_first().or_else(|| {
            let is_due = |lane: &Lane| {
                lane.next_start(&self.rejections)
                    .is_some_and(|at| at <= now)
            };
            let lane = self.lanes.iter_mut().find(|lane| is_due(lane))?;
            lane.due.take(&self.rejections.pick(&lane.due, now)?)
        })
    }
}

/// All lines and queues.
#[derive(Debug, Default)]
pub(super) struct Queues {
    limits: Limits,
    lines: BTreeMap<LineKey, Line>,
    queues: BTreeMap<Destination, ChannelQueue>,
    /// The project of each channel that does not belong to `default`.
    projects: BTreeMap<ChannelId, ProjectId>,
    /// The attempts to single recipients of each channel, which share the limit of one channel.
    recipient_attempts: BTreeMap<ChannelId, usize>,
    /// The removed channels that may still have entries.
    removed: BTreeSet<ChannelId>,
}

impl Queues {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            limits,
            ..Self::default()
        }
    }

    pub(super) fn queue(&mut self, to: &Destination) -> &mut ChannelQueue {
        self.queues.entry(to.clone()).or_default()
    }

    /// The queues of whole channels, excluding those of single recipients and reports.
    pub(super) fn channels(&self) -> impl Iterator<Item = (ChannelId, &ChannelQueue)> {
        let whole = self.queues.iter().filter(|(to, _)| to.is_whole());
        whole.map(|(to, queue)| (to.channel, queue))
    }

    /// The destinations of a channel, including its individual recipients.
    pub(super) fn destinations(&self, channel: ChannelId) -> Vec<Destination> {
        let from = self.queues.range(Destination::whole(channel)..);
        let of_channel = from.take_while(|(to, _)| to.channel == channel);
        of_channel.map(|(to, _)| to.clone()).collect()
    }

    /// The recipients of a channel that have separate entries about this subject.
    pub(super) fn split_recipients(
        &self,
        subject: &OutboxEntrySubject,
        channel: ChannelId,
    ) -> Vec<String> {
        let from = (subject.clone(), Destination::whole(channel));
        let lines = self.lines.range(from..);
        let of_channel = lines.take_while(|((s, to), _)| s == subject && to.channel == channel);
        let with_entries = of_channel.filter(|(_, line)| !line.entries.is_empty());
        with_entries
            .filter_map(|((_, to), _)| to.recipient.clone())
            .collect()
    }

    pub(super) fn remove_idle(&mut self) {
        let idle = |queue: &ChannelQueue| queue.pending == 0 && queue.in_flight == 0;
        self.queues
            .retain(|to, queue| to.is_whole() || !idle(queue));
        for channel in std::mem::take(&mut self.removed) {
            let destinations = self.destinations(channel);
            if destinations.iter().all(|to| idle(&self.queues[to])) {
                self.queues.remove(&Destination::whole(channel));
                self.projects.remove(&channel);
                self.recipient_attempts.remove(&channel);
            } else {
                self.removed.insert(channel);
            }
        }
    }

    /// Shifts all timestamps after a wall clock jump.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            limits: _,
            lines,
            queues,
            projects: _,
            recipient_attempts: _,
            removed: _,
        } = self;
        for queue in queues.values_mut() {
            let ChannelQueue {
                failing_since,
                last_error: _,
                reported_failing: _,
                held_until,
                probe_at,
                lanes: [alerts, warnings],
                shares_digest: _,
                tests,
                rejections,
                connection_limit: _,
                min_interval: _,
                in_flight: _,
                pending: _,
            } = queue;
            *failing_since = failing_since.map(|at| at.moved(by_millis));
            *held_until = held_until.map(|at| at.moved(by_millis));
            *probe_at = probe_at.map(|at| at.moved(by_millis));
            alerts.pace.clock_set(by_millis);
            warnings.pace.clock_set(by_millis);
            rejections.clock_set(by_millis);
            for due in [&mut alerts.due, &mut warnings.due, tests] {
                *due = due
                    .iter()
                    .map(|(at, id)| (at.moved(by_millis), *id))
                    .collect();
            }
        }
        for line in lines.values_mut() {
            let Line {
                entries: _,
                lane: _,
                in_flight: _,
                is_held: _,
                armed,
            } = line;
            *armed = armed.map(|(at, id)| (at.moved(by_millis), id));
        }
    }

    /// The number of pending entries for each known channel.
    pub(super) fn pending(&self) -> impl Iterator<Item = (ChannelId, usize)> {
        let mut pending = BTreeMap::new();
        for (to, queue) in &self.queues {
            *pending.entry(to.channel).or_default() += queue.pending;
        }
        pending.into_iter()
    }

    /// Adds an entry to its line.
    pub(super) fn join(&mut self, entry: &OutboxEntry, next_at: impl Fn(u64) -> Time) {
        let key = key(entry);
        // The channel's own queue lasts as long as the channel, so its pending count is still
        // reported at zero.
        self.queue(&Destination::whole(entry.channel));
        self.queue(&key.1).pending += 1;
        let line = self.lines.entry(key.clone()).or_insert_with(|| Line {
            lane: Lane::index_of(entry),
            ..Line::default()
        });
        line.entries.insert((entry.seq, entry.id));
        self.arm(&key, next_at);
    }

    /// Removes a settled entry from its line and queues the next one.
    pub(super) fn leave(&mut self, entry: &OutboxEntry, next_at: impl Fn(u64) -> Time) {
        let key = key(entry);
        let queue = self.queue(&key.1);
        queue.pending = queue.pending.saturating_sub(1);
        queue.rejections.forget(entry.id);
        if let Some(line) = self.lines.get_mut(&key) {
            line.entries.remove(&(entry.seq, entry.id));
        }
        self.arm(&key, next_at);
    }

    /// Releases the concurrency slot of a finished attempt.
    pub(super) fn finish_attempt(&mut self, entry: &OutboxEntry, next_at: impl Fn(u64) -> Time) {
        let key = key(entry);
        let queue = self.queue(&key.1);
        queue.in_flight = queue.in_flight.saturating_sub(1);
        if key.1.is_alert_recipient()
            && let Some(in_flight) = self.recipient_attempts.get_mut(&entry.channel)
        {
            *in_flight = in_flight.saturating_sub(1);
        }
        self.set_in_flight(entry, false, next_at);
    }

    /// Marks an entry's line without occupying a slot, because the entries of a digest share one.
    pub(super) fn set_in_flight(
        &mut self,
        entry: &OutboxEntry,
        in_flight: bool,
        next_at: impl Fn(u64) -> Time,
    ) {
        let key = key(entry);
        if let Some(line) = self.lines.get_mut(&key) {
            line.in_flight = in_flight;
        }
        self.arm(&key, next_at);
    }

    /// Takes an entry's line out of its queue, or returns it.
    pub(super) fn set_held(
        &mut self,
        entry: &OutboxEntry,
        is_held: bool,
        next_at: impl Fn(u64) -> Time,
    ) {
        let key = key(entry);
        if let Some(line) = self.lines.get_mut(&key) {
            line.is_held = is_held;
        }
        self.arm(&key, next_at);
    }

    /// Requeues an entry after its due time has changed.
    pub(super) fn rearm(&mut self, entry: &OutboxEntry, next_at: impl Fn(u64) -> Time) {
        self.arm(&key(entry), next_at);
    }

    /// The IDs of a subject's entries for a whole channel, in order.
    pub(super) fn line_of(&self, subject: &OutboxEntrySubject, channel: ChannelId) -> Vec<u64> {
        let line = self
            .lines
            .get(&(subject.clone(), Destination::whole(channel)));
        line.map_or_default(|l| l.entries.iter().map(|(_, id)| *id).collect())
    }

    /// The IDs in this entry's line, in order.
    pub(super) fn line(&self, entry: &OutboxEntry) -> Vec<u64> {
        let line = self.lines.get(&key(entry));
        line.map_or_default(|l| l.entries.iter().map(|(_, id)| *id).collect())
    }

    pub(super) fn lane_of(&self, entry: &OutboxEntry) -> usize {
        let line = self.lines.get(&key(entry));
        line.map_or_else(|| Lane::index_of(entry), |it| it.lane)
    }

    pub(super) fn next_digest(&self, entry: &OutboxEntry) -> Option<Time> {
        let queue = self.queues.get(&Destination::of(entry))?;
        queue.lanes[self.lane_of(entry)].pace.next_digest()
    }

    /// The earliest attempt of an entry while its channel is backed off.
    pub(super) fn backed_off_until(&self, entry: &OutboxEntry) -> Option<Time> {
        let queue = self.queues.get(&Destination::of(entry))?;
        let is_test = matches!(entry.subject, OutboxEntrySubject::Test(_));
        queue.rejections.not_before(entry.id).filter(|_| !is_test)
    }

    pub(super) fn set_service_limits(
        &mut self,
        channel: ChannelId,
        connections: Option<usize>,
        min_interval: Option<Duration>,
    ) {
        let to = Destination::whole(channel);
        if connections.is_some() || min_interval.is_some() || self.queues.contains_key(&to) {
            let queue = self.queue(&to);
            queue.connection_limit = connections;
            queue.min_interval = min_interval;
        }
    }

    /// `None` means that the channel was removed. Its remaining attempts still count for its project.
    pub(super) fn set_project(&mut self, channel: ChannelId, project: Option<ProjectId>) {
        let Some(project) = project else {
            self.removed.insert(channel);
            return;
        };
        self.removed.remove(&channel);
        if !project.is_default() {
            self.projects.insert(channel, project);
        }
    }

    /// Whether any entry about this subject is queued.
    pub(super) fn has_subject(&self, subject: &OutboxEntrySubject) -> bool {
        let lowest = Destination::whole(ChannelId::from_bytes([0; 16]));
        let first = (subject.clone(), lowest);
        let mut from = self.lines.range(first..);
        from.next().is_some_and(|((found, _), _)| found == subject)
    }

    /// The queued line heads of a destination, by lane and then earliest first.
    pub(super) fn waiting(&self, to: &Destination) -> Vec<u64> {
        let lanes = self.queues.get(to).into_iter().flat_map(|it| &it.lanes);
        lanes.flat_map(Lane::waiting).collect()
    }

    /// Those of [`Self::waiting`] that can share a digest with this entry.
    pub(super) fn waiting_with(&self, entry: &OutboxEntry) -> Vec<u64> {
        let to = Destination::of(entry);
        match self.queues.get(&to).filter(|queue| !queue.shares_digest) {
            Some(queue) => queue.lanes[self.lane_of(entry)].waiting().collect(),
            None => self.waiting(&to),
        }
    }

    /// The first entry of each idle queue that would miss its probe, with the time of the probe.
    pub(super) fn late_probes(&self, now: Time) -> Vec<(u64, Time)> {
        let idle = self.queues.values().filter(|queue| queue.in_flight == 0);
        idle.filter_map(|queue| {
            let at = queue
                .probe_at?
                .max(queue.held_until.unwrap_or(now))
                .max(now);
            let (due, id) = *queue.lanes.iter().find_map(|it| it.due.first())?;
            (due > at).then_some((id, at))
        })
        .collect()
    }

    /// The first entry in this entry's line.
    pub(super) fn head(&self, entry: &OutboxEntry) -> Option<u64> {
        Some(self.lines.get(&key(entry))?.entries.first()?.1)
    }

    /// Dequeues the next entry that may start now. `subject_of` looks up an entry's subject.
    pub(super) fn start_next(
        &mut self,
        now: Time,
        subject_of: impl Fn(u64) -> Option<OutboxEntrySubject>,
    ) -> Option<u64> {
        let slots = self.slots();
        let starts = self.with_room(&slots).filter_map(|(to, queue)| {
            let start = self.start_of(to, queue).filter(|start| *start <= now)?;
            let used = slots.used_by(self.projects.get(&to.channel));
            Some(((to.is_for_reports, used, start), to))
        });
        let (_, to) = starts.min_by_key(|(rank, _)| *rank)?;
        let to = to.clone();
        let queue = self.queue(&to);
        let (_, id) = queue.pop_next(now)?;
        queue.in_flight += 1;
        if let Some(interval) = queue.min_interval {
            queue.held_until = Some(now + interval);
        }
        if to.is_alert_recipient() {
            *self.recipient_attempts.entry(to.channel).or_default() += 1;
        }
        if let Some(subject) = subject_of(id)
            && let Some(line) = self.lines.get_mut(&(subject, to))
        {
            line.in_flight = true;
            line.armed = None;
        }
        Some(id)
    }

    /// When the next attempt may start, unless another finishes first.
    pub(super) fn next_start(&self) -> Option<Time> {
        let slots = self.slots();
        let starts = self
            .with_room(&slots)
            .filter_map(|(to, queue)| self.start_of(to, queue));
        starts.min()
    }

    /// A report also waits for the attempts and pauses of its channel's alerts.
    fn start_of(&self, to: &Destination, queue: &ChannelQueue) -> Option<Time> {
        let start = queue.next_start()?;
        if !to.is_for_reports {
            return Some(start);
        }
        let alerts = self.queues.get(&Destination::whole(to.channel))?;
        (alerts.in_flight == 0).then(|| start.max(alerts.held_until.unwrap_or(start)))
    }

    /// The non-empty queues that are below all concurrency limits.
    fn with_room(&self, slots: &Slots) -> impl Iterator<Item = (&Destination, &ChannelQueue)> {
        self.queues.iter().filter(move |(to, queue)| {
            if to.is_for_reports {
                return !slots.has_report;
            }
            if queue.pending == 0 || !slots.has_room(self.projects.get(&to.channel), self.limits) {
                return false;
            }
            let to_receivers = self.recipient_attempts.get(&to.channel).copied();
            let is_at_limit = to_receivers.unwrap_or(0) >= self.limits.per_channel;
            queue.has_room(self.limits) && !(is_at_limit && to.recipient.is_some())
        })
    }

    fn slots(&self) -> Slots {
        let mut slots = Slots::default();
        for (to, queue) in self.queues.iter().filter(|(_, queue)| queue.in_flight > 0) {
            match self.projects.get(&to.channel) {
                _ if to.is_for_reports => slots.has_report = true,
                Some(project) => {
                    slots.others += queue.in_flight;
                    *slots.by_project.entry(*project).or_default() += queue.in_flight;
                }
                None => slots.default += queue.in_flight,
            }
        }
        slots
    }

    /// Queues the head of a line, unless the line is held or has an attempt in flight.
    fn arm(&mut self, key: &LineKey, next_at: impl Fn(u64) -> Time) {
        let Some(line) = self.lines.get_mut(key) else {
            return;
        };
        let queue = self.queues.entry(key.1.clone()).or_default();
        let due = match key.0 {
            OutboxEntrySubject::Test(_) => &mut queue.tests,
            OutboxEntrySubject::Incident(_)
            | OutboxEntrySubject::Warning(_)
            | OutboxEntrySubject::Report(_)
            | OutboxEntrySubject::Shift(_) => &mut queue.lanes[line.lane].due,
        };
        if let Some(armed) = line.armed.take() {
            due.remove(&armed);
        }
        match line.entries.first() {
            Some((_, id)) if !line.in_flight && !line.is_held => {
                let armed = (next_at(*id), *id);
                due.insert(armed);
                line.armed = Some(armed);
            }
            Some(_) => {}
            None if line.in_flight => {}
            None => {
                self.lines.remove(key);
            }
        }
    }
}

fn key(entry: &OutboxEntry) -> LineKey {
    (entry.subject.clone(), Destination::of(entry))
}

/// How long deliveries must fail before the channel is reported as failing.
pub const FAILING_AFTER: Duration = Duration::from_secs(300);
