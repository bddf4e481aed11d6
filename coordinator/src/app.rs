//! The coordinator as a whole: its parts in order, up and down.
//!
//! `process` has what lasts as long as the process, `term` what runs while it leads. `embedded` leads
//! always; `election` takes turns with other coordinators on PostgreSQL.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use url::Url;
use vigilmon_common::address::AddressPolicy;
use vigilmon_runtime::clock::SharedClock;

use crate::context;
use crate::engine::Handle;
use crate::http::Readiness;
use crate::http::demo::Demo;
use crate::options::{Options, StorageOptions};
use crate::web_sessions::{self, Permissions, WebSessions};

mod alive;
mod certificates;
mod database_outage;
mod disk;
mod election;
mod embedded;
mod listeners;
mod memory;
mod process;
mod provision;
pub(crate) mod site;
mod term;

use process::Process;

const PART_FAILED: &str = "a critical component of the coordinator failed";

/// What only `vigilmon up` has.
#[derive(Debug, Default)]
pub struct Local {
    /// What the agents in this process may reach.
    pub probe_addresses: Option<AddressPolicy>,
    /// Names of further things that readiness waits for.
    pub waits_for: Vec<String>,
    /// Whether the demonstration runs.
    pub demo: bool,
}

/// A running coordinator, whether it leads or stands by.
pub struct Coordinator {
    process: Arc<Process>,
    /// The one task that leads or stands by.
    task: JoinSet<anyhow::Result<()>>,
}

/// What a coordinator has while it leads.
#[derive(Clone)]
struct Leading {
    engine: Handle,
    web_sessions: WebSessions,
    demo: Option<Demo>,
    ca: String,
}

impl Coordinator {
    /// Starts it; when this returns, HTTP is served. On PostgreSQL it may still wait for its database.
    ///
    /// # Errors
    /// A port is in use, the folder will not do, a store is damaged …: the message says what to do.
    pub fn start(
        options: Options,
        local: Local,
        clock: SharedClock,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        Self::start_with(options, StorageOptions::default(), local, clock)
    }

    /// Like [`Self::start`], with additional storage settings.
    #[doc(hidden)]
    pub fn start_with(
        options: Options,
        storage: StorageOptions,
        local: Local,
        clock: SharedClock,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        // Boxed here, it is compiled here: rustc compiles an `async fn` anew in every crate that awaits it.
        Box::pin(async move {
            vigilmon_runtime::tls::install_provider();
            memory::limit_pages_per_thread();
            let (process, listeners) = Process::open(options, storage, local, clock).await?;
            let process = Arc::new(process);
            let run = match process.options.store.clone() {
                None => {
                    let started = embedded::start(&process, listeners).await?;
                    embedded::run(Arc::clone(&process), started).boxed()
                }
                Some(url) => {
                    process.folder.check_copied()?;
                    tracing::info!(database = %url, "connecting to the database");
                    process.serve_http(listeners.http, listeners.metrics)?;
                    election::run(Arc::clone(&process), url, listeners.grpc).boxed()
                }
            };
            let (http, grpc, data) = (process.http, process.grpc, process.folder.path().display());
            tracing::info!(%http, %grpc, %data, "coordinator started");
            let stops_servers = process.servers.stop_token().drop_guard();
            let mut task = JoinSet::new();
            task.spawn(run.inspect(|_| drop(stops_servers)));
            Ok(Self { process, task })
        })
    }

    /// Waits until it serves or ends; its `context.toml` if it then stands by.
    pub async fn standing_by(&self, stop: &CancellationToken) -> Option<PathBuf> {
        let stands_by = tokio::select! {
            stands_by = self.process.dispatcher.stands_by() => stands_by,
            () = self.wait(stop) => false,
        };
        stands_by.then(|| self.process.folder.path().join(context::FILE))
    }

    /// Waits until it leads; `None` where it was stopped before.
    ///
    /// # Errors
    /// It ended before, and why.
    pub async fn once_leading(self, stop: &CancellationToken) -> anyhow::Result<Option<App>> {
        let mut leading = self.process.leading.subscribe();
        let leading = tokio::select! {
            leading = leading.wait_for(Option::is_some) => leading?.clone(),
            () = self.wait(stop) => None,
        };
        let Some(Leading {
            engine,
            web_sessions,
            demo,
            ca,
        }) = leading
        else {
            return self.shut_down().await.map(|()| None);
        };
        let process = &self.process;
        Ok(Some(App {
            engine,
            web_sessions,
            demo,
            ca,
            readiness: process.readiness.clone(),
            http: process.http,
            grpc: process.grpc,
            context: process.folder.path().join(context::FILE),
            data: process.folder.path().to_owned(),
            public_url: process.public_url.clone(),
            coordinator: self,
        }))
    }

    /// Asks whether it is alive: a leader's engine must answer.
    pub fn liveness(&self) -> impl Fn() -> BoxFuture<'static, bool> + use<> {
        let leading = self.process.leading.subscribe();
        move || match leading.borrow().clone() {
            Some(leading) => async move { leading.engine.answers().await }.boxed(),
            None => std::future::ready(true).boxed(),
        }
    }

    /// Waits until `stop`, or until a part fails that the rest cannot do without.
    pub async fn wait(&self, stop: &CancellationToken) {
        stop.run_until_cancelled(self.process.servers.stop_token().cancelled())
            .await;
    }

    /// Takes what may change while it runs: the operator's certificates.
    pub fn change(&self, options: &Options) {
        self.process.change_certificates(options);
    }

    /// Ends everything in order.
    ///
    /// # Errors
    /// A critical part had failed, or a store cannot be closed.
    pub async fn shut_down(mut self) -> anyhow::Result<()> {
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
        anyhow::ensure!(!servers.has_failed(), PART_FAILED);
        tracing::info!("coordinator stopped");
        Ok(())
    }
}

/// A coordinator that has come to lead. `engine` and `demo` are those of its first term.
pub struct App {
    /// The way into the engine.
    pub engine: Handle,
    /// What is not there yet.
    pub readiness: Readiness,
    /// Where HTTP is served.
    pub http: SocketAddr,
    /// Where gRPC is served.
    pub grpc: SocketAddr,
    /// The authority to trust, in PEM form.
    pub ca: String,
    /// The context file for the command line.
    pub context: PathBuf,
    /// The data folder.
    pub data: PathBuf,
    /// The address for people.
    pub public_url: Url,
    /// The demonstration's site, if it runs.
    pub demo: Option<Demo>,
    web_sessions: WebSessions,
    coordinator: Coordinator,
}

impl App {
    /// Starts a coordinator and waits until it leads.
    ///
    /// # Errors
    /// A port is in use, the folder will not do, a store is damaged …: the message says what to do.
    pub fn start(
        options: Options,
        local: Local,
        clock: SharedClock,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        Box::pin(async {
            let coordinator = Coordinator::start(options, local, clock).await?;
            let app = coordinator.once_leading(&CancellationToken::new()).await?;
            app.context(PART_FAILED)
        })
    }

    /// A link that signs in once, as much as the context file's token may do.
    ///
    /// # Errors
    /// The context file cannot be read, or its token is no longer good.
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

    /// See [`Coordinator::wait`].
    pub async fn wait(&self, stop: &CancellationToken) {
        self.coordinator.wait(stop).await;
    }

    /// See [`Coordinator::change`].
    pub fn change(&self, options: &Options) {
        self.coordinator.change(options);
    }

    /// See [`Coordinator::shut_down`].
    pub fn shut_down(self) -> BoxFuture<'static, anyhow::Result<()>> {
        Box::pin(self.coordinator.shut_down())
    }
}
