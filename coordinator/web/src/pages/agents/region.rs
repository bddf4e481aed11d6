//! Adds a region to all monitors, removes it from them, changes its sharing, or deletes it.

use axum::extract::{Path, State};
use axum::http::StatusCode;
use vigilmon_api::api;
use vigilmon_api::api::{Admin, ApiError, Editor, Resources};
use vigilmon_common::quorum::Policy;

use crate::pages::forms::saved;
use crate::pages::{Frame, PageResult, Pages, RenderMode, error_page, see_other, unknown};

/// The most rejected monitors that the error page lists.
const LISTED_MAX: usize = 5;

/// Whether adding the region to all monitors would leave one with two regions and `majority`.
pub(super) fn would_make_two_regions(resources: &Resources, region: &str) -> bool {
    resources.monitors().any(|monitor| {
        let spec = &monitor.spec;
        matches!(&spec.regions[..], [only] if only.as_str() != region)
            && spec.quorum == Policy::Majority
            && spec.kind.as_str() != "script"
    })
}

pub(crate) async fn act(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path((id, action)): Path<(String, String)>,
) -> PageResult {
    let request = match action.as_str() {
        "assign" => request!(ReassignRegionRequest { new_region: id }),
        "unassign" => request!(ReassignRegionRequest { old_region: id }),
        "private" | "share" => {
            let (ctx, private) = (Admin::try_from(&*ctx)?, action == "private");
            let mut request = request!(UpdateRegionRequest { id, private });
            let mask = request.update_mask.get_or_insert_default();
            mask.paths.push("private".to_owned());
            api::fleet::update_region(&ctx, request).await?;
            return Ok(see_other("/agents"));
        }
        "remove" => {
            let ctx = Admin::try_from(&*ctx)?;
            api::fleet::delete_region(&ctx, request!(DeleteRegionRequest { id })).await?;
            return Ok(see_other("/agents"));
        }
        _ => return Ok(unknown("action")),
    };
    let problems = match api::config::reassign_region(&ctx, request).await {
        Ok(mut done) => {
            let frame = Frame::new(&pages, &ctx, "agents", "Agents");
            done.warnings.extend(saved::grouped_advice(&done.steps));
            return Ok(saved::respond(
                frame,
                &render_mode,
                "Regions updated",
                "/agents",
                done.warnings,
            ));
        }
        Err(ApiError::Invalid(problems)) => problems,
        Err(error) => return Err(error.into()),
    };
    let problems = problems.as_slice();
    let listed = problems.iter().take(LISTED_MAX);
    let listed = listed.map(|it| format!("Monitor “{}”: {}; {}.", it.field, it.message, it.remedy));
    let hint = match problems.len().saturating_sub(LISTED_MAX) {
        0 => String::new(),
        more => format!("Problems not shown: {more}."),
    };
    Ok(error_page(
        StatusCode::UNPROCESSABLE_ENTITY,
        "No monitor was changed",
        &listed.collect::<Vec<_>>().join(" "),
        &hint,
    ))
}
