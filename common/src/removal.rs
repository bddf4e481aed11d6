//! Decides which of the removed monitors and heartbeats of one name a definition restores, and which
//! routes and status pages of the others it lacks. [`crate::references::restore`] restores the references.
//!
//! References never move to a replacement, because it can be an unrelated object.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::{MonitorId, RouteId, StatusPageId};
use vigilmon_model::name::{Name, has_labels};

use crate::notify::channel::Route;
use crate::references::restore::RemovedReferences;
use crate::status_page::StatusPage;

type Labels = BTreeMap<String, String>;

/// Why an object was removed.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub enum Cause {
    /// Only an undo restores it.
    #[default]
    Explicit,
    /// With the labels that selected it, at least one.
    Pruned(Labels),
    UndoneCreation,
    UndoneRestoration,
}

impl Cause {
    /// A removal that no label selects is explicit.
    #[must_use]
    pub fn pruned_by(labels: Labels) -> Self {
        match labels.is_empty() {
            true => Self::Explicit,
            false => Self::Pruned(labels),
        }
    }

    /// Whether the `defined` labels show that a definition has the same owner as the removed object, which
    /// had the `former` labels. `applying` is the cause of the removals in the definition's own plan.
    #[must_use]
    pub fn has_same_owner(&self, former: &Labels, defined: &Labels, applying: &Self) -> bool {
        match (self, applying) {
            (Self::Explicit, _) => false,
            (Self::Pruned(by), _) => has_labels(defined, by),
            // An undo does not know which labels identify the owner, and one may be the mistake.
            (Self::UndoneCreation | Self::UndoneRestoration, Self::Pruned(by)) => {
                has_labels(former, by) && has_labels(defined, by)
            }
            (Self::UndoneCreation | Self::UndoneRestoration, _) => has_labels(defined, former),
        }
    }
}

/// Takes the removal to restore from those that a definition matches, which are ordered newest first.
///
/// That is the latest one. Undone creations come last, because undoing the creation of a replacement must
/// not hide the original. Among them, the one that lost the most routes and page entries comes first.
pub fn take_preferred<T>(
    matching: &mut Vec<T>,
    removal: impl Fn(&T) -> (&Cause, &RemovedReferences),
) -> Option<T> {
    let rank = |index: &usize| {
        let (cause, lost) = removal(&matching[*index]);
        (*cause == Cause::UndoneCreation).then_some(Reverse(lost.routes.len() + lost.entries.len()))
    };
    let index = (0..matching.len()).min_by_key(rank)?;
    Some(matching.remove(index))
}

/// Describes the routes and status pages that `lost` a removed object, and do not list the object that now
/// has its name.
#[must_use]
pub fn missing_referrers(
    (id, name): (MonitorId, &Name),
    lost: &RemovedReferences,
    routes: &BTreeMap<RouteId, Route>,
    pages: &BTreeMap<StatusPageId, StatusPage>,
) -> Vec<String> {
    let routes = lost.routes.iter().filter_map(|(id, _)| routes.get(id));
    let routes = routes.filter(|it| !it.monitors.is_empty() && !it.monitors.contains(name));
    let pages = lost.entries.iter().filter_map(|it| pages.get(&it.page));
    let pages = pages.filter(|page| !page.entries.iter().any(|it| it.watched == id));
    let routes = routes.map(|it| format!("route {}", it.name));
    let pages = pages.map(|it| format!("status page {}", it.slug));
    Vec::from_iter(BTreeSet::from_iter(routes.chain(pages)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(text: &str) -> Labels {
        let pairs = text.split(' ').filter_map(|it| it.split_once('='));
        pairs
            .map(|(key, value)| (key.into(), value.into()))
            .collect()
    }

    #[test]
    fn an_undone_object_needs_all_its_labels_or_those_that_prune() {
        for (former, defined, prune, expected) in [
            ("", "", "", true),
            ("", "team=web", "", true),
            ("", "team=web", "team=web", false),
            ("team=web", "team=web tier=1", "", true),
            ("team=web tier=1", "team=web tier=2", "", false),
            ("team=web tier=1", "team=web tier=2", "team=web", true),
            ("team=web", "team=data", "team=data", false),
            ("team=web", "team=data", "team=web", false),
        ] {
            let applying = Cause::pruned_by(labels(prune));
            for cause in [Cause::UndoneCreation, Cause::UndoneRestoration] {
                let actual = cause.has_same_owner(&labels(former), &labels(defined), &applying);
                assert_eq!(actual, expected, "{former} / {defined} / {prune}");
            }
        }
    }

    #[test]
    fn the_latest_removal_is_preferred_and_undone_creations_come_last() {
        let routed = RemovedReferences {
            routes: vec![(RouteId::from_bytes([1; 16]), 0)],
            ..RemovedReferences::default()
        };
        let all = [
            (Cause::UndoneCreation, RemovedReferences::default()),
            (
                Cause::pruned_by(labels("team=web")),
                RemovedReferences::default(),
            ),
            (Cause::UndoneRestoration, RemovedReferences::default()),
            (Cause::UndoneCreation, routed.clone()),
            (Cause::pruned_by(labels("team=web")), routed),
            (Cause::UndoneCreation, RemovedReferences::default()),
        ];
        let mut all = Vec::from_iter(all.into_iter().enumerate());
        let order = std::iter::from_fn(|| take_preferred(&mut all, |(_, it)| (&it.0, &it.1)));
        assert_eq!(Vec::from_iter(order.map(|it| it.0)), [1, 2, 4, 3, 0, 5]);
    }
}
