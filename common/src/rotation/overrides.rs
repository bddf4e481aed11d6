//! Temporary replacements of whoever is on duty.

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::clock::{EARLIEST, LATEST};
use super::links::reject_rotation;
use super::members::resolve_member;
use super::{FindChannel, OVERRIDES_MAX};
use crate::notify::channel::Channel;

/// Puts channels on duty from `from` to `until`, which is exclusive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Override {
    /// Unique within the rotation, from 1.
    pub id: u64,
    pub to: Vec<ChannelId>,
    pub from: Time,
    pub until: Time,
}

/// The stored record of a rotation's overrides.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Overrides {
    /// The last ID that was used. IDs are never reused.
    pub issued: u64,
    /// Oldest first.
    pub list: Vec<Override>,
}

/// An unvalidated override.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct OverrideDraft {
    /// Channels by name or ID. An entry can also have the form `A+B`.
    pub to: Vec<String>,
    /// The default is now.
    pub from: Option<Time>,
    /// Required.
    pub until: Option<Time>,
}

impl Overrides {
    /// The current and future overrides, oldest first.
    pub fn unexpired(&self, now: Time) -> impl Iterator<Item = &Override> {
        self.list.iter().filter(move |it| it.until > now)
    }

    /// Adds an override, drops the expired ones, and returns the new ID.
    ///
    /// # Errors
    /// All problems, with the fields `to`, `from` and `until`. Nothing changes then.
    pub fn add(
        &mut self,
        draft: &OverrideDraft,
        find: FindChannel<'_>,
        channels: &BTreeMap<ChannelId, Channel>,
        now: Time,
    ) -> Result<u64, Problems> {
        let mut problems = Problems::none();
        let to = resolve_member("to", &draft.to.join("+"), find, &mut problems);
        for id in &to {
            reject_rotation("to", *id, channels, &mut problems);
        }
        let from = draft.from.unwrap_or(now);
        if from < EARLIEST {
            problems.add("from", "is out of range", "check the year");
        }
        let until = draft.until.unwrap_or(now);
        if draft.until.is_none() {
            problems.add("until", "is missing", "specify when the override ends");
        } else if until <= now && (draft.from.is_some() || until < now) {
            problems.add("until", "is in the past", "specify a future time");
        } else if until <= from {
            problems.add("until", "is not after the start", "specify a later end");
        } else if until > LATEST {
            problems.add("until", "is out of range", "check the year");
        }
        if self.unexpired(now).count() >= OVERRIDES_MAX {
            let message = format!("already has {OVERRIDES_MAX} overrides, which is the limit");
            problems.add("rotation", message, "remove one first");
        }
        problems.or(())?;
        self.list.retain(|it| it.until > now);
        self.issued += 1;
        let id = self.issued;
        self.list.push(Override {
            id,
            to,
            from,
            until,
        });
        Ok(id)
    }

    /// Removes an override, and returns it if it existed.
    pub fn remove(&mut self, id: u64) -> Option<Override> {
        let index = self.list.iter().position(|it| it.id == id)?;
        Some(self.list.remove(index))
    }
}
