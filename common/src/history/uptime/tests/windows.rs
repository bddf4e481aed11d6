//! Maintenance windows for the model test. The model checks the current configuration every second,
//! and never looks back.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::LazyLock;

use proptest::prelude::*;
use vigilmon_model::time::Time;

use super::{CLOCK_CHANGE, at};
use crate::maintenance::tests::{Project, name, team, window};
use crate::silence::{Schedule, Silence, Window};
use crate::uptime::{DAY, Spans};

/// A recurring window, and whether it is active in a minute counted from the clock change.
type Recurring = (&'static str, fn(i64) -> bool);

/// At 01:00 UTC, Berlin skips from 02:00 to 03:00, and London from 01:00 to 02:00.
const SPRING: [Recurring; 4] = [
    ("at=02:30;every=daily;for=20m;tz=Europe/Berlin", |m| m < 50),
    ("at=03:10;every=daily;for=5m;tz=Europe/Berlin", |m| {
        (10..15).contains(&m)
    }),
    ("at=00:30;every=daily;until=02:20;tz=Europe/London", |m| {
        m < 20
    }),
    ("cron=*/10 * * * *;for=2m;tz=Europe/Berlin", |m| {
        m < 52 || m % 10 < 2
    }),
];
/// At 01:00 UTC, Berlin goes back from 03:00 to 02:00, and London from 02:00 to 01:00.
const AUTUMN: [Recurring; 4] = [
    ("at=02:10;every=daily;for=5m;tz=Europe/Berlin", |m| m < 15),
    ("at=03:10;every=daily;for=5m;tz=Europe/Berlin", |m| {
        (70..75).contains(&m)
    }),
    ("at=00:30;every=daily;until=01:20;tz=Europe/London", |m| {
        m < 20
    }),
    ("cron=*/10 * * * *;for=2m", |m| m.rem_euclid(10) < 2),
];
/// Validating a recurring window expands a year of it, so each is validated only once.
static SCHEDULES: LazyLock<[[Schedule; 4]; 2]> = LazyLock::new(|| {
    [SPRING, AUTUMN].map(|all| all.map(|(flags, _)| window(0, flags, at(0)).schedule))
});
const NAMES: [&str; 2] = ["api", "shop"];
const TEAMS: [&str; 2] = ["web", "db"];

#[derive(Clone, Copy, Debug)]
pub(super) enum When {
    /// The start relative to now, and the length, in seconds.
    Once(i64, i64),
    Recurring(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Matcher {
    All,
    Name(usize),
    Team(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum WindowEvent {
    /// Creates or edits the window with this number.
    Save(u8, When, Matcher),
    Remove(u8),
    /// Sets the monitor's name and team.
    EditMonitor(usize, usize),
}

pub(super) fn window_event() -> impl Strategy<Value = WindowEvent> {
    let when = prop_oneof![
        (-300..300_i64, 1..900_i64).prop_map(|(start, length)| When::Once(start, length)),
        (0..SPRING.len()).prop_map(When::Recurring),
    ];
    let matcher = prop_oneof![
        Just(Matcher::All),
        (0..2_usize).prop_map(Matcher::Name),
        (0..2_usize).prop_map(Matcher::Team),
    ];
    prop_oneof![
        3 => (0..3_u8, when, matcher).prop_map(|(n, when, matcher)| WindowEvent::Save(n, when, matcher)),
        1 => (0..3_u8).prop_map(WindowEvent::Remove),
        2 => (0..2_usize, 0..2_usize).prop_map(|(name, team)| WindowEvent::EditMonitor(name, team)),
    ]
}

#[derive(Default)]
pub(super) struct Windows {
    is_autumn: bool,
    project: Project,
    configured: BTreeMap<u8, (Silence, When, Matcher)>,
    name: usize,
    team: Option<usize>,
    /// The seconds under maintenance according to the model.
    pub(super) covered: BTreeSet<u64>,
}

impl Windows {
    pub(super) fn new(is_autumn: bool) -> Self {
        Self {
            is_autumn,
            ..Self::default()
        }
    }

    pub(super) fn at(&self, second: u64) -> Time {
        // Clocks go back 30 weeks after they went forward.
        at(second) + DAY * if self.is_autumn { 210 } else { 0 }
    }

    pub(super) fn apply(&mut self, event: WindowEvent, second: u64) {
        let now = self.at(second);
        match event {
            WindowEvent::Save(number, when, matcher) => {
                let mut silence = match when {
                    When::Once(start, length) => Silence {
                        schedule: Schedule::Once(Window {
                            starts_at: now.moved(start * 1000),
                            ends_at: now.moved((start + length) * 1000),
                        }),
                        ..window(number, "for=1s", now)
                    },
                    When::Recurring(index) => Silence {
                        schedule: SCHEDULES[usize::from(self.is_autumn)][index].clone(),
                        ..window(number, "for=1s", now)
                    },
                };
                match matcher {
                    Matcher::All => {}
                    Matcher::Name(index) => silence.monitors = vec![name(NAMES[index])],
                    Matcher::Team(index) => silence.labels = team(TEAMS[index]),
                }
                let former = self.configured.remove(&number).map(|(it, ..)| it);
                let silence = silence.replacing(former.as_ref());
                self.project.save(&silence, former.is_none(), now);
                self.configured.insert(number, (silence, when, matcher));
            }
            WindowEvent::Remove(number) => {
                if let Some((silence, ..)) = self.configured.remove(&number) {
                    self.project.remove(silence.id, now);
                }
            }
            WindowEvent::EditMonitor(name, team) => {
                self.project.edit_monitor(NAMES[name], TEAMS[team], now);
                (self.name, self.team) = (name, Some(team));
            }
        }
    }

    pub(super) fn pass(&mut self, seconds: Range<u64>) {
        let covered: Vec<u64> = seconds.filter(|it| self.is_covered(*it)).collect();
        self.covered.extend(covered);
    }

    pub(super) fn sweep(&mut self, second: u64) {
        self.project.advance(self.at(second));
    }

    pub(super) fn restart(&mut self) {
        self.project.restart();
    }

    /// The time under maintenance according to the log.
    pub(super) fn logged(&self, second: u64) -> Spans {
        self.project.spans(self.at(second))
    }

    fn is_covered(&self, second: u64) -> bool {
        self.configured.values().any(|(silence, when, matcher)| {
            let matches = match *matcher {
                Matcher::All => true,
                Matcher::Name(name) => name == self.name,
                Matcher::Team(team) => Some(team) == self.team,
            };
            let minute = (second.cast_signed() - CLOCK_CHANGE.cast_signed()).div_euclid(60);
            let is_active = match *when {
                When::Recurring(index) => self.is_active(index, minute),
                When::Once(..) => silence.holds_until(self.at(second)).is_some(),
            };
            matches && is_active
        })
    }

    fn is_active(&self, index: usize, minute: i64) -> bool {
        let (_, is_active) = [SPRING, AUTUMN][usize::from(self.is_autumn)][index];
        is_active(minute)
    }
}
