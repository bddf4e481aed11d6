//! The API methods for heartbeats. Those for ping URLs and pings are in `ping`.

use std::collections::HashMap;
use std::sync::Arc;

use prost::Message as _;
use vigilmon_common::heartbeat::{
    Heartbeat, HeartbeatDraft, HeartbeatSpec, HeartbeatStatus, View, slug,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::objective::Relabeling;
use vigilmon_common::problem::Problems;
use vigilmon_engine::engine::RecentUptimes;
use vigilmon_proto::convert::heartbeat::{draft_noting, edited_noting, heartbeat_to_wire};
use vigilmon_proto::convert::uptime::recent_uptimes_to_wire;
use vigilmon_proto::convert::{span, updates_spec_field};
use vigilmon_proto::json::Selection;
use vigilmon_proto::v1;
use vigilmon_store::token;

use super::filter::Filter;
use super::ping_token::{self, ChosenToken};
use super::warnings::unrouted;
use super::{
    ApiError, Editor, Object, Reply, Result, Viewer, dependency, error, etag, names, page, ping,
};

pub(crate) async fn list(ctx: &Viewer, request: v1::ListHeartbeatsRequest) -> Result<Reply> {
    // A newer client may select fields that this version does not have.
    let (fields, _) = Selection::parse("Heartbeat", &request.fields);
    let page = list_page(ctx, request, &fields).await?.encode_to_vec();
    Ok(Reply::Message(fields.apply_to_items(page).into()))
}

/// A page of heartbeats with at least the selected fields.
pub(crate) async fn list_page(
    ctx: &Viewer,
    request: v1::ListHeartbeatsRequest,
    fields: &Selection,
) -> Result<v1::ListHeartbeatsResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let filter = Filter::from_request::<v1::HeartbeatStatus>(request.statuses, request.labels)?;
    let (found, total) = {
        let wire = |status: HeartbeatStatus| i32::from(v1::HeartbeatStatus::from(status));
        let directory = ctx.directory();
        let statuses = ctx.heartbeat_statuses().read();
        let status = |id: MonitorId| Some(wire(statuses.get(&id)?.status));
        let counts =
            HeartbeatStatus::WORST_FIRST.map(|it| (wire(it), ctx.heartbeat_statuses().count(it)));
        let total = filter.count(&directory, &counts, status, |it| it.heartbeat_count);
        let total = total.unwrap_or(directory.heartbeat_count());
        let later = directory.heartbeats_after(page.after());
        let matching = later.filter(|one| filter.matches(&one.spec.labels, || status(one.id)));
        let found: Vec<_> = matching.take(page.limit().min(total)).cloned().collect();
        (found, total)
    };
    let ids: Vec<MonitorId> = found.iter().map(|heartbeat| heartbeat.id).collect();
    let views = ctx.heartbeat_views(Some(ids.clone())).await?;
    let uptimes = match fields.includes("uptime") {
        true => ctx.recent_uptimes(&ids),
        false => HashMap::new(),
    };
    let wire = found
        .iter()
        .map(|one| to_wire(ctx, one, views.get(&one.id), uptimes.get(&one.id)));
    let (heartbeats, next_page_token) = page.fill(wire, |heartbeat| &heartbeat.name);
    Ok(v1::ListHeartbeatsResponse {
        heartbeats,
        next_page_token,
        total_size: i32::try_from(total).unwrap_or(i32::MAX),
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetHeartbeatRequest) -> Result<v1::Heartbeat> {
    let heartbeat = find(ctx, &request.r#ref)?;
    Ok(with_state(ctx, &heartbeat).await)
}

pub async fn create(ctx: &Editor, request: v1::CreateHeartbeatRequest) -> Result<v1::Heartbeat> {
    let spec = request.heartbeat.as_ref().and_then(|it| it.spec.as_ref());
    let paused = spec.is_some_and(v1::HeartbeatSpec::paused);
    let (draft, chosen) = new_draft(ctx, request)?;
    let (secret, token) = match chosen {
        Some(chosen) => (chosen.text, chosen.stored),
        None => token::for_pings(ctx.secret_key()),
    };
    let heartbeat = ctx.add_heartbeat(draft, token, paused).await?;
    Ok(v1::Heartbeat {
        ping_url: ping::url_for(ctx, &secret),
        ..after_change(ctx, None, &heartbeat).await
    })
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateHeartbeatRequest) -> Result<()> {
    let name = request.heartbeat.as_ref().map_or("", |it| &it.name);
    let taken = names::in_use(ctx, Object::Heartbeat, name, "");
    error::combine_problems(taken, new_draft(ctx, request))
}

pub async fn update(ctx: &Editor, request: v1::UpdateHeartbeatRequest) -> Result<v1::Heartbeat> {
    let input = error::required(request.heartbeat, "heartbeat")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let (id, version) = (stored.id.to_string(), etag(&input.etag));
    let (editor, former) = (ctx.clone(), Arc::clone(&stored));
    let spec = input
        .spec
        .as_ref()
        .filter(|_| updates_spec_field(&mask, "paused"));
    let paused = spec.and_then(|spec| spec.paused);
    let mut problems = Problems::none();
    let token = edited_token(ctx, &stored, &input, &mask, &mut problems).map(|it| it.stored);
    let edit =
        move |spec: &HeartbeatSpec| edited_draft(&editor, &former, spec, &input, &mask, problems);
    let heartbeat = ctx
        .update_heartbeat(&id, version, edit, paused, token)
        .await?;
    let mut wire = after_change(ctx, Some(&stored), &heartbeat).await;
    let former = slug(stored.spec.name.as_str());
    if former != wire.slug && ctx.ping_key().is_some() {
        wire.former_slug = former;
    }
    let change = Relabeling::new(&*stored, Some(&heartbeat.spec.labels));
    wire.warnings = super::objective::departures(ctx, &[change]);
    Ok(wire)
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateHeartbeatRequest) -> Result<()> {
    let input = error::required(request.heartbeat, "heartbeat")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let taken = names::in_use(ctx, Object::Heartbeat, &input.name, &request.r#ref);
    let mut problems = Problems::none();
    edited_token(ctx, &stored, &input, &mask, &mut problems);
    error::combine_problems(
        taken,
        edited_draft(ctx, &stored, &stored.spec, &input, &mask, problems),
    )
}

pub async fn delete(ctx: &Editor, request: v1::DeleteHeartbeatRequest) -> Result<()> {
    find(ctx, &request.r#ref)?;
    let version = etag(&request.etag);
    ctx.remove_heartbeat(&request.r#ref, version, request.prune_labels)
        .await
}

pub async fn pause(ctx: &Editor, request: v1::PauseHeartbeatRequest) -> Result<v1::Heartbeat> {
    set_paused(ctx, &request.r#ref, true).await
}

pub async fn resume(ctx: &Editor, request: v1::ResumeHeartbeatRequest) -> Result<v1::Heartbeat> {
    set_paused(ctx, &request.r#ref, false).await
}

pub async fn rotate_token(ctx: &Editor, request: v1::RotateTokenRequest) -> Result<v1::Heartbeat> {
    let overlap = request.overlap.as_ref().map(|wire| {
        let remedy = "use 0s to 30 days, or omit it for the default of 1 day";
        span(wire).ok_or_else(|| error::invalid_field("overlap", "is out of range", remedy))
    });
    let overlap = overlap.transpose()?;
    find(ctx, &request.r#ref)?;
    let (secret, token) = token::for_pings(ctx.secret_key());
    let heartbeat = ctx
        .rotate_ping_token(&request.r#ref, token, overlap)
        .await?;
    Ok(v1::Heartbeat {
        ping_url: ping::url_for(ctx, &secret),
        ..with_state(ctx, &heartbeat).await
    })
}

/// Finds a heartbeat by ID or name.
pub(crate) fn find(ctx: &Viewer, reference: &str) -> Result<Arc<Heartbeat>> {
    ctx.heartbeat(reference)
        .map_err(|error| match ctx.monitor(reference) {
            Ok(_) => ApiError::from(error).with_hint("this is a monitor: use `vigilmon monitor`"),
            Err(_) => error.into(),
        })
}

/// Converts and validates a new heartbeat and its ping token.
fn new_draft(
    ctx: &Editor,
    request: v1::CreateHeartbeatRequest,
) -> Result<(HeartbeatDraft, Option<ChosenToken>)> {
    let input = error::required(request.heartbeat, "heartbeat")?;
    let mut problems = Problems::none();
    let spec = input.spec.unwrap_or_default();
    let draft = draft_noting(&input.name, &spec, &mut problems);
    let token = ping_token::read_unused(ctx, spec.token.as_deref(), None, &mut problems);
    error::combine_problems(problems, ctx.directory().check_heartbeat(&draft, None))?;
    Ok((draft, token))
}

/// The ping token that an update sets.
fn edited_token(
    ctx: &Editor,
    stored: &Heartbeat,
    input: &v1::Heartbeat,
    mask: &[String],
    problems: &mut Problems,
) -> Option<ChosenToken> {
    let spec = input
        .spec
        .as_ref()
        .filter(|_| updates_spec_field(mask, "token"))?;
    ping_token::read_unused(ctx, spec.token.as_deref(), Some(stored.id), problems)
}

/// Applies an update to `spec`, the latest settings of `stored`, and validates the result.
fn edited_draft(
    ctx: &Viewer,
    stored: &Heartbeat,
    spec: &HeartbeatSpec,
    input: &v1::Heartbeat,
    mask: &[String],
    mut problems: Problems,
) -> Result<HeartbeatDraft, Problems> {
    let draft = edited_noting(spec, input, mask, &mut problems);
    let valid = ctx.directory().check_heartbeat(&draft, Some(stored));
    error::merge_problems(problems, valid).or(draft)
}

async fn set_paused(ctx: &Editor, reference: &str, paused: bool) -> Result<v1::Heartbeat> {
    let stored = find(ctx, reference)?;
    let heartbeat = ctx.pause_heartbeat(reference, paused).await?;
    Ok(after_change(ctx, Some(&stored), &heartbeat).await)
}

/// The response to a change, with the warning that it causes.
async fn after_change(
    ctx: &Viewer,
    stored: Option<&Heartbeat>,
    heartbeat: &Heartbeat,
) -> v1::Heartbeat {
    v1::Heartbeat {
        unheard: unrouted(ctx, stored.map(Into::into), heartbeat.into()),
        ..with_state(ctx, heartbeat).await
    }
}

async fn with_state(ctx: &Viewer, heartbeat: &Heartbeat) -> v1::Heartbeat {
    // A heartbeat that was just deleted has no state, but is still returned.
    let views = ctx.heartbeat_views(Some(vec![heartbeat.id])).await;
    let view = views.unwrap_or_default().remove(&heartbeat.id);
    let uptimes = ctx.recent_uptimes(&[heartbeat.id]);
    v1::Heartbeat {
        dependents: dependency::dependents(ctx, heartbeat.id),
        ..to_wire(ctx, heartbeat, view.as_ref(), uptimes.get(&heartbeat.id))
    }
}

fn to_wire(
    ctx: &Viewer,
    heartbeat: &Heartbeat,
    view: Option<&View>,
    uptime: Option<&RecentUptimes>,
) -> v1::Heartbeat {
    let mut wire = heartbeat_to_wire(heartbeat, ctx.project(), view, &|id| ctx.channel_name(id));
    wire.uptime = uptime.map(recent_uptimes_to_wire).unwrap_or_default();
    wire.spec.get_or_insert_default().depends_on =
        ctx.directory().names_of(&heartbeat.spec.depends_on);
    wire
}
