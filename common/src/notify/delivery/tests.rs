use std::assert_matches;
use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::WarningId;
use vigilmon_model::id::{ChannelId, Epoch, IncidentId};
use vigilmon_model::identity::notification_key;

use super::*;
use crate::notify::testkit::{START, channel_id};

mod calls;
mod channel_failures;
mod probes;
mod random;
mod rate_limits;
mod recipients;
mod rejections;
mod reports;
mod stale;
mod steps;
mod storms;
mod successors;
mod unstored;

const A: u8 = 1;
const B: u8 = 2;

fn subject(n: u8) -> OutboxEntrySubject {
    OutboxEntrySubject::Incident(IncidentId::from_bytes([n; 16]))
}

/// An outbox entry as `plan` creates it. Entries for `A` have `B` as their fallback.
fn test_entry(id: u64, incident: u8, seq: u32, channel: u8, event: &str) -> OutboxEntry {
    let (subject, to) = (subject(incident), channel_id(channel));
    let key = notification_key(Epoch::default(), &subject, seq, to, Purpose::Notice, 0);
    OutboxEntry {
        event: event.to_owned(),
        body: format!("{event} {seq}"),
        fallback: (channel == A).then(|| channel_id(B)),
        ..OutboxEntry::new(id, key, (subject, seq), to, START)
    }
}

fn opened(id: u64, incident: u8, channel: u8) -> OutboxEntry {
    test_entry(id, incident, 1, channel, "incident.opened")
}

fn warning(id: u64, channel: u8, now: Time) -> OutboxEntry {
    OutboxEntry {
        subject: OutboxEntrySubject::Warning(WarningId::from_bytes(u128::from(id).to_be_bytes())),
        created_at: now,
        next_at: now,
        ..test_entry(id, 0, 1, channel, "monitor.degraded")
    }
}

fn resolved(id: u64, incident: u8, channel: u8) -> OutboxEntry {
    test_entry(id, incident, 2, channel, "incident.resolved")
}

/// The delivery state machine with a simulated clock and store.
struct Fixture {
    machine: Delivery,
    now: Time,
    next_id: u64,
    stored: BTreeMap<u64, OutboxEntry>,
    log: BTreeMap<u64, OutboxEntry>,
    reports: Vec<Report>,
    /// Escalation steps that were dispatched to their owners.
    dispatched: Vec<OutboxEntry>,
    digests: Vec<Vec<u64>>,
    random: u64,
}

impl Fixture {
    fn new() -> Self {
        Self {
            machine: Delivery::new(Limits::default()),
            now: START,
            next_id: 1_000,
            stored: BTreeMap::new(),
            log: BTreeMap::new(),
            reports: Vec::new(),
            dispatched: Vec::new(),
            digests: Vec::new(),
            random: 0,
        }
    }

    /// Applies an input, commits the changes and returns the entries to attempt.
    fn on(&mut self, input: Input) -> Vec<OutboxEntry> {
        let next = &mut self.next_id;
        let mut ids = || {
            *next += 1;
            *next
        };
        let effects = self.machine.on(input, self.now, &mut ids);
        for change in effects.changes {
            match change {
                Change::Save(entry) => {
                    self.stored.insert(entry.id, entry);
                }
                Change::Settle(entry) => {
                    self.stored.remove(&entry.id);
                    self.log.insert(entry.id, entry);
                }
                Change::Forget(id) => {
                    let entry = self.stored.remove(&id).unwrap();
                    assert_ne!(entry.state, OutboxEntryState::Pending);
                    self.log.insert(id, entry);
                }
            }
        }
        self.reports.extend(effects.reports);
        self.dispatched.extend(effects.steps);
        self.digests
            .extend(effects.digests.into_iter().map(self::ids));
        effects.attempts
    }

    fn add(&mut self, entries: Vec<OutboxEntry>) -> Vec<u64> {
        self.stored
            .extend(entries.iter().map(|r| (r.id, r.clone())));
        ids(self.on(Input::Added(entries)))
    }

    fn finish(&mut self, id: u64, outcome: DeliveryOutcome) -> Vec<u64> {
        let random = self.random;
        ids(self.on(Input::Finished {
            entry_id: id,
            outcome,
            random,
        }))
    }

    fn fail(&mut self, id: u64) -> Vec<u64> {
        self.finish(id, DeliveryOutcome::of_status(503, None))
    }

    fn deliver(&mut self, id: u64) -> Vec<u64> {
        self.finish(id, DeliveryOutcome::Delivered)
    }

    fn wait(&mut self, seconds: u64) -> Vec<u64> {
        self.now = self.now + Duration::from_secs(seconds);
        ids(self.on(Input::Tick))
    }

    /// Moves the wall clock forward, or back if `by_seconds` is negative.
    fn set_clock(&mut self, by_seconds: i64) {
        self.now = self.now.moved(by_seconds * 1000);
        self.on(Input::ClockSet(by_seconds * 1000));
    }

    /// Simulates a restart with the same store.
    fn restart(&mut self) -> Vec<u64> {
        self.machine = Delivery::new(Limits::default());
        let entries = self.stored.values().cloned().collect();
        ids(self.on(Input::Added(entries)))
    }

    fn state(&self, id: u64) -> &OutboxEntryState {
        let found = self.log.get(&id).or_else(|| self.stored.get(&id));
        &found.unwrap().state
    }
}

fn timeout() -> DeliveryOutcome {
    DeliveryOutcome::Failed(Failure::transient("no response"))
}

/// A failure after which only the backoff applies.
fn unprobed_error() -> DeliveryOutcome {
    DeliveryOutcome::of_status(503, Some(Duration::ZERO))
}

fn permanent_failure() -> DeliveryOutcome {
    DeliveryOutcome::Failed(Failure::new(FailureKind::Permanent, "no such mailbox"))
}

fn ids(entries: Vec<OutboxEntry>) -> Vec<u64> {
    entries.into_iter().map(|entry| entry.id).collect()
}

/// No attempt.
const NONE: [u64; 0] = [];
/// The ID of the first fallback copy that a fixture creates.
const COPY: u64 = 1_001;

#[test]
fn a_new_entry_is_attempted_immediately_and_settled_on_delivery() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![opened(1, 1, A)]), [1]);
    assert_eq!(fixture.deliver(1), NONE);
    assert_eq!(fixture.state(1), &OutboxEntryState::Sent(START));
    assert!(fixture.stored.is_empty());
    assert_eq!(fixture.machine.next_wake(), None);
}

#[test]
fn a_resolution_waits_until_its_opening_is_delivered() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![opened(1, 1, B), resolved(2, 1, B)]), [1]);
    assert_eq!(fixture.fail(1), NONE);
    assert_eq!(fixture.wait(10), [1]);
    assert_eq!(fixture.deliver(1), [2]);
}

#[test]
fn another_incident_and_another_channel_do_not_wait() {
    let mut fixture = Fixture::new();
    let entries = vec![
        opened(1, 1, B),
        resolved(2, 1, B),
        opened(3, 2, B),
        opened(4, 1, A),
    ];
    let mut tried = fixture.add(entries);
    tried.sort_unstable();
    assert_eq!(tried, [1, 3, 4]);
}

#[test]
fn a_failing_channel_gets_one_attempt_at_a_time() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![opened(1, 1, B)]), [1]);
    fixture.fail(1);
    assert_eq!(fixture.add(vec![opened(2, 2, B), opened(3, 3, B)]), [2]);
    assert_eq!(fixture.fail(2), [3]);
}

#[test]
fn a_recovered_channel_receives_all_pending_entries() {
    let mut fixture = Fixture::new();
    fixture.random = u64::MAX;
    fixture.add(vec![opened(1, 1, B), opened(2, 2, B)]);
    for id in [1, 2] {
        fixture.finish(id, unprobed_error());
    }
    // Entry 1 fails until its backoff is long. Then entry 2 is delivered.
    let mut tried = Vec::new();
    while tried != [2] || fixture.stored[&1].attempts < 8 {
        tried = tried
            .into_iter()
            .flat_map(|id| fixture.finish(id, unprobed_error()))
            .collect();
        if tried.is_empty() {
            tried = fixture.wait(1);
        }
    }
    fixture.deliver(2);
    let waited = (0..6).find(|_| fixture.wait(1) == [1]);
    assert!(
        waited.is_some(),
        "the entry is retried after the minimum backoff"
    );
}

#[test]
fn a_retry_after_holds_back_the_whole_channel() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    fixture.finish(
        1,
        DeliveryOutcome::of_status(429, Some(Duration::from_secs(60))),
    );
    assert_eq!(fixture.add(vec![opened(2, 2, B)]), NONE);
    assert_eq!(fixture.wait(59), NONE);
    let tried = fixture.wait(1);
    assert_eq!(tried.len(), 1);
}

#[test]
fn a_concurrent_delivery_does_not_end_a_retry_after_pause() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![opened(1, 1, B), opened(2, 2, B)]), [1, 2]);
    fixture.finish(
        1,
        DeliveryOutcome::of_status(429, Some(Duration::from_secs(60))),
    );
    assert_eq!(fixture.deliver(2), NONE);
    assert_eq!(fixture.add(vec![opened(3, 3, B)]), NONE);
    assert_eq!(fixture.wait(59), NONE);
    let mut tried = fixture.wait(1);
    tried.sort_unstable();
    assert_eq!(tried, [1, 3]);
}

#[test]
fn a_permanent_failure_is_not_retried_and_is_copied_to_the_fallback() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(fixture.finish(1, permanent_failure()), [COPY]);
    assert_eq!(
        fixture.state(1),
        &OutboxEntryState::Dead("no such mailbox".to_owned())
    );
    assert_matches!(fixture.reports[..], [Report::Failing { .. }]);
    let copy = fixture.stored[&COPY].clone();
    assert_eq!(copy.purpose, Purpose::Fallback(channel_id(A)));
    assert_eq!(copy.body, "incident.opened 1");
    assert_ne!(copy.key, fixture.log[&1].key);
}

#[test]
fn a_rejected_entry_is_copied_immediately_and_retried_for_a_day() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(
        fixture.finish(1, DeliveryOutcome::of_status(422, None)),
        [COPY]
    );
    fixture.deliver(COPY);
    while fixture.now.since(START) < EXPIRY - RETRY_MAX {
        assert_eq!(fixture.state(1), &OutboxEntryState::Pending);
        fixture
            .wait(60)
            .into_iter()
            .for_each(|id| drop(fixture.finish(id, DeliveryOutcome::of_status(400, None))));
    }
    while fixture.wait(60) != [1] {}
    fixture.deliver(1);
    assert_matches!(fixture.state(1), OutboxEntryState::Sent(_));
}

#[test]
fn the_fallback_gets_a_copy_after_three_failures_and_retries_continue() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(fixture.fail(1), NONE);
    assert_eq!(fixture.wait(10), [1]);
    assert_eq!(fixture.fail(1), NONE);
    assert_eq!(fixture.wait(20), [1]);
    assert_eq!(fixture.fail(1), [COPY]);
    assert_eq!(fixture.wait(40), [1]);
}

#[test]
fn the_fallback_gets_a_copy_after_two_minutes_without_delivery() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(fixture.wait(119), NONE);
    assert_eq!(fixture.wait(1), [COPY]);
}

#[test]
fn a_fallback_that_received_the_opening_receives_the_resolution() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    fixture.wait(120);
    fixture.deliver(COPY);
    fixture.deliver(1);
    assert_eq!(fixture.stored.keys().copied().collect::<Vec<_>>(), [COPY]);
    fixture.restart();
    let mut tried = fixture.add(vec![resolved(2, 1, A)]);
    tried.sort_unstable();
    assert_eq!(tried, [2, COPY + 1]);
    fixture.deliver(2);
    fixture.deliver(COPY + 1);
    assert!(
        fixture.stored.is_empty(),
        "the resolution removes all stored entries"
    );
}

#[test]
fn entries_behind_a_copied_entry_are_copied_too() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A), resolved(2, 1, A)]);
    assert_eq!(fixture.finish(1, permanent_failure()), [2, COPY]);
    assert_eq!(fixture.deliver(COPY), [COPY + 1]);
}

#[test]
fn an_unattempted_copy_is_superseded_when_the_original_is_delivered() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(9, 9, B)]);
    fixture.finish(
        9,
        DeliveryOutcome::of_status(503, Some(Duration::from_secs(600))),
    );
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(
        fixture.wait(120),
        NONE,
        "the fallback channel's Retry-After is respected"
    );
    fixture.deliver(1);
    let key = fixture.log[&1].key.clone();
    assert_eq!(fixture.state(COPY), &OutboxEntryState::Superseded(key));
}

#[test]
fn a_copy_that_was_tried_is_never_superseded() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(fixture.wait(120), [COPY]);
    fixture.fail(COPY);
    fixture.deliver(1);
    assert_eq!(fixture.state(COPY), &OutboxEntryState::Pending);
}

#[test]
fn a_copy_is_not_copied_again() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    fixture.finish(1, permanent_failure());
    assert_eq!(fixture.finish(COPY, permanent_failure()), NONE);
    assert!(fixture.stored.is_empty());
}

#[test]
fn two_channels_with_one_fallback_give_it_one_copy() {
    let mut fixture = Fixture::new();
    let mut other = opened(2, 1, 3);
    other.fallback = Some(channel_id(B));
    fixture.add(vec![opened(1, 1, A), other]);
    assert_eq!(fixture.finish(1, permanent_failure()), [COPY]);
    assert_eq!(fixture.finish(2, permanent_failure()), NONE);
}

#[test]
fn a_configuration_error_is_retried_for_five_minutes() {
    let wrong_password = Failure::new(FailureKind::ConfigError, "wrong password");
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    let mut tries = 0;
    while fixture.state(1) == &OutboxEntryState::Pending {
        fixture.finish(1, DeliveryOutcome::Failed(wrong_password.clone()));
        tries += 1;
        let wake = fixture.machine.next_wake().unwrap_or(fixture.now);
        fixture.wait(wake.since(fixture.now).as_secs() + 1);
    }
    assert!(tries > 3, "{tries}");
    let OutboxEntryState::Dead(reason) = fixture.state(1) else {
        panic!("{:?}", fixture.state(1));
    };
    assert_eq!(reason, "wrong password");
    let lasted = fixture.now.since(START);
    assert!(
        lasted >= CONFIG_ERROR_RETRY && lasted < CONFIG_ERROR_RETRY + Duration::from_secs(20),
        "{lasted:?}"
    );
}

#[test]
fn a_gone_endpoint_disables_the_channel() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(
        fixture.finish(1, DeliveryOutcome::of_status(410, None)),
        [COPY]
    );
    assert_matches!(fixture.reports[0], Report::Disable { .. });
    assert_matches!(fixture.state(1), OutboxEntryState::Dead(_));
}

#[test]
fn an_entry_for_a_disabled_channel_is_suppressed_with_the_reason() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    let outcome = DeliveryOutcome::Withheld("the channel is off".to_owned());
    assert_eq!(fixture.finish(1, outcome), [COPY]);
    let reason = OutboxEntryState::Suppressed("the channel is off".to_owned());
    assert_eq!(fixture.state(1), &reason);
}

#[test]
fn a_channel_is_reported_after_five_minutes_and_again_when_it_works() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    fixture.fail(1);
    while fixture.now.since(START) < FAILING_AFTER {
        assert_eq!(fixture.reports, []);
        fixture
            .wait(1)
            .into_iter()
            .for_each(|id| drop(fixture.fail(id)));
    }
    let channel = channel_id(B);
    let error = "HTTP 503".to_owned();
    let since = START;
    let failing = Report::Failing {
        channel,
        since,
        error,
    };
    assert_eq!(fixture.reports, std::slice::from_ref(&failing));
    while fixture.wait(60).is_empty() {}
    fixture.deliver(1);
    assert_eq!(fixture.reports, [failing, Report::Working { channel }]);
}

#[test]
fn saving_a_channel_retries_it_immediately() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    fixture.finish(
        1,
        DeliveryOutcome::of_status(503, Some(Duration::from_secs(3_000))),
    );
    assert_eq!(fixture.wait(60), NONE);
    assert_eq!(ids(fixture.on(Input::ChannelSaved(channel_id(B)))), [1]);
}

#[test]
fn an_entry_expires_after_a_day() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    fixture.fail(1);
    while fixture.state(1) == &OutboxEntryState::Pending {
        assert!(fixture.now.since(START) <= EXPIRY);
        let wake = fixture.machine.next_wake().unwrap();
        fixture.now = fixture.now.max(wake);
        fixture
            .wait(0)
            .into_iter()
            .for_each(|id| drop(fixture.fail(id)));
    }
    assert_eq!(fixture.now.since(START), EXPIRY);
    let dead = OutboxEntryState::Dead("gave up after 24h: HTTP 503".to_owned());
    assert_eq!(fixture.state(1), &dead);
}

#[test]
fn a_restart_retries_only_unsettled_entries() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B), opened(2, 2, B)]);
    fixture.deliver(1);
    assert_eq!(fixture.restart(), [2]);
}

#[test]
fn an_entry_that_is_added_twice_is_sent_once() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    assert_eq!(fixture.add(vec![opened(1, 1, B)]), NONE);
    fixture.deliver(1);
    assert_eq!(fixture.add(vec![opened(1, 1, B)]), NONE);
}

#[test]
fn a_test_is_tried_once_and_reports_no_failure() {
    let mut fixture = Fixture::new();
    let test = crate::notify::plan::channel_test_entry(channel_id(B), "one", 1, START);
    assert_eq!(fixture.add(vec![test]), [1]);
    fixture.fail(1);
    assert_eq!(
        fixture.state(1),
        &OutboxEntryState::Dead("HTTP 503".to_owned())
    );
    assert_eq!(fixture.reports, []);
}

#[test]
fn concurrent_attempts_are_limited_per_channel_and_in_total() {
    let mut fixture = Fixture::new();
    let to_one = (0..100).map(|n| opened(n, n as u8, B)).collect();
    assert_eq!(fixture.add(to_one).len(), Limits::default().per_channel);
    let to_many = (100..1_000).map(|n| opened(n, n as u8, (n % 100) as u8 + 3));
    let total = Limits::default().per_channel + fixture.add(to_many.collect()).len();
    assert_eq!(total, Limits::default().in_all);
}

#[test]
fn slow_recipients_of_one_project_do_not_delay_other_projects() {
    let mut fixture = Fixture::new();
    // Queues 100 entries to 10 channels of a project, and returns how many attempts start.
    let flood = |fixture: &mut Fixture, project: u8| {
        let channels = project * 10..project * 10 + 10;
        for n in channels.clone() {
            let mut channel = crate::notify::testkit::channel(n);
            channel.project = vigilmon_model::id::ProjectId::from_bytes([project; 16]);
            fixture
                .machine
                .configure_channel(channel.id, Some(&channel));
            fixture.machine.set_takes_digests(channel.id, false);
        }
        let entries = channels.flat_map(|to| (0..10).map(move |n| (to, n)));
        let entries = entries.map(|(to, n)| opened(u64::from(to) * 100 + u64::from(n), n, to));
        fixture.add(entries.collect()).len()
    };
    let started: Vec<usize> = (1..=9)
        .map(|project| flood(&mut fixture, project))
        .collect();
    assert_eq!(started[..6], [queue::PER_PROJECT; 6]);
    assert_eq!(started[6..], [1; 3]);

    // Removing a channel does not move its attempts to `default`.
    for n in 10..100 {
        fixture.machine.configure_channel(channel_id(n), None);
    }
    assert_eq!(flood(&mut fixture, 0), Limits::default().in_all);
}

#[test]
fn the_reserved_slots_serve_one_attempt_per_project_and_a_free_one_goes_to_an_idle_project() {
    let mut fixture = Fixture::new();
    // Queues entries to the only channel of a project.
    let mut add = |project: u8, count: u8| {
        let mut channel = crate::notify::testkit::channel(project);
        channel.project = vigilmon_model::id::ProjectId::from_bytes([project; 16]);
        fixture
            .machine
            .configure_channel(channel.id, Some(&channel));
        fixture.machine.set_takes_digests(channel.id, false);
        let entry = |n| opened(u64::from(project) * 100 + u64::from(n), n, project);
        fixture.add((0..count).map(entry).collect()).len()
    };
    let started: Vec<usize> = (1..=45).map(|project| add(project, 20)).collect();
    assert_eq!(started[..12], [Limits::default().per_channel; 12]);
    assert_eq!(started[12..44], [1; queue::RESERVED]);
    assert_eq!(started.iter().sum::<usize>(), queue::OTHER_PROJECTS);

    fixture.deliver(100);
    let mut last = fixture.machine.waiting_for(channel_id(45));
    assert!(last.any(|(_, is_in_flight)| is_in_flight));
}

#[test]
fn the_queue_of_a_removed_channel_is_dropped_after_its_last_entry() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A), opened(2, 1, B)]);
    fixture.deliver(1);
    fixture.machine.configure_channel(channel_id(B), None);
    fixture.on(Input::ChannelSaved(channel_id(B)));
    let pending = |fixture: &Fixture| Vec::from_iter(fixture.machine.pending());
    assert_eq!(pending(&fixture), [(channel_id(A), 0), (channel_id(B), 1)]);
    fixture.deliver(2);
    assert_eq!(pending(&fixture), [(channel_id(A), 0)]);
}

#[test]
fn a_skipped_event_is_not_copied() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert!(
        fixture
            .finish(1, DeliveryOutcome::Skipped("no use".to_owned()))
            .is_empty()
    );
    assert_eq!(
        fixture.state(1),
        &OutboxEntryState::Suppressed("no use".to_owned())
    );
}

#[test]
fn a_channel_whose_failed_message_is_skipped_does_not_count_as_failing() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, B)]);
    fixture.fail(1);
    assert_eq!(fixture.wait(60), [1]);
    fixture.finish(1, DeliveryOutcome::Skipped("no use".to_owned()));
    fixture.wait(FAILING_AFTER.as_secs());
    assert_eq!(fixture.reports, []);
}
