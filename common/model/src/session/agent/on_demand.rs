//! Resolves on-demand check requests, and defers those that need a newer assignment revision.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::assignment_state::AssignmentState;
use super::held::Held;
use crate::id::MonitorId;
use crate::outcome::{Reason, ReasonCode};
use crate::schedule::{Assignment, CheckSpec};
use crate::session::messages::{CheckNow, Target};
use crate::time::Time;

/// The maximum number of deferred requests. The oldest is dropped on overflow.
const WAITING_MAX: usize = 1024;
/// How long a request may be deferred. It is useless once its confirmation round has ended.
const WAITS_FOR: Duration = Duration::from_secs(60);

/// An on-demand check request that is ready to run.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RunNow {
    /// Identifies the runs in [`crate::result::Run::OnDemand`].
    pub nonce: u64,
    /// The number of runs.
    pub count: u32,
    /// The time between two starts.
    pub spacing: Duration,
    /// When the first run starts.
    pub first_at: Time,
    pub target: OnDemandTarget,
    /// The timeout of each run.
    pub timeout: Duration,
    /// Whether a caller is waiting. If so, report the results as [`super::Input::CheckFinished`].
    pub returns_results: bool,
}

/// The target of an on-demand check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum OnDemandTarget {
    /// An assigned monitor.
    Monitor(Assignment),
    /// An ad hoc check without a stored monitor.
    Inline(Arc<CheckSpec>),
}

/// The action to take for a request.
pub(super) enum RequestAction {
    Run(Box<RunNow>),
    /// The check cannot run, and the waiting caller needs an error.
    Reject {
        nonce: u64,
        reason: Reason,
    },
}

#[derive(Debug, Default)]
pub(super) struct DeferredRequests {
    list: VecDeque<(Time, CheckNow)>,
}

impl DeferredRequests {
    /// Resolves the request, or defers it until its revision arrives.
    pub(super) fn submit(
        &mut self,
        request: CheckNow,
        current: &AssignmentState,
        now: Time,
    ) -> Option<RequestAction> {
        if lacks_revision(&request, current) {
            if self.list.len() >= WAITING_MAX {
                self.list.pop_front();
            }
            self.list.push_back((now, request));
            return None;
        }
        start(request, current, now, now)
    }

    /// Resolves the requests that an assignment change has unblocked.
    pub(super) fn ready(&mut self, current: &AssignmentState, now: Time) -> Vec<RequestAction> {
        let mut ready = Vec::new();
        for (at, request) in std::mem::take(&mut self.list) {
            if now.since(at) > WAITS_FOR {
                continue;
            }
            if lacks_revision(&request, current) {
                self.list.push_back((at, request));
            } else {
                ready.extend(start(request, current, at, now));
            }
        }
        ready
    }

    /// Call on disconnect. The confirmation rounds will have ended before the agent reconnects.
    pub(super) fn clear(&mut self) {
        self.list.clear();
    }
}

fn lacks_revision(request: &CheckNow, current: &AssignmentState) -> bool {
    match request.target {
        Target::Monitor { revision, .. } => current
            .position()
            .is_none_or(|have| have.revision < revision),
        Target::Inline(_) => false,
    }
}

fn start(
    request: CheckNow,
    current: &AssignmentState,
    received: Time,
    now: Time,
) -> Option<RequestAction> {
    let returns_results = request.returns_results;
    let refuse = move |reason: Reason| {
        returns_results.then_some(RequestAction::Reject {
            nonce: request.nonce,
            reason,
        })
    };
    let target = match request.target {
        Target::Monitor { monitor, .. } => match current.get(monitor) {
            Some(Held::Known(assignment)) => OnDemandTarget::Monitor(assignment.clone().into()),
            Some(Held::Rejected(rejected)) => {
                return refuse(Reason::new(
                    ReasonCode::AgentCapability,
                    &rejected.reject.text,
                ));
            }
            None => return refuse(not_assigned(monitor)),
        },
        Target::Inline(Some(spec)) => OnDemandTarget::Inline(spec),
        Target::Inline(None) => return refuse(unreadable()),
    };
    let default_timeout = match &target {
        OnDemandTarget::Monitor(assignment) => assignment.check.timeout,
        OnDemandTarget::Inline(spec) => spec.timeout,
    };
    Some(RequestAction::Run(Box::new(RunNow {
        nonce: request.nonce,
        count: request.count,
        spacing: request.spacing,
        first_at: (received + request.delay).max(now),
        target,
        timeout: request.timeout.unwrap_or(default_timeout),
        returns_results: request.returns_results,
    })))
}

fn not_assigned(monitor: MonitorId) -> Reason {
    let text = format!("monitor {monitor} is not assigned to this agent");
    Reason::new(ReasonCode::AgentCapability, text)
}

fn unreadable() -> Reason {
    let text = "this agent version does not support the check; upgrade the agent";
    Reason::new(ReasonCode::AgentCapability, text)
}
