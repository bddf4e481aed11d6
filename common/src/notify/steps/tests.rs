use std::assert_matches;

use proptest::prelude::*;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::Scope;
use crate::incident::TransitionKind::{
    Acknowledged, Commented, Flapping, Narrowed, Opened, Resolved, Widened,
};
use crate::notify::channel::Route;
use crate::notify::message::Message;
use crate::notify::plan::plan;
use crate::notify::testkit::{
    START, channel_id, incident, route, routing, step, system_incident, then,
};

const MINUTE: Duration = Duration::from_secs(60);

/// An incident, its waiting steps, and its notifications as `(channel, event)`.
struct Fixture {
    incident: Incident,
    routing: Routing,
    waiting: Vec<OutboxEntry>,
    notified: Vec<(u8, String)>,
    next_id: u64,
}

impl Fixture {
    fn new(scope: Scope, routing: Routing) -> Self {
        Self::of(incident(scope), routing)
    }

    fn of(incident: Incident, routing: Routing) -> Self {
        Self {
            incident,
            routing,
            waiting: Vec::new(),
            notified: Vec::new(),
            next_id: 0,
        }
    }

    fn notified(&self) -> Vec<(u8, &str)> {
        let notified = self.notified.iter();
        notified
            .map(|(channel, event)| (*channel, event.as_str()))
            .collect()
    }

    /// Applies a transition, one minute after the previous one.
    fn transition(&mut self, kind: TransitionKind) -> &mut Self {
        step(&mut self.incident, kind);
        let now = self.incident.transitions.last().unwrap().at;
        let next_id = &mut self.next_id;
        let mut ids = || {
            *next_id += 1;
            *next_id
        };
        for entry in plan(&mut self.incident, &[], &self.routing, now, &mut ids) {
            if entry.is_waiting() {
                self.waiting.push(entry);
            } else {
                self.notified
                    .push((entry.channel.as_bytes()[0], entry.event));
            }
        }
        self
    }

    /// Fires the `n`th waiting step.
    fn fire(&mut self, n: usize, at: Time) -> OutboxEntry {
        let entry = self.waiting[n].clone();
        fire(entry, &mut self.incident, &self.routing, at)
    }

    /// Fires the first waiting step and returns why it was suppressed.
    fn suppression_reason(&mut self) -> String {
        match self.fire(0, START + 60 * MINUTE).state {
            OutboxEntryState::Suppressed(why) => why,
            other @ (OutboxEntryState::Pending
            | OutboxEntryState::Sent(_)
            | OutboxEntryState::Superseded(_)
            | OutboxEntryState::Dead(_)) => {
                panic!("{other:?}")
            }
        }
    }
}

/// One route to channel 1 that escalates to channel 2 after five minutes.
fn escalating() -> Routing {
    routing(&[1, 2], vec![then(route(1, &[1]), &[(300, &[2])])])
}

#[test]
fn a_step_waits_from_the_commit_of_the_opening() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened);
    assert_eq!(fixture.notified(), [(1, "incident.opened")]);
    let [entry] = fixture.waiting.as_slice() else {
        panic!("{:?}", fixture.waiting);
    };
    assert_eq!(entry.channel, channel_id(2));
    assert_eq!(entry.next_at, START + 5 * MINUTE);
    let notified: Vec<ChannelId> = fixture
        .incident
        .notified
        .iter()
        .map(|t| t.channel)
        .collect();
    assert_eq!(
        notified,
        [channel_id(1)],
        "channels with a pending step are not notified yet"
    );
}

#[test]
fn a_widening_from_global_to_global_restarts_the_steps_only_after_an_acknowledgment() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened).transition(Widened);
    assert_eq!(
        fixture.notified(),
        [(1, "incident.opened"), (1, "incident.updated")]
    );
    assert_eq!(fixture.waiting.len(), 1);
    let fired = fixture.fire(0, START + 5 * MINUTE);
    assert_eq!(
        (fired.is_waiting(), fired.state),
        (false, OutboxEntryState::Pending)
    );

    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture
        .transition(Opened)
        .transition(Acknowledged)
        .transition(Widened);
    assert_eq!(fixture.waiting[1].next_at, START + 7 * MINUTE);
}

#[test]
fn a_clock_that_is_set_back_postpones_a_step_by_at_most_its_delay() {
    for (set_back, postponed) in [(2, 2), (5, 5), (6, 0), (120, 0)] {
        let mut fixture = Fixture::new(Scope::Global, escalating());
        fixture.transition(Opened);
        // The outbox shifts its entries with the clock.
        let now = START + 5 * MINUTE - set_back * MINUTE;
        fixture.waiting[0].next_at = now;
        let entry = fixture.fire(0, now);
        assert_eq!(entry.next_at, now + postponed * MINUTE, "{set_back}");
        assert_eq!(entry.is_waiting(), postponed > 0, "{set_back}");
    }
}

#[test]
fn a_due_step_sends_the_current_state_and_its_channel_gets_the_resolution() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened).transition(Commented);
    let due = START + 5 * MINUTE;
    let entry = fixture.fire(0, due);
    assert_eq!(
        (entry.state.clone(), entry.created_at, entry.next_at),
        (OutboxEntryState::Pending, due, due)
    );
    assert_eq!(entry.key, fixture.waiting[0].key);
    let body = Body::from_json(&entry.body).unwrap();
    assert_eq!(
        (body.event.as_str(), body.timestamp),
        ("incident.opened", due)
    );
    assert_eq!(body.data.transition.as_ref().unwrap().kind, "opened");
    let text = Message::render(&body, &entry.region_names, None).to_text();
    assert!(text.starts_with("DOWN: api.example.com/health"), "{text}");
    let why = "Escalated: not acknowledged within 5m (route route-1)\n";
    assert!(text.contains(why), "{text}");
    fixture.notified.clear();
    fixture.transition(Acknowledged).transition(Resolved);
    let expected = [
        (1, "incident.updated"),
        (2, "incident.updated"),
        (1, "incident.resolved"),
        (2, "incident.resolved"),
    ];
    assert_eq!(fixture.notified(), expected);
}

#[test]
fn nothing_fires_after_an_acknowledgement_and_the_recovery_still_comes() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened).transition(Acknowledged);
    let why = "ada acknowledged the incident before this escalation step was due";
    assert_eq!(fixture.suppression_reason(), why);
    fixture.transition(Resolved);
    assert_eq!(fixture.notified().last(), Some(&(1, "incident.resolved")));
    assert!(fixture.notified.iter().all(|(channel, _)| *channel == 1));
}

#[test]
fn nothing_fires_after_the_resolution() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened).transition(Resolved);
    assert_eq!(fixture.suppression_reason(), OVER);
}

#[test]
fn widening_clears_the_acknowledgment_and_restarts_escalation() {
    let mut both = then(route(1, &[1]), &[(300, &[2])]);
    both.scopes = vec![Scope::Global, Scope::Regional];
    let mut fixture = Fixture::new(Scope::Regional, routing(&[1, 2], vec![both]));
    fixture
        .transition(Opened)
        .transition(Acknowledged)
        .transition(Widened);
    let due: Vec<Time> = fixture.waiting.iter().map(|entry| entry.next_at).collect();
    assert_eq!(due, [START + 5 * MINUTE, START + 7 * MINUTE]);
    assert!(
        fixture
            .suppression_reason()
            .contains("the incident widened")
    );
    let entry = fixture.fire(1, START + 7 * MINUTE);
    assert!(!entry.is_waiting() && entry.state == OutboxEntryState::Pending);
    assert_ne!(fixture.waiting[0].key, fixture.waiting[1].key);
}

#[test]
fn narrowing_keeps_the_escalation_timer_of_regional_routes() {
    let mut both = then(route(1, &[1]), &[(300, &[2])]);
    both.scopes = vec![Scope::Global, Scope::Regional];
    let global_only = then(route(2, &[1]), &[(60, &[3])]);
    let mut fixture = Fixture::new(Scope::Global, routing(&[1, 2, 3], vec![both, global_only]));
    fixture.transition(Opened).transition(Narrowed);
    let lines: Vec<(u8, u32, Time)> = fixture
        .waiting
        .iter()
        .map(|entry| (entry.channel.as_bytes()[0], entry.seq, entry.next_at))
        .collect();
    let (early, late) = (START + MINUTE, START + 5 * MINUTE);
    assert_eq!(lines, [(2, 1, late), (3, 1, early), (2, 2, late)]);
    let global_step = fixture.fire(1, early);
    assert_matches!(global_step.state, OutboxEntryState::Suppressed(_));
    assert!(!fixture.fire(2, late).is_waiting());
}

#[test]
fn a_notified_channel_is_not_notified_again() {
    let routes = vec![then(route(1, &[1]), &[(300, &[2])]), route(2, &[2])];
    let mut fixture = Fixture::new(Scope::Global, routing(&[1, 2], routes));
    fixture.transition(Opened);
    assert!(
        fixture.waiting.is_empty(),
        "channel 2 is notified immediately"
    );

    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened);
    fixture.fire(0, START + 5 * MINUTE);
    let again = "the channel was already notified of the incident";
    assert_eq!(fixture.suppression_reason(), again);
}

#[test]
fn a_channel_of_several_steps_waits_for_the_earliest() {
    let routes = vec![
        then(route(1, &[1]), &[(300, &[2])]),
        then(route(2, &[1]), &[(60, &[2])]),
    ];
    let mut fixture = Fixture::new(Scope::Global, routing(&[1, 2], routes));
    fixture.transition(Opened);
    assert_eq!(fixture.waiting.len(), 1);
    assert_eq!(fixture.waiting[0].next_at, START + MINUTE);

    fixture
        .routing
        .routes
        .retain(|_, r| r.name.as_str() == "route-1");
    let entry = fixture.fire(0, START + MINUTE);
    assert!(
        entry.is_waiting(),
        "the other route escalates to this channel later"
    );
    assert_eq!(entry.next_at, START + 5 * MINUTE);
}

#[test]
fn a_step_of_a_removed_route_is_not_sent() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened);
    fixture.routing.routes.clear();
    assert_eq!(fixture.suppression_reason(), NO_ROUTE);
}

#[test]
fn a_step_to_a_removed_channel_is_not_sent() {
    let mut fixture = Fixture::new(Scope::Global, escalating());
    fixture.transition(Opened);
    fixture.routing.channels.remove(&channel_id(2));
    assert_eq!(fixture.suppression_reason(), "the channel was removed");
}

#[test]
fn a_route_without_the_opened_event_has_no_steps() {
    let mut ends = then(route(1, &[1]), &[(300, &[2])]);
    ends.events = vec!["resolved".to_owned(), "system".to_owned()];
    let routing = routing(&[1, 2], vec![ends]);
    let mut fixture = Fixture::new(Scope::Global, routing.clone());
    assert!(fixture.transition(Opened).waiting.is_empty());

    let lost = system_incident(ReasonCode::RegionLost, "us-east");
    let mut fixture = Fixture::of(lost, routing);
    fixture.transition(Opened);
    let entry = fixture.fire(0, START + 5 * MINUTE);
    assert_eq!(entry.event, "system.opened");
    fixture.notified.clear();
    fixture.transition(Resolved);
    assert_eq!(
        fixture.notified(),
        [(1, "system.resolved"), (2, "system.resolved")]
    );
}

#[test]
fn a_step_does_not_notify_a_channel_of_its_own_failure() {
    let mut system = then(route(1, &[1]), &[(300, &[2])]);
    system.events = vec!["system".to_owned()];
    let failing = system_incident(ReasonCode::ChannelFailing, "channel-2");
    let mut fixture = Fixture::of(failing, routing(&[1, 2], vec![system]));
    assert!(fixture.transition(Opened).waiting.is_empty());
}

#[test]
fn all_step_problems_are_reported_together() {
    let step = |after: u64, to: &[u8]| Step {
        after: Duration::from_secs(after),
        to: to.iter().copied().map(channel_id).collect(),
    };
    let problems_of = |then: &[Step], events: &[&str]| {
        let events: Vec<String> = events.iter().map(|e| (*e).to_owned()).collect();
        let mut problems = Problems::none();
        let name = |id: ChannelId| format!("channel-{}", id.as_bytes()[0]);
        check(then, &[channel_id(1)], &events, &name, &mut problems);
        problems.to_string()
    };
    assert_eq!(problems_of(&[step(300, &[2]), step(900, &[3])], &[]), "");
    let invalid = [step(300, &[1]), step(300, &[]), step(8 * 86_400, &[2])];
    assert_eq!(
        problems_of(&invalid, &["resolved"]),
        "\
then: escalation steps require the `opened` event; add `opened` to the route's events
then: channel `channel-1` is already notified before the step at 5m; escalate to a different channel
then: delay 5m is not longer than the previous delay, 5m; list the steps in order of increasing delay
then: the escalation step at 5m has no channel; specify a channel
then: escalation delay 8d is out of range; use 1s to 7d"
    );
    let many: Vec<Step> = (1..=11).map(|n| step(n, &[10 + n as u8])).collect();
    assert!(problems_of(&many, &[]).starts_with("then: too many escalation steps (11, limit 10)"));
}

/// A sequence of transitions and step firings, each with the routes configured at that time.
fn scenario() -> impl Strategy<Value = Vec<(u8, usize, Vec<Route>)>> {
    let events = prop::sample::subsequence(vec!["opened", "updated", "resolved", "system"], 0..=4);
    let scopes = prop::sample::subsequence(vec![Scope::Global, Scope::Regional], 0..=2);
    let to = prop::sample::subsequence(vec![1, 2, 3], 1..=2);
    let later = prop::sample::subsequence(vec![1, 2, 3, 4], 1..=2);
    let route = (1..4u8, to, later, events, scopes).prop_map(|(n, to, later, events, scopes)| {
        let mut route = then(route(n, &to), &[(60, &later), (240, &[5])]);
        route.events = events.iter().map(|e| (*e).to_owned()).collect();
        route.scopes = scopes;
        route
    });
    prop::collection::vec(
        (0..9u8, any::<usize>(), prop::collection::vec(route, 0..3)),
        1..12,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn steps_notify_only_new_channels_while_unacknowledged_and_the_resolution_follows(
        story in scenario(), regional in any::<bool>(),
    ) {
        let scope = if regional { Scope::Regional } else { Scope::Global };
        let mut desk = Fixture::new(scope, routing(&[1, 2, 3, 4, 5], Vec::new()));
        let mut keys = BTreeSet::new();
        let mut opened = false;
        for (choice, which, routes) in story {
            desk.routing = routing(&[1, 2, 3, 4, 5], routes);
            if !opened {
                opened = true;
                desk.transition(Opened);
            } else if choice < 5 {
                let other = if desk.incident.scope == Scope::Global { Narrowed } else { Widened };
                let kinds = [other, other, Acknowledged, Commented, Flapping];
                desk.transition(kinds[usize::from(choice)]);
            } else if !desk.waiting.is_empty() {
                let at = desk.incident.transitions.last().unwrap().at + MINUTE * (which as u32 % 8);
                let which = which % desk.waiting.len();
                let entry = desk.fire(which, at);
                if entry.is_waiting() {
                    prop_assert!(entry.next_at > at);
                    desk.waiting[which] = entry;
                    continue;
                }
                desk.waiting.remove(which);
                if entry.state == OutboxEntryState::Pending {
                    prop_assert_eq!(desk.incident.status, IncidentStatus::Open);
                    prop_assert!(!entry.body.is_empty());
                    prop_assert!(keys.insert(entry.key.clone()), "two outbox entries share an idempotency key");
                    desk.notified.push((entry.channel.as_bytes()[0], entry.event));
                }
            }
        }
        desk.transition(Resolved);
        for entry in &desk.waiting {
            let entry = fire(entry.clone(), &mut desk.incident, &desk.routing, START + 60 * MINUTE);
            prop_assert_eq!(entry.state, OutboxEntryState::Suppressed(OVER.to_owned()));
        }
        for channel in 1..=5 {
            let selected: Vec<&str> = desk.notified().into_iter().filter(|t| t.0 == channel).map(|t| t.1).collect();
            let begun = selected.iter().filter(|e| **e == "incident.opened").count();
            prop_assert!(begun <= 1, "notified of the opening twice: {selected:?}");
            if begun == 1 {
                prop_assert_eq!(selected[0], "incident.opened");
                let recipient = desk.incident.notified.iter().find(|t| t.channel == channel_id(channel)).unwrap();
                let due = includes_event(&recipient.events, event::RESOLVED);
                prop_assert_eq!(selected.last() == Some(&"incident.resolved"), due);
            }
        }
    }
}
