//! Finds upcoming shifts in which a rotation would notify nobody, or nobody new.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::notify::channel::Route;
use crate::notify::routing::Routing;
use crate::rotation::{Calendar, Overrides, Shift};
use crate::silence::Silence;

/// How far ahead shifts are examined.
const HORIZON: Duration = Duration::from_hours(28 * 24);
/// The maximum number of windows of one silence that are examined in one shift.
const WINDOWS_MAX: usize = 64;

/// The upcoming shifts of each rotation, in order.
type Shifts = BTreeMap<ChannelId, Vec<Shift>>;

/// Each problem with its remedy.
#[must_use]
pub fn problems(
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<(String, &'static str)> {
    let calendar = Calendar::new(&routing.channels, overrides);
    let shifts: Shifts = routing
        .rotations()
        .map(|(id, _)| (id, calendar.shifts(id, now, now + HORIZON)))
        .collect();
    let mut found = Vec::new();
    for (id, shifts) in &shifts {
        let rotation = names(&[*id], routing);
        let (mut disabled, mut silenced) = (BTreeSet::new(), BTreeSet::new());
        for shift in shifts {
            for channel in shift
                .channels
                .iter()
                .filter_map(|it| routing.channels.get(it))
            {
                if channel.disabled.is_some() && disabled.insert(channel.id) {
                    let (name, when) = (&channel.name, time_text(shift.starts_at, now));
                    found.push((
                        format!("{name} is disabled, but is on call for {rotation} {when}"),
                        "enable it with `vigilmon channel edit`, or add an override",
                    ));
                }
            }
            if !silenced.contains(&shift.channels)
                && let Some((silence, at)) = silence_during(shift, routing)
            {
                silenced.insert(&shift.channels);
                let (member, when) = (names(&shift.channels, routing), time_text(at, now));
                found.push((
                    format!("{silence} holds alerts to {member}, on call for {rotation} {when}"),
                    "exclude one of the member's channels from the silence, or add an override",
                ));
            }
        }
    }
    for route in routing.routes.values() {
        for number in 1..=route.then.len() {
            if let Some(at) = redundant_at(route, number, &shifts) {
                let (name, when) = (&route.name, time_text(at, now));
                found.push((
                    format!("step {number} of route {name} notifies no additional channel {when}"),
                    "change who is on call at that time, or escalate to a different channel",
                ));
            }
        }
    }
    found
}

/// The first time in a shift at which silences list all of its channels, and one of those silences.
/// A silence for every channel is not about the member, so it does not count.
fn silence_during<'a>(shift: &Shift, routing: &'a Routing) -> Option<(&'a Silence, Time)> {
    let relevant: Vec<&Silence> = routing
        .silences
        .iter()
        .filter(|it| it.channels.iter().any(|id| shift.channels.contains(id)))
        .collect();
    let covers_all = |at: Time| {
        shift.channels.iter().all(|id| {
            let mut silences = relevant.iter();
            silences.any(|it| it.channels.contains(id) && it.holds_until(at).is_some())
        })
    };
    let first_of = |silence: &'a Silence| {
        let windows = silence.windows_after(shift.starts_at).take(WINDOWS_MAX);
        let starts = windows.map(|it| it.starts_at.max(shift.starts_at));
        let at = starts
            .take_while(|at| *at < shift.ends_at)
            .find(|at| covers_all(*at));
        at.map(|at| (silence, at))
    };
    let times = relevant.iter().copied().filter_map(first_of);
    times.min_by_key(|(_, at)| *at)
}

/// The first time at which a step resolves only to channels that its route has already notified.
fn redundant_at(route: &Route, number: usize, shifts: &Shifts) -> Option<Time> {
    let (step, earlier) = route.then.get(..number)?.split_last()?;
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
    let starts = rotations.flatten().map(|it| it.starts_at);
    starts
        .filter(|at| resolve(&step.to, *at).is_subset(&resolve(&before, *at)))
        .min()
}

fn names(channels: &[ChannelId], routing: &Routing) -> String {
    let channels = channels.iter().filter_map(|id| routing.channels.get(id));
    let names: Vec<&str> = channels.map(|it| it.name.as_str()).collect();
    names.join("+")
}

fn time_text(at: Time, now: Time) -> String {
    if at <= now {
        return "now".to_owned();
    }
    let text = at.to_rfc3339();
    format!(
        "from {} UTC",
        text.get(..16).unwrap_or(&text).replace('T', " ")
    )
}
