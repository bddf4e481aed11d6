//! Reports a name that is in use as a field error, so that validators can list it with the others. When a
//! change is committed, the engine reports it as a conflict instead.

use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;

use super::{Object, Viewer};

/// A problem if `name` belongs to another resource than `own`, which is empty for a new resource.
pub(super) fn in_use(ctx: &Viewer, object: Object, name: &str, own: &str) -> Problems {
    let id = |reference: &str| match object {
        Object::Channel => Some(ctx.directory().channel(reference)?.id.to_string()),
        Object::Route => Some(ctx.directory().route(reference)?.id.to_string()),
        Object::StatusPage => Some(ctx.status_page(reference).ok()?.page.id.to_string()),
        Object::Region => {
            let region = Region::parse(reference).ok()?;
            ctx.directory()
                .regions()
                .contains_key(&region)
                .then(|| region.to_string())
        }
        // Monitors and heartbeats share one namespace.
        _ => Some(ctx.directory().find_watched(reference)?.0.to_string()),
    };
    let mut problems = Problems::none();
    if id(name).is_some_and(|owner| Some(owner) != id(own)) {
        problems.add(
            "name",
            format!("`{name}` already exists"),
            "choose another name",
        );
    }
    problems
}
