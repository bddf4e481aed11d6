//! The text form of members (`a-phone+a-mail`), and the lookup of their channels.

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;

use super::MEMBER_CHANNELS_MAX;
use crate::notify::channel::Channel;

/// Looks up a channel by name or ID.
pub type FindChannel<'a> = &'a dyn Fn(&str) -> Option<ChannelId>;

/// Splits `A+B` into channel names. Empty names remain, so that validation reports them.
#[must_use]
fn split_member(text: &str) -> Vec<String> {
    text.split('+').map(|name| name.trim().to_owned()).collect()
}

/// Formats channels as `A+B`. An unknown channel appears as its ID.
#[must_use]
pub fn member_text(member: &[ChannelId], channels: &BTreeMap<ChannelId, Channel>) -> String {
    let name = |id: &ChannelId| match channels.get(id) {
        Some(channel) => channel.name.to_string(),
        None => id.to_string(),
    };
    member.iter().map(name).collect::<Vec<_>>().join("+")
}

/// Resolves the channels of one member, and omits those with a problem.
pub(super) fn resolve_member(
    field: &str,
    text: &str,
    find: FindChannel<'_>,
    problems: &mut Problems,
) -> Vec<ChannelId> {
    let (names, quoted) = (split_member(text), excerpt(text.trim()));
    if names.iter().any(String::is_empty) {
        let message = match quoted.is_empty() {
            true => "a channel name is missing".to_owned(),
            false => format!("a channel name is missing in `{quoted}`"),
        };
        let remedy = "specify a channel, or several as in phone+mail";
        problems.add(field, message, remedy);
    }
    if names.len() > MEMBER_CHANNELS_MAX {
        let message = format!("`{quoted}` has {} channels", names.len());
        problems.add(field, message, format!("use at most {MEMBER_CHANNELS_MAX}"));
    }
    let mut member = Vec::new();
    // The limit bounds the number of errors.
    let names = names.iter().take(2 * MEMBER_CHANNELS_MAX);
    for name in names.filter(|name| !name.is_empty()) {
        if name.contains(',') {
            let message = format!("`{}` contains a comma", excerpt(name));
            let remedy = "join one member's channels as in phone+mail, or list members separately";
            problems.add(field, message, remedy);
            continue;
        }
        match resolve_channel(field, name, find, problems) {
            Some(id) if member.contains(&id) => {
                let message = format!("`{quoted}` lists `{}` twice", excerpt(name));
                problems.add(field, message, "list each channel once");
            }
            Some(id) => member.push(id),
            None => {}
        }
    }
    member
}

pub(super) fn resolve_channel(
    field: &str,
    name: &str,
    find: FindChannel<'_>,
    problems: &mut Problems,
) -> Option<ChannelId> {
    let found = find(name);
    if found.is_none() {
        let message = format!("channel `{}` does not exist", excerpt(name));
        problems.add_dangling(field, message, "add it first with `vigilmon channel add`");
    }
    found
}

/// Whether two members have the same channels, in any order.
pub(super) fn same_channels(one: &[ChannelId], other: &[ChannelId]) -> bool {
    one.len() == other.len() && one.iter().all(|id| other.contains(id))
}
