//! Properties of notifications under random combinations of features.
//!
//! Each seeded scenario runs three times: whole, without silences, maintenance and acknowledgments, and
//! also without dependencies. The properties compare these runs.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use super::network::{Delivered, Mutant};
use super::*;

/// Each depends on the one before it.
const CHAIN: [&str; 3] = ["router", "db", "web"];
const CHANNELS: [&str; 2] = ["ops", "phone"];
const SCENARIOS: usize = 40;
/// The checks of the ancestors, or a crash during them.
const CONFIRMATION: Duration = Duration::from_secs(8);
/// The two rounds of checks within which an ancestor may still reach its `down_after`.
const PENDING_CONFIRMATION: Duration = Duration::from_secs(18);
/// How long a failure after "up for now" lasts before it is notified.
const RELAPSE_AFTER: Duration = Duration::from_secs(60);
/// The longest silence, a grace period and the longest escalation delay.
const SETTLE_SECONDS: u64 = 130;

const REACHED: &str = "a lasting outage reaches each channel on time";
const NO_EXTRA: &str = "muting causes no additional alert";
const TRUTHFUL: &str = "a held alert or a recovery matches the target's state";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Fail,
    FailWithDependents,
    Fix,
    FixWithDependents,
    Flap,
    Silence,
    Maintenance,
    Acknowledge,
    Pause,
    Edit,
    Crash,
}

#[derive(Clone, Copy, Debug)]
struct Settings {
    is_critical: bool,
    down_after: u64,
    escalates_after: u64,
}

#[derive(Debug)]
struct Scenario {
    monitors: [Settings; 3],
    /// Each with its monitor and the seconds until the next one.
    actions: Vec<(Action, usize, u64)>,
}

#[derive(Clone, Copy, PartialEq)]
enum Variant {
    Whole,
    Unmuted,
    Independent,
}

struct Outcome {
    delivered: Vec<Delivered>,
    /// The start of each outage that lasts until the end.
    down_since: [Option<Time>; 3],
}

fn scenarios() -> impl Iterator<Item = Scenario> {
    use Action::*;
    let settings = (
        prop::bool::weighted(0.8),
        select(&[0, 0, 0, 15][..]),
        select(&[15, 45][..]),
    )
        .prop_map(|(is_critical, down_after, escalates_after)| Settings {
            is_critical,
            down_after,
            escalates_after,
        });
    let action = select(
        &[
            Fail,
            FailWithDependents,
            FailWithDependents,
            Fix,
            FixWithDependents,
            Flap,
            Silence,
            Silence,
            Maintenance,
            Acknowledge,
            Pause,
            Edit,
            Crash,
        ][..],
    );
    let action = (
        action,
        select(&[0, 0, 1, 2][..]),
        select(&[2, 2, 6, 13, 13, 24, 75][..]),
    );
    let strategy = (
        prop::array::uniform3(settings),
        prop::collection::vec(action, 6..12),
    )
        .prop_map(|(monitors, actions)| Scenario { monitors, actions });
    let mut runner = TestRunner::deterministic();
    std::iter::repeat_with(move || strategy.new_tree(&mut runner).unwrap().current())
}

impl Scenario {
    fn draft(&self, node: usize, variant: Variant) -> MonitorDraft {
        let settings = self.monitors[node];
        let parents = match variant {
            Variant::Independent => &[],
            Variant::Whole | Variant::Unmuted => &CHAIN[node.saturating_sub(1)..node],
        };
        MonitorDraft {
            severity: (!settings.is_critical).then(|| "warning".to_owned()),
            down_after: Some(secs(settings.down_after)),
            ..draft(CHAIN[node], parents)
        }
    }

    async fn run(&self, variant: Variant, mutant: Option<Mutant>) -> Outcome {
        let mut network = Network::start((0..3).map(|node| self.draft(node, variant))).await;
        network.mutant = mutant;
        network.fixture.channel("phone").await;
        for (name, settings) in CHAIN.iter().zip(self.monitors) {
            network.escalate(name, settings.escalates_after).await;
        }
        let mut down_since = [None; 3];
        for &(action, node, seconds) in &self.actions {
            let (name, engine) = (CHAIN[node], network.fixture.engine.clone());
            match action {
                Action::Silence | Action::Maintenance | Action::Acknowledge
                    if variant != Variant::Whole => {}
                Action::Silence => network.silence(&[name], 28).await,
                Action::Maintenance => network.maintenance(&[name], 40).await,
                Action::Acknowledge => network.acknowledge(name, "").await,
                Action::Fail => network.fail(&[name]),
                Action::FailWithDependents => network.fail(&CHAIN[node..]),
                Action::Fix => network.fix(&[name]),
                Action::FixWithDependents => network.fix(&CHAIN[node..]),
                Action::Flap => network.flap(name).await,
                Action::Pause => {
                    let before = network.delivered.len();
                    engine.pause_monitor(by(), name, true).await.unwrap();
                    network.pass(3).await;
                    for closed in network.delivered[before..]
                        .iter_mut()
                        .filter(|it| it.monitor == name)
                    {
                        closed.event = closed.event.replace("resolved", "paused");
                    }
                    engine.pause_monitor(by(), name, false).await.unwrap();
                    down_since[node] = None;
                }
                Action::Edit => {
                    let edited = MonitorDraft {
                        timeout: Some(secs(1 + seconds % 4)),
                        ..self.draft(node, variant)
                    };
                    engine
                        .update_monitor(by(), name, None, |_| Ok(edited))
                        .await
                        .unwrap();
                }
                Action::Crash => {
                    drop(engine);
                    network = network.crash().await;
                }
            }
            for (since, name) in down_since.iter_mut().zip(CHAIN) {
                *since = network
                    .down
                    .contains(name)
                    .then(|| since.unwrap_or(network.fixture.now()));
            }
            network.pass(seconds).await;
        }
        network.pass(SETTLE_SECONDS).await;
        Outcome {
            delivered: network.delivered,
            down_since,
        }
    }

    /// The monitor itself, and the ancestors whose alerts are as urgent.
    fn substitutes(&self, node: usize) -> impl Iterator<Item = usize> {
        (0..=node)
            .filter(move |&it| self.monitors[it].is_critical || !self.monitors[node].is_critical)
    }

    /// The violated properties, and the notifications of the runs.
    async fn check(&self, mutant: Option<Mutant>) -> (Vec<&'static str>, String) {
        let whole = self.run(Variant::Whole, mutant).await;
        let unmuted = self.run(Variant::Unmuted, mutant).await;
        let independent = self.run(Variant::Independent, None).await;
        let mut violated = Vec::new();
        let mut require = |holds: bool, property| violated.extend((!holds).then_some(property));
        for (node, channel) in (0..3).flat_map(|node| CHANNELS.map(|it| (node, it))) {
            require(
                whole.alerts(node, channel).is_empty() || !unmuted.alerts(node, channel).is_empty(),
                NO_EXTRA,
            );
            let Some(since) = independent.down_since[node] else {
                continue;
            };
            let confirmation = match self.monitors[..node].iter().any(|it| it.down_after > 0) {
                true => PENDING_CONFIRMATION,
                false => CONFIRMATION,
            };
            // The step of a flapping ancestor waits for its relapse, and so do the steps that it holds.
            let mut flapping = self.actions.iter().filter(|it| it.0 == Action::Flap);
            let relapse = match channel == "phone" && flapping.any(|it| it.1 < node) {
                true => RELAPSE_AFTER,
                false => Duration::ZERO,
            };
            let due = independent
                .alerts(node, channel)
                .last()
                .unwrap()
                .0
                .max(since)
                + confirmation
                + relapse;
            let mut alerts = self
                .substitutes(node)
                .flat_map(|it| unmuted.alerts(it, channel));
            require(alerts.any(|(from, to)| from <= due && to >= since), REACHED);
            let is_acknowledged = self
                .actions
                .iter()
                .any(|it| it.0 == Action::Acknowledge && it.1 <= node);
            for run in [&unmuted]
                .into_iter()
                .chain((!is_acknowledged).then_some(&whole))
            {
                let causes = self
                    .substitutes(node)
                    .filter(|&it| run.down_since[it].is_some());
                require(
                    causes
                        .flat_map(|it| run.alerts(it, channel))
                        .any(|it| it.1 == Time::FAR_FUTURE),
                    REACHED,
                );
            }
        }
        for it in whole.delivered.iter().chain(&unmuted.delivered) {
            require(
                if it.is_down {
                    it.event != "resolved"
                } else {
                    !it.was_held
                },
                TRUTHFUL,
            );
        }
        (
            violated,
            [whole, unmuted, independent]
                .map(|it| it.describe())
                .join("\n"),
        )
    }
}

impl Outcome {
    /// The periods in which a channel had an unresolved alert about a monitor.
    fn alerts(&self, node: usize, channel: &str) -> Vec<(Time, Time)> {
        let mut periods = Vec::new();
        for it in self
            .delivered
            .iter()
            .filter(|it| it.monitor == CHAIN[node] && it.channel == channel)
        {
            match it.event.as_str() {
                "opened" => periods.push((it.at, Time::FAR_FUTURE)),
                "resolved" | "paused" => periods.last_mut().unwrap().1 = it.at,
                _ => {}
            }
        }
        periods
    }

    fn describe(&self) -> String {
        let line = |it: &Delivered| {
            format!(
                "{} {}: {} {}",
                it.at.as_millis() / 1000 % 1000,
                it.channel,
                it.monitor,
                it.event
            )
        };
        self.delivered
            .iter()
            .map(line)
            .collect::<Vec<_>>()
            .join(", ")
    }
}

#[tokio::test]
async fn alerts_are_timely_and_truthful_and_muting_adds_none_in_a_long_run() {
    let mut failures = Vec::new();
    for (number, scenario) in scenarios().take(SCENARIOS).enumerate() {
        let (violated, runs) = scenario.check(None).await;
        if !violated.is_empty() {
            failures.push(format!(
                "scenario {number} violates {violated:?}\n{scenario:?}\n{runs}"
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[tokio::test]
async fn each_property_catches_its_mutant_in_a_long_run() {
    'mutants: for (mutant, property) in [
        (Mutant::ReleaseIgnored, REACHED),
        (Mutant::SilencedIsUndelivered, NO_EXTRA),
        (Mutant::StaleRechecks, TRUTHFUL),
    ] {
        for scenario in scenarios().take(SCENARIOS) {
            if scenario.check(Some(mutant)).await.0.contains(&property) {
                continue 'mutants;
            }
        }
        panic!("{mutant:?} does not violate: {property}");
    }
}
