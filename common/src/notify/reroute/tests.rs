//! Configuration changes during an open incident, and the notifications that follow.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use vigilmon_model::monitor::Severity;

use super::*;
use crate::incident::Scope;
use crate::incident::TransitionKind::{self, Acknowledged, Opened, Resolved};
use crate::notify::channel::Route;
use crate::notify::outbox::OutboxEntryState;
use crate::notify::silenced::decide;
use crate::notify::testkit::{
    START, add_rotation, channel_id, incident, matchers, overrides, route, routing, step, then,
};
use crate::rotation::Overrides;
use crate::silence::Silence;
use crate::silence::tests::silence_from_flags;

mod handoffs;
mod relapses;

const MINUTE: Duration = Duration::from_mins(1);

/// An incident and all of its entries. Replaced entries stay, as they do when they are already due.
struct Outage {
    incident: Incident,
    routing: Routing,
    entries: Vec<OutboxEntry>,
    now: Time,
    last_id: u64,
}

fn counter(last: &mut u64) -> impl FnMut() -> u64 {
    move || {
        *last += 1;
        *last
    }
}

impl Outage {
    fn new(routes: Vec<Route>) -> Self {
        Self {
            incident: Incident {
                severity: Severity::Warning,
                ..incident(Scope::Global)
            },
            routing: routing(&[1, 2, 3], routes),
            entries: Vec::new(),
            now: START,
            last_id: 0,
        }
    }

    fn open(routes: Vec<Route>) -> Self {
        let mut outage = Self::new(routes);
        outage.transition(Opened);
        outage
    }

    fn silence(&mut self, minutes: u32) -> &mut Silence {
        let silence = silence_from_flags(&format!("for={minutes}m"), self.now).unwrap();
        self.routing.silences.push_mut(silence)
    }

    fn transition(&mut self, kind: TransitionKind) {
        step(&mut self.incident, kind);
        let ids = &mut counter(&mut self.last_id);
        let entries = plan::plan(&mut self.incident, &[], &self.routing, self.now, ids);
        self.entries.extend(entries);
    }

    /// Returns the number of new entries.
    fn reroute(&mut self) -> usize {
        let before = self.entries.len();
        let ids = &mut counter(&mut self.last_id);
        let entries = reroute(&mut self.incident, &[], &self.routing, self.now, ids);
        self.entries.extend(entries);
        self.entries.len() - before
    }

    /// Restarts with the incident as an older version stored it. Returns the number of new entries.
    fn upgrade(&mut self) -> usize {
        let outbox: Vec<_> = self.entries.iter().collect();
        let stored = self.incident.clone();
        *self.incident.scheduled = rebuild(stored, &outbox, &[], &self.routing, self.now);
        self.reroute()
    }

    fn save(&mut self, route: Route) {
        self.routing.routes.insert(route.id, route);
        self.reroute();
    }

    fn until(&mut self, minute: u32) {
        let end = START + MINUTE * minute;
        loop {
            self.entries.sort_by_key(|entry| entry.next_at);
            let is_due = |entry: &OutboxEntry| entry.is_waiting() && entry.next_at <= end;
            let Some(due) = self.entries.iter().position(is_due) else {
                self.now = end;
                return;
            };
            let entry = self.entries.remove(due);
            let (now, ids) = (entry.next_at, &mut counter(&mut self.last_id));
            let entries = decide(entry, &mut self.incident, &[], &self.routing, now, ids);
            self.entries.extend(entries);
        }
    }

    /// Like [`Self::until`], but applies each change of duty.
    fn follow(&mut self, overrides: &BTreeMap<ChannelId, Overrides>, minute: u32) {
        let first = u32::try_from(self.now.since(START).as_secs() / 60).unwrap() + 1;
        for minute in first..=minute {
            self.until(minute);
            let before = self.routing.on_call.clone();
            self.routing.set_on_call(overrides, self.now);
            if before != self.routing.on_call {
                self.reroute();
                assert_eq!(self.reroute(), 0);
                self.until(minute);
            }
        }
    }

    /// The events sent to a channel, each with its minute.
    fn sent(&self, channel: u8) -> Vec<(&str, u64)> {
        let entries = self.entries.iter().filter(|entry| {
            entry.channel == channel_id(channel)
                && entry.state == OutboxEntryState::Pending
                && !entry.is_waiting()
        });
        entries
            .map(|entry| {
                let event = entry.event.trim_start_matches("incident.");
                (event, entry.next_at.since(START).as_secs() / 60)
            })
            .collect()
    }
}

fn critical(route: Route) -> Route {
    let severity = vec![Severity::Critical];
    Route { severity, ..route }
}

fn reminding(minutes: u32, route: Route) -> Route {
    let remind = Some(MINUTE * minutes);
    Route { remind, ..route }
}

#[test]
fn a_channel_that_starts_to_match_is_notified_once_and_receives_the_resolution() {
    for is_acknowledged in [false, true] {
        let mut outage = Outage::open(vec![route(1, &[1]), critical(route(2, &[2]))]);
        if is_acknowledged {
            outage.transition(Acknowledged);
        }
        outage.until(7);
        outage.incident.severity = Severity::Critical;
        assert_eq!([outage.reroute(), outage.reroute()], [1, 0]);
        outage.until(9);
        outage.routing.routes = routing(&[], vec![critical(route(3, &[3]))]).routes;
        outage.incident.severity = Severity::Info;
        assert_eq!(outage.reroute(), 0);
        outage.transition(Resolved);
        assert_eq!(outage.sent(2), [("opened", 7), ("resolved", 9)]);
        assert_eq!(outage.sent(1).last(), Some(&("resolved", 9)));
    }
}

#[test]
fn a_route_without_the_opened_event_is_not_notified() {
    let mut outage = Outage::open(vec![route(1, &[1])]);
    let events = vec![event::RESOLVED.to_owned()];
    outage.save(Route {
        events,
        ..route(2, &[2])
    });
    assert_eq!(outage.sent(2), []);
}

#[test]
fn a_silence_holds_the_notification_of_a_new_channel() {
    let mut outage = Outage::open(vec![route(1, &[1])]);
    outage.silence(40);
    outage.save(reminding(10, route(2, &[2])));
    assert_eq!(outage.reroute(), 0);
    outage.until(55);
    assert_eq!(outage.sent(2), [("opened", 40), ("reminder", 50)]);
}

#[test]
fn a_notification_canceled_by_an_acknowledgment_in_a_silence_stays_canceled() {
    let mut outage = Outage::new(vec![route(1, &[1])]);
    outage.silence(40);
    outage.transition(Opened);
    outage.transition(Acknowledged);
    outage.until(50);
    assert_eq!(outage.reroute(), 0);
}

#[test]
fn new_steps_count_from_the_start_of_the_incident() {
    let mut outage = Outage::open(vec![route(1, &[1])]);
    outage.until(10);
    outage.save(then(route(1, &[1]), &[(300, &[2]), (1800, &[3])]));
    assert_eq!(outage.reroute(), 0);
    outage.until(99);
    assert_eq!(outage.sent(2), [("opened", 10)]);
    assert_eq!(outage.sent(3), [("opened", 30)]);
}

#[test]
fn shorter_delays_replace_the_waiting_step_and_reminder() {
    let mut outage = Outage::open(vec![reminding(50, then(route(1, &[1]), &[(3000, &[2])]))]);
    outage.until(2);
    outage.save(reminding(10, then(route(1, &[1]), &[(300, &[2])])));
    outage.until(60);
    let reminded = [("opened", 0), ("reminder", 12), ("reminder", 32)];
    assert_eq!(outage.sent(1), reminded);
    let escalated = [("opened", 5), ("reminder", 15), ("reminder", 35)];
    assert_eq!(outage.sent(2), escalated);
}

#[test]
fn reminders_that_are_enabled_again_have_new_keys() {
    let mut outage = Outage::open(vec![reminding(5, route(1, &[1]))]);
    outage.until(6);
    outage.save(route(1, &[1]));
    outage.until(20);
    outage.save(reminding(5, route(1, &[1])));
    outage.until(26);
    let expected = [("opened", 0), ("reminder", 5), ("reminder", 25)];
    assert_eq!(outage.sent(1), expected);
    let keys: BTreeSet<_> = outage.entries.iter().map(|entry| &entry.key).collect();
    assert_eq!(keys.len(), outage.entries.len());
}

#[test]
fn a_fallback_that_is_notified_itself_gets_no_copy() {
    for (to, fallback) in [(&[2][..], Some(channel_id(3))), (&[2, 3], None)] {
        let mut outage = Outage::open(vec![route(1, &[1])]);
        let channel = outage.routing.channels.get_mut(&channel_id(2)).unwrap();
        channel.fallback = Some(channel_id(3));
        outage.save(route(2, to));
        assert_eq!(outage.entries[1].fallback, fallback);
    }
}

#[test]
fn an_upgrade_does_not_send_a_notification_that_an_acknowledgment_canceled() {
    let mut outage = Outage::new(vec![route(1, &[1])]);
    outage.silence(40);
    outage.transition(Opened);
    outage.transition(Acknowledged);
    outage.until(50);
    assert_eq!(outage.upgrade(), 0);
    outage.save(route(2, &[2]));
    assert_eq!(outage.sent(1), []);
    assert_eq!(outage.sent(2), [("opened", 50)]);
}

#[test]
fn an_upgrade_keeps_waiting_reminders_steps_and_held_notifications() {
    let mut outage = Outage::new(vec![reminding(5, then(route(1, &[1, 2]), &[(3000, &[3])]))]);
    outage.silence(45).channels.push(channel_id(2));
    outage.transition(Opened);
    outage.until(20);
    let scheduled = outage.incident.scheduled.entries.clone();
    assert_eq!(outage.upgrade(), 0);
    assert!(
        scheduled
            .iter()
            .all(|entry| outage.incident.scheduled.entries.contains(entry))
    );
    outage.until(50);
    let reminded = [("reminder", 5), ("reminder", 15), ("reminder", 35)];
    assert_eq!(outage.sent(1)[1..], reminded);
    assert_eq!(outage.sent(2), [("opened", 45), ("reminder", 50)]);
    assert_eq!(outage.sent(3), [("opened", 50)]);
}

#[test]
fn an_upgrade_does_not_apply_earlier_route_changes() {
    let mut outage = Outage::open(vec![route(1, &[1])]);
    outage.until(20);
    let edited = reminding(5, then(route(1, &[1, 2]), &[(60, &[3])]));
    outage.routing.routes.insert(edited.id, edited);
    assert_eq!(outage.upgrade(), 0);
    outage.until(30);
    assert_eq!(outage.reroute(), 0);
}

#[test]
fn replacing_the_last_route_does_not_notify_every_channel() {
    for is_silenced in [false, true] {
        let mut outage = Outage::new(vec![route(1, &[1])]);
        if is_silenced {
            outage.silence(5);
        }
        outage.transition(Opened);
        outage.transition(Acknowledged);
        outage.until(10);
        outage.routing.routes.clear();
        assert_eq!(outage.reroute(), 0);
        outage.save(route(2, &[2]));
        assert_eq!(outage.sent(2), [("opened", 10)]);
        assert_eq!(outage.sent(3), []);
    }
}

#[test]
fn without_routes_only_the_first_channel_is_notified_of_an_open_incident() {
    let mut outage = Outage::new(Vec::new());
    outage.routing.channels.clear();
    outage.transition(Opened);
    outage.routing = routing(&[1], Vec::new());
    assert_eq!(outage.reroute(), 1);
    outage.routing = routing(&[1, 2], Vec::new());
    assert_eq!(outage.reroute(), 0);
}

/// Default routing has notified channel 1. Channel 2 is added six minutes later.
fn with_a_later_channel(is_acknowledged: bool) -> Outage {
    let mut outage = Outage::new(Vec::new());
    outage.routing = routing(&[1], Vec::new());
    outage.transition(Opened);
    if is_acknowledged {
        outage.transition(Acknowledged);
    }
    outage.until(6);
    outage.routing = routing(&[1, 2], Vec::new());
    assert_eq!(outage.reroute(), 0);
    outage
}

#[test]
fn the_replacement_of_a_broken_channel_receives_an_unacknowledged_incident_once() {
    let faults: [fn(&mut Routing); 4] = [
        |it| it.failing.extend([channel_id(1)]),
        |it| it.channels.retain(|id, _| *id != channel_id(1)),
        |it| it.channels.get_mut(&channel_id(1)).unwrap().disabled = Some("410".to_owned()),
        |it| {
            it.failing.insert(channel_id(1));
            it.channels.get_mut(&channel_id(1)).unwrap().fallback = Some(channel_id(2));
        },
    ];
    for fault in faults {
        for (is_acknowledged, expected) in
            [(false, &[("opened", 6), ("resolved", 9)][..]), (true, &[])]
        {
            let mut outage = with_a_later_channel(is_acknowledged);
            fault(&mut outage.routing);
            outage.reroute();
            outage
                .routing
                .channels
                .extend(routing(&[3], Vec::new()).channels);
            assert_eq!(outage.reroute(), 0);
            outage.until(9);
            outage.transition(Resolved);
            assert_eq!(outage.sent(2), expected);
        }
    }
}

#[test]
fn a_working_fallback_channel_with_a_copy_counts_as_notified() {
    let mut outage = with_a_later_channel(false);
    outage.routing.failing.insert(channel_id(1));
    let copies = &mut outage.incident.scheduled.handoffs.copies;
    copies.insert((channel_id(2), channel_id(1)));
    assert_eq!(outage.reroute(), 0);
}

proptest! {
    #[test]
    fn after_any_edits_each_matching_channel_has_one_opening_and_one_resolution(
        edits in prop::collection::vec(
            (1..4_u8, 1..4_u8, 1..900_u64, prop::option::of(1..9_u32), prop::option::of(1..9_u32)),
            1..8,
        ),
        covers in prop::option::of(prop::collection::vec((1..4_u8, 0..24_u32, 1..9_u32), 0..4)),
    ) {
        let mut outage = Outage::open(vec![route(1, &[1])]);
        let has_rotation = covers.is_some();
        let covers = overrides(9, &covers.unwrap_or_default());
        if has_rotation {
            add_rotation(&mut outage.routing, 9, &[1, 2]);
            outage.save(route(2, &[9]));
        }
        let mut matching = [1, 1];
        for (minute, (to, next, after, remind, silence)) in (1..).zip(edits) {
            outage.follow(&covers, minute * 3);
            if let Some(minutes) = silence {
                outage.silence(minutes).channels.extend((minutes % 2 == 0).then(|| channel_id(to)));
            }
            let remind = remind.map(|minutes| MINUTE * minutes);
            outage.save(Route { remind, ..then(route(1, &[to]), &[(after, &[next])]) });
            prop_assert_eq!(outage.reroute(), 0);
            matching = [to, next];
        }
        outage.follow(&covers, 100);
        outage.until(120);
        outage.transition(Resolved);
        prop_assert!(outage.entries.iter().all(|entry| entry.channel != channel_id(9)));
        let keys: BTreeSet<_> = outage.entries.iter().map(|entry| &entry.key).collect();
        prop_assert_eq!(keys.len(), outage.entries.len());
        for channel in 1..4 {
            let mut events: Vec<_> = outage.sent(channel).iter().map(|(event, _)| *event).collect();
            events.retain(|event| *event != "reminder");
            if matching.contains(&channel) || (has_rotation && channel == 2) || !events.is_empty() {
                prop_assert_eq!(events, ["opened", "resolved"]);
            }
        }
    }
}

#[test]
fn only_a_later_acknowledgment_cancels_a_held_relapse() {
    let relapse = TransitionKind::Flapping;
    for (kinds, is_sent) in [
        ([Acknowledged, relapse], true),
        ([relapse, Acknowledged], false),
    ] {
        let mut outage = Outage::open(vec![route(1, &[1])]);
        outage.silence(30);
        for kind in kinds {
            outage.transition(kind);
        }
        outage.until(40);
        assert_eq!(outage.sent(1).contains(&("updated", 30)), is_sent);
    }
}

#[test]
fn an_alert_that_gains_a_label_pages_its_team_once_and_resolves_for_both() {
    let of = |n, labels| Route {
        labels: matchers(labels),
        ..route(n, &[n])
    };
    let mut outage = Outage::open(vec![of(1, "owner!=shop"), of(2, "owner=shop")]);
    let Subject::Monitor(details) = &mut outage.incident.subject else {
        panic!("expected the incident of a monitor");
    };
    details.labels.insert("owner".to_owned(), "shop".to_owned());
    assert_eq!([outage.reroute(), outage.reroute()], [1, 0]);
    outage.transition(Resolved);
    for channel in [1, 2].map(channel_id) {
        let own = outage.entries.iter().filter(|it| it.channel == channel);
        let events = Vec::from_iter(own.map(|it| it.event.as_str()));
        assert_eq!(events, [OPENED, "incident.resolved"]);
    }
}
