//! The dependencies of monitors and heartbeats, as responses and pages show them.

use vigilmon_common::id::MonitorId;
use vigilmon_proto::v1;

use super::Viewer;

/// Most names in a list of dependents or ancestors.
const NAMES_MAX: usize = 100;

/// Everything that depends on a monitor or heartbeat, directly or indirectly.
pub(super) fn dependents(ctx: &Viewer, id: MonitorId) -> Option<v1::Dependents> {
    let directory = ctx.directory();
    let mut names = directory.names_of(&directory.dependencies().dependents(id));
    let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
    names.sort();
    names.truncate(NAMES_MAX);
    (count > 0).then_some(v1::Dependents { names, count })
}
