//! Presents a component to the [`Tracker`] as one entry for each of its keys, all with the same status.
//! Its outage then survives the removal of any one member.

use std::cmp::Reverse;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::{EntryStatus, Outage, TrackedOutage, Tracker};
use crate::status_page::component::displaced_keys;
use crate::status_page::{self, Component, PublicStatus};

impl Tracker {
    /// Applies an edit of the page. An outage stays with its component, not with a member that has moved.
    #[doc(hidden)]
    pub fn regroup(&mut self, former: &[Component<'_>], current: &[Component<'_>]) {
        let displaced = displaced_keys(former, current);
        self.outages
            .retain(|it| !displaced.contains(&it.outage.watched));
    }

    /// The entries for the next review, given the statuses of the component's members. `without_flapping`
    /// applies [`EntryStatus::without_flapping`] to a member. `former` is the page as of the previous review.
    #[doc(hidden)]
    pub fn observe(
        &mut self,
        component: &Component<'_>,
        former: &[Component<'_>],
        mut members: Vec<status_page::EntryStatus>,
        without_flapping: impl Fn(EntryStatus, bool) -> Option<EntryStatus>,
        now: Time,
    ) -> Vec<EntryStatus> {
        let tracked = self.share_outage(&component.keys);
        let is_down = |it: &status_page::EntryStatus| it.standing.status == PublicStatus::Down;
        let is_ending =
            tracked.is_some_and(|it| it.outage.ended_at.is_none()) && !members.iter().any(is_down);
        let mut is_flapping = false;
        for (&watched, member) in component.members.iter().zip(&mut members) {
            if is_ending || is_down(member) {
                let standing = &mut member.standing;
                let entry = EntryStatus {
                    watched,
                    status: standing.status,
                    since: standing.since,
                };
                match without_flapping(entry, tracked.is_some_and(|it| it.is_announced)) {
                    Some(it) => standing.since = it.since,
                    None => (standing.status, is_flapping) = (PublicStatus::Degraded, true),
                }
            }
        }
        let Some(combined) =
            status_page::EntryStatus::combined(&members).filter(|it| !is_flapping || is_down(it))
        else {
            return Vec::new();
        };
        let (status, mut since) = (combined.standing.status, combined.standing.since);
        let has_lost_member = || {
            let before = former.iter().find(|it| it.has_name_of(component));
            before.is_some_and(|it| it.members.iter().any(|id| !component.members.contains(id)))
        };
        // After a restart, a removal is evident only if no member has changed since the outage began.
        if is_ending && (has_lost_member() || tracked.is_some_and(|it| since <= it.outage.since)) {
            since = now;
        }
        component
            .keys
            .iter()
            .map(|&watched| EntryStatus {
                watched,
                status,
                since,
            })
            .collect()
    }

    /// Copies the outage of any key to the others, which may have joined the component since it began.
    fn share_outage(&mut self, keys: &[MonitorId]) -> Option<TrackedOutage> {
        let own = self
            .outages
            .iter()
            .filter(|it| keys.contains(&it.outage.watched));
        let shared = *own.min_by_key(|it| (Reverse(it.is_announced), it.outage.since))?;
        for &watched in keys {
            let copy = TrackedOutage {
                outage: Outage {
                    watched,
                    ..shared.outage
                },
                ..shared
            };
            match self
                .outages
                .iter_mut()
                .find(|it| it.outage.watched == watched)
            {
                Some(known) => *known = copy,
                None => self.outages.push(copy),
            }
        }
        Some(shared)
    }
}
