//! The maintenance windows that a status page announces. Their names and reasons stay private.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::SilenceId;
use vigilmon_model::time::Time;

use super::{MaintenanceLog, Revision, Target};
use crate::silence::Window;

/// How long before its start a status page lists a window.
pub const LISTED_AHEAD: Duration = Duration::from_hours(7 * 24);
/// The maximum number of occurrences in a list.
const LISTED_MAX: usize = 50;
/// The limit per window, so that a frequent window cannot displace the others.
const OCCURRENCES_MAX: usize = 16;

/// Identifies one occurrence of a window, across restarts and edits that keep its start. It is not
/// public, because it contains the window's ID.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct WindowKey {
    /// The maintenance window.
    pub window: SilenceId,
    /// The start according to the schedule.
    pub scheduled_at: Time,
}

/// One occurrence of a window, as a status page shows it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PublicWindow {
    pub key: WindowKey,
    /// When status pages begin to list it.
    pub announced_at: Time,
    /// Never before the window was saved.
    pub starts_at: Time,
    /// Before `planned_end` if the window was ended early.
    pub ends_at: Time,
    /// The end according to the schedule.
    pub planned_end: Time,
    /// The public text. It may be empty.
    pub announcement: String,
    /// The public names of the entries that it applies to. There is at least one.
    pub affected: Vec<String>,
}

impl MaintenanceLog {
    /// The occurrences that are in progress or start within `ahead`, and apply to one of the entries,
    /// by start time. Each entry is a public name and its monitor or heartbeat.
    #[must_use]
    pub fn upcoming(
        &self,
        entries: &[(String, Target<'_>)],
        now: Time,
        ahead: Duration,
    ) -> Vec<PublicWindow> {
        let mut all = Vec::new();
        for revision in self.revisions.values().filter(|it| it.end() > now) {
            let affected = self.affected(revision, entries, now);
            if affected.is_empty() {
                continue;
            }
            let windows = revision.scheduled(now, now + ahead).take(OCCURRENCES_MAX);
            all.extend(windows.map(|it| occurrence(revision, it, affected.clone())));
        }
        all.sort_by_key(|it| (it.starts_at, it.key, Reverse(it.ends_at)));
        // When clocks go forward, two local times can mean the same start.
        all.dedup_by_key(|it| it.key);
        all.truncate(LISTED_MAX);
        all
    }

    /// The latest occurrences that ended after `since` and applied to one of the entries, by end time.
    #[must_use]
    pub fn completed(
        &self,
        entries: &[(String, Target<'_>)],
        since: Time,
        now: Time,
    ) -> Vec<PublicWindow> {
        // An occurrence continues across an edit, so its last revision determines its end.
        let mut started = BTreeMap::new();
        for revision in self.revisions.values() {
            let windows: Vec<_> = revision.scheduled(since, now).collect();
            for window in windows.into_iter().rev().take(OCCURRENCES_MAX) {
                started.insert((revision.window.id, window.starts_at), (revision, window));
            }
        }
        let completed = started.into_values().filter_map(|(revision, window)| {
            let end = Some(window.ends_at.min(revision.end())).filter(|end| *end <= now)?;
            let affected = self.affected(revision, entries, end.moved(-1));
            (!affected.is_empty()).then(|| occurrence(revision, window, affected))
        });
        let mut all: Vec<PublicWindow> = completed.collect();
        all.sort_by_key(|it| (it.ends_at, it.key));
        all.split_off(all.len().saturating_sub(LISTED_MAX))
    }

    /// The public names of the entries that a revision matches at a time.
    fn affected(
        &self,
        revision: &Revision,
        entries: &[(String, Target<'_>)],
        time: Time,
    ) -> Vec<String> {
        let matching = entries.iter().filter(|(_, target)| {
            self.identities(*target).any(|(valid, identity)| {
                (valid.from..valid.to).contains(&time) && revision.matches(identity)
            })
        });
        // The members of a component have the same name.
        let mut seen = BTreeSet::new();
        matching
            .map(|(name, _)| name)
            .filter(|it| seen.insert(*it))
            .cloned()
            .collect()
    }
}

fn occurrence(revision: &Revision, scheduled: Window, affected: Vec<String>) -> PublicWindow {
    let window = &revision.window;
    PublicWindow {
        key: WindowKey {
            window: window.id,
            scheduled_at: scheduled.starts_at,
        },
        announced_at: window.created_at.max(scheduled.starts_at - LISTED_AHEAD),
        starts_at: window.created_at.max(scheduled.starts_at),
        ends_at: scheduled.ends_at.min(revision.end()),
        planned_end: scheduled.ends_at,
        announcement: window.announcement.clone(),
        affected,
    }
}
