//! Tests that changes to windows and monitors never alter past maintenance.

use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;

use super::*;
use crate::silence::tests::silence_from_flags;
use crate::uptime::DAY;

const MONITOR: MonitorId = MonitorId::from_bytes([1; 16]);

/// A monitor, its project's log, and the store that the log is reloaded from.
pub(crate) struct Project {
    log: MaintenanceLog,
    stored: BTreeMap<RecordKey, Record>,
    name: Name,
    labels: BTreeMap<String, String>,
    created_at: Time,
}

impl Default for Project {
    fn default() -> Self {
        Self {
            log: MaintenanceLog::default(),
            stored: BTreeMap::new(),
            name: name("api"),
            labels: BTreeMap::new(),
            created_at: Time::EPOCH,
        }
    }
}

impl Project {
    pub(crate) fn save(&mut self, window: &Silence, is_new: bool, now: Time) {
        self.commit(self.log.window_saved(window, is_new, now));
    }

    pub(crate) fn remove(&mut self, id: SilenceId, now: Time) {
        self.commit(self.log.window_removed(id, now));
    }

    pub(crate) fn edit_monitor(&mut self, new_name: &str, new_team: &str, now: Time) {
        let (name, labels) = (name(new_name), team(new_team));
        let new = Identity {
            name: &name,
            labels: &labels,
        };
        let change = self.log.at(now).identity_changed(self.target(), new);
        self.commit(change);
        (self.name, self.labels) = (name, labels);
    }

    pub(crate) fn advance(&mut self, now: Time) {
        self.log.advance(now);
    }

    pub(crate) fn restart(&mut self) {
        self.log = MaintenanceLog::default();
        for record in self.stored.values() {
            self.log.apply(LogChange::Put(record.clone()));
        }
    }

    pub(crate) fn spans(&self, now: Time) -> Spans {
        let elapsed = Span {
            from: Time::EPOCH,
            to: now,
        };
        self.log.at(now).spans(self.target(), elapsed)
    }

    fn commit(&mut self, changes: impl IntoIterator<Item = LogChange>) {
        for change in changes {
            match &change {
                LogChange::Put(record) => self.stored.insert(record.key(), record.clone()),
                LogChange::Remove(key) => self.stored.remove(key),
            };
            self.log.apply(change);
        }
    }

    fn target(&self) -> Target<'_> {
        Target {
            id: MONITOR,
            identity: Identity {
                name: &self.name,
                labels: &self.labels,
            },
            created_at: self.created_at,
            project: ProjectId::DEFAULT,
        }
    }

    fn minutes(&self, now: Time) -> u64 {
        self.spans(now).length().as_secs() / 60
    }

    fn upcoming(&self, now: Time) -> Vec<PublicWindow> {
        let entries = [("API".to_owned(), self.target())];
        self.log.upcoming(&entries, now, LISTED_AHEAD)
    }

    fn completed(&self, now: Time) -> Vec<PublicWindow> {
        let entries = [("API".to_owned(), self.target())];
        self.log.completed(&entries, now - DAY, now)
    }
}

pub(crate) fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

pub(crate) fn team(value: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("team".to_owned(), value.to_owned())])
}

/// A window for all monitors, from flags such as `at=22:00;for=2h`.
pub(crate) fn window(number: u8, flags: &str, now: Time) -> Silence {
    Silence {
        id: SilenceId::from_bytes([number; 16]),
        maintenance: Some(name("upgrade")),
        ..silence_from_flags(flags, now).unwrap()
    }
}

/// Minutes after noon UTC on 26 March 2027, two days before European clocks go forward.
fn at(minutes: u64) -> Time {
    Time::parse_rfc3339("2027-03-26T12:00:00Z").unwrap() + Duration::from_mins(minutes)
}

#[test]
fn only_a_maintenance_window_without_channels_and_severities_is_logged() {
    let all = window(1, "for=1h", at(0));
    let changes = |it: &Silence| MaintenanceLog::default().window_saved(it, true, at(0));
    assert_eq!(changes(&all).len(), 1);
    let (mut plain, mut severity, mut channel) = (all.clone(), all.clone(), all);
    plain.maintenance = None;
    severity.severity = vec![Severity::Warning];
    channel.channels = vec![vigilmon_model::id::ChannelId::from_bytes([1; 16])];
    for silence in [plain, severity, channel] {
        assert_eq!(changes(&silence), []);
    }
}

#[test]
fn neither_a_new_window_nor_an_edit_is_backdated() {
    let mut project = Project::default();
    project.save(
        &window(1, "at=2027-03-26 11:00;for=70m", at(0)),
        true,
        at(0),
    );
    assert_eq!(project.minutes(at(30)), 10);

    let mut later = window(2, "at=2027-03-26 20:00;for=1h", at(0));
    project.save(&later, true, at(0));
    later.schedule = window(2, "at=2027-03-26 12:00;for=2h", at(0)).schedule;
    project.save(&later, false, at(60));
    assert_eq!(project.minutes(at(60)), 10);
    assert_eq!(project.minutes(at(600)), 70);
    assert_eq!(project.upcoming(at(61))[0].starts_at, at(60));
    let (_, announcement) = &project.log.announcements(&[project.target()], at(61))[0];
    assert_eq!(announcement.window.starts_at, at(60));
}

#[test]
fn a_window_that_never_applied_leaves_no_record() {
    let mut project = Project::default();
    let planned = window(1, "at=2027-03-26 20:00;for=1h", at(0));
    project.save(&planned, true, at(0));
    project.edit_monitor("shop", "web", at(5));
    project.remove(planned.id, at(10));
    assert!(project.stored.is_empty());
    assert_eq!(project.upcoming(at(10)), []);
}

#[test]
fn a_monitor_is_not_under_maintenance_before_its_creation() {
    let mut project = Project {
        created_at: at(50),
        ..Project::default()
    };
    project.save(&window(1, "for=20m", at(0)), true, at(0));
    project.save(&window(2, "for=30m", at(30)), true, at(30));
    assert_eq!(project.minutes(at(90)), 10);
    assert_eq!(project.completed(at(90)).len(), 1);
}

#[test]
fn an_occurrence_keeps_its_identity_across_a_rename() {
    let mut project = Project::default();
    let mut planned = window(1, "for=1h", at(0));
    planned.monitors = vec![name("api")];
    project.save(&planned, true, at(0));
    let before = project.upcoming(at(5));
    assert_eq!(before[0].affected, ["API"]);

    planned.monitors = vec![name("shop")];
    project.edit_monitor("shop", "web", at(10));
    project.save(&planned, false, at(10));
    assert_eq!(project.upcoming(at(20)), before);
    assert_eq!(project.completed(at(20)), []);
    assert_eq!(project.completed(at(60)), before);
    assert_eq!(project.minutes(at(90)), 60);
}

#[test]
fn a_daily_window_is_listed_for_a_week_in_local_time() {
    let mut project = Project::default();
    let daily = window(1, "at=04:00;every=daily;for=1h;tz=Europe/Berlin", at(0));
    project.save(&daily, true, at(0));
    let listed = project.upcoming(at(0));
    let starts: Vec<_> = listed.iter().map(|it| it.starts_at.to_rfc3339()).collect();
    assert_eq!(starts.len(), 7);
    assert_eq!(starts[0], "2027-03-27T03:00:00.000Z");
    assert_eq!(starts[1], "2027-03-28T02:00:00.000Z");
}

#[test]
fn a_daily_window_needs_one_record_and_its_history_expires() {
    let mut project = Project::default();
    let daily = window(1, "at=04:00;every=daily;for=1h", at(0));
    project.save(&daily, true, at(0));
    let later = at(0) + DAY * 500;
    project.advance(later);
    assert_eq!(project.stored.len(), 1);
    assert_eq!(project.minutes(later), 400 * 60);
    assert_eq!(project.log.expired(later), []);
    project.remove(daily.id, later);
    assert_eq!(project.log.expired(later).len(), 1);
}

#[test]
fn a_clock_that_was_briefly_ahead_loses_nothing() {
    let mut project = Project::default();
    project.save(&window(1, "for=1h", at(0)), true, at(0));
    project.advance(at(0) + DAY * 800);
    assert_eq!(project.minutes(at(90)), 60);
    project.advance(at(90));
    assert_eq!(project.minutes(at(90)), 60);
}

#[test]
fn an_exclusion_follows_only_its_monitor_and_is_not_a_window() {
    let exclusion = |monitor, number, from, to| Exclusion {
        monitor,
        incident: IncidentId::from_bytes([number; 16]),
        period: Span {
            from: at(from),
            to: at(to),
        },
        parts: Vec::new(),
        project: ProjectId::DEFAULT,
    };
    let first = exclusion(MONITOR, 0, 10, 20);
    let second = exclusion(MONITOR, u8::MAX, 30, 35);
    let other = exclusion(MonitorId::from_bytes([2; 16]), 1, 0, 50);
    let mut project = Project::default();
    project
        .commit([&first, &second, &other].map(|it| LogChange::Put(Record::Exclusion(it.clone()))));
    project.edit_monitor("renamed", "web", at(40));
    project.restart();
    assert_eq!(project.minutes(at(60)), 15);
    assert_eq!((project.minutes(at(15)), project.minutes(at(5))), (5, 0));
    assert!(project.upcoming(at(15)).is_empty() && project.completed(at(60)).is_empty());
    assert_eq!(project.log.expired(at(20)), [first.key()]);
    project.commit([LogChange::Remove(first.key())]);
    assert_eq!(project.minutes(at(60)), 5);
}
