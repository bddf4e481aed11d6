//! Periodic housekeeping: moves records to the history, compacts and summarizes results, applies
//! retention, and archives old resolved incidents.
//!
//! Only summarizing is slow: an hour of ten thousand monitors has millions of results, and an
//! upgrade leaves a week of them. It runs in small steps with pauses, so that it delays neither
//! urgent work nor the sweeps.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use vigilmon_common::incident::Incident;
use vigilmon_common::storage::retention::Retention;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::RUNNING_MAX;
use vigilmon_common::uptime::retention::{HOLD, RetentionClock};
use vigilmon_store::{Change, HistoryRecord};

use super::context::EngineContext;
use super::maintenance;
use super::projects::ProjectState;

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// Sweeps between two compactions. Each creates a block per monitor and agent. At a 30 s check
/// interval that block has ten results, and costs a fraction of ten separate blocks.
const SWEEPS_PER_COMPACTION: u64 = 5;
/// Sweeps between two runs of log retention, which takes one query per project and channel.
const SWEEPS_PER_EXPIRY: u64 = 60;
/// Sweeps between two scans of all assignment spans.
const SWEEPS_PER_SPAN_SCAN: u64 = 6 * 60;
/// The pause between summarizing steps, which is longer than a step.
const PAUSE: Duration = Duration::from_millis(20);
/// How long raw results are kept.
pub(crate) const RAW_RETENTION: Duration = Duration::from_secs(7 * 24 * 3600);
/// How long response time summaries, uptime marks and assignment spans are kept.
const STATISTICS_RETENTION: Duration = vigilmon_common::uptime::report::RETENTION;
/// How long a closed incident stays in the state.
const ARCHIVE_AFTER: Duration = Duration::from_secs(30 * 24 * 3600);
/// How many closed incidents of an untrusted project stay in the state, which is held in memory.
const UNTRUSTED_CLOSED_MAX: usize = 200;

/// Runs until `stop`. A storage error ends the process.
pub(crate) async fn run(
    context: EngineContext,
    periods: Retention,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let mut tick = tokio::time::interval(SWEEP_INTERVAL);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut retention = retention_clock(&context).await?;
    let mut was_held = false;
    let mut sweeps = 0_u64;
    let mut may_summarise = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return Ok(()),
            _ = tick.tick() => {
                let now = context.clock.now();
                let trusted = retention.read(now, context.clock.monotonic());
                let is_held = trusted < now;
                if is_held && !was_held {
                    tracing::warn!(
                        from = %trusted,
                        to = %now,
                        "delaying retention by up to a day after a clock jump or a downtime"
                    );
                }
                was_held = is_held;
                sweep(&context, sweeps.is_multiple_of(SWEEPS_PER_COMPACTION), trusted).await?;
                let expiry = expire(&context, periods, sweeps, trusted);
                stop.run_until_cancelled(expiry).await.transpose()?;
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

async fn retention_clock(context: &EngineContext) -> anyhow::Result<RetentionClock> {
    let (now, monotonic) = (context.clock.now(), context.clock.monotonic());
    let history = &context.stores.history;
    let mut marks = history.marks(now - HOLD * 2).await?;
    if !RetentionClock::is_covered_by(&marks, now) {
        // The store starts reading `RUNNING_MAX` before the given time.
        marks = history.marks(Time::EPOCH + RUNNING_MAX).await?;
    }
    Ok(RetentionClock::new(&marks, now, monotonic))
}

/// Retention periods are measured from `trusted`, which lags behind the clock after a jump.
async fn sweep(context: &EngineContext, compacts: bool, trusted: Time) -> anyhow::Result<()> {
    let history = &context.stores.history;
    context.stores.settle().await?;
    if compacts {
        history
            .seal(context.applied.stored(), context.clock.now())
            .await?;
    }
    history.drop_before(trusted - RAW_RETENTION).await?;
    history
        .drop_summaries_before(trusted - STATISTICS_RETENTION)
        .await?;
    history
        .drop_marks_before(trusted - STATISTICS_RETENTION)
        .await?;
    maintenance::sweep(context, trusted - STATISTICS_RETENTION).await?;
    let projects = context.projects.all();
    let old = projects.iter().flat_map(|it| to_archive(it, trusted));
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
    // Lookups read only the state and the history, so the incidents must be in one of them.
    context.stores.settle().await?;
    for incident in old {
        context
            .projects
            .get(incident.project())
            .incidents
            .remove(incident.id);
    }
    Ok(())
}

async fn expire(
    context: &EngineContext,
    periods: Retention,
    sweeps: u64,
    trusted: Time,
) -> anyhow::Result<()> {
    let Some(history) = context.stores.history.persistent() else {
        return Ok(());
    };
    if sweeps.is_multiple_of(SWEEPS_PER_EXPIRY) {
        history.expire(periods, trusted).await?;
    }
    if (sweeps + 1).is_multiple_of(SWEEPS_PER_SPAN_SCAN) {
        history
            .drop_spans_before(trusted - STATISTICS_RETENTION)
            .await?;
    }
    Ok(())
}

/// The closed incidents that move from the state to the history.
fn to_archive(project: &ProjectState, now: Time) -> Vec<Arc<Incident>> {
    let mut closed = project.incidents.all();
    closed.retain(|it| it.resolved_at.is_some());
    closed.sort_by_key(|it| Reverse(it.resolved_at));
    let mut kept = closed.partition_point(|it| it.resolved_at >= Some(now - ARCHIVE_AFTER));
    if !project.settings().trusted {
        kept = kept.min(UNTRUSTED_CLOSED_MAX);
    }
    closed.split_off(kept)
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;
    use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
    use vigilmon_common::id::ProjectId;
    use vigilmon_common::project::{Project, ProjectName};
    use vigilmon_common::uptime::Span;

    use super::*;
    use crate::engine::testkit::{Fixture, by, every, token_of};

    const TWO_YEARS: Duration = Duration::from_hours(2 * 365 * 24);

    /// The test clock does not drive tokio's timers, so this only runs the periodic tasks.
    async fn run_periodic_tasks() {
        sleep(SWEEP_INTERVAL * 2).await;
    }

    async fn has_marks_before(fixture: &Fixture, time: Time) -> bool {
        let marks = fixture.stores.history.marks(time - HOLD).await.unwrap();
        marks
            .iter()
            .any(|mark| mark.from <= time && mark.to.is_some())
    }

    #[tokio::test]
    async fn an_untrusted_project_keeps_only_its_newest_closed_incidents_in_the_state() {
        let fixture = Fixture::start().await;
        let project = Project {
            id: ProjectId::from_bytes([1; 16]),
            name: ProjectName::parse("acme").unwrap(),
            trusted: false,
            ..Project::default_project()
        };
        fixture.engine.create_project(by(), project).await.unwrap();
        let total = UNTRUSTED_CLOSED_MAX + 2;
        for (name, in_state) in [("default", total), ("acme", UNTRUSTED_CLOSED_MAX)] {
            let engine = fixture.engine.in_project(name).unwrap();
            for _ in 0..total {
                let draft = HeartbeatDraft {
                    name: Some("job".to_owned()),
                    ..every(3600)
                };
                let job = engine.create_heartbeat(by(), draft, token_of(name)).await;
                fixture.ping(job.unwrap().id, Signal::Fail).await;
                fixture.settle().await;
                engine.remove_heartbeat(by(), "job", None).await.unwrap();
                fixture.clock.advance(Duration::from_millis(1));
            }
            sweep(&engine.context, false, fixture.now()).await.unwrap();
            assert_eq!(engine.incidents(false).len(), in_state, "{name}");
            let listed = engine.incidents_behind(None, None, false, total + 1);
            assert_eq!(listed.await.unwrap().len(), total, "{name}");
        }
        fixture.stop().await;
    }

    #[tokio::test]
    async fn paging_returns_archived_incidents_that_opened_in_the_same_millisecond() {
        let fixture = Fixture::start().await;
        for number in 0..40 {
            let job = fixture.create(&format!("job-{number}"), every(3600)).await;
            fixture.ping(job, Signal::Fail).await;
            fixture.settle().await;
            fixture.ping(job, Signal::Success).await;
            fixture.settle().await;
        }
        let engine = &fixture.engine;
        let later = fixture.now() + ARCHIVE_AFTER * 2;
        sweep(&engine.context, false, later).await.unwrap();
        assert!(engine.incidents(false).is_empty());
        let (mut place, mut listed) = (None, 0);
        loop {
            let page = engine.incidents_behind(None, place, false, 3).await;
            let page = page.unwrap();
            let Some(last) = page.last() else { break };
            place = Some(crate::engine::IncidentPlace::of(last));
            listed += page.len();
        }
        assert_eq!(listed, 40);
        fixture.stop().await;
    }

    #[tokio::test(start_paused = true)]
    async fn observed_time_survives_a_clock_that_is_briefly_wrong() {
        let fixture = Fixture::start().await;
        let job = fixture.create("job", every(86_400)).await;
        fixture.ping(job, Signal::Success).await;
        let from = fixture.now();
        for _ in 0..5 {
            run_periodic_tasks().await;
            fixture.clock.advance(SWEEP_INTERVAL);
        }
        let to = from + SWEEP_INTERVAL * 3;
        let observed = async || {
            let job = fixture.engine.watched("job").unwrap();
            let uptime = fixture.engine.uptime(&[job], Span { from, to }).await;
            uptime.unwrap()[0].observed
        };
        let before = observed().await;
        assert!(!before.is_zero());

        let jump = i64::try_from(TWO_YEARS.as_millis()).unwrap();
        for step in [jump, -jump] {
            fixture.clock.step(step);
            run_periodic_tasks().await;
        }
        assert!(has_marks_before(&fixture, from).await);
        assert_eq!(observed().await, before);
        fixture.stop().await;
    }

    #[tokio::test(start_paused = true)]
    async fn retention_waits_a_day_after_a_jump_across_restarts() {
        let mut fixture = Fixture::start().await;
        let started = fixture.now();
        run_periodic_tasks().await;
        for downtime in [TWO_YEARS, SWEEP_INTERVAL] {
            fixture = fixture.restart(downtime).await;
            run_periodic_tasks().await;
            assert!(has_marks_before(&fixture, started).await);
        }
        fixture.clock.advance(HOLD);
        run_periodic_tasks().await;
        assert!(!has_marks_before(&fixture, started).await);
        fixture.stop().await;
    }
}
