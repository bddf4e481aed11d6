//! The form for creating and editing an objective.

use std::fmt::Display;

use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_api::api::objective::{create, find, update, validate_create, validate_update};
use vigilmon_api::api::{self, Editor, Viewer};
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::objective::objective_to_wire;
use vigilmon_proto::keys::OBJECTIVE;
use vigilmon_proto::v1;

use super::PATH;
use crate::pages::forms::fields::{Form, FormValues, Group, Layout, field_layout};
use crate::pages::forms::form_page::{FormMode, FormRequest, Link, Stored, submit, version};
use crate::pages::{PageResult, Pages, RenderMode};

static LAYOUT: Layout = Layout {
    groups: &[Group {
        title: "",
        fields: &[
            field_layout("name", "Name").example("api").hint("The service that the objective covers."),
            field_layout("labels", "Labels").label_selector().example("service=api").hint(
                "The objective covers the monitors and heartbeats that have all of these labels. One key=value \
                 pair per line.",
            ),
            field_layout("target", "Uptime target in percent")
                .example("99.9")
                .hint("99.9 allows about 43 minutes of downtime in 30 days."),
            field_layout("window", "Window")
                .suggest(&["7d", "30d", "90d", "month"])
                .hint("The last 1d to 90d, or “month” for the calendar month."),
            field_layout("tz", "Time zone").time_zones().hint("Months start at midnight in this zone."),
        ],
    }],
};

pub(crate) async fn new(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
) -> Response {
    form_request(&pages, &ctx, render_mode, None).initial_response()
}

pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    handle_form(form_request(&pages, &ctx, render_mode, None), values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    Ok(form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?)).initial_response())
}

/// Updates an objective, unless it was changed concurrently.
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
    edited: Option<Stored<v1::Objective>>,
) -> FormRequest<'a, v1::Objective> {
    let new = || FormMode::New {
        heading: "New objective",
        form: "/new/objective".to_owned(),
        kinds: Vec::new(),
        original: None,
    };
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "reports",
        list: Link::to(PATH, "Objectives"),
        can_test: false,
        load,
        form: Form {
            table: &OBJECTIVE,
            kind: "",
            layout: &LAYOUT,
        },
        mode: edited.map_or_else(new, FormMode::Edited),
    }
}

fn load(ctx: &Viewer, reference: &str) -> api::Result<Stored<v1::Objective>> {
    let objective = find(ctx, reference)?;
    Ok(Stored {
        id: objective.id.to_string(),
        name: objective.name.to_string(),
        message: objective_to_wire(&objective, ""),
        version: objective.version,
        page: path(objective.id),
        form: format!("{PATH}/{}/edit", objective.id),
    })
}

/// The objective's anchor in the list.
fn path(id: impl Display) -> String {
    format!("{PATH}#o-{id}")
}

async fn handle_form(form: FormRequest<'_, v1::Objective>, values: FormValues) -> PageResult {
    if let Some(response) = form.skip_untouched(&values) {
        return Ok(response);
    }
    let mut problems = Problems::none();
    let settings = form.read(&values, &mut problems);
    if problems.is_empty() && form.is_stale(&values) {
        return form.conflict_response(values, &settings);
    }
    let objective = Some(v1::Objective {
        name: form.name(&values, &mut problems),
        etag: version(&values).to_string(),
        ..settings.clone()
    });
    let saved = if let Some(r#ref) = form.edited_id() {
        let request = request!(UpdateObjectiveRequest { r#ref, objective });
        submit(form.ctx, problems, request, validate_update, update).await
    } else {
        let request = request!(CreateObjectiveRequest { objective });
        submit(form.ctx, problems, request, validate_create, create).await
    };
    match saved {
        Ok(saved) => Ok(form.saved_response("Objective saved", &path(saved.id), saved.warnings)),
        Err(error) => form.error_response(values, &settings, error),
    }
}
