//! The recent history and the latest measurements of monitors. Both come from memory, except for
//! the reasons of archived incidents.

use std::collections::HashMap;

use vigilmon_common::decide::Status;
use vigilmon_common::id::MonitorId;
use vigilmon_common::recent_history::{Causes, RecentHistory, Segment, SegmentState};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Observed, Span};

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::owner::{expiring, histories};
use crate::engine::statuses::MonitorReadings;
use crate::engine::uptime::of_monitor;

/// The segments of a monitor since its creation, oldest first.
#[derive(Default)]
pub struct MonitorHistory {
    pub segments: Vec<Segment>,
    /// How many of the first segments are derived from the uptime log.
    pub reconstructed: usize,
}

impl Handle {
    /// The response time and certificate expiry of each monitor that has either.
    pub fn readings(&self) -> &MonitorReadings {
        &self.project.readings
    }

    /// Whether the certificate or domain of each of these monitors has reached a warning threshold.
    pub async fn expiring(
        &self,
        ids: &[MonitorId],
    ) -> Result<HashMap<MonitorId, bool>, CommandError> {
        let mut all = expiring(&self.owners, ids).await?;
        let directory = self.directory.read();
        all.retain(|id, _| directory.monitor_by_id(*id).is_some());
        Ok(all)
    }

    /// The history of each of these monitors.
    pub async fn recent_history(
        &self,
        ids: &[MonitorId],
    ) -> Result<HashMap<MonitorId, MonitorHistory>, CommandError> {
        let histories = histories(&self.owners, ids).await?;
        let now = self.context.clock.now();
        let mut all = HashMap::with_capacity(histories.len());
        for (id, mut history) in histories {
            // Also excludes the monitors of other projects.
            let Some(created) = self.directory.read().watched_since(id) else {
                continue;
            };
            let filled = self.fill_from_uptime(id, created, &mut history, now);
            filled.await?;
            let mut segments = history.segments(now);
            segments.retain(|it| it.span.to > created || it.state != SegmentState::NoData);
            let reconstructed = history.unrecorded(now).map_or(0, |unrecorded| {
                segments.partition_point(|it| it.span.to <= unrecorded.to)
            });
            let history = MonitorHistory {
                segments,
                reconstructed,
            };
            all.insert(id, history);
        }
        Ok(all)
    }

    /// Derives the segments before the start of this coordinator from the uptime log.
    async fn fill_from_uptime(
        &self,
        id: MonitorId,
        created: Time,
        history: &mut RecentHistory,
        now: Time,
    ) -> Result<(), CommandError> {
        let summary = self.project.statuses.read().get(&id).copied();
        let Some((summary, span)) = summary.zip(history.unrecorded(now)) else {
            return Ok(());
        };
        let timeline = {
            let log = self.context.uptime.read();
            log.at(now)
                .timeline(id, created, of_monitor(&summary), span)
        };
        let ids = timeline.incidents().collect();
        let incidents = self.incidents_of(id, ids).await?;
        let is_paused = |span: Span| summary.status == Status::Paused && summary.since < span.to;
        history.backfill(now, |span| match timeline.during(span) {
            Observed::Down(incident) => {
                let mut causes = Causes::default();
                if let Some(incident) = incidents.iter().find(|it| it.id == incident) {
                    let reason = incident.current_reason().to_string();
                    for region in &incident.affected_regions {
                        causes.set(region, &reason);
                    }
                }
                (SegmentState::Down, causes)
            }
            Observed::Up => (SegmentState::Up, Causes::default()),
            Observed::Nothing if is_paused(span) => (SegmentState::Paused, Causes::default()),
            Observed::Nothing => (SegmentState::NoData, Causes::default()),
        });
        Ok(())
    }
}
