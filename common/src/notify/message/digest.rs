//! Renders many events as one digest. Each incident and warning is counted exactly once.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use vigilmon_model::plural::pluralize;

use super::{Body, Marker, Message, Zone, dependents, shift, with_local_texts};
use crate::incoming::{self, ListEntry};
use crate::notify::plan::SYSTEM_UPDATED;
use crate::notify::reminders;

/// The size limit of one list. Services truncate a fact at about 1000, which would drop names
/// without counting them.
const LIST_MAX: usize = 900;
/// The size limit of all lists together. Slack's limit is 3000.
const LISTS_MAX: usize = 2_200;

/// The sections of a digest, most urgent first.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Group {
    Down,
    StillDown,
    Firing,
    StillFiring,
    System,
    Regional,
    Warned,
    DownAndUp,
    FiredAndResolved,
    Recovered,
    Resolved,
    Closed,
    Updated,
    OnCall,
}

impl Group {
    fn of(body: &Body) -> Self {
        let data = &body.data;
        if data.shift.is_some() {
            return Self::OnCall;
        }
        let Some(incident) = &data.incident else {
            let lasted = data.warning.as_ref().and_then(|it| it.duration_seconds);
            return lasted.map_or(Self::Warned, |_| Self::Closed);
        };
        let kind = data.transition.as_ref().map_or("", |it| &it.kind);
        let group = match (kind, incident.resolution.as_deref()) {
            ("resolved", Some("recovered" | "refuted") | None) => Self::Recovered,
            ("resolved", Some(_)) => Self::Closed,
            _ if reminders::is_reminder(&body.event) && !super::is_ordinary_system(data) => {
                Self::StillDown
            }
            ("acknowledged" | "commented" | "flapping", _)
                if matches!(body.event.as_str(), "incident.updated" | SYSTEM_UPDATED)
                    && !body.is_relapse() =>
            {
                Self::Updated
            }
            _ if data.system.is_some() => Self::System,
            _ if incident.scope == "regional" => Self::Regional,
            _ => Self::Down,
        };
        match (group, data.is_incoming()) {
            (Self::Down, true) => Self::Firing,
            (Self::StillDown, true) => Self::StillFiring,
            (Self::Recovered, true) => Self::Resolved,
            _ => group,
        }
    }

    /// Merges a later event of the same subject, so that a comment or a recovery does not hide an
    /// outage.
    fn then(self, later: Self) -> Self {
        match (self, later) {
            (Self::Down | Self::System | Self::Regional, Self::Recovered) => Self::DownAndUp,
            (Self::Firing, Self::Resolved) => Self::FiredAndResolved,
            (_, Self::Updated)
            | (Self::Down | Self::Regional, Self::StillDown)
            | (Self::Firing, Self::StillFiring) => self,
            _ => later,
        }
    }

    const fn label_and_marker(self) -> (&'static str, Marker) {
        match self {
            Self::Down => ("Down", Marker::Red),
            Self::StillDown => ("Still down", Marker::Red),
            Self::Firing => ("Firing", Marker::Red),
            Self::StillFiring => ("Still firing", Marker::Red),
            Self::System => ("System", Marker::Red),
            Self::Regional => ("Regional", Marker::Yellow),
            Self::Warned => ("With warnings", Marker::Yellow),
            Self::DownAndUp => ("Down and recovered", Marker::Green),
            Self::FiredAndResolved => ("Fired and resolved", Marker::Green),
            Self::Recovered => ("Recovered", Marker::Green),
            Self::Resolved => ("Resolved", Marker::Green),
            Self::Closed => ("Closed", Marker::Grey),
            Self::Updated => ("Updated", Marker::Grey),
            Self::OnCall => ("On call for", Marker::Grey),
        }
    }
}

impl Message {
    /// Summarizes events, which must be in order for each subject, with times shown in `zone`.
    /// `down_now` is the total number of current outages. `copies_of` lists the failed channels whose
    /// fallback copies are included.
    #[must_use]
    pub fn digest(
        zone: &Zone,
        bodies: &[Body],
        down_now: Option<usize>,
        copies_of: Option<&str>,
    ) -> Self {
        let bodies: Vec<Body> = bodies.iter().map(|it| with_local_texts(it, zone)).collect();
        let groups = grouped(&bodies);
        let count = |(group, bodies): (&Group, &Vec<&Body>)| {
            if *group == Group::OnCall {
                return pluralize(bodies.len(), "on-call shift");
            }
            let label = group.label_and_marker().0.to_lowercase();
            format!("{} {label}", bodies.len())
        };
        let counts: Vec<String> = groups.iter().map(count).collect();
        let marker = groups
            .keys()
            .next()
            .map_or(Marker::Grey, |it| it.label_and_marker().1);
        let mut message = Self::new(marker, format!("SUMMARY: {}", counts.join(", ")));
        for (group, bodies) in &groups {
            let (label, of_group) = group.label_and_marker();
            message.add_fact(label, list(bodies, LIST_MAX.min(LISTS_MAX / groups.len())));
            if of_group == marker {
                let worst = bodies.first().and_then(|body| body.data.severity());
                message.severity = message.severity.max(worst);
            }
        }
        // After a handoff, these would read like new outages.
        let paging = groups
            .range(..=Group::Regional)
            .flat_map(|(_, bodies)| bodies);
        let is_acknowledged = |body: &&Body| {
            body.data
                .incident
                .as_ref()
                .is_some_and(|it| it.status == "acknowledged")
        };
        let acknowledged = paging.copied().filter(is_acknowledged).count();
        if acknowledged > 0 {
            message.add_fact("Already acknowledged", acknowledged.to_string());
        }
        // The total omits incoming alerts, of which others may still be firing.
        let has_incoming = bodies.iter().any(|it| it.data.is_incoming());
        let down_now = down_now.filter(|down| *down > 0 || !has_incoming);
        if let Some(down) = down_now {
            message.add_fact("Total down now", down.to_string());
        }
        // Green would be read as "all clear".
        if marker == Marker::Green && (has_incoming || down_now > Some(0)) {
            message.marker = Marker::Grey;
        }
        if let Some(channels) = copies_of {
            message.add_fact(
                "Copy",
                format!("includes notifications that {channels} could not deliver"),
            );
        }
        let base = bodies.iter().find_map(|body| body.data.public_url());
        message.link = base.map(|base| format!("{base}/incidents"));
        message.link_to = "incidents";
        message
    }
}

/// The last event of each subject, the most severe first.
fn grouped(bodies: &[Body]) -> BTreeMap<Group, Vec<&Body>> {
    let mut subjects: BTreeMap<Option<&String>, (Group, &Body)> = BTreeMap::new();
    for body in bodies {
        let incident = body.data.incident.as_ref().map(|it| &it.id);
        let id = incident.or(body.data.warning.as_ref().map(|it| &it.id));
        let id = id.or(body.data.shift.as_ref().map(|it| &it.rotation));
        let group = Group::of(body);
        let group = subjects
            .get(&id)
            .map_or(group, |(before, _)| before.then(group));
        subjects.insert(id, (group, body));
    }
    let mut groups: BTreeMap<Group, Vec<&Body>> = BTreeMap::new();
    for (group, body) in subjects.into_values() {
        groups.entry(group).or_default().push(body);
    }
    for bodies in groups.values_mut() {
        bodies.sort_by_key(|body| (Reverse(body.data.severity()), name(body)));
    }
    groups
}

fn name(body: &Body) -> &str {
    let monitor = body.data.monitor.as_ref().map(|it| it.name.as_str());
    let system = body.data.system.as_ref().map(|it| it.summary.as_str());
    let rotation = body.data.shift.as_ref().map(|it| it.rotation.as_str());
    monitor.or(system).or(rotation).unwrap_or_default()
}

/// `router (30 dependents)`, or just the name.
fn entry(body: &Body) -> String {
    if let Some(shift) = &body.data.shift {
        return shift::summary(shift);
    }
    match dependents(&body.data) {
        Some(count) => format!("{} ({})", name(body), pluralize(count, "dependent")),
        None => name(body).to_owned(),
    }
}

/// The rule of an incoming alert.
fn rule(body: &Body) -> Option<&str> {
    let alert = body
        .data
        .monitor
        .as_ref()
        .filter(|_| body.data.is_incoming())?;
    incoming::rule(&alert.labels)
}

/// `api, shop and 160 more`. Alerts are merged even if all would fit, because calls and SMS shorten
/// the list again.
fn list(bodies: &[&Body], room: usize) -> String {
    let entries = ListEntry::merged(bodies.iter().map(|&body| (entry(body), rule(body))));
    let mut used = 0;
    let shown = entries.iter().take_while(|it| {
        used += escaped_size(&it.name) + ", ".len();
        used <= room
    });
    ListEntry::join(shown, bodies.len())
}

/// An upper bound for the size of a text after any service's escaping, in bytes.
fn escaped_size(text: &str) -> usize {
    let size = |c: char| match c {
        '-' | '.' => 1,
        '_' => 2,
        c if c.is_ascii_punctuation() => 7,
        c => c.len_utf8(),
    };
    text.chars().map(size).sum()
}

#[cfg(test)]
mod tests {
    use vigilmon_model::outcome::ReasonCode;

    use super::*;
    use crate::incident::TransitionKind::{Acknowledged, Opened, Resolved};
    use crate::incident::{Scope, TransitionKind};
    use crate::notify::testkit::{incident, step, system_incident};
    use crate::notify::{discord, slack};

    fn events(name: &str, severity: &str, kinds: &[TransitionKind]) -> Vec<Body> {
        let mut incident = incident(Scope::Global);
        let body = |kind: &TransitionKind| {
            step(&mut incident, *kind);
            let mut body = Body::of_transition(&incident, "https://example.org/mon").unwrap();
            let part = body.data.incident.as_mut().unwrap();
            (part.id, part.severity) = (name.to_owned(), severity.to_owned());
            body.data.monitor.as_mut().unwrap().name = name.to_owned();
            body
        };
        kinds.iter().map(body).collect()
    }

    #[test]
    fn each_incident_is_counted_once_and_the_most_severe_is_named_first() {
        let mut reminder = events("old", "info", &[Opened]);
        reminder[0].event = "incident.reminder".to_owned();
        let bodies = [
            events("blog", "info", &[Opened]),
            events("shop", "critical", &[Opened, Acknowledged]),
            events("blip", "critical", &[Opened, Resolved]),
            events("db", "critical", &[Opened, Resolved]).split_off(1),
            reminder,
        ];
        assert_eq!(
            Message::digest(&Default::default(), &bodies.concat(), Some(7), None).to_text(),
            "SUMMARY: 2 down, 1 still down, 1 down and recovered, 1 recovered\n\n\
             Down: shop, blog\nStill down: old\nDown and recovered: blip\nRecovered: db\n\
             Already acknowledged: 1\nTotal down now: 7\n\nhttps://example.org/mon/incidents\n"
        );
    }

    #[test]
    fn a_recovery_does_not_hide_a_system_or_regional_incident() {
        let system = system_incident(ReasonCode::RegionLost, "us-east");
        for mut incident in [system, incident(Scope::Regional)] {
            let bodies = [Opened, Resolved].map(|kind| {
                step(&mut incident, kind);
                Body::of_transition(&incident, "").unwrap()
            });
            let digest = Message::digest(&Default::default(), &bodies, None, None);
            assert_eq!(digest.title, "SUMMARY: 1 down and recovered");
        }
    }

    #[test]
    fn a_relapse_is_listed_as_down() {
        let kinds = [Opened, TransitionKind::Flapping];
        let mut bodies = ["db", "shop"].map(|name| events(name, "critical", &kinds).remove(1));
        bodies[1].data.regions.as_mut().unwrap().failing.clear();
        let digest = Message::digest(&Default::default(), &bodies, None, None);
        assert_eq!(digest.title, "SUMMARY: 1 down, 1 updated");
        assert!(digest.is_critical_alert());
    }

    #[test]
    fn recoveries_are_green_only_when_nothing_is_down() {
        let bodies = events("db", "critical", &[Opened, Resolved]);
        let marker = |down| Message::digest(&Default::default(), &bodies, Some(down), None).marker;
        assert_eq!([0, 2].map(marker), [Marker::Green, Marker::Grey]);
    }

    #[test]
    fn omitted_names_are_counted_and_no_service_truncates_the_list() {
        let down = |n| events(&format!("a_b_c_d_{n}"), "info", &[Opened]);
        let message = Message::digest(
            &Default::default(),
            &(0..200).flat_map(down).collect::<Vec<_>>(),
            None,
            None,
        );
        let (named, more) = message.facts[0].value.split_once(" and ").unwrap();
        assert_eq!(more, format!("{} more", 200 - named.split(", ").count()));
        for payload in [
            slack::payload(&message).to_string(),
            discord::payload(&message),
        ] {
            assert!(
                payload.contains(more) && !payload.contains('…'),
                "{payload}"
            );
        }
    }

    #[test]
    fn a_digest_counts_the_outages_that_are_already_acknowledged() {
        let bodies = events("shop", "critical", &[Opened, Acknowledged]);
        let is_counted = |bodies| {
            Message::digest(&Default::default(), bodies, None, None)
                .to_text()
                .contains("Already acknowledged: 1")
        };
        assert_eq!(
            [&bodies[..], &bodies[..1], &bodies[1..]].map(is_counted),
            [true, false, false]
        );
    }
}
