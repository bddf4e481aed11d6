//! Prefills a post about an incident. A wrong default would announce a false all-clear.

use vigilmon_model::id::MonitorId;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{Notice, PageDetails, Post, PostStatus, title};
use crate::status_page::StatusPage;

/// A post in an existing notice.
#[derive(Debug, Eq, PartialEq)]
pub struct Suggestion {
    pub notice: u64,
    pub status: PostStatus,
    pub recovered: Vec<MonitorId>,
}

impl Suggestion {
    /// A post that keeps the notice's status.
    fn update(notice: &Notice<'_>) -> Self {
        Self {
            notice: notice.number,
            status: notice.current.status,
            recovered: Vec::new(),
        }
    }
}

impl PageDetails {
    /// The post for an incident of the components with the keys `own`, if a notice lists one of them or has
    /// `name` as its title. Otherwise, the post continues a general notice about the same outage.
    /// `recovered_at` is the end of the incident, unless a member is still down.
    #[must_use]
    pub fn suggest(
        &self,
        page: &StatusPage,
        posts: &[Post],
        own: &[MonitorId],
        name: &str,
        started_at: Time,
        recovered_at: Option<Time>,
    ) -> Option<Suggestion> {
        let name = title(name, &mut Problems::none());
        // A notice that began after the incident is about another problem.
        let mut all = self.notices(posts);
        all.retain(|it| {
            let first = it.posts[0];
            recovered_at.is_none_or(|end| self.started_at(first.number).unwrap_or(first.at) <= end)
        });
        let (notices, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| {
            (name.is_some() && it.has_title(name.as_deref())) || self.lists(it, own)
        });
        // A notice without an update since the incident began may be about another problem, which continues.
        let is_recovery = |it: &&Notice<'_>| recovered_at.is_some() && it.current.at >= started_at;
        let notice = notices
            .iter()
            .find(is_recovery)
            .or(notices.iter().find(|it| it.is_open()));
        let Some(notice) = notice else {
            // One entry's recovery does not resolve a notice that may cover others.
            let is_same_outage = |it: &&Notice<'_>| {
                it.is_open() && it.posts[0].at >= started_at && self.is_general(page, it)
            };
            return others.iter().find(is_same_outage).map(Suggestion::update);
        };
        let mut suggestion = Suggestion::update(notice);
        if is_recovery(&notice) {
            let affected = self.affected_by(notice);
            let components = page.components().into_iter();
            let impacted = components
                .filter(|it| it.keys.iter().any(|key| affected.impact(*key).is_some()))
                .map(|it| it.keys[0]);
            let (recovered, others): (Vec<_>, Vec<_>) = impacted.partition(|it| own.contains(it));
            match others.is_empty() {
                true => suggestion.status = PostStatus::Resolved,
                false => suggestion.recovered = recovered,
            }
        }
        Some(suggestion)
    }

    /// Whether neither the title nor the impacts of a notice identify an entry.
    fn is_general(&self, page: &StatusPage, notice: &Notice<'_>) -> bool {
        page.entries.iter().all(|entry| {
            !notice.has_title(Some(&page.label(entry))) && !self.lists(notice, &[entry.watched])
        })
    }
}
