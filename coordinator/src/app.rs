//! Wires the coordinator's components together, and starts and stops them in order.
//!
//! `process` holds the components that live as long as the process, and `term` those that run only
//! on the leader. With `embedded` stores the coordinator is always the leader. On PostgreSQL,
//! `election` runs the leader election.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use url::Url;
use vigilmon_api::web_sessions;
use vigilmon_api::web_sessions::{Permissions, WebSessions};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::name::Region;
use vigilmon_common::redact::Secret;
pub use vigilmon_engine::demo::UNAFFECTED_MONITORS;
pub use vigilmon_engine::demo::job::DemoJob;
pub use vigilmon_engine::engine::{Actor, CommandError, Handle};
use vigilmon_runtime::clock::SharedClock;

use crate::context;
use crate::http::Readiness;
use crate::http::demo::Demo;
use crate::options::Options;

mod alive;
mod certificates;
mod daily_backup;
mod database_outage;
mod disk;
mod election;
mod embedded;
mod listeners;
mod lost_commits;
mod memory;
mod outage_alert;
mod process;
mod provision;
mod run_marker;
mod services;
mod settings;
pub(crate) mod site;
mod stalls;
mod term;

use process::Process;
use run_marker::RunMarker;

const COMPONENT_FAILED: &str = "a critical component of the coordinator failed";

/// The settings that only `vigilmon up` uses.
#[derive(Debug, Default)]
pub struct UpOptions {
    /// Whether agents run in this process, for [`Handle::built_in_regions`].
    pub has_built_in_agents: bool,
    /// The regions that they ran at the previous start in this data directory.
    pub previous_regions: Vec<Region>,
    /// The address policy of the agents in this process.
    pub probe_addresses: Option<AddressPolicy>,
    /// The names of additional components that readiness waits for.
    pub waits_for: Vec<String>,
    pub demo: bool,
}

/// A running coordinator, either leader or standby.
pub struct Coordinator {
    /// Dropped first, because aborting `task` cancels the stop token, which indicates a failure.
    marker: RunMarker,
    process: Arc<Process>,
    /// The single task that runs the leader or standby role.
    task: JoinSet<anyhow::Result<()>>,
}

/// The state of the current leadership term.
#[derive(Clone)]
struct LeaderState {
    engine: Handle,
    web_sessions: WebSessions,
    demo: Option<Demo>,
    ca: String,
}

impl Coordinator {
    /// Starts a coordinator, and returns once it serves HTTP. On PostgreSQL, it may still be
    /// waiting for the database.
    ///
    /// # Errors
    /// A port is in use, the data directory is unusable, a store is corrupt, or similar. The
    /// message includes the fix.
    pub fn start(
        options: Options,
        local: UpOptions,
        clock: SharedClock,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        // Boxing compiles the future once. rustc compiles an `async fn` again in every crate that
        // awaits it.
        Box::pin(async move {
            vigilmon_runtime::tls::install_provider();
            memory::configure();
            let (process, listeners) = Process::open(options, local, clock).await?;
            let process = Arc::new(process);
            let run = match process.options.store.clone() {
                None => {
                    let started = embedded::start(&process, listeners).await?;
                    embedded::run(Arc::clone(&process), started).boxed()
                }
                Some(url) => {
                    process.data_dir.check_copied()?;
                    tracing::info!(database = %url, "connecting to the database");
                    process.serve_http(listeners.http, listeners.metrics)?;
                    election::run(Arc::clone(&process), url, listeners.grpc).boxed()
                }
            };
            let (http, grpc, data) = (
                process.http,
                process.grpc,
                process.data_dir.path().display(),
            );
            tracing::info!(%http, %grpc, %data, "coordinator started");
            let stops_servers = process.servers.stop_token().drop_guard();
            let (marker, mut task) = (RunMarker::create(&process), JoinSet::new());
            task.spawn(run.inspect(|_| drop(stops_servers)));
            Ok(Self {
                marker,
                process,
                task,
            })
        })
    }

    /// Waits until the coordinator serves requests or stops. Returns the path of its `context.toml`
    /// if it is a standby.
    pub async fn wait_until_serving(&self, stop: &CancellationToken) -> Option<PathBuf> {
        let is_standby = tokio::select! {
            is_standby = self.process.dispatcher.stands_by() => is_standby,
            () = self.wait(stop) => false,
        };
        is_standby.then(|| self.process.data_dir.path().join(context::FILE))
    }

    /// Waits until the coordinator becomes the leader. Returns `None` if it is stopped first.
    ///
    /// # Errors
    /// The coordinator failed before it became the leader.
    pub async fn once_leading(self, stop: &CancellationToken) -> anyhow::Result<Option<App>> {
        let mut leading = self.process.leading.subscribe();
        let leading = tokio::select! {
            leading = leading.wait_for(Option::is_some) => leading?.clone(),
            () = self.wait(stop) => None,
        };
        let Some(LeaderState {
            engine,
            web_sessions,
            demo,
            ca,
        }) = leading
        else {
            return self.shut_down().await.map(|()| None);
        };
        let process = &self.process;
        let public_url = process.settings.borrow().public_url.clone();
        Ok(Some(App {
            engine,
            web_sessions,
            demo,
            ca,
            readiness: process.readiness.clone(),
            grpc: process.grpc,
            context: process.data_dir.path().join(context::FILE),
            data: process.data_dir.path().to_owned(),
            public_url,
            coordinator: self,
        }))
    }

    /// Returns a liveness probe. On the leader, it requires a response from the engine.
    pub fn liveness(&self) -> impl Fn() -> BoxFuture<'static, bool> + use<> {
        let leading = self.process.leading.subscribe();
        move || match leading.borrow().clone() {
            Some(leading) => async move { leading.engine.is_responsive().await }.boxed(),
            None => std::future::ready(true).boxed(),
        }
    }

    /// Waits until `stop` is cancelled or a critical component fails.
    pub async fn wait(&self, stop: &CancellationToken) {
        stop.run_until_cancelled(self.process.servers.stop_token().cancelled())
            .await;
    }

    /// Reloads the settings that can change at runtime: the operator's TLS certificates.
    pub fn change(&self, options: &Options) {
        self.process.reload_certificates(options);
    }

    /// Shuts down gracefully.
    ///
    /// # Errors
    /// A critical component had failed, or a store cannot be closed.
    pub async fn shut_down(mut self) -> anyhow::Result<()> {
        // SIGKILL after a slow shutdown must not count as a crash.
        drop(self.marker);
        let Process {
            readiness,
            intake,
            servers,
            ..
        } = &*self.process;
        readiness.gone("the coordinator is stopping");
        intake.close();
        servers.stop_token().cancel();
        while let Some(ended) = self.task.join_next().await {
            ended??;
        }
        anyhow::ensure!(!servers.has_failed(), COMPONENT_FAILED);
        tracing::info!("coordinator stopped");
        Ok(())
    }
}

/// A coordinator that has become the leader. `engine` and `demo` belong to its first leadership
/// term.
pub struct App {
    pub engine: Handle,
    /// Tracks the components that are not ready yet.
    pub readiness: Readiness,
    pub grpc: SocketAddr,
    /// The CA certificate for clients, in PEM format.
    pub ca: String,
    /// The context file for the CLI.
    pub context: PathBuf,
    pub data: PathBuf,
    /// The base URL of links for users.
    pub public_url: Url,
    pub demo: Option<Demo>,
    web_sessions: WebSessions,
    coordinator: Coordinator,
}

impl App {
    /// Creates a single-use sign-in link with the permissions of the context file's token.
    ///
    /// # Errors
    /// The context file cannot be read, or its token is revoked or expired.
    pub fn sign_in_link(&self) -> anyhow::Result<String> {
        let token = context::read(&self.context)?.token;
        let token = self.engine.api_token(&token);
        let token = token.context("the token in context.toml is revoked or expired")?;
        let now = self.engine.clock().now();
        let secret = self
            .web_sessions
            .link(Permissions::of(&token, token.role), now);
        Ok(web_sessions::link_url(self.public_url.as_str(), &secret))
    }

    /// Lets a visitor with this code create the first account. Returns false if the installation is
    /// in use, or the code has been used.
    #[must_use]
    pub fn offer_setup(&self, code: &str) -> bool {
        self.coordinator.process.setup.offer(code, &self.engine)
    }

    /// The current address policy for the agents in this process.
    #[must_use]
    pub fn addresses(&self) -> AddressPolicy {
        self.coordinator.process.settings.borrow().addresses.clone()
    }

    /// Waits until [`Self::addresses`] differs from `known`.
    pub async fn addresses_changed(&self, known: &AddressPolicy) {
        let mut settings = self.coordinator.process.settings.subscribe();
        // The process holds the sender, so this cannot fail.
        let _ = settings.wait_for(|it| it.addresses != *known).await;
    }

    /// Calls `action` with the engine of the current leadership term, and of each later one. Never returns.
    pub async fn for_each_term(&self, action: impl AsyncFn(Handle)) -> ! {
        let mut leading = self.coordinator.process.leading.subscribe();
        loop {
            let engine = leading.borrow_and_update().clone().map(|it| it.engine);
            if let Some(engine) = engine {
                action(engine).await;
            }
            // The process holds the sender, so this cannot fail.
            let _ = leading.changed().await;
        }
    }

    /// Waits for a leadership term whose built-in regions differ from `known`, or for a later one that does not
    /// accept all of their `tokens`. Returns its engine.
    pub async fn regions_changed(&self, known: &[Region], tokens: &[Secret]) -> Handle {
        let mut leading = self.coordinator.process.leading.subscribe();
        // A revocation during the current term stays in effect.
        let mut required: &[Secret] = &[];
        loop {
            let engine = leading.borrow_and_update().clone().map(|it| it.engine);
            if let Some(engine) = engine
                && (engine.built_in_regions() != known
                    || required
                        .iter()
                        .any(|it| engine.agent_token(it.expose()).is_none()))
            {
                return engine;
            }
            required = tokens;
            // The process holds the sender, so this cannot fail.
            let _ = leading.changed().await;
        }
    }

    /// See [`Coordinator::wait`].
    pub async fn wait(&self, stop: &CancellationToken) {
        self.coordinator.wait(stop).await;
    }

    /// See [`Coordinator::shut_down`].
    pub fn shut_down(self) -> BoxFuture<'static, anyhow::Result<()>> {
        Box::pin(self.coordinator.shut_down())
    }
}
