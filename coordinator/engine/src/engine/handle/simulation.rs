//! Feeds a policy simulation from the stores, without involving the engine's tasks.
//!
//! Reading and replaying a batch both run on blocking threads. Dropping the future stops the simulation
//! after the current batch.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use vigilmon_common::incident::{IncidentFilter, Subject};
use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::simulation::{Assignment, Report, Scenario, Simulation};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Span};
use vigilmon_store::{AssignmentSpan, RAW_RETENTION};

use super::Handle;
use super::incident_history::unavailable;
use crate::engine::command::CommandError;
use crate::engine::owner::views;
use crate::engine::trust::Throttled;

/// How long a simulation waits for others to finish.
const WAIT_MAX: Duration = Duration::from_secs(30);

pub struct SimulationPermit {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Handle {
    /// Waits for a turn. A project runs one simulation at a time, so that it cannot block the others.
    pub async fn admit_simulation(&self) -> Result<SimulationPermit, Throttled> {
        let acquire = async {
            let project = Arc::clone(&self.project.throttle.simulation);
            let project = project.acquire_owned().await.ok()?;
            let shared = self.context.projects.simulations();
            let shared = shared.acquire_owned().await.ok()?;
            Some(SimulationPermit {
                _permits: [project, shared],
            })
        };
        let permit = tokio::time::timeout(WAIT_MAX, acquire).await;
        permit.ok().flatten().ok_or(Throttled::Simulations)
    }

    /// Replays the monitor's results in a period under its current and the proposed settings.
    pub async fn simulate_policy(
        &self,
        mut permit: SimulationPermit,
        monitor: &Monitor,
        proposed: MonitorSpec,
        period: Span,
    ) -> Result<Report, CommandError> {
        let mut simulation = self.prepare_simulation(monitor, proposed, period).await?;
        let views = views(&self.owners, &self.directory, Some(&[monitor.id])).await?;
        for region in views
            .values()
            .flat_map(|view| &view.regions)
            .filter(|it| it.declines)
        {
            simulation.decline(&region.region);
        }
        while let Some(batch) = simulation.next_batch() {
            let results = self.stores().history.recorded_results(monitor.id, batch);
            let results = results.await.map_err(unavailable)?;
            // The permit moves along, because the thread continues if the client disconnects.
            let replay = tokio::task::spawn_blocking(move || {
                simulation.replay(results);
                (simulation, permit)
            });
            let failed = |_| CommandError::Unavailable("the simulation was aborted".to_owned());
            (simulation, permit) = replay.await.map_err(failed)?;
        }
        Ok(simulation.finish())
    }

    async fn prepare_simulation(
        &self,
        monitor: &Monitor,
        proposed: MonitorSpec,
        period: Span,
    ) -> Result<Box<Simulation>, CommandError> {
        let stores = self.stores();
        // Assignments are committed to the state store, and move to the history from there.
        stores.settle().await.map_err(unavailable)?;
        let spans = stores.history.spans(monitor.id, Time::EPOCH, period.to);
        let spans = spans.await.map_err(unavailable)?;
        let assignments: Vec<Assignment> = spans.into_iter().map(assignment).collect();
        // Results are deleted by whole days, and retention can be delayed by another day.
        let retained_since = period.to - (RAW_RETENTION + DAY * 2);
        let filter = IncidentFilter {
            monitor: Some(monitor.id),
            since: Some(retained_since),
            ..IncidentFilter::default()
        };
        let own = self.find_incidents(&filter, None, usize::MAX).await?;
        let mut incidents = self.incidents(false);
        if !self.project.id.is_default() {
            // Quarantines are stored as incidents of `default`.
            incidents.extend(self.context.projects.default_project().incidents.all());
        }
        incidents.retain(|it| matches!(it.subject, Subject::System(_)));
        incidents.extend(own);
        Ok(Box::new(Simulation::new(Scenario {
            monitor,
            proposed,
            period,
            retained_since,
            assignments: &assignments,
            incidents: &incidents,
            routing: &self.project.routing(),
            constants: Arc::clone(&self.context.constants),
        })))
    }
}

fn assignment(span: AssignmentSpan) -> Assignment {
    Assignment {
        agent: span.agent,
        region: span.region,
        interval: span.interval,
        from: span.from,
        until: span.until,
    }
}
