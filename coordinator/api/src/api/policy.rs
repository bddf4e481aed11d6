//! The API method that replays a monitor's stored results under a proposed policy.

use std::sync::Arc;

use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::simulation::PERIOD_DEFAULT;
use vigilmon_common::uptime::Span;
use vigilmon_proto::convert::simulation::report_to_wire;
use vigilmon_proto::v1;

use super::{ApiError, Result, Viewer, error, uptime};

pub async fn simulate(
    ctx: &Viewer,
    request: v1::SimulatePolicyRequest,
) -> Result<v1::SimulatePolicyResponse> {
    let monitor = find(ctx, &request.monitor)?;
    let (proposed, period) = parse(ctx, &monitor, &request)?;
    let permit = ctx.admit_simulation().await?;
    let report = Box::pin(ctx.simulate_policy(permit, &monitor, proposed, period)).await?;
    Ok(report_to_wire(monitor.spec.name.as_str(), &report))
}

pub(crate) async fn validate(ctx: &Viewer, request: v1::SimulatePolicyRequest) -> Result<()> {
    parse(ctx, &*find(ctx, &request.monitor)?, &request).map(drop)
}

fn find(ctx: &Viewer, reference: &str) -> Result<Arc<Monitor>> {
    ctx.monitor(reference)
        .map_err(|error| match ctx.heartbeat(reference) {
            Ok(heartbeat) => ApiError::Rejected {
                message: format!(
                    "`{}` is a heartbeat, which has no quorum or check results to simulate",
                    heartbeat.spec.name
                ),
                hint: "specify a monitor".to_owned(),
            },
            Err(_) => error.into(),
        })
}

/// The proposed settings and the period, or all problems with them.
fn parse(
    ctx: &Viewer,
    monitor: &Monitor,
    request: &v1::SimulatePolicyRequest,
) -> Result<(MonitorSpec, Span)> {
    let period = uptime::span(ctx, request.since.as_ref(), None, PERIOD_DEFAULT);
    match request.proposed(&monitor.spec) {
        Ok(proposed) => Ok((proposed, period?)),
        Err(problems) => Err(error::merge_problems(problems, period).into()),
    }
}
