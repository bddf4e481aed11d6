//! The cost of evaluating a result, compared with decoding it.

use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

use prost::Message;
use vigilmon_common::decide::{AgentStatus, Durable, Input, MonitorState};
use vigilmon_common::id::{AgentId, Epoch, MonitorId};
use vigilmon_common::monitor::{
    CompactMonitor, HttpDraft, Monitor, MonitorDraft, ValidationContext,
};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Observation, Phases, Run};
use vigilmon_common::time::Time;
use vigilmon_common::trace::{CheckTrace, Phase};
use vigilmon_proto::convert::result::{result_from_wire, result_to_wire};
use vigilmon_proto::v1;
use vigilmon_tests::up::REGIONS;

const MONITORS: usize = 1000;
const ITERATIONS: usize = 1500;
const CHECK_DURATION: Duration = Duration::from_millis(20);

pub(crate) fn print() {
    println!(
        "\nDeciding a result, of {MONITORS} monitors in 3 regions (target: at most 1 × decoding)"
    );
    measure("all up", &Outcome::Up);
    measure(
        "all down",
        &Outcome::Down(Reason::new(
            ReasonCode::HttpStatus,
            "503 Service Unavailable",
        )),
    );
}

fn measure(name: &str, outcome: &Outcome) {
    let url = Some("https://example.com/health".to_owned());
    let draft = MonitorDraft {
        name: Some("site".to_owned()),
        kind: Some(
            HttpDraft {
                url,
                ..HttpDraft::default()
            }
            .into(),
        ),
        regions: Some(REGIONS.map(str::to_owned).into()),
        ..MonitorDraft::default()
    };
    let (mut now, mut effects) = (Time::from_secs(1_800_000_000), Vec::new());
    let monitor = Monitor::new(
        MonitorId::from_bytes([1; 16]),
        draft.check(&ValidationContext::default()).unwrap(),
        now,
    );
    let agents = [1, 2, 3].map(|n| AgentId::from_bytes([n; 16]));
    let mut state = MonitorState::new(
        &CompactMonitor::shared(&monitor),
        Durable::default(),
        Epoch::from_bytes([1; 16]),
        Arc::default(),
        now,
    );
    for (agent, region) in agents.into_iter().zip(monitor.spec.regions.clone()) {
        state
            .on(
                Input::Agent {
                    agent,
                    region,
                    status: AgentStatus::Connected,
                },
                now,
                &mut effects,
            )
            .unwrap();
    }
    let mut states = vec![state; MONITORS];
    let (mut decoding, mut deciding) = (Duration::ZERO, Duration::ZERO);
    let mut results = Vec::with_capacity(MONITORS);
    for agent in agents.into_iter().cycle().take(ITERATIONS) {
        now = now + monitor.spec.interval / 3;
        let result = CheckResult {
            monitor: monitor.id,
            agent,
            run: Run::Slot(now),
            check_hash: monitor.spec.check_hash(),
            started: now - CHECK_DURATION,
            duration: CHECK_DURATION,
            lateness: Duration::ZERO,
            outcome: outcome.clone(),
            phases: Phases {
                connect: Some(CHECK_DURATION / 2),
                first_byte: Some(CHECK_DURATION / 2),
                ..Phases::default()
            },
            // The minimal observation of a failure, without a body excerpt.
            observation: outcome.is_down().then(|| {
                Box::new(Observation {
                    status_code: Some(503),
                    address: "192.0.2.10:443".to_owned(),
                    assertions: vec!["status 2xx: failed, was 503".to_owned()],
                    ..Observation::default()
                })
            }),
            certificate: None,
            trace: Some(Arc::new(CheckTrace {
                address: Some(([192, 0, 2, 10], 443).into()),
                status: Some(if outcome.is_down() { 503 } else { 200 }),
                phase: Some(Phase::Transfer),
                ..CheckTrace::default()
            })),
        };
        let bytes = bytes::Bytes::from(result_to_wire(&result, now).encode_to_vec());
        results.clear();
        let began = Instant::now();
        for _ in 0..MONITORS {
            let wire = v1::Result::decode(black_box(bytes.clone())).unwrap();
            results.push(result_from_wire(wire, agent, now).unwrap());
        }
        let decoded = Instant::now();
        for (state, result) in states.iter_mut().zip(&results) {
            state.on(Input::Result(result), now, &mut effects).unwrap();
            effects.clear();
        }
        decoding += decoded - began;
        deciding += decoded.elapsed();
    }
    assert_eq!(states[0].incident().is_some(), outcome.is_down());
    let each = deciding / (MONITORS * ITERATIONS) as u32;
    println!(
        "  {name:9} {each:>6?}  {:.2} × decoding",
        deciding.div_duration_f64(decoding)
    );
}
