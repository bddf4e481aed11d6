//! Moves resolved incidents from the state store and memory to the history store, so that neither
//! grows with their number.
//!
//! An incident is written to the history before it is removed from the state, and lookups read the
//! state first. A lookup or a crash can therefore find it in both stores, but never in neither.
//! Lookups drop the duplicate, and the next pass archives it again.
//!
//! A resolved incident accepts comments until it is archived. `ProjectState::archiving` orders the two.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use vigilmon_common::incident::{Incident, Resolution, Subject};
use vigilmon_common::storage::retention::INCIDENTS_RECENT;
use vigilmon_common::time::Time;
use vigilmon_store::{Change, HistoryRecord, StoreError, Stores};

use super::context::EngineContext;
use super::projects::ProjectState;

/// How many resolved incidents of monitors and heartbeats stay in the state, per project.
pub(super) const RESOLVED_MAX: usize = 1000;
pub(super) const UNTRUSTED_RESOLVED_MAX: usize = 200;
/// This many resolutions in a project start a pass before the janitor's next sweep.
const EARLY_PASS_AFTER: usize = 250;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Incidents per commit. Alerts wait for a commit that is in progress.
const BATCH_MAX: usize = 500;

/// Runs until a store fails. `sweeps` has the time from which the janitor last measured retention.
pub(super) async fn run(
    context: &EngineContext,
    mut sweeps: watch::Receiver<Time>,
) -> Result<(), StoreError> {
    loop {
        let is_sweep = tokio::select! {
            biased;
            Ok(()) = sweeps.changed() => true,
            () = tokio::time::sleep(POLL_INTERVAL) => false,
        };
        let now = *sweeps.borrow();
        for project in context.projects.all() {
            if is_sweep || project.incidents.newly_resolved() >= EARLY_PASS_AFTER {
                archive(&context.stores, &project, now).await?;
            }
        }
    }
}

/// Archives the project's incidents that are no longer recent at `now`, or exceed its limit.
pub(super) async fn archive(
    stores: &Stores,
    project: &ProjectState,
    now: Time,
) -> Result<(), StoreError> {
    let mut selected = select(project, now);
    if selected.is_empty() {
        return Ok(());
    }
    while !selected.is_empty() {
        let batch = selected.split_off(selected.len().saturating_sub(BATCH_MAX));
        let _guard = project.archiving.lock().await;
        // An incident may have received a comment since it was selected.
        let current = batch.iter().filter_map(|it| project.incidents.get(it.id));
        let batch: Vec<Arc<Incident>> = current.collect();
        let records = batch.iter().map(|it| Box::new(Incident::clone(it)));
        let records = records.map(HistoryRecord::Incident).collect();
        stores.history.record(records).await?;
        let removals = batch.iter().map(|it| Change::RemoveIncident(it.id));
        stores.state.commit(removals.collect()).await?;
        for incident in batch {
            project.incidents.remove(incident.id);
        }
    }
    // The events of these incidents would stay in the state store until the next sweep.
    stores.settle().await?;
    Ok(())
}

/// The incidents to archive, newest first.
///
/// Decisions read only the state, so a large outage must not displace their inputs. System incidents
/// are counted by reason code, and manually resolved ones separately, because they suppress new ones.
/// Incoming alerts are also counted separately.
/// An ancestor's latest incident determines the grace period of its dependents.
fn select(project: &ProjectState, now: Time) -> Vec<Arc<Incident>> {
    let limit = match project.settings().trusted {
        true => RESOLVED_MAX,
        false => UNTRUSTED_RESOLVED_MAX,
    };
    let mut resolved = project.incidents.begin_archiving();
    resolved.sort_by_key(|it| Reverse(it.resolved_at));
    let directory = project.directory.read();
    let (mut counts, mut monitors) = (HashMap::new(), HashSet::new());
    resolved.retain(|incident| {
        let (group, latest_of) = match &incident.subject {
            Subject::Monitor(details) if details.is_incoming() => {
                (Some((incident.reason.code, false)), None)
            }
            Subject::Monitor(details) => (None, monitors.insert(details.id).then_some(details.id)),
            Subject::System(_) => {
                let is_forced = incident.resolution == Some(Resolution::Forced);
                (Some((incident.reason.code, is_forced)), None)
            }
        };
        let count = counts.entry(group).or_insert(0_usize);
        *count += 1;
        let is_ancestor = |id| directory.dependencies().dependent_count(id) > 0;
        incident.resolved_at < Some(now - INCIDENTS_RECENT)
            || (*count > limit && !latest_of.is_some_and(is_ancestor))
    });
    resolved
}
