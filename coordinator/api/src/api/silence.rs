//! The API methods for silences, quiet hours and maintenance windows.

use vigilmon_common::id::SilenceId;
use vigilmon_common::name::is_same;
use vigilmon_common::notify::matching::concerns;
use vigilmon_common::notify::rotation_gaps;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::Watched;
use vigilmon_common::silence::Silence;
use vigilmon_common::time::Time;
use vigilmon_proto::convert::silence::{draft_from_wire, edit_from_wire, silence_to_wire};
use vigilmon_proto::v1;

use super::warnings::with_remedies;
use super::{Editor, Object, Result, Viewer, error, subjects};

pub async fn create(ctx: &Editor, request: v1::CreateSilenceRequest) -> Result<v1::Silence> {
    let before = ctx.routing();
    let created = ctx.create_silence(draft_from_wire(request)?).await?;
    Ok(saved_to_wire(ctx, &created, &before))
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateSilenceRequest) -> Result<()> {
    let (draft, unsaved) = (draft_from_wire(request)?, SilenceId::from_bytes([0; 16]));
    draft.check(&*ctx.directory(), unsaved, &ctx.name(), ctx.now())?;
    Ok(())
}

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListSilencesRequest,
) -> Result<v1::ListSilencesResponse> {
    let (routing, now) = (ctx.routing(), ctx.now());
    let mut all: Vec<&Silence> = routing.silences.iter().collect();
    all.retain(|one| request.show_over || !one.is_over(now));
    if let Ok(heartbeat) = ctx.heartbeat(&request.monitor) {
        all.retain(|one| matches(one, &*heartbeat));
    } else if !request.monitor.is_empty() {
        let monitor = ctx.monitor(&request.monitor)?;
        all.retain(|one| matches(one, &*monitor));
    }
    let silences = all.into_iter().map(|one| to_wire(ctx, one)).collect();
    Ok(v1::ListSilencesResponse { silences })
}

pub async fn update(ctx: &Editor, request: v1::UpdateSilenceRequest) -> Result<v1::Silence> {
    let reference = request.r#ref.clone();
    let edit = edit_from_wire(request)?;
    let before = ctx.routing();
    let updated = ctx.update_silence(reference, edit.clone()).await?;
    let stored = before.silences.iter().find(|it| it.id == updated.id);
    let warning = stored.and_then(|it| edit.length_warning(it, &updated, ctx.now()));
    let mut wire = saved_to_wire(ctx, &updated, &before);
    wire.warnings.extend(warning);
    Ok(wire)
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateSilenceRequest) -> Result<()> {
    let stored = find(ctx, &request.r#ref)?;
    edit_from_wire(request)?.apply(&stored, &*ctx.directory(), ctx.now())?;
    Ok(())
}

/// Finds an active or scheduled silence by ID or name.
pub fn find(ctx: &Viewer, reference: &str) -> Result<Silence> {
    let (routing, now) = (ctx.routing(), ctx.now());
    let found = routing.silences.iter().find(|one| {
        (is_same(&one.name(), reference) || reference.parse() == Ok(one.id)) && !one.is_over(now)
    });
    let missing = || error::not_found(Object::Silence, reference);
    found.cloned().ok_or_else(missing)
}

pub async fn delete(ctx: &Editor, request: v1::DeleteSilenceRequest) -> Result<v1::Silence> {
    Ok(to_wire(ctx, &ctx.remove_silence(request.r#ref).await?))
}

fn matches<'a>(silence: &Silence, watched: impl Into<Watched<'a>>) -> bool {
    let watched = watched.into();
    concerns(silence, watched.name, watched.labels, watched.severity)
}

/// Warnings about the shifts in which a saved silence newly holds the alerts of whoever is on call.
fn shift_warnings(ctx: &Viewer, saved: &Silence, before: &Routing) -> Vec<String> {
    let now = ctx.now();
    let first = saved.windows_after(now).next();
    let Some(first) = first.filter(|_| !saved.channels.is_empty()) else {
        return Vec::new();
    };
    let (after, overrides) = (ctx.routing(), ctx.directory().overrides().clone());
    let period = first.starts_at..Time::FAR_FUTURE;
    let gaps =
        rotation_gaps::added_problems((before, &overrides), (&after, &overrides), period, now);
    with_remedies(gaps)
}

fn saved_to_wire(ctx: &Viewer, saved: &Silence, before: &Routing) -> v1::Silence {
    let warnings = shift_warnings(ctx, saved, before);
    let wire = to_wire(ctx, saved);
    v1::Silence {
        matches_nothing: subjects::with(ctx, |it| it.of_silence(saved).next().is_none()),
        warnings,
        ..wire
    }
}

pub(super) fn to_wire(ctx: &Viewer, silence: &Silence) -> v1::Silence {
    let missing_monitors = ctx.directory().missing_monitors(&silence.monitors);
    v1::Silence {
        missing_monitors,
        ..silence_to_wire(silence, &ctx.routing(), ctx.now())
    }
}
