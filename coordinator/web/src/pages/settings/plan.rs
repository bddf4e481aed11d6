//! The project's plan, and its usage of each quota.

use askama::Template;
use axum::extract::State;
use axum::response::Response;
use vigilmon_api::api::Viewer;
use vigilmon_common::duration;
use vigilmon_common::project::quota::Quota;

use super::NAV_ITEM;
use crate::pages::{Frame, Pages, RenderMode};

#[derive(Template)]
#[template(path = "pages/settings/plan.html", blocks = ["main"])]
struct PlanPage {
    frame: Frame,
    min_interval: Option<String>,
    rows: Vec<Row>,
}

struct Row {
    label: &'static str,
    quota: Quota,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> Response {
    let frame = Frame::new(&pages, &ctx, NAV_ITEM, "Plan and usage");
    let usage = ctx.usage();
    let resources = usage.resources.into_iter();
    let resources = resources.map(|(resource, quota)| (resource.label(), quota));
    let emails = usage.emails.map(|quota| ("Emails today (UTC)", quota));
    let page = PlanPage {
        min_interval: frame.project.limits().min_every.map(duration::format),
        frame,
        rows: resources
            .chain(emails)
            .map(|(label, quota)| Row { label, quota })
            .collect(),
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}
