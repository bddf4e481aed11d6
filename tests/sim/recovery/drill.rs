//! The last scenario of every world: whatever happened before, a new outage pages someone.
//!
//! Unlike the other scenarios, it prefers the monitors that still have an incident or a mute.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::incident::Scope;
use vigilmon_common::monitor::MonitorSpec;

use super::Recovery;
use crate::faults::Kind;
use crate::oracle::{Record, window};
use crate::world::{World, secs};

const MONITORS_MAX: usize = 3;
/// A relapse that follows no "up for now" is notified after this time.
const LASTING_RELAPSE: Duration = secs(600);
/// Longer than the ten minutes of passes after which a total outage pages again.
pub(super) const PARTIAL_OUTAGE: Duration = secs(720);

impl Recovery<'_> {
    /// Call this when the outbox is empty.
    pub(super) async fn drill(&self) {
        let sim = self.sim;
        let bounds = self
            .monitors
            .iter()
            .map(|(_, it)| self.resolution_bound(it, true));
        let is_quiet = |record: &Record| {
            (0..record.monitors.len())
                .all(|it| record.monitors[it].open.is_none() && !record.is_in_outage_report(it))
        };
        // The incidents of a blocked region never end.
        if sim.world.blocked_region.is_none() {
            self.wait_until(bounds.max().unwrap_or_default(), is_quiet)
                .await;
        }
        self.drain_outbox().await;

        let monitors = self.monitors_to_drill();
        let mut outages = self.page_for_outage(&monitors).await;
        if World::missing_votes(sim.world.seed).is_some()
            && let Some(region) = self.region_to_keep_failing(&monitors)
        {
            sim.count("drills behind a region that keeps failing");
            let partial = self.fail_hosts(&monitors, Some(region));
            outages.into_iter().for_each(|it| self.end_fault(it));
            let longest_window = monitors.iter().map(|(_, spec)| window(spec)).max();
            let passing = PARTIAL_OUTAGE + longest_window.unwrap_or_default() * 2;
            let began = sim.now();
            sleep(passing).await;
            // The partial outage can page as a relapse, and the ten minutes of passes count from that page.
            let was_paged = |monitor| sim.record().pages.was_paged(monitor, began..sim.now());
            if monitors.iter().any(|(it, _)| was_paged(*it)) {
                sleep(passing).await;
            }
            self.drain_outbox().await;
            outages = self.page_for_outage(&monitors).await;
            outages.extend(partial);
        }
        outages.into_iter().for_each(|it| self.end_fault(it));
    }

    /// Fails the monitors in all regions, and waits for a page about each. Returns the ongoing faults.
    async fn page_for_outage(&self, monitors: &[&(usize, MonitorSpec)]) -> Vec<Kind> {
        let (sim, began) = (self.sim, self.sim.now());
        let deadline = |(monitor, spec): &&(usize, MonitorSpec)| {
            (began + self.page_bound(*monitor, spec), *monitor)
        };
        let mut deadlines = Vec::from_iter(monitors.iter().map(deadline));
        deadlines.sort_unstable();
        let outages = self.fail_hosts(monitors, None);
        for (deadline, monitor) in deadlines {
            sim.count("drills");
            self.within(
                deadline.saturating_sub(sim.now()),
                "the drill's outage pages someone",
                sim.world.name(monitor),
                |record| record.pages.was_paged(monitor, began..deadline),
            )
            .await;
        }
        outages
    }

    /// The longest time from now until a total outage pages.
    pub(super) fn page_bound(&self, monitor: usize, spec: &MonitorSpec) -> Duration {
        let record = self.sim.record();
        let state = &record.monitors[monitor];
        let is_global = state
            .open
            .as_ref()
            .is_some_and(|it| it.scope == Scope::Global);
        // No confirmation checks run during a global incident, and a muted monitor does not use them.
        let scheduled_checks = match is_global || state.mutes.is_muted() {
            true => spec.interval * (u32::from(spec.failures.get()) + 1),
            false => Duration::ZERO,
        };
        record.report_bound(self.sim, monitor) + LASTING_RELAPSE + scheduled_checks
    }

    /// Injects one outage for each host of these monitors.
    fn fail_hosts(&self, monitors: &[&(usize, MonitorSpec)], region: Option<usize>) -> Vec<Kind> {
        let mut outages = Vec::new();
        for (monitor, _) in monitors {
            let outage = Kind::Outage {
                host: self.sim.world.host(*monitor),
                region,
                silent: false,
            };
            if !outages.contains(&outage) {
                self.inject(outage);
                outages.push(outage);
            }
        }
        outages
    }

    /// A region that votes on each of the monitors, and is not the only one that does.
    fn region_to_keep_failing(&self, monitors: &[&(usize, MonitorSpec)]) -> Option<usize> {
        (0..self.agents.len()).find(|region| {
            let mut voting = monitors.iter().map(|(_, spec)| self.voting_regions(spec));
            voting.all(|it| it.len() > 1 && it.contains(region))
        })
    }

    /// None of them has an ancestor on the host of another, or on its own.
    fn monitors_to_drill(&self) -> Vec<&(usize, MonitorSpec)> {
        let mut candidates = Vec::from_iter(&self.monitors);
        candidates.retain(|(it, spec)| {
            !self.checking_regions(spec).is_empty() && self.has_unblocked_vote(*it, spec)
        });
        let (world, record) = (&self.sim.world, self.sim.record());
        candidates.sort_by_key(|(it, _)| {
            let monitor = &record.monitors[*it];
            let is_quiet = monitor.open.is_none() && !monitor.mutes.is_muted();
            (is_quiet, !monitor.has_operator_action)
        });
        let is_held_by = |dependent: usize, other: usize| {
            let mut ancestors = record.graph.ancestors(dependent).into_iter();
            ancestors.any(|it| it < world.monitors.len() && world.host(it) == world.host(other))
        };
        let mut chosen: Vec<&(usize, MonitorSpec)> = Vec::new();
        for candidate @ (monitor, _) in candidates {
            let mut all = chosen.iter().map(|it| it.0).chain([*monitor]);
            let is_independent =
                all.all(|it| !is_held_by(it, *monitor) && !is_held_by(*monitor, it));
            if is_independent && chosen.len() < MONITORS_MAX {
                chosen.push(candidate);
            }
        }
        chosen
    }
}
