//! Derives warnings and the worst-case detection time from a monitor's settings.

use std::time::Duration;

use vigilmon_model::monitor::MonitorSpec;
use vigilmon_model::plural::pluralize;
use vigilmon_model::quorum::{InvalidQuorum, Policy, Quorum};
use vigilmon_model::rdap;

use super::{Status, View, rules};
use crate::incident::VoteState;

/// The time allowed between a decision and its notification.
const NOTIFICATION_DELAY: Duration = Duration::from_secs(1);

/// The warnings about a monitor's quorum and its check, in one line. Empty if there are none.
#[must_use]
pub fn all_advice(spec: &MonitorSpec) -> String {
    current_advice(spec, None)
}

/// Like [`all_advice`], for the regions that can currently check the monitor.
#[must_use]
pub fn current_advice(spec: &MonitorSpec, view: Option<&View>) -> String {
    let quorum = quorum_advice(spec, view);
    let warnings: Vec<String> = quorum.into_iter().chain(spec.check_warnings()).collect();
    warnings.join("; also, ")
}

/// A warning about a risky quorum setting, with the fix, for the regions that can currently check
/// the monitor.
#[must_use]
pub fn quorum_advice(spec: &MonitorSpec, view: Option<&View>) -> Option<String> {
    let eligible = view.map_or(spec.regions.len(), View::eligible_regions);
    match Quorum::new(spec.quorum, eligible) {
        Err(InvalidQuorum::Unreachable { required, .. }) => Some(format!(
            "the quorum of {required} cannot be reached, because only {} can check the monitor; \
             lower the quorum or use `majority`",
            pluralize(eligible, "region")
        )),
        Err(InvalidQuorum::NoRegions) => {
            Some("no region can check the monitor, so it cannot alert".to_owned())
        }
        quorum => risk(spec, quorum.ok()?).map(str::to_owned),
    }
}

fn risk(spec: &MonitorSpec, quorum: Quorum) -> Option<&'static str> {
    let (required, assigned) = (quorum.required(), quorum.assigned());
    let is_any = spec.quorum == Policy::Any || (required == 1 && assigned > 1);
    if is_any && spec.failures.get() == 1 && spec.down_after.is_zero() {
        Some(
            "with quorum `any` and `failures 1`, two failed checks in one region trigger an \
             alert; set failures to 3",
        )
    } else if spec.quorum == Policy::Majority && assigned == 2 {
        Some(
            "all regions must agree, so losing one region makes the monitor unknown, and a \
             failure in only one sends no alert by default; add a third region",
        )
    } else if required == 2 && assigned == 2 {
        Some(
            "all regions must agree, so losing one region makes the monitor unknown, and a \
             failure in only one sends no alert by default; use `majority` with three or more regions",
        )
    } else if required == assigned && assigned > 1 {
        Some(
            "all regions must agree, so losing one region makes the monitor unknown; use \
             `majority` with three or more regions",
        )
    } else {
        None
    }
}

/// The worst-case time to alert on a global outage if `passing_regions` regions report the monitor
/// as up: the longest gap between their checks, plus a timeout and a confirmation round.
#[must_use]
pub fn detection_bound(spec: &MonitorSpec, passing_regions: usize) -> Duration {
    let assigned = spec.regions.len();
    let gaps = assigned - passing_regions.clamp(1, assigned) + 1;
    let cached = spec
        .kind
        .domain()
        .map_or(Duration::ZERO, |_| rdap::FRESH_FOR);
    let first_check = cached + spec.interval * gaps as u32 / assigned as u32 + spec.timeout;
    let bound = first_check
        + rules::round_duration(spec.timeout, spec.failures.get().into())
        + spec.down_after
        + NOTIFICATION_DELAY;
    Duration::from_secs(bound.as_secs() + u64::from(bound.subsec_nanos() > 0))
}

/// The [`detection_bound`] for the regions that currently vote. `None` while the monitor is paused, or
/// if no region can check it.
#[must_use]
pub fn detection_time(spec: &MonitorSpec, view: &View) -> Option<Duration> {
    let regions = view.regions.iter();
    let passing = regions.filter(|region| region.vote_state == VoteState::Passing);
    let voting = match view.status {
        _ if view.eligible_regions() == 0 => return None,
        // The regions that wait for `down_after` have already detected the outage.
        Status::Up | Status::Degraded if view.down_at.is_some() => view.voting_regions(),
        Status::Up | Status::Degraded => passing.count(),
        Status::Down | Status::Unknown => view.eligible_regions(),
        Status::Paused => return None,
    };
    Some(detection_bound(spec, voting))
}
