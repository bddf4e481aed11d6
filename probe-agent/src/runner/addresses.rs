//! Runs [address checks](vigilmon_model::address_checks), which take no permit and delay no result.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::address_checks::{Attempt, ServerAttempts};
use vigilmon_model::id::MonitorId;
use vigilmon_model::monitor::CheckHash;
use vigilmon_model::outcome::Outcome;
use vigilmon_model::result::Run;
use vigilmon_model::schedule::{DueRun, Now};
use vigilmon_model::session::messages::{AddressReport, AgentMessage};
use vigilmon_runtime::{fault, random};

use super::Runner;
use crate::check::addresses::proves_ipv6_uplink;
use crate::probe::{CheckOutput, Probe, RunContext};

/// Further address checks wait for a later check of their monitor.
const RUNNING_MAX: usize = 16;

pub(super) type FinishedAddressCheck = ((MonitorId, CheckHash), Vec<ServerAttempts>);

impl<P: Probe> Runner<P> {
    /// Applies the last address check to a passed check, and starts the next one if it is due.
    pub(super) fn follow_up_addresses(
        &mut self,
        run: &DueRun,
        context: RunContext,
        checked: &mut CheckOutput,
        now: Now,
    ) {
        let key = (run.monitor, run.check_hash);
        if !matches!(checked.outcome, Outcome::Up | Outcome::Degraded(_)) {
            return;
        }
        if let Some(expiry) = &mut checked.certificate {
            self.address_checks.apply_earliest_expiry(key, expiry);
        }
        let address = checked.trace.as_ref().and_then(|it| it.address);
        if checked.phases.connect.is_some()
            && self.address_checks.needs_ipv6_proof(time_of(now))
            && address.is_some_and(proves_ipv6_uplink)
        {
            self.address_checks.note_ipv6_connection(time_of(now));
        }
        let has_servers = !context.servers().is_empty() && self.scheduler.is_assigned(run.monitor);
        if matches!(run.run, Run::Slot(_))
            && !run.check.invert
            && self.address_tasks.len() < RUNNING_MAX
            && self.scheduler.overload(now).is_none()
            && self
                .address_checks
                .start(key, has_servers, random::fraction, time_of(now))
        {
            let (probe, spec) = (Arc::clone(&self.probe), Arc::clone(&run.check));
            self.address_tasks
                .spawn(async move { (key, probe.check_addresses(&context, &spec).await) });
        }
    }

    pub(super) fn on_addresses_checked(&mut self, (key, servers): FinishedAddressCheck) {
        let now = time_of(self.clock.now());
        let mut attempts = servers.iter().flat_map(|it| &it.attempts);
        if attempts.any(|(to, it)| matches!(it, Attempt::Passed(_)) && proves_ipv6_uplink(*to)) {
            self.address_checks.note_ipv6_connection(now);
        }
        if let Some(reason) = self.address_checks.finish(key, &servers, now)
            && self.session.can_report_addresses()
        {
            let (monitor, check_hash) = key;
            self.send(AgentMessage::AddressReport(AddressReport {
                monitor,
                check_hash,
                reason,
            }));
        }
    }
}

fn time_of(now: Now) -> Duration {
    now.monotonic * fault::address_check_speed()
}
