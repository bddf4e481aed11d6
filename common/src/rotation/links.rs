//! The rules for references between rotations and other objects.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{CHAIN_MAX, Overrides, Rotation};
use crate::notify::channel::Channel;
use crate::silence::Silence;

/// The problems of `rotation` as the settings of the channel `id`: members that are rotations, and
/// cycles or long chains of `otherwise`. The entry of `id` in `channels` is ignored.
#[must_use]
pub fn check_links(
    id: ChannelId,
    rotation: &Rotation,
    channels: &BTreeMap<ChannelId, Channel>,
) -> Problems {
    let mut problems = Problems::none();
    for member in rotation.member_channels().collect::<BTreeSet<_>>() {
        if member == id {
            let message = "a rotation cannot be its own member";
            problems.add("rotation.members", message, "list other channels");
        } else {
            reject_rotation("rotation.members", member, channels, &mut problems);
        }
    }
    // The length of the chain from this rotation, including it.
    let mut length = 1;
    let mut visited = BTreeSet::new();
    let mut next = rotation.otherwise;
    while let Some(at) = next.filter(|at| visited.insert(*at)) {
        if at == id {
            problems.add(
                "rotation.otherwise",
                "creates a cycle",
                "choose a channel that does not lead back to this rotation",
            );
            return problems;
        }
        let linked = channels.get(&at).and_then(|it| it.kind.rotation());
        length += usize::from(linked.is_some());
        next = linked.and_then(|it| it.otherwise);
    }
    length += longest_chain_to(id, channels);
    if length > CHAIN_MAX {
        problems.add(
            "rotation.otherwise",
            format!("creates a chain of {length} rotations"),
            format!("link at most {CHAIN_MAX} rotations with `otherwise`"),
        );
    }
    problems
}

/// The number of rotations in the longest chain that leads to `id`, up to [`CHAIN_MAX`].
fn longest_chain_to(id: ChannelId, channels: &BTreeMap<ChannelId, Channel>) -> usize {
    let mut level = BTreeSet::from([id]);
    for length in 0..CHAIN_MAX {
        let leads_here = |channel: &&Channel| {
            let next = channel.kind.rotation().and_then(|it| it.otherwise);
            channel.id != id && next.is_some_and(|next| level.contains(&next))
        };
        let above: BTreeSet<_> = channels
            .values()
            .filter(leads_here)
            .map(|it| it.id)
            .collect();
        if above.is_empty() {
            return length;
        }
        level = above;
    }
    CHAIN_MAX
}

pub(super) fn reject_rotation(
    field: &str,
    id: ChannelId,
    channels: &BTreeMap<ChannelId, Channel>,
    problems: &mut Problems,
) {
    if let Some(channel) = channels.get(&id).filter(|it| it.kind.is_rotation()) {
        let message = format!("`{}` is a rotation", channel.name);
        problems.add(field, message, "specify the channels of its members");
    }
}

/// The problems of a rotation with settings that only a delivering channel can have.
#[must_use]
pub fn check_options(has_fallback: bool, has_report: bool) -> Problems {
    let mut problems = Problems::none();
    if has_fallback {
        let remedy = "remove it, and set a fallback on the members' channels";
        problems.add("fallback", "a rotation cannot have a fallback", remedy);
    }
    if has_report {
        let remedy = "set it to off, or use an email, chat or webhook channel";
        problems.add("report.every", "a rotation cannot receive reports", remedy);
    }
    problems
}

/// The problems of making the channel `id` a rotation: its uses that require an ordinary channel.
#[must_use]
pub fn check_conversion<'a>(
    id: ChannelId,
    channels: &BTreeMap<ChannelId, Channel>,
    overrides: &BTreeMap<ChannelId, Overrides>,
    silences: impl IntoIterator<Item = &'a Silence>,
    now: Time,
) -> Problems {
    let mut uses = Vec::new();
    for other in channels.values().filter(|it| it.id != id) {
        if other.fallback == Some(id) {
            uses.push(format!("the fallback of channel `{}`", other.name));
        }
        let Some(rotation) = other.kind.rotation() else {
            continue;
        };
        if rotation.member_channels().any(|it| it == id) {
            uses.push(format!("a member of rotation `{}`", other.name));
        }
        let own = overrides.get(&other.id);
        if own.is_some_and(|it| it.unexpired(now).any(|it| it.to.contains(&id))) {
            uses.push(format!("in an override of rotation `{}`", other.name));
        }
    }
    for silence in silences {
        if silence.channels.contains(&id) && !silence.is_over(now) {
            uses.push(format!("matched by {} {}", silence.kind(), silence.name()));
        }
    }
    let mut problems = Problems::none();
    for usage in uses {
        problems.add(
            "rotation",
            format!("the channel cannot become a rotation, because it is {usage}"),
            "remove that reference, or add the rotation under another name",
        );
    }
    problems
}
