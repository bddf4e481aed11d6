//! Presents a component to the [`Tracker`] as one entry for each of its keys, all with the same status.
//! Its outage then survives the removal of any one member.

use std::cmp::Reverse;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::{EntryStatus, Event, Mailings, Outage, TrackedOutage, Tracker};
use crate::status_page::component::Regrouping;
use crate::status_page::{self, Component, PageEntry, PublicStatus};

impl Mailings {
    /// Applies an edit of the page. An outage stays with its component, not with a member that has moved.
    pub fn regroup(&mut self, former: &[PageEntry], current: &[PageEntry]) {
        let [former, current] = [former, current].map(Component::all);
        let regrouping = Regrouping::new(&former, &current);
        self.tracker.regroup(&regrouping);
        for job in &mut self.jobs {
            if let Event::OutagesStarted(outages) | Event::OutagesEnded(outages) = &mut job.event {
                regroup_pending(outages, &regrouping);
            }
        }
    }
}

fn regroup_pending(outages: &mut Vec<Outage>, regrouping: &Regrouping<'_>) {
    let stored = outages.clone();
    outages.retain(|it| !regrouping.displaced.contains(&it.watched));
    for (before, after) in &regrouping.inherited {
        let Some(outage) = stored.iter().find(|it| before.contains(&it.watched)) else {
            continue;
        };
        for &watched in *after {
            if outages.iter().all(|it| it.watched != watched) {
                outages.push(Outage { watched, ..*outage });
            }
        }
    }
}

impl Tracker {
    fn regroup(
        &mut self,
        Regrouping {
            displaced,
            inherited,
        }: &Regrouping<'_>,
    ) {
        let outages: Vec<_> = inherited
            .iter()
            .filter_map(|(before, after)| Some((self.outage_of(before)?, *after)))
            .collect();
        self.outages
            .retain(|it| !displaced.contains(&it.outage.watched));
        for (outage, keys) in outages {
            for &key in keys {
                if self.outage_of(&[key]).is_none() {
                    self.outages.push(outage.copy_for(key));
                }
            }
        }
    }

    /// The entries for the next review, given the statuses of the component's members. `without_flapping`
    /// applies [`EntryStatus::without_flapping`] to a member. `former` is the page as of the previous review.
    pub fn observe(
        &mut self,
        component: &Component<'_>,
        former: &[Component<'_>],
        mut members: Vec<status_page::EntryStatus>,
        without_flapping: impl Fn(EntryStatus, bool) -> Option<EntryStatus>,
        now: Time,
    ) -> Vec<EntryStatus> {
        let tracked = self.outage_of(&component.keys);
        if let Some(outage) = tracked {
            self.copy_outage(outage, &component.keys);
        }
        let is_down = |it: &status_page::EntryStatus| it.status.status == PublicStatus::Down;
        let is_ending =
            tracked.is_some_and(|it| it.outage.ended_at.is_none()) && !members.iter().any(is_down);
        let mut is_flapping = false;
        for (&watched, member) in component.members.iter().zip(&mut members) {
            if is_ending || is_down(member) {
                let entry_status = &mut member.status;
                let entry = EntryStatus {
                    watched,
                    status: entry_status.status,
                    since: entry_status.since,
                };
                match without_flapping(entry, tracked.is_some_and(|it| it.is_announced)) {
                    Some(it) => entry_status.since = it.since,
                    None => (entry_status.status, is_flapping) = (PublicStatus::Degraded, true),
                }
            }
        }
        let Some(combined) =
            status_page::EntryStatus::combined(&members).filter(|it| !is_flapping || is_down(it))
        else {
            return Vec::new();
        };
        let (status, mut since) = (combined.status.status, combined.status.since);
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

    /// The outage of a component with these keys: an announced one if there is any, and then the earliest.
    fn outage_of(&self, keys: &[MonitorId]) -> Option<TrackedOutage> {
        let own = self
            .outages
            .iter()
            .filter(|it| keys.contains(&it.outage.watched));
        own.min_by_key(|it| (Reverse(it.is_announced), it.outage.since))
            .copied()
    }

    fn copy_outage(&mut self, shared: TrackedOutage, keys: &[MonitorId]) {
        for &key in keys {
            match self.outages.iter_mut().find(|it| it.outage.watched == key) {
                Some(known) => *known = shared.copy_for(key),
                None => self.outages.push(shared.copy_for(key)),
            }
        }
    }
}

impl TrackedOutage {
    const fn copy_for(mut self, key: MonitorId) -> Self {
        self.outage.watched = key;
        self
    }
}
