//! Regions: what each assigned region votes, how firmly, and what must be remembered of it.
//!
//! A region votes Down iff a strict majority of its countable agents do; otherwise, with any
//! countable agent, Up; with none it abstains. Each firmer property asks for a strict majority of
//! the countable agents as well, so that an agent which is always wrong adds nothing to a lost
//! packet of its neighbour:
//!
//! | property    | of a Down vote: so many of its agents …                               |
//! |-------------|------------------------------------------------------------------------|
//! | `live`      | have a Down result as their newest, and not from a summary alone      |
//! | `in_window` | … that started after the round began, and after `down_after` elapsed  |
//! | `repeated`  | … and that started 1 s or more after the first of its run             |
//! | `confirmed` | it is live, and repeated or another live region turned Down with it;  |
//! |             | only a region that was known to be up has turned                      |
//!
//! An Up vote is `live` when it would stand even if all that rests on summaries alone were Down.

use super::rules::Rules;
use super::voter::{Vote, Voter};
use crate::name::Region;
use crate::time::Time;

/// One assigned region.
#[derive(Clone, Debug)]
pub(super) struct RegionState {
    pub(super) name: Region,
    /// What its agents make of it; its vote, unless it `abstains`.
    pub(super) sees: Option<Vote>,
    /// It is quarantined, and the other regions can make the quorum.
    pub(super) abstains: bool,
    /// All of its agents decline the monitor.
    pub(super) declines: bool,
    pub(super) vote: Option<Vote>,
    pub(super) live: bool,
    pub(super) in_window: bool,
    pub(super) confirmed: bool,
    pub(super) repeated: bool,
    pub(super) degraded: bool,
    /// Whether it is slower than the second threshold.
    pub(super) critical: bool,
    /// When enough of its agents voted Down; only of a Down vote.
    pub(super) down_since: Time,
    /// The same, where the region was known to be up before: it may confirm another.
    turned_down: Option<Time>,
    /// When enough of its agents were in their present run; only of a live Down vote.
    pub(super) run_started: Time,
    /// The start of the newest result behind a live Down vote.
    pub(super) newest: Time,
    /// Whether it has voted Up, live, since its last Down.
    pub(super) recovered: bool,
    /// Since when it has abstained.
    pub(super) silent_since: Option<Time>,
    /// The run for which it was asked whether it lasts.
    pub(super) asked_run: Option<Time>,
}

/// How the regions stand, in numbers.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    pub(super) down: u8,
    pub(super) up: u8,
    /// Up votes that may close.
    pub(super) live_up: u8,
    /// Confirmed Down votes that may open.
    pub(super) deciding: u8,
    pub(super) degraded: u8,
    pub(super) critical: u8,
}

impl Count {
    pub(super) fn heard(self) -> u8 {
        self.down + self.up
    }
}

/// The times of the agents behind a Down vote. All regions of one count reuse the buffers.
#[derive(Default)]
struct Scratch {
    down: Vec<Time>,
    turned: Vec<Option<Time>>,
    runs: Vec<Time>,
}

impl RegionState {
    pub(super) fn new(name: Region, now: Time) -> Self {
        Self {
            name,
            sees: None,
            abstains: false,
            declines: false,
            vote: None,
            live: false,
            in_window: false,
            confirmed: false,
            repeated: false,
            degraded: false,
            critical: false,
            down_since: Time::EPOCH,
            turned_down: None,
            run_started: Time::EPOCH,
            newest: Time::EPOCH,
            recovered: false,
            silent_since: Some(now),
            asked_run: None,
        }
    }

    /// Whether it votes Down.
    pub(super) fn is_down(&self) -> bool {
        self.vote == Some(Vote::Down)
    }

    /// Whether it votes Down and its newest results, live ones, say so.
    pub(super) fn is_live_down(&self) -> bool {
        self.is_down() && self.live
    }

    /// The wall clock was set forward by so much: what is held goes with it.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        for at in [
            &mut self.down_since,
            &mut self.run_started,
            &mut self.newest,
        ] {
            *at = at.moved(by_millis);
        }
        for at in [
            &mut self.turned_down,
            &mut self.silent_since,
            &mut self.asked_run,
        ] {
            *at = at.map(|at| at.moved(by_millis));
        }
    }

    /// Whether it votes Up in a way that may close.
    pub(super) fn is_live_up(&self) -> bool {
        self.vote == Some(Vote::Up) && self.live
    }
}

/// Counts all regions. Only checks that started at `decisive_from` or later can open an incident.
pub(super) fn tally(
    regions: &mut [RegionState],
    voters: &[Voter],
    rules: &Rules,
    decisive_from: Option<Time>,
    now: Time,
) -> Count {
    let scratch = &mut Scratch::default();
    for (place, region) in regions.iter_mut().enumerate() {
        let here = voters
            .iter()
            .filter(|voter| voter.region_index() == Some(place));
        tally_one(region, here, rules, decisive_from, now, scratch);
    }
    confirm(regions, rules);
    let mut count = Count::default();
    for region in regions.iter() {
        count.down += u8::from(region.is_down());
        count.up += u8::from(region.vote == Some(Vote::Up));
        count.live_up += u8::from(region.is_live_up());
        count.deciding += u8::from(region.confirmed && region.in_window);
        count.degraded += u8::from(region.degraded);
        count.critical += u8::from(region.critical);
    }
    count
}

fn tally_one<'a>(
    region: &mut RegionState,
    voters: impl Iterator<Item = &'a Voter>,
    rules: &Rules,
    decisive_from: Option<Time>,
    now: Time,
    scratch: &mut Scratch,
) {
    let window = rules.window();
    let (mut total, mut in_window, mut repeated) = (0, 0, 0);
    let (mut degraded, mut critical) = (0, 0);
    let (mut from_summary, mut newest) = (0, Time::EPOCH);
    scratch.down.clear();
    scratch.turned.clear();
    scratch.runs.clear();
    for voter in voters.filter(|voter| voter.counts(now, window)) {
        let Some(streak) = &voter.streak else {
            continue;
        };
        total += 1;
        degraded += usize::from(voter.degraded);
        critical += usize::from(voter.degraded && voter.critical);
        if voter.vote != Some(Vote::Down) {
            from_summary += usize::from(!voter.renewed);
            continue;
        }
        scratch.down.push(voter.down_since);
        scratch.turned.push(voter.turned_down);
        if streak.is_down() && voter.renewed {
            scratch.runs.push(streak.run_started);
            newest = newest.max(streak.started);
            in_window += usize::from(decisive_from.is_none_or(|at| streak.started >= at));
            repeated +=
                usize::from(streak.started >= streak.run_started + rules.constants.confirm_after);
        }
    }
    let majority = |n: usize| n * 2 > total;
    let down = scratch.down.len();
    region.vote = match total {
        0 => None,
        _ if majority(down) => Some(Vote::Down),
        _ => Some(Vote::Up),
    };
    region.live = match region.vote {
        None => false,
        Some(Vote::Down) => majority(scratch.runs.len()),
        Some(Vote::Up) => !majority(down + from_summary),
    };
    region.in_window = region.is_down() && majority(in_window);
    region.repeated = region.is_down() && majority(repeated);
    region.degraded = majority(degraded);
    region.critical = majority(critical);
    region.newest = newest;
    if region.is_down() {
        region.down_since = nth(&mut scratch.down, total / 2);
        // Agents that first saw it down come first: they made no majority that was not there.
        region.turned_down = nth(&mut scratch.turned, total / 2);
    }
    if region.is_live_down() {
        region.run_started = nth(&mut scratch.runs, total / 2);
    }
    region.sees = region.vote;
    if region.abstains {
        region.vote = None;
        region.degraded = false;
        region.critical = false;
    }
}

/// When the majority was made: the time of its last needed member.
fn nth<T: Copy + Ord>(times: &mut [T], place: usize) -> T {
    times.sort_unstable();
    times[place]
}

fn confirm(regions: &mut [RegionState], rules: &Rules) {
    let together = rules.together();
    for place in 0..regions.len() {
        let region = &regions[place];
        let with = |other: &RegionState| match (region.turned_down, other.turned_down) {
            (Some(ours), Some(theirs)) => {
                let apart = ours.since(theirs).max(theirs.since(ours));
                other.is_live_down() && apart <= together
            }
            (None, _) | (_, None) => false,
        };
        let mut others = regions.iter().enumerate().filter(|&(p, _)| p != place);
        let confirmed =
            region.is_live_down() && (region.repeated || others.any(|(_, other)| with(other)));
        regions[place].confirmed = confirmed;
    }
}
