//! Converts objectives and their figures.

use std::time::Duration;

use vigilmon_common::objective::{Objective, ObjectiveDraft, ObjectiveStats};
use vigilmon_common::problem::Problems;
use vigilmon_common::uptime::Percent;

use super::{duration, timestamp};
use crate::v1;

/// An objective without its state.
#[must_use]
pub fn objective_to_wire(objective: &Objective, project: &str) -> v1::Objective {
    v1::Objective {
        id: objective.id.to_string(),
        name: objective.name.to_string(),
        project: project.to_owned(),
        etag: objective.version.to_string(),
        labels: objective.labels.clone().into_iter().collect(),
        target: objective.target.as_f64().to_string(),
        window: objective.window.to_string(),
        time_zone: objective.zone.name().unwrap_or("UTC").to_owned(),
        create_time: Some(timestamp(objective.created_at)),
        state: None,
        warnings: Vec::new(),
    }
}

#[must_use]
pub fn figures_to_wire(figures: &ObjectiveStats) -> v1::ObjectiveState {
    let ObjectiveStats { uptime, budget, .. } = figures;
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    // Unlike `as_secs_f64`, one division yields the shortest decimal number.
    let seconds = |span: Duration| span.as_millis() as f64 / 1000.0;
    let most_downtime = figures.most_downtime.iter();
    let least_observed = figures.least_observed.as_ref();
    v1::ObjectiveState {
        since: Some(timestamp(uptime.span.from)),
        until: Some(timestamp(uptime.span.to)),
        uptime_percent: uptime.uptime().map(Percent::as_f64),
        coverage_percent: uptime.coverage().map(Percent::as_f64),
        observed: Some(duration(uptime.observed)),
        down: Some(duration(uptime.down)),
        outages: count(uptime.outages),
        maintenance: Some(duration(uptime.maintenance)),
        budget_seconds: budget.map(|it| seconds(it.total)),
        budget_remaining_seconds: budget
            .map(|it| it.remaining().map_or_else(|over| -seconds(over), seconds)),
        members: count(figures.members),
        inactive_members: count(figures.inactive_members),
        most_downtime: most_downtime
            .map(|(name, down)| v1::MemberDowntime {
                name: name.to_string(),
                down: Some(duration(*down)),
            })
            .collect(),
        least_observed: least_observed.map(|(name, coverage)| v1::MemberCoverage {
            name: name.to_string(),
            coverage_percent: coverage.as_f64(),
        }),
    }
}

#[must_use]
pub fn draft_from_wire(wire: v1::Objective) -> ObjectiveDraft {
    ObjectiveDraft {
        name: wire.name,
        labels: wire.labels.into_iter().collect(),
        target: wire.target,
        window: wire.window,
        time_zone: wire.time_zone,
    }
}

/// Applies an update with a field mask to a stored objective.
///
/// # Errors
/// The mask contains an unknown field.
pub fn updated(
    stored: &v1::Objective,
    update: &v1::Objective,
    mask: &[String],
) -> Result<v1::Objective, Problems> {
    const FIELDS: &[&str] = &["name", "labels", "target", "window", "time_zone"];
    let message = ("vigilmon.v1.Objective", FIELDS);
    super::mask::merge_flat(message, stored, (&update.name, update), mask)
}
