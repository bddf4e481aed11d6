//! The form for creating and editing a heartbeat.

use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_api::api;
use vigilmon_api::api::heartbeat::{create, update, validate_create, validate_update};
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::heartbeat::heartbeat_to_wire;
use vigilmon_proto::keys::HEARTBEAT;
use vigilmon_proto::v1;

use super::form_values::{propose_grace, read, select_schedule};
use crate::pages::forms::fields::{
    ANNOTATIONS, DEPENDENCIES, FieldLayout, Form, FormValues, Group, LABELS, Layout, NOTIFY,
    field_layout,
};
use crate::pages::forms::form_page::{FormMode, FormRequest, Link, Stored, submit, version};
use crate::pages::forms::saved::with_unrouted;
use crate::pages::heartbeats::path;
use crate::pages::monitors::monitor::form::{HEARTBEAT_PATH, kinds};
use crate::pages::{PageResult, Pages, RenderMode, see_other};

const RENAME_HINT: &str =
    "Renaming changes the slug URL. Jobs that ping the old slug receive a 404 response.";
const SCHEDULE_HINT: &str = "A new schedule starts when you save it.";

const GRACE: FieldLayout = field_layout("grace", "Grace period")
    .in_seconds()
    .default_text("automatic, up to 10m")
    .hint("How late a ping can be before an incident opens. Use 0s for none.");
const NEW_GRACE: FieldLayout = GRACE.default_text("automatic").script("grace");

#[rustfmt::skip] // One or two lines per field.
const fn main_fields(name_hint: &'static str, schedule_hint: &'static str, grace: FieldLayout) -> [FieldLayout; 9] {
    [
        field_layout("name", "Name").example("nightly-backup").hint(name_hint),
        field_layout("kind", "Schedule").hint(schedule_hint)
            .cases(&[("period", "Fixed interval"), ("cron", "Cron schedule")]),
        field_layout("every", "Interval").only_for("period").example("24h").suggest(&["1m", "5m", "1h", "24h", "7d"])
            .in_seconds().hint("How often the job runs, such as 5m, 1h30m or 7d. A number without a unit means seconds."),
        field_layout("cron", "Cron expression").only_for("cron").example("0 2 * * *").short()
            .hint("Minute, hour, day of month, month, day of week."),
        field_layout("tz", "Time zone").only_for("cron").time_zones().short().hint(""),
        grace,
        field_layout("severity", "Severity").hint(""),
        NOTIFY,
        LABELS,
    ]
}

#[rustfmt::skip] // One or two lines per field.
const ADVANCED: Group = Group {
    title: "Advanced",
    fields: &[
        field_layout("max_run", "Maximum run time").default_text("no limit")
            .hint("An incident opens if a run takes longer. The job must send a start ping."),
        field_layout("alarm_before_first_ping", "Alert if the first ping never arrives").hint(""),
        field_layout("post_only", "Accept only POST requests").hint("Opening the URL does not send a ping."),
    ],
};

/// The layouts differ only in their hints and in the default grace period.
macro_rules! layout {
    ($name_hint:expr, $schedule_hint:expr, $grace:expr) => {
        Layout {
            groups: &[
                Group {
                    title: "",
                    fields: &main_fields($name_hint, $schedule_hint, $grace),
                },
                DEPENDENCIES,
                ANNOTATIONS,
                ADVANCED,
            ],
        }
    };
}

static NEW: Layout = layout!("", "", NEW_GRACE);
static EDIT: Layout = layout!("", SCHEDULE_HINT, GRACE);
static EDIT_WITH_SLUG: Layout = layout!(RENAME_HINT, SCHEDULE_HINT, GRACE);

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
) -> Response {
    form_request(&pages, &ctx, render_mode, None).initial_response()
}

/// Creates a heartbeat and redirects to its page, which shows the ping URL.
pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    mut values: FormValues,
) -> PageResult {
    propose_grace(&mut values);
    handle_form(form_request(&pages, &ctx, render_mode, None), values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let stored = load(&ctx, &reference)?;
    let request = form_request(&pages, &ctx, render_mode, Some(stored));
    let mut values = FormValues::default();
    if let FormMode::Edited(stored) = &request.mode {
        values = request.filled(stored);
        select_schedule(&request.form, &stored.message, &mut values);
    }
    Ok(request.respond(&values, &Problems::none()))
}

/// Updates a heartbeat, unless someone else changed it in the meantime.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let request = form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?));
    handle_form(request, values).await
}

fn form_request<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    render_mode: RenderMode,
    edited: Option<Stored<v1::HeartbeatSpec>>,
) -> FormRequest<'a, v1::HeartbeatSpec> {
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "heartbeats",
        list: Link::to("/heartbeats", "Heartbeats"),
        can_test: false,
        load,
        form: Form {
            table: &HEARTBEAT,
            kind: "",
            layout: match &edited {
                Some(_) if ctx.resources().has_ping_key() => &EDIT_WITH_SLUG,
                Some(_) => &EDIT,
                None => &NEW,
            },
        },
        mode: match edited {
            Some(stored) => FormMode::Edited(stored),
            None => FormMode::New {
                heading: "New heartbeat",
                form: HEARTBEAT_PATH.to_owned(),
                kinds: kinds(HEARTBEAT_PATH),
                original: None,
            },
        },
    }
}

fn load(ctx: &Viewer, reference: &str) -> api::Result<Stored<v1::HeartbeatSpec>> {
    let heartbeat = ctx.heartbeat(reference)?;
    // Channels by ID.
    let wire = heartbeat_to_wire(&heartbeat, "", None, &|_| None);
    let message = v1::HeartbeatSpec {
        depends_on: ctx.resources().names_of(&heartbeat.spec.depends_on),
        ..wire.spec.unwrap_or_default()
    };
    Ok(Stored {
        id: wire.id,
        name: wire.name,
        message,
        version: heartbeat.version,
        page: path(heartbeat.id),
        form: format!("{}/edit", path(heartbeat.id)),
    })
}

async fn handle_form(
    form_request: FormRequest<'_, v1::HeartbeatSpec>,
    values: FormValues,
) -> PageResult {
    let stored = match &form_request.mode {
        FormMode::Edited(stored) => Some(&stored.message),
        FormMode::New { .. } => None,
    };
    let mut problems = Problems::none();
    let spec = read(&form_request.form, values.clone(), stored, &mut problems);
    let heartbeat = Some(v1::Heartbeat {
        name: form_request.name(&values, &mut problems),
        etag: version(&values).to_string(),
        spec: Some(spec.clone().with_explicit_annotations()),
        ..Default::default()
    });
    let saved = if let Some(r#ref) = form_request.edited_id() {
        let request = request!(UpdateHeartbeatRequest { r#ref, heartbeat });
        submit(form_request.ctx, problems, request, validate_update, update).await
    } else {
        let request = request!(CreateHeartbeatRequest { heartbeat });
        submit(form_request.ctx, problems, request, validate_create, create).await
    };
    match saved {
        // The page of a new heartbeat shows its ping URL and its recipients.
        Ok(saved) if stored.is_none() => Ok(see_other(&path(saved.id))),
        Ok(saved) => {
            let warnings = with_unrouted(saved.warnings, saved.unheard);
            Ok(form_request.saved_response("Heartbeat saved", &path(saved.id), warnings))
        }
        Err(error) => form_request.error_response(values, &spec, error),
    }
}

#[cfg(test)]
mod tests;
