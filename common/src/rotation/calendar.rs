//! Computes who is on duty. In order of precedence, that is:
//!
//! 1. The newest override that covers the time.
//! 2. Outside `hours`, `otherwise`.
//! 3. The member whose turn it is.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::clock::{self, Clock, DAY_MILLIS, EARLIEST, LATEST};
use super::members::same_channels;
use super::{CHAIN_MAX, DateTime, Overrides, PERIOD_MAX, Rotation, SHIFT_MAX, SHIFT_MIN};
use crate::notify::channel::Channel;

mod member_edit;
mod warnings;

pub use warnings::handoff_warning;

/// The most boundaries that the search for the end of a shift passes. It exceeds the number that
/// 100 overrides cause. Only a rotation whose `hours` change nothing has more.
const BOUNDARIES_MAX: usize = 256;

/// Who is on duty at one time.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Duty {
    /// Ordinary channels. Empty only if the requested channel does not exist.
    pub channels: Vec<ChannelId>,
    /// When the shift ends, or `None` if it never does. See [`Calendar::on_duty`].
    pub next: Option<Time>,
    /// The override that applies, if it belongs to the requested rotation.
    pub override_id: Option<u64>,
}

/// A period in which the same channels are on duty.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Shift {
    pub starts_at: Time,
    /// Exclusive.
    pub ends_at: Time,
    pub channels: Vec<ChannelId>,
    /// The override that applies, if it belongs to the requested rotation.
    pub override_id: Option<u64>,
}

/// The schedules of a project's rotations.
#[derive(Clone, Copy, Debug)]
pub struct Calendar<'a> {
    channels: &'a BTreeMap<ChannelId, Channel>,
    overrides: &'a BTreeMap<ChannelId, Overrides>,
    failing: Option<&'a BTreeSet<ChannelId>>,
}

/// A rotation in a chain of `otherwise`.
struct Link<'a> {
    rotation: &'a Rotation,
    overrides: Option<&'a Overrides>,
    clock: Clock,
}

impl<'a> Calendar<'a> {
    #[must_use]
    pub const fn new(
        channels: &'a BTreeMap<ChannelId, Channel>,
        overrides: &'a BTreeMap<ChannelId, Overrides>,
    ) -> Self {
        Self {
            channels,
            overrides,
            failing: None,
        }
    }

    /// Makes [`Self::recipients`] treat these channels like disabled ones.
    #[must_use]
    pub const fn with_failing(mut self, failing: &'a BTreeSet<ChannelId>) -> Self {
        self.failing = Some(failing);
        self
    }

    /// Who is on duty, including disabled channels. An ordinary channel resolves to itself.
    ///
    /// `next` is the end of the shift. It is earlier, but still after `at`, if the same channels
    /// stay on duty across hundreds of boundaries of `hours`.
    #[must_use]
    pub fn on_duty(&self, rotation: ChannelId, at: Time) -> Duty {
        let chain = self.chain(rotation);
        let mut duty = self.segment(rotation, &chain, at);
        for _ in 0..BOUNDARIES_MAX {
            let Some(next) = duty.next else { break };
            let later = self.segment(rotation, &chain, next);
            if !later.continues(&duty.channels, duty.override_id) {
                break;
            }
            duty.next = later.next;
        }
        duty
    }

    /// Who is notified. If all channels on duty are disabled or failing, this adds those of the next
    /// member who has a working channel, and `next` is the first time at which that member can change.
    /// The channels on duty remain, so that their recovery is detected. If no member works, a failing
    /// channel is still better than a disabled one.
    ///
    /// The search starts at the member whose turn it is, in the rotation that supplied the channels
    /// on duty. It continues in the rotations that lead there, and then in those that follow.
    #[must_use]
    pub fn recipients(&self, rotation: ChannelId, at: Time) -> Duty {
        let mut duty = self.on_duty(rotation, at);
        if self.works(&duty.channels) {
            return duty;
        }
        let (chain, at) = (self.chain(rotation), at.clamp(EARLIEST, LATEST));
        let mut candidates: Vec<&[ChannelId]> = Vec::new();
        let mut is_passed = true;
        for link in &chain {
            let (turn, turn_ends) = link.turn(at);
            let (is_within, hours_change) = link.within_hours(at);
            let (replacement, override_changes) = self.replacement(link, at);
            let changes = [duty.next, turn_ends, hours_change, override_changes];
            duty.next = earliest(changes).filter(|_| at < LATEST);
            let (before, after) = link.rotation.members.split_at(turn);
            let members = after.iter().chain(before).map(Vec::as_slice);
            let position = if is_passed { 0 } else { candidates.len() };
            candidates.splice(position..position, members);
            is_passed &= !is_within && replacement.is_none();
        }
        let last = chain.last().map(|link| link.rotation.otherwise.as_slice());
        candidates.extend(last.filter(|it| it.iter().all(|id| self.is_ordinary(*id))));
        let mut added = candidates.iter().find(|it| self.works(it));
        if added.is_none() && !self.has_enabled(&duty.channels) {
            added = candidates.iter().find(|it| self.has_enabled(it));
        }
        if let Some(member) = added {
            for id in *member {
                if !duty.channels.contains(id) {
                    duty.channels.push(*id);
                }
            }
        }
        duty
    }

    /// The shifts, clipped to the period and with equal neighbors merged. The period is cut to
    /// [`PERIOD_MAX`].
    #[must_use]
    pub fn shifts(&self, rotation: ChannelId, from: Time, until: Time) -> Vec<Shift> {
        let (chain, until) = (self.chain(rotation), until.min(from + PERIOD_MAX));
        let mut shifts: Vec<Shift> = Vec::new();
        let mut at = from;
        while at < until {
            let duty = self.segment(rotation, &chain, at);
            let ends_at = duty.next.map_or(until, |next| next.min(until));
            match shifts.last_mut() {
                Some(last) if duty.continues(&last.channels, last.override_id) => {
                    last.ends_at = ends_at;
                }
                _ => shifts.push(Shift {
                    starts_at: at,
                    ends_at,
                    channels: duty.channels,
                    override_id: duty.override_id,
                }),
            }
            at = ends_at;
        }
        shifts
    }

    /// The current shift and the following ones, each with its start. The list ends once it reaches
    /// `until` and every member has had a turn, or after `limit` shifts.
    #[must_use]
    pub fn upcoming(
        &self,
        rotation: ChannelId,
        now: Time,
        until: Time,
        limit: usize,
    ) -> Vec<(Time, Duty)> {
        let settings = self.channels.get(&rotation);
        let settings = settings.and_then(|it| it.kind.rotation());
        let mut waiting = settings.map(Rotation::distinct_members).unwrap_or_default();
        let mut shifts: Vec<(Time, Duty)> = Vec::new();
        let mut next = Some(now);
        for _ in 0..limit {
            let Some(at) = next.filter(|at| *at < until || !waiting.is_empty()) else {
                break;
            };
            let duty = self.on_duty(rotation, at);
            next = duty.next;
            waiting.retain(|member| !same_channels(member, &duty.channels));
            match shifts.last_mut() {
                Some((_, last)) if duty.continues(&last.channels, last.override_id) => {
                    last.next = next;
                }
                _ => shifts.push((at, duty)),
            }
        }
        shifts
    }

    /// Whether a rotation can ever put a channel on duty.
    pub(super) fn can_schedule(&self, rotation: ChannelId, channel: ChannelId) -> bool {
        self.chain(rotation).iter().any(|link| {
            let mut overrides = link.overrides.iter().flat_map(|it| &it.list);
            link.rotation.refers_to(channel) || overrides.any(|it| it.to.contains(&channel))
        })
    }

    /// The rotation and those that its `otherwise` leads to.
    fn chain(&self, rotation: ChannelId) -> Vec<Link<'a>> {
        let (channels, overrides) = (self.channels, self.overrides);
        let link = |id: ChannelId| {
            let channel = channels.get(&id)?;
            Some(Link {
                rotation: channel.kind.rotation()?,
                overrides: overrides.get(&id),
                clock: Clock::new(&channel.time_zone),
            })
        };
        let chain = std::iter::successors(link(rotation), |it| link(it.rotation.otherwise?));
        chain.take(CHAIN_MAX).collect()
    }

    /// Who is on duty, with `next` as the first boundary, at which nothing may change.
    fn segment(&self, rotation: ChannelId, chain: &[Link<'a>], at: Time) -> Duty {
        let at = at.clamp(EARLIEST, LATEST);
        let mut duty = Duty::default();
        if self.is_ordinary(rotation) {
            duty.channels.push(rotation);
        }
        for (depth, link) in chain.iter().enumerate() {
            let (replacement, override_changes) = self.replacement(link, at);
            duty.next = earliest([duty.next, override_changes]);
            if let Some((id, channels)) = replacement {
                duty.channels = channels;
                duty.override_id = (depth == 0).then_some(id);
                break;
            }
            let (is_within, hours_change) = link.within_hours(at);
            duty.next = earliest([duty.next, hours_change]);
            if !is_within && depth + 1 < chain.len() {
                continue;
            }
            // If stored data has no usable `otherwise`, the members stay on duty.
            let otherwise = link.rotation.otherwise;
            if let Some(id) = otherwise.filter(|id| !is_within && self.is_ordinary(*id)) {
                duty.channels.push(id);
            } else {
                let (turn, turn_ends) = link.turn(at);
                duty.channels = link.rotation.members.get(turn).cloned().unwrap_or_default();
                duty.next = earliest([duty.next, turn_ends]);
            }
            break;
        }
        duty.next = duty.next.filter(|_| at < LATEST);
        duty
    }

    /// The override that applies at `at`, and the first time at which another one can.
    fn replacement(&self, link: &Link<'_>, at: Time) -> (Option<Replacement>, Option<Time>) {
        let mut next = None;
        let list = link.overrides.map_or(&[][..], |it| it.list.as_slice());
        for one in list.iter().rev().filter(|it| it.until > at) {
            if one.from > at {
                next = earliest([next, Some(one.from)]);
                continue;
            }
            // The channels of an expired override can be removed, and the clock can then step back.
            let channels = one.to.iter().copied().filter(|id| self.is_ordinary(*id));
            let channels: Vec<ChannelId> = channels.collect();
            if !channels.is_empty() {
                return (Some((one.id, channels)), earliest([next, Some(one.until)]));
            }
        }
        (None, next)
    }

    fn is_ordinary(&self, id: ChannelId) -> bool {
        let channel = self.channels.get(&id);
        channel.is_some_and(|it| !it.kind.is_rotation())
    }

    fn works(&self, member: &[ChannelId]) -> bool {
        let is_failing = |id| self.failing.is_some_and(|it| it.contains(id));
        let mut channels = member.iter();
        channels.any(|id| !is_failing(id) && self.has_enabled(&[*id]))
    }

    fn has_enabled(&self, member: &[ChannelId]) -> bool {
        let mut channels = member.iter().filter_map(|id| self.channels.get(id));
        channels.any(|it| it.disabled.is_none())
    }
}

/// The ID and the channels of an override.
type Replacement = (u64, Vec<ChannelId>);

impl Duty {
    fn continues(&self, channels: &[ChannelId], override_id: Option<u64>) -> bool {
        self.override_id == override_id && same_channels(&self.channels, channels)
    }
}

impl Link<'_> {
    /// Whether `at` is within the hours, and the first time at which that can change.
    fn within_hours(&self, at: Time) -> (bool, Option<Time>) {
        let hours = self.rotation.hours.iter();
        let periods = hours.filter_map(|it| it.period_after(at, &self.clock));
        let (current, later): (Vec<_>, Vec<_>) = periods.partition(|it| it.start <= at);
        match current.iter().map(|it| it.end).max() {
            Some(end) => (true, Some(end)),
            None => (later.is_empty(), later.iter().map(|it| it.start).min()),
        }
    }

    /// The index of the member whose turn it is, and the end of the turn.
    fn turn(&self, at: Time) -> (usize, Option<Time>) {
        let Some(start) = self.start() else {
            return (0, None);
        };
        let (turn, ends_at) = self.turn_since(start, at);
        let index = usize::try_from(turn.rem_euclid(self.count())).unwrap_or_default();
        (index, Some(ends_at))
    }

    /// The `start` with which the member at `position` has the turn at `at`, and some turn begins
    /// at the wall time `boundary`.
    fn start_with_turn(&self, position: i64, boundary: i64, at: Time) -> Option<DateTime> {
        let (passed, _) = self.turn_since(boundary, at);
        clock::civil(boundary + (passed - position) * self.shift())
    }

    fn count(&self) -> i64 {
        i64::try_from(self.rotation.members.len()).unwrap_or(i64::MAX)
    }

    /// The wall time from which turns are counted, if several members take turns.
    fn start(&self) -> Option<i64> {
        let start = self.rotation.start.filter(|_| self.count() > 1);
        start.map(clock::wall)
    }

    /// The length of a turn in milliseconds.
    fn shift(&self) -> i64 {
        let shift = self.rotation.shift.clamp(SHIFT_MIN, SHIFT_MAX);
        i64::try_from(shift.as_millis()).unwrap_or(DAY_MILLIS)
    }

    /// The number of the current turn, counted from the wall time `start`, and its end.
    ///
    /// The current turn is the last one that has started. A start in a skipped hour moves forward,
    /// so it can coincide with or follow the start of a later turn, which then replaces it.
    fn turn_since(&self, start: i64, at: Time) -> (i64, Time) {
        let shift = self.shift();
        let starts_at = |turn: i64| self.clock.instant(start + turn * shift);
        // In a repeated hour, the clock has already shown a later time than it does now.
        let yesterday = Time::from_millis(at.as_millis() - DAY_MILLIS);
        let latest_shown = self
            .clock
            .wall(at)
            .max(self.clock.wall(yesterday) + DAY_MILLIS);
        let mut turn = (latest_shown - start).div_euclid(shift);
        while starts_at(turn) > at {
            turn -= 1;
        }
        let mut ends_at = starts_at(turn + 1);
        let mut later = turn + 2;
        while start + later * shift < self.clock.wall(ends_at) {
            ends_at = ends_at.min(starts_at(later));
            later += 1;
        }
        // Callers advance to the end, so it must be later even in a zone with unforeseen rules.
        let ends_at = ends_at.max(Time::from_millis(at.as_millis() + 1));
        (turn, ends_at)
    }
}

fn earliest<const N: usize>(times: [Option<Time>; N]) -> Option<Time> {
    times.into_iter().flatten().min()
}

/// Validates the period of a query for shifts.
///
/// # Errors
/// It is empty, or longer than [`PERIOD_MAX`]. The field is `until`.
pub fn check_period(from: Time, until: Time) -> Result<(), Problems> {
    let mut problems = Problems::none();
    if until <= from {
        problems.add("until", "is not after the start", "specify a later end");
    } else if until > from + PERIOD_MAX {
        let remedy = "request at most 366d at a time";
        problems.add("until", "the period is longer than 366 days", remedy);
    }
    problems.or(())
}
