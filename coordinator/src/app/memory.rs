//! Returns free memory to the operating system.
//!
//! mimalloc does this only while it allocates, so a quiet process would keep the memory of a large request.

use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn release_periodically() -> anyhow::Result<()> {
    loop {
        tokio::time::sleep(INTERVAL).await;
        mimalloc::collect(true);
    }
}
