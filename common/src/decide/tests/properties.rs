//! Property tests: decisions depend only on the inputs, and not on region names.

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Event {
    Report {
        r: usize,
        replica: usize,
        sees: u8,
    },
    AgentStatus {
        r: usize,
        replica: usize,
        status: u8,
    },
    Summary {
        r: usize,
        down: bool,
        age: u64,
        length: u32,
    },
    Advance {
        millis: u64,
    },
    Resolve {
        force: bool,
    },
    Restart,
}

const REGION_COUNT: usize = 4;

fn event() -> impl Strategy<Value = Event> {
    let r = 0..REGION_COUNT;
    prop_oneof![
        8 => (r.clone(), 0..2_usize, 0..8_u8)
            .prop_map(|(r, replica, sees)| Event::Report { r, replica, sees }),
        6 => prop_oneof![1..3000_u64, 3000..90_000_u64, 90_000..900_000_u64]
            .prop_map(|millis| Event::Advance { millis }),
        1 => (r.clone(), 0..2_usize, 0..4_u8)
            .prop_map(|(r, replica, status)| Event::AgentStatus { r, replica, status }),
        1 => (r, any::<bool>(), 0..60_u64, 1..5_u32)
            .prop_map(|(r, down, age, length)| Event::Summary { r, down, age, length }),
        1 => any::<bool>().prop_map(|force| Event::Resolve { force }),
        1 => Just(Event::Restart),
    ]
}

#[derive(Clone, Debug)]
struct Setting {
    k: u8,
    failures: u8,
    successes: u8,
    interval: u64,
    regional_after: u64,
}

fn setting() -> impl Strategy<Value = Setting> {
    let interval = prop_oneof![Just(10_u64), Just(30), Just(300)];
    let regional_after = prop_oneof![Just(0_u64), Just(60), Just(300)];
    (1..=4_u8, 1..=3_u8, 1..=3_u8, interval, regional_after).prop_map(
        |(k, failures, successes, interval, regional_after)| Setting {
            k,
            failures,
            successes,
            interval,
            regional_after,
        },
    )
}

fn begin(setting: &Setting) -> World {
    let mut monitor = monitor(REGION_COUNT);
    let count = |n| NonZeroU8::new(n).unwrap();
    monitor.spec.quorum = Policy::AtLeast(count(setting.k));
    monitor.spec.failures = count(setting.failures);
    monitor.spec.successes = count(setting.successes);
    monitor.spec.interval = secs(setting.interval);
    monitor.spec.regional_after = secs(setting.regional_after);
    let mut world = World::without_agents(monitor, Durable::default());
    connect_all(&mut world);
    world
}

fn connect_all(world: &mut World) {
    for r in 0..REGION_COUNT {
        for replica in 0..2 {
            world.set_agent_status(agent(r, replica), AgentStatus::Connected);
        }
    }
}

/// Applies one event, mapping region `r` to `as_region[r]`.
fn apply(world: &mut World, event: &Event, as_region: &[usize]) {
    match *event {
        Event::Report { r, replica, sees } => {
            let outcome = match sees {
                0..3 => Outcome::Up,
                3..6 => down(),
                6 => degraded(),
                _ => inconclusive(),
            };
            world.report_from(agent(as_region[r], replica), &outcome);
        }
        Event::AgentStatus { r, replica, status } => {
            let status = match status {
                0 => AgentStatus::Connected,
                1 => AgentStatus::Lost(world.now),
                2 => AgentStatus::Unassigned,
                _ => AgentStatus::Revoked,
            };
            world.set_agent_status(agent(as_region[r], replica), status);
        }
        Event::Summary {
            r,
            down: is_down,
            age,
            length,
        } => {
            let outcome = if is_down { down() } else { Outcome::Up };
            let run = age + 30 * u64::from(length - 1);
            world.summary(as_region[r], &outcome, age, length, run, Some(run + 30));
        }
        Event::Advance { millis } => world.advance(Duration::from_millis(millis)),
        Event::Resolve { force } => {
            let _ = world.on(Input::Action(
                "ann".to_owned(),
                ActionKind::Resolve { force },
            ));
        }
        Event::Restart => {
            let effects = std::mem::take(&mut world.effects);
            world.restart();
            world.effects = effects;
            connect_all(world);
        }
    }
}

/// Describes all transitions, status changes and warnings, without region names.
fn decisions(world: &World) -> Vec<String> {
    let lines = world.effects.iter().filter_map(|effect| match effect {
        Effect::Transition(i) => {
            let last = i.transitions.last().unwrap();
            Some(format!(
                "{} {} at {} from {} to {:?} ({:?}), {} named",
                last.kind,
                i.scope,
                last.at,
                i.started_at,
                i.ended_at,
                i.resolution,
                i.affected_regions.len()
            ))
        }
        Effect::Status { from, to } => Some(format!("{} → {}", from.as_str(), to.as_str())),
        Effect::Warning(warning) => Some(format!("{} at {}", warning.reason, warning.at)),
        Effect::CheckNow(_) | Effect::Save => None,
    });
    lines.collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn relabelling_regions_changes_no_decision(
        setting in setting(),
        events in prop::collection::vec(event(), 1..80),
        as_region in Just((0..REGION_COUNT).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let same: Vec<usize> = (0..REGION_COUNT).collect();
        let (mut world, mut relabelled) = (begin(&setting), begin(&setting));
        for event in &events {
            apply(&mut world, event, &same);
            apply(&mut relabelled, event, &as_region);
            prop_assert_eq!(world.votes(), relabelled.votes());
            let requests_of = |world: &World| {
                world.effects.iter().filter(|e| matches!(e, Effect::CheckNow(_))).count()
            };
            prop_assert_eq!(requests_of(&world), requests_of(&relabelled));
        }
        prop_assert_eq!(decisions(&world), decisions(&relabelled));
    }

    /// Re-evaluating inputs after uncommitted changes were lost must produce the same incidents.
    #[test]
    fn effects_and_ids_are_deterministic(
        setting in setting(),
        events in prop::collection::vec(event(), 1..80),
    ) {
        let same: Vec<usize> = (0..REGION_COUNT).collect();
        let (mut first, mut second) = (begin(&setting), begin(&setting));
        for event in &events {
            apply(&mut first, event, &same);
            apply(&mut second, event, &same);
        }
        prop_assert_eq!(first.effects, second.effects);
        prop_assert_eq!(first.state.durable(), second.state.durable());
    }

    /// Replaying results that were already applied, as on startup, must be harmless.
    #[test]
    fn duplicate_results_change_nothing(
        setting in setting(),
        events in prop::collection::vec(event(), 1..80),
    ) {
        let same: Vec<usize> = (0..REGION_COUNT).collect();
        let (mut once, mut twice) = (begin(&setting), begin(&setting));
        for event in &events {
            apply(&mut once, event, &same);
            apply(&mut twice, event, &same);
            if let Event::Report { .. } = event {
                apply(&mut twice, event, &same);
                let _ = twice.on(Input::Tick);
            }
        }
        prop_assert_eq!(decisions(&once), decisions(&twice));
    }

    /// Every change to the durable state must emit a transition or a save.
    #[test]
    fn every_durable_change_emits_an_effect(
        setting in setting(),
        events in prop::collection::vec(event(), 1..80),
    ) {
        let same: Vec<usize> = (0..REGION_COUNT).collect();
        let mut world = begin(&setting);
        for event in &events {
            let mut before = world.state.durable();
            world.effects.clear();
            apply(&mut world, event, &same);
            // Commits of a changed reason or snapshot are rate-limited, and follow later.
            if let (Some(before), Some(after)) = (&mut before.incidents.open, world.state.incident())
                && world.state.reason_changes.is_unsaved
            {
                before.latest.clone_from(&after.latest);
            }
            let save_requested = world.effects.iter().any(|effect| {
                matches!(effect, Effect::Transition(_) | Effect::Save)
            });
            prop_assert!(save_requested || before == world.state.durable(), "{event:?}");
        }
    }
}

#[test]
fn ids_differ_after_a_restore() {
    let mut ids = Vec::new();
    for epoch in 1..3 {
        let monitor = monitor(1);
        let now = Time::from_secs(BEGIN);
        let epoch = Epoch::from_bytes([epoch; 16]);
        let mut world = World::without_results(monitor.clone());
        world.state = new_state(&monitor, Durable::default(), epoch, now);
        world.set_status(0, AgentStatus::Connected);
        world.report(0, &down());
        world.advance(secs(1));
        world.report(0, &down());
        ids.push(world.state.incident().unwrap().id);
    }
    assert_ne!(ids[0], ids[1]);
}
