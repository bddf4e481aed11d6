//! Renders the events of an incoming alert, which fires and resolves instead of being down or up.

use super::{Marker, Message, reason, span};
use crate::incident::MonitorDetails;
use crate::incoming::with_source_line;
use crate::notify::body::{Data, IncidentPart, MonitorPart, TransitionPart};
use crate::notify::zone::Zone;

impl Data {
    pub(in crate::notify) fn is_incoming(&self) -> bool {
        let monitor = self.monitor.as_ref();
        monitor.is_some_and(|it| it.kind == MonitorDetails::INCOMING)
    }
}

pub(super) fn of_incoming(
    data: &Data,
    incident: &IncidentPart,
    transition: &TransitionPart,
    zone: &Zone,
) -> Message {
    let resolution = incident.resolution.as_deref();
    let (marker, word) = match (transition.kind.as_str(), resolution) {
        ("resolved", Some("recovered")) => (Marker::Green, "RESOLVED"),
        ("resolved", _) => (Marker::Grey, "CLOSED"),
        ("acknowledged", _) => (Marker::Grey, "ACKNOWLEDGED"),
        ("commented", _) => (Marker::Grey, "COMMENT"),
        _ => (Marker::Red, "FIRING"),
    };
    let name = data.monitor.as_ref().map_or("", |it| &it.name);
    let mut message = Message::new(marker, format!("{word}: {name}"));
    match resolution {
        Some("forced") => message.add_fact("Closed", "manually"),
        Some(_) => message.add_fact("Closed", transition.note.clone()),
        None => message.add_fact("Note", transition.note.clone()),
    }
    message.add_fact("By", transition.by.clone().unwrap_or_default());
    message.add_fact("Reason", reason(data));
    if let Some(lasted) = incident.duration_seconds {
        message.add_fact("Duration", span(lasted.0));
    }
    message.add_fact("Started", zone.format(incident.started_at));
    message
}

impl Message {
    /// Sets the subject's description, followed by its source URL if that fits.
    pub(super) fn set_description(&mut self, subject: &MonitorPart) {
        self.description.clone_from(&subject.description);
        let own = subject.description.as_deref().unwrap_or_default();
        if let Some(url) = &subject.source_url
            && let Some(text) = with_source_line(own, url)
        {
            self.description = Some(if own.is_empty() { url.clone() } else { text });
            self.source_url = Some(url.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::incident::{Incident, Scope, Subject, TransitionKind};
    use crate::notify::body::Body;
    use crate::notify::reminders;
    use crate::notify::testkit::{START, incident, step};

    fn alert(id: u8, kinds: &[TransitionKind]) -> Incident {
        let mut alert = incident(Scope::Global);
        alert.id = vigilmon_model::id::IncidentId::from_bytes([id; 16]);
        if let Subject::Monitor(details) = &mut alert.subject {
            details.kind = MonitorDetails::INCOMING.to_owned();
            details.name = format!("Disk{id}");
        }
        kinds.iter().for_each(|kind| step(&mut alert, *kind));
        alert
    }

    #[test]
    fn an_alert_is_never_down_or_up() {
        use TransitionKind::{Opened, Resolved};
        let body = |id, kinds: &[_]| Body::of_transition(&alert(id, kinds), "").unwrap();
        let reminder = Body::of_current_state(reminders::EVENT, &alert(2, &[Opened]), "", START);
        let bodies = [
            body(1, &[Opened]),
            reminder.unwrap(),
            body(3, &[Opened, Resolved]),
        ];
        for (body, title) in bodies.iter().zip([
            "FIRING: Disk1",
            "STILL FIRING: Disk2, for",
            "RESOLVED: Disk3",
        ]) {
            let text = Message::render(body, &BTreeMap::new(), None).to_text();
            assert!(
                text.starts_with(title) && !text.to_lowercase().contains("down"),
                "{text}"
            );
        }
        let resolved = Message::digest(&Default::default(), &bodies[2..], Some(0), None);
        assert_eq!((resolved.marker, resolved.facts.len()), (Marker::Grey, 1));
        let mut outage = incident(Scope::Global);
        step(&mut outage, Opened);
        let more = [
            body(4, &[Opened]),
            body(4, &[Opened, Resolved]),
            Body::of_transition(&outage, "").unwrap(),
        ];
        assert_eq!(
            Message::digest(&Default::default(), &[bodies, more].concat(), None, None).title,
            "SUMMARY: 1 down, 1 firing, 1 still firing, 1 fired and resolved, 1 resolved"
        );
    }

    #[test]
    fn a_storm_of_one_rule_hides_no_other_alert_in_a_digest() {
        let body = |id: u8, rule: &str, kind: &str| {
            let mut body = Body::of_transition(&alert(id, &[TransitionKind::Opened]), "").unwrap();
            let part = body.data.monitor.as_mut().unwrap();
            (part.name, part.kind) = (format!("{rule} (host-{id}:9100)"), kind.to_owned());
            part.labels = [("alertname".to_owned(), rule.to_owned())].into();
            body
        };
        let digest = |bodies: &[Body]| Message::digest(&Zone::default(), bodies, None, None);
        let mut bodies = Vec::from_iter((0..30).map(|id| body(id, "InstanceDown", "alert")));
        bodies.push(body(30, "PostgresDown", "alert"));
        bodies.extend([31, 32].map(|id| body(id, "web", "http")));
        assert_eq!(
            digest(&bodies)
                .to_text()
                .lines()
                .take(4)
                .collect::<Vec<_>>(),
            [
                "SUMMARY: 2 down, 31 firing",
                "",
                "Down: web (host-31:9100), web (host-32:9100)",
                "Firing: InstanceDown (30 alerts), PostgresDown (host-30:9100)"
            ]
        );

        // The remainder counts alerts, not entries.
        let pairs = (0..200).map(|id| body(id, &format!("Rule{}", id / 2), "alert"));
        let message = digest(&Vec::from_iter(pairs));
        let (listed, more) = message.facts[0].value.split_once(" and ").unwrap();
        let listed = 2 * listed.matches("(2 alerts)").count();
        assert_eq!(more, format!("{} more", 200 - listed));
    }

    #[test]
    fn only_the_source_url_is_a_link_in_plain_text() {
        let source = "https://prometheus.test/graph";
        let lines = |description: Option<&str>| {
            let mut body = Body::of_transition(&alert(1, &[TransitionKind::Opened]), "").unwrap();
            let part = body.data.monitor.as_mut().unwrap();
            part.description = description.map(str::to_owned);
            part.source_url = Some(source.to_owned());
            let message = Message::render(&body, &BTreeMap::new(), None);
            crate::notify::chat::plain_facts(&message, None, 4_000)
        };
        assert!(lines(None).contains(&format!("Source: {source}")));
        let both = format!("Description: See https:\u{200b}//a.test\nSource: {source}");
        assert!(lines(Some("See https://a.test")).contains(&both));
    }
}
