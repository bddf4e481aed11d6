//! Tests which notifications channels receive, and when, with silences and reminders.

use std::collections::BTreeSet;

use proptest::prelude::*;
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::Scope;
use crate::incident::TransitionKind::{
    self, Acknowledged, Commented, Narrowed, Opened, Resolved, Widened,
};
use crate::notify::channel::Route;
use crate::notify::delivery::{Delivery, Input, Limits};
use crate::notify::message::Message;
use crate::notify::testkit::{
    START, add_rotation, channel_id, incident, overrides, route, routing, step, system_incident,
    then,
};
use crate::silence::Silence;
use crate::silence::tests::silence_from_flags;

const MINUTE: Duration = Duration::from_mins(1);

/// An incident and all of its outbox entries.
struct Outage {
    incident: Incident,
    routing: Routing,
    entries: Vec<OutboxEntry>,
    ids: std::ops::RangeFrom<u64>,
}

impl Outage {
    fn new(route: Route) -> Self {
        Self {
            incident: incident(Scope::Global),
            routing: routing(&[1, 2], vec![route]),
            entries: Vec::new(),
            ids: 1..,
        }
    }

    /// Adds a silence that matches everything, from minute `from` to minute `to`.
    fn silence(&mut self, from: u32, to: u32) -> &mut Silence {
        self.routing.silences.push_mut(
            silence_from_flags(&format!("for={}m", to - from), START + MINUTE * from).unwrap(),
        )
    }

    /// Applies transitions, one minute apart.
    fn transitions(&mut self, kinds: &[TransitionKind]) -> &mut Self {
        for kind in kinds {
            self.until(self.incident.seq());
            step(&mut self.incident, *kind);
            let now = self.incident.transitions.last().unwrap().at;
            self.entries.extend(plan::plan(
                &mut self.incident,
                &[],
                &self.routing,
                now,
                &mut || self.ids.next().unwrap(),
            ));
        }
        self
    }

    /// Processes all entries that are due by `minute`.
    fn until(&mut self, minute: u32) -> &mut Self {
        loop {
            self.entries.sort_by_key(|entry| entry.next_at);
            let is_due = |entry: &OutboxEntry| {
                entry.is_waiting() && entry.next_at <= START + MINUTE * minute
            };
            let Some(due) = self.entries.iter().position(is_due) else {
                return self;
            };
            let entry = self.entries.remove(due);
            let now = entry.next_at;
            self.entries.extend(decide(
                entry,
                &mut self.incident,
                &[],
                &self.routing,
                now,
                &mut || self.ids.next().unwrap(),
            ));
        }
    }

    fn sent(&self) -> impl Iterator<Item = &OutboxEntry> {
        self.entries
            .iter()
            .filter(|entry| entry.state == OutboxEntryState::Pending && !entry.is_waiting())
    }

    /// The events sent to a channel, each with its minute.
    fn received(&self, channel: u8) -> Vec<(&str, u64)> {
        let entries = self
            .sent()
            .filter(|entry| entry.channel == channel_id(channel));
        entries
            .map(|entry| {
                (
                    entry.event.split_once('.').unwrap().1,
                    entry.next_at.since(START).as_secs() / 60,
                )
            })
            .collect()
    }
}

fn reminding(minutes: u32, route: Route) -> Route {
    Route {
        remind: Some(MINUTE * minutes),
        scopes: vec![Scope::Global, Scope::Regional],
        ..route
    }
}

#[test]
fn a_relapse_during_a_silence_is_notified_when_it_ends() {
    let mut outage = Outage::new(route(1, &[1]));
    outage.silence(1, 60);
    // The evidence of this transition has a quorum of failing regions.
    outage
        .transitions(&[Opened, TransitionKind::Flapping])
        .until(999);
    assert_eq!(outage.received(1), [("opened", 0), ("updated", 60)]);
    let body = &outage.sent().last().unwrap().body;
    assert!(body.contains("flapping"), "{body}");
}

#[test]
fn an_outage_that_spreads_during_a_silence_is_notified_once_when_it_ends() {
    for (from, expected) in [
        (0, &[("opened", 60)][..]),
        (1, &[("opened", 0), ("updated", 60)]),
    ] {
        let mut outage = Outage::new(route(1, &[1]));
        outage.silence(from, 60);
        outage.transitions(&[Opened, Widened]).until(999);
        assert_eq!(outage.received(1), expected);
    }
}

#[test]
fn an_ongoing_outage_notifies_when_silences_end_and_escalates_from_then() {
    let mut outage = Outage::new(then(route(1, &[1]), &[(300, &[2])]));
    outage.silence(0, 60);
    outage.silence(30, 120);
    outage.transitions(&[Opened, Commented]).until(999);
    assert_eq!(
        [outage.received(1), outage.received(2)],
        [[("opened", 120)], [("opened", 125)]]
    );
}

#[test]
fn quiet_hours_of_one_channel_delay_no_other() {
    let mut outage = Outage::new(then(route(1, &[1]), &[(300, &[2])]));
    outage.silence(0, 60).channels = vec![channel_id(1)];
    outage.silence(0, 90).severity = vec![Severity::Info];
    outage
        .routing
        .channels
        .get_mut(&channel_id(2))
        .unwrap()
        .fallback = Some(channel_id(1));
    outage.transitions(&[Opened]).until(999);
    assert_eq!(
        [outage.received(1), outage.received(2)],
        [[("opened", 60)], [("opened", 5)]]
    );
    assert!(
        outage.sent().all(|entry| entry.fallback.is_none()),
        "no entry is a fallback copy"
    );
}

#[test]
fn a_resolution_or_acknowledgment_suppresses_a_held_entry_with_the_reason() {
    for (kind, why) in [
        (Resolved, "ended before the silence did"),
        (Acknowledged, "acknowledged"),
        (Narrowed, "scope changed"),
    ] {
        let mut outage = Outage::new(route(1, &[1]));
        outage.silence(0, 60);
        outage.transitions(&[Opened, kind]).until(999);
        let [
            OutboxEntry {
                state: OutboxEntryState::Suppressed(reason),
                ..
            },
        ] = &outage.entries[..]
        else {
            panic!("{:?}", outage.entries);
        };
        assert!(
            reason.starts_with("held by silence 07070707; ") && reason.contains(why),
            "{reason}"
        );
    }
}

#[test]
fn a_notified_channel_gets_the_resolution_during_a_silence_and_nothing_later() {
    let mut outage = Outage::new(route(1, &[1]));
    outage.silence(1, 60);
    outage
        .transitions(&[Opened, Commented, Acknowledged, Resolved])
        .until(999);
    assert_eq!(
        outage.received(1),
        [("opened", 0), ("updated", 2), ("resolved", 3)]
    );
}

#[test]
fn a_change_to_global_scope_is_sent_after_the_silence() {
    let mut outage = Outage::new(reminding(30, route(1, &[1])));
    outage.silence(1, 60);
    outage.transitions(&[Opened, Narrowed, Widened]).until(100);
    assert_eq!(
        outage.received(1),
        [("opened", 0), ("updated", 60), ("reminder", 90)]
    );
}

#[test]
fn a_fallback_gets_no_duplicate_opening_or_orphaned_resolution() {
    for (to, kinds) in [(&[1, 2][..], &[Opened][..]), (&[1], &[Opened, Resolved])] {
        let mut outage = Outage::new(route(1, to));
        outage
            .routing
            .channels
            .get_mut(&channel_id(1))
            .unwrap()
            .fallback = Some(channel_id(2));
        outage
            .silence(0, 60)
            .channels
            .extend((to.len() == 1).then(|| channel_id(2)));
        outage.transitions(kinds).until(999);
        assert_eq!(
            outage
                .sent()
                .map(|entry| entry.fallback)
                .collect::<Vec<_>>(),
            [None; 2]
        );
    }
}

#[test]
fn a_held_entry_outlasts_a_step_and_is_dispatched_once_when_a_silence_ends() {
    let mut outage = Outage::new(route(1, &[1]));
    let stepping = then(route(2, &[2]), &[(300, &[1])]);
    outage.routing.routes.insert(stepping.id, stepping);
    outage.silence(0, 60);
    outage
        .transitions(&[Opened])
        .entries
        .retain(|entry| entry.channel == channel_id(1));
    assert_eq!(outage.entries.len(), 1);
    let mut outbox = Delivery::new(Limits::default());
    let inputs = [
        Input::Added(outage.entries),
        Input::SilenceEnded,
        Input::SilenceEnded,
    ];
    let dispatched =
        inputs.map(|input| outbox.on(input, START + MINUTE * 10, &mut || 0).steps.len());
    assert_eq!(dispatched, [0, 1, 0]);
}

#[test]
fn system_incidents_are_never_silenced() {
    let mut outage = Outage::new(route(1, &[1]));
    outage.incident = system_incident(ReasonCode::RegionLost, "us-east");
    outage.silence(0, 60);
    assert_eq!(outage.transitions(&[Opened]).received(1), [("opened", 0)]);
}

#[test]
fn reminder_intervals_grow_until_an_acknowledgment() {
    let mut outage = Outage::new(reminding(30, route(1, &[1])));
    outage.silence(80, 100);
    outage.transitions(&[Opened]).until(5000);
    let minutes: Vec<u64> = outage
        .received(1)
        .iter()
        .map(|(_, minute)| *minute)
        .collect();
    assert_eq!(minutes, [0, 30, 100, 220, 460, 940, 1900, 3340, 4780]);
    let entry = outage.sent().nth(1).unwrap();
    let title = Message::render(
        &Body::from_json(&entry.body).unwrap(),
        &entry.region_names,
        None,
    )
    .title;
    assert!(
        title.starts_with("STILL DOWN: api.example.com/health") && title.contains(", for 30"),
        "{title}"
    );
    outage.transitions(&[Acknowledged]).until(99_999);
    assert_eq!(outage.received(1).len(), minutes.len() + 1);
}

proptest! {
    #[test]
    fn a_channel_gets_one_opening_outside_silences_and_then_the_resolution(
        silences in prop::collection::vec((0..10_u32, 1..6_u32, prop::option::of(1..3_u8)), 0..4),
        between in prop::collection::vec(prop::sample::select(vec![Commented, Narrowed, Widened, Acknowledged]), 0..9),
        ends in any::<bool>(),
        through_rotations in any::<bool>(),
    ) {
        let (first, second) = if through_rotations { (8, 9) } else { (1, 2) };
        let mut outage = Outage::new(reminding(2, then(route(1, &[first]), &[(120, &[second])])));
        if through_rotations {
            add_rotation(&mut outage.routing, 8, &[1, 2]);
            add_rotation(&mut outage.routing, 9, &[1]);
            outage.routing.set_on_call(&overrides(9, &[(2, 0, 99)]), START);
        }
        for (from, span, channel) in &silences {
            outage.silence(*from, from + span).channels.extend(channel.map(channel_id));
        }
        outage.transitions(&[Opened]).transitions(&between).transitions(if ends { &[Resolved] } else { &[] }).until(60);

        let keys: BTreeSet<&String> = outage.entries.iter().map(|entry| &entry.key).collect();
        prop_assert_eq!(keys.len(), outage.entries.len());
        for channel in [1, 2] {
            let selected = outage.received(channel);
            prop_assert!(!selected.is_empty() || outage.incident.status != IncidentStatus::Open);
            for (place, (event, minute)) in selected.iter().enumerate() {
                prop_assert_eq!(*event == "opened", place == 0);
                prop_assert_eq!(*event == "resolved", ends && place + 1 == selected.len());
                let is_quiet = silences.iter().any(|(from, span, only)| {
                    only.is_none_or(|only| only == channel) && (u64::from(*from)..u64::from(from + span)).contains(minute)
                });
                prop_assert!(!is_quiet || *event == "resolved" || (*event == "updated" && between.get(*minute as usize - 1) == Some(&Acknowledged)));
            }
        }
    }
}
