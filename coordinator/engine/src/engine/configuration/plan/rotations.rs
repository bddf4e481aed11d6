//! Resolves the rotations of a configuration, and validates their links in the final state.

use std::collections::BTreeMap;

use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::problem::Problems;
use vigilmon_common::rotation::{CHAIN_MAX, check_conversion, check_links, check_options};

use super::{Channels, DesiredConfiguration, Plan, Planner};

impl Plan {
    /// The existing channels that become rotations.
    pub(crate) fn converted_channels(&self) -> impl Iterator<Item = &Channel> {
        let converted = self.channels.iter().filter(|save| {
            let former = save.before.as_ref();
            save.after.kind.is_rotation() && former.is_some_and(|it| !it.kind.is_rotation())
        });
        converted.map(|save| &save.after)
    }
}

impl Planner<'_> {
    /// Sets the type of each listed rotation, once all names are known. `listed` has each channel's
    /// index in the configuration.
    pub(super) fn rotations(
        &mut self,
        desired: &DesiredConfiguration,
        listed: &[(usize, ChannelId)],
        channels: &mut Channels,
    ) {
        let mut paths = BTreeMap::new();
        for &(index, id) in listed {
            let Some(draft) = desired.rotations.get(&channels.all[&id].name) else {
                continue;
            };
            let has_fallback = !desired.channels[index].fallback.is_empty();
            // `channel_report` rejects a report.
            let mut nested = check_options(has_fallback, false);
            let rotation = draft.resolve(&|name| channels.find(name), &mut nested);
            if let Some(channel) = channels.all.get_mut(&id) {
                channel.kind = ChannelKind::Rotation(Box::new(rotation));
            }
            let path = format!("channels[{index}]");
            self.add_nested_problems(&path, nested);
            paths.insert(id, path);
        }
        // A listed rotation can lengthen the chain of an unlisted one, so all of them are checked.
        for channel in channels.all.values() {
            let Some(rotation) = channel.kind.rotation() else {
                continue;
            };
            let chain = std::iter::successors(Some(channel), |it| {
                channels.all.get(&it.kind.rotation()?.otherwise?)
            });
            let mut linked: Vec<&Channel> = chain.take(CHAIN_MAX + 1).collect();
            let Some(path) = linked.iter().find_map(|it| paths.get(&it.id)) else {
                continue;
            };
            if paths.contains_key(&channel.id) {
                let members = rotation.member_channels();
                linked.extend(members.filter_map(|id| channels.all.get(&id)));
            }
            // `check_links` scans its argument, which would be quadratic with all channels.
            let linked = linked.into_iter().filter(|it| it.kind.is_rotation());
            let linked: BTreeMap<_, _> = linked.map(|it| (it.id, it.clone())).collect();
            let nested = check_links(channel.id, rotation, &linked);
            self.problems.extend_with_prefix(path, nested);
        }
    }

    /// Plans `notify_shifts`, which a rotation loses when it changes its type.
    pub(super) fn notify_shifts(&mut self, desired: &DesiredConfiguration, channel: &Channel) {
        let stored = self.input.current.notify_shifts.contains(&channel.id);
        let specified = desired.notify_shifts.get(&channel.name).copied();
        let is_enabled = channel.kind.is_rotation() && specified.unwrap_or(stored);
        if is_enabled != stored {
            self.out.notify_shifts.insert(channel.id, is_enabled);
        }
    }

    /// Rejects channels that become rotations while something needs them as ordinary channels. It
    /// runs after the silences are planned, because the configuration can remove such a use.
    pub(super) fn conversions(&mut self, desired: &DesiredConfiguration) {
        if self.out.converted_channels().next().is_none() {
            return;
        }
        let (after, now) = (self.input.current.with(&self.out), self.input.now);
        let listed = desired.channels.iter().enumerate();
        let indexes: BTreeMap<Name, usize> = listed
            .filter_map(|(index, it)| Some((Name::parse(&it.name).ok()?, index)))
            .collect();
        let mut problems = Problems::none();
        for channel in self.out.converted_channels() {
            let (channels, overrides) = (&after.channels, &after.overrides);
            let nested = check_conversion(channel.id, channels, overrides, &after.silences, now);
            problems.extend_with_prefix(&format!("channels[{}]", indexes[&channel.name]), nested);
        }
        self.problems.extend(problems);
    }
}
