//! Adjusts `start` so that an edit of the members does not interrupt the current turn.

use std::cmp::Reverse;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::{Calendar, Link};
use crate::notify::zone::Zone;
use crate::rotation::clock::{self, Clock};
use crate::rotation::members::same_channels;
use crate::rotation::{DateTime, Rotation};

const MINUTE_MILLIS: i64 = 60_000;

type Member = Vec<ChannelId>;

impl Calendar<'_> {
    /// The `start` that gives the current turn to the same member in `edited`, or else to the next
    /// remaining one. `None` if the edit keeps the members, changes `start` or leaves one member.
    ///
    /// Turns are aligned with the local time of the next regular handoff, even if the edit also
    /// changes their length or zone. Overrides and `hours` only hide turns, so they are ignored.
    #[must_use]
    pub fn start_after_member_edit(
        &self,
        rotation: ChannelId,
        edited: &Rotation,
        zone: &Zone,
        now: Time,
    ) -> Option<DateTime> {
        let before = self.chain(rotation).into_iter().next()?;
        let (old, new) = (&before.rotation.members, &edited.members);
        if old == new || new.len() < 2 || edited.start != before.rotation.start {
            return None;
        }
        let after = Link {
            rotation: edited,
            overrides: None,
            clock: Clock::new(zone),
        };
        let boundary = match edited.start.map(clock::wall) {
            Some(start) => start + (before.turn_since(start, now).0 + 1) * before.shift(),
            // A single member needs no start, and begins a full turn now.
            None => after.clock.wall(now).div_euclid(MINUTE_MILLIS) * MINUTE_MILLIS,
        };
        let current = before.turn(now).0;
        let mut turns = (current..old.len()).chain(0..current);
        let position = turns.find_map(|turn| new_position(old, turn, new));
        after.start_with_turn(i64::try_from(position.unwrap_or(0)).ok()?, boundary, now)
    }
}

/// The index of `old[turn]` in `new`. Among several turns of that member, it prefers one that keeps
/// the end of the shift, and then the one that keeps the most following turns.
fn new_position(old: &[Member], turn: usize, new: &[Member]) -> Option<usize> {
    let member = &old[turn];
    // A member whose channels were edited is recognized by a channel that nobody else had.
    let is_personal = |id: &ChannelId| {
        let mut owners = old.iter().filter(|it| it.contains(id));
        member.contains(id) && owners.all(|it| same_channels(it, member))
    };
    let is_unchanged = |index: usize| same_channels(&new[index], member);
    let own = (0..new.len()).filter(|it| is_unchanged(*it) || new[*it].iter().any(is_personal));
    own.min_by_key(|&index| {
        let following = cycle_from(old, turn).zip(cycle_from(new, index));
        (
            !is_unchanged(index),
            consecutive_turns(old, turn).abs_diff(consecutive_turns(new, index)),
            Reverse(following.take_while(|(a, b)| same_channels(a, b)).count()),
            index.abs_diff(turn),
        )
    })
}

fn cycle_from(members: &[Member], index: usize) -> impl Iterator<Item = &Member> {
    members[index..].iter().chain(&members[..index])
}

fn consecutive_turns(members: &[Member], index: usize) -> usize {
    let turns = cycle_from(members, index);
    turns
        .take_while(|it| same_channels(it, &members[index]))
        .count()
}
