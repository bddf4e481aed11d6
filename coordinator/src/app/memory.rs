//! Returns free memory to the operating system.
//!
//! mimalloc does this only while it allocates, so a quiet process would keep the memory of a large request.

use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(10);
/// How many pages of one block size a thread may own and still take back a page in which it frees a block.
const RECLAIMED_PAGES_MAX: std::ffi::c_long = 2;

/// Without a limit, a thread that handled a large request keeps pages that no other thread can reuse or release.
pub(super) fn limit_pages_per_thread() {
    mimalloc::option_set(
        mimalloc::sys::mi_option_page_max_reclaim,
        RECLAIMED_PAGES_MAX,
    );
}

pub(super) async fn release_periodically() -> anyhow::Result<()> {
    loop {
        tokio::time::sleep(INTERVAL).await;
        mimalloc::collect(true);
    }
}
