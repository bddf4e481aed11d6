//! The channels, escalation steps and reminders of a relapse.

use super::*;
use crate::incident::TransitionKind::Flapping;
use crate::notify::message::Message;
use crate::notify::testkit::webhook_channel;
use crate::notify::{receipts, resend};

/// `--to 1 --then DELAY=2 --remind 10m`
fn escalating(minutes: u64) -> Outage {
    Outage::open(vec![reminding(
        10,
        then(route(1, &[1]), &[(minutes * 60, &[2])]),
    )])
}

impl Outage {
    fn relapse_at(&mut self, minute: u32) {
        self.until(minute);
        step(&mut self.incident, Flapping);
        self.incident.transitions.last_mut().unwrap().at = self.now;
        let entries = plan::plan(
            &mut self.incident,
            &[],
            &self.routing,
            self.now,
            &mut counter(&mut self.last_id),
        );
        self.entries.extend(entries);
        assert_eq!(self.reroute(), 0);
    }
}

#[test]
fn a_channel_whose_held_opening_was_acknowledged_receives_the_relapse_as_its_opening() {
    for (relapses, sent_at) in [([40, 99], 40), ([10, 20], 30)] {
        let mut outage = Outage::new(vec![route(1, &[1])]);
        outage.silence(30);
        outage.transition(Opened);
        outage.transition(Acknowledged);
        relapses.into_iter().for_each(|it| outage.relapse_at(it));
        outage.until(99);
        assert_eq!(outage.sent(1).first(), Some(&("opened", sent_at)));
    }
}

#[test]
fn a_relapse_after_an_acknowledgment_restarts_escalation_and_reminders() {
    for at in [3, 20] {
        let mut outage = escalating(5);
        outage.transition(Acknowledged);
        outage.relapse_at(at);
        outage.until(at + 10);
        let at = u64::from(at);
        assert_eq!(
            outage.sent(1)[2..],
            [("updated", at), ("reminder", at + 10)]
        );
        assert_eq!(outage.sent(2), [("opened", at + 5)]);
    }
}

#[test]
fn unacknowledged_relapses_postpone_no_step_or_reminder_even_if_held() {
    let mut outage = escalating(30);
    outage.until(13);
    outage.silence(5);
    for minute in [14, 29, 44] {
        outage.relapse_at(minute);
    }
    assert_eq!(outage.sent(2)[0], ("opened", 30));
    let mut reminders = outage.sent(1);
    reminders.retain(|it| it.0 == "reminder");
    assert_eq!(reminders, [("reminder", 10), ("reminder", 30)]);
}

#[test]
fn a_reminder_does_not_count_the_time_up_as_one_outage() {
    let mut outage = escalating(30);
    outage
        .incident
        .up_spans
        .ended
        .push((START + MINUTE, START + MINUTE * 9));
    outage.until(10);
    let reminder = outage
        .entries
        .iter()
        .find(|it| it.purpose == Purpose::Reminder(1));
    let body = Body::from_json(&reminder.unwrap().body).unwrap();
    let title = Message::render(&body, &BTreeMap::new(), None).title;
    assert!(title.ends_with(", flapping for 10m"), "{title}");
}

/// `--to TO --event opened,resolved`
fn without_updates(to: &[u8]) -> Route {
    let events = vec!["opened".to_owned(), "resolved".to_owned()];
    Route {
        events,
        ..route(1, to)
    }
}

#[test]
fn a_widening_or_relapse_ignores_the_event_filter_except_for_a_webhook() {
    for is_acknowledged in [false, true] {
        let resolutions = Route {
            events: vec!["resolved".to_owned()],
            ..route(2, &[3])
        };
        let mut outage = Outage::new(vec![without_updates(&[1, 2]), resolutions]);
        outage
            .routing
            .channels
            .insert(channel_id(2), webhook_channel(2));
        outage.transition(Opened);
        outage.transition(TransitionKind::Widened);
        if is_acknowledged {
            outage.transition(Acknowledged);
        }
        outage.relapse_at(20);
        assert_eq!(
            outage.sent(1),
            [("opened", 0), ("updated", 0), ("updated", 20)]
        );
        assert_eq!(outage.sent(2), [("opened", 0)]);
        assert_eq!(outage.sent(3), []);
    }
}

#[test]
fn a_silence_only_delays_a_relapse_that_the_event_filter_omits() {
    let mut outage = Outage::open(vec![without_updates(&[1])]);
    outage.until(10);
    outage.silence(20);
    outage.relapse_at(20);
    outage.until(60);
    assert_eq!(outage.sent(1), [("opened", 0), ("updated", 30)]);
}

#[test]
fn an_undelivered_relapse_is_repeated_as_an_update_despite_the_event_filter() {
    let mut outage = Outage::open(vec![without_updates(&[1])]);
    outage.relapse_at(20);
    let incident = receipts::record(&outage.incident, outage.entries.last().unwrap()).unwrap();
    let again = resend::entry(
        &incident,
        channel_id(1),
        &outage.routing,
        outage.now,
        &mut || 9,
    );
    assert_eq!(again.unwrap().event, "incident.updated");
}

#[test]
fn a_skipped_member_receives_the_relapse_on_return_despite_the_event_filter() {
    let mut outage = Outage::new(vec![without_updates(&[9])]);
    add_rotation(&mut outage.routing, 9, &[1, 2]);
    outage.transition(Opened);
    outage.follow(&BTreeMap::new(), 70);
    outage.relapse_at(70);
    outage.follow(&BTreeMap::new(), 130);
    assert_eq!(outage.sent(1), [("opened", 0), ("updated", 120)]);
    assert_eq!(outage.sent(2), [("opened", 60), ("updated", 70)]);
}
