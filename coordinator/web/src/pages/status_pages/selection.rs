//! Adds the monitors that are selected on the overview to the entries in a status page's form.

use vigilmon_api::api::Resources;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{ENTRIES_MAX, EntryParts};

use crate::pages::components::params::Params;

/// The maximum number of pages that the overview offers.
const OFFERED_MAX: usize = 200;

/// The ID and title of each page, newest first, because that is usually the one being built.
pub(crate) fn offered_pages(directory: &Resources) -> Vec<(String, String)> {
    let newest = directory.status_pages().values().rev().take(OFFERED_MAX);
    newest
        .map(|one| (one.page.id.to_string(), one.page.title.clone()))
        .collect()
}

/// Adds the selection to `entries`. An invalid group is omitted, and returned as a problem.
pub(super) fn add_selected(
    entries: &mut Vec<String>,
    params: &Params,
    directory: &Resources,
) -> Problems {
    let mut problems = Problems::none();
    let mut group = Vec::from_iter(params.one("entry_group").split_whitespace()).join(" ");
    if group.contains('=') {
        problems.add(
            "monitors",
            "a group name cannot contain `=`",
            "enter another group",
        );
        group.clear();
    }
    let public = Vec::from_iter(params.one("entry_name").split_whitespace()).join(" ");
    // One too many lets the form report the limit.
    let selected = params.all("monitor").take(ENTRIES_MAX + 1);
    for (_, name) in selected.filter_map(|id| directory.find_watched(id)) {
        add(entries, name.as_str(), &group, &public);
    }
    problems
}

/// An entry that is already listed keeps what is not specified. With a public name it loses its group,
/// because only entries of the same group are combined.
fn add(entries: &mut Vec<String>, name: &str, group: &str, public: &str) {
    let place = entries
        .iter()
        .position(|it| EntryParts::of(it).name == name);
    let kept = EntryParts::of(
        place
            .filter(|_| public.is_empty())
            .map_or("", |it| &entries[it]),
    );
    let or = |new: &str, old: Option<&str>| {
        Some(new)
            .filter(|it| !it.is_empty())
            .or(old)
            .map(str::to_owned)
    };
    let group = or(group, kept.group).map(|it| it + "/").unwrap_or_default();
    let public = or(public, kept.public)
        .map(|it| format!("={it}"))
        .unwrap_or_default();
    let entry = format!("{group}{name}{public}");
    match place {
        _ if entries.contains(&entry) => {}
        Some(place) => entries[place] = entry,
        None => entries.push(entry),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_entry_is_moved_instead_of_repeated() {
        let mut entries = vec!["Old/a=API".to_owned(), "Old/b".to_owned()];
        for (name, group) in [("a", "EU/West"), ("b", ""), ("c", "New"), ("d", "")] {
            add(&mut entries, name, group, "");
        }
        assert_eq!(entries, ["EU/West/a=API", "Old/b", "New/c", "d"]);
        for name in ["a", "b", "e"] {
            add(&mut entries, name, "", "Shop");
        }
        assert_eq!(entries, ["a=Shop", "b=Shop", "New/c", "d", "e=Shop"]);
    }
}
