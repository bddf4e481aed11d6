//! Changes one region in many monitors. The change is a plan, so it is applied in one commit.

use std::sync::Arc;

use vigilmon_common::fleet::built_in::BuiltInQuorum;
use vigilmon_common::fleet::coverage::RegionChange;
use vigilmon_common::monitor::{CompactMonitor, Kind, Monitor};
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{CompactConfiguration, CompactPlan, Save};
use vigilmon_proto::v1;

use super::capacity::RegionGrowth;
use super::{count, plan_steps, problems_to_wire};
use crate::api::filter::Filter;
use crate::api::{Editor, Object, Result, error, retry};

pub async fn reassign_region(
    ctx: &Editor,
    request: v1::ReassignRegionRequest,
) -> Result<v1::ReassignRegionResponse> {
    let _turn = ctx.lock_applies().await;
    retry::on_conflict(|| plan_and_apply(ctx, request.clone())).await
}

async fn plan_and_apply(
    ctx: &Editor,
    request: v1::ReassignRegionRequest,
) -> Result<v1::ReassignRegionResponse> {
    let current = ctx.compact_configuration();
    let change = requested_change(&request, &current)?;
    let filter = Filter::from_request::<v1::MonitorStatus>(Vec::new(), request.labels)?;
    let is_trusted = ctx.project_settings().trusted;
    let plan = match plan(&change, &filter, &current, is_trusted, ctx.now()) {
        Ok(plan) => plan,
        // A status holds only a few problems, so a dry run returns them in the response.
        Err(problems) if request.dry_run => {
            return Ok(v1::ReassignRegionResponse {
                problems: problems_to_wire(&problems),
                ..Default::default()
            });
        }
        Err(problems) => return Err(problems.into()),
    };
    let mut response = v1::ReassignRegionResponse {
        steps: plan_steps(ctx, &current, &plan),
        unchanged: count(plan.unchanged),
        ..Default::default()
    };
    let mut outvoted = BuiltInQuorum::new(ctx.built_in_regions());
    for spec in plan.monitors.iter().map(|save| &save.now.spec) {
        outvoted.add(&spec.name, spec.quorum, &spec.regions, None);
    }
    if let Some((problem, fix)) = outvoted.warning() {
        response.warnings.push(format!("{problem}; {fix}"));
    }
    let growth = RegionGrowth::of(&plan);
    if !request.dry_run {
        ctx.apply_compact(plan).await?;
    }
    growth.warn(ctx, &mut response.steps, !request.dry_run);
    Ok(response)
}

fn requested_change(
    request: &v1::ReassignRegionRequest,
    current: &CompactConfiguration,
) -> Result<RegionChange> {
    let existing = |id: &str| {
        let region = Region::parse(id).ok();
        let region = region.filter(|region| {
            current.regions.contains_key(region) || current.shared_regions.contains(region)
        });
        region.ok_or_else(|| error::not_found(Object::Region, id))
    };
    match (request.old_region.as_str(), request.new_region.as_str()) {
        ("", "") => Err(error::invalid_field(
            "new_region",
            "no region is specified",
            "set old_region, new_region or both",
        )),
        ("", new) => Ok(RegionChange::Assign(existing(new)?)),
        (old, "") => Ok(RegionChange::Unassign(existing(old)?)),
        (old, new) => match (existing(old)?, existing(new)?) {
            (old, new) if old == new => Err(error::invalid_field(
                "new_region",
                "the old and new regions are the same",
                "specify two different regions",
            )),
            (old, new) => Ok(RegionChange::Replace(old, new)),
        },
    }
}

fn plan(
    change: &RegionChange,
    filter: &Filter,
    current: &CompactConfiguration,
    is_trusted: bool,
    now: Time,
) -> Result<CompactPlan, Problems> {
    let mut plan = CompactPlan {
        etag: current.etag.clone(),
        audit_detail: Some(change.to_string()),
        ..CompactPlan::default()
    };
    let mut problems = Problems::none();
    let denies_scripts = !is_trusted
        && matches!(change, RegionChange::Replace(_, new) if current.shared_regions.contains(new));
    let monitors = current.monitors.values();
    for former in monitors.filter(|monitor| filter.matches(&monitor.spec.labels, || None)) {
        let full = former.expand();
        match change.apply(&full.spec) {
            Ok(Some(spec)) if denies_scripts && matches!(spec.kind, Kind::Script(_)) => problems
                .add(
                    spec.name.as_str(),
                    "an untrusted project can run scripts only in its own regions",
                    "move it to another of your regions, or remove the monitor",
                ),
            Ok(Some(spec)) => plan.monitors.push(Save {
                former: Some(Arc::clone(former)),
                now: CompactMonitor::shared(&Monitor {
                    spec,
                    ..full.saved_again(now)
                }),
            }),
            Ok(None) => plan.unchanged += 1,
            Err(found) => problems.extend(found),
        }
    }
    problems.or(plan)
}
