//! Incidents, channels and routes for the tests of this module.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use vigilmon_model::id::{ChannelId, IncidentId, MonitorId, RouteId};
use vigilmon_model::monitor::{HttpSpec, Kind, Monitor, MonitorSpec, Severity};
use vigilmon_model::name::{Name, Region};
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use crate::heartbeat::{HeartbeatDetails, HeartbeatStatus, Schedule};
use crate::incident::{
    Author, Evidence, Incident, IncidentStatus, MonitorDetails, RegionEvidence, Resolution, Scope,
    Subject, SystemDetails, TransitionKind, VoteState,
};
use crate::notify::channel::{Channel, ChannelKind, Route, Sealed, Step};
use crate::notify::label_matchers::LabelMatchers;
use crate::notify::message::{Fact, Marker, Message};
use crate::notify::routing::Routing;
use crate::notify::service::Service;
use crate::rotation::{Override, Overrides, Rotation, parse_time};

pub(super) const START: Time = Time::from_millis(1_772_359_323_004);

pub(super) fn channel_id(n: u8) -> ChannelId {
    ChannelId::from_bytes([n; 16])
}

pub(super) fn channel(n: u8) -> Channel {
    Channel {
        id: channel_id(n),
        name: Name::parse(&format!("channel-{n}")).unwrap(),
        kind: ChannelKind::Inbox,
        fallback: None,
        time_zone: Default::default(),
        disabled: None,
        created_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    }
}

pub(super) fn service_channel(n: u8, service: &'static Service) -> Channel {
    let kind = ChannelKind::Post {
        service,
        shown: String::new(),
        settings: BTreeMap::new(),
    };
    Channel { kind, ..channel(n) }
}

pub(super) fn webhook_channel(n: u8) -> Channel {
    let kind = ChannelKind::Webhook {
        shown: String::new(),
        url: Sealed(Vec::new()),
        secret: Sealed(Vec::new()),
        template: None,
        headers: BTreeMap::new(),
    };
    Channel { kind, ..channel(n) }
}

/// The critical monitor `shop`.
pub(super) fn http_monitor(url: &str) -> Monitor {
    let kind = Kind::Http(Box::new(HttpSpec::to(url.parse().unwrap())));
    let spec = MonitorSpec::new("shop".parse().unwrap(), kind, Vec::new());
    Monitor::new(MonitorId::from_bytes([1; 16]), spec, START)
}

pub(super) fn matchers(text: &str) -> LabelMatchers {
    LabelMatchers::stored(&BTreeMap::new(), &[text.to_owned()]).unwrap()
}

pub(crate) fn route(n: u8, to: &[u8]) -> Route {
    Route {
        id: RouteId::from_bytes([n; 16]),
        name: Name::parse(&format!("route-{n}")).unwrap(),
        severity: Vec::new(),
        labels: LabelMatchers::default(),
        monitors: Vec::new(),
        events: Vec::new(),
        scopes: Vec::new(),
        to: to.iter().copied().map(channel_id).collect(),
        then: Vec::new(),
        remind: None,
        created_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    }
}

/// Adds escalation steps, each a delay in seconds and its channels.
pub(super) fn then(mut route: Route, steps: &[(u64, &[u8])]) -> Route {
    let step = |(after, to): &(u64, &[u8])| Step {
        after: Duration::from_secs(*after),
        to: to.iter().copied().map(channel_id).collect(),
    };
    route.then = steps.iter().map(step).collect();
    route
}

pub(crate) fn routing(channels: &[u8], routes: Vec<Route>) -> Routing {
    Routing {
        silences: Vec::new(),
        channels: channels
            .iter()
            .map(|n| (channel_id(*n), channel(*n)))
            .collect(),
        routes: routes.into_iter().map(|r| (r.id, r)).collect(),
        region_names: BTreeMap::new(),
        public_url: "http://127.0.0.1:8440".to_owned(),
        epoch: vigilmon_model::id::Epoch::default(),
        ..Routing::default()
    }
}

/// Adds a rotation with hourly shifts. The first member's turn begins at [`START`].
pub(super) fn add_rotation(routing: &mut Routing, n: u8, members: &[u8]) {
    let rotation = Rotation {
        members: members.iter().map(|it| vec![channel_id(*it)]).collect(),
        start: Some(parse_time("2026-03-01 10:02:03").unwrap()),
        shift: Duration::from_hours(1),
        hours: Vec::new(),
        otherwise: None,
    };
    let kind = ChannelKind::Rotation(Box::new(rotation));
    routing
        .channels
        .insert(channel_id(n), Channel { kind, ..channel(n) });
    routing.set_on_call(&BTreeMap::new(), START);
}

/// The overrides of one rotation, each a channel, its first minute and its length in minutes.
pub(super) fn overrides(n: u8, list: &[(u8, u32, u32)]) -> BTreeMap<ChannelId, Overrides> {
    let at = |minute: u32| START + Duration::from_mins(minute.into());
    let one = |(id, &(to, from, span)): (u64, &(u8, u32, u32))| Override {
        id,
        to: vec![channel_id(to)],
        from: at(from),
        until: at(from + span),
    };
    let list: Vec<Override> = (1..).zip(list).map(one).collect();
    let issued = list.last().map_or(0, |it| it.id);
    BTreeMap::from([(channel_id(n), Overrides { issued, list })])
}

pub(super) fn evidence(vote_states: &[(&str, VoteState)]) -> Evidence {
    let region = |(id, vote_state): &(&str, VoteState)| RegionEvidence {
        region: Region::parse(id).unwrap(),
        vote_state: *vote_state,
        confirmed: *vote_state == VoteState::Failing,
        no_vote_reason: String::new(),
        agents: Vec::new(),
    };
    Evidence {
        rule: "majority (2 of 3)".to_owned(),
        policy: "majority".to_owned(),
        required: 2,
        counterfactual: String::new(),
        regions: vote_states.iter().map(region).collect(),
        heartbeat: None,
    }
}

/// An incident of the monitor `api` without any transition yet.
pub(super) fn incident(scope: Scope) -> Incident {
    Incident {
        id: IncidentId::from_bytes([7; 16]),
        scope,
        severity: match scope {
            Scope::Regional => Severity::Warning,
            Scope::Global | Scope::System => Severity::Critical,
        },
        status: IncidentStatus::Open,
        subject: Subject::Monitor(MonitorDetails {
            id: MonitorId::from_bytes([1; 16]),
            name: "api".to_owned(),
            kind: "http".to_owned(),
            target: "https://api.example.com/health".to_owned(),
            invert: false,
            labels: BTreeMap::from([("team".to_owned(), "core".to_owned())]),
            project: Default::default(),
            annotations: Default::default(),
        }),
        affected_regions: Vec::new(),
        reason: Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable").with_status(503),
        started_at: START,
        decided_at: START + Duration::from_millis(150),
        ended_at: None,
        resolved_at: None,
        resolution: None,
        acknowledged_by: None,
        transitions: Vec::new(),
        notified: Vec::new(),
        up_spans: Default::default(),
        latest: Default::default(),
        scheduled: Default::default(),
    }
}

pub(super) fn system_incident(code: ReasonCode, about: &str) -> Incident {
    Incident {
        subject: Subject::System(SystemDetails {
            resource: about.to_owned(),
            summary: format!("region {about} has no agent"),
            affected: vec!["api".to_owned()],
            project: Default::default(),
        }),
        reason: Reason::new(code, format!("region {about} has no agent")),
        ..incident(Scope::System)
    }
}

/// An incident of the heartbeat `nightly_cleanup` that was just opened for this reason.
pub(super) fn heartbeat_incident(code: ReasonCode, text: &str, schedule: Schedule) -> Incident {
    let mut incident = incident(Scope::Global);
    incident.subject = Subject::Monitor(MonitorDetails {
        id: MonitorId::from_bytes([2; 16]),
        name: "nightly_cleanup".to_owned(),
        kind: "heartbeat".to_owned(),
        target: String::new(),
        invert: false,
        labels: BTreeMap::new(),
        project: Default::default(),
        annotations: Default::default(),
    });
    incident.reason = Reason::new(code, text);
    incident.decided_at = START;
    step(&mut incident, TransitionKind::Opened);
    let details = HeartbeatDetails {
        state: HeartbeatStatus::Down,
        schedule,
        grace: Duration::ZERO,
        last_ping_at: Some(START - Duration::from_secs(25 * 3_600)),
        due_at: Some(START),
        late: Some(Duration::from_millis(1)),
    };
    incident.transitions[0].evidence = Some(Evidence {
        rule: "no ping for 25h".to_owned(),
        policy: String::new(),
        required: 0,
        counterfactual: String::new(),
        regions: Vec::new(),
        heartbeat: Some(details),
    });
    incident
}

/// Applies a transition as `decide` would.
pub(super) fn step(incident: &mut Incident, kind: TransitionKind) {
    use VoteState::{Abstaining, Failing, Passing};
    let at = START + Duration::from_secs(u64::from(incident.seq()) * 60);
    let mut vote_states = [
        ("ap-southeast", Abstaining),
        ("eu-west", Failing),
        ("us-east", Failing),
    ];
    match kind {
        TransitionKind::Widened => {
            incident.scope = Scope::Global;
            incident.severity = Severity::Critical;
            incident.status = IncidentStatus::Open;
        }
        TransitionKind::Narrowed => {
            incident.scope = Scope::Regional;
            incident.severity = Severity::Warning;
        }
        TransitionKind::Acknowledged => {
            incident.status = IncidentStatus::Acknowledged;
            incident.acknowledged_by = Some("ada".to_owned());
        }
        TransitionKind::Resolved => {
            incident.status = IncidentStatus::Resolved;
            incident.ended_at = Some(START + Duration::from_secs(252));
            incident.resolved_at = Some(at);
            incident.resolution = Some(Resolution::Recovered);
            vote_states.iter_mut().for_each(|s| s.1 = Passing);
        }
        TransitionKind::Opened | TransitionKind::Commented | TransitionKind::Flapping => {}
    }
    let is_manual = matches!(
        kind,
        TransitionKind::Acknowledged | TransitionKind::Commented
    );
    let is_system = matches!(incident.subject, Subject::System(_));
    let author = match is_manual {
        true => Author::of("ada".to_owned(), "on it"),
        false => Author::default(),
    };
    let evidence = (!is_manual && !is_system).then(|| evidence(&vote_states));
    incident.add(kind, author, evidence, at);
    incident.clear_outdated_acknowledgment();
}

/// Adversarial messages: huge, empty, full of markup, and in any script.
pub(super) fn hostile() -> impl Strategy<Value = Message> {
    let markup =
        "(<!channel>|<@1>|&amp;|&|<|>|\\*|_|`|\\||\\[x\\]\\(y\\)|@everyone|🔴|\u{202e}|\n| ){0,6}";
    let text = move || {
        prop_oneof![
            ".{0,40}",
            (markup, 0..400usize).prop_map(|(text, n)| text.repeat(n)),
            (any::<char>(), 0..9_000usize).prop_map(|(c, n)| String::from(c).repeat(n)),
        ]
    };
    let label = prop_oneof![Just("Reason"), Just("Failing"), Just("Affects")];
    let facts = prop::collection::vec((label, text()), 0..30);
    let marker = prop_oneof![Just(Marker::Red), Just(Marker::Grey)];
    let link = prop_oneof![
        Just(None),
        text().prop_map(|path| Some(format!("https://mon.example.org/a?b&c={path}"))),
    ];
    (marker, text(), facts, link).prop_map(|(marker, title, facts, link)| Message {
        labels: (0..facts.len())
            .map(|n| format!("key{n}={title:.200}"))
            .collect(),
        description: facts.first().map(|(_, text)| text.clone()),
        runbook_url: facts
            .last()
            .map(|(_, path)| format!("https://wiki.example.org/{path:.1900}")),
        link_to: "incident",
        severity: None,
        source_url: None,
        ack_link: link.clone(),
        marker,
        title,
        facts: facts
            .into_iter()
            .map(|(label, value)| Fact { label, value })
            .collect(),
        link,
    })
}
