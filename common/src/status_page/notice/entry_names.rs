//! Resolves and validates the entry names of a new post.

use std::collections::BTreeSet;

use vigilmon_model::id::MonitorId;
use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;

use super::affected::labels;
use super::{Impact, Impacts, PageDetails, Post, PostDraft, title, title_key};
use crate::status_page::{Component, ENTRIES_MAX, StatusPage};

impl PageDetails {
    /// The impacts that a draft sets. Invalid entries are added to `problems`.
    pub fn draft_impacts(
        &self,
        page: &StatusPage,
        posts: &[Post],
        draft: &PostDraft,
        problems: &mut Problems,
    ) -> Impacts {
        let degraded = find_entries(page, "affects", &draft.affects, problems);
        let down = find_entries(page, "down", &draft.down, problems);
        let recovered = find_entries(page, "recovered", &draft.recovered, problems);
        let mut impacts = Impacts::from_iter(degraded.into_iter().map(|id| (id, Impact::Degraded)));
        impacts.extend(down.into_iter().map(|id| (id, Impact::Down)));

        let conflicting = labels(page, |keys| {
            keys.iter()
                .any(|id| recovered.contains(id) && impacts.contains_key(id))
        });
        if !conflicting.is_empty() {
            let names = conflicting.join("`, `");
            let message = format!("the post also lists `{names}` as degraded or down");
            problems.add("recovered", message, "list each entry once");
        }
        let title = title(&draft.title, &mut Problems::none());
        let notice = self.target(posts, title.as_deref(), draft.notice);
        let is_listed = |keys: &[MonitorId]| notice.as_ref().is_some_and(|it| self.lists(it, keys));
        let unlisted = labels(page, |keys| {
            keys.iter().any(|id| recovered.contains(id)) && !is_listed(keys)
        });
        // A backdated notice rejects the whole list.
        if !unlisted.is_empty() && draft.period.is_none() {
            let message = format!("this notice never listed `{}`", unlisted.join("`, `"));
            let remedy = "use the title of the open notice that affects the entry";
            problems.add("recovered", message, remedy);
        }
        impacts.extend(recovered.into_iter().map(|id| (id, Impact::Recovered)));
        impacts
    }
}

impl PostDraft {
    /// A warning if the post marks an entry that it does not list, because the two have the same monitor.
    #[must_use]
    pub fn shared_entries_warning(&self, page: &StatusPage) -> Option<String> {
        let components = page.components();
        let names = [&self.affects, &self.down, &self.recovered]
            .into_iter()
            .flatten();
        let listed: BTreeSet<_> = names.map(|it| name_key(it)).collect();
        let is_listed = |it: &Component<'_>| name_keys(it).any(|key| listed.contains(&key));
        let (listed, others): (Vec<_>, Vec<_>) = components.iter().partition(|it| is_listed(it));
        let marked = others
            .into_iter()
            .filter(|it| listed.iter().any(|listed| listed.keys == it.keys));
        let marked = Vec::from_iter(marked.map(|it| page.label(it.first)));
        (!marked.is_empty()).then(|| {
            let names = marked.join("`, `");
            format!("the post also marks `{names}`, because entries of the same monitor share their impacts")
        })
    }
}

/// The ways to specify an entry, in the form in which they are compared.
fn name_keys(entry: &Component<'_>) -> impl Iterator<Item = String> {
    let names = [
        entry.first.name.clone(),
        format!("{}/{}", entry.first.group, entry.first.name),
    ];
    let ids = entry.keys.iter().map(ToString::to_string);
    names.into_iter().chain(ids).map(|it| name_key(&it))
}

/// The keys of entries, by `[GROUP/]PUBLIC NAME` or ID. Unknown and ambiguous ones are added to `problems`.
fn find_entries(
    page: &StatusPage,
    field: &str,
    names: &[String],
    problems: &mut Problems,
) -> BTreeSet<MonitorId> {
    let (mut ids, mut errors) = (BTreeSet::new(), Vec::new());
    if names.len() > ENTRIES_MAX {
        let message = format!("too many entries ({})", names.len());
        problems.add(field, message, format!("list at most {ENTRIES_MAX}"));
        return ids;
    }
    let components = page.components();
    let entries: Vec<_> = components
        .iter()
        .map(|it| {
            (
                &it.keys,
                page.label(it.first),
                Vec::from_iter(name_keys(it)),
            )
        })
        .collect();
    for name in names.iter().map(|name| name.trim()) {
        let key = name_key(name);
        let exact = entries.iter().find(|(_, label, _)| label == name);
        let mut similar = entries
            .iter()
            .filter(|(.., spellings)| spellings.contains(&key));
        match exact.or_else(|| similar.next()) {
            Some((keys, ..)) if exact.is_some() || similar.all(|(other, ..)| other == keys) => {
                ids.extend(*keys);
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
        problems.add(field, errors.join(", "), remedy);
    }
    ids
}

/// The form in which names are compared: without case and whitespace.
fn name_key(name: &str) -> String {
    title_key(&composed(name)).split_whitespace().collect()
}
