//! Remembers what each agent's last passed check reached, so that an incident can show what changed.
//!
//! No decision depends on this. It is stored only with an incident, so healthy monitors cause no writes.

use std::sync::Arc;

use vigilmon_model::name::Region;
use vigilmon_model::trace::CheckTrace;

use super::MonitorState;
use super::voter::Voter;
use crate::incident::context::LastPass;

/// The passed checks after which an address that changed counts as stable again. This is long enough
/// for the rotation of a CDN, and lets a server that moved once be reported again.
pub(super) const STABLE_PASSES: u16 = 1000;

impl Voter {
    /// Call before the streak takes the trace of a passed check.
    pub(super) fn note_passed_trace(&mut self, trace: Option<&CheckTrace>) {
        let before = self.last_pass().and_then(|it| it.address);
        self.passes_until_stable = match before.zip(trace.and_then(|it| it.address)) {
            Some((before, after)) if before.ip() != after.ip() => STABLE_PASSES,
            Some(_) | None => self.passes_until_stable.saturating_sub(1),
        };
        self.former_pass = None;
    }

    /// Call before a failure or a summary replaces the streak.
    pub(super) fn retain_passed_trace(&mut self) {
        self.former_pass = self.last_pass().cloned();
    }

    fn last_pass(&self) -> Option<&Arc<CheckTrace>> {
        let passing = self.streak.as_ref().filter(|it| !it.is_down());
        let current = passing.and_then(|it| it.trace.as_ref());
        current.or(self.former_pass.as_ref())
    }
}

impl MonitorState {
    /// The last passed check of each of these regions that has one.
    pub(super) fn last_passes(&self, regions: &[Region]) -> Vec<LastPass> {
        let of_region = |region: &Region| {
            let voters = || self.voters.iter().filter(|it| it.region == *region);
            let passes = voters()
                .filter_map(|it| Some((it.streak.as_ref()?.last_pass_at(), it.last_pass()?)));
            let (_, last) = passes.max_by_key(|(at, _)| *at)?;
            let is_stable = voters().all(|voter| {
                let agrees = voter
                    .last_pass()
                    .is_none_or(|it| it.address == last.address);
                agrees && voter.passes_until_stable == 0
            });
            Some(LastPass {
                region: region.clone(),
                trace: CheckTrace {
                    address: last.address.filter(|_| is_stable),
                    certificate: last.certificate.clone(),
                    redirects: last.redirects,
                    ..CheckTrace::default()
                },
            })
        };
        regions.iter().filter_map(of_region).collect()
    }
}
