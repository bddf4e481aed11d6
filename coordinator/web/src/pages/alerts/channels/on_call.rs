//! Who is on call now, by name, for the pages that mention rotations.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use vigilmon_api::api::{Resources, Viewer};
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::rotation::{Calendar, Roster, Rotation, member_text};
use vigilmon_common::time::Time;

/// The maximum number of rotations on the overview.
const LISTED_MAX: usize = 3;

/// The first rotations of a project by name, for the overview.
pub(crate) struct OnCall {
    pub(crate) listed: Vec<Listed>,
    pub(crate) unlisted: usize,
}

pub(crate) struct Listed {
    pub(crate) path: String,
    pub(crate) rotation: String,
    pub(crate) members: String,
}

impl OnCall {
    pub(crate) fn of(ctx: &Viewer) -> Self {
        let (now, routing, directory) = (ctx.now(), ctx.routing(), ctx.resources());
        let channels = directory.channels().values();
        let mut rotations: Vec<&Channel> = channels.filter(|it| it.kind.is_rotation()).collect();
        rotations.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        let roster = Roster::new(directory.channels());
        let listed = rotations.iter().take(LISTED_MAX).map(|rotation| {
            // While the member on duty is unreachable, the next one is notified too.
            let scheduled = on_duty(&directory, rotation.id, now);
            let notified = routing.expand(&[rotation.id]).into_iter();
            let (own, added): (Vec<_>, Vec<_>) = notified.partition(|id| scheduled.contains(id));
            let members = [own, added].into_iter().filter(|it| !it.is_empty());
            let members: Vec<String> = members.map(|it| roster.name(&it)).collect();
            Listed {
                path: super::path(rotation.id),
                rotation: rotation.name.to_string(),
                members: members.join("+"),
            }
        });
        Self {
            listed: listed.collect(),
            unlisted: rotations.len().saturating_sub(LISTED_MAX),
        }
    }
}

pub(super) fn on_duty(directory: &Resources, rotation: ChannelId, now: Time) -> Vec<ChannelId> {
    let calendar = Calendar::new(directory.channels(), directory.overrides());
    calendar.on_duty(rotation, now).channels
}

/// The names of a member's channels, joined by `+`.
pub(super) fn names(directory: &Resources, ids: &[ChannelId]) -> String {
    member_text(ids, directory.channels())
}

pub(super) fn member_names(directory: &Resources, rotation: &Rotation) -> Vec<String> {
    let members = rotation.members.iter();
    members.map(|member| names(directory, member)).collect()
}

pub(super) fn zoned(at: Time, zone: &TimeZone) -> ZonedDateTime {
    let at = Timestamp::from_millisecond(at.as_millis()).unwrap_or(Timestamp::MAX);
    at.to_zoned_datetime(zone.clone())
}
