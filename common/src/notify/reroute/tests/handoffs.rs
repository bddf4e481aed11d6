//! Rotations 8 and 9 have hourly shifts. Channels 1 to 3 are their members.

use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::notify::dependencies::{self, Ancestor, Observed};
use crate::notify::explain::{SelectedBy, explain_incident};
use crate::notify::message::Message;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::testkit::{channel, service_channel, system_incident};
use crate::notify::{audience, rotation_gaps, system};

const NONE: &BTreeMap<ChannelId, Overrides> = &BTreeMap::new();

/// An incident without a transition, in a project where rotation 9 has members 1 and 2.
fn rotating(routes: Vec<Route>) -> Outage {
    let mut outage = Outage::new(routes);
    add_rotation(&mut outage.routing, 9, &[1, 2]);
    outage
}

fn disable(outage: &mut Outage, n: u8) {
    let channel = outage.routing.channels.get_mut(&channel_id(n)).unwrap();
    channel.disabled = Some("HTTP 410".to_owned());
    outage.routing.set_on_call(NONE, outage.now);
}

#[test]
fn a_handoff_notifies_the_incoming_member_once_and_both_receive_the_resolution() {
    for routes in [vec![route(1, &[9])], Vec::new()] {
        for is_acknowledged in [false, true] {
            let mut outage = rotating(routes.clone());
            outage.transition(Opened);
            if is_acknowledged {
                outage.transition(Acknowledged);
            }
            outage.follow(NONE, 90);
            outage.transition(Resolved);
            assert_eq!(outage.sent(2), [("opened", 60), ("resolved", 90)]);
            assert_eq!(outage.sent(1).last(), Some(&("resolved", 90)));
            assert_eq!(outage.sent(9), []);
        }
    }
}

#[test]
fn a_boundary_during_downtime_is_applied_at_the_start() {
    let mut outage = rotating(vec![route(1, &[9])]);
    outage.transition(Opened);
    outage.until(75);
    outage.routing.set_on_call(NONE, outage.now);
    assert_eq!([outage.reroute(), outage.reroute()], [1, 0]);
    assert_eq!(outage.sent(2), [("opened", 75)]);
}

#[test]
fn reminders_follow_the_member_on_duty() {
    let mut outage = rotating(vec![reminding(25, route(1, &[9]))]);
    outage.transition(Opened);
    outage.follow(NONE, 175);
    let returned = [
        ("opened", 0),
        ("reminder", 25),
        ("reminder", 120),
        ("reminder", 170),
    ];
    assert_eq!(outage.sent(1), returned);
    assert_eq!(outage.sent(2), [("opened", 60), ("reminder", 85)]);
}

#[test]
fn a_returning_member_gets_one_reminder_unless_the_incident_is_acknowledged() {
    let mut outage = rotating(vec![route(1, &[9])]);
    outage.transition(Opened);
    outage.follow(NONE, 170);
    outage.transition(Acknowledged);
    outage.follow(NONE, 300);
    assert_eq!(
        outage.sent(1),
        [("opened", 0), ("reminder", 120), ("updated", 170)]
    );
    assert_eq!(outage.sent(2), [("opened", 60), ("updated", 170)]);
}

#[test]
fn an_acknowledged_incident_is_handed_over_in_a_step_only_if_the_step_has_fired() {
    for (acknowledged_at, expected) in [(2, &[][..]), (9, &[("opened", 60)])] {
        let mut outage = rotating(vec![then(route(1, &[3]), &[(300, &[9])])]);
        outage.transition(Opened);
        outage.follow(NONE, acknowledged_at);
        outage.transition(Acknowledged);
        outage.follow(NONE, 90);
        assert_eq!(outage.sent(2), expected);
    }
}

#[test]
fn a_step_and_a_held_alert_reach_whoever_is_on_duty_when_they_are_due() {
    let mut stepping = rotating(vec![then(route(1, &[3]), &[(70 * 60, &[9])])]);
    let mut held = rotating(vec![route(1, &[9])]);
    held.silence(70);
    for outage in [&mut stepping, &mut held] {
        outage.transition(Opened);
        outage.follow(NONE, 90);
        assert_eq!(outage.sent(1), []);
        assert_eq!(outage.sent(2), [("opened", 70)]);
    }
}

#[test]
fn an_acknowledgment_does_not_cancel_the_held_opening_of_the_incoming_member() {
    for route in [route(1, &[9]), then(route(1, &[3]), &[(300, &[9])])] {
        // The longer silence outlasts the member's first shift.
        for (acknowledged_at, silenced, sent_at) in [(9, 70, 70), (65, 70, 70), (9, 130, 180)] {
            let mut outage = rotating(vec![route.clone()]);
            outage.silence(silenced).channels.push(channel_id(2));
            outage.transition(Opened);
            outage.follow(NONE, acknowledged_at);
            outage.transition(Acknowledged);
            outage.follow(NONE, 310);
            assert_eq!(outage.sent(2), [("opened", sent_at)]);
        }
    }
}

#[test]
fn a_member_whose_opening_was_canceled_is_notified_in_the_next_shift() {
    let mut outage = rotating(vec![route(1, &[9])]);
    outage.silence(30);
    outage.transition(Opened);
    outage.transition(Acknowledged);
    outage.follow(NONE, 130);
    assert_eq!(outage.sent(1), [("opened", 120)]);
}

#[test]
fn a_member_of_two_rotations_is_notified_once_and_explained_with_both() {
    let mut outage = rotating(vec![route(1, &[8, 9])]);
    add_rotation(&mut outage.routing, 8, &[1, 3]);
    outage.transition(Opened);
    assert_eq!(outage.entries.len(), 1);
    let explanation = explain_incident(&outage.incident, &[], &outage.routing);
    let rotations = [8, 9].map(|n| SelectedBy::Rotation(channel_id(n)));
    assert_eq!(explanation.selected[0].by[1..], rotations);
}

#[test]
fn a_member_that_cannot_be_notified_is_covered_by_another() {
    let mut disabled = rotating(vec![route(1, &[9])]);
    disable(&mut disabled, 1);
    let mut report_only = rotating(Vec::new());
    report_only.routing.report_only = [1, 3].map(channel_id).into();
    report_only.routing.set_on_call(NONE, START);
    for outage in [&mut disabled, &mut report_only] {
        outage.transition(Opened);
        assert_eq!(outage.sent(2), [("opened", 0)]);
    }
}

#[test]
fn the_failure_of_a_member_goes_only_to_the_replacement() {
    let mut outage = Outage::new(vec![Route {
        events: vec!["system".to_owned()],
        ..route(1, &[9])
    }]);
    outage.routing.channels.insert(channel_id(4), channel(4));
    add_rotation(&mut outage.routing, 9, &[1, 2, 3]);
    outage.incident = system_incident(ReasonCode::ChannelFailing, "channel-1");
    outage.transition(Opened);
    assert!(outage.entries.is_empty());
    assert!(system::recipients(&outage.incident, None, &outage.routing).is_empty());

    outage.routing.failing.insert(channel_id(1));
    outage.routing.set_on_call(NONE, START);
    let to = system::recipients(&outage.incident, None, &outage.routing);
    assert_eq!(to, [channel_id(2)]);
    outage.entries = handoff::system(&mut outage.incident, &to, &outage.routing, START, &mut || 1);
    outage.until(1);
    assert_eq!(outage.sent(1), []);
    assert_eq!(outage.sent(2), [("system.opened", 0)]);
}

/// An open incident that member 1 has handed over to member 2, at minute 70.
fn handed_over(to: &[u8]) -> Outage {
    let mut outage = rotating(vec![route(1, to)]);
    outage.transition(Opened);
    outage.follow(NONE, 70);
    outage
}

#[test]
fn a_widening_or_relapse_skips_the_outgoing_member_except_as_a_fallback() {
    for kind in [TransitionKind::Widened, TransitionKind::Flapping] {
        let mut outage = handed_over(&[9]);
        let incoming = outage.routing.channels.get_mut(&channel_id(2)).unwrap();
        incoming.fallback = Some(channel_id(1));
        outage.transition(kind);
        assert_eq!(outage.sent(2), [("opened", 60), ("updated", 70)]);
        assert_eq!(outage.entries.last().unwrap().fallback, Some(channel_id(1)));
        outage.transition(Resolved);
        assert_eq!(outage.sent(1), [("opened", 0), ("resolved", 70)]);
    }
}

#[test]
fn the_outgoing_member_receives_a_relapse_for_which_the_incoming_one_is_not_called() {
    for is_narrowed in [false, true] {
        let mut outage = rotating(vec![route(1, &[9])]);
        let call = service_channel(2, &TWILIO_CALL);
        outage.routing.channels.insert(call.id, call);
        outage.incident.severity = Severity::Critical;
        outage.transition(Opened);
        outage.follow(NONE, 65);
        assert_eq!(outage.sent(2), [("opened", 60)]);
        if is_narrowed {
            outage.transition(TransitionKind::Narrowed);
        }
        outage.follow(NONE, 70);
        outage.transition(TransitionKind::Flapping);
        assert_eq!(outage.sent(1).contains(&("updated", 70)), is_narrowed);
    }
}

#[test]
fn a_skipped_member_who_replaces_a_failing_one_receives_the_relapse_despite_an_acknowledgment() {
    let mut outage = handed_over(&[9]);
    outage.transition(Acknowledged);
    outage.transition(TransitionKind::Flapping);
    outage.follow(NONE, 75);
    disable(&mut outage, 2);
    outage.reroute();
    outage.follow(NONE, 80);
    assert_eq!(
        outage.sent(1),
        [("opened", 0), ("updated", 70), ("updated", 75)]
    );
}

#[test]
fn a_skipped_page_replaces_the_first_reminder_unless_it_is_acknowledged() {
    for kind in [TransitionKind::Widened, TransitionKind::Flapping] {
        let mut outage = handed_over(&[9]);
        outage.transition(kind);
        outage.follow(NONE, 250);
        assert_eq!(
            outage.sent(1),
            [("opened", 0), ("updated", 120), ("reminder", 240)]
        );

        let mut outage = handed_over(&[9]);
        outage.transition(kind);
        outage.transition(Acknowledged);
        outage.follow(NONE, 250);
        assert_eq!(outage.sent(1), [("opened", 0), ("updated", 70)]);
    }
}

#[test]
fn each_member_receives_each_relapse_once() {
    let mut outage = handed_over(&[9]);
    outage.transition(Acknowledged);
    for until in [310, 500] {
        outage.transition(TransitionKind::Flapping);
        outage.follow(NONE, until);
    }
    for (member, minutes) in [(1, [120, 360]), (2, [70, 310])] {
        let mut sent = outage.sent(member);
        sent.retain(|it| it.0 != "reminder");
        assert_eq!(sent[2..], minutes.map(|at| ("updated", at)));
    }
}

#[test]
fn a_new_member_receives_a_relapsed_incident_as_unacknowledged() {
    let mut outage = rotating(vec![route(1, &[9])]);
    for kind in [Opened, Acknowledged, TransitionKind::Flapping] {
        outage.transition(kind);
    }
    outage.follow(NONE, 200);
    assert_eq!(outage.sent(2), [("opened", 60), ("reminder", 180)]);
}

#[test]
fn the_outgoing_member_is_paged_if_selected_or_if_nobody_on_duty_is_reached() {
    for kind in [TransitionKind::Widened, TransitionKind::Flapping] {
        let (mut held, mut failing) = (handed_over(&[9]), handed_over(&[9]));
        held.silence(30).channels.push(channel_id(2));
        failing.routing.failing.insert(channel_id(2));
        for mut outage in [held, failing, handed_over(&[9, 1])] {
            outage.transition(kind);
            assert_eq!(outage.sent(1), [("opened", 0), ("updated", 70)]);
        }
    }
}

#[test]
fn a_notified_channel_that_becomes_a_rotation_gets_no_more_entries() {
    let mut outage = Outage::open(vec![reminding(5, route(1, &[1]))]);
    add_rotation(&mut outage.routing, 1, &[2]);
    outage.reroute();
    outage.until(6);
    outage.transition(Resolved);
    assert_eq!(outage.sent(1), [("opened", 0)]);
    assert_eq!(outage.sent(2).first(), Some(&("opened", 0)));
}

#[test]
fn a_system_incident_is_handed_over_to_the_incoming_member_only() {
    for is_acknowledged in [false, true] {
        let mut outage = rotating(Vec::new());
        let late = outage.routing.channels.remove(&channel_id(3)).unwrap();
        outage.incident = system_incident(ReasonCode::RegionLost, "us-east");
        outage.transition(Opened);
        if is_acknowledged {
            outage.transition(Acknowledged);
        }
        outage.routing.channels.insert(late.id, late);
        outage.until(60);
        outage.routing.set_on_call(NONE, outage.now);
        for expected in [1, 0] {
            let (incident, routing) = (&mut outage.incident, &outage.routing);
            let to = system::recipients(incident, None, routing);
            let ids = &mut counter(&mut outage.last_id);
            let entries = handoff::system(incident, &to, routing, outage.now, ids);
            assert_eq!(entries.len(), expected);
            outage.entries.extend(entries);
        }
        outage.until(61);
        assert_eq!(outage.sent(2), [("system.opened", 60)]);
    }
}

/// Hands a system incident over at this minute, as for a monitor with `notify: [9]` whose checks
/// pass briefly. Returns the titles of the notifications.
fn hand_over(outage: &mut Outage, minute: u32) -> Vec<String> {
    let now = START + MINUTE * minute;
    outage.routing.set_on_call(NONE, now);
    let (monitor, routing) = (incident(Scope::Global), &outage.routing);
    let to = plan::outage_channels(&MatchInput::of(&monitor), &[channel_id(9)], routing);
    let to: Vec<ChannelId> = to.into_iter().collect();
    let (open, ids) = (&mut outage.incident, &mut counter(&mut outage.last_id));
    let mut titles = Vec::new();
    for entry in handoff::system(open, &to, routing, now, ids) {
        let entry = audience::postponed(&entry, &[], routing, now).unwrap();
        let due = entry.next_at;
        let sent = decide(entry, open, &to, routing, due, ids).remove(0);
        assert!(sent.state == OutboxEntryState::Pending && !sent.is_waiting());
        assert_eq!([sent.channel], to[..]);
        let body = Body::from_json(&sent.body).unwrap();
        titles.push(Message::render(&body, &sent.region_names, None).title);
    }
    titles
}

#[test]
fn an_outage_without_a_quorum_is_handed_over_after_a_delay_even_if_acknowledged() {
    let mut outage = rotating(vec![critical(route(1, &[]))]);
    outage.incident = system_incident(ReasonCode::RegionLost, "outage/1");
    step(&mut outage.incident, Opened);
    assert_eq!(hand_over(&mut outage, 0).len(), 1);
    outage.transition(Acknowledged);
    for (minute, expected) in [(60, 1), (61, 0), (120, 0)] {
        assert_eq!(hand_over(&mut outage, minute).len(), expected);
    }
}

#[test]
fn a_reminder_of_a_system_incident_reports_downtime_only_for_an_outage() {
    for (about, prefix) in [("outage/1", "STILL DOWN: "), ("us-east", "STILL OPEN: ")] {
        let mut outage = rotating(vec![critical(route(1, &[]))]);
        outage.incident = system_incident(ReasonCode::RegionLost, about);
        step(&mut outage.incident, Opened);
        let titles = [0, 60, 120].map(|minute| hand_over(&mut outage, minute).concat());
        assert!(titles[2].starts_with(prefix), "{titles:?}");
    }
}

#[test]
fn a_handoff_releases_no_dependent_during_the_outage_or_its_grace_period() {
    let mut router = rotating(Vec::new());
    router.transition(Opened);
    let spare = channel(4);
    router.routing.channels.insert(spare.id, spare);
    let mut dependent = rotating(Vec::new());
    step(&mut dependent.incident, Opened);
    for (minute, member) in [(0, 1), (60, 2), (61, 2), (120, 4)] {
        if minute == 61 {
            router.transition(Resolved);
        }
        let now = START + MINUTE * minute;
        router
            .routing
            .set_on_call(&overrides(9, &[(4, 120, 9)]), now);
        let ancestor = Ancestor {
            id: vigilmon_model::id::MonitorId::from_bytes([9; 16]),
            name: "router".to_owned(),
            outage: dependencies::Outage::of(&router.incident, &[channel_id(9)], &router.routing),
            verified_at: Some(Time::FAR_FUTURE),
        };
        // The dependent has not been checked again, so its hold remains.
        let observed = Observed {
            passed_at: None,
            verified_at: Some(START),
        };
        let ancestors = [(&ancestor, Some(&router.incident))].into_iter();
        let (incident, constants) = (&mut dependent.incident, Default::default());
        let update = dependencies::evaluate(
            incident,
            observed,
            ancestors,
            &router.routing,
            &constants,
            now,
        );
        incident.scheduled.dependencies = update.dependencies;
        let holder = dependencies::holder(incident, channel_id(member), Kind::Opening);
        assert!(
            holder.is_some_and(|it| !it.is_confirming),
            "minute {minute}"
        );
    }
}

#[test]
fn upcoming_gaps_are_reported_before_the_shift() {
    let mut outage = rotating(vec![then(route(1, &[9]), &[(300, &[3])])]);
    assert!(rotation_gaps::problems(&outage.routing, NONE, START).is_empty());
    disable(&mut outage, 2);
    outage.silence(30).channels.push(channel_id(1));
    let found = rotation_gaps::problems(&outage.routing, &overrides(9, &[(3, 200, 5)]), START);
    let found: Vec<&str> = found.iter().map(|(text, _)| text.as_str()).collect();
    let expected = [
        "silence 07070707 holds alerts to channel-1, on call for channel-9 now",
        "channel-2 is disabled, but is on call for channel-9 from 2026-03-01 11:02 UTC",
        "step 1 of route route-1 notifies no additional channel from 2026-03-01 13:22 UTC",
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_change_is_warned_about_only_for_the_gaps_that_it_adds() {
    let added = |before: (&Routing, &_), after: (&Routing, &_)| -> Vec<String> {
        let found = rotation_gaps::added_problems(before, after, START..Time::FAR_FUTURE, START);
        found.into_iter().map(|(text, _)| text).collect()
    };
    // The step is redundant in every shift of member 2, which begins at minute 60.
    let mut outage = rotating(vec![then(route(1, &[9]), &[(300, &[2])])]);
    let routing = outage.routing.clone();
    let cover = |list| added((&routing, NONE), (&routing, &overrides(9, list)));
    assert_eq!(cover(&[(3, 60, 60)]), [""; 0]);
    assert_eq!(cover(&[(2, 70, 5)]), [""; 0]);
    assert_eq!(
        cover(&[(2, 110, 20)]),
        ["step 1 of route route-1 notifies no additional channel from 2026-03-01 12:02 UTC"]
    );

    outage.silence(30).channels.push(channel_id(2));
    assert_eq!(added((&routing, NONE), (&outage.routing, NONE)), [""; 0]);
    let routing = outage.routing.clone();
    outage.silence(90).channels.push(channel_id(2));
    assert_eq!(
        added((&routing, NONE), (&outage.routing, NONE)),
        [
            "silence 07070707 holds alerts to channel-2, on call for channel-9 from 2026-03-01 11:02 UTC"
        ]
    );
}
