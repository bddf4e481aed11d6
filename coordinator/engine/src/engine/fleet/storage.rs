//! Stores the incidents about the coordinator's storage and certificates. `vigilmon_common` decides
//! their content.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use vigilmon_common::fleet::presence::WARM_UP;
use vigilmon_common::fleet::stages::ThresholdStatus;
use vigilmon_common::fleet::system::{self, Cause, cause_key};
use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::{Author, Resolution};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::disk::Level;
use vigilmon_common::storage::outage::{self, Recovery, Report, StoreOutage};
use vigilmon_common::storage::{Snapshot, lost_commits};
use vigilmon_common::time::Time;
use vigilmon_store::{Change, HistoryNo};

use super::{Failure, ProjectFleet};
use crate::engine::command::CommandError;
use crate::engine::{Handle, events};

/// How often the history is read while agents upload their buffered results.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The upload counts as complete after this long without a result from the outage.
const QUIET_PERIOD: Duration = Duration::from_secs(4);
/// Groups of results per read.
const PAGE_SIZE: usize = 256;

impl Handle {
    /// Copies what is needed to report a storage failure. Works after the engine has stopped.
    #[must_use]
    pub fn storage_snapshot(&self) -> Snapshot {
        let (routing, incidents) = (self.project.routing(), self.incidents(true));
        let directory = self.directory.read();
        let monitors = directory.monitors().map(|it| ("monitor", &it.spec.name));
        let heartbeats = directory.heartbeats();
        let objects = monitors
            .chain(heartbeats.map(|it| ("heartbeat", &it.spec.name)))
            .chain(routing.channels.values().map(|it| ("channel", &it.name)))
            .chain(routing.routes.values().map(|it| ("route", &it.name)))
            .map(|(kind, name)| format!("{kind} {name}"))
            .collect();
        Snapshot { incidents, objects }
    }

    /// Opens, updates or resolves the incident of a stage.
    pub async fn set_stage(&self, stage: ThresholdStatus) -> Result<(), CommandError> {
        self.fleet(move |fleet| Box::pin(fleet.set_stage(stage)))
            .await
    }

    /// The routing for the alert about an outage. It has the store's epoch, so that coordinators
    /// that report the same outage use the same idempotency key.
    #[must_use]
    pub fn outage_routing(&self) -> Arc<Routing> {
        self.project.routing_in(self.epoch())
    }

    /// Stores the incident of an outage that has just ended, without notifying anybody.
    /// [`Self::report_outage`] resolves it.
    pub async fn record_outage(&self, outage: StoreOutage) -> Result<(), CommandError> {
        self.fleet(move |fleet| Box::pin(fleet.record_outage(outage)))
            .await
    }

    /// The outage whose incident is stored and open.
    #[must_use]
    pub fn open_outage(&self) -> Option<StoreOutage> {
        StoreOutage::find_open(self.incidents(true).iter().map(AsRef::as_ref))
    }

    /// Whether the incident of an outage is stored and resolved.
    #[must_use]
    pub fn has_resolved(&self, outage: StoreOutage) -> bool {
        self.project
            .incidents
            .get(outage.id)
            .is_some_and(|it| !it.is_open())
    }

    /// If an outage incident is open, waits for the results that agents have buffered, then
    /// resolves the incident with a list of the monitors that failed. The resolution also waits until
    /// `recovery` is settled. The results are read in the meantime, before they are compacted.
    pub async fn report_outage(&self, recovery: watch::Receiver<Recovery>) -> anyhow::Result<()> {
        let Some(StoreOutage { since, .. }) = self.open_outage() else {
            return Ok(());
        };
        let (mut report, clock) = (Report::new(since, since), self.clock());
        let mut deadline = clock.monotonic() + WARM_UP;
        let (mut after, mut last_activity) = (HistoryNo(0), clock.monotonic());
        let mut has_failed = false;
        let resumed = loop {
            let resumed_at = recovery.borrow().resumed_at;
            if report.extend_to(resumed_at) {
                (after, deadline) = (HistoryNo(0), clock.monotonic() + WARM_UP);
            }
            let chunks = match self.stores().history.replay(after, PAGE_SIZE).await {
                Ok(chunks) => chunks,
                // An incident that stayed open would suppress the notification of the next outage.
                Err(error) => {
                    if !std::mem::replace(&mut has_failed, true) {
                        tracing::warn!(%error, "cannot read the history; the outage report is incomplete");
                    }
                    report.mark_incomplete();
                    Vec::new()
                }
            };
            after = chunks.last().map_or(after, |chunk| chunk.no);
            let mut is_active = self.awaits_agents(since);
            for found in chunks.iter().flat_map(|chunk| &chunk.results) {
                let it = &found.result;
                is_active |= report.add(it.monitor, &found.region, it.started, &it.outcome);
            }
            let now = clock.monotonic();
            if is_active {
                last_activity = now;
            }
            let is_caught_up = chunks.len() < PAGE_SIZE;
            let is_complete = is_caught_up && now >= last_activity + QUIET_PERIOD;
            if recovery.borrow().is_settled && (is_complete || has_failed || now >= deadline) {
                break resumed_at;
            }
            if is_caught_up {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let cause = report.cause(|id| {
            let directory = self.directory.read();
            Some(directory.monitor_by_id(id)?.spec.name.to_string())
        });
        self.fleet(move |fleet| Box::pin(fleet.resolve_outage(cause, resumed)))
            .await?;
        Ok(())
    }

    /// Opens an incident for the commits lost after `from`, and resolves the incidents of the
    /// snapshot that were lost with them.
    pub async fn report_lost_commits(
        &self,
        from: Time,
        before: Option<&Snapshot>,
    ) -> Result<(), CommandError> {
        let now = self.clock().now();
        let mut stored = HashSet::new();
        for incident in before.map_or(&[][..], |it| &it.incidents[..]) {
            if self.is_stored(incident).await? {
                stored.insert(incident.id);
            }
        }
        let is_stored = |id| stored.contains(&id);
        let resolved = before.map(|it| lost_commits::resolve_missing(it, is_stored, now));
        let resolved = resolved.unwrap_or_default();
        let cause = lost_commits::cause((from, now), before, &self.storage_snapshot(), &resolved);
        self.fleet(move |fleet| {
            Box::pin(async move {
                fleet.open_system(cause, now).await?;
                for incident in resolved {
                    fleet.context.uptime.incident(&incident);
                    fleet.system_changed(incident, Vec::new(), now).await?;
                }
                Ok(())
            })
        })
        .await
    }

    /// Whether an agent that was connected at `since` has not reconnected yet.
    fn awaits_agents(&self, since: Time) -> bool {
        self.directory.read().agents().values().any(|agent| {
            agent.session.is_none()
                && agent.record.revoked_at.is_none()
                && agent.record.lost_at.is_none_or(|at| at >= since)
        })
    }
}

impl ProjectFleet<'_> {
    pub(super) async fn set_stage(
        &mut self,
        ThresholdStatus {
            code,
            resource,
            level,
        }: ThresholdStatus,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let summary = match level {
            Level::Low(summary) => summary,
            Level::Marginal => return Ok(()),
            Level::Sufficient => return self.close_system(&cause_key(code, &resource), now).await,
        };
        tracing::warn!(reason = summary, "the coordinator needs attention");
        let cause = Cause {
            code,
            resource,
            summary,
            affected: Vec::new(),
            since: now,
            project: ProjectId::DEFAULT,
        };
        match self.is_open(code, &cause.resource) {
            true => self.upsert_system(cause, None, now).await,
            false => self.open_system(cause, now).await,
        }
    }

    async fn record_outage(&mut self, outage: StoreOutage) -> Result<(), Failure> {
        let log = self.fleet.system.entry(outage::key()).or_default();
        if log.open.is_some() || self.project.incidents.get(outage.id).is_some() {
            return Ok(());
        }
        let (routing, now) = (self.project.routing(), self.fleet.context.clock.now());
        // These notifications were due during the outage. Planning them again marks their channels
        // as notified, so that they receive the resolution.
        let (incident, _) = outage.open(
            "the store or the coordinator was unavailable or too slow",
            &routing,
            now,
        );
        log.open = Some(incident.clone());
        let mut changes = vec![Change::PutIncident(Box::new(incident.clone()))];
        changes.extend(
            Body::of_transition(&incident, &routing.public_url)
                .map(|body| events::change(ProjectId::DEFAULT, body)),
        );
        self.commit(changes).await?;
        self.project.incidents.put(incident);
        self.changed();
        Ok(())
    }

    async fn resolve_outage(&mut self, cause: Cause, ended_at: Time) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let resolved = self.system.get_mut(&cause.key()).and_then(|log| {
            system::revise(log.open.as_mut()?, cause);
            log.close(
                Resolution::Recovered,
                ended_at,
                Author::default(),
                None,
                now,
            )
        });
        match resolved {
            Some(resolved) => self.system_changed(*resolved, Vec::new(), now).await,
            None => Ok(()),
        }
    }
}
