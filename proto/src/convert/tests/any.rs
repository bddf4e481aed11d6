//! Generators of arbitrary agent protocol values for property tests.

mod coordinator;

pub(super) use coordinator::coordinator_message;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use vigilmon_common::certificate::{Expiry, Revocation, Validity};
use vigilmon_common::id::{BootId, Epoch, MonitorId};
use vigilmon_common::identity::{AssignmentDigest, Place};
use vigilmon_common::monitor::draft::HttpDraft;
use vigilmon_common::monitor::http::HttpSpec;
use vigilmon_common::monitor::{CheckHash, CustomCertificatesDraft};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Outcome, OutcomeKind, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Observation, Phases, Run, StepResult};
use vigilmon_common::schedule::{Assignment, CheckSpec};
use vigilmon_common::session::assignment::{Assigned, MonitorRejectionReason, Position, Reject};
use vigilmon_common::session::messages::{
    AgentMessage, Batch, ClockReport, Gap, GapReason, Health, Hello, Keepalive, Protocols, Waiting,
};
use vigilmon_common::trace::{CheckTrace, Phase, ServerCertificate};
use vigilmon_common::vote::SummaryEntry;

use super::{AGENT, SENT};
use crate::convert::*;

fn ms() -> impl Strategy<Value = Duration> {
    (0..10_000_000_u64).prop_map(Duration::from_millis)
}

fn us() -> impl Strategy<Value = Duration> {
    (0..100_000_000_u64).prop_map(Duration::from_micros)
}

fn past() -> impl Strategy<Value = Time> {
    ms().prop_map(|age| SENT - age)
}

fn monitor() -> impl Strategy<Value = MonitorId> {
    any::<[u8; 16]>().prop_map(MonitorId::from_bytes)
}

fn reason() -> impl Strategy<Value = Reason> {
    let code = proptest::sample::select(ReasonCode::ALL.to_vec());
    (code, "[ -~ä]{0,40}", option::of(100..1000_u16)).prop_map(|(code, text, status)| Reason {
        status_code: status,
        ..Reason::new(code, text)
    })
}

fn conclusive() -> impl Strategy<Value = Outcome> {
    prop_oneof![
        Just(Outcome::Up),
        reason().prop_map(Outcome::Degraded),
        reason().prop_map(Outcome::Down),
    ]
}

fn outcome() -> impl Strategy<Value = Outcome> {
    prop_oneof![conclusive(), reason().prop_map(Outcome::Inconclusive)]
}

fn phases() -> impl Strategy<Value = Phases> {
    let phase = || option::of(us());
    (phase(), phase(), phase(), phase(), phase()).prop_map(
        |(dns, connect, tls, first_byte, transfer)| Phases {
            dns,
            connect,
            tls,
            first_byte,
            transfer,
        },
    )
}

prop_compose! {
    fn step()(
        name in "[ -~]{0,30}",
        outcome in option::of(proptest::sample::select(OutcomeKind::ALL.to_vec())),
        status_code in option::of(any::<u16>()),
        micros in option::of(any::<u64>()),
    ) -> StepResult {
        StepResult { name, outcome, status_code, duration: micros.map(Duration::from_micros) }
    }
}

fn observation() -> impl Strategy<Value = Observation> {
    (
        option::of(any::<u16>()),
        "[ -~]{0,30}",
        vec("[ -~]{0,30}", 0..4),
        option::of(past()),
        vec(step(), 0..3),
    )
        .prop_map(|(status_code, text, lines, not_after, steps)| Observation {
            status_code,
            address: text.clone(),
            body_excerpt: text.clone(),
            assertions: lines.clone(),
            redirects: lines,
            certificate_not_after: not_after,
            hint: text,
            steps,
        })
}

fn run() -> impl Strategy<Value = Run> {
    prop_oneof![
        past().prop_map(Run::Slot),
        (any::<u64>(), any::<u32>()).prop_map(|(nonce, n)| Run::OnDemand { nonce, n }),
    ]
}

fn result() -> impl Strategy<Value = CheckResult> {
    let spans = (us(), us());
    (
        monitor(),
        run(),
        any::<u64>(),
        past(),
        spans,
        outcome(),
        phases(),
        (
            option::of(observation()),
            option::of(certificate()),
            option::of(trace()),
        ),
    )
        .prop_map(
            |(
                monitor,
                run,
                check_hash,
                started,
                (duration, lateness),
                outcome,
                phases,
                observed,
            )| {
                let (observed, certificate, trace) = observed;
                CheckResult {
                    monitor,
                    agent: AGENT,
                    run,
                    check_hash: CheckHash(check_hash),
                    started,
                    duration,
                    lateness,
                    outcome,
                    phases,
                    observation: observed.map(Box::new),
                    certificate,
                    trace: trace.map(std::sync::Arc::new),
                }
            },
        )
}

fn trace() -> impl Strategy<Value = CheckTrace> {
    let certificate =
        (any::<u64>(), "[a-z.]{0,20}", past()).prop_map(|(fingerprint, name, end)| {
            ServerCertificate {
                fingerprint,
                issuer: format!("CA of {name}"),
                subject: name,
                not_after: end.floor(Duration::from_secs(1)),
            }
        });
    let phases = vec![
        Phase::Dns,
        Phase::Connect,
        Phase::Tls,
        Phase::FirstByte,
        Phase::Transfer,
    ];
    (
        option::of(any::<(std::net::IpAddr, u16)>()),
        option::of(certificate),
        any::<(Option<u16>, u32)>(),
        option::of(proptest::sample::select(phases)),
    )
        .prop_map(
            |(address, certificate, (status, redirects), phase)| CheckTrace {
                address: address.map(Into::into),
                certificate,
                status,
                redirects,
                phase,
            },
        )
}

fn certificate() -> impl Strategy<Value = Expiry> {
    (past(), 0..1_000_u32, "[a-z. ]{0,20}", any::<bool>()).prop_map(|(from, days, name, is_ca)| {
        let not_before = from.floor(Duration::from_secs(1));
        let not_after = not_before + Duration::from_secs(86_400) * days;
        let validity = Validity {
            not_after,
            not_before,
        };
        match days % 4 {
            0 => Expiry::of_domain(not_after),
            1 => Expiry::new(validity, &name, is_ca)
                .with_revocation(Some(&Revocation::new(not_before, "a.example"))),
            _ => Expiry::new(validity, &name, is_ca),
        }
    })
}

fn entry() -> impl Strategy<Value = SummaryEntry> {
    (
        monitor(),
        any::<u64>(),
        conclusive(),
        ms(),
        1..1000_u32,
        ms(),
        option::of(ms()),
    )
        .prop_map(
            |(monitor, check_hash, outcome, age, streak_length, longer, other_age)| SummaryEntry {
                monitor,
                check_hash: CheckHash(check_hash),
                outcome,
                age,
                streak_length,
                run_age: age + longer,
                other_age,
            },
        )
}

fn position() -> impl Strategy<Value = Position> {
    (any::<u64>(), any::<[u8; 16]>(), any::<u64>(), any::<u64>()).prop_map(
        |(scope, epoch, revision, digest)| Position {
            scope,
            epoch: Epoch::from_bytes(epoch),
            revision,
            digest: AssignmentDigest::from_u64(digest),
        },
    )
}

pub(super) fn http() -> impl Strategy<Value = HttpSpec> {
    let lists = (vec("[a-z]{1,9}", 0..3), vec("[a-z]{1,9}", 0..3));
    let latency = (
        option::of(4000..9000_u64),
        option::of(1..2000_u64),
        option::of(2000..4000_u64),
    );
    let auth = option::of(("[a-z]{1,5}", "[!-~]{1,9}"));
    let last = (
        option::of(0..20_u32),
        any::<bool>(),
        proptest::sample::select(vec![
            ("any", ""),
            ("4", "192.0.2.1"),
            ("6", "[2001:db8::1]:8443"),
        ]),
    );
    (lists, latency, auth, option::of("[ -~]{1,9}"), last).prop_map(
        |(
            (texts, headers),
            (max, warning, critical),
            auth,
            body,
            (redirects, insecure, (ip, connect_to)),
        )| {
            let headers: Vec<String> = headers
                .iter()
                .map(|name| format!("x-{name}: value of {name}"))
                .collect();
            let latency = warning
                .into_iter()
                .chain(critical.filter(|_| warning.is_some()));
            let draft = HttpDraft {
                url: Some("https://example.com/health?key=secret&x".to_owned()),
                method: Some(if body.is_some() { "POST" } else { "GET" }.to_owned()),
                header: Some(headers.clone()),
                body,
                expect_status: Some("200,302,400-404".to_owned()),
                contains: Some(texts.clone()),
                not_contains: Some(texts.clone()),
                matches: Some(texts.iter().map(|text| format!("^{text}$")).collect()),
                not_matches: Some(texts.clone()),
                json: Some(
                    texts
                        .iter()
                        .map(|text| format!("$.{text} == \"ok\""))
                        .collect(),
                ),
                expect_header: Some(headers),
                max_latency: max.map(Duration::from_millis),
                degraded_latency: Some(latency.map(Duration::from_millis).collect()),
                follow_redirects: redirects,
                insecure: Some(insecure),
                basic: auth.map(|(user, password)| format!("{user}:{password}").into()),
                bearer: None,
                oauth: Default::default(),
                ip: Some(ip.to_owned()),
                connect_to: Some(connect_to.to_owned()),
                resolver: (!insecure).then(|| "tcp://192.0.2.53".to_owned()),
                proxy: (insecure && connect_to.is_empty()).then(|| "socks5://a:b@proxy".into()),
                // None, the default, or thresholds.
                cert_warn: redirects.map(|n| vec![Duration::from_secs(3_600) * n]),
                cert_min_validity: redirects.map(|n| Duration::from_hours(24) * n),
                certificates: CustomCertificatesDraft::default(),
            };
            draft.check(None).expect("the draft is valid")
        },
    )
}

fn assigned() -> impl Strategy<Value = Assigned> {
    let numbers = (1..10_u16, 1..4_u16, any::<u64>(), any::<u64>());
    (monitor(), numbers, 100..10_000_u64, http()).prop_map(
        |(monitor, (regions, replicas, check_hash, spec_hash), timeout, http)| {
            Assigned::Known(Assignment {
                project: 0,
                monitor,
                check_hash: CheckHash(check_hash),
                spec_hash,
                interval: Duration::from_millis(timeout * 3),
                place: Place::new(regions - 1, regions, replicas - 1, replicas).unwrap(),
                check: check(http, timeout),
            })
        },
    )
}

fn check(http: HttpSpec, timeout: u64) -> std::sync::Arc<CheckSpec> {
    std::sync::Arc::new(CheckSpec {
        kind: vigilmon_common::monitor::Kind::Http(Box::new(http)),
        timeout: Duration::from_millis(timeout),
        public_only: timeout.is_multiple_of(2),
        invert: timeout.is_multiple_of(3),
    })
}

fn hello() -> impl Strategy<Value = Hello> {
    let waiting = (any::<u64>(), any::<u64>(), ms());
    (
        "[a-z][a-z0-9]{0,20}",
        any::<[u8; 16]>(),
        any::<(u32, u32)>(),
        option::of(position()),
        waiting,
    )
        .prop_map(
            |(name, boot, (oldest, newest), have, (results, bytes, oldest_age))| Hello {
                name: Name::parse(&name).unwrap(),
                boot: BootId::from_bytes(boot),
                build: "0.1.0".to_owned(),
                protocols: Protocols { oldest, newest },
                capabilities: vec!["http".to_owned()],
                region: Region::parse("us-east").unwrap(),
                have,
                waiting: Waiting {
                    results,
                    bytes,
                    oldest_age,
                },
                clock: SENT,
            },
        )
}

fn health() -> impl Strategy<Value = Health> {
    let counts = (
        any::<u32>(),
        any::<u32>(),
        any::<u64>(),
        any::<u64>(),
        any::<u64>(),
    );
    let clock = (past(), any::<i64>()).prop_map(|(system_time, lead_millis)| ClockReport {
        system_time,
        lead_millis,
    });
    let clock = proptest::option::of(clock);
    (counts, us(), vec(reason(), 0..3), clock).prop_map(
        |((running, waiting, started, skipped, unacked), lateness_max, faults, clock)| Health {
            running,
            waiting,
            started,
            skipped,
            lateness_max,
            unacked,
            faults,
            clock,
        },
    )
}

fn gap() -> impl Strategy<Value = Gap> {
    let why = proptest::sample::select(vec![GapReason::Missed, GapReason::Overflow]);
    (monitor(), past(), ms(), any::<u64>(), why).prop_map(|(monitor, to, longer, count, why)| Gap {
        monitor,
        from: to - longer,
        to,
        count,
        reason: why,
    })
}

fn reject() -> impl Strategy<Value = Reject> {
    let why = proptest::sample::select(vec![
        MonitorRejectionReason::Unsupported,
        MonitorRejectionReason::AddressDenied,
        MonitorRejectionReason::Limit,
        MonitorRejectionReason::Invalid,
    ]);
    (monitor(), why, "[ -~]{0,30}").prop_map(|(monitor, why, text)| Reject {
        monitor,
        reason: why,
        text,
    })
}

pub(super) fn agent_message() -> impl Strategy<Value = AgentMessage> {
    prop_oneof![
        hello().prop_map(AgentMessage::Hello),
        (vec(entry(), 0..4), any::<bool>(), any::<u64>()).prop_map(
            |(entries, last, request_id)| AgentMessage::Summary {
                entries,
                last,
                request_id
            }
        ),
        (1..u64::MAX / 2, vec(result(), 0..4)).prop_map(|(first_seq, results)| {
            AgentMessage::Results(Batch {
                first_seq,
                sent: SENT,
                agent_clock: Some(SENT),
                results,
                unreadable: Vec::new(),
            })
        }),
        (option::of(position()), health()).prop_map(|(have, health)| {
            AgentMessage::Keepalive(Keepalive {
                clock: SENT,
                have,
                health,
            })
        }),
        (position(), vec(reject(), 0..3))
            .prop_map(|(applied, rejects)| AgentMessage::AssignmentAck { applied, rejects }),
        gap().prop_map(AgentMessage::Gap),
        (
            any::<u64>(),
            prop_oneof![result().prop_map(Ok), reason().prop_map(Err)]
        )
            .prop_map(|(nonce, response)| AgentMessage::CheckResponse {
                nonce,
                response: response.map(Box::new),
            }),
        Just(AgentMessage::RequestSnapshot),
    ]
}
