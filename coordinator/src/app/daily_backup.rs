//! Starts the daily backup of the embedded stores.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_engine::engine::Handle;
use vigilmon_store::backup::automatic::AutoBackups;

/// Also delays the first backup, so that a crash loop never reaches it.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

pub(super) async fn run(backups: Arc<AutoBackups>, engine: Handle) -> anyhow::Result<()> {
    backups.discard_unfinished().await;
    loop {
        engine.metrics().set_backup_failing(backups.is_failing());
        tokio::time::sleep(CHECK_INTERVAL).await;
        // An installation that was emptied by mistake must not replace its backups.
        if engine.is_installation_empty() {
            continue;
        }
        let checkpoint = async {
            let pings_until = engine.checkpoint_heartbeats().await?;
            engine.checkpoint_uptime().await?;
            Ok(pings_until)
        };
        backups.write_daily(engine.stores(), checkpoint).await;
    }
}
