//! A coordinator's engine and gRPC server in this process, reached over a loopback socket.

use std::sync::Arc;
use std::time::Duration;

use axum::response::IntoResponse;
use futures_util::FutureExt;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::TcpListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataValue;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status, Streaming, async_trait};
use tower::ServiceExt;
use vigilmon_api::api::Gateway;
use vigilmon_api::web_sessions::WebSessions;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::decide::Constants;
use vigilmon_common::id::{AgentId, BootId, Epoch, MonitorId, SessionId};
use vigilmon_common::monitor::{CAPABILITIES, CheckHash};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::redact::Secret;
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::messages::CheckNow;
use vigilmon_common::storage::retention::Retention;
use vigilmon_common::time::Time;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::engine;
use vigilmon_engine::engine::{
    Actor, ConnectingAgent, Handle, NewApiToken, NoopNotifier, SESSION_QUEUE, ToAgent,
};
use vigilmon_engine::metrics::Metrics;
use vigilmon_engine::smtp::Smtp;
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_service_server::AgentService;
use vigilmon_runtime::clock::{SharedClock, SystemClock};
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::memory;
use vigilmon_store::secret::SecretKey;

use crate::grpc::{Api, ServerInfo, router, serve};

pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// The session ID of every fake agent.
const SESSION: SessionId = SessionId::from_bytes([2; 16]);

pub(crate) struct Fixture {
    pub(crate) engine: Handle,
    pub(crate) gateway: Gateway,
    pub(crate) sessions: WebSessions,
    pub(crate) token: String,
    pub(super) channel: Channel,
    tasks: Supervisor,
}

impl Fixture {
    pub(super) async fn start() -> Self {
        Self::start_with_clock(SystemClock::shared()).await
    }

    pub(crate) async fn start_with_clock(clock: SharedClock) -> Self {
        let tasks = Supervisor::new(CancellationToken::new());
        let options = engine::Options {
            stores: memory::stores(Epoch::from_bytes([1; 16])),
            clock,
            notifier: Arc::new(NoopNotifier),
            metrics: Arc::new(Metrics::new()),
            owners: 2,
            public_url: "http://127.0.0.1:8440".to_owned(),
            probe_addresses: None,
            bodies_max: vigilmon_common::heartbeat::BODIES_TOTAL_MAX,
            intake: engine::IntakeStatus::default(),
        };
        let engine = start_engine(options, &tasks).await;
        let actor = Actor::coordinator();
        let created = engine
            .create_api_token(actor, NewApiToken::admin("tester"))
            .await;
        let (_, token) = created.expect("the API token is created");
        let api = Api {
            engine: engine.clone(),
            public_url: "http://127.0.0.1:8440/".into(),
            key: key(),
            channels: Arc::new(checker()),
            server_info: ServerInfo::default(),
            stop: tasks.stop_token(),
            web_sessions: WebSessions::default(),
            demo: None,
        };
        let sessions = api.web_sessions.clone();
        let gateway = Gateway::new(api);
        let router = router(gateway.clone(), NoAgents, true)
            .await
            .expect("the router is built");
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a free port is available");
        let address = listener
            .local_addr()
            .expect("the listener has a local address");
        let stop = tasks.stop_token();
        tasks.spawn("grpc", Policy::Critical, async move {
            let incoming = TcpListenerStream::new(listener);
            let handler = move |request| {
                router
                    .clone()
                    .oneshot(request)
                    .map(IntoResponse::into_response)
            };
            serve(handler, incoming, stop.cancelled_owned()).await
        });
        let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("a URL");
        let channel = endpoint.connect().await.expect("the server listens");
        Self {
            engine,
            gateway,
            sessions,
            token,
            channel,
            tasks,
        }
    }

    pub(super) fn with_token(&self, token: &str) -> InterceptedService<Channel, Bearer> {
        InterceptedService::new(self.channel.clone(), Bearer(format!("Bearer {token}")))
    }

    pub(super) fn authorized(&self) -> InterceptedService<Channel, Bearer> {
        self.with_token(&self.token)
    }

    /// Connects an agent with all capabilities.
    pub(crate) async fn agent(&self, region: &str) -> FakeAgent {
        self.agent_with_capabilities(region, CAPABILITIES).await
    }

    /// Connects an agent with only the given capabilities.
    pub(super) async fn agent_with_capabilities(
        &self,
        region: &str,
        capabilities: &[&str],
    ) -> FakeAgent {
        let region = Region::parse(region).unwrap();
        let actor = Actor::coordinator();
        let created = self
            .engine
            .create_agent_token(actor, region.clone(), String::new(), None)
            .await;
        let (token, _) = created.unwrap();
        let connecting = ConnectingAgent {
            token: token.id,
            name: Name::parse(&format!("{region}-1")).unwrap(),
            region: region.clone(),
            boot: BootId::from_bytes([1; 16]),
            build: "test".to_owned(),
            capabilities: capabilities.iter().map(ToString::to_string).collect(),
            session: SESSION,
        };
        let id = connecting.agent();
        let (sender, inbox) = mpsc::channel(SESSION_QUEUE);
        self.engine.connect(connecting, None, sender).await.unwrap();
        FakeAgent {
            id,
            region,
            inbox,
            engine: self.engine.clone(),
        }
    }

    pub(crate) async fn stop(self) {
        drop(self.channel);
        assert!(
            self.tasks.shut_down(TEST_TIMEOUT).await,
            "all tasks stop before the timeout"
        );
    }
}

pub(crate) struct FakeAgent {
    pub(super) id: AgentId,
    region: Region,
    inbox: mpsc::Receiver<ToAgent>,
    engine: Handle,
}

impl FakeAgent {
    /// Ends the agent's session.
    pub(super) async fn disconnect(&self) {
        self.engine.disconnect(self.id, SESSION).await;
    }

    /// Waits for the next on-demand check request.
    pub(super) async fn next_check_request(&mut self) -> CheckNow {
        loop {
            let next = tokio::time::timeout(TEST_TIMEOUT, self.inbox.recv()).await;
            match next.expect("the engine requests a check before the timeout") {
                Some(ToAgent::CheckNow(request)) => return request,
                Some(_) => {}
                None => panic!("the session was closed"),
            }
        }
    }

    pub(crate) fn result(
        &self,
        monitor: MonitorId,
        check_hash: CheckHash,
        started: Time,
        outcome: Outcome,
    ) -> CheckResult {
        CheckResult {
            monitor,
            agent: self.id,
            run: Run::Slot(started),
            check_hash,
            started,
            duration: Duration::from_millis(20),
            lateness: Duration::ZERO,
            outcome,
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        }
    }

    pub(crate) async fn report(&self, results: Vec<CheckResult>) {
        self.engine
            .results(&self.region, results)
            .await
            .expect("memory stores never fail");
    }
}

pub(crate) fn down() -> Outcome {
    let reason = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
    Outcome::Down(reason.with_status(503))
}

/// The key that encrypts the coordinator's secrets.
pub(crate) fn key() -> SecretKey {
    SecretKey::from_bytes(&[7; 32])
}

/// A channel validator whose SMTP server is never contacted: plain addresses are accepted without
/// it.
fn checker() -> Checker {
    let smtp_url = Secret::new("smtp://127.0.0.1:25?tls=none");
    Checker {
        key: key(),
        addresses: AddressPolicy::new(Vec::new()),
        mail: Smtp::parse(&smtp_url, "vigilmon@example.org").ok(),
    }
}

/// A stub agent service. In these tests, agents connect directly to the engine.
struct NoAgents;

type Messages<T> = std::pin::Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[async_trait]
impl AgentService for NoAgents {
    type SessionStream = Messages<v1::CoordinatorMessage>;
    async fn session(
        &self,
        _request: Request<Streaming<v1::AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        Err(Status::unavailable("reached"))
    }
    type BackfillStream = Messages<v1::Ack>;
    async fn backfill(
        &self,
        _request: Request<Streaming<v1::BackfillMessage>>,
    ) -> Result<Response<Self::BackfillStream>, Status> {
        Err(Status::unavailable("reached"))
    }
}

#[derive(Clone)]
pub(super) struct Bearer(String);

impl tonic::service::Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let value =
            MetadataValue::try_from(self.0.as_str()).expect("the token is a valid metadata value");
        request.metadata_mut().insert("authorization", value);
        Ok(request)
    }
}

/// Starts an engine with the default constants and retention, and without built-in regions.
pub(crate) async fn start_engine(options: engine::Options, tasks: &Supervisor) -> engine::Handle {
    let loaded = options.stores.state.load().await.expect("the state loads");
    let (constants, retention) = (Constants::default(), Retention::default());
    engine::start(loaded, options, constants, Vec::new(), retention, tasks)
        .await
        .expect("the engine starts with in-memory stores")
}
