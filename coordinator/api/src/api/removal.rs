//! What deleting monitors or heartbeats would do to the objects that refer to them.

use std::collections::BTreeSet;

use vigilmon_common::incident::Subject;
use vigilmon_common::notify::unrouted::Watched;
use vigilmon_common::objective::Relabeling;
use vigilmon_common::references::Edit;

use super::{Viewer, objective};

/// The effects on routes, silences, status pages and objectives.
#[must_use]
pub fn notes(ctx: &Viewer, removed: &[Watched<'_>]) -> Vec<String> {
    let edit = Edit::Remove(removed.iter().map(|it| (it.id, it.name.clone())).collect());
    let mut notes = ctx.directory().reference_notes(&edit, ctx.now());
    notes.extend(unresolved_pages(ctx, removed));
    let changes = removed.iter().map(|it| Relabeling::new(*it, None));
    notes.extend(objective::departures(ctx, &Vec::from_iter(changes)));
    notes
}

/// A note for each status page whose subscribers may be waiting for the end of an outage.
fn unresolved_pages(ctx: &Viewer, removed: &[Watched<'_>]) -> Vec<String> {
    let open = ctx.incidents(true);
    let subjects = open.iter().filter_map(|it| match &it.subject {
        Subject::Monitor(details) => Some(details.id),
        Subject::System(_) => None,
    });
    let removed = BTreeSet::from_iter(removed.iter().map(|it| it.id));
    let down = BTreeSet::from_iter(subjects.filter(|id| removed.contains(id)));
    let directory = ctx.directory();
    let pages = directory.status_pages().values().map(|it| &it.page);
    pages
        .filter(|page| {
            page.subscriptions && page.entries.iter().any(|it| down.contains(&it.watched))
        })
        .map(|page| {
            format!(
                "deleting an entry of status page `{}` sends no resolution; if subscribers were \
                 notified, post an update",
                page.slug
            )
        })
        .collect()
}
