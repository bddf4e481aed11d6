//! Sample records for the store tests.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::annotations::AnnotationsDraft;
use vigilmon_common::decide::{Durable, Flapping, LastStatus, Status};
use vigilmon_common::heartbeat::{
    self, Downtime, EarlyEnd, EarlyEnds, Heartbeat, HeartbeatDraft, LastPing, Method, OpenRun,
    Ping, PingToken, Signal, StoredBody, Unobserved,
};
use vigilmon_common::id::{
    AgentId, ChannelId, Epoch, IncidentId, MonitorId, RouteId, SilenceId, StatusPageId, TokenId,
    WarningId,
};
use vigilmon_common::incident::{
    AgentEvidence, Confirmation, Dependencies, Evidence, Hold, HoldPhase, Incident, IncidentLog,
    IncidentStatus, Latest, MonitorDetails, NotifiedChannel, RegionEvidence, Resolution, Scheduled,
    ScheduledEntry, ScheduledKind, Scope, Subject, Transition, TransitionKind, UpSpans, VoteState,
};
use vigilmon_common::maintenance::{FormerIdentity, Record, Revision};
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft, ValidationContext};
use vigilmon_common::monitor::{CheckHash, Monitor, Severity};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, Sealed, Step};
use vigilmon_common::notify::label_matchers::LabelMatchers;
use vigilmon_common::notify::outbox::{
    OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose, Recipients,
};
use vigilmon_common::outcome::{Outcome, OutcomeKind, Reason, ReasonCode};
use vigilmon_common::problem::Problems;
use vigilmon_common::result::{CheckResult, Observation, Phases, Run};
use vigilmon_common::silence::{Schedule, Silence, Window};
use vigilmon_common::status_page::{
    Accent, Language, Logo, PageEntry, PasswordHash, Post, PostStatus, Slug, StatusPage,
};
use vigilmon_common::time::Time;
use vigilmon_common::warning::{DegradedWarning, WarningHistory};

use crate::{
    AgentRecord, AgentTokenRecord, ApiTokenRecord, AssignmentSpan, AuditEntry, CommitNo,
    DeliveryRecord, DeliveryResult, PendingId, PingKeyRecord, RegionRecord, RegionResult,
    RejectedRecipientRecord, Role, StoredMessage, StoredPing,
};

/// 2026-03-01 00:00 UTC.
pub(crate) const DAY_START: Time = Time::from_secs(1_772_323_200);

pub(super) const EPOCH: Epoch = Epoch::from_bytes([7; 16]);

fn bytes(n: u64) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    bytes[8..].copy_from_slice(&n.to_be_bytes());
    bytes
}

pub(crate) fn monitor_id(n: u64) -> MonitorId {
    MonitorId::from_bytes(bytes(n))
}

pub(super) fn agent_id(n: u64) -> AgentId {
    AgentId::from_bytes(bytes(n))
}

pub(super) fn incident_id(n: u64) -> IncidentId {
    IncidentId::from_bytes(bytes(n))
}

pub(super) fn channel_id(n: u64) -> ChannelId {
    ChannelId::from_bytes(bytes(n))
}

pub(super) fn region(n: u64) -> Region {
    Region::parse(["eu-west", "us-east", "ap-southeast"][usize::try_from(n % 3).unwrap()]).unwrap()
}

fn name(kind: &str, n: u64) -> Name {
    Name::parse(&format!("{kind} {n}")).unwrap()
}

fn annotations() -> AnnotationsDraft {
    AnnotationsDraft {
        description: Some("Checkout\nOwned by the web team".to_owned()),
        runbook_url: Some("https://wiki.example.com/checkout".to_owned()),
    }
}

/// A monitor with its optional fields set.
pub(crate) fn monitor(n: u64) -> Monitor {
    let draft = MonitorDraft {
        name: Some(format!("monitor {n}")),
        kind: Some(
            HttpDraft {
                url: Some(format!("https://shop{n}.example.com/health?key=secret")),
                header: Some(vec!["x-token: abc".to_owned()]),
                contains: Some(vec!["ok".to_owned()]),
                bearer: Some("hush".into()),
                max_latency: Some(Duration::from_secs(3)),
                ..HttpDraft::default()
            }
            .into(),
        ),
        every: Some(Duration::from_secs(30 + n)),
        regions: Some((0..3).map(|n| region(n).to_string()).collect()),
        quorum: Some("2".to_owned()),
        failures: Some(2),
        annotations: annotations(),
        labels: Some(BTreeMap::from([("team".to_owned(), format!("t{n}"))])),
        notify: Some(vec![channel_id(n).to_string()]),
        depends_on: Some(vec![monitor_id(n + 1).to_string()]),
        ..MonitorDraft::default()
    };
    Monitor {
        id: monitor_id(n),
        spec: draft.check(&ValidationContext::default()).unwrap(),
        paused: n % 2 == 1,
        created_at: DAY_START,
        updated_at: DAY_START + Duration::from_millis(n),
        version: n + 1,
        project: Default::default(),
    }
}

pub(super) fn reason() -> Reason {
    Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable").with_status(503)
}

/// An incident with every field set. `size` is the length of its note in bytes.
pub(super) fn incident(n: u64, size: usize) -> Incident {
    let agent = AgentEvidence {
        agent: agent_id(1),
        outcome: Some(OutcomeKind::Down),
        reason: Some(reason()),
        age: Duration::from_millis(1234),
        streak_started_at: Some(DAY_START),
        streak_length: 3,
        trace: Some(std::sync::Arc::new(vigilmon_common::trace::CheckTrace {
            address: Some(([192, 0, 2, 1], 443).into()),
            status: Some(503),
            ..Default::default()
        })),
    };
    let transition = Transition {
        seq: 1,
        kind: TransitionKind::Opened,
        at: DAY_START,
        by: Some("ops".to_owned()),
        note: "x".repeat(size),
        scope: Scope::Global,
        since: Some(DAY_START),
        evidence: Some(Evidence {
            rule: "2 of 3 regions see it down".to_owned(),
            policy: "majority".to_owned(),
            required: 2,
            counterfactual: "one of them seeing it up".to_owned(),
            regions: vec![RegionEvidence {
                region: region(0),
                vote_state: VoteState::Failing,
                confirmed: true,
                no_vote_reason: String::new(),
                agents: vec![agent],
            }],
            heartbeat: None,
        }),
    };
    Incident {
        id: incident_id(n),
        scope: Scope::Global,
        severity: Severity::Critical,
        status: IncidentStatus::Resolved,
        subject: Subject::Monitor(MonitorDetails {
            id: monitor_id(n),
            name: format!("monitor {n}"),
            kind: "http".to_owned(),
            target: "https://shop.example.com/health?key=…".to_owned(),
            invert: false,
            labels: BTreeMap::from([("team".to_owned(), "a".to_owned())]),
            project: Default::default(),
            annotations: annotations().check(&mut Problems::none()),
        }),
        affected_regions: vec![region(0), region(1)],
        reason: reason(),
        started_at: DAY_START,
        decided_at: DAY_START + Duration::from_secs(n),
        ended_at: Some(DAY_START + Duration::from_secs(n + 60)),
        resolved_at: Some(DAY_START + Duration::from_secs(n + 61)),
        resolution: Some(Resolution::Recovered),
        acknowledged_by: Some("ops".to_owned()),
        latest: Box::new(Latest {
            reason: Some(reason()),
            job_failure: Some(reason()),
            jumps: None,
            last_passes: vec![vigilmon_common::incident::context::LastPass {
                region: Region::parse("eu-west").unwrap(),
                trace: vigilmon_common::trace::CheckTrace {
                    address: Some(([192, 0, 2, 7], 443).into()),
                    ..Default::default()
                },
            }],
            evidence: transition.evidence.clone(),
            snapshot: transition.evidence.as_ref().map(|evidence| {
                vigilmon_common::incident::Snapshot {
                    at: DAY_START,
                    regions: evidence.regions.clone(),
                }
            }),
        }),
        scheduled: Box::new(Scheduled {
            is_restored: true,
            has_audience: true,
            handoffs: vigilmon_common::incident::Handoffs {
                escalated: [ChannelId::from_bytes([1; 16])].into(),
                relieved: [ChannelId::from_bytes([2; 16])].into(),
                returning: [ChannelId::from_bytes([3; 16])].into(),
                skipped: [ChannelId::from_bytes([4; 16])].into(),
                unopened: [ChannelId::from_bytes([5; 16])].into(),
                copies: [(
                    ChannelId::from_bytes([6; 16]),
                    ChannelId::from_bytes([1; 16]),
                )]
                .into(),
            },
            entries: [
                ScheduledKind::Held,
                ScheduledKind::Step,
                ScheduledKind::Reminder(3),
            ]
            .map(|kind| ScheduledEntry {
                id: n,
                channel: channel_id(1),
                kind,
                due: DAY_START,
            })
            .to_vec(),
            reroutes: 2,
            is_missing: false,
            dependencies: Dependencies {
                dependents: 4,
                confirmed_seq: 1,
                undelivered: [channel_id(2)].into(),
                confirmation: Some(Confirmation {
                    since: DAY_START,
                    name: "db".to_owned(),
                }),
                holds: [
                    HoldPhase::Down,
                    HoldPhase::Grace(DAY_START),
                    HoldPhase::Recheck(DAY_START),
                    HoldPhase::Released(DAY_START),
                ]
                .map(|phase| Hold {
                    ancestor: MonitorId::from_bytes([9; 16]),
                    name: "router".to_owned(),
                    channels: [channel_id(1)].into(),
                    escalation: [channel_id(2)].into(),
                    phase,
                    interruptions: 1,
                })
                .to_vec(),
            },
        }),
        transitions: vec![transition],
        up_spans: Box::new(UpSpans {
            ended: vec![(
                DAY_START + Duration::from_secs(n + 70),
                DAY_START + Duration::from_secs(n + 80),
            )],
            since: Some(DAY_START + Duration::from_secs(n + 90)),
        }),
        notified: vec![NotifiedChannel {
            channel: channel_id(1),
            events: vec!["opened".to_owned()],
            opened: true,
        }],
    }
}

pub(super) fn durable(n: u64, open: Option<Incident>) -> Durable {
    Durable {
        incidents: IncidentLog {
            generation: n,
            open,
            last_ended_at: Some(DAY_START),
        },
        muted_until_not_down: n == 2,
        pending: (n == 2).then(|| {
            Box::new(vigilmon_common::decide::PendingOutage::new(
                Time::from_secs(5),
                Time::from_secs(7),
                true,
            ))
        }),
        passed: (n == 2).then_some(7).and_then(|hash| {
            let check_hash = vigilmon_common::monitor::CheckHash(hash);
            vigilmon_common::decide::PassedRegions::new(
                check_hash,
                vec![region(1)],
                vec![region(2)],
            )
        }),
        muted_regions: vec![region(1)],
        recovered: vec![region(2)],
        last_status: Some(LastStatus {
            status: Status::Degraded,
            since: DAY_START,
        }),
        flapping: Flapping {
            changes: vec![Time::from_secs(1), Time::from_secs(2)],
            notified_at: Some(Time::from_secs(3)),
            held_since: Some(Time::from_secs(4)),
        },
        warned: WarningHistory {
            degraded: Some(DegradedWarning {
                id: WarningId::from_bytes([4; 16]),
                seq: 2,
                since: DAY_START,
                severity: Severity::Warning,
                notified: vec![channel_id(1), channel_id(2)],
            }),
            certificates: vec![(DAY_START, Duration::from_secs(86_400 * n))],
        },
    }
}

/// A heartbeat with its optional fields set. It has a period if `n` is even, otherwise a cron
/// schedule.
pub(crate) fn heartbeat(n: u64) -> Heartbeat {
    let is_period = n.is_multiple_of(2);
    let draft = HeartbeatDraft {
        name: Some(format!("heartbeat {n}")),
        every: is_period.then(|| Duration::from_secs(90 + n)),
        cron: (!is_period).then(|| "17 2 * * 1-5".to_owned()),
        tz: (!is_period).then(|| "Europe/Berlin".to_owned()),
        grace: Some(Duration::from_secs(n)),
        max_run: is_period.then(|| Duration::from_mins(20)),
        alarm_before_first_ping: Some(is_period),
        post_only: Some(!is_period),
        severity: Some("warning".to_owned()),
        labels: Some(BTreeMap::from([("team".to_owned(), format!("t{n}"))])),
        notify: Some(vec![channel_id(n).to_string()]),
        depends_on: Some(vec![monitor_id(n + 1).to_string()]),
        annotations: annotations(),
    };
    let token = |digest, until| PingToken {
        digest: [digest; 32],
        sealed: vec![1, 2, digest],
        until,
    };
    Heartbeat {
        id: monitor_id(n),
        spec: draft.check(&ValidationContext::default()).unwrap(),
        paused: is_period,
        created_at: DAY_START,
        updated_at: DAY_START + Duration::from_millis(n),
        version: n + 1,
        tokens: vec![token(3, None), token(4, Some(DAY_START))],
        project: Default::default(),
    }
}

pub(super) fn heartbeat_durable(n: u64, open: Option<Incident>) -> heartbeat::Durable {
    let downtime = Downtime {
        from: DAY_START,
        to: DAY_START + Duration::from_mins(n),
        stepped: Duration::ZERO,
    };
    heartbeat::Durable {
        incidents: IncidentLog {
            generation: n,
            open,
            last_ended_at: Some(DAY_START),
        },
        seq: n,
        n: 1000 + n,
        pings: 5000 + n,
        last_ping: Some(LastPing {
            at: DAY_START,
            signal: Signal::Exit(3),
        }),
        last_success: Some(DAY_START + Duration::from_secs(1)),
        since: Some(DAY_START + Duration::from_secs(2)),
        anchor: Some(DAY_START + Duration::from_secs(3)),
        deadline_extension: Duration::from_millis(4567),
        downtime: Some(downtime),
        unobserved: Some(Unobserved {
            due: DAY_START + Duration::from_secs(4),
            downtime,
        }),
        runs: vec![
            OpenRun {
                rid: Some("run-1".into()),
                n: 998,
                end_may_be_lost: true,
                is_reported: true,
                started: DAY_START,
                extra_grace: Duration::from_millis(31_000),
                overrun: true,
            },
            OpenRun {
                rid: None,
                n: 1000,
                end_may_be_lost: false,
                is_reported: false,
                started: DAY_START + Duration::from_secs(5),
                extra_grace: Duration::ZERO,
                overrun: false,
            },
        ],
        last_run: Some(Duration::from_millis(1234)),
        never_finished: 9,
        abandoned_starts: vec![990, 995],
        early_ends: Some(Box::new(EarlyEnds(vec![EarlyEnd {
            rid: "quick".into(),
            at: DAY_START,
            started: true,
        }]))),
        last_finished_at: Some(DAY_START),
        version: 4,
        muted: true,
        bodies: vec![StoredBody {
            seq: n,
            n: 1000 + n,
            size: 10_000,
            is_failure: true,
        }],
    }
}

/// A ping with the global number `seq` and the per-heartbeat number `n`. Its optional fields vary
/// with `seq`.
pub(super) fn ping(heartbeat: u64, seq: u64, n: u64) -> Ping {
    let signals = [Signal::Success, Signal::Start, Signal::Exit(7), Signal::Log];
    let methods = [Method::Get, Method::Head, Method::Post, Method::Put];
    let turn = usize::try_from(seq % 4).unwrap();
    Ping {
        heartbeat: monitor_id(heartbeat),
        seq,
        n,
        total: n + 3,
        at: DAY_START + Duration::from_millis(seq),
        signal: signals[turn],
        rid: (turn > 0).then(|| format!("run-{n}").into()),
        method: methods[turn],
        from: match turn {
            0 => None,
            1 => Some("192.0.2.7".parse().unwrap()),
            _ => Some("2001:db8::7".parse().unwrap()),
        },
        agent: "curl/8.5.0".into(),
        count: 1 + u32::try_from(turn).unwrap(),
        shared: turn == 0,
        body_kept: 4,
        body_size: 123_456,
        message: (turn == 2).then(|| "disk full".into()),
    }
}

/// A ping, with its number as its body.
pub(super) fn stored_ping(heartbeat: u64, seq: u64, n: u64) -> StoredPing {
    let body = Some(seq.to_string().into());
    StoredPing {
        ping: ping(heartbeat, seq, n),
        body,
    }
}

pub(super) fn ping_key() -> PingKeyRecord {
    PingKeyRecord {
        digest: [6; 32],
        sealed: vec![6, 7, 8],
        project: Default::default(),
    }
}

pub(super) fn outbox_entry(n: u64) -> OutboxEntry {
    OutboxEntry {
        id: n,
        key: format!("key-{n}"),
        subject: match n % 5 {
            4 => OutboxEntrySubject::Warning(WarningId::from_bytes([4; 16])),
            _ => OutboxEntrySubject::Incident(incident_id(n)),
        },
        seq: 2,
        channel: channel_id(n),
        purpose: match n % 3 {
            0 => Purpose::Notice,
            1 => Purpose::Fallback(channel_id(n + 1)),
            _ => Purpose::Step,
        },
        event: "incident.opened".to_owned(),
        body: "{}".to_owned(),
        region_names: BTreeMap::from([(region(0), "EU-West".to_owned())]),
        created_at: DAY_START,
        attempts: 3,
        next_at: DAY_START + Duration::from_secs(5),
        state: OutboxEntryState::Sent(DAY_START),
        fallback: Some(channel_id(n + 2)),
        fell_back: true,
        first_failed_at: Some(DAY_START),
        last_error: "connection refused".to_owned(),
        recipients: Recipients {
            only: (n % 2 == 1).then(|| "ops@example.com".to_owned()),
            without: vec!["gone@example.com".to_owned()],
        },
    }
}

pub(super) fn channel(n: u64) -> Channel {
    Channel {
        id: channel_id(n),
        name: name("channel", n),
        kind: ChannelKind::Webhook {
            shown: "https://hooks.example.com/…".to_owned(),
            url: Sealed(vec![1, 2, 3]),
            secret: Sealed(vec![4, 5]),
            template: None,
            headers: [].into(),
        },
        fallback: Some(channel_id(n + 1)),
        time_zone: Default::default(),
        disabled: Some("410 Gone".to_owned()),
        created_at: DAY_START,
        version: 4,
        project: Default::default(),
    }
}

pub(super) fn route(n: u64) -> Route {
    Route {
        id: RouteId::from_bytes(bytes(n)),
        name: name("route", n),
        severity: vec![Severity::Critical, Severity::Info],
        labels: LabelMatchers::stored(&BTreeMap::new(), &["team=a, env!~'b,c=.*'".to_owned()])
            .unwrap(),
        monitors: vec![name("monitor", n)],
        events: vec!["opened".to_owned()],
        scopes: vec![Scope::Regional],
        to: vec![channel_id(1), channel_id(2)],
        remind: Some(Duration::from_mins(30)),
        then: vec![Step {
            after: Duration::from_secs(300),
            to: vec![channel_id(3)],
        }],
        created_at: DAY_START,
        version: 2,
        project: Default::default(),
    }
}

pub(super) fn silence(n: u64) -> Silence {
    Silence {
        id: SilenceId::from_bytes(bytes(n)),
        maintenance: Some(Name::parse("patch-day").unwrap()),
        name: None,
        time_zone: "Europe/Berlin".to_owned(),
        reason: "kernel update".to_owned(),
        announcement: "We are updating our servers.".to_owned(),
        monitors: vec![Name::parse("api").unwrap()],
        labels: BTreeMap::from([("team".to_owned(), "web".to_owned())]),
        severity: vec![Severity::Warning],
        channels: vec![channel_id(n)],
        schedule: Schedule::Once(Window {
            starts_at: DAY_START,
            ends_at: DAY_START + Duration::from_hours(2),
        }),
        created_by: "admin".to_owned(),
        created_at: DAY_START,
        ended_at: Some(DAY_START + Duration::from_hours(1)),
        project: Default::default(),
    }
}

/// One record of each type.
pub(super) fn maintenance_records() -> [Record; 2] {
    let window = silence(1);
    let identity = FormerIdentity {
        monitor: monitor_id(1),
        until: DAY_START,
        name: window.monitors[0].clone(),
        labels: window.labels.clone(),
        project: Default::default(),
    };
    let from = DAY_START;
    [
        Record::Revision(Box::new(Revision { from, window })),
        Record::Identity(identity),
    ]
}

pub(crate) fn status_page(n: u64) -> StatusPage {
    StatusPage {
        id: StatusPageId::from_bytes(bytes(n)),
        slug: Slug::parse("acme").unwrap(),
        title: "Acme".to_owned(),
        entries: vec![PageEntry {
            watched: monitor_id(n),
            group: "Core".to_owned(),
            name: "Public API".to_owned(),
        }],
        logo: Some(Logo::of(b"<svg xmlns='http://www.w3.org/2000/svg'/>").unwrap()),
        accent: Some(Accent::parse("#003366").unwrap()),
        language: Language::German,
        host: Some("status.example.com".to_owned()),
        subscriptions: true,
        notify_after: Duration::ZERO,
        password: Some(PasswordHash::new("$argon2id$page".to_owned())),
        last_post_number: 7,
        created_at: DAY_START,
        version: 3,
        project: Default::default(),
    }
}

pub(super) fn post(number: u64) -> Post {
    Post {
        number,
        at: DAY_START,
        status: PostStatus::Monitoring,
        text: "Mended.\nWe watch it.".to_owned(),
    }
}

pub(super) fn region_record(n: u64) -> RegionRecord {
    RegionRecord {
        region: region(n),
        display_name: Some("EU West".to_owned()),
        created_at: DAY_START,
        project: Default::default(),
        private: false,
    }
}

pub(super) fn agent(n: u64) -> AgentRecord {
    AgentRecord {
        project: Default::default(),
        id: agent_id(n),
        name: name("agent", n),
        region: region(n),
        token: TokenId::from_bytes(bytes(n)),
        first_seen: DAY_START,
        last_seen: DAY_START + Duration::from_secs(1),
        build: "0.1.0".to_owned(),
        capabilities: vec!["http".to_owned()],
        revision: 17,
        lost_at: n.is_multiple_of(2).then_some(DAY_START),
        revoked_at: Some(DAY_START),
    }
}

pub(super) fn agent_token(n: u64) -> AgentTokenRecord {
    AgentTokenRecord {
        project: Default::default(),
        id: TokenId::from_bytes(bytes(n)),
        digest: [9; 32],
        region: region(n),
        agent_name: Some("rack-1".parse().unwrap()),
        label: "first".to_owned(),
        created_at: DAY_START,
        expires_at: Some(DAY_START),
        revoked_at: None,
    }
}

pub(super) fn api_token(n: u64) -> ApiTokenRecord {
    ApiTokenRecord {
        id: TokenId::from_bytes(bytes(n)),
        digest: [8; 32],
        role: Role::Editor,
        project: "default".to_owned(),
        label: "ci".to_owned(),
        created_by: "alice@example.org".to_owned(),
        created_at: DAY_START,
        expires_at: None,
        revoked_at: Some(DAY_START),
    }
}

/// A minimal `Up` result of a scheduled check.
pub(crate) fn up(monitor: u64, agent: u64, started: Time) -> RegionResult {
    RegionResult {
        region: region(agent),
        result: CheckResult {
            monitor: monitor_id(monitor),
            agent: agent_id(agent),
            run: Run::Slot(started),
            check_hash: CheckHash(monitor),
            started,
            duration: Duration::from_micros(1234),
            lateness: Duration::from_micros(10),
            outcome: Outcome::Up,
            phases: Phases {
                connect: Some(Duration::from_micros(200)),
                first_byte: Some(Duration::from_micros(900)),
                ..Phases::default()
            },
            observation: None,
            certificate: None,
            trace: None,
        },
    }
}

/// A `Down` result of an on-demand check, with a complete observation.
pub(super) fn down(monitor: u64, agent: u64, started: Time) -> RegionResult {
    let mut failed = up(monitor, agent, started);
    failed.result.run = Run::OnDemand {
        nonce: monitor,
        n: 1,
    };
    failed.result.outcome = Outcome::Down(reason());
    failed.result.observation = Some(Box::new(Observation {
        status_code: Some(503),
        address: "192.0.2.1:443".to_owned(),
        body_excerpt: "degraded".to_owned(),
        assertions: vec!["status 2xx: failed, was 503".to_owned()],
        redirects: vec!["https://example.com/".to_owned()],
        certificate_not_after: Some(DAY_START),
        hint: "use --json".to_owned(),
        steps: Vec::new(),
    }));
    failed
}

pub(crate) fn audit(n: u64) -> AuditEntry {
    AuditEntry {
        place: PendingId {
            commit: CommitNo(n),
            place: 0,
        },
        at: DAY_START + Duration::from_secs(n),
        actor: "ops".to_owned(),
        action: "monitor.create".to_owned(),
        object: format!("monitor {}", monitor_id(n)),
        name: format!("monitor {n}"),
        detail: "every 30s".to_owned(),
        project: Default::default(),
    }
}

pub(crate) fn delivery(n: u64, channel: u64) -> DeliveryRecord {
    DeliveryRecord {
        entry_id: n,
        key: format!("key-{n}"),
        channel: channel_id(channel),
        incident: Some(incident_id(n)),
        event: "incident.opened".to_owned(),
        attempt: 1,
        at: DAY_START + Duration::from_secs(n),
        duration: Duration::from_micros(4567),
        result: DeliveryResult::Failed,
        detail: "500 Internal Server Error".to_owned(),
        subject: "DOWN: api.example.com/health".to_owned(),
        message: Some(StoredMessage {
            seq: 1,
            copy_of: Some(channel_id(n + 1)),
            body: "{}".to_owned(),
            region_names: BTreeMap::from([(region(1), "Here".to_owned())]),
        }),
        receiver: Some("ops@example.com".to_owned()),
        rejected_recipients: vec![RejectedRecipientRecord {
            receiver: "gone@example.com".to_owned(),
            detail: "550 User unknown".to_owned(),
            is_final: true,
        }],
    }
}

pub(super) fn span(monitor: u64, from: u64, until: Option<u64>) -> AssignmentSpan {
    let at = |secs| DAY_START + Duration::from_secs(secs);
    AssignmentSpan {
        monitor: monitor_id(monitor),
        agent: agent_id(1),
        region: region(1),
        interval: Duration::from_secs(30),
        from: at(from),
        until: until.map(at),
    }
}

/// One record of each account table, with every field set and the longest keys.
pub(super) fn accounts() -> Vec<crate::Change> {
    use vigilmon_common::account::{
        Account, AccountChange, Email, Identity, Invitation, Link, LinkPurpose, Member, MemberRole,
        Session, Totp,
    };
    let domain = vec!["d".repeat(61); 3].join(".");
    let email = Email::parse(&format!("{}@{domain}.com", "u".repeat(64))).unwrap();
    let changes = [
        AccountChange::PutAccount(Box::new(Account {
            email: email.clone(),
            password_hash: Some("$argon2id$hash".to_owned()),
            totp: Some(Totp {
                sealed_secret: vec![1, 2],
                last_step: 3,
            }),
            identity: Some(Identity {
                issuer: "i".repeat(2048),
                subject: "s".repeat(255),
            }),
            email_verified: true,
            created_at: Time::from_secs(4),
            version: 5,
        })),
        AccountChange::PutMember(Member {
            project: vigilmon_common::id::ProjectId::DEFAULT,
            email: email.clone(),
            role: MemberRole::Editor,
            invitation: Some(Invitation {
                digest: [6; 32],
                expires_at: Time::from_secs(7),
                verifies_email: true,
            }),
            created_at: Time::from_secs(8),
        }),
        AccountChange::PutSession(Session {
            digest: [9; 32],
            email: email.clone(),
            created_at: Time::from_secs(10),
            used_at: Time::from_secs(11),
        }),
        AccountChange::PutLink(Link {
            digest: [12; 32],
            email,
            purpose: LinkPurpose::OperatorReset,
            expires_at: Time::from_secs(13),
        }),
    ];
    changes.map(crate::Change::Account).into()
}
