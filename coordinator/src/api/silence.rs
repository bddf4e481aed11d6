//! Silences, quiet hours and maintenance.

use vigilmon_common::id::SilenceId;
use vigilmon_common::notify::matching::concerns;
use vigilmon_common::silence::Silence;
use vigilmon_proto::convert::silence::{draft_from_wire, silence_to_wire};
use vigilmon_proto::v1;

use super::{Editor, Result, Viewer};

pub(crate) async fn create(ctx: &Editor, request: v1::CreateSilenceRequest) -> Result<v1::Silence> {
    let draft = draft_from_wire(request)?;
    let made = ctx.create_silence(draft).await?;
    let wire = to_wire(ctx, &made);
    let directory = ctx.directory();
    let matches = directory
        .monitors()
        .any(|one| concerns(&made, &one.spec.name, &one.spec.labels, one.spec.severity))
        || directory
            .heartbeats()
            .any(|one| concerns(&made, &one.spec.name, &one.spec.labels, one.spec.severity));
    Ok(v1::Silence {
        matches_nothing: !matches,
        ..wire
    })
}

pub(crate) async fn validate_create(ctx: &Editor, request: v1::CreateSilenceRequest) -> Result<()> {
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
    if let Ok(job) = ctx.heartbeat(&request.monitor) {
        all.retain(|one| concerns(one, &job.spec.name, &job.spec.labels, job.spec.severity));
    } else if !request.monitor.is_empty() {
        let spec = &ctx.monitor(&request.monitor)?.spec;
        all.retain(|one| concerns(one, &spec.name, &spec.labels, spec.severity));
    }
    let silences = all.into_iter().map(|one| to_wire(ctx, one)).collect();
    Ok(v1::ListSilencesResponse { silences })
}

pub(crate) async fn delete(ctx: &Editor, request: v1::DeleteSilenceRequest) -> Result<v1::Silence> {
    Ok(to_wire(ctx, &ctx.remove_silence(request.r#ref).await?))
}

fn to_wire(ctx: &Viewer, silence: &Silence) -> v1::Silence {
    let missing_monitors = ctx.directory().missing_monitors(&silence.monitors);
    v1::Silence {
        missing_monitors,
        ..silence_to_wire(silence, &ctx.routing(), ctx.now())
    }
}
