//! Finds upcoming shifts in which a rotation would notify nobody, or nobody new.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, RouteId};
use vigilmon_model::time::Time;

use crate::notify::channel::Route;
use crate::notify::routing::Routing;
use crate::rotation::{Calendar, Overrides, Shift};
use crate::silence::Silence;

/// How far ahead shifts are examined.
pub const HORIZON: Duration = Duration::from_hours(28 * 24);
/// How much of a change is examined. This limits the time that saving it takes.
const CHANGE_HORIZON: Duration = Duration::from_hours(92 * 24);
/// The maximum number of windows of one silence that are examined in one shift.
const WINDOWS_MAX: usize = 64;

/// The upcoming shifts of each rotation, in order.
type Shifts = BTreeMap<ChannelId, Vec<Shift>>;

/// A project's routing and overrides.
type Schedule<'a> = (&'a Routing, &'a BTreeMap<ChannelId, Overrides>);

/// A period in which a problem exists.
struct Gap {
    problem: Problem,
    period: Range<Time>,
    /// The description without the time.
    text: String,
}

#[derive(Clone, Eq, Ord, PartialEq, PartialOrd)]
enum Problem {
    Disabled {
        rotation: ChannelId,
        channel: ChannelId,
    },
    Silenced {
        rotation: ChannelId,
        member: BTreeSet<ChannelId>,
    },
    RedundantStep {
        route: RouteId,
        number: usize,
    },
}

/// Each problem with its remedy.
#[must_use]
pub fn problems(
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<(String, &'static str)> {
    describe(gaps((routing, overrides), &(now..now + HORIZON)), now)
}

/// The problems that a change causes in the period that it affects, each with its remedy. That
/// includes a problem that already existed at other times.
#[must_use]
pub fn added_problems(
    before: Schedule<'_>,
    after: Schedule<'_>,
    period: Range<Time>,
    now: Time,
) -> Vec<(String, &'static str)> {
    let from = period.start.max(now);
    let period = from..period.end.min(from + CHANGE_HORIZON);
    let mut known: BTreeMap<Problem, Vec<Range<Time>>> = BTreeMap::new();
    for gap in gaps(before, &period) {
        known.entry(gap.problem).or_default().push(gap.period);
    }
    let added = gaps(after, &period).into_iter().filter_map(|mut gap| {
        for known in known.get(&gap.problem).into_iter().flatten() {
            if known.contains(&gap.period.start) {
                gap.period.start = known.end;
            }
        }
        (!gap.period.is_empty()).then_some(gap)
    });
    describe(added.collect(), now)
}

/// Describes the first gap of each problem.
fn describe(mut gaps: Vec<Gap>, now: Time) -> Vec<(String, &'static str)> {
    let mut seen = BTreeSet::new();
    gaps.retain(|gap| seen.insert(gap.problem.clone()));
    let described = gaps.into_iter().map(|gap| {
        let remedy = match gap.problem {
            Problem::Disabled { .. } => {
                "enable it with `vigilmon channel edit`, or add an override"
            }
            Problem::Silenced { .. } => {
                "exclude one of the member's channels from the silence, or add an override"
            }
            Problem::RedundantStep { .. } => {
                "change who is on call at that time, or escalate to a different channel"
            }
        };
        let when = time_text(gap.period.start, now);
        (format!("{} {when}", gap.text), remedy)
    });
    described.collect()
}

/// All gaps in a period. Those of one problem are ordered by their start.
fn gaps((routing, overrides): Schedule<'_>, period: &Range<Time>) -> Vec<Gap> {
    let calendar = Calendar::new(&routing.channels, overrides);
    let shifts: Shifts = routing
        .rotations()
        .map(|(id, _)| (id, calendar.shifts(id, period.start, period.end)))
        .collect();
    let mut found = Vec::new();
    for (&rotation, shifts) in &shifts {
        let name = names(&[rotation], routing);
        for shift in shifts {
            let channels = shift.channels.iter();
            let channels = channels.filter_map(|it| routing.channels.get(it));
            found.extend(channels.filter(|it| it.disabled.is_some()).map(|it| Gap {
                problem: Problem::Disabled {
                    rotation,
                    channel: it.id,
                },
                period: shift.starts_at..shift.ends_at,
                text: format!("{} is disabled, but is on call for {name}", it.name),
            }));
            for (silence, period) in silenced_periods(shift, routing) {
                let member = names(&shift.channels, routing);
                found.push(Gap {
                    problem: Problem::Silenced {
                        rotation,
                        member: shift.channels.iter().copied().collect(),
                    },
                    period,
                    text: format!("{silence} holds alerts to {member}, on call for {name}"),
                });
            }
        }
    }
    for route in routing.routes.values() {
        for number in 1..=route.then.len() {
            let periods = redundant_periods(route, number, &shifts).into_iter();
            found.extend(periods.map(|period| Gap {
                problem: Problem::RedundantStep {
                    route: route.id,
                    number,
                },
                period,
                text: format!(
                    "step {number} of route {} notifies no additional channel",
                    route.name
                ),
            }));
        }
    }
    found
}

/// The periods of a shift in which silences list all of its channels, each with one of those
/// silences. A silence for every channel is not about the member, so it does not count.
fn silenced_periods<'a>(shift: &Shift, routing: &'a Routing) -> Vec<(&'a Silence, Range<Time>)> {
    let relevant: Vec<&Silence> = routing
        .silences
        .iter()
        .filter(|it| it.channels.iter().any(|id| shift.channels.contains(id)))
        .collect();
    let all_held_until = |at: Time| {
        shift.channels.iter().try_fold(shift.ends_at, |until, id| {
            let own = relevant.iter().filter(|it| it.channels.contains(id));
            Some(own.filter_map(|it| it.holds_until(at)).max()?.min(until))
        })
    };
    let mut periods = Vec::new();
    for &silence in &relevant {
        let windows = silence.windows_after(shift.starts_at).take(WINDOWS_MAX);
        let starts = windows.map(|it| it.starts_at.max(shift.starts_at));
        let starts = starts.take_while(|at| *at < shift.ends_at);
        periods.extend(starts.filter_map(|at| Some((silence, at..all_held_until(at)?))));
    }
    periods.sort_by_key(|(_, period)| period.start);
    periods
}

/// The periods in which a step resolves only to channels that its route has already notified.
fn redundant_periods(route: &Route, number: usize, shifts: &Shifts) -> Vec<Range<Time>> {
    let Some((step, earlier)) = route.then.get(..number).and_then(<[_]>::split_last) else {
        return Vec::new();
    };
    let mut before = route.to.clone();
    before.extend(earlier.iter().flat_map(|it| &it.to));
    let resolve = |listed: &[ChannelId], at: Time| {
        let mut channels: BTreeSet<ChannelId> = BTreeSet::new();
        for id in listed {
            match shifts.get(id) {
                Some(all) => {
                    let current = all.get(all.partition_point(|it| it.ends_at <= at));
                    channels.extend(current.into_iter().flat_map(|it| &it.channels));
                }
                None => channels.extend([*id]),
            }
        }
        channels
    };
    let rotations = before
        .iter()
        .chain(&step.to)
        .filter_map(|id| shifts.get(id));
    let boundaries = rotations
        .flatten()
        .flat_map(|it| [it.starts_at, it.ends_at]);
    let boundaries: BTreeSet<Time> = boundaries.collect();
    let periods = boundaries.iter().zip(boundaries.iter().skip(1));
    periods
        .filter(|(at, _)| resolve(&step.to, **at).is_subset(&resolve(&before, **at)))
        .map(|(from, until)| *from..*until)
        .collect()
}

fn names(channels: &[ChannelId], routing: &Routing) -> String {
    let channels = channels.iter().filter_map(|id| routing.channels.get(id));
    let names: Vec<&str> = channels.map(|it| it.name.as_str()).collect();
    names.join("+")
}

pub(super) fn time_text(at: Time, now: Time) -> String {
    if at <= now {
        return "now".to_owned();
    }
    let text = at.to_rfc3339();
    format!(
        "from {} UTC",
        text.get(..16).unwrap_or(&text).replace('T', " ")
    )
}
