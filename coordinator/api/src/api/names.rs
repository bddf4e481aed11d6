//! Errors about names: one that is in use, and one that exists only in another case.

use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;

use super::{ApiError, Object, Result, Viewer};

/// A problem if `name` belongs to another resource than `own`, which is empty for a new resource.
/// Validators list it with the others. When a change is committed, the engine reports a conflict instead.
pub(super) fn in_use(ctx: &Viewer, object: Object, name: &str, own: &str) -> Problems {
    let id = |reference: &str| match object {
        Object::Channel => Some(ctx.directory().channel(reference)?.id.to_string()),
        Object::Route => Some(ctx.directory().route(reference)?.id.to_string()),
        Object::Objective => Some(ctx.directory().objective(reference)?.id.to_string()),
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

/// Adds a name that differs only in case to the error about an unknown one.
pub(super) fn with_suggestion<T>(ctx: &Viewer, result: Result<T>) -> Result<T> {
    result.map_err(|error| {
        if let ApiError::NotFound {
            object, reference, ..
        } = &error
            && let Some(name) = in_other_case(ctx, *object, reference)
        {
            return error.with_hint(&format!("did you mean `{name}`?"));
        }
        error
    })
}

fn in_other_case(ctx: &Viewer, object: Object, reference: &str) -> Option<String> {
    let directory = ctx.directory();
    let mut names: Box<dyn Iterator<Item = &str>> = match object {
        Object::Monitor | Object::Heartbeat => {
            let monitors = directory.monitors().map(|it| it.spec.name.as_str());
            Box::new(monitors.chain(directory.heartbeats().map(|it| it.spec.name.as_str())))
        }
        Object::Channel => Box::new(directory.channels().values().map(|it| it.name.as_str())),
        Object::Route => Box::new(directory.routes().values().map(|it| it.name.as_str())),
        Object::Objective => Box::new(directory.objectives().values().map(|it| it.name.as_str())),
        Object::StatusPage => Box::new(
            directory
                .status_pages()
                .values()
                .map(|it| it.page.slug.as_str()),
        ),
        _ => return None,
    };
    let wanted = reference.chars().flat_map(char::to_lowercase);
    let found = names.find(|name| {
        *name != reference && name.chars().flat_map(char::to_lowercase).eq(wanted.clone())
    });
    found.map(str::to_owned)
}
