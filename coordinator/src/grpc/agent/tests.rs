//! The agent service on a complete engine, with agents that tests script message by message.

use std::net::SocketAddr;

use tokio_stream::wrappers::TcpListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::Code;
use tonic::transport::{Channel, Server};
use vigilmon_common::id::{BootId, Epoch, MonitorId};
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::assignment::Assigned;
use vigilmon_common::session::messages::{
    AgentMessage, Batch, CloseReason, CoordinatorMessage, Hello, PROTOCOLS, Sync, Target, Waiting,
    Welcome,
};
use vigilmon_common::time::Time;
use vigilmon_engine::engine;
use vigilmon_engine::engine::{Actor, Handle, NoopNotifier, Options};
use vigilmon_engine::metrics::Metrics;
use vigilmon_proto::convert::session::{
    agent_message_to_wire, batch_to_wire, coordinator_message_from_wire,
};
use vigilmon_proto::v1::agent_service_client::AgentServiceClient;
use vigilmon_proto::v1::agent_service_server::AgentServiceServer;
use vigilmon_runtime::clock::{SharedClock, SystemClock};
use vigilmon_store::{ResultQuery, Stores, memory};

use super::*;
use crate::grpc::tests::fixture::start_engine;

mod results;
mod sessions;

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A coordinator that serves only the agent service.
struct Fixture {
    engine: Handle,
    address: SocketAddr,
    clock: SharedClock,
    servers: Supervisor,
}

/// An agent that a test scripts message by message.
struct Agent {
    client: AgentServiceClient<Channel>,
    token: String,
    out: mpsc::Sender<v1::AgentMessage>,
    messages: Streaming<v1::CoordinatorMessage>,
    clock: SharedClock,
}

fn region(id: &str) -> Region {
    Region::parse(id).unwrap()
}

fn boot(n: u8) -> BootId {
    BootId::from_bytes([n; 16])
}

impl Fixture {
    async fn build() -> Self {
        Self::build_on(memory::stores(Epoch::from_bytes([1; 16]))).await
    }

    async fn build_on(stores: Stores) -> Self {
        let clock = SystemClock::shared();
        let tasks = Supervisor::new(CancellationToken::new());
        let options = Options {
            stores,
            clock: Arc::clone(&clock),
            notifier: Arc::new(NoopNotifier),
            metrics: Arc::new(Metrics::new()),
            owners: 2,
            public_url: "http://127.0.0.1:8440".to_owned(),
            probe_addresses: None,
            bodies_max: vigilmon_common::heartbeat::BODIES_TOTAL_MAX,
            intake: engine::IntakeStatus::default(),
        };
        let engine = start_engine(options, &tasks).await;
        let servers = Supervisor::new(CancellationToken::new());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let service = AgentServiceServer::new(AgentSessions::new(engine.clone(), servers.clone()));
        tasks.spawn("service", Policy::Critical, async move {
            let incoming = TcpListenerStream::new(listener);
            Server::builder()
                .add_service(service)
                .serve_with_incoming(incoming)
                .await?;
            Ok(())
        });
        Self {
            engine,
            address,
            clock,
            servers,
        }
    }

    async fn token(&self, region_id: &str) -> (AgentTokenRecord, String) {
        let actor = Actor::coordinator();
        let created = self
            .engine
            .create_agent_token(actor, region(region_id), String::new(), None);
        created.await.unwrap()
    }

    async fn monitor(&self, regions: &[&str]) -> MonitorId {
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(
                HttpDraft {
                    url: Some("https://api.example.org/health".to_owned()),
                    ..HttpDraft::default()
                }
                .into(),
            ),
            regions: Some(regions.iter().map(|&r| r.to_owned()).collect()),
            ..MonitorDraft::default()
        };
        let actor = Actor::coordinator();
        self.engine.create_monitor(actor, draft).await.unwrap().id
    }

    async fn client(&self) -> AgentServiceClient<Channel> {
        let endpoint = Channel::from_shared(format!("http://{}", self.address)).unwrap();
        AgentServiceClient::new(endpoint.connect().await.unwrap())
    }

    async fn dial(&self, token: &str) -> Result<Agent, Status> {
        let mut client = self.client().await;
        let (out, messages) = mpsc::channel(64);
        let messages = client
            .session(with_bearer_token(token, ReceiverStream::new(messages)))
            .await?;
        Ok(Agent {
            client,
            token: token.to_owned(),
            out,
            messages: messages.into_inner(),
            clock: Arc::clone(&self.clock),
        })
    }

    /// Establishes a session and returns the agent with its `Welcome`.
    async fn agent(&self, token: &str, region_id: &str, boot: BootId) -> (Agent, Welcome) {
        let mut agent = self.dial(token).await.unwrap();
        agent.hello(region_id, boot).await;
        let CoordinatorMessage::Welcome(welcome) = agent.next().await else {
            panic!("the first message is a welcome")
        };
        (agent, welcome)
    }

    async fn stored(&self, monitor: MonitorId) -> usize {
        let query = ResultQuery {
            monitor,
            region: None,
            from: Time::EPOCH,
            to: Time::FAR_FUTURE,
            limit: 100,
        };
        let history = &self.engine.stores().history;
        history.results(&query).await.unwrap().len()
    }
}

impl Agent {
    async fn send(&self, message: &AgentMessage) {
        let wire = agent_message_to_wire(message, self.clock.now());
        self.out.send(wire).await.unwrap();
    }

    async fn hello(&self, region_id: &str, boot: BootId) {
        let hello = AgentMessage::Hello(Hello {
            name: Name::parse("probe-1").unwrap(),
            boot,
            build: "0.1.0".to_owned(),
            protocols: PROTOCOLS,
            capabilities: vec!["http".to_owned()],
            region: region(region_id),
            have: None,
            waiting: Waiting::default(),
            clock: self.clock.now(),
        });
        self.send(&hello).await;
    }

    async fn results(&self, first_seq: u64, results: Vec<CheckResult>) {
        let batch = self.batch(first_seq, results);
        self.send(&AgentMessage::Results(batch)).await;
    }

    fn batch(&self, first_seq: u64, results: Vec<CheckResult>) -> Batch {
        Batch {
            agent_clock: None,
            first_seq,
            sent: self.clock.now(),
            results,
            unreadable: Vec::new(),
        }
    }

    fn result(&self, monitor: MonitorId, outcome: Outcome) -> CheckResult {
        let started = self.clock.now();
        CheckResult {
            monitor,
            agent: AgentId::from_bytes([0; 16]),
            run: Run::Slot(started),
            check_hash: vigilmon_common::monitor::CheckHash(1),
            started,
            duration: Duration::from_millis(5),
            lateness: Duration::ZERO,
            outcome,
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        }
    }

    async fn try_next(&mut self) -> Result<Option<CoordinatorMessage>, Status> {
        let next = tokio::time::timeout(TEST_TIMEOUT, self.messages.message()).await;
        let wire = next.expect("a message arrives before the timeout")?;
        Ok(wire.map(|wire| coordinator_message_from_wire(wire).unwrap()))
    }

    async fn next(&mut self) -> CoordinatorMessage {
        self.try_next()
            .await
            .unwrap()
            .expect("the stream is still open")
    }

    /// Skips messages until the closure returns a value.
    async fn until<T>(&mut self, extract: impl Fn(CoordinatorMessage) -> Option<T>) -> T {
        loop {
            if let Some(found) = extract(self.next().await) {
                return found;
            }
        }
    }

    async fn assignment(&mut self) -> Vec<Assigned> {
        let mut all = Vec::new();
        loop {
            match self.next().await {
                CoordinatorMessage::SnapshotPart(part) => all.extend(part),
                CoordinatorMessage::SnapshotEnd => return all,
                _ => {}
            }
        }
    }

    async fn rejection(&mut self) -> Status {
        loop {
            match self.try_next().await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("the stream ended without a status"),
                Err(status) => return status,
            }
        }
    }
}

fn with_bearer_token<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let bearer = format!("Bearer {token}").parse().unwrap();
    request.metadata_mut().insert("authorization", bearer);
    request
}

fn down() -> Outcome {
    Outcome::Down(Reason::new(
        ReasonCode::HttpStatus,
        "503 Service Unavailable",
    ))
}

fn ack(message: CoordinatorMessage) -> Option<vigilmon_common::session::messages::Ack> {
    match message {
        CoordinatorMessage::Ack(ack) => Some(ack),
        _ => None,
    }
}

fn close_reason(message: CoordinatorMessage) -> Option<CloseReason> {
    match message {
        CoordinatorMessage::GoAway { why, .. } => Some(why),
        _ => None,
    }
}
