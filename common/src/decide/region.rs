//! Combines the votes of agents into one vote per region.
//!
//! A region votes Down if a strict majority of its counted agents do, and otherwise Up. Without
//! counted agents, it abstains. Each property of a Down vote also requires a strict majority, so
//! that a permanently faulty agent cannot confirm its neighbor's lost packet:
//!
//! - `live`: the latest result is Down, and is not just restored from a summary.
//! - `in_window`: that result started after the confirmation round began and `down_after` elapsed.
//! - `repeated`: that result started at least 1 s after the first of its streak.
//! - `confirmed`: the vote is live, and either repeated, or this and another live region turned
//!   Down at about the same time. Both must have been known to be up before.
//!
//! An Up vote is `live` if it would hold even if all votes restored from summaries were Down.

use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::rules::Rules;
use super::voter::{Vote, Voter};

/// One assigned region.
#[derive(Clone, Debug)]
pub(super) struct RegionState {
    pub(super) name: Region,
    /// The combined vote of the agents. It equals `vote` unless the region `abstains`.
    pub(super) raw_vote: Option<Vote>,
    /// The region is redundant, or it is quarantined and the others can reach the quorum.
    pub(super) abstains: bool,
    /// Why the region [declines](super::declined) the monitor, if it does.
    pub(super) decline: Option<ReasonCode>,
    /// Whether it lost an agent while it declined, and has not reported since.
    pub(super) keeps_decline: bool,
    /// Another [built-in](super::built_in) region votes in its place.
    pub(super) is_redundant: bool,
    /// Whether it has passed a check of the current target since the monitor was last resumed.
    pub(super) has_passed: bool,
    pub(super) vote: Option<Vote>,
    pub(super) live: bool,
    pub(super) in_window: bool,
    pub(super) confirmed: bool,
    pub(super) repeated: bool,
    pub(super) degraded: bool,
    /// Whether response times exceed the critical threshold.
    pub(super) critical: bool,
    /// When a majority of the agents had voted Down. Valid only for a Down vote.
    pub(super) down_since: Time,
    /// Like `down_since`, but only if the region was known to be up before, so that it can confirm
    /// another.
    turned_down: Option<Time>,
    /// When a majority of the agents had begun their current streak. Valid only for a live Down
    /// vote.
    pub(super) streak_started_at: Time,
    /// The start of the newest result behind a live Down vote.
    pub(super) newest: Time,
    /// Whether the region has had a live Up vote since its last Down.
    pub(super) recovered: bool,
    /// Whether its next live Up vote is a [repair](super::missing_votes), if it is affected.
    pub(super) awaits_repair: bool,
    /// When its last repair began. Valid only without `awaits_repair`.
    pub(super) repaired_at: Time,
    /// Whether it has [kept passing](super::spread) since the global incident last paged.
    pub(super) has_lasting_passes: bool,
    /// Since when the region has had no vote.
    pub(super) silent_since: Option<Time>,
    /// The start of the streak for which a recheck was requested at `regional_after`.
    pub(super) rechecked_streak: Time,
}

/// The number of regions with each type of vote.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    pub(super) down: u8,
    pub(super) up: u8,
    /// Up votes that can resolve an incident.
    pub(super) live_up: u8,
    /// Confirmed Down votes that can open an incident.
    pub(super) deciding: u8,
    pub(super) degraded: u8,
    pub(super) critical: u8,
}

impl Count {
    pub(super) fn reporting(self) -> u8 {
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
            raw_vote: None,
            abstains: false,
            decline: None,
            keeps_decline: false,
            is_redundant: false,
            has_passed: false,
            vote: None,
            live: false,
            in_window: false,
            confirmed: false,
            repeated: false,
            degraded: false,
            critical: false,
            down_since: Time::EPOCH,
            turned_down: None,
            streak_started_at: Time::EPOCH,
            newest: Time::EPOCH,
            recovered: false,
            awaits_repair: true,
            repaired_at: Time::EPOCH,
            has_lasting_passes: false,
            silent_since: Some(now),
            rechecked_streak: Time::EPOCH,
        }
    }

    /// Whether the region counts toward the quorum.
    pub(super) const fn is_eligible(&self) -> bool {
        !self.declines() && !self.is_redundant
    }

    pub(super) const fn declines(&self) -> bool {
        self.decline.is_some()
    }

    pub(super) fn is_down(&self) -> bool {
        self.vote == Some(Vote::Down)
    }

    /// Whether the region votes Down and its latest live results agree.
    pub(super) fn is_live_down(&self) -> bool {
        self.is_down() && self.live
    }

    /// Shifts all timestamps after a wall clock step.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            name: _,
            raw_vote: _,
            abstains: _,
            decline: _,
            keeps_decline: _,
            is_redundant: _,
            has_passed: _,
            vote: _,
            live: _,
            in_window: _,
            confirmed: _,
            repeated: _,
            degraded: _,
            critical: _,
            down_since,
            turned_down,
            streak_started_at,
            newest,
            recovered: _,
            awaits_repair: _,
            repaired_at,
            has_lasting_passes: _,
            silent_since,
            rechecked_streak,
        } = self;
        for at in [
            down_since,
            streak_started_at,
            newest,
            repaired_at,
            rechecked_streak,
        ]
        .into_iter()
        .chain(turned_down)
        .chain(silent_since)
        {
            *at = at.moved(by_millis);
        }
    }

    /// Whether the region has an Up vote that can resolve an incident.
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
    for (index, region) in regions.iter_mut().enumerate() {
        let region_voters = voters
            .iter()
            .filter(|voter| voter.region_index() == Some(index));
        tally_region(region, region_voters, rules, decisive_from, now, scratch);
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

fn tally_region<'a>(
    region: &mut RegionState,
    voters: impl Iterator<Item = &'a Voter>,
    rules: &Rules,
    decisive_from: Option<Time>,
    now: Time,
    scratch: &mut Scratch,
) {
    let window = rules.window();
    let voters = voters.filter(|_| !region.declines());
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
            scratch.runs.push(streak.streak_started_at);
            newest = newest.max(streak.started);
            in_window += usize::from(decisive_from.is_none_or(|at| streak.started >= at));
            repeated += usize::from(
                streak.started >= streak.streak_started_at + rules.constants.confirm_after,
            );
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
        // `None` sorts first, so agents that were never known to be up count as having failed
        // earliest.
        region.turned_down = nth(&mut scratch.turned, total / 2);
    }
    if region.is_live_down() {
        region.streak_started_at = nth(&mut scratch.runs, total / 2);
    }
    region.raw_vote = region.vote;
    if region.abstains {
        region.vote = None;
        region.degraded = false;
        region.critical = false;
    }
}

/// The nth earliest time, used to find when a majority was reached.
fn nth<T: Copy + Ord>(times: &mut [T], index: usize) -> T {
    times.sort_unstable();
    times[index]
}

fn confirm(regions: &mut [RegionState], rules: &Rules) {
    let max_gap = rules.correlation_window();
    for index in 0..regions.len() {
        let region = &regions[index];
        let with = |other: &RegionState| match (region.turned_down, other.turned_down) {
            (Some(ours), Some(theirs)) => {
                let apart = ours.since(theirs).max(theirs.since(ours));
                other.is_live_down() && apart <= max_gap
            }
            (None, _) | (_, None) => false,
        };
        let mut others = regions.iter().enumerate().filter(|&(p, _)| p != index);
        let confirmed =
            region.is_live_down() && (region.repeated || others.any(|(_, other)| with(other)));
        regions[index].confirmed = confirmed;
    }
}
