//! The coordinator's CPU time for decoding, evaluating, storing and acknowledging results.
//!
//! A second process acts as an agent with many monitors, and sends full batches over loopback TLS
//! at a constant rate.

use std::collections::VecDeque;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use vigilmon_common::session::agent::BATCH_MAX;
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_message::Message as FromAgent;
use vigilmon_proto::v1::agent_service_client::AgentServiceClient;
use vigilmon_proto::v1::coordinator_message::Message as ToAgent;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};

use crate::api::{self, authorized};
use crate::baseline;
use crate::usage::cpu;

const REGION: &str = "load";
const MONITORS: usize = 1000;
/// Results per second. `scale` and `postgres` measure lower rates.
const RATE: u64 = 60_000;
const SPAN: Duration = Duration::from_secs(10);
/// How often the sender checks whether a batch is due.
const TICK: Duration = Duration::from_millis(2);

pub(crate) fn print() {
    println!("\nresults through the coordinator ({MONITORS} monitors, batches of {BATCH_MAX}):");
    if let Some(build) = Build::baseline() {
        let builds = [Build::Current, build];
        baseline::compare("results per CPU-second", builds, |build| measure(*build));
    } else {
        measure(Build::Current);
    }
}

/// Prints and returns the results per CPU-second of a new coordinator.
fn measure(build: Build) -> f64 {
    let mut up = Up::start(&Options::new().build(build));
    let coordinator = up.process().id();
    let mut agent = wait_for(Agent::start(&up));
    let (start, before) = (Instant::now(), cpu(coordinator));
    let acked = wait_for(agent.run(RATE, SPAN)) as f64;
    let per_cpu = acked / (cpu(coordinator) - before);
    println!(
        "  {build}: {RATE}/s sent, {:.0}/s acknowledged: {per_cpu:.0} per CPU-second   (target >= 300000)",
        acked / start.elapsed().as_secs_f64(),
    );
    per_cpu
}

async fn add_monitors(up: &Up, channel: Channel) {
    let token = api::token(up);
    let second = prost_types::Duration {
        seconds: 1,
        nanos: 0,
    };
    let http = v1::HttpSpec {
        url: "http://127.0.0.1:9/".to_owned(),
        ..Default::default()
    };
    let spec = v1::MonitorSpec {
        interval: Some(second),
        timeout: Some(second),
        regions: vec![REGION.to_owned()],
        kind: Some(v1::monitor_spec::Kind::Http(http)),
        ..Default::default()
    };
    let specs = (0..MONITORS).map(|n| (format!("load-{n}"), spec.clone()));
    api::add_monitors(channel, &token, specs).await;
}

/// A simulated agent.
pub(crate) struct Agent {
    outbound: mpsc::Sender<v1::AgentMessage>,
    inbound: tonic::Streaming<v1::CoordinatorMessage>,
    monitors: Vec<(Bytes, u64)>,
    next: usize,
    sent: u64,
    acked: u64,
    credits: u64,
}

impl Agent {
    /// Adds monitors to a coordinator, and joins it as their agent.
    pub(crate) async fn start(up: &Up) -> Self {
        let token = up.cli().ok(&["agent", "token", "add", "--region", REGION]);
        let channel = api::connect(up).await;
        add_monitors(up, channel.clone()).await;
        Self::join(channel, token.trim()).await
    }

    /// Connects and receives the assignment.
    async fn join(channel: Channel, token: &str) -> Self {
        let (outbound, queue) = mpsc::channel(1024);
        let mut client = AgentServiceClient::new(channel);
        let hello = v1::Hello {
            name: "load".to_owned(),
            boot_id: vec![7; 16].into(),
            build: "bench".to_owned(),
            protocol_min: 1,
            protocol_max: 1,
            capabilities: vec!["http".to_owned()],
            region: REGION.to_owned(),
            wall_clock_ms: wall_clock(),
            ..Default::default()
        };
        let first = v1::AgentMessage {
            message: Some(FromAgent::Hello(hello)),
        };
        outbound.send(first).await.expect("the stream is open");
        let opened = client
            .session(authorized(ReceiverStream::new(queue), token))
            .await;
        let inbound = opened.expect("the session is accepted").into_inner();
        let mut agent = Self {
            outbound,
            inbound,
            monitors: vec![],
            next: 0,
            sent: 0,
            acked: 0,
            credits: 0,
        };
        while agent.monitors.len() < MONITORS {
            agent.handle_next_message().await;
        }
        agent
    }

    async fn handle_next_message(&mut self) {
        let received = self
            .inbound
            .message()
            .await
            .expect("the session stream has no error")
            .expect("the coordinator keeps the stream open");
        match received.message.expect("the message has a payload") {
            ToAgent::Welcome(welcome) => {
                self.credits = welcome.credits.into();
                let done = v1::VoteSummary {
                    last: true,
                    ..Default::default()
                };
                self.send(FromAgent::VoteSummary(done)).await;
            }
            ToAgent::SnapshotBegin(begin) => self.ack_assignment(begin.state).await,
            ToAgent::SnapshotPart(part) => self.add_assignments(part.monitors),
            ToAgent::Delta(delta) => {
                self.add_assignments(delta.upserts);
                self.ack_assignment(delta.state).await;
            }
            ToAgent::Ack(ack) => {
                assert!(ack.refused.is_empty(), "refused: {:?}", ack.refused);
                self.acked = ack.seq;
                self.credits = ack.credits.into();
            }
            ToAgent::Pulse(_) => {
                let keepalive = v1::AgentPulse {
                    wall_clock_ms: wall_clock(),
                    ..Default::default()
                };
                self.send(FromAgent::Pulse(keepalive)).await;
            }
            _ => {}
        }
    }

    fn add_assignments(&mut self, monitors: Vec<v1::Assignment>) {
        self.monitors
            .extend(monitors.into_iter().map(|one| (one.monitor, one.meaning)));
    }

    async fn ack_assignment(&mut self, state: Option<v1::AssignmentState>) {
        self.send(FromAgent::AssignmentAck(v1::AssignmentAck {
            applied: state,
            rejected: vec![],
        }))
        .await;
    }

    async fn send(&mut self, message: FromAgent) {
        let message = v1::AgentMessage {
            message: Some(message),
        };
        self.outbound
            .send(message)
            .await
            .expect("the session stream has no error");
    }

    /// Sends `rate` results per second for `span`. Returns their number once all are acknowledged.
    pub(crate) async fn run(&mut self, rate: u64, span: Duration) -> u64 {
        let (start, first) = (Instant::now(), self.sent);
        let mut tick = tokio::time::interval(TICK);
        let mut due = VecDeque::new();
        loop {
            tokio::select! {
                _ = tick.tick() => {
                    let by_now = start.elapsed().min(span).as_millis() as u64 * rate / 1000;
                    while self.sent + due.len() as u64 * BATCH_MAX as u64 + BATCH_MAX as u64 <= first + by_now {
                        due.push_back(());
                    }
                    while !due.is_empty() && self.sent + BATCH_MAX as u64 <= self.acked + self.credits {
                        due.pop_front();
                        self.send_batch().await;
                    }
                    if start.elapsed() >= span && due.is_empty() && self.acked == self.sent {
                        return self.sent - first;
                    }
                }
                () = self.handle_next_message() => {}
            }
        }
    }

    async fn send_batch(&mut self) {
        let slot = wall_clock();
        let mut results = Vec::with_capacity(BATCH_MAX);
        for _ in 0..BATCH_MAX {
            let (monitor, check_hash) = &self.monitors[self.next];
            self.next = (self.next + 1) % self.monitors.len();
            results.push(v1::Result {
                monitor: monitor.clone(),
                meaning: *check_hash,
                run: Some(v1::result::Run::SlotMs(slot)),
                age_ms: 1,
                took_us: 12_345,
                lateness_us: 200,
                outcome: v1::Outcome::Up.into(),
                phases: Some(v1::Phases {
                    dns_us: Some(300),
                    connect_us: Some(4000),
                    first_byte_us: Some(8000),
                    transfer_us: Some(45),
                    ..Default::default()
                }),
                ..Default::default()
            });
        }
        let batch = v1::ResultBatch {
            wall_clock_ms: None,
            first_seq: self.sent + 1,
            results,
        };
        self.sent += BATCH_MAX as u64;
        self.send(FromAgent::Results(batch)).await;
    }
}

fn wall_clock() -> i64 {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("the clock is after 1970");
    i64::try_from(now.as_millis()).expect("the timestamp fits in an i64")
}
