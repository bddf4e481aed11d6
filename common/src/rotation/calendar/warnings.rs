//! Warnings about valid rotations and overrides that probably do not do what their author intends.
//! They omit the rotation's name, which a plan prints before them.

use std::iter;

use vigilmon_model::id::ChannelId;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use super::{BOUNDARIES_MAX, Calendar, Link};
use crate::notify::channel::Channel;
use crate::notify::zone::Zone;
use crate::rotation::clock::{Clock, DAY_MILLIS, format_instant, format_time};
use crate::rotation::members::same_channels;
use crate::rotation::roster::Roster;
use crate::rotation::{DateTime, Override, member_text};

const WEEK_MILLIS: i64 = 7 * DAY_MILLIS;

/// Returns a warning if an edit changes who is on call now in a rotation, or in a channel that
/// becomes or stops being one. It includes a `start` that avoids the change, if there is one.
#[must_use]
pub fn handoff_warning(
    id: ChannelId,
    before: &Calendar<'_>,
    after: &Calendar<'_>,
    now: Time,
) -> Option<String> {
    let [old, new] = [before.on_duty(id, now), after.on_duty(id, now)].map(|it| it.channels);
    if old.is_empty() || new.is_empty() {
        return None;
    }
    if same_channels(&old, &new) {
        return turn_warning(id, before, after, now);
    }
    let (from, to) = (
        member_text(&old, before.channels),
        member_text(&new, after.channels),
    );
    let mut warning = format!("this changes who is on call now from {from} to {to}");
    // An override or `otherwise` does not depend on `start`.
    if let [Some(before), Some(after)] = [before, after].map(|it| it.in_turn(id, now))
        && let Some(start) = start_without_handoff(&before, &after, now)
    {
        let start = format_time(start);
        warning += &format!("; to keep {from} on call, set the start to {start}");
    }
    Some(warning)
}

/// The same warning for the current turn, while an override or `otherwise` hides it.
fn turn_warning(
    id: ChannelId,
    before: &Calendar<'_>,
    after: &Calendar<'_>,
    now: Time,
) -> Option<String> {
    let [Some(old), Some(new)] = [before, after].map(|it| it.chain(id).into_iter().next()) else {
        return None;
    };
    let from = old.rotation.members.get(old.turn(now).0)?;
    let to = new.rotation.members.get(new.turn(now).0)?;
    if same_channels(from, to) {
        return None;
    }
    let (from, to) = (
        member_text(from, before.channels),
        member_text(to, after.channels),
    );
    let mut warning = format!("this gives the rest of the current turn of {from} to {to}");
    if let Some(start) = start_without_handoff(&old, &new, now) {
        warning += &format!("; to keep it, set the start to {}", format_time(start));
    }
    Some(warning)
}

/// A `start` with which the member whose turn it is in `before` also has the turn in `after`.
fn start_without_handoff(before: &Link<'_>, after: &Link<'_>, now: Time) -> Option<DateTime> {
    let (earlier, rest) = before.rotation.members.split_at(before.turn(now).0);
    let member = rest.first()?;
    // A member who is listed several times keeps the same one of those turns.
    let repeats = earlier
        .iter()
        .filter(|it| same_channels(it, member))
        .count();
    let members = (0_i64..).zip(&after.rotation.members);
    let own = members.filter(|(_, it)| same_channels(it, member));
    let (position, _) = own.take(repeats + 1).last()?;
    let began = match before.start() {
        Some(start) => start + before.turn_since(start, now).0 * before.shift(),
        None => after.start()?,
    };
    after.start_with_turn(position, began, now)
}

impl<'a> Calendar<'a> {
    /// Returns a warning if all turns of a member are outside the rotation's hours.
    #[must_use]
    pub fn unused_members_warning(&self, rotation: ChannelId) -> Option<String> {
        let link = self.chain(rotation).into_iter().next()?;
        let start = link.start().filter(|_| !link.rotation.hours.is_empty())?;
        let members = &link.rotation.members;
        let turns = (0_i64..).zip(members);
        let used = turns.filter(|(turn, _)| link.meets_hours(start + turn * link.shift()));
        let mut known: Vec<&[ChannelId]> = used.map(|(_, it)| it.as_slice()).collect();
        known.push(link.rotation.otherwise.as_slice());
        let mut unused = Vec::new();
        for member in members {
            if !known.iter().any(|it| same_channels(it, member)) {
                known.push(member);
                unused.push(member_text(member, self.channels));
            }
        }
        let names = abbreviated(unused.iter().map(String::as_str));
        (!unused.is_empty()).then(|| {
            format!(
                "all turns of {names} are outside the rotation's hours, so they are never on call; \
                 change the shift length or the number of members"
            )
        })
    }

    /// Returns a warning if channels that were removed from the members still have overrides.
    #[must_use]
    pub fn leftover_overrides_warning(
        &self,
        rotation: ChannelId,
        before: &Calendar<'_>,
        now: Time,
    ) -> Option<String> {
        let old = before.channels.get(&rotation)?.kind.rotation()?;
        let new = self.channels.get(&rotation)?.kind.rotation()?;
        let mut leftovers = Vec::new();
        for one in self.overrides.get(&rotation)?.unexpired(now) {
            let mut removed = one.to.clone();
            removed.retain(|id| old.member_channels().any(|it| it == *id) && !new.refers_to(*id));
            if !removed.is_empty() {
                let name = member_text(&removed, self.channels);
                leftovers.push(format!("{name} (override {})", one.id));
            }
        }
        let names = abbreviated(leftovers.iter().map(String::as_str));
        (!leftovers.is_empty()).then(|| {
            format!(
                "overrides still put removed members on call: {names}; remove the overrides that \
                 are no longer needed"
            )
        })
    }

    /// Returns a warning if members of `rotation` have gained channels that their overrides lack, in
    /// any rotation.
    #[must_use]
    pub fn partial_overrides_warning(
        &self,
        rotation: ChannelId,
        before: &Calendar<'_>,
        now: Time,
    ) -> Option<String> {
        // `apply` calls this for every saved channel.
        self.channels.get(&rotation)?.kind.rotation()?;
        let old = Roster::of_rotation(before.channels, rotation);
        let new = Roster::of_rotation(self.channels, rotation);
        let mut gaps = Vec::new();
        for (id, overrides) in self.overrides {
            let Some(Channel { name: owner, .. }) = self.channels.get(id) else {
                continue;
            };
            for one in overrides.unexpired(now) {
                for name in &new.omitted_channels(&one.to) - &old.omitted_channels(&one.to) {
                    gaps.push(format!("{name} (override {} of {owner})", one.id));
                }
            }
        }
        let names = abbreviated(gaps.iter().map(String::as_str));
        (!gaps.is_empty()).then(|| {
            format!(
                "overrides omit new channels of their members: {names}; to notify those too, add \
                 each override again and remove the old one, and do the same with any newer one \
                 that overlaps it"
            )
        })
    }

    /// Returns a warning if an override also replaces `otherwise`.
    #[must_use]
    pub fn outside_hours_warning(
        &self,
        rotation: ChannelId,
        added: &Override,
        now: Time,
    ) -> Option<String> {
        let link = self.chain(rotation).into_iter().next()?;
        let otherwise = member_text(&[link.rotation.otherwise?], self.channels);
        let from = added.from.max(now);
        let boundaries = iter::successors(Some(from), |at| link.within_hours(*at).1);
        let outside = boundaries
            .take(BOUNDARIES_MAX)
            .take_while(|at| *at < added.until)
            .find(|at| !link.within_hours(*at).0)?;
        let outside = format_instant(outside, &self.channels.get(&rotation)?.time_zone);
        Some(format!(
            "the override also applies outside the rotation's hours, first at {outside}, and \
             replaces {otherwise} then; to avoid that, add one override for each working day"
        ))
    }

    /// The rotation, if the member whose turn it is is on duty.
    fn in_turn(&self, rotation: ChannelId, at: Time) -> Option<Link<'a>> {
        let link = self.chain(rotation).into_iter().next()?;
        let is_replaced = self.replacement(&link, at).0.is_some();
        (link.within_hours(at).0 && !is_replaced).then_some(link)
    }
}

impl Link<'_> {
    /// Whether the turn that begins at this wall time overlaps the hours in any cycle.
    fn meets_hours(&self, begins: i64) -> bool {
        // Hours repeat weekly. Within the week, the turn begins at every multiple of `step`.
        let step = gcd(self.shift() * self.count(), WEEK_MILLIS);
        // In UTC, instants equal wall times.
        let clock = Clock::new(&Zone::default());
        self.rotation.hours.iter().any(|hours| {
            let first = hours.period_after(Time::EPOCH, &clock);
            let periods = iter::successors(first, |it| hours.period_after(it.end, &clock));
            periods.take(7).any(|period| {
                let earliest = period.start.as_millis() - self.shift() + 1;
                earliest + (begins - earliest).rem_euclid(step) < period.end.as_millis()
            })
        })
    }
}

const fn gcd(a: i64, b: i64) -> i64 {
    if b == 0 { a } else { gcd(b, a % b) }
}
