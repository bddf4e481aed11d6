//! The next maintenance window of a monitor or heartbeat. The banner of silences shows a window that
//! is in progress.

use vigilmon_api::api::Viewer;
use vigilmon_common::notify::matching::concerns;
use vigilmon_common::notify::unrouted::Watched;

use super::format::{HtmlTime, format_duration};

/// For `pages/components/maintenance.html`.
pub(crate) struct NextMaintenance {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) starts: HtmlTime,
    pub(crate) length: String,
}

impl NextMaintenance {
    /// The caller must not hold the directory lock.
    pub(crate) fn of(ctx: &Viewer, watched: Watched<'_>) -> Option<Self> {
        let (routing, now) = (ctx.routing(), ctx.now());
        let (silence, window) = routing
            .silences
            .iter()
            .filter(|it| it.maintenance.is_some())
            .filter(|it| concerns(it, watched.name, watched.labels, watched.severity))
            .filter_map(|it| Some((it, it.windows_after(now).next()?)))
            .filter(|(_, window)| window.starts_at > now)
            .min_by_key(|(_, window)| window.starts_at)?;
        Some(Self {
            id: silence.id.to_string(),
            name: silence.name(),
            starts: HtmlTime::at(window.starts_at),
            length: format_duration(window.ends_at.since(window.starts_at)),
        })
    }
}
