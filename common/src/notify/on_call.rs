//! Resolves rotations to the ordinary channels that are on duty.
//!
//! [`Routing::expand`] is the only way from a list in the configuration to recipients, so no outbox
//! entry names a rotation. The schedule is in [`crate::rotation`], and [`super::handoff`] applies a
//! change of duty to open incidents.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::notify::routing::Routing;
use crate::rotation::{Calendar, Overrides, Rotation};

/// Validation allows only shorter `otherwise` chains. This limit ends a cycle in damaged data.
const CHAIN_MAX: usize = 8;

/// Who is on duty. The sets are precomputed, so that planning does not scan the rotations.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct OnCall {
    by_rotation: BTreeMap<ChannelId, Vec<ChannelId>>,
    on_duty: BTreeSet<ChannelId>,
    /// The members that a rule for all channels omits.
    off_duty: BTreeSet<ChannelId>,
}

impl OnCall {
    pub(super) fn is_off_duty(&self, channel: ChannelId) -> bool {
        self.off_duty.contains(&channel)
    }
}

impl Routing {
    /// Determines who is on duty, and returns when that can next change. Call it again then, and
    /// after any change of the channels, the overrides or `failing`.
    pub fn set_on_call(
        &mut self,
        overrides: &BTreeMap<ChannelId, Overrides>,
        now: Time,
    ) -> Option<Time> {
        let calendar = Calendar::new(&self.channels, overrides).with_failing(&self.failing);
        let (mut on_call, mut next) = (OnCall::default(), None::<Time>);
        for (id, _) in self.rotations() {
            let duty = calendar.recipients(id, now);
            next = next.into_iter().chain(duty.next).min();
            let mut channels = duty.channels;
            channels.retain(|it| self.is_recipient(*it));
            on_call.on_duty.extend(&channels);
            on_call.off_duty.extend(self.members(id));
            on_call.by_rotation.insert(id, distinct(channels));
        }
        on_call.off_duty.retain(|it| !on_call.on_duty.contains(it));
        self.on_call = on_call;
        // The member on duty may be limited to reports. Someone must still be notified.
        if self.default_channels().all(|it| it.disabled.is_some()) {
            self.on_call.off_duty.clear();
        }
        next
    }

    /// Replaces each rotation in a list with its channels on duty, without duplicates. Before
    /// [`Self::set_on_call`], a rotation stands for all of its members.
    #[must_use]
    pub fn expand(&self, listed: &[ChannelId]) -> Vec<ChannelId> {
        let mut channels = Vec::with_capacity(listed.len());
        for &id in listed {
            match self.on_call.by_rotation.get(&id) {
                Some(on_duty) => channels.extend(on_duty),
                None if self.is_rotation(id) => channels.extend(self.members(id)),
                None => channels.push(id),
            }
        }
        distinct(channels)
    }

    /// Whether a channel is on duty in any rotation.
    #[must_use]
    pub fn is_on_duty(&self, channel: ChannelId) -> bool {
        self.on_call.on_duty.contains(&channel)
    }

    /// Whether [`Self::set_on_call`] found a rotation.
    #[must_use]
    pub fn has_rotations(&self) -> bool {
        !self.on_call.by_rotation.is_empty()
    }

    /// The rotations among `listed` in which a channel is on duty.
    pub(super) fn rotations_with(
        &self,
        listed: &[ChannelId],
        channel: ChannelId,
    ) -> Vec<ChannelId> {
        let has_channel = |id: &ChannelId| {
            let on_duty = self.on_call.by_rotation.get(id);
            on_duty.is_some_and(|it| it.contains(&channel))
        };
        listed.iter().copied().filter(has_channel).collect()
    }

    pub(super) fn rotations(&self) -> impl Iterator<Item = (ChannelId, &Rotation)> {
        let all = self.channels.values();
        all.filter_map(|it| Some((it.id, it.kind.rotation()?)))
    }

    pub(super) fn is_rotation(&self, channel: ChannelId) -> bool {
        self.rotation(channel).is_some()
    }

    /// Whether an outbox entry may name this channel. An edit can turn a notified channel into a
    /// rotation.
    pub(super) fn is_recipient(&self, channel: ChannelId) -> bool {
        let channel = self.channels.get(&channel);
        channel.is_some_and(|it| !it.kind.is_rotation())
    }

    /// Every ordinary channel that a rotation's schedule can put on duty.
    pub(super) fn members(&self, rotation: ChannelId) -> Vec<ChannelId> {
        let members = self.chain(rotation).flat_map(|it| {
            let members = it.members.iter().flatten().copied();
            members.chain(it.otherwise)
        });
        members.filter(|it| self.is_recipient(*it)).collect()
    }

    /// The channels on duty in all rotations that include a channel, or have it on duty by an override.
    pub(super) fn peers(&self, channel: ChannelId) -> BTreeSet<ChannelId> {
        let rotations = self.rotations_including(channel);
        self.expand(&rotations).into_iter().collect()
    }

    /// Whether another member takes over once this channel is marked as failing.
    pub(super) fn awaits_replacement(&self, channel: ChannelId) -> bool {
        let rotations = self.rotations_including(channel).into_iter();
        let mut members = rotations.flat_map(|id| self.members(id));
        self.is_on_duty(channel)
            && self.is_working(channel)
            && members.any(|it| it != channel && self.is_working(it))
    }

    fn rotations_including(&self, channel: ChannelId) -> Vec<ChannelId> {
        let includes = |id: &ChannelId| {
            self.members(*id).contains(&channel) || self.expand(&[*id]).contains(&channel)
        };
        self.rotations()
            .map(|(id, _)| id)
            .filter(includes)
            .collect()
    }

    fn rotation(&self, channel: ChannelId) -> Option<&Rotation> {
        self.channels.get(&channel)?.kind.rotation()
    }

    /// A rotation, followed by those that it reaches through `otherwise`.
    fn chain(&self, rotation: ChannelId) -> impl Iterator<Item = &Rotation> {
        iter::successors(self.rotation(rotation), |it| self.rotation(it.otherwise?)).take(CHAIN_MAX)
    }
}

fn distinct(mut channels: Vec<ChannelId>) -> Vec<ChannelId> {
    if channels.len() > 1 {
        let mut seen = BTreeSet::new();
        channels.retain(|it| seen.insert(*it));
    }
    channels
}
