//! The project's plan, and its usage of each quota. Operators also suspend and resume the project here.

use askama::Template;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use vigilmon_api::api::{self, Operator, Viewer};
use vigilmon_common::duration;
use vigilmon_common::project::Suspension;
use vigilmon_common::project::quota::Quota;
use vigilmon_proto::v1;

use super::{FormErrors, NAV_ITEM};
use crate::pages::forms::fields::FormValues;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

#[derive(Template)]
#[template(path = "pages/settings/plan.html", blocks = ["main"])]
struct PlanPage {
    frame: Frame,
    min_interval: Option<String>,
    rows: Vec<Row>,
    /// The suspension reason that was rejected.
    reason: String,
    errors: FormErrors,
    /// Who is notified of the suspension.
    notice: String,
}

struct Row {
    label: &'static str,
    quota: Quota,
}

impl PlanPage {
    fn new(pages: &Pages, ctx: &Viewer) -> Self {
        let frame = Frame::new(pages, ctx, NAV_ITEM, "Plan and usage");
        let usage = ctx.usage();
        let resources = usage.resources.into_iter();
        let resources = resources.map(|(resource, quota)| (resource.label(), quota));
        let emails = usage.emails.map(|quota| ("Emails today (UTC)", quota));
        Self {
            min_interval: frame.project.limits().min_every.map(duration::format),
            frame,
            rows: resources
                .chain(emails)
                .map(|(label, quota)| Row { label, quota })
                .collect(),
            reason: String::new(),
            errors: FormErrors::none(),
            notice: String::new(),
        }
    }

    fn respond(&self, render_mode: &RenderMode) -> Response {
        let response = render_mode.respond(&self.frame, self, &self.as_main());
        (self.errors.status(), response).into_response()
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> Response {
    PlanPage::new(&pages, &ctx).respond(&render_mode)
}

pub(crate) async fn suspend(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    let (ctx, input) = (Operator::try_from(&ctx)?, values.one("suspension_reason"));
    // An empty reason would resume the project.
    let page = match Suspension::parse_reason(input) {
        Ok(reason) => {
            let emailed = set_reason(&ctx, reason).await?.emailed_admins.join(", ");
            PlanPage {
                notice: match emailed.as_str() {
                    "" => "Nobody was emailed, which requires an SMTP server and an admin with an \
                           account. Notify the project's users yourself."
                        .to_owned(),
                    admins => format!("An email is being sent to {admins}."),
                },
                ..PlanPage::new(&pages, &ctx)
            }
        }
        Err(problems) => PlanPage {
            reason: input.to_owned(),
            errors: FormErrors(problems),
            ..PlanPage::new(&pages, &ctx)
        },
    };
    Ok(page.respond(&render_mode))
}

pub(crate) async fn resume(ctx: Viewer) -> PageResult {
    set_reason(&Operator::try_from(&ctx)?, String::new()).await?;
    Ok(see_other("/settings/plan"))
}

async fn set_reason(ctx: &Operator, reason: String) -> api::Result<v1::Project> {
    let request = request!(UpdateProjectRequest {
        name: ctx.project().to_owned(),
        suspension_reason: Some(reason)
    });
    api::project::update(ctx, request).await
}
