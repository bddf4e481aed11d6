//! The API methods for monitors and on-demand checks.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use tokio::sync::oneshot;
use tokio_stream::wrappers::ReceiverStream;
use vigilmon_common::certificate::Revocation;
use vigilmon_common::decide::View;
use vigilmon_common::fleet::coverage::quorum_warning;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{Monitor, MonitorDraft, MonitorSpec, MovedSecrets};
use vigilmon_common::objective::Relabeling;
use vigilmon_common::problem::Problems;
use vigilmon_engine::engine::{CheckRow, CheckTarget, RecentUptimes};
use vigilmon_proto::convert::monitor::{
    draft_over, edited_masked, edited_noting, monitor_to_wire, state_to_wire,
};
use vigilmon_proto::convert::outcome::outcome_to_wire;
use vigilmon_proto::convert::spec::{mask_for_viewer, moved_secrets};
use vigilmon_proto::convert::uptime::recent_uptimes_to_wire;
use vigilmon_proto::convert::{duration, timestamp, updates_spec_field};
use vigilmon_proto::v1::check_monitor_request::Target;
use vigilmon_proto::v1::{self};

use super::warnings::{add_warning, unrouted};
use super::{
    ApiError, Editor, Object, RequiredRole, Result, Streaming, Viewer, dependency, error, etag,
    names,
};

mod list;

pub(crate) use list::{list, list_page};

/// The name under which an unsaved monitor is checked.
pub const INLINE_CHECK_NAME: &str = "check";

pub(crate) async fn get(ctx: &Viewer, request: v1::GetMonitorRequest) -> Result<v1::Monitor> {
    let monitor = find(ctx, &request.r#ref)?;
    Ok(with_state(ctx, &monitor).await)
}

pub(crate) async fn create(ctx: &Editor, request: v1::CreateMonitorRequest) -> Result<v1::Monitor> {
    create_from(ctx, request, None).await
}

/// Like [`create`], but each `…` stands for the corresponding secret of `source`.
pub async fn create_from(
    ctx: &Editor,
    request: v1::CreateMonitorRequest,
    source: Option<&Monitor>,
) -> Result<v1::Monitor> {
    let input = error::required(request.monitor, "monitor")?;
    let spec = input.spec.unwrap_or_default();
    let draft = draft(ctx, &input.name, &spec, source)?;
    let monitor = ctx
        .add_monitor(draft, request.paused || spec.paused())
        .await?;
    Ok(after_change(ctx, None, &monitor).await)
}

pub(crate) async fn validate_create(ctx: &Editor, request: v1::CreateMonitorRequest) -> Result<()> {
    let input = error::required(request.monitor, "monitor")?;
    let valid = validate_from(ctx, &input.name, &input.spec.unwrap_or_default(), None);
    error::combine_problems(names::in_use(ctx, Object::Monitor, &input.name, ""), valid)
}

/// Validates a complete monitor in which each `…` stands for the corresponding secret of `source`.
pub fn validate_from(
    ctx: &Editor,
    name: &str,
    spec: &v1::MonitorSpec,
    source: Option<&Monitor>,
) -> Result<()> {
    let draft = draft(ctx, name, spec, source)?;
    validate_complete(ctx, &draft, source.map(|source| &source.spec))?;
    Ok(())
}

pub async fn update(ctx: &Editor, request: v1::UpdateMonitorRequest) -> Result<v1::Monitor> {
    let input = error::required(request.monitor, "monitor")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let (id, version) = (stored.id.to_string(), etag(&input.etag));
    let has_edit = request.paused.is_none() || !mask.is_empty();
    let spec = input
        .spec
        .as_ref()
        .filter(|_| updates_spec_field(&mask, "paused"));
    let paused = request.paused.or(spec.and_then(|spec| spec.paused));
    let (report_moved, mut moved) = oneshot::channel();
    let editor = ctx.clone();
    // Checked inside the edit, so that a concurrent update cannot add a secret unnoticed.
    let edit = move |stored: &MonitorSpec| {
        let (draft, moved) = edited_draft(&editor, stored, &input, &mask)?;
        if let Some(moved) = moved {
            // Fails only if the client has disconnected.
            let _ = report_moved.send(moved);
        }
        Ok(draft)
    };
    let edit = has_edit.then_some(edit);
    let open = ctx.open_incident_of(stored.id);
    let monitor = ctx.change_monitor(&id, version, edit, paused).await?;
    let mut response = after_change(ctx, Some(&stored), &monitor).await;
    if open.is_some_and(|it| dependency::is_detached(ctx, stored.id, &it)) {
        add_warning(
            &mut response.advice,
            "this releases the notifications that a dependency held",
        );
    }
    let change = Relabeling::new(&*stored, Some(&monitor.spec.labels));
    for note in super::objective::departures(ctx, &[change]) {
        add_warning(&mut response.advice, &note);
    }
    if let Ok(moved) = moved.try_recv() {
        add_warning(&mut response.advice, &moved.warning());
    }
    Ok(response)
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateMonitorRequest) -> Result<()> {
    let input = error::required(request.monitor, "monitor")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    if request.paused.is_some() && mask.is_empty() {
        return Ok(());
    }
    let edited = edited_draft(ctx, &stored.spec, &input, &mask);
    let valid = edited.and_then(|(draft, _)| validate_edit(ctx, &draft, &stored.spec));
    error::combine_problems(
        names::in_use(ctx, Object::Monitor, &input.name, &request.r#ref),
        valid,
    )
}

pub async fn delete(ctx: &Editor, request: v1::DeleteMonitorRequest) -> Result<()> {
    find(ctx, &request.r#ref)?;
    let version = etag(&request.etag);
    ctx.remove_monitor(&request.r#ref, version, request.prune_labels)
        .await
}

pub async fn pause(ctx: &Editor, request: v1::PauseMonitorRequest) -> Result<v1::Monitor> {
    set_paused(ctx, &request.r#ref, true).await
}

pub async fn resume(ctx: &Editor, request: v1::ResumeMonitorRequest) -> Result<v1::Monitor> {
    set_paused(ctx, &request.r#ref, false).await
}

pub(crate) async fn check(
    ctx: &Editor,
    request: v1::CheckMonitorRequest,
) -> Result<Streaming<v1::CheckRow>> {
    let rows = check_from(ctx, request, None)?;
    Ok(Streaming::new(rows.map(|row| row_to_wire(&row))))
}

pub(crate) async fn validate_check(ctx: &Editor, request: v1::CheckMonitorRequest) -> Result<()> {
    match error::required(request.target, "target")? {
        Target::Ref(_) => Ok(()),
        Target::Spec(spec) => validate_from(ctx, INLINE_CHECK_NAME, &spec, None),
    }
}

/// Starts an on-demand check. In an inline specification, each `…` stands for the corresponding secret
/// of `source`.
pub fn check_from(
    ctx: &Editor,
    request: v1::CheckMonitorRequest,
    source: Option<&Monitor>,
) -> Result<BoxStream<'static, CheckRow>> {
    let target = match error::required(request.target, "target")? {
        Target::Ref(reference) => CheckTarget::Monitor(reference),
        Target::Spec(spec) => {
            let mut draft = draft(ctx, INLINE_CHECK_NAME, &spec, source)?;
            // The interval limits the timeout.
            draft.every = draft
                .every
                .or(Some(ctx.project_settings().default_interval()));
            // Parents do not affect a check, and one of them may have the placeholder name.
            draft.depends_on = None;
            CheckTarget::Inline(Box::new(draft))
        }
    };
    ctx.admit_on_demand()?;
    let (count, rows) = ctx.check(target)?;
    Ok(ReceiverStream::new(rows).take(count).boxed())
}

pub(crate) async fn state(ctx: &Viewer, request: v1::GetStateRequest) -> Result<v1::MonitorState> {
    let monitor = find(ctx, &request.r#ref)?;
    let view = ctx.view(monitor.id).await?;
    let mut state = state_to_wire(monitor.id, &monitor.spec, &view);
    add_remarks(ctx, monitor.id, &mut state);
    Ok(state)
}

/// Why the checks of a monitor that is up may not reach the application.
pub fn hint(ctx: &Viewer, id: MonitorId) -> Option<String> {
    ctx.status_notes().read().get(&id)?.hint.as_deref().cloned()
}

/// The revocation of a certificate that the monitor's regions last saw.
pub fn revocation(ctx: &Viewer, id: MonitorId) -> Option<Arc<Revocation>> {
    ctx.status_notes().read().get(&id)?.revocation.clone()
}

fn add_remarks(ctx: &Viewer, id: MonitorId, state: &mut v1::MonitorState) {
    state.hint = hint(ctx, id).unwrap_or_default();
    if let Some(revocation) = revocation(ctx, id) {
        state.certificate_revoke_time = Some(timestamp(revocation.at));
        revocation.host().clone_into(&mut state.revoked_host);
    }
}

/// Adds the fields that come from neither the monitor nor its view.
fn complete(ctx: &Viewer, id: MonitorId, uptime: Option<&RecentUptimes>, wire: &mut v1::Monitor) {
    wire.uptime = uptime.map(recent_uptimes_to_wire).unwrap_or_default();
    if let Some(state) = &mut wire.state {
        add_remarks(ctx, id, state);
    }
}

/// Validates an edit, including the project's minimum interval.
fn validate_edit(
    ctx: &Editor,
    draft: &MonitorDraft,
    stored: &MonitorSpec,
) -> Result<MonitorSpec, Problems> {
    let check = |draft: &MonitorDraft| ctx.check_replacement(draft, Some(&stored.name));
    ctx.project_settings()
        .check_monitor(draft, Some(stored), check)
}

/// Like [`validate_edit`], for a draft that is new, a copy of `source` or an edit of it. A copy may
/// depend on its source, so only a draft with the same name counts as an edit.
fn validate_complete(
    ctx: &Editor,
    draft: &MonitorDraft,
    source: Option<&MonitorSpec>,
) -> Result<MonitorSpec, Problems> {
    let replaces = source.map(|source| &source.name);
    let replaces = replaces.filter(|name| draft.name.as_deref() == Some(name.as_str()));
    let check = |draft: &MonitorDraft| ctx.check_replacement(draft, replaces);
    ctx.project_settings().check_monitor(draft, source, check)
}

/// Converts a complete monitor. Not even an admin may send the secrets of `source` to another
/// destination, because the check would run before any warning is seen.
fn draft(
    ctx: &Editor,
    name: &str,
    spec: &v1::MonitorSpec,
    source: Option<&Monitor>,
) -> Result<MonitorDraft> {
    let source = source.map(|source| &source.spec);
    let mut problems = Problems::none();
    let draft = draft_over(name, spec, source, &mut problems);
    ctx.project_settings()
        .check_monitor_patterns(&draft, source)?;
    draft.check_new_url(source, &mut problems);
    if let Some(moved) = source.and_then(|source| moved_secrets(source, spec, &draft)) {
        problems.extend(moved.problems());
    }
    // Otherwise the engine validates the draft, including the address policy.
    if !problems.is_empty() {
        error::combine_problems(problems, validate_complete(ctx, &draft, source))?;
    }
    Ok(draft)
}

/// Applies an update, and finds the stored secrets that it would send to another destination, which only
/// an admin may do. If it fails, the error includes the problems that the engine would find.
fn edited_draft(
    ctx: &Editor,
    stored: &MonitorSpec,
    input: &v1::Monitor,
    mask: &[String],
) -> Result<(MonitorDraft, Option<MovedSecrets>), Problems> {
    let mut problems = Problems::none();
    let draft = edited_noting(stored, input, mask, &mut problems);
    ctx.project_settings()
        .check_monitor_patterns(&draft, Some(stored))?;
    draft.check_new_url(Some(stored), &mut problems);
    let moved = moved_secrets(stored, &edited_masked(stored, input, mask), &draft);
    if let Some(moved) = moved
        .as_ref()
        .filter(|_| !ctx.has_role(RequiredRole::Admin))
    {
        problems.extend(moved.problems());
    }
    if !problems.is_empty() {
        return Err(error::merge_problems(
            problems,
            validate_edit(ctx, &draft, stored),
        ));
    }
    Ok((draft, moved))
}

fn to_wire(
    ctx: &Viewer,
    monitor: &Monitor,
    view: Option<&View>,
    uptime: Option<&RecentUptimes>,
) -> v1::Monitor {
    let mut wire = monitor_to_wire(monitor, ctx.project(), view, &|id| ctx.channel_name(id));
    complete(ctx, monitor.id, uptime, &mut wire);
    let spec = wire.spec.get_or_insert_default();
    spec.depends_on = ctx.directory().names_of(&monitor.spec.depends_on);
    mask_for_role(ctx, spec);
    wire
}

/// Masks the parts of a check that the caller may not read. Its secrets must already be masked.
pub fn mask_for_role(ctx: &Viewer, spec: &mut v1::MonitorSpec) {
    if !ctx.has_role(RequiredRole::Editor) {
        mask_for_viewer(spec);
    }
}

/// Finds a monitor by ID or name.
pub fn find(ctx: &Viewer, reference: &str) -> Result<Arc<Monitor>> {
    ctx.monitor(reference)
        .map_err(|error| match ctx.heartbeat(reference) {
            Ok(_) => {
                ApiError::from(error).with_hint("this is a heartbeat: use `vigilmon heartbeat`")
            }
            Err(_) => error.into(),
        })
}

async fn set_paused(ctx: &Editor, reference: &str, paused: bool) -> Result<v1::Monitor> {
    let stored = find(ctx, reference)?;
    let monitor = ctx.pause_monitor(reference, paused).await?;
    Ok(after_change(ctx, Some(&stored), &monitor).await)
}

/// The response to a change, with the warnings that it causes.
async fn after_change(ctx: &Viewer, stored: Option<&Monitor>, monitor: &Monitor) -> v1::Monitor {
    let mut wire = with_state(ctx, monitor).await;
    wire.unheard = unrouted(ctx, stored.map(Into::into), monitor.into());
    let with_agents = ctx.directory().regions_with_agents(ctx.now());
    if let Some(warning) = quorum_warning(&monitor.spec, &with_agents).filter(|_| !monitor.paused) {
        add_warning(&mut wire.advice, &warning);
    }
    if stored.is_none_or(|stored| stored.spec.regions != monitor.spec.regions)
        && let Some(notice) = ctx
            .directory()
            .default_regions()
            .omission(&monitor.spec.regions)
    {
        add_warning(&mut wire.advice, &notice);
    }
    for region in monitor.spec.regions.iter().filter(|_| !monitor.paused) {
        if let Some(warning) = ctx.directory().capacity_warning(region, 0) {
            add_warning(&mut wire.advice, &warning);
        }
    }
    wire
}

async fn with_state(ctx: &Viewer, monitor: &Monitor) -> v1::Monitor {
    // A monitor that was just deleted has no state, but is still returned.
    let view = ctx.view(monitor.id).await.ok();
    let uptimes = ctx.recent_uptimes(&[monitor.id]);
    v1::Monitor {
        dependents: dependency::dependents(ctx, monitor.id),
        ..to_wire(ctx, monitor, view.as_ref(), uptimes.get(&monitor.id))
    }
}

fn row_to_wire(row: &CheckRow) -> v1::CheckRow {
    let region = row.region.to_string();
    let agent = row
        .agent
        .as_ref()
        .map(|(_, name)| name.to_string())
        .unwrap_or_default();
    match &row.result {
        Ok(result) => {
            let (outcome, reason) = outcome_to_wire(&result.outcome);
            let expiry = result.certificate.as_ref();
            let name = expiry.and_then(|expiry| expiry.name());
            let expire_time = |of_domain: bool| {
                let expiry = expiry.filter(|expiry| expiry.is_domain() == of_domain);
                expiry.map(|expiry| timestamp(expiry.validity.not_after))
            };
            v1::CheckRow {
                certificate_expire_time: expire_time(false),
                domain_expire_time: expire_time(true),
                certificate_name: name.unwrap_or_default().to_owned(),
                region,
                agent,
                outcome: outcome.into(),
                reason,
                start_time: Some(timestamp(result.started)),
                took: Some(duration(result.duration)),
                phases: Some((&result.phases).into()),
                observation: result.observation.as_deref().map(Into::into),
            }
        }
        Err(reason) => v1::CheckRow {
            region,
            agent,
            outcome: v1::Outcome::Inconclusive.into(),
            reason: Some(reason.into()),
            ..v1::CheckRow::default()
        },
    }
}
