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

impl PageDetails {
    /// The post for an incident of the components with the keys `own`, if a notice lists one of them or has
    /// `name` as its title.
    #[must_use]
    pub fn suggest(
        &self,
        page: &StatusPage,
        posts: &[Post],
        own: &[MonitorId],
        name: &str,
        started_at: Time,
        has_recovered: bool,
    ) -> Option<Suggestion> {
        let name = title(name, &mut Problems::none());
        let mut notices = self.notices(posts);
        notices
            .retain(|it| (name.is_some() && it.has_title(name.as_deref())) || self.lists(it, own));
        // A notice without a post since the incident began may be about another problem, which continues.
        let is_recovery = |it: &&Notice<'_>| has_recovered && it.latest().at >= started_at;
        let notice = notices
            .iter()
            .find(is_recovery)
            .or(notices.iter().find(|it| it.is_open()))?;
        let mut suggestion = Suggestion {
            notice: notice.number,
            status: notice.current.status,
            recovered: Vec::new(),
        };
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
}
