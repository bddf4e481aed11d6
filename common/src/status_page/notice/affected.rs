//! The entries that a notice affects. This changes only their public status, and not their uptime,
//! incidents or alerts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::{Notice, PageDetails, Post};
use crate::status_page::component::Regrouping;
use crate::status_page::{EntryStatus, PageEntryStatus, PostStatus, PublicStatus, StatusPage};

/// The effect of a notice on an entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Impact {
    Down,
    Degraded,
    Recovered,
}

/// The impacts that a post sets, by entry.
pub type Impacts = BTreeMap<MonitorId, Impact>;

impl Impact {
    /// Worst first.
    pub const ALL: [Self; 3] = [Self::Down, Self::Degraded, Self::Recovered];
    /// The impacts of the entries in the `affects` field of a response.
    pub const FAILING: [Self; 2] = [Self::Down, Self::Degraded];

    #[must_use]
    pub const fn status(self) -> PublicStatus {
        match self {
            Self::Down => PublicStatus::Down,
            Self::Degraded => PublicStatus::Degraded,
            Self::Recovered => PublicStatus::Up,
        }
    }
}

/// A time in which a notice listed an entry as degraded or down. Both ends are included.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ImpactPeriod {
    pub from: Time,
    pub to: Time,
    pub is_down: bool,
    pub title: Option<String>,
}

/// The entries that are degraded or down according to open notices.
#[derive(Debug, Default)]
pub struct Affected {
    current: BTreeMap<MonitorId, PageEntryStatus>,
    /// Former impacts, and when they ended.
    ended: Vec<(MonitorId, PageEntryStatus, Time)>,
}

impl Affected {
    /// The status that visitors see: the worse of the impact and the measured status.
    #[must_use]
    pub fn status(&self, entry: MonitorId, measured: EntryStatus) -> EntryStatus {
        let mut shown = measured;
        if let Some(&impact) = self.current.get(&entry) {
            shown = EntryStatus {
                status: worse(impact, measured.status),
                inactivity: None,
            };
        }
        let entry_status = &mut shown.status;
        // A measured outage may have interrupted a lesser impact.
        if entry_status.status != PublicStatus::Down {
            entry_status.since = entry_status.since.max(measured.status.since);
        }
        for &(id, former, ended_at) in &self.ended {
            if id == entry && former.status > entry_status.status {
                entry_status.since = entry_status.since.max(ended_at);
            }
        }
        shown
    }

    #[must_use]
    pub fn impact(&self, entry: MonitorId) -> Option<PublicStatus> {
        self.current.get(&entry).map(|it| it.status)
    }
}

impl PageDetails {
    /// The worst impact on each entry in all open notices.
    #[must_use]
    pub fn affected(&self, posts: &[Post]) -> Affected {
        let mut all = Affected::default();
        for notice in self.notices(posts) {
            let affected = self.affected_by(&notice);
            all.ended.extend(affected.ended);
            for (id, entry_status) in affected.current {
                let worst = all.current.entry(id).or_insert(entry_status);
                *worst = worse(*worst, entry_status);
            }
        }
        all
    }

    /// The current impacts of one notice. The latest post that lists an entry decides.
    #[must_use]
    pub fn affected_by(&self, notice: &Notice<'_>) -> Affected {
        let mut affected = Affected::default();
        for post in notice
            .posts
            .iter()
            .filter(|it| it.status != PostStatus::Resolved)
        {
            for (id, impact) in self.impacts(post.number) {
                let (status, since) = (impact.status(), post.at);
                if affected.impact(*id) != Some(status) {
                    let former = affected
                        .current
                        .insert(*id, PageEntryStatus { status, since });
                    affected.ended.extend(former.map(|it| (*id, it, since)));
                }
            }
        }
        affected.current.retain(|_, it| it.is_failing());
        if !notice.is_open() {
            for (id, former) in std::mem::take(&mut affected.current) {
                affected.ended.push((id, former, notice.current.at));
            }
        }
        affected
    }

    /// The status whose color a notice has. An open one is at least degraded.
    #[must_use]
    pub fn notice_status(&self, page: &StatusPage, notice: &Notice<'_>) -> PublicStatus {
        if !notice.is_open() {
            return PublicStatus::Up;
        }
        let affected = self.affected_by(notice);
        let impacts = page
            .components()
            .into_iter()
            .flat_map(|it| it.keys)
            .filter_map(|it| affected.impact(it));
        impacts.max().unwrap_or(PublicStatus::Degraded)
    }

    /// The public names of the entries for which a post sets one of `impacts`.
    #[must_use]
    pub fn affected_names(&self, page: &StatusPage, post: u64, impacts: &[Impact]) -> Vec<String> {
        names_with(page, self.impacts(post), impacts)
    }

    /// The public names with each impact as of an update. Only those that it recovers count as recovered.
    #[must_use]
    pub fn names_as_of(
        &self,
        page: &StatusPage,
        notice: &Notice<'_>,
        update: &Post,
    ) -> [(Impact, Vec<String>); 3] {
        let mut impacts = Impacts::new();
        for post in notice
            .posts
            .iter()
            .take_while(|it| it.number <= update.number)
        {
            impacts.retain(|_, it| *it != Impact::Recovered);
            impacts.extend(self.impacts(post.number));
        }
        Impact::ALL.map(|it| (it, names_with(page, &impacts, &[it])))
    }

    /// The public names of the entries that any post of a notice lists.
    #[must_use]
    pub fn listed_names(&self, page: &StatusPage, notice: &Notice<'_>) -> Vec<String> {
        labels(page, |keys| self.lists(notice, keys))
    }

    /// The periods in which a notice listed an entry as degraded or down, by entry.
    #[must_use]
    pub fn impact_periods(
        &self,
        posts: &[Post],
        now: Time,
    ) -> BTreeMap<MonitorId, Vec<ImpactPeriod>> {
        let mut periods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for notice in self.notices(posts) {
            let Affected { current, mut ended } = self.affected_by(&notice);
            ended.extend(current.into_iter().map(|(id, it)| (id, it, now)));
            // A report of a past problem lists its entries only in the resolution.
            let Post { number, at, .. } = *notice.current;
            // A backdated problem that ended at midnight did not affect the next day.
            let (since, to) = match self.started_at(number) {
                Some(start) => (start, at.moved(-1).max(start)),
                None => (at, at),
            };
            let last = self.impacts(number).iter().filter(|_| !notice.is_open());
            ended.extend(last.map(|(id, it)| {
                (
                    *id,
                    PageEntryStatus {
                        status: it.status(),
                        since,
                    },
                    to,
                )
            }));
            for (id, it, to) in ended.into_iter().filter(|(_, it, _)| it.is_failing()) {
                periods.entry(id).or_default().push(ImpactPeriod {
                    from: it.since,
                    to,
                    is_down: it.status == PublicStatus::Down,
                    title: notice.title.map(str::to_owned),
                });
            }
        }
        periods
    }

    /// Applies an edit of the page. An impact stays with its component, not with a member that has moved.
    pub fn regroup(&mut self, former: &StatusPage, current: &StatusPage) {
        let (former, current) = (former.components(), current.components());
        let Regrouping {
            displaced,
            inherited,
        } = Regrouping::new(&former, &current);
        for post in self.posts.values_mut() {
            let stored = post.impacts.clone();
            post.impacts.retain(|id, _| !displaced.contains(id));
            for (before, after) in &inherited {
                let impacts = before.iter().filter_map(|it| stored.get(it));
                if let Some(impact) = impacts.max_by_key(|it| it.status()) {
                    for key in *after {
                        post.impacts.entry(*key).or_insert(*impact);
                    }
                }
            }
        }
    }

    /// Copies the impacts of a post to the next update of its open notice, before the limit removes it.
    pub(super) fn pass_on_affected(&mut self, posts: &[Post], number: u64) {
        let impacts = self.impacts(number).clone();
        let notice = self.notice(posts, number).filter(Notice::is_open);
        let next = notice.and_then(|notice| {
            let mut numbers = notice.posts.into_iter().map(|post| post.number);
            numbers.find(|it| *it > number && !self.is_follow_up(*it))
        });
        if let Some(details) = next.and_then(|next| self.posts.get_mut(&next)) {
            for (id, impact) in impacts {
                details.impacts.entry(id).or_insert(impact);
            }
        }
    }

    pub(super) fn lists(&self, notice: &Notice<'_>, keys: &[MonitorId]) -> bool {
        let mut posts = notice.posts.iter();
        posts.any(|post| {
            keys.iter()
                .any(|it| self.impacts(post.number).contains_key(it))
        })
    }

    fn impacts(&self, post: u64) -> &Impacts {
        static NONE: Impacts = Impacts::new();
        self.posts.get(&post).map_or(&NONE, |it| &it.impacts)
    }
}

/// The worse status, or the earlier of two equal ones.
fn worse(a: PageEntryStatus, b: PageEntryStatus) -> PageEntryStatus {
    std::cmp::max_by_key(a, b, |it| (it.status, Reverse(it.since)))
}

/// The public names of the entries whose worst impact is among `wanted`.
fn names_with(page: &StatusPage, impacts: &Impacts, wanted: &[Impact]) -> Vec<String> {
    if impacts.is_empty() {
        return Vec::new();
    }
    labels(page, |keys| {
        let own = keys.iter().filter_map(|it| impacts.get(it));
        own.max_by_key(|it| it.status())
            .is_some_and(|it| wanted.contains(it))
    })
}

/// The current public names of the components whose keys match, in display order.
pub(super) fn labels(page: &StatusPage, matches: impl Fn(&[MonitorId]) -> bool) -> Vec<String> {
    let components = page.components().into_iter().filter(|it| matches(&it.keys));
    components.map(|it| page.label(it.first)).collect()
}
