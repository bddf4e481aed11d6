//! Attributes failing monitors to the ancestor that is down.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use vigilmon_api::api::Viewer;
use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::MonitorId;

/// The root causes of the current failures.
#[derive(Default)]
pub(super) struct Causes {
    /// The root cause of each failing monitor or heartbeat that has one.
    pub(super) by_dependent: BTreeMap<MonitorId, MonitorId>,
    /// The number of failing dependents of each root cause.
    pub(super) affected: HashMap<MonitorId, usize>,
}

impl Causes {
    /// The caller must not hold the directory lock.
    pub(super) fn find(ctx: &Viewer) -> Self {
        let graph = Arc::clone(ctx.resources().dependencies());
        if graph.is_empty() {
            return Self::default();
        }
        let (mut down, mut failing) = (HashSet::new(), Vec::new());
        for (id, summary) in ctx.statuses().read().iter() {
            match summary.status {
                Status::Down => down.extend([*id]),
                Status::Paused => {}
                _ => failing.extend(summary.failing.then_some(*id)),
            }
        }
        for (id, summary) in ctx.heartbeat_statuses().read().iter() {
            down.extend((summary.status == HeartbeatStatus::Down).then_some(*id));
        }
        failing.extend(down.iter().copied());
        let by_dependent = graph.root_causes(failing, &|id| down.contains(&id));
        let mut affected = HashMap::new();
        for cause in by_dependent.values() {
            *affected.entry(*cause).or_default() += 1;
        }
        Self {
            by_dependent,
            affected,
        }
    }
}
