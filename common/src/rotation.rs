//! On-call rotations: channels that resolve to other channels, depending on the time.
//!
//! This module validates rotations and computes who is on duty. [`crate::notify`] routes
//! notifications to the result.

mod calendar;
mod clock;
mod draft;
pub mod feed;
mod hours;
mod links;
mod members;
mod notices;
mod overrides;
mod roster;

use std::time::Duration;

pub use calendar::{Calendar, Duty, Shift, check_period, handoff_warning};
pub use clock::{format_instant, format_time, instant, parse_instant, parse_time};
pub use draft::RotationDraft;
pub use hours::Hours;
pub use jiff::civil::DateTime;
pub use links::{check_conversion, check_links, check_options};
pub use members::{FindChannel, member_text};
pub use notices::{ShiftNotices, shift_entry};
pub use overrides::{Override, OverrideDraft, Overrides};
pub use roster::Roster;
use vigilmon_model::id::ChannelId;
use vigilmon_model::text::excerpt;

/// The name of the channel type in all interfaces.
pub const TYPE: &str = "rotation";
/// The path of `shift` in a channel.
pub const SHIFT_PATH: &str = "rotation.shift";
pub const MEMBERS_MAX: usize = 50;
/// The most channels of one member or override.
pub const MEMBER_CHANNELS_MAX: usize = 5;
pub const HOURS_MAX: usize = 14;
/// The most unexpired overrides of one rotation.
pub const OVERRIDES_MAX: usize = 100;
/// The most rotations that `otherwise` can link, including the first.
pub const CHAIN_MAX: usize = 4;
pub const SHIFT_MIN: Duration = Duration::from_hours(1);
pub const SHIFT_MAX: Duration = Duration::from_hours(366 * 24);
pub const SHIFT_DEFAULT: Duration = Duration::from_hours(7 * 24);
/// The longest period of one query for shifts.
pub const PERIOD_MAX: Duration = Duration::from_hours(366 * 24);
pub const PERIOD_DEFAULT: Duration = Duration::from_hours(28 * 24);

/// A schedule of members. Its times are local to the time zone of its channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Rotation {
    /// The channels of each member, in the order of their turns.
    pub members: Vec<Vec<ChannelId>>,
    /// When a turn of the first member starts. Several members require it.
    pub start: Option<DateTime>,
    /// The length of a turn, in wall-clock time.
    pub shift: Duration,
    /// When the members are on duty. Empty means always.
    pub hours: Vec<Hours>,
    /// On duty outside `hours`. It can be another rotation.
    pub otherwise: Option<ChannelId>,
}

impl Rotation {
    /// The channels of all members. A channel that members share is repeated.
    pub fn member_channels(&self) -> impl Iterator<Item = ChannelId> {
        self.members.iter().flatten().copied()
    }

    /// The members in the order of their first turns, without repetitions.
    #[must_use]
    pub fn distinct_members(&self) -> Vec<&[ChannelId]> {
        let mut distinct: Vec<&[ChannelId]> = Vec::new();
        for member in &self.members {
            if !distinct.iter().any(|it| members::same_channels(it, member)) {
                distinct.push(member);
            }
        }
        distinct
    }

    /// Whether the channel belongs to a member or is `otherwise`.
    #[must_use]
    pub fn refers_to(&self, channel: ChannelId) -> bool {
        self.otherwise == Some(channel) || self.member_channels().any(|it| it == channel)
    }
}

/// Parses the length of a shift. The general error suggests durations that are too short.
///
/// # Errors
/// A message with the cause and the fix.
pub fn parse_shift(text: &str) -> Result<Duration, String> {
    vigilmon_model::duration::parse(text).map_err(|_| {
        let text = excerpt(text.trim());
        format!("`{text}` is not a valid duration; use hours or days, such as 12h or 7d")
    })
}

#[cfg(test)]
mod tests;
