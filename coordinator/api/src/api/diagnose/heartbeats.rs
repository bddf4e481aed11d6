//! Findings about heartbeats that cannot alert, because they still wait for their first ping.

use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{Operator, finding, limited};

const REMEDY: &str = "if the job has run, request its ping URL (`vigilmon heartbeat show NAME`) with \
    `curl -i` from the job's host, which counts as a successful run; a redirect means that a proxy \
    intercepts it, or that the public URL is wrong";

pub(super) async fn never_pinged(ctx: &Operator) -> Vec<Finding> {
    let new = {
        let statuses = ctx.heartbeat_statuses().read();
        let new = statuses
            .iter()
            .filter(|(_, it)| it.status == HeartbeatStatus::New);
        new.map(|(id, _)| *id).collect()
    };
    let views = ctx.heartbeat_views(Some(new)).await.unwrap_or_default();
    let (directory, now) = (ctx.directory(), ctx.now());
    let overdue = views.iter().filter_map(|(id, view)| {
        let spec = &directory.heartbeat_by_id(*id)?.spec;
        let deadline = spec.first_deadline(view.since)?;
        let cannot_alert = view.status == HeartbeatStatus::New && view.deadline.is_none();
        (cannot_alert && deadline < now).then_some((&spec.name, view.last_ping.is_some()))
    });
    let mut overdue: Vec<_> = overdue.collect();
    overdue.sort_unstable();
    let found = overdue.into_iter().map(|(name, was_resumed)| {
        let text = match was_resumed {
            true => format!("{name} has not been pinged since it was resumed, so it cannot alert"),
            false => format!("{name} has never been pinged, so it cannot alert"),
        };
        finding("heartbeats", FindingLevel::Warn, text, "")
    });
    let mut found = limited("heartbeats", found.collect());
    // All findings share the remedy, so only the last one includes it.
    if let Some(last) = found.last_mut() {
        REMEDY.clone_into(&mut last.remedy);
    }
    found
}
