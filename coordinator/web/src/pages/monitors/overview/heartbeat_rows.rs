//! The heartbeats on the overview: those that are down or late, and those that a search finds.

use std::cmp::Reverse;

use vigilmon_api::api::{self, Viewer};
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::MonitorId;

use super::rows::severity_tag;
use super::{OverviewQuery, STATUSES};
use crate::pages::heartbeats::{Counts, StatusReason, down_or_late, rank};
use crate::pages::incidents::acknowledged;

/// The most rows, so that the monitors stay in view.
const ROWS_MAX: usize = 5;
/// The most rows if no monitor matches.
const ROWS_ALONE_MAX: usize = 50;

#[derive(Default)]
pub(super) struct HeartbeatRows {
    /// All heartbeats that match the filters other than the status.
    pub(super) counts: Counts,
    pub(super) rows: Vec<Row>,
    /// How many rows did not fit.
    pub(super) more: usize,
}

pub(super) struct Row {
    pub(super) id: MonitorId,
    pub(super) name: String,
    pub(super) status: &'static str,
    pub(super) severity: Option<&'static str>,
    pub(super) why: Option<StatusReason>,
    pub(super) is_acknowledged: bool,
}

impl HeartbeatRows {
    /// `all` counts every heartbeat of the project. `has_monitors` is whether any monitor matches.
    pub(super) async fn load(
        ctx: &Viewer,
        query: &OverviewQuery,
        all: &Counts,
        has_monitors: bool,
    ) -> api::Result<Self> {
        if !query.is_filtered() && down_or_late(all) == 0 {
            return Ok(Self {
                counts: *all,
                ..Self::default()
            });
        }
        let (mut found, ids) = Self::select(ctx, query, has_monitors);
        if ids.is_empty() {
            return Ok(found);
        }
        let views = ctx.heartbeat_views(Some(ids.clone())).await?;
        let acknowledged = acknowledged(ctx);
        let directory = ctx.resources();
        let row = |id: MonitorId| {
            let (spec, view) = (&directory.heartbeat_by_id(id)?.spec, views.get(&id)?);
            Some(Row {
                id,
                name: spec.name.to_string(),
                status: view.status.as_str(),
                severity: severity_tag(spec.severity, view.status == HeartbeatStatus::Down),
                why: StatusReason::of(view),
                is_acknowledged: view.incident.is_some_and(|id| acknowledged.contains(&id)),
            })
        };
        found.rows = ids.into_iter().filter_map(row).collect();
        Ok(found)
    }

    /// Counts the matches, and picks those to list by status, severity and age.
    fn select(ctx: &Viewer, query: &OverviewQuery, has_monitors: bool) -> (Self, Vec<MonitorId>) {
        let lists_healthy = !query.text.is_empty() || (query.is_filtered() && !has_monitors);
        let (mut found, mut listed) = (Self::default(), Vec::new());
        let directory = ctx.resources();
        let statuses = ctx.heartbeat_statuses().read();
        for heartbeat in directory.heartbeats() {
            let summary = statuses.get(&heartbeat.id);
            let Some(summary) = summary.filter(|_| query.matches_heartbeat(heartbeat)) else {
                continue;
            };
            let (status, spec) = (summary.status, &heartbeat.spec);
            found.counts[rank(status)] += 1;
            let is_overdue = matches!(status, HeartbeatStatus::Down | HeartbeatStatus::Late);
            let has_status = query
                .status
                .is_none_or(|it| STATUSES[it] == status.as_str());
            if is_overdue || (lists_healthy && has_status) {
                let urgency = Reverse((spec.severity, is_overdue.then_some(summary.since)));
                listed.push((rank(status), urgency, spec.name.as_str(), heartbeat.id));
            }
        }
        drop(statuses);
        let max = match lists_healthy && !has_monitors {
            true => ROWS_ALONE_MAX,
            false => ROWS_MAX,
        };
        if listed.len() > max {
            found.more = listed.len() - max;
            listed.select_nth_unstable(max);
            listed.truncate(max);
        }
        listed.sort_unstable();
        let ids = listed.into_iter().map(|(.., id)| id).collect();
        (found, ids)
    }
}
