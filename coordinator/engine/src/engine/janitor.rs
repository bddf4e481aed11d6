//! Periodic housekeeping: moves records to the history, compacts and summarizes results, applies
//! retention, flushes the history, and triggers the archiving of resolved incidents.
//!
//! Only summarizing is slow: an hour of ten thousand monitors has millions of results, and an
//! upgrade leaves a week of them. It runs in small steps with pauses, so that it delays neither
//! urgent work nor the sweeps.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use vigilmon_common::storage::retention::Retention;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::RUNNING_MAX;
use vigilmon_common::uptime::retention::{HOLD, RetentionClock};
use vigilmon_store::RAW_RETENTION;

use super::context::EngineContext;
use super::{archive, changes, erasures, maintenance};

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// Sweeps between two compactions. Each writes a block per monitor, so more frequent ones would write
/// more. Less frequent ones would leave readers a longer log.
const SWEEPS_PER_COMPACTION: u64 = 5;
/// Sweeps between two runs of log retention, which takes one query per project and channel.
const SWEEPS_PER_EXPIRY: u64 = 60;
/// Sweeps between two scans of all assignment spans.
const SWEEPS_PER_SPAN_SCAN: u64 = 6 * 60;
/// Not at startup, which has other work, but soon enough for a host that restarts often.
const FIRST_SPAN_SCAN: u64 = 10;
/// Sweeps between two flushes of the whole history, which limit what a damaged journal can lose. Each
/// adds a file to every append-only table, and those files are never merged. Large buffers of pings
/// are also flushed with each expiry.
const SWEEPS_PER_FLUSH: u64 = 24 * 60;
/// Soon enough for a host that loses power every day.
const FIRST_FLUSH: u64 = 10;
/// The pause between summarizing steps, which is longer than a step.
const PAUSE: Duration = Duration::from_millis(20);
/// How long response time summaries, uptime marks and assignment spans are kept.
const STATISTICS_RETENTION: Duration = vigilmon_common::uptime::report::RETENTION;

/// Runs until `stop`. A storage error ends the process.
pub(crate) async fn run(
    context: EngineContext,
    periods: Retention,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let (swept, sweeps) = watch::channel(Time::EPOCH);
    // Archiving runs concurrently, so that a long compaction cannot delay it.
    tokio::select! {
        biased;
        ended = run_sweeps(&context, periods, swept, stop) => ended,
        ended = archive::run(&context, sweeps) => Ok(ended?),
    }
}

async fn run_sweeps(
    context: &EngineContext,
    periods: Retention,
    swept: watch::Sender<Time>,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let mut tick = tokio::time::interval(SWEEP_INTERVAL);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut retention = retention_clock(context).await?;
    let mut was_held = false;
    let mut sweeps = 0_u64;
    let mut may_summarize = false;
    loop {
        tokio::select! {
            biased;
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
                swept.send_replace(trusted);
                sweep(context, sweeps.is_multiple_of(SWEEPS_PER_COMPACTION), trusted).await?;
                let upkeep = maintain_tables(context, periods, sweeps, trusted);
                stop.run_until_cancelled(upkeep).await.transpose()?;
                sweeps += 1;
                may_summarize = true;
            }
            () = tokio::time::sleep(PAUSE), if may_summarize => {
                let now = context.clock.now();
                may_summarize = context.stores.history.summarize(now).await?;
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
            .compact_results(context.applied.stored(), context.clock.now())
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
    drop_obsolete_series(context);
    Ok(())
}

/// A scrape also drops the series of removed regions and channels, but there may never be one.
fn drop_obsolete_series(context: &EngineContext) {
    let (mut regions, mut channels) = (BTreeSet::new(), BTreeSet::new());
    for project in context.projects.all() {
        let directory = project.directory.read();
        regions.extend(directory.regions().keys().map(ToString::to_string));
        if project.id.is_default() {
            channels.extend(directory.channels().values().map(|it| it.name.to_string()));
        }
    }
    context.metrics.retain_series(&regions, &channels);
}

/// The housekeeping that usually runs hourly or less often.
async fn maintain_tables(
    context: &EngineContext,
    periods: Retention,
    sweeps: u64,
    trusted: Time,
) -> anyhow::Result<()> {
    changes::expire(context, sweeps.is_multiple_of(SWEEPS_PER_EXPIRY), trusted).await?;
    let history = &context.stores.history;
    if sweeps.is_multiple_of(SWEEPS_PER_EXPIRY) {
        // Retention may delete the audit entries that an erasure reads.
        erasures::run(context, trusted).await?;
        history.expire(periods, trusted).await?;
        let projects = context.projects.all().into_iter().map(|project| project.id);
        history.forget_other_projects(projects.collect()).await?;
        history.release_journals().await?;
        history.flush_pings().await?;
    }
    if sweeps % SWEEPS_PER_FLUSH == FIRST_FLUSH {
        history.flush_buffers().await?;
    }
    if sweeps % SWEEPS_PER_SPAN_SCAN == FIRST_SPAN_SCAN {
        history
            .drop_spans_before(trusted - STATISTICS_RETENTION)
            .await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;
    use vigilmon_common::heartbeat::Signal;
    use vigilmon_common::name::Region;
    use vigilmon_common::uptime::Span;
    use vigilmon_runtime::exposition::Format;
    use vigilmon_store::{DataDir, DeliveryResult};

    use super::*;
    use crate::engine::testkit::{Fixture, by, every};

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
    async fn the_history_is_flushed_on_the_first_day() {
        let directory = tempfile::tempdir().unwrap();
        let data = DataDir::open(directory.path()).unwrap();
        let fixture = Fixture::start_on(&data).await;
        // Every new store writes to its first table, which holds metadata.
        let files = data.path().join("history/keyspaces/1/tables");
        let is_flushed = || std::fs::read_dir(&files).unwrap().next().is_some();
        assert!(!is_flushed());
        for _ in (0..SWEEPS_PER_FLUSH).take_while(|_| !is_flushed()) {
            tokio::time::pause();
            tokio::time::advance(SWEEP_INTERVAL).await;
            // The store's threads need real time.
            tokio::time::resume();
            sleep(PAUSE).await;
        }
        assert!(is_flushed());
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
    async fn series_of_removed_regions_and_channels_are_dropped_without_a_scrape() {
        let fixture = Fixture::start().await;
        let (engine, region) = (&fixture.engine, Region::parse("kept").unwrap());
        let token = engine.create_agent_token(by(), region, String::new(), None);
        token.await.unwrap();
        fixture.channel("kept").await;
        let metrics = &engine.context.metrics;
        for name in ["kept", "removed"] {
            metrics.count_results(name, "up", 1);
            metrics.count_notification(name.to_owned(), DeliveryResult::Sent);
        }
        run_periodic_tasks().await;
        let text = metrics.render(Format::OpenMetrics);
        assert!(text.contains("{region=\"kept\",outcome=\"up\"} 1\n"));
        assert!(text.contains("{channel=\"kept\",result=\"sent\"} 1\n"));
        assert!(!text.contains("\"removed\""), "{text}");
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
