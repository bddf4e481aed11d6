//! The members of all rotations of a project. No object represents a person, so a member is
//! identified by its set of channels, and its name is derived from theirs.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::text::abbreviated;

use super::{Rotation, member_text};
use crate::notify::channel::Channel;

/// The characters before which a name can end.
const SEPARATORS: [char; 4] = ['-', '_', '.', ' '];

type Member = BTreeSet<ChannelId>;

/// The distinct members of a project.
#[derive(Debug)]
pub struct Roster<'a> {
    channels: &'a BTreeMap<ChannelId, Channel>,
    /// Each member, and its short name if that is unambiguous.
    members: BTreeMap<Member, Option<&'a str>>,
}

impl<'a> Roster<'a> {
    /// Collects the members of the rotations among `channels`.
    #[must_use]
    pub fn new(channels: &'a BTreeMap<ChannelId, Channel>) -> Self {
        let rotations = channels.values().filter_map(|it| it.kind.rotation());
        Self::of_rotations(channels, rotations)
    }

    /// Collects the members of one rotation. There are none if it does not exist.
    pub(super) fn of_rotation(channels: &'a BTreeMap<ChannelId, Channel>, id: ChannelId) -> Self {
        let rotation = channels.get(&id).and_then(|it| it.kind.rotation());
        Self::of_rotations(channels, rotation.into_iter())
    }

    fn of_rotations(
        channels: &'a BTreeMap<ChannelId, Channel>,
        rotations: impl Iterator<Item = &'a Rotation>,
    ) -> Self {
        let mut members = BTreeMap::new();
        for member in rotations.flat_map(|it| &it.members) {
            let known = member.iter().filter_map(|id| channels.get(id));
            let names: Vec<&str> = known.map(|it| it.name.as_str()).collect();
            members.insert(set(member), common_prefix(&names));
        }
        let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
        let channel_names = channels.values().map(|it| it.name.as_str());
        for name in channel_names.chain(members.values().flatten().copied()) {
            *uses.entry(name).or_default() += 1;
        }
        for name in members.values_mut() {
            *name = name.filter(|it| uses.get(it) == Some(&1));
        }
        Self { channels, members }
    }

    /// The name of the member with exactly these channels, or else their joined form.
    #[must_use]
    pub fn name(&self, channels: &[ChannelId]) -> String {
        match self.members.get(&set(channels)) {
            Some(Some(name)) => (*name).to_owned(),
            Some(None) | None => member_text(channels, self.channels),
        }
    }

    /// The member's first channel that no different member has. It identifies the person.
    #[must_use]
    pub fn own_channel(&self, member: &[ChannelId]) -> Option<ChannelId> {
        let all = set(member);
        let is_own = |id: &ChannelId| self.members_with(*id).all(|it| *it == all);
        member.iter().copied().find(is_own)
    }

    /// Returns a warning if an override has some, but not all, of a member's personal channels.
    #[must_use]
    pub fn partial_member_warning(&self, to: &[ChannelId]) -> Option<String> {
        let omitted = self.omitted_channels(to);
        (!omitted.is_empty()).then(|| {
            format!(
                "the override omits {}, so it notifies only some of a member's channels; if that \
                 is not intended, replace it with one that has all of them",
                abbreviated(omitted)
            )
        })
    }

    /// The names of the personal channels that `to` lacks, of each member that it has a part of.
    pub(super) fn omitted_channels(&self, to: &[ChannelId]) -> BTreeSet<&'a str> {
        if self.members.contains_key(&set(to)) {
            return BTreeSet::new();
        }
        // A member that is a subset is the same person, with fewer channels in another rotation.
        let is_personal = |id: ChannelId, member: &Member| {
            self.members_with(id).all(|other| other.is_subset(member))
        };
        let mut omitted = BTreeSet::new();
        for &id in to {
            for member in self.members_with(id).filter(|it| is_personal(id, it)) {
                let missing = member.iter().filter(|it| !to.contains(it));
                let missing = missing.filter(|it| is_personal(**it, member));
                omitted.extend(missing.filter_map(|it| Some(self.channels.get(it)?.name.as_str())));
            }
        }
        omitted
    }

    fn members_with(&self, channel: ChannelId) -> impl Iterator<Item = &Member> {
        self.members.keys().filter(move |it| it.contains(&channel))
    }
}

fn set(channels: &[ChannelId]) -> Member {
    channels.iter().copied().collect()
}

/// The longest prefix that a separator follows in each of several names.
fn common_prefix<'a>(names: &[&'a str]) -> Option<&'a str> {
    let (first, others) = names.split_first().filter(|_| names.len() > 1)?;
    let mut prefixes = first.rmatch_indices(SEPARATORS).map(|(at, _)| &first[..at]);
    let prefix = prefixes.find(|prefix| {
        let mut rests = others.iter().map(|it| it.strip_prefix(prefix));
        rests.all(|rest| rest.is_some_and(|it| it.starts_with(SEPARATORS)))
    })?;
    // Names can have several separators in a row, as in `a - phone`.
    Some(prefix.trim_end_matches(SEPARATORS))
}
