//! Housekeeping on a timer: records move to the history, results are sorted and summarised, old days are
//! dropped, incidents that closed long ago leave the state.
//!
//! Summarising is the one long work: after an hour of ten thousand monitors there are millions of results
//! to read, after an upgrade a week of them. It goes in small steps with pauses, so that it never keeps
//! a processor from what is urgent, and the timer goes on in between.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::context::EngineContext;
use crate::store::{Change, HistoryRecord};

/// How often records move and what is old is dropped.
const EVERY: Duration = Duration::from_secs(60);
/// Results are sorted at every such sweep. Each time makes a block for each monitor and agent: of one that
/// checks every half minute it has ten results then, and costs a fraction of ten blocks.
const SEAL_AT: u64 = 5;
/// Pause between two steps of summarising; a step takes less.
const PAUSE: Duration = Duration::from_millis(20);
/// How long raw results are kept.
pub(crate) const RAW_KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long summaries of results and what uptime is made of are kept: a year can be reported when it is
/// over.
const FIGURES_KEPT: Duration = Duration::from_secs(400 * 24 * 3600);
/// How long a closed incident stays in the state.
const CLOSED_KEPT: Duration = Duration::from_secs(30 * 24 * 3600);

/// Runs until `stop`. A storage error ends the process.
pub(crate) async fn run(context: EngineContext, stop: CancellationToken) -> anyhow::Result<()> {
    let mut tick = tokio::time::interval(EVERY);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut sweeps = 0_u64;
    let mut may_summarise = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return Ok(()),
            _ = tick.tick() => {
                sweep(&context, sweeps.is_multiple_of(SEAL_AT)).await?;
                sweeps += 1;
                may_summarise = true;
            }
            () = tokio::time::sleep(PAUSE), if may_summarise => {
                let now = context.clock.now();
                may_summarise = context.stores.history.summarise(now).await?;
            }
        }
    }
}

async fn sweep(context: &EngineContext, seals: bool) -> anyhow::Result<()> {
    let now = context.clock.now();
    let history = &context.stores.history;
    context.stores.settle().await?;
    if seals {
        history.seal(context.applied.stored(), now).await?;
    }
    history.drop_before(now - RAW_KEPT).await?;
    history.drop_summaries_before(now - FIGURES_KEPT).await?;
    history.drop_marks_before(now - FIGURES_KEPT).await?;
    let old = context
        .incidents
        .all()
        .into_iter()
        .filter(|i| i.resolved_at.is_some_and(|at| now.since(at) > CLOSED_KEPT));
    let old: Vec<_> = old.collect();
    if old.is_empty() {
        return Ok(());
    }
    let mut changes = Vec::new();
    for incident in &old {
        changes.push(Change::Record(HistoryRecord::Incident(Box::new(
            (**incident).clone(),
        ))));
        changes.push(Change::RemoveIncident(incident.id));
    }
    context.stores.state.commit(changes).await?;
    for incident in old {
        context.incidents.remove(incident.id);
    }
    Ok(())
}
