//! A rollout in the recovery phase: agents are replaced by agents with new names, as Kubernetes replaces pods. No other
//! fault is active, so the oracles can enforce exact time limits for checks and alerts.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::decide::{Status, detection_bound};
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_proto::convert::monitor::monitor_to_wire;

use super::{Recovery, recovery_bound};
use crate::agent::{self, SHUTDOWN_TIMEOUT};
use crate::faults::{Kind, Link};
use crate::world::{REPLACEMENTS_MAX, millis, secs};

/// Time for a connection or an assignment update to cross a link and be committed.
const PROPAGATION: Duration = millis(300);
/// The engine reassigns the monitors of a disconnected agent at its next tick.
const REASSIGNMENT: Duration = millis(500);
/// The coordinator ends a session after three missed keepalives.
const SESSION_TIMEOUT: Duration = secs(15);

/// How the old agents end.
#[derive(Clone, Copy, PartialEq)]
enum Exit {
    /// SIGTERM: the agent sends its last results and closes the connection.
    Graceful,
    /// SIGKILL: the kernel closes the connection.
    Killed,
    /// The machine fails, and nothing closes the connection.
    Vanished,
}

impl Recovery<'_> {
    pub(super) async fn rollout(&mut self) {
        let sim = self.sim;
        // Checks that the previous fault affected must have finished.
        sleep(secs(15)).await;
        let mut regions: Vec<usize> = (0..self.agents.len())
            .filter(|&region| !self.agents[region].is_empty())
            .collect();
        if regions.is_empty() {
            return;
        }
        if self.rng.percent(25) {
            regions = vec![self.rng.pick(&regions)];
        }
        let exits = [Exit::Graceful, Exit::Graceful, Exit::Killed, Exit::Vanished];
        let exit = self.rng.pick(&exits);
        self.replace_agents(&regions, exit).await;
        sim.count("rollouts");
        let finished = sim.now();
        let settled = match exit {
            Exit::Graceful | Exit::Killed => finished,
            Exit::Vanished => finished + SESSION_TIMEOUT,
        };
        if let Some((monitor, spec)) = self.monitor_to_time() {
            if exit == Exit::Vanished && self.rng.percent(50) {
                let bound = SESSION_TIMEOUT + detection_bound(&spec, 1);
                let invariant = "a vanished agent delays an alert only until its session times out";
                self.timed_outage(monitor, &spec, bound, invariant).await;
            } else {
                let longest = secs(self.rng.pick(&[1, 1, 10, 40]));
                sim.sleep_until(settled + self.rng.span(longest)).await;
                let bound = self.shown_detection_time(&spec, settled).await;
                let invariant = "the detection time in `monitor show` holds after a rollout";
                self.timed_outage(monitor, &spec, bound, invariant).await;
            }
        }
        self.monitors_are_checked(&regions, finished, settled).await;
        // A disconnected agent may remain the second agent of a monitor for a minute.
        sim.sleep_until(settled + secs(61)).await;
        self.agents_have_their_monitors();
    }

    /// Replaces the oldest agent of each region, one or more times.
    async fn replace_agents(&mut self, regions: &[usize], exit: Exit) {
        let starts_first = self.rng.percent(50);
        let longest = secs(self.rng.pick(&[1, 10, 10, 30, 90]));
        for step in 0..self.rng.pick(&[1, 1, 2, 3, REPLACEMENTS_MAX]) {
            for starts in [starts_first, !starts_first] {
                sleep(self.rng.span(longest)).await;
                match starts {
                    true => self.start_spares(regions, step),
                    false => self.stop_oldest(regions, exit).await,
                }
                sleep(REASSIGNMENT + PROPAGATION).await;
            }
        }
    }

    fn start_spares(&mut self, regions: &[usize], step: usize) {
        for &region in regions {
            let agent = self.sim.world.spare_agents.start + region * REPLACEMENTS_MAX + step;
            self.inject(Kind::AgentAdded { agent });
            tokio::spawn(agent::supervise(self.sim.clone(), agent));
            self.agents[region].push(agent);
        }
    }

    /// Unless the agents vanish, returns when their sessions have ended.
    async fn stop_oldest(&mut self, regions: &[usize], exit: Exit) {
        let oldest = regions.iter().map(|&region| self.agents[region].remove(0));
        let oldest: Vec<usize> = oldest.collect();
        for &agent in &oldest {
            if exit == Exit::Vanished {
                let how = Link::Cut;
                self.inject(Kind::Link { agent, how });
            }
            self.inject(match exit {
                Exit::Graceful => Kind::AgentStopped { agent },
                Exit::Killed | Exit::Vanished => Kind::AgentKilled { agent },
            });
            self.sim.stop_signals[agent].notify_one();
        }
        if exit == Exit::Vanished {
            return;
        }
        self.within(
            SHUTDOWN_TIMEOUT + PROPAGATION,
            "a session ends when its agent exits",
            format!("{oldest:?}"),
            |record| oldest.iter().all(|&it| record.agents[it].lost_at.is_some()),
        )
        .await;
    }

    /// The detection time that `monitor show` prints. It does not apply while the monitor is unknown, so this waits for
    /// the first results of the new agents if necessary.
    async fn shown_detection_time(&self, spec: &MonitorSpec, settled: Duration) -> Duration {
        let engine = self.sim.coordinator().unwrap().engine.clone();
        let monitor = engine.monitor(spec.name.as_str()).unwrap();
        loop {
            let view = engine.view(monitor.id).await.unwrap();
            if view.status == Status::Up {
                let shown = monitor_to_wire(&monitor, "", Some(&view), &|_| None).told_within;
                return shown.unwrap().try_into().unwrap();
            }
            self.sim.require(
                self.sim.now() < settled + spec.interval + secs(2),
                "a monitor regains its quorum within one interval after a rollout",
                &spec.name,
            );
            sleep(secs(1)).await;
        }
    }

    async fn timed_outage(
        &mut self,
        monitor: usize,
        spec: &MonitorSpec,
        bound: Duration,
        invariant: &'static str,
    ) {
        self.sim.count("outages timed after a rollout");
        let silent = self.rng.percent(50);
        self.inject(Kind::Outage {
            host: self.sim.world.host(monitor),
            region: None,
            silent,
        });
        self.within(bound, invariant, &spec.name, |record| {
            record.monitors[monitor].is_down() && record.is_hook_notified(monitor)
        })
        .await;
        sleep(secs(6)).await;
        self.end_last_fault();
        self.within(
            recovery_bound(spec),
            "a recovery is detected in time after a rollout",
            &spec.name,
            |record| !record.monitors[monitor].is_down(),
        )
        .await;
    }

    /// Each region must start a check of each of its monitors between `finished` and one interval after `settled`.
    async fn monitors_are_checked(&self, regions: &[usize], finished: Duration, settled: Duration) {
        let sim = self.sim;
        for (monitor, spec) in &self.monitors {
            let in_time = finished..=settled + spec.interval + PROPAGATION;
            // A check is recorded when it ends.
            sim.sleep_until(*in_time.end() + spec.timeout).await;
            let record = sim.record();
            for region in self
                .checking_regions(spec)
                .iter()
                .filter(|it| regions.contains(it))
            {
                let mut checks = self.agents[*region]
                    .iter()
                    .flat_map(|&agent| &record.monitors[*monitor].checks[agent]);
                sim.require(
                    checks.any(|check| in_time.contains(&check.started)),
                    "every monitor is checked within one interval after a rollout",
                    format_args!("{} in r{region} during {in_time:?}", spec.name),
                );
            }
        }
    }
}
