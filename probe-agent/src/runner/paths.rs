//! Runs [traces](vigilmon_model::network_path), which take no permit and delay no result.

use std::sync::Arc;

use tokio::task::JoinSet;
use vigilmon_model::network_path::port_to_trace;
use vigilmon_model::schedule::DueRun;

use super::Runner;
use crate::probe::{CheckOutput, Probe};

impl<P: Probe> Runner<P> {
    /// Adds the monitor's path to a check that got no response, or starts to trace it.
    pub(super) fn follow_up_path(&mut self, run: &DueRun, checked: &mut CheckOutput) {
        if !checked.outcome.is_conclusive() {
            return;
        }
        let unanswered = checked
            .trace
            .as_ref()
            .filter(|_| !checked.unanswered.is_empty());
        let Some(port) = unanswered.and_then(|it| port_to_trace(&run.check, it)) else {
            self.paths.discard(run.monitor);
            return self.cancel_discarded_trace();
        };
        let now = self.clock.now();
        if let Some(path) = self.paths.get(run.monitor, run.check_hash) {
            let hint = &mut checked.observation.get_or_insert_default().hint;
            *hint = format!("{hint}\n{path}").trim_start().to_owned();
        } else if self.scheduler.is_assigned(run.monitor)
            && self.scheduler.overload(now).is_none()
            && self.paths.start(run.monitor, run.check_hash, now.monotonic)
        {
            tracing::debug!(monitor = %run.monitor, "tracing the network path");
            let (probe, addresses, at) = (
                Arc::clone(&self.probe),
                checked.unanswered.clone(),
                self.clock.system_time(),
            );
            self.trace
                .spawn(async move { probe.trace_path(&addresses, port).await?.describe(at) });
        }
    }

    pub(super) fn cancel_discarded_trace(&mut self) {
        if !self.paths.is_tracing() && !self.trace.is_empty() {
            // This also drops a finished result, which must not be taken for that of the next trace.
            self.trace = JoinSet::new();
        }
    }
}
