//! Property tests: timely pings never alert, missed pings always do, and a crash changes nothing.

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Event {
    Advance(u64),
    Ping(Signal, Option<u8>),
    /// Replays the last ping.
    Duplicate,
    Downtime(u64),
    Pause(bool),
    Edit(u64),
    Limit(Option<u64>),
    Resolve,
    Acknowledge,
    Restart,
}

fn event() -> impl Strategy<Value = Event> {
    let signal = prop_oneof![
        8 => Just(Signal::Success),
        3 => Just(Signal::Start),
        2 => Just(Signal::Fail),
        1 => Just(Signal::Exit(0)),
        1 => Just(Signal::Exit(7)),
        1 => Just(Signal::Log),
    ];
    let rid = prop_oneof![3 => Just(None), 1 => (0..3_u8).prop_map(Some)];
    prop_oneof![
        8 => prop_oneof![1..2_000_u64, 2_000..600_000_u64, 600_000..9_000_000_u64]
            .prop_map(Event::Advance),
        8 => (signal, rid).prop_map(|(signal, rid)| Event::Ping(signal, rid)),
        1 => Just(Event::Duplicate),
        2 => prop_oneof![1..=30_000_u64, 30_001..7_200_000_u64].prop_map(Event::Downtime),
        1 => any::<bool>().prop_map(Event::Pause),
        1 => (1..120_u64).prop_map(Event::Edit),
        1 => prop_oneof![Just(None), (1..90_u64).prop_map(Some)].prop_map(Event::Limit),
        1 => Just(Event::Resolve),
        1 => Just(Event::Acknowledge),
        2 => Just(Event::Restart),
    ]
}

fn draft() -> impl Strategy<Value = HeartbeatDraft> {
    let kind = prop_oneof![
        (1..120_u64).prop_map(|minutes| every(mins(minutes))),
        Just(cron("*/15 * * * *", "Europe/Berlin")),
        Just(cron("30 2 * * *", "Europe/Berlin")),
    ];
    (
        kind,
        0..30_u64,
        prop_oneof![Just(0), 1..90_u64],
        any::<bool>(),
    )
        .prop_map(|(mut draft, grace, max_run, before)| {
            draft.grace = Some(mins(grace));
            draft.max_run = Some(mins(max_run));
            draft.alarm_before_first_ping = Some(before);
            draft
        })
}

fn apply(world: &mut World, event: &Event, restarts: bool) {
    match event {
        Event::Advance(millis) => world.advance(Duration::from_millis(*millis)),
        Event::Ping(signal, rid) => {
            let rid = rid.map(|n| n.to_string());
            world.send_for_run(*signal, rid.as_deref());
        }
        Event::Duplicate => {
            let known = world.log.last().cloned();
            let before = world.state.durable();
            if let Some(ping) = known {
                world.apply(Input::Ping(&ping)).unwrap();
            }
            assert_eq!(world.state.durable(), before);
        }
        Event::Downtime(millis) => world.down_for(Duration::from_millis(*millis)),
        Event::Pause(paused) => world.save(|h| h.paused = *paused),
        Event::Edit(minutes) => world.save(|h| h.spec.grace = mins(*minutes)),
        Event::Limit(minutes) => {
            let known = world.incidents.len();
            world.save(|h| h.spec.max_run = minutes.map(mins));
            world.apply(Input::Tick).unwrap();
            assert_eq!(
                world.incidents.len(),
                known,
                "the edit alone opens no incident"
            );
        }
        Event::Resolve => {
            let (by, force) = ("ada".to_owned(), true);
            let _ = world.apply(Input::Action(by, ActionKind::Resolve { force }));
        }
        Event::Acknowledge => {
            let (by, note) = ("ada".to_owned(), String::new());
            let _ = world.apply(Input::Action(by, ActionKind::Acknowledge(note)));
        }
        Event::Restart if restarts => world.restart(),
        Event::Restart => {}
    }
    world.apply(Input::Tick).unwrap();
}

fn drive(draft: &HeartbeatDraft, events: &[Event], restarts: bool) -> World {
    // Two days before the clocks change in Berlin.
    let mut world = World::begin(draft, at("2026-10-23T00:00:00Z"));
    for event in events {
        apply(&mut world, event, restarts);
    }
    world
}

/// A reference model of an interval deadline: its start, its extension by short downtimes, and the
/// downtime that may excuse a miss.
#[derive(Clone, Copy)]
struct DeadlineModel {
    anchor: Time,
    moved: Duration,
    excused: Option<(Time, Time)>,
    /// The number of misses that were excused since the last ping.
    misses: u32,
}

proptest! {
    #[test]
    fn a_crash_changes_nothing(
        draft in draft(), events in prop::collection::vec(event(), 1..60),
    ) {
        let (lived, crashed) = (drive(&draft, &events, false), drive(&draft, &events, true));
        prop_assert_eq!(&lived.incidents, &crashed.incidents);
        prop_assert_eq!(lived.state.durable(), crashed.state.durable());
        prop_assert_eq!(lived.state.next_wake(), crashed.state.next_wake());
        prop_assert_eq!(lived.status(), crashed.status());
        prop_assert_eq!(lived.state.view(lived.now), crashed.state.view(lived.now));
    }

    #[test]
    fn an_interval_alerts_exactly_when_a_ping_is_missed(
        minutes in 1..120_u64, grace in 0..30_u64,
        events in prop::collection::vec(
            prop_oneof![
                3 => (1..7_000_000_u64).prop_map(Event::Advance),
                3 => Just(Event::Ping(Signal::Success, None)),
                2 => prop_oneof![1..=30_000_u64, 30_001..7_200_000_u64].prop_map(Event::Downtime),
                1 => Just(Event::Restart),
            ],
            1..60,
        ),
    ) {
        let mut draft = every(mins(minutes));
        draft.grace = Some(mins(grace));
        let allowance = mins(minutes + grace);
        let mut world = World::begin(&draft, at("2026-10-23T00:00:00Z"));
        world.success();
        let fresh = |anchor| DeadlineModel { anchor, moved: Duration::ZERO, excused: None, misses: 0 };
        let mut owed = fresh(world.now);
        for event in &events {
            let (before, opened) = (world.now, world.incidents.len());
            let was_down = world.state.incident().is_some();
            apply(&mut world, event, true);
            let deadline = owed.anchor + allowance + owed.moved;
            let mut down = 0;
            if let Event::Downtime(millis) = event && !was_down && before <= deadline {
                down = *millis;
            }
            let length = Duration::from_millis(down);
            let is_long = |length: Duration, moved: Duration| {
                length > DOWNTIME_SHORT_MAX || moved + length > MOVED_MAX.max(allowance / 2)
            };
            let window_start = match is_long(length, owed.moved) {
                true => allowance / 2,
                false => mins(minutes) - DOWNTIME_SHORT_MAX,
            };
            if down > 0 && world.now >= owed.anchor + window_start {
                owed.excused = match owed.excused.filter(|_| !is_long(length, owed.moved)) {
                    Some((from, to)) if before <= to + DOWNTIME_SHORT_MAX => Some((from, world.now)),
                    Some((from, to)) if is_long(to.since(from), owed.moved) => Some((from, to)),
                    Some(_) | None => Some((before, world.now)),
                };
            }
            if !is_long(length, owed.moved) {
                owed.moved += length;
            }
            let mut deadline = owed.anchor + allowance + owed.moved;
            let excuse = owed.excused.filter(|(from, to)| is_long(to.since(*from), owed.moved));
            let excuse = excuse.filter(|(from, _)| owed.misses < 2 || *from <= owed.anchor + mins(5));
            if let Some((_, up_again)) = excuse.filter(|_| world.now > deadline) {
                owed = DeadlineModel { misses: owed.misses + 1, ..fresh(up_again) };
                deadline = up_again + allowance;
            }
            if matches!(event, Event::Ping(..)) {
                owed = fresh(world.now);
                prop_assert!(world.state.incident().is_none());
            } else if !was_down {
                let alarmed = world.incidents.len() > opened;
                prop_assert_eq!(alarmed, world.now > deadline, "{:?} at {}", event, world.now);
            }
        }
    }

    #[test]
    fn a_cron_job_that_pings_in_its_windows_never_alerts(
        expression in prop_oneof![
            Just("*/15 * * * *"), Just("30 2 * * *"), Just("7 1-3 * * 1-5"), Just("0 0 L * *"),
        ],
        offsets in prop::collection::vec(0..=1000_u64, 1..30),
        down in prop::collection::vec(any::<bool>(), 30),
    ) {
        let cron_of = Cron::parse(expression, "Europe/Berlin").unwrap();
        let mut world = World::begin(&cron(expression, "Europe/Berlin"), at("2026-10-23T00:00:00Z"));
        world.success();
        for (offset, down) in offsets.iter().zip(down) {
            let expected = cron_of.expected_after(world.now).unwrap();
            let window = (expected.at + CRON_GRACE_DEFAULT).since(expected.opens);
            let when = expected.opens + window.mul_f64(0.001) * u32::try_from(*offset).unwrap();
            world.advance_to(when);
            if down {
                world.restart();
            }
            world.success();
            prop_assert!(world.incidents.is_empty());
        }
    }
}
