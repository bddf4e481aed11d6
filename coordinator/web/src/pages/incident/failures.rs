//! The failed checks on an incident's page.

use vigilmon_api::api::{self, Viewer};
use vigilmon_common::incident::Incident;
use vigilmon_common::incident::failures::RegionCheck;
use vigilmon_proto::keys::without_flags;

use crate::pages::components::failure::FailedResponse;
use crate::pages::components::format::HtmlTime;

#[derive(Default)]
pub(super) struct FailuresView {
    pub(super) opening: Option<FailedCheck>,
    pub(super) others: Vec<FailedCheck>,
}

pub(super) struct FailedCheck {
    pub(super) at: HtmlTime,
    pub(super) region: String,
    pub(super) reason: String,
    pub(super) hint: String,
    pub(super) response: Option<FailedResponse>,
}

impl FailuresView {
    pub(super) async fn of(ctx: &Viewer, incident: &Incident) -> Self {
        let found = api::incident::failures(ctx, incident).await;
        let resources = ctx.resources();
        let view = |(region, result): &RegionCheck| {
            let monitor = resources.monitor_by_id(result.monitor)?.expand();
            Some(FailedCheck {
                at: HtmlTime::at(result.started),
                region: resources.display_name(region),
                reason: result.outcome.reason()?.to_string(),
                hint: without_flags(result.observation.as_ref().map_or("", |it| &it.hint)),
                response: FailedResponse::of_result(&monitor, result),
            })
        };
        let opening = found.opening.as_ref().and_then(view);
        let mut others: Vec<_> = found.others.iter().filter_map(view).collect();
        if let Some(shown) = opening.as_ref().and_then(|it| it.response.as_ref()) {
            for other in &mut others {
                other.response.take_if(|it| it.excerpt == shown.excerpt);
            }
        }
        Self { opening, others }
    }
}
