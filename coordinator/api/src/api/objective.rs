//! The API methods that manage objectives and report their figures.

use vigilmon_common::id::{ObjectiveId, ProjectId};
use vigilmon_common::objective::{
    Objective, ObjectiveDraft, ObjectiveStats, Relabeling, check_count, departure_notes,
};
use vigilmon_common::text::excerpt;
use vigilmon_common::uptime::report::Month;
use vigilmon_proto::convert::objective::{
    draft_from_wire, figures_to_wire, objective_to_wire, updated,
};
use vigilmon_proto::v1;

use super::{Editor, Object, Result, Viewer, error, etag, names, page};

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListObjectivesRequest,
) -> Result<v1::ListObjectivesResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let measured = ctx.measure_objectives(month(&request.month)?).await?;
    let found = page.of(measured.iter(), |(it, _)| it.name.as_str());
    let wire = found.iter().map(|it| with_state(ctx, it));
    let (objectives, next_page_token) = page.fill(wire, |it| &it.name);
    Ok(v1::ListObjectivesResponse {
        objectives,
        next_page_token,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetObjectiveRequest) -> Result<v1::Objective> {
    let id = find(ctx, &request.r#ref)?.id;
    let measured = ctx.measure_objectives(month(&request.month)?).await?;
    let found = measured.iter().find(|(it, _)| it.id == id);
    let found = found.ok_or_else(|| error::not_found(Object::Objective, &request.r#ref))?;
    Ok(with_state(ctx, found))
}

pub async fn create(ctx: &Editor, request: v1::CreateObjectiveRequest) -> Result<v1::Objective> {
    let draft = draft_from_wire(error::required(request.objective, "objective")?);
    let saved = ctx.save_objective(draft, None).await?;
    Ok(with_warnings(ctx, &saved))
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateObjectiveRequest) -> Result<()> {
    let draft = draft_from_wire(error::required(request.objective, "objective")?);
    validate(ctx, &draft, "")
}

pub async fn update(ctx: &Editor, request: v1::UpdateObjectiveRequest) -> Result<v1::Objective> {
    // The fields outside the mask are copied from the stored ones, which would undo a concurrent update.
    let _turn = ctx.lock_applies().await;
    let expected = request.objective.as_ref().and_then(|it| etag(&it.etag));
    let (stored, draft) = edited_draft(ctx, request)?;
    let saved = ctx
        .save_objective(draft, Some((stored.id, expected)))
        .await?;
    let configuration = ctx.configuration();
    let unchanged = configuration
        .watched()
        .map(|it| Relabeling::new(it, Some(it.labels)));
    let notes = departure_notes([(&stored, &saved)], &Vec::from_iter(unchanged));
    let mut wire = with_warnings(ctx, &saved);
    wire.warnings.extend(notes);
    Ok(wire)
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateObjectiveRequest) -> Result<()> {
    let (stored, draft) = edited_draft(ctx, request)?;
    validate(ctx, &draft, &stored.id.to_string())
}

pub async fn delete(ctx: &Editor, request: v1::DeleteObjectiveRequest) -> Result<()> {
    ctx.remove_objective(&request.r#ref, etag(&request.etag))
        .await
}

/// Finds an objective by ID or name.
pub fn find(ctx: &Viewer, reference: &str) -> Result<Objective> {
    let found = ctx.directory().objective(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Objective, reference))
}

/// Describes the objectives that lose members through these changes.
#[must_use]
pub fn departures(ctx: &Viewer, changes: &[Relabeling<'_>]) -> Vec<String> {
    let directory = ctx.directory();
    let unchanged = directory.objectives().values().map(|it| (it, it));
    departure_notes(unchanged, changes)
}

/// Parses the month of a request, which is empty for the objectives' own windows.
pub fn month(text: &str) -> Result<Option<Month>> {
    let month = (!text.is_empty()).then(|| text.parse::<Month>());
    month.transpose().map_err(|error| {
        let message = format!("`{}` is not a valid month", excerpt(text));
        error::invalid_field("month", &message, &error.to_string())
    })
}

fn edited_draft(
    ctx: &Viewer,
    request: v1::UpdateObjectiveRequest,
) -> Result<(Objective, ObjectiveDraft)> {
    let input = error::required(request.objective, "objective")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let merged = updated(&objective_to_wire(&stored, ""), &input, &mask)?;
    Ok((stored, draft_from_wire(merged)))
}

/// `own` is the ID of the edited objective, or empty.
fn validate(ctx: &Viewer, draft: &ObjectiveDraft, own: &str) -> Result<()> {
    let mut problems = names::in_use(ctx, Object::Objective, &draft.name, own);
    let count = ctx.directory().objectives().len() + usize::from(own.is_empty());
    problems.extend(check_count(count));
    let checked = draft.check(
        ObjectiveId::from_bytes([0; 16]),
        ProjectId::DEFAULT,
        ctx.now(),
    );
    error::combine_problems(problems, checked)
}

fn with_warnings(ctx: &Viewer, objective: &Objective) -> v1::Objective {
    let configuration = ctx.configuration();
    v1::Objective {
        warnings: objective.warnings(configuration.watched().map(|it| it.labels)),
        ..objective_to_wire(objective, ctx.project())
    }
}

fn with_state(ctx: &Viewer, (objective, figures): &(Objective, ObjectiveStats)) -> v1::Objective {
    v1::Objective {
        state: Some(figures_to_wire(figures)),
        ..objective_to_wire(objective, ctx.project())
    }
}
