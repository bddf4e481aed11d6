//! The entries that a notice affects. This changes only their public status, and not their uptime,
//! incidents or alerts.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::MonitorId;
use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;

use super::{Notice, PageDetails, Post, title_key};
use crate::status_page::{
    ENTRIES_MAX, EntryStatus, PageEntry, PageEntryStatus, PublicStatus, StatusPage,
};

/// The entries that the open notices list, each with the time of its first post.
#[derive(Debug)]
pub struct Affected(BTreeMap<MonitorId, Time>);

impl Affected {
    /// The status that visitors see, given the measured one.
    #[must_use]
    pub fn status(&self, entry: MonitorId, measured: EntryStatus) -> EntryStatus {
        match self.0.get(&entry) {
            Some(&since) if !measured.standing.is_failing() => EntryStatus {
                standing: PageEntryStatus {
                    status: PublicStatus::Degraded,
                    since,
                },
                inactivity: None,
            },
            Some(_) | None => measured,
        }
    }
}

impl PageDetails {
    #[must_use]
    pub fn affected(&self, posts: &[Post]) -> Affected {
        let mut entries = BTreeMap::new();
        for post in self
            .open_notices(posts)
            .iter()
            .flat_map(|notice| &notice.posts)
        {
            for id in self.affects(post.number) {
                let since = entries.entry(id).or_insert(post.at);
                *since = post.at.min(*since);
            }
        }
        Affected(entries)
    }

    /// The current public names of the entries that a post lists, in display order.
    #[must_use]
    pub fn affected_names(&self, page: &StatusPage, post: u64) -> Vec<String> {
        let ids = self.affects(post);
        let listed = page
            .entries
            .iter()
            .filter(|entry| ids.contains(&entry.watched));
        listed.map(|entry| page.label(entry)).collect()
    }

    /// Copies the entries of a post to the next one of its open notice, before the limit removes it.
    pub(super) fn pass_on_affected(&mut self, posts: &[Post], number: u64) {
        let ids = self.affects(number);
        let notice = self.notice(posts, number).filter(Notice::is_open);
        let next = notice.and_then(|notice| Some(notice.posts.get(1)?.number));
        if let Some(details) = next.and_then(|next| self.posts.get_mut(&next)) {
            details.affects.extend(ids);
        }
    }

    fn affects(&self, post: u64) -> BTreeSet<MonitorId> {
        let details = self.posts.get(&post);
        details.map(|it| it.affects.clone()).unwrap_or_default()
    }
}

/// Finds entries by `[GROUP/]PUBLIC NAME` or ID. Unknown and ambiguous ones are added to `problems`.
pub fn affected_entries(
    page: &StatusPage,
    names: &[String],
    problems: &mut Problems,
) -> BTreeSet<MonitorId> {
    let (mut ids, mut errors) = (BTreeSet::new(), Vec::new());
    if names.len() > ENTRIES_MAX {
        let message = format!("too many entries ({})", names.len());
        problems.add("affects", message, format!("list at most {ENTRIES_MAX}"));
        return ids;
    }
    let keys = |entry: &PageEntry| {
        [
            name_key(&entry.name),
            name_key(&format!("{}/{}", entry.group, entry.name)),
            name_key(&entry.watched.to_string()),
        ]
    };
    let entries = page.entries.iter();
    let entries: Vec<_> = entries
        .map(|entry| (entry.watched, page.label(entry), keys(entry)))
        .collect();
    for name in names.iter().map(|name| name.trim()) {
        let key = name_key(name);
        let exact = entries.iter().find(|(_, label, _)| label == name);
        let mut similar = entries.iter().filter(|(.., keys)| keys.contains(&key));
        match exact.or_else(|| similar.next()) {
            Some((id, ..)) if exact.is_some() || similar.all(|(other, ..)| other == id) => {
                ids.insert(*id);
            }
            Some(_) => errors.push(format!("`{}` matches several entries", excerpt(name))),
            None => errors.push(format!("`{}` is not an entry of this page", excerpt(name))),
        }
    }
    if !errors.is_empty() {
        let valid: Vec<_> = entries
            .iter()
            .map(|(_, label, _)| format!("`{label}`"))
            .collect();
        let remedy = if valid.is_empty() {
            "add entries to the page first".to_owned()
        } else {
            format!(
                "specify each entry separately, as one of {}",
                valid.join(", ")
            )
        };
        problems.add("affects", errors.join(", "), remedy);
    }
    ids
}

/// The form in which names are compared: without case and whitespace.
fn name_key(name: &str) -> String {
    title_key(&composed(name)).split_whitespace().collect()
}
