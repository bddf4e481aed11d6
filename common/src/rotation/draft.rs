//! The unvalidated form of a rotation, in which channels are names and times are text.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;

use super::members::{resolve_channel, resolve_member};
use super::{
    FindChannel, HOURS_MAX, Hours, MEMBERS_MAX, Rotation, SHIFT_DEFAULT, SHIFT_MAX, SHIFT_MIN,
    check_links, parse_time,
};
use crate::notify::channel::Channel;

/// The settings of a rotation as a user writes them. An empty string means unset.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RotationDraft {
    /// Each member as `A+B`. A member who takes several turns is repeated.
    pub members: Vec<String>,
    pub start: String,
    pub shift: Option<Duration>,
    pub hours: Vec<String>,
    pub otherwise: String,
}

impl RotationDraft {
    /// Validates the draft as the new settings of the channel `id`, which need not exist yet.
    ///
    /// # Errors
    /// All problems, with paths such as `rotation.start`.
    pub fn check(
        &self,
        id: ChannelId,
        find: FindChannel<'_>,
        channels: &BTreeMap<ChannelId, Channel>,
    ) -> Result<Rotation, Problems> {
        let mut problems = Problems::none();
        let rotation = self.resolve(find, &mut problems);
        problems.extend(check_links(id, &rotation, channels));
        problems.or(rotation)
    }

    /// The part of [`Self::check`] that needs only the names of other channels. The result omits
    /// invalid parts. A file's rotations are all resolved before [`check_links`] checks each.
    pub fn resolve(&self, find: FindChannel<'_>, problems: &mut Problems) -> Rotation {
        let otherwise = Some(self.otherwise.trim()).filter(|name| !name.is_empty());
        let rotation = Rotation {
            members: self.members(find, problems),
            start: self.start(problems),
            shift: self.shift(problems),
            hours: self.hours(problems),
            otherwise: otherwise
                .and_then(|name| resolve_channel("rotation.otherwise", name, find, problems)),
        };
        match (self.hours.is_empty(), otherwise) {
            (false, None) => problems.add(
                "rotation.otherwise",
                "is required with `hours`",
                "specify the channel or rotation that is on call outside these hours",
            ),
            (true, Some(_)) => problems.add(
                "rotation.otherwise",
                "has no effect without `hours`",
                "add hours such as mon-fri 09:00-17:00, or remove it",
            ),
            (false, Some(_)) | (true, None) => {}
        }
        rotation
    }

    fn members(&self, find: FindChannel<'_>, problems: &mut Problems) -> Vec<Vec<ChannelId>> {
        const FIELD: &str = "rotation.members";
        if self.members.is_empty() {
            problems.add(FIELD, "is empty", "list at least one channel");
        }
        if self.members.len() > MEMBERS_MAX {
            let message = format!("has {} members", self.members.len());
            problems.add(FIELD, message, format!("use at most {MEMBERS_MAX}"));
        }
        let texts = self.members.iter().take(MEMBERS_MAX);
        let members = texts.map(|text| resolve_member(FIELD, text, find, problems));
        members.filter(|member| !member.is_empty()).collect()
    }

    fn start(&self, problems: &mut Problems) -> Option<super::DateTime> {
        if !self.start.trim().is_empty() {
            let start = parse_time(&self.start);
            return start
                .map_err(|message| add_split(problems, "rotation.start", &message))
                .ok();
        }
        if self.members.len() > 1 {
            problems.add(
                "rotation.start",
                "is required with several members",
                "specify when the first member's shift starts, as YYYY-MM-DD HH:MM",
            );
        }
        None
    }

    fn shift(&self, problems: &mut Problems) -> Duration {
        let shift = self.shift.unwrap_or(SHIFT_DEFAULT);
        if !(SHIFT_MIN..=SHIFT_MAX).contains(&shift) {
            let message = format!("{} is out of range", duration::format(shift));
            problems.add("rotation.shift", message, "use 1h to 366d");
        }
        shift.clamp(SHIFT_MIN, SHIFT_MAX)
    }

    fn hours(&self, problems: &mut Problems) -> Vec<Hours> {
        if self.hours.len() > HOURS_MAX {
            let message = format!("has {} periods", self.hours.len());
            let remedy = format!("use at most {HOURS_MAX}");
            problems.add("rotation.hours", message, remedy);
        }
        let mut all = Vec::new();
        for text in self.hours.iter().take(HOURS_MAX) {
            match Hours::parse(text) {
                Ok(hours) => all.push(hours),
                Err(message) => add_split(problems, "rotation.hours", &message),
            }
        }
        all
    }
}

/// Adds a parser's error, which has the form `cause; fix`.
fn add_split(problems: &mut Problems, field: &str, error: &str) {
    let (message, remedy) = error.rsplit_once("; ").unwrap_or((error, ""));
    problems.add(field, message, remedy);
}
