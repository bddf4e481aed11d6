//! Tracks when an owner must evaluate the dependencies of its open incidents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;

use super::Ancestors;
use crate::engine::context::EngineContext;
use crate::engine::pending_commit::PendingCommit;

/// Changes of an ancestor's incident are applied immediately. This interval applies to the rest:
/// the end of a grace period, edited dependencies, and silences that start or end.
const EVALUATE_EVERY: Duration = Duration::from_secs(1);

/// One owner's open incidents, any of which may belong to a dependent.
pub(in crate::engine) struct Dependents {
    ancestors: Ancestors,
    inbox: usize,
    wake: Arc<Notify>,
    /// Entries of resolved incidents are dropped when they are next due.
    open: BTreeSet<MonitorId>,
    due: BTreeSet<MonitorId>,
    /// Monotonic.
    next_evaluation: Duration,
}

impl Dependents {
    pub(in crate::engine) fn new(context: &EngineContext) -> Self {
        let (inbox, wake) = context.ancestors.register();
        Self {
            ancestors: context.ancestors.clone(),
            inbox,
            wake,
            open: BTreeSet::new(),
            due: BTreeSet::new(),
            next_evaluation: Duration::ZERO,
        }
    }

    /// Evaluates a monitor in the next batch, and for as long as it has an open incident.
    pub(in crate::engine) fn add(&mut self, id: MonitorId) {
        self.due.insert(id);
    }

    /// Like [`Self::add`], but starting with the next periodic evaluation.
    pub(in crate::engine) fn watch(&mut self, id: MonitorId) {
        self.open.insert(id);
    }

    /// Completes when there is something to evaluate or to verify. `now` is monotonic.
    pub(in crate::engine) async fn ready(&self, now: Duration) {
        if !self.due.is_empty() {
            return;
        }
        tokio::select! {
            biased;
            () = self.wake.notified() => {}
            () = tokio::time::sleep(self.next_evaluation.saturating_sub(now)),
                if !self.open.is_empty() => {}
        }
    }

    /// The verifications that any owner has requested.
    pub(in crate::engine) fn take_requests(&self) -> BTreeMap<MonitorId, Time> {
        self.ancestors
            .with_inbox(self.inbox, |inbox| std::mem::take(&mut inbox.requests))
    }

    /// The monitors to evaluate in this batch. All of them have an open incident.
    pub(in crate::engine) fn take_due(
        &mut self,
        out: &mut PendingCommit,
        now: Duration,
        has_incident: impl Fn(MonitorId) -> bool,
    ) -> BTreeSet<MonitorId> {
        let has_changes = self
            .ancestors
            .with_inbox(self.inbox, |inbox| std::mem::take(&mut inbox.has_changes));
        out.dependencies.forget_ancestors();
        let mut due = std::mem::take(&mut self.due);
        due.extend(&out.save);
        due.retain(|id| has_incident(*id));
        self.open.extend(&due);
        if has_changes || now >= self.next_evaluation {
            self.next_evaluation = now + EVALUATE_EVERY;
            self.open.retain(|id| has_incident(*id));
            return self.open.clone();
        }
        due
    }
}
