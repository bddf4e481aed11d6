//! Provides the monitors, heartbeats and recent alerts that routes and silences can match.

use vigilmon_common::notify::subjects::Subjects;
use vigilmon_common::notify::unrouted::Watched;

use super::Viewer;

/// The label keys of the recent alerts, the most frequent first.
pub fn alert_keys(ctx: &Viewer) -> Vec<String> {
    let incidents = ctx.incidents(false);
    let alerts = Subjects::new(std::iter::empty(), incidents.iter().map(|it| &**it));
    alerts.alert_keys().into_iter().map(str::to_owned).collect()
}

/// Calls `read` while the directory is locked. Recent alerts are those in the incident cache.
pub fn with<T>(ctx: &Viewer, read: impl FnOnce(&Subjects<'_>) -> T) -> T {
    let incidents = ctx.incidents(false);
    let directory = ctx.directory();
    let monitors = directory.monitors().map(|it| Watched::from(&**it));
    let heartbeats = directory.heartbeats().map(|it| Watched::from(&**it));
    let incidents = incidents.iter().map(|it| &**it);
    read(&Subjects::new(monitors.chain(heartbeats), incidents))
}
