//! An engine with several monitors, agents that run their checks, and the real outbox machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::monitor::Monitor;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::delivery::{Answer, Delivery, Input, Limits};
use vigilmon_common::notify::row::{Row, RowState};
use vigilmon_common::session::messages::Target;

use super::super::*;
use crate::notify::Channels;

/// A check that an agent is going to run.
struct Check {
    at: Time,
    agent: usize,
    monitor: MonitorId,
    run: Run,
}

pub(super) struct Network {
    pub(super) scene: Scene,
    agents: Vec<Agent>,
    /// The monitors whose checks fail, by name.
    pub(super) down: BTreeSet<String>,
    /// The monitors for which no results arrive.
    pub(super) unanswered: BTreeSet<String>,
    /// How many checks were requested outside the slots, by monitor.
    pub(super) requested: BTreeMap<MonitorId, u32>,
    next_slot: BTreeMap<MonitorId, Time>,
    checks: Vec<Check>,
    outbox: Delivery,
    rows_seen: usize,
    /// The notifications since the last call of [`Self::sent`].
    sent: Vec<String>,
}

/// A monitor that is checked every 10 seconds. All monitors share one host, and so one budget.
pub(super) fn draft(name: &str, parents: &[&str]) -> MonitorDraft {
    let http = HttpDraft {
        url: Some(format!("https://example.com/{name}")),
        ..HttpDraft::default()
    };
    MonitorDraft {
        name: Some(name.to_owned()),
        kind: Some(http.into()),
        every: Some(secs(10)),
        timeout: Some(secs(5)),
        depends_on: Some(parents.iter().map(|&it| it.to_owned()).collect()),
        ..MonitorDraft::default()
    }
}

/// Like [`draft`], but only requested checks can notice a change.
pub(super) fn hourly(name: &str, parents: &[&str]) -> MonitorDraft {
    MonitorDraft {
        every: Some(secs(3_600)),
        ..draft(name, parents)
    }
}

impl Network {
    /// Starts with the channel `ops`, and with all monitors up.
    pub(super) async fn start(drafts: impl IntoIterator<Item = MonitorDraft>) -> Self {
        let mut network = Self {
            scene: Scene::start().await,
            agents: Vec::new(),
            down: BTreeSet::new(),
            unanswered: BTreeSet::new(),
            requested: BTreeMap::new(),
            next_slot: BTreeMap::new(),
            checks: Vec::new(),
            outbox: Delivery::new(Limits::default()),
            rows_seen: 0,
            sent: Vec::new(),
        };
        network.connect().await;
        network.scene.channel("ops").await;
        for draft in drafts {
            network.add(draft).await;
        }
        network.pass(2).await;
        network
    }

    pub(super) async fn add(&self, draft: MonitorDraft) {
        self.scene.engine.create_monitor(by(), draft).await.unwrap();
    }

    async fn connect(&mut self) {
        self.agents.clear();
        for region in REGIONS {
            self.agents.push(connect(&self.scene, region, 1).await);
        }
    }

    /// The coordinator crashes. The agents reconnect a few seconds after its start.
    pub(super) async fn crash(mut self) -> Self {
        self.scene = self.scene.killed(secs(2)).await;
        self.agents.clear();
        self.checks.clear();
        self.feed(Input::SilenceEnded).await;
        self.pass(3).await;
        self.connect().await;
        self.next_slot.clear();
        self
    }

    pub(super) fn fail(&mut self, names: &[&str]) {
        self.down.extend(names.iter().map(|&it| it.to_owned()));
    }

    pub(super) fn fix(&mut self, names: &[&str]) {
        self.down.retain(|it| !names.contains(&it.as_str()));
    }

    /// Runs the next scheduled check of a monitor now.
    pub(super) fn check_next(&mut self, name: &str) {
        let id = self.scene.engine.monitor(name).unwrap().id;
        self.next_slot.remove(&id);
    }

    /// Handles everything that is due now, and then in each of so many seconds.
    pub(super) async fn pass(&mut self, seconds: u64) {
        self.settle().await;
        for _ in 0..seconds {
            self.scene.clock.advance(secs(1));
            self.settle().await;
        }
    }

    /// The notifications since the last call, as `channel: monitor event`.
    pub(super) fn sent(&mut self) -> Vec<String> {
        std::mem::take(&mut self.sent)
    }

    /// The reasons of the suppressed notifications.
    pub(super) fn suppressed(&self) -> Vec<String> {
        let reason = |row: Row| match row.state {
            RowState::Suppressed(why) => Some(why),
            RowState::Pending | RowState::Sent(_) | RowState::Superseded(_) | RowState::Dead(_) => {
                None
            }
        };
        self.scene.rows().into_iter().filter_map(reason).collect()
    }

    async fn settle(&mut self) {
        self.schedule_slots();
        loop {
            // Each owner may have to react to the other, and then to its own commit.
            for _ in 0..3 {
                self.scene.engine.views(Some(&[])).await.unwrap();
                self.scene.settle().await;
            }
            let (has_checked, has_delivered) = (self.run_checks().await, self.deliver().await);
            if !has_checked && !has_delivered {
                return;
            }
        }
    }

    fn monitors(&self) -> Vec<Arc<Monitor>> {
        let directory = self.scene.engine.directory().read();
        let active = directory.monitors().filter(|it| !it.paused);
        active.cloned().collect()
    }

    fn schedule_slots(&mut self) {
        let now = self.scene.now();
        for monitor in self.monitors() {
            let slot = self.next_slot.entry(monitor.id).or_insert(now);
            if *slot <= now {
                *slot = now + monitor.spec.interval;
                self.checks
                    .extend((0..self.agents.len()).map(|agent| Check {
                        at: now,
                        agent,
                        monitor: monitor.id,
                        run: Run::Slot(now),
                    }));
            }
        }
    }

    /// Returns whether any check was due.
    async fn run_checks(&mut self) -> bool {
        let now = self.scene.now();
        for (number, agent) in self.agents.iter_mut().enumerate() {
            for request in agent.asked() {
                let Target::Monitor { monitor, .. } = request.what else {
                    continue;
                };
                *self.requested.entry(monitor).or_default() += request.count;
                let nonce = request.nonce;
                self.checks.extend((0..request.count).map(|n| Check {
                    at: now + request.delay + request.spacing * n,
                    agent: number,
                    monitor,
                    run: Run::Asked { nonce, n },
                }));
            }
        }
        let due: Vec<Check> = self.checks.extract_if(.., |it| it.at <= now).collect();
        if due.is_empty() {
            return false;
        }
        // A result that is no newer than the previous one is ignored.
        self.scene.clock.advance(Duration::from_millis(1));
        for (number, agent) in self.agents.iter().enumerate() {
            let own = due.iter().filter(|check| check.agent == number);
            let results = own.filter_map(|it| self.result(agent.id, it)).collect();
            let stored = self.scene.engine.results(&agent.region, results);
            stored.await.unwrap().durable().await.unwrap();
        }
        true
    }

    fn result(&self, agent: AgentId, check: &Check) -> Option<CheckResult> {
        let monitor = self.scene.engine.monitor(&check.monitor.to_string()).ok()?;
        let name = monitor.spec.name.as_str();
        (!self.unanswered.contains(name)).then(|| CheckResult {
            monitor: monitor.id,
            agent,
            run: check.run,
            meaning: monitor.spec.meaning(),
            started: self.scene.now(),
            took: Duration::ZERO,
            lateness: Duration::ZERO,
            outcome: if self.down.contains(name) { down() } else { UP },
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        })
    }

    /// Returns whether an owner was given a row to evaluate.
    async fn deliver(&mut self) -> bool {
        let incidents = self.scene.take_changed_holds();
        let rows = self.scene.rows().split_off(self.rows_seen);
        self.rows_seen += rows.len();
        let has_due_rows = self.feed(Input::Added(rows)).await;
        self.feed(Input::HoldsChanged(incidents)).await || has_due_rows
    }

    async fn feed(&mut self, input: Input) -> bool {
        let engine = &self.scene.engine;
        let (mut inputs, mut has_due_rows) = (vec![input], false);
        while let Some(input) = inputs.pop() {
            let effects = self
                .outbox
                .on(input, self.scene.now(), &mut || engine.next_row());
            for row in effects.attempts {
                let channel = Channels::channel(engine, row.channel).unwrap().name;
                if let Some(monitor) = Body::from_json(&row.body).unwrap().data.monitor {
                    let event = row.event.trim_start_matches("incident.");
                    self.sent
                        .push(format!("{channel}: {} {event}", monitor.name));
                }
                inputs.push(Input::Finished {
                    row: row.id,
                    answer: Answer::Delivered,
                    random: 0,
                });
            }
            for row in effects.steps {
                has_due_rows = true;
                engine.step_due(row).await;
            }
        }
        has_due_rows
    }
}
