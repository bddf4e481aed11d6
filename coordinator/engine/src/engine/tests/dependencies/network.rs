//! An engine with several monitors, agents that run their checks, and the real outbox machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::monitor::Monitor;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::delivery::{Delivery, DeliveryOutcome, Input, Limits};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState};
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

/// A delivered notification.
#[derive(Debug)]
pub(super) struct Delivered {
    pub(super) at: Time,
    pub(super) channel: String,
    pub(super) monitor: String,
    pub(super) event: String,
    /// Whether it was held for longer than the checks of the ancestors.
    pub(super) was_held: bool,
    /// Whether the target was down at the delivery.
    pub(super) is_down: bool,
}

/// A deliberate defect, which a property must detect.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Mutant {
    /// The outbox is not woken when a hold ends.
    ReleaseIgnored,
    /// A silenced notification counts as undelivered, so its incident holds nothing.
    SilencedIsUndelivered,
    /// A requested check repeats the failure of the last scheduled one.
    StaleRechecks,
}

pub(super) struct Network {
    pub(super) mutant: Option<Mutant>,
    pub(super) delivered: Vec<Delivered>,
    /// The number of entries of `delivered` that [`Self::sent`] has returned.
    reported: usize,
    held: BTreeSet<u64>,
    failed_last_slot: BTreeMap<MonitorId, bool>,
    pub(super) fixture: Fixture,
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
    entries_seen: usize,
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
            fixture: Fixture::start().await,
            agents: Vec::new(),
            down: BTreeSet::new(),
            unanswered: BTreeSet::new(),
            requested: BTreeMap::new(),
            next_slot: BTreeMap::new(),
            checks: Vec::new(),
            outbox: Delivery::new(Limits::default()),
            entries_seen: 0,
            mutant: None,
            delivered: Vec::new(),
            reported: 0,
            held: BTreeSet::new(),
            failed_last_slot: BTreeMap::new(),
        };
        network.connect().await;
        network.fixture.channel("ops").await;
        for draft in drafts {
            network.add(draft).await;
        }
        network.pass(2).await;
        network
    }

    pub(super) async fn add(&self, draft: MonitorDraft) {
        self.fixture
            .engine
            .create_monitor(by(), draft)
            .await
            .unwrap();
    }

    async fn connect(&mut self) {
        self.agents.clear();
        for region in REGIONS {
            self.agents.push(connect(&self.fixture, region, 1).await);
        }
    }

    /// The coordinator crashes. The agents reconnect a few seconds after its start.
    pub(super) async fn crash(mut self) -> Self {
        self.fixture = self.fixture.crash_and_restart(secs(2)).await;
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
        let id = self.fixture.engine.monitor(name).unwrap().id;
        self.next_slot.remove(&id);
    }

    /// Handles everything that is due, now and in each of the next `seconds` seconds.
    pub(super) async fn pass(&mut self, seconds: u64) {
        self.settle().await;
        for _ in 0..seconds {
            self.fixture.clock.advance(secs(1));
            self.settle().await;
        }
    }

    /// The notifications since the last call, as `channel: monitor event`.
    pub(super) fn sent(&mut self) -> Vec<String> {
        let from = std::mem::replace(&mut self.reported, self.delivered.len());
        self.delivered[from..]
            .iter()
            .map(|it| format!("{}: {} {}", it.channel, it.monitor, it.event))
            .collect()
    }

    /// The reasons of the suppressed notifications.
    pub(super) fn suppressed(&self) -> Vec<String> {
        let reason = |entry: OutboxEntry| match entry.state {
            OutboxEntryState::Suppressed(why) => Some(why),
            OutboxEntryState::Pending
            | OutboxEntryState::Sent(_)
            | OutboxEntryState::Superseded(_)
            | OutboxEntryState::Dead(_) => None,
        };
        self.fixture
            .outbox()
            .into_iter()
            .filter_map(reason)
            .collect()
    }

    async fn settle(&mut self) {
        self.schedule_slots();
        loop {
            // Each owner may have to react to the other, and then to its own commit.
            for _ in 0..3 {
                self.fixture.engine.views(Some(&[])).await.unwrap();
                self.fixture.settle().await;
            }
            let (has_checked, has_delivered) = (self.run_checks().await, self.deliver().await);
            if !has_checked && !has_delivered {
                return;
            }
        }
    }

    fn monitors(&self) -> Vec<Arc<Monitor>> {
        let directory = self.fixture.engine.directory().read();
        let active = directory.monitors().filter(|it| !it.paused);
        active.map(|it| Arc::new(it.expand())).collect()
    }

    fn schedule_slots(&mut self) {
        let now = self.fixture.now();
        for monitor in self.monitors() {
            let slot = self.next_slot.entry(monitor.id).or_insert(now);
            if *slot <= now {
                self.failed_last_slot
                    .insert(monitor.id, self.down.contains(monitor.spec.name.as_str()));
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
        let now = self.fixture.now();
        for (number, agent) in self.agents.iter_mut().enumerate() {
            for request in agent.take_requests() {
                let Target::Monitor { monitor, .. } = request.target else {
                    continue;
                };
                *self.requested.entry(monitor).or_default() += request.count;
                let nonce = request.nonce;
                self.checks.extend((0..request.count).map(|n| Check {
                    at: now + request.delay + request.spacing * n,
                    agent: number,
                    monitor,
                    run: Run::OnDemand { nonce, n },
                }));
            }
        }
        let due: Vec<Check> = self.checks.extract_if(.., |it| it.at <= now).collect();
        if due.is_empty() {
            return false;
        }
        // A result that is no newer than the previous one is ignored.
        self.fixture.clock.advance(Duration::from_millis(1));
        for (number, agent) in self.agents.iter().enumerate() {
            let own = due.iter().filter(|check| check.agent == number);
            let results = own.filter_map(|it| self.result(agent.id, it)).collect();
            let stored = self.fixture.engine.results(&agent.region, results);
            stored.await.unwrap().durable().await.unwrap();
        }
        true
    }

    fn result(&self, agent: AgentId, check: &Check) -> Option<CheckResult> {
        let monitor = self
            .fixture
            .engine
            .monitor(&check.monitor.to_string())
            .ok()?;
        let name = monitor.spec.name.as_str();
        let is_stale =
            self.mutant == Some(Mutant::StaleRechecks) && self.failed_last_slot[&monitor.id];
        (!self.unanswered.contains(name)).then(|| CheckResult {
            monitor: monitor.id,
            agent,
            run: check.run,
            check_hash: monitor.spec.check_hash(),
            started: self.fixture.now(),
            duration: Duration::ZERO,
            lateness: Duration::ZERO,
            outcome: if is_stale || self.down.contains(name) {
                down()
            } else {
                UP
            },
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        })
    }

    /// Returns whether an owner received an outbox entry to evaluate.
    async fn deliver(&mut self) -> bool {
        let mut incidents = self.fixture.take_changed_holds();
        if self.mutant == Some(Mutant::ReleaseIgnored) {
            incidents.clear();
        }
        let entries = self.fixture.outbox().split_off(self.entries_seen);
        self.entries_seen += entries.len();
        for entry in entries.iter().filter(|it| it.is_waiting()) {
            match entry.is_held() && !entry.last_error.contains("confirmation") {
                true => self.held.insert(entry.id),
                false => self.held.remove(&entry.id),
            };
            if entry.is_silenced() && self.mutant == Some(Mutant::SilencedIsUndelivered) {
                self.fixture.engine.undelivered(entry).await;
            }
        }
        let has_due_entries = self.feed(Input::Added(entries)).await;
        self.feed(Input::HoldsChanged(incidents)).await || has_due_entries
    }

    async fn feed(&mut self, input: Input) -> bool {
        let engine = &self.fixture.engine;
        let (mut inputs, mut has_due_entries) = (vec![input], false);
        while let Some(input) = inputs.pop() {
            let effects = self
                .outbox
                .on(input, self.fixture.now(), &mut || engine.next_outbox_id());
            for entry in effects.attempts {
                let channel = Channels::channel(engine, entry.channel).unwrap().name;
                if let Some(monitor) = Body::from_json(&entry.body).unwrap().data.monitor {
                    self.delivered.push(Delivered {
                        at: self.fixture.now(),
                        channel: channel.to_string(),
                        event: entry.event.trim_start_matches("incident.").to_owned(),
                        was_held: self.held.contains(&entry.id),
                        is_down: self.down.contains(&monitor.name),
                        monitor: monitor.name,
                    });
                }
                inputs.push(Input::Finished {
                    entry_id: entry.id,
                    outcome: DeliveryOutcome::Delivered,
                    random: 0,
                });
            }
            for entry in effects.steps {
                has_due_entries = true;
                engine.step_due(entry).await;
            }
        }
        has_due_entries
    }
}
