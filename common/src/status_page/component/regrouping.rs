//! Decides how an edit of a page moves outages and impacts, which are stored by key.
//!
//! They stay with their entry when its members change. Only a monitor that moves from one plain entry to
//! another takes them along.

use std::collections::BTreeSet;

use vigilmon_model::id::MonitorId;

use super::Component;

#[derive(Default)]
pub(in crate::status_page) struct Regrouping<'a> {
    /// The former keys whose state would pass to an unrelated component.
    pub(in crate::status_page) displaced: Vec<MonitorId>,
    /// The former and the current keys of a component. New members inherit its state, and can replace the others.
    pub(in crate::status_page) inherited: Vec<(&'a [MonitorId], &'a [MonitorId])>,
}

impl<'a> Regrouping<'a> {
    pub(in crate::status_page) fn new(
        former: &'a [Component<'a>],
        current: &'a [Component<'a>],
    ) -> Self {
        let (mut regrouping, mut pairs) = (Self::default(), Vec::new());
        for before in former {
            match successor(before, former, current) {
                Some(after) => pairs.push((before, after)),
                // A merged entry keeps its state. A removed one leaves none to a component that shared its member.
                None => regrouping
                    .displaced
                    .extend(before.keys.iter().filter(|key| {
                        let owner = current
                            .iter()
                            .find(|it| it.is_combined() && it.keys.contains(key));
                        owner.is_some_and(|owner| {
                            former
                                .iter()
                                .any(|it| it.has_name_of(owner) && it.members.contains(key))
                        })
                    })),
            }
        }
        let combined = pairs
            .iter()
            .filter(|(before, after)| before.is_combined() || after.is_combined());
        let combined_keys: BTreeSet<_> = combined
            .flat_map(|&(before, after)| [before, after])
            .chain(former.iter().chain(current).filter(|it| it.is_combined()))
            .flat_map(|it| &it.keys)
            .collect();
        let kept: BTreeSet<_> = pairs
            .iter()
            .flat_map(|(before, after)| before.keys.iter().filter(|it| after.keys.contains(it)))
            .collect();
        let has_moved = |key| !kept.contains(key) && current.iter().any(|it| it.keys.contains(key));
        for &(before, after) in pairs
            .iter()
            .filter(|(before, after)| before.keys != after.keys)
        {
            let mut keys = before.keys.iter().chain(&after.keys);
            if !keys.any(|it| combined_keys.contains(it)) && before.keys.iter().any(has_moved) {
                continue;
            }
            regrouping.displaced.extend(&before.keys);
            // Plain entries of the same monitor have the same state, and the other one keeps its own.
            let has_other_entry = pairs.iter().any(|(other_before, other)| {
                !other.has_name_of(after)
                    && other.keys == after.keys
                    && other_before.keys.iter().any(|it| after.keys.contains(it))
            });
            if !has_other_entry {
                regrouping.inherited.push((&before.keys, &after.keys));
            }
        }
        regrouping.displaced.retain(|it| !kept.contains(it));
        regrouping
    }
}

/// The component with the same name. If they share no member, a renamed one with the same members is preferred.
fn successor<'a>(
    before: &Component<'_>,
    former: &[Component<'_>],
    current: &'a [Component<'a>],
) -> Option<&'a Component<'a>> {
    let namesake = current.iter().find(|it| it.has_name_of(before));
    let is_member = |id| before.members.contains(id);
    let is_renamed = |after: &&'a Component<'a>| {
        after.members.len() == before.members.len()
            && after.members.iter().all(is_member)
            && !former.iter().any(|it| it.has_name_of(after))
    };
    namesake
        .filter(|it| it.members.iter().any(is_member))
        .or_else(|| current.iter().find(is_renamed))
        .or(namesake)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status_page::PageEntry;

    /// Parses `MONITOR=NAME` pairs, in which each monitor is one letter.
    fn entries(text: &str) -> Vec<PageEntry> {
        let entry = |text: &str| PageEntry {
            watched: MonitorId::from_bytes([text.as_bytes()[0]; 16]),
            group: String::new(),
            name: text[2..].to_owned(),
        };
        text.split(',').map(entry).collect()
    }

    #[test]
    fn state_stays_with_a_component_or_follows_a_plain_entry() {
        // The page before and after the edit, and the affected entries before and after it.
        for (before, after, affected, expected) in [
            ("a=API,b=Shop", "b=API,a=Shop", "API", "Shop"),
            ("a=API", "a=Old,b=API", "API", "Old"),
            ("a=API,c=Shop", "b=API,c=Shop", "API", "API"),
            ("a=API,b=Shop", "b=API", "API", "API"),
            ("a=API,b=Shop", "b=API,b=Shop", "API", ""),
            ("a=API,a=Search", "b=API,a=Search", "API", "API,Search"),
            ("a=API,a=Search", "b=API,b=Search", "API", "API,Search"),
            ("a=API,b=Shop", "a=Shop,b=Shop", "API", "Shop"),
            ("a=API,b=Shop", "c=API,a=Shop,b=Shop", "API", "API"),
            ("a=API,c=API", "a=API,c=API,c=Database", "API", "API"),
            ("a=API,c=API", "b=API,a=Other", "API", "API"),
            ("a=API,c=API,b=Shop", "b=API,a=Shop", "API", "API"),
            ("a=API,c=API,b=Shop", "b=API,a=Shop", "Shop", "Shop"),
            ("a=API,c=API,b=Shop", "b=API,d=Shop", "Shop", "Shop"),
            (
                "a=API,c=API,b=Beta,d=Beta",
                "a=Old,c=Old,b=API,d=API",
                "API",
                "Old",
            ),
            (
                "a=API,c=API,b=Beta,d=Beta",
                "a=Old,c=Old,b=API,d=API",
                "Beta",
                "API",
            ),
            (
                "d=API,d=Database",
                "a=API,d=API,d=DB",
                "API,Database",
                "API,DB",
            ),
            ("d=Database,a=API,d=API", "d=Database,d=API", "API", ""),
            ("d=Database,a=API,d=API", "a=API,d=API", "Database", ""),
        ] {
            let pages = [before, after].map(entries);
            let [former, current] = pages.each_ref().map(|it| Component::all(it));
            let marked = former
                .iter()
                .filter(|it| affected.split(',').any(|name| name == it.first.name));
            let stored: Vec<_> = marked.flat_map(|it| it.keys.clone()).collect();

            let Regrouping {
                displaced,
                inherited,
            } = Regrouping::new(&former, &current);
            let mut keys: Vec<_> = stored.iter().filter(|it| !displaced.contains(it)).collect();
            for (from, to) in inherited {
                if from.iter().any(|it| stored.contains(it)) {
                    keys.extend(to);
                }
            }
            let marked = current
                .iter()
                .filter(|it| it.keys.iter().any(|key| keys.contains(&key)));
            let names: Vec<_> = marked.map(|it| it.first.name.as_str()).collect();
            assert_eq!(names.join(","), expected, "{before} to {after}");
        }
    }
}
