use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::heartbeat::Schedule;
use crate::incident::TransitionKind::{Acknowledged, Narrowed, Opened, Resolved, Widened};
use crate::incident::{Incident, Resolution, Scope, Subject, TransitionKind, VoteState};
use crate::notify::testkit::{
    START, evidence, heartbeat_incident, incident, step, system_incident,
};

fn render(incident: &mut Incident, kind: TransitionKind) -> Message {
    step(incident, kind);
    let body = Body::of_incident("incident.updated", incident, "https://mon.example.org").unwrap();
    Message::render(&body, &BTreeMap::new(), None)
}

fn text(incident: &mut Incident, kind: TransitionKind) -> String {
    render(incident, kind).to_text()
}

fn with_target(target: &str, name: &str) -> Incident {
    let mut incident = incident(Scope::Global);
    if let Subject::Monitor(details) = &mut incident.subject {
        details.target = target.to_owned();
        details.name = name.to_owned();
    }
    incident
}

#[test]
fn down_shows_target_reason_regions_and_start() {
    let mut incident = incident(Scope::Global);
    assert_eq!(
        text(&mut incident, Opened),
        "\
DOWN: api.example.com/health (api)

Reason: 503 Service Unavailable
Failing: EU-West, US-East — 2 of 2
Started: 2026-03-01 10:02:03 UTC
Labels: team=core

https://mon.example.org/incidents/07070707-0707-0707-0707-070707070707
"
    );
}

#[test]
fn a_region_is_passing_only_if_it_checked_after_the_failure_began() {
    use crate::incident::{AgentEvidence, VoteState};
    use vigilmon_model::id::AgentId;
    use vigilmon_model::outcome::{OutcomeKind, Reason};

    let text = |age_of_up_vote: u64| {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        let opened = incident.transitions.last_mut().unwrap();
        let regions = &mut opened.evidence.as_mut().unwrap().regions;
        regions[0].vote_state = VoteState::Passing;
        for region in regions {
            let (outcome, age) = match region.vote_state {
                VoteState::Passing => (OutcomeKind::Up, age_of_up_vote),
                VoteState::Failing | VoteState::Stale | VoteState::Abstaining => {
                    (OutcomeKind::Down, 5)
                }
            };
            region.agents.push(AgentEvidence {
                agent: AgentId::from_bytes([1; 16]),
                outcome: Some(outcome),
                reason: Some(Reason::new(ReasonCode::HttpStatus, "503")),
                age: Duration::from_secs(age),
                streak_started_at: None,
                streak_length: 1,
                trace: None,
            });
        }
        let body = Body::of_incident("incident.opened", &incident, "").unwrap();
        assert_eq!(body.data.regions.as_ref().unwrap().passing.len(), 1);
        Message::render(&body, &BTreeMap::new(), None).to_text()
    };
    assert!(text(1).contains("2 of 3\nPassing: AP-Southeast — 1 of 3\nStarted"));
    assert!(text(30).contains("2 of 3\nNot rechecked yet: AP-Southeast — 1 of 3\nStarted"));
}

#[test]
fn up_shows_the_downtime() {
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    let message = render(&mut incident, Resolved);
    assert_eq!(message.marker, Marker::Green);
    assert_eq!(
        message.to_text(),
        "\
UP: api.example.com/health (api)

Down for: 4m 12s
Passing: AP-Southeast, EU-West, US-East — 3 of 3
Started: 2026-03-01 10:02:03 UTC
Labels: team=core

https://mon.example.org/incidents/07070707-0707-0707-0707-070707070707
"
    );
}

#[test]
fn an_alert_that_is_not_critical_ends_with_its_severity() {
    for (severity, last_fact) in [
        (Severity::Info, "Severity: info"),
        (Severity::Warning, "Severity: warning"),
        (
            Severity::Critical,
            "Copy: pager could not deliver this or an earlier notification",
        ),
    ] {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        incident.severity = severity;
        let body = Body::of_incident("incident.opened", &incident, "https://mon.example.org");
        let alert = Message::render(&body.unwrap(), &BTreeMap::new(), Some("pager"));
        assert_eq!(alert.title, "DOWN: api.example.com/health (api)");
        assert_eq!(alert.facts.last().unwrap().to_string(), last_fact);
        assert!(!text(&mut incident, Acknowledged).contains("Severity"));
        assert!(!text(&mut incident, Resolved).contains("Severity"));
    }
}

#[test]
fn a_regional_failure_is_labeled_regional() {
    let mut incident = incident(Scope::Regional);
    assert!(text(&mut incident, Opened).starts_with("REGIONAL: api.example.com/health"));
    let widened = text(&mut incident, Widened);
    assert!(widened.starts_with("DOWN: "), "{widened}");
    assert!(
        widened.contains("Change: the outage has spread\n"),
        "{widened}"
    );
    assert!(text(&mut incident, Narrowed).starts_with("REGIONAL: "));
    assert!(text(&mut incident, Resolved).contains("Incident lasted: 4m 12s\n"));
}

/// A regional incident whose outage became global after 50 seconds.
fn widened() -> Incident {
    let mut incident = incident(Scope::Regional);
    step(&mut incident, Opened);
    step(&mut incident, Widened);
    incident.transitions[1].since = Some(START + Duration::from_secs(50));
    incident
}

#[test]
fn after_a_widening_downtime_counts_from_the_global_outage() {
    let (mut incident, started) = (widened(), "Started: 2026-03-01 10:02:53 UTC\n");
    let now = START + Duration::from_secs(170);
    for (event, title) in [
        ("incident.opened", "(api)"),
        (crate::notify::reminders::EVENT, "for 2m"),
    ] {
        let body = Body::of_current_state(event, &incident, "", now).unwrap();
        let message = Message::render(&body, &BTreeMap::new(), None);
        assert!(message.title.ends_with(title), "{}", message.title);
        assert!(message.to_text().contains(started), "{}", message.to_text());
    }
    // A second widening continues the outage.
    step(&mut incident, Widened);
    incident.transitions[2].since = Some(now);
    let up = text(&mut incident, Resolved);
    assert!(
        up.contains("Down for: 3m 22s\n") && up.contains(started),
        "{up}"
    );
}

#[test]
fn the_duration_of_a_whole_incident_keeps_its_start_after_a_widening() {
    let [mut narrowed, mut flapping, mut unobserved] = [(); 3].map(|()| widened());
    step(&mut narrowed, Narrowed);
    flapping.up_spans.begin(START + Duration::from_secs(100));
    flapping.up_spans.relapse(START + Duration::from_secs(110));
    for incident in [&mut narrowed, &mut flapping, &mut unobserved] {
        step(incident, Resolved);
    }
    unobserved.resolution = Some(Resolution::Unobserved);
    for (incident, label) in [
        (narrowed, "Incident lasted"),
        (flapping, "Flapping for"),
        (unobserved, "Incident lasted"),
    ] {
        let body = Body::of_incident("incident.resolved", &incident, "").unwrap();
        let text = Message::render(&body, &BTreeMap::new(), None).to_text();
        assert!(text.contains(&format!("{label}: 4m 12s\n")), "{text}");
        assert!(text.contains("Started: 2026-03-01 10:02:03 UTC"), "{text}");
    }
}

#[test]
fn narrowing_without_a_failing_region_lists_the_missing_votes_instead_of_the_reason() {
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    step(&mut incident, Narrowed);
    let votes = [("home", VoteState::Passing), ("vps", VoteState::Abstaining)];
    incident.transitions[1].evidence = Some(evidence(&votes));
    let body = Body::of_incident("incident.updated", &incident, "").unwrap();
    let text = Message::render(&body, &BTreeMap::new(), None).to_text();
    assert!(text.contains("\nNo vote: Vps\n"), "{text}");
    assert!(!text.contains("503"), "{text}");
}

#[test]
fn a_disregarded_region_is_listed_and_no_recovery_is_claimed_for_it() {
    let votes = [
        ("home", VoteState::Passing),
        ("office", VoteState::Failing),
        ("vps", VoteState::Abstaining),
    ];
    for (kind, title) in [(Narrowed, "REGIONAL: "), (Resolved, "CLOSED: ")] {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        step(&mut incident, kind);
        incident.resolution = incident.resolution.and(Some(Resolution::Unobserved));
        incident.transitions[1].evidence = Some(evidence(&votes));
        let body = Body::of_incident("incident.updated", &incident, "").unwrap();
        let text = Message::render(&body, &BTreeMap::new(), None).to_text();
        assert!(text.starts_with(title), "{text}");
        assert!(text.contains("\nFailing: Office — 1 of 3\n"), "{text}");
        assert!(text.contains("\nNo vote: Vps\n"), "{text}");
        assert!(!text.contains("recovered"), "{text}");
    }
}

#[test]
fn the_cause_of_a_closing_follows_from_its_votes() {
    use Resolution::{Forced, Unobserved};
    use VoteState::{Failing, Passing, Stale};
    #[rustfmt::skip]
    let cases = [
        (Unobserved, None, Passing, "recovery is unconfirmed in the regions without a vote"),
        (Unobserved, None, Failing, "too few regions vote down for a quorum, and regional incidents are disabled"),
        (Unobserved, Some("coordinator"), Failing, "recovery is unconfirmed"),
        (Forced, Some("ann"), Passing, "manually, before a recovery was confirmed"),
    ];
    for (resolution, by, vote, expected) in cases {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Resolved);
        incident.resolution = Some(resolution);
        let transition = incident.transitions.last_mut().unwrap();
        transition.by = by.map(str::to_owned);
        transition.evidence = Some(evidence(&[("home", vote), ("vps", Stale)]));
        let body = Body::of_incident("incident.resolved", &incident, "").unwrap();
        let text = Message::render(&body, &BTreeMap::new(), None).to_text();
        assert!(text.contains(&format!("\nClosed: {expected}\n")), "{text}");
        assert_eq!(text.contains("\nNo vote: Vps\n"), by.is_none(), "{text}");
        assert_eq!(
            text.contains("\nIncident lasted: "),
            resolution == Unobserved
        );
    }
}

#[test]
fn an_unobserved_resolution_is_not_labeled_up() {
    for resolution in [
        Resolution::Unobserved,
        Resolution::Forced,
        Resolution::Paused,
        Resolution::Removed,
        Resolution::Reassigned,
    ] {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        step(&mut incident, Resolved);
        incident.resolution = Some(resolution);
        let body = Body::of_incident("incident.resolved", &incident, "").unwrap();
        let text = Message::render(&body, &BTreeMap::new(), None).to_text();
        assert!(text.starts_with("CLOSED: "), "{text}");
        assert!(text.contains("\nClosed: "), "{text}");
        let claims_downtime = text.contains("\nDown for: ");
        assert_eq!(claims_downtime, resolution != Resolution::Unobserved);
    }
}

#[test]
fn a_refuted_outage_lists_the_regions_that_still_fail() {
    use VoteState::{Failing, Passing};
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    step(&mut incident, Resolved);
    incident.resolution = Some(Resolution::Refuted);
    let votes = [
        ("ap-southeast", Failing),
        ("eu-west", Passing),
        ("us-east", Passing),
    ];
    incident.transitions[1].evidence = Some(evidence(&votes));
    let body = Body::of_transition(&incident, "").unwrap();
    let text = Message::render(&body, &BTreeMap::new(), None).to_text();
    assert!(text.starts_with("UP: "), "{text}");
    let failing = text.lines().find(|it| it.starts_with("Failing"));
    assert!(failing.is_some_and(|it| it.contains("1 of 3")), "{text}");
}

#[test]
fn a_manual_resolution_is_labeled_as_manual() {
    let mut incident = incident(Scope::Global);
    step(&mut incident, Resolved);
    incident.resolution = Some(Resolution::Forced);
    let body = Body::of_incident("incident.resolved", &incident, "").unwrap();
    let text = Message::render(&body, &BTreeMap::new(), None).to_text();
    let how = "\nClosed: manually, while the monitor was still down\n";
    assert!(text.contains(how), "{text}");
}

#[test]
fn an_acknowledgment_shows_its_author_and_note() {
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    let text = text(&mut incident, Acknowledged);
    let start = "ACKNOWLEDGED: api.example.com/health (api)\n\nBy: ada\nNote: on it\n";
    assert!(text.starts_with(start), "{text}");
}

#[test]
fn only_the_opening_of_an_acknowledged_incident_shows_who_acknowledged_it() {
    let current = |event: &str, incident: &Incident| {
        let body = Body::of_current_state(event, incident, "https://mon.example.org", START);
        let stored = Body::from_json(&body.unwrap().to_json()).unwrap();
        Message::render(&stored, &BTreeMap::new(), None)
    };
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    let before = current("incident.opened", &incident);
    assert!(!before.to_text().contains("Acknowledged"));
    step(&mut incident, Acknowledged);
    let after = current("incident.opened", &incident);
    assert_eq!(after.title, before.title);
    assert_eq!(after.facts[0].to_string(), "Acknowledged: by ada");
    let update = current("incident.updated", &incident).to_text();
    assert!(!update.contains("Acknowledged: by"), "{update}");
    step(&mut incident, Widened);
    let widened = current("incident.opened", &incident).to_text();
    assert!(!widened.contains("Acknowledged"), "{widened}");
}

#[test]
fn a_target_is_shown_without_user_query_and_usual_port() {
    for (target, name, shown) in [
        ("https://a.example:443/", "a.example", "DOWN: a.example"),
        (
            "http://u:p@a.example:8080/x?k=…",
            "shop",
            "DOWN: a.example:8080/x (shop)",
        ),
        (
            "http://[::1]:8000/health",
            "local",
            "DOWN: [::1]:8000/health (local)",
        ),
        ("not a url", "odd", "DOWN: not a url (odd)"),
    ] {
        assert_eq!(render(&mut with_target(target, name), Opened).title, shown);
    }
}

#[test]
fn custom_region_names_are_shown() {
    let mut incident = incident(Scope::Global);
    step(&mut incident, Opened);
    let body = Body::of_incident("incident.opened", &incident, "").unwrap();
    let names = BTreeMap::from([(Region::parse("eu-west").unwrap(), "Frankfurt".to_owned())]);
    let text = Message::render(&body, &names, Some("ops-slack")).to_text();
    assert!(
        text.contains("Failing: Frankfurt, US-East — 2 of 2\n"),
        "{text}"
    );
    assert!(
        text.contains("Copy: ops-slack could not deliver this or an earlier notification\n"),
        "{text}"
    );
}

#[test]
fn system_incidents_and_tests_have_a_title() {
    let mut lost = system_incident(ReasonCode::RegionLost, "us-east");
    let opened = text(&mut lost, Opened);
    assert!(opened.starts_with("SYSTEM: region us-east has no agent\n\nAffects: api\n"));
    let resolved = text(&mut lost, Resolved);
    assert!(
        resolved.starts_with("SYSTEM RESOLVED: region us-east has no agent\n\nDuration: 4m 12s")
    );
    let test = Message::render(&Body::of_test(START), &BTreeMap::new(), None);
    assert!(test.title.starts_with("TEST: ") && test.link.is_none());
}

#[test]
fn durations_show_their_two_largest_units() {
    for (seconds, shown) in [
        (0, "less than 1s"),
        (12, "12s"),
        (60, "1m"),
        (252, "4m 12s"),
        (3_601, "1h"),
        (7_380, "2h 3m"),
        (93_600, "1d 2h"),
    ] {
        assert_eq!(span(Duration::from_secs(seconds)), shown);
    }
}

fn tokyo() -> Zone {
    Zone::from_stored(Some("Asia/Tokyo".to_owned()))
}

fn failed_heartbeat(code: ReasonCode, reason: &str) -> Body {
    let incident = heartbeat_incident(code, reason, Schedule::Every(Duration::from_secs(60)));
    Body::of_transition(&incident, "").unwrap()
}

#[test]
fn every_event_shows_its_times_in_the_zone_of_the_channel() {
    let reason = "runs have started, but none has finished since 2026-03-01 09:02 UTC";
    let mut bodies = crate::notify::template::samples::all();
    bodies.push(failed_heartbeat(ReasonCode::HeartbeatMissed, reason));
    for body in bodies {
        let utc = Message::render(&body, &BTreeMap::new(), None).to_text();
        let local = Message::render_in(&tokyo(), &body, &BTreeMap::new(), None).to_text();
        assert!(!local.contains("UTC"), "{local}");
        assert_eq!(local.matches(" JST").count(), utc.matches(" UTC").count());
    }
}

#[test]
fn times_in_a_system_summary_are_converted_in_notifications_and_digests() {
    let mut incident = system_incident(ReasonCode::CoordinatorDowntime, "pings");
    step(&mut incident, Opened);
    let mut body = Body::of_transition(&incident, "").unwrap();
    let system = body.data.system.as_mut().unwrap();
    system.summary = "stopped at 2026-03-01 09:00:00 UTC".to_owned();
    system.affected = vec!["api (failed at 2026-03-01 09:01:00 UTC)".to_owned()];
    let single = Message::render_in(&tokyo(), &body, &BTreeMap::new(), None);
    for message in [single, Message::digest(&tokyo(), &[body], None, None)] {
        let text = message.to_text();
        assert!(
            text.contains("18:00:00 JST") && !text.contains("UTC"),
            "{text}"
        );
    }
}

#[test]
fn times_in_the_output_of_a_job_are_not_converted() {
    let reason = "exit code 1: 2026-03-01 09:02:00 UTC disk full";
    let body = failed_heartbeat(ReasonCode::HeartbeatFailed, reason);
    let text = Message::render_in(&tokyo(), &body, &BTreeMap::new(), None).to_text();
    assert!(text.contains(reason), "{text}");
}

#[test]
fn a_failure_quoted_in_a_missed_ping_is_not_converted() {
    let quoted = "last failure: exit code 1: locked; no ping since 2026-03-01 08:00 UTC";
    let reason = format!("{quoted}; no ping since 2026-03-01 09:02 UTC");
    let body = failed_heartbeat(ReasonCode::HeartbeatMissed, &reason);
    let text = Message::render_in(&tokyo(), &body, &BTreeMap::new(), None).to_text();
    let expected = format!("{quoted}; no ping since 2026-03-01 18:02 JST");
    assert!(text.contains(&expected), "{text}");
}
