//! Changes one region in many monitors. The change is a plan, so it is applied in one commit.

use std::sync::Arc;

use vigilmon_common::address::AddressPolicy;
use vigilmon_common::fleet::built_in::BuiltInQuorum;
use vigilmon_common::fleet::coverage::RegionChange;
use vigilmon_common::monitor::{CompactMonitor, Kind, Monitor, MonitorSpec};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::text::abbreviated;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Configuration, Plan, Save};
use vigilmon_proto::convert::spec::{kind_draft_from_wire, kind_to_wire};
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
    let current = ctx.configuration();
    let change = requested_change(&request, &current)?;
    let filter = Filter::from_request::<v1::MonitorStatus>(Vec::new(), request.labels)?;
    let is_trusted = ctx.project_settings().trusted;
    let (plan, skipped) = match plan(&change, &filter, &current, is_trusted, ctx.now()) {
        Ok(planned) => planned,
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
        steps: plan_steps(ctx, &current, &plan, &Default::default()),
        unchanged: count(plan.unchanged),
        ..Default::default()
    };
    if !skipped.is_empty() {
        response.warnings.push(format!(
            "skipped {} that an untrusted project can run only in its own regions: {}",
            pluralize(skipped.len(), "monitor"),
            abbreviated(skipped.iter().map(Name::as_str)),
        ));
    }
    let mut outvoted = BuiltInQuorum::new(ctx.built_in_regions());
    for spec in plan.monitors.iter().map(|save| &save.after.spec) {
        outvoted.add(&spec.name, spec.quorum, &spec.regions, None);
    }
    if let Some((problem, fix)) = outvoted.warning() {
        response.warnings.push(format!("{problem}; {fix}"));
    }
    let growth = RegionGrowth::of(&plan);
    if !request.dry_run {
        ctx.apply(plan, Default::default()).await?;
    }
    growth.warn(ctx, &mut response.steps, !request.dry_run);
    Ok(response)
}

fn requested_change(
    request: &v1::ReassignRegionRequest,
    current: &Configuration,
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

/// Also returns the monitors that an assignment skips because they may not use a shared region.
fn plan(
    change: &RegionChange,
    filter: &Filter,
    current: &Configuration,
    is_trusted: bool,
    now: Time,
) -> Result<(Plan, Vec<Name>), Problems> {
    let mut plan = Plan {
        etag: current.etag.clone(),
        audit_detail: Some(change.to_string()),
        ..Plan::default()
    };
    let mut problems = Problems::none();
    let mut skipped = Vec::new();
    let is_restricted = !is_trusted
        && matches!(change, RegionChange::Assign(new) | RegionChange::Replace(_, new)
            if current.shared_regions.contains(new));
    let monitors = current.monitors.values();
    for former in monitors.filter(|monitor| filter.matches(&monitor.spec.labels, || None)) {
        let full = former.expand();
        let changed = change.apply(&full.spec);
        if is_restricted
            && !matches!(changed, Ok(None))
            && let Err(denied) = check_for_shared_region(&full.spec)
        {
            if matches!(change, RegionChange::Assign(_)) {
                skipped.push(full.spec.name.clone());
                plan.unchanged += 1;
            } else {
                problems.extend(denied);
            }
            continue;
        }
        match changed {
            Ok(Some(spec)) => plan.monitors.push(Save {
                before: Some(Arc::clone(former)),
                after: CompactMonitor::shared(&Monitor {
                    spec,
                    ..full.saved_again(now)
                }),
            }),
            Ok(None) => plan.unchanged += 1,
            Err(found) => problems.extend(found),
        }
    }
    problems.or((plan, skipped))
}

/// Applies only the rules that a shared region adds for an untrusted project.
fn check_for_shared_region(spec: &MonitorSpec) -> Result<(), Problems> {
    const REMEDY: &str = "move it to another of your regions, or remove the monitor";
    let (mut problems, name) = (Problems::none(), spec.name.as_str());
    if matches!(spec.kind, Kind::Script(_)) {
        let message = "an untrusted project can run scripts only in its own regions";
        problems.add(name, message, REMEDY);
    }
    if let Some(draft) = kind_draft_from_wire(&kind_to_wire(&spec.kind), &mut Problems::none())
        && let Err(found) = draft.check(Some(&AddressPolicy::public_only()))
    {
        let unrelated = draft.check(None).err().unwrap_or_default();
        for problem in found.as_slice() {
            if !unrelated.as_slice().contains(problem) {
                problems.add(name, problem.message.as_str(), REMEDY);
            }
        }
    }
    problems.or(())
}
