//! Renders heartbeat notifications, which show the schedule and the last ping.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{Marker, Message, Zone, add_durations, reason, span};
use crate::heartbeat::NO_PING;
use crate::notify::body::{Body, HeartbeatPart, IncidentPart, TransitionPart};

/// Renders a heartbeat transition.
pub(super) fn of_heartbeat(
    body: &Body,
    heartbeat: &HeartbeatPart,
    incident: &IncidentPart,
    transition: &TransitionPart,
    zone: &Zone,
) -> Message {
    let (data, at) = (&body.data, body.timestamp);
    let name = data.monitor.as_ref().map_or("", |monitor| &monitor.name);
    let target = format!("{name} heartbeat");
    if transition.kind == "resolved" {
        return of_resolution(&target, heartbeat, incident, transition, at, zone);
    }
    let code = data
        .reason
        .as_ref()
        .map_or("", |reason| reason.code.as_str());
    let is_missed = code == ReasonCode::HeartbeatMissed.as_str();
    let is_up_for_now = transition.kind == "flapping" && !body.is_relapse();
    let (marker, word) = match transition.kind.as_str() {
        "acknowledged" => (Marker::Grey, "ACKNOWLEDGED"),
        "commented" => (Marker::Grey, "COMMENT"),
        _ if is_up_for_now => (Marker::Grey, "FLAPPING"),
        _ if is_missed => (Marker::Red, "MISSED"),
        _ if code == ReasonCode::HeartbeatOverrun.as_str() => (Marker::Red, "OVERRUN"),
        _ => (Marker::Red, "FAILED"),
    };
    let mut message = Message::new(marker, format!("{word}: {target}"));
    message.add_fact("By", transition.by.clone().unwrap_or_default());
    message.add_fact("Note", transition.note.clone());
    let text = data.reason.as_ref().map_or("", |reason| &reason.text);
    if !(is_up_for_now || is_missed && text.starts_with(NO_PING)) {
        message.add_fact("Reason", reason(data));
    }
    message.add_fact("Expected", expected(heartbeat));
    message.add_fact("Last ping", last_ping(heartbeat, at, zone));
    message.add_fact("Started", zone.format(incident.started_at));
    message
}

fn of_resolution(
    target: &str,
    heartbeat: &HeartbeatPart,
    incident: &IncidentPart,
    transition: &TransitionPart,
    at: Time,
    zone: &Zone,
) -> Message {
    let how = match incident.resolution.as_deref() {
        Some("recovered") | None => None,
        Some("forced") => Some("manually, before the job recovered"),
        Some("paused") => Some("the heartbeat was paused"),
        Some("removed") => Some("the heartbeat was removed"),
        Some("reassigned") => Some("the heartbeat was changed"),
        Some(other) => Some(other),
    };
    let mut message = match how {
        None => Message::new(Marker::Green, format!("UP: {target}")),
        Some(_) => Message::new(Marker::Grey, format!("CLOSED: {target}")),
    };
    add_durations(&mut message, incident);
    message.add_fact("Closed", how.unwrap_or_default());
    message.add_fact("By", transition.by.clone().unwrap_or_default());
    message.add_fact("Last ping", last_ping(heartbeat, at, zone));
    message.add_fact("Started", zone.format(incident.started_at));
    message
}

/// `every 25h, grace period 10m`, or `0 2 * * * (Europe/Berlin), grace period 10m`.
fn expected(heartbeat: &HeartbeatPart) -> String {
    let grace = match heartbeat.grace_seconds.0 {
        Duration::ZERO => String::new(),
        grace => format!(", grace period {}", duration::format(grace)),
    };
    let zone = heartbeat.time_zone.as_deref().unwrap_or_default();
    match (&heartbeat.expected_every_seconds, &heartbeat.cron) {
        (Some(every), _) => format!("every {}{grace}", duration::format(every.0)),
        (None, Some(cron)) => format!("{cron} ({zone}){grace}"),
        (None, None) => String::new(),
    }
}

/// `2026-03-01 10:02:03 UTC, 25h 4m ago`.
fn last_ping(heartbeat: &HeartbeatPart, at: Time, zone: &Zone) -> String {
    match heartbeat.last_ping_at {
        None => "never".to_owned(),
        Some(ping) if at.since(ping) < Duration::from_secs(1) => zone.format(ping),
        Some(ping) => format!("{}, {} ago", zone.format(ping), span(at.since(ping))),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::heartbeat::{Cron, Schedule};
    use crate::incident::{Incident, Resolution, TransitionKind};
    use crate::notify::testkit::{heartbeat_incident, step};

    fn text(incident: &Incident) -> String {
        let body = Body::of_incident("incident.opened", incident, "https://mon.example.org");
        Message::render(&body.unwrap(), &BTreeMap::new(), None).to_text()
    }

    fn daily() -> Schedule {
        Schedule::Every(Duration::from_secs(25 * 3_600))
    }

    #[test]
    fn a_missed_heartbeat_shows_its_schedule_and_last_ping() {
        let incident = heartbeat_incident(ReasonCode::HeartbeatMissed, "no ping", daily());
        assert_eq!(
            text(&incident),
            "\
MISSED: nightly_cleanup heartbeat

Expected: every 25h
Last ping: 2026-02-28 09:02:03 UTC, 1d 1h ago
Started: 2026-03-01 10:02:03 UTC

https://mon.example.org/incidents/07070707-0707-0707-0707-070707070707
"
        );
    }

    #[test]
    fn an_unfinished_job_is_distinguished_from_a_missed_ping() {
        let why = "runs have started, but none has finished since 2026-03-01 09:02 UTC";
        let unfinished = heartbeat_incident(ReasonCode::HeartbeatMissed, why, daily());
        let start = format!("MISSED: nightly_cleanup heartbeat\n\nReason: {why}\nExpected: ");
        let unfinished = text(&unfinished);
        assert!(unfinished.starts_with(&start), "{unfinished}");
    }

    #[test]
    fn failures_and_overruns_are_distinguished_from_a_missed_ping() {
        let cron = Schedule::Cron(Cron::parse("0 2 * * *", "Europe/Berlin").unwrap());
        let failed = heartbeat_incident(ReasonCode::HeartbeatFailed, "exit code 3", cron);
        let failed = text(&failed);
        let start = "FAILED: nightly_cleanup heartbeat\n\nReason: exit code 3\n\
            Expected: 0 2 * * * (Europe/Berlin)\n";
        assert!(failed.starts_with(start), "{failed}");
        let code = ReasonCode::HeartbeatOverrun;
        let overrun = heartbeat_incident(code, "running for more than 2h", daily());
        let overrun = text(&overrun);
        let start = "OVERRUN: nightly_cleanup heartbeat\n\nReason: running for more than 2h\n";
        assert!(overrun.starts_with(start), "{overrun}");
    }

    #[test]
    fn a_recovered_heartbeat_is_up_and_a_paused_one_is_closed() {
        let mut incident = heartbeat_incident(ReasonCode::HeartbeatMissed, "no ping", daily());
        let facts = incident.transitions[0].evidence.clone();
        step(&mut incident, TransitionKind::Resolved);
        incident.transitions[1].evidence = facts;
        let up = text(&incident);
        let start = "UP: nightly_cleanup heartbeat\n\nDown for: 4m 12s\nLast ping: ";
        assert!(up.starts_with(start), "{up}");
        incident.resolution = Some(Resolution::Paused);
        let closed = text(&incident);
        assert!(
            closed.starts_with("CLOSED: nightly_cleanup heartbeat\n"),
            "{closed}"
        );
        assert!(
            closed.contains("\nClosed: the heartbeat was paused\n"),
            "{closed}"
        );
        incident.resolution = Some(Resolution::Forced);
        let closed = text(&incident);
        let how = "\nClosed: manually, before the job recovered\n";
        assert!(closed.contains(how), "{closed}");
    }

    #[test]
    fn an_acknowledgment_shows_its_author() {
        let mut incident = heartbeat_incident(ReasonCode::HeartbeatMissed, "no ping", daily());
        step(&mut incident, TransitionKind::Acknowledged);
        let acknowledged = text(&incident);
        let start = "ACKNOWLEDGED: nightly_cleanup heartbeat\n\nBy: ada\nNote: on it\n";
        assert!(acknowledged.starts_with(start), "{acknowledged}");
    }
}
