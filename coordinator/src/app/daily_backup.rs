//! Starts the daily backup of the embedded stores, and reports its failures.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use vigilmon_common::fleet::backup_failing;
use vigilmon_common::fleet::stages::ThresholdStatus;
use vigilmon_engine::engine::Handle;
use vigilmon_store::backup::automatic::{AutoBackups, Failure};

/// Also delays the first backup, so that a crash loop never reaches it.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// `backups` is `None` with PostgreSQL, or if automatic backups are disabled.
pub(super) async fn run(backups: Option<Arc<AutoBackups>>, engine: Handle) -> anyhow::Result<()> {
    let Some(backups) = backups else {
        return Ok(engine.set_stage(backup_failing::resolved()).await?);
    };
    backups.discard_unfinished().await;
    engine.metrics().set_backup_failing(backups.is_failing());
    let mut reported = None;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // An installation that was emptied by mistake must not replace its backups.
        let stage = match engine.is_installation_empty() {
            true => backup_failing::resolved(),
            false => back_up(&backups, &engine).await?,
        };
        if stage.update(&mut reported) {
            engine.set_stage(stage).await?;
        }
    }
}

async fn back_up(backups: &Arc<AutoBackups>, engine: &Handle) -> anyhow::Result<ThresholdStatus> {
    let checkpoint = async {
        let pings_until = engine.checkpoint_heartbeats().await?;
        engine.checkpoint_uptime().await?;
        Ok(pings_until)
    };
    backups.write_daily(engine.stores(), checkpoint).await;
    engine.metrics().set_backup_failing(backups.is_failing());
    let Some(Failure { cause, remedy }) = backups.failure() else {
        return Ok(backup_failing::resolved());
    };
    let backups = Arc::clone(backups);
    let dates = spawn_blocking(move || backups.dates()).await?;
    let now = engine.clock().now();
    Ok(backup_failing::after_failure(&cause, &remedy, &dates, now))
}
