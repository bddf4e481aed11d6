//! Starts and stops the components that run only on the leader.
//!
//! The start order is engine, notifier, services. Shutdown is time-limited: it suspends heartbeat
//! deadlines, closes sessions, lets the notifier finish its attempts, drains the engine and closes
//! the stores.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use vigilmon_api::web_sessions::WebSessions;
use vigilmon_common::decide::Constants;
use vigilmon_common::heartbeat::BODIES_TOTAL_MAX;
use vigilmon_common::name::Region;
use vigilmon_engine::demo::inbox::Inbox;
use vigilmon_engine::engine::{Actor, Handle};
use vigilmon_engine::metrics::Metrics;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_engine::{engine, notify};
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::Lease;
use vigilmon_store::{State, Stores};

use super::process::Process;
use super::provision::Provisioner;
use super::services::ServiceBuilder;
use super::{LeaderState, settings};
use crate::agents_file;
use crate::forward::Role;
use crate::grpc::agent::AgentSessions;
use crate::grpc::{self, Coordinators};
use crate::http::Pings;
use crate::http::demo::{Demo, PAGES_MAX};

/// Timeout for each shutdown step. All steps together take at most ten seconds.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(2);

/// One leadership term. It must be shut down even if it failed to start.
pub(super) struct Term {
    process: Arc<Process>,
    stores: Stores,
    inbox: Inbox,
    /// Set once the notifier runs.
    senders: OnceLock<SendersSlot>,
    /// Agent sessions, watch streams and dashboard event streams.
    streams: Supervisor,
    notifier: Supervisor,
    core: Supervisor,
}

impl Term {
    pub(super) fn new(process: Arc<Process>, stores: Stores) -> Self {
        let core = Supervisor::new(CancellationToken::new());
        Self {
            process,
            stores,
            inbox: Inbox::default(),
            senders: OnceLock::new(),
            streams: core.sibling(),
            notifier: core.sibling(),
            core,
        }
    }

    /// Starts the engine, with the configured regions and provisioned tokens, and the notifier.
    /// `state` must be the current content of the state store.
    pub(super) async fn start(
        &self,
        state: State,
        keys: &Keys,
        lease: Option<Arc<Lease>>,
    ) -> anyhow::Result<Handle> {
        let Process {
            options,
            clock,
            intake,
            counters,
            ..
        } = &*self.process;
        let process = &self.process;
        let settings = Arc::new(process.configured.resolve(&state.settings, &keys.secret));
        process.settings.send_replace(Arc::clone(&settings));
        let metrics = Arc::new(Metrics::with_http(Arc::clone(counters)));
        let (sender, mailbox) = notify::channel();
        let engine = engine::Options {
            stores: self.stores.clone(),
            clock: Arc::clone(clock),
            notifier: Arc::new(sender),
            metrics: Arc::clone(&metrics),
            owners: options.owners,
            public_url: settings.link_base().to_owned(),
            probe_addresses: process.probe_addresses(&settings).map(Arc::new),
            intake: intake.clone(),
            bodies_max: BODIES_TOTAL_MAX,
        };
        let constants = Constants {
            flap_hold: options.flap_hold,
            ..Constants::default()
        };
        let retention = options.retention;
        let regions = self.regions(&state);
        let built_in = match process.local.has_built_in_agents {
            true => regions.clone(),
            false => Vec::new(),
        };
        let engine =
            engine::start(state, engine, constants, built_in, retention, &self.core).await?;
        // Any project can take a free region ID, which must not prevent a start or a failover.
        let is_available = |region: &Region| {
            let is_foreign = engine.is_foreign_region(region);
            if is_foreign {
                tracing::warn!(
                    %region,
                    "ignoring a configured region that belongs to another project; choose another ID"
                );
            }
            !is_foreign
        };
        for region in regions.iter().filter(|it| is_available(it)) {
            engine
                .add_region(Actor::coordinator(), region.clone())
                .await?;
        }
        for (region, name) in options
            .display_names
            .iter()
            .filter(|it| is_available(&it.0))
        {
            engine
                .update_region(Actor::coordinator(), region.clone(), Some(name.clone()))
                .await?;
        }
        if let Some(directory) = options.provision.clone() {
            let keys = keys.directory.clone();
            let provisioner = Provisioner::start(directory, keys, &engine).await;
            self.spawn("provisioning", provisioner.run(engine.clone()));
        }
        let worker = notify::Worker::new(notify::Options {
            outbox: Arc::clone(&self.stores.state),
            channels: Arc::new(engine.clone()),
            senders: process.senders(&settings, &keys.secret, self.inbox.clone())?,
            clock: Arc::clone(clock),
            metrics,
        });
        self.senders.get_or_init(|| worker.senders_slot());
        let stop = self.notifier.stop_token();
        let run = worker.with_lease(lease.clone()).run(mailbox, stop.clone());
        self.notifier.spawn("notifier", Policy::Critical, run);
        let run = settings::send_mailings(Arc::clone(process), engine.clone(), lease, stop);
        self.notifier.spawn("mailing sender", Policy::Critical, run);
        Ok(engine)
    }

    /// The regions that must exist. The built-in ones can differ between terms, because other leaders add
    /// theirs.
    fn regions(&self, state: &State) -> Vec<Region> {
        let Process {
            options,
            local,
            clock,
            ..
        } = &*self.process;
        if !local.has_built_in_agents || !options.regions.is_empty() {
            return options.regions.clone();
        }
        let stored = agents_file::built_in_regions(state.agent_tokens.values(), clock.now());
        let is_shared = options.store.is_some();
        let mut previous = local.previous_regions.clone();
        if is_shared && !state.regions.is_empty() {
            // Another leader may have removed some.
            previous.retain(|it| state.regions.contains_key(it));
        }
        agents_file::default_regions(&previous, stored, is_shared, local.demo)
    }

    /// Starts serving requests as the leader.
    pub(super) async fn serve(
        &self,
        engine: Handle,
        keys: &Keys,
        coordinators: Arc<dyn Coordinators>,
    ) -> anyhow::Result<AgentSessions> {
        let process = &self.process;
        let key = &keys.secret;
        let stop = self.streams.stop_token();
        let web_sessions = WebSessions::default();
        let demo = process.demo_site.clone().map(|(site, site_address)| Demo {
            engine: engine.clone(),
            site,
            site_address,
            http: process.http,
            key: key.clone(),
            inbox: self.inbox.clone(),
            status_page: Arc::default(),
            places: Arc::new(Semaphore::new(PAGES_MAX)),
            stop: stop.clone(),
        });
        let agents = AgentSessions::new(engine.clone(), self.streams.clone());
        let builder = ServiceBuilder {
            process: Arc::clone(process),
            engine: engine.clone(),
            key: key.clone(),
            coordinators,
            enrollment: keys.authority.der().map(|ca| grpc::Enrollment {
                listen: process.grpc,
                ca,
            }),
            web_sessions: web_sessions.clone(),
            agents: agents.clone(),
            pings: Pings::new(engine.clone(), key.clone()),
            demo: demo.clone(),
            stop: stop.clone(),
        };
        let current = Arc::clone(&process.settings.borrow());
        let services = builder.build(&current).await?;
        let senders = self.senders()?;
        // Start accepting pings. The coordinator downtime until now is applied before them.
        process.intake.open();
        process
            .dispatcher
            .set_role(Role::Leader(Arc::new(services)));
        let follow = settings::follow(builder, senders, self.inbox.clone());
        let follow = async move { stop.run_until_cancelled(follow).await.unwrap_or(Ok(())) };
        self.streams.spawn("settings", Policy::Critical, follow);
        if let Some(alive) = process.options.alive.clone() {
            let proxy = process.options.proxy.clone();
            let authorities = process.options.channel_authorities.clone();
            let run = super::alive::run(
                alive,
                process.unclean_start.is_some(),
                proxy,
                authorities,
                engine.clone(),
                self.streams.stop_token(),
            );
            self.streams.spawn("alive URL", Policy::Critical, run);
        }
        for (listener, expiry) in [
            ("HTTPS", &process.http_expiry),
            ("gRPC", &process.grpc_expiry),
        ] {
            let watch = expiry.clone().watch(listener, engine.clone());
            self.spawn("certificate expiry", watch);
        }
        let report = super::run_marker::report_crash_loop(Arc::clone(process), engine.clone());
        self.spawn("crash loop", report);
        let back_up = super::daily_backup::run(process.backups.get().cloned(), engine.clone());
        self.spawn("daily backup", back_up);
        self.spawn("memory release", super::memory::release_periodically());
        let ca = keys.authority.pem().to_owned();
        process.leading.send_replace(Some(LeaderState {
            engine,
            web_sessions,
            demo,
            ca,
        }));
        Ok(agents)
    }

    /// The notifier's senders.
    pub(super) fn senders(&self) -> anyhow::Result<SendersSlot> {
        self.senders
            .get()
            .cloned()
            .context("the term has not started")
    }

    /// Waits until the process stops or a critical task fails.
    pub(super) async fn wait(&self) {
        tokio::select! {
            () = self.process.servers.stop_token().cancelled_owned() => {}
            () = self.core.failed_token().cancelled_owned() => {}
        }
    }

    /// Stops all components in order. Returns an error if a critical task or a store failed.
    pub(super) async fn shut_down(self) -> anyhow::Result<()> {
        let process = &self.process;
        process.intake.close();
        if let Some(leading) = process.leading.send_replace(None) {
            leading.engine.close_sessions();
        }
        // If the process is stopping, this engine still completes in-flight requests.
        let servers = async {
            if process.servers.stop_token().is_cancelled() {
                stop_tasks("servers", &process.servers).await;
            }
        };
        tokio::join!(servers, stop_tasks("streams", &self.streams));
        process.dispatcher.set_waiting(
            "this coordinator is no longer the leader",
            process.clock.now(),
        );
        stop_tasks("notifier", &self.notifier).await;
        stop_tasks("engine", &self.core).await;
        let failed = self.core.has_failed();
        let closed = self.stores.close().await;
        if let Some(failure) = self.stores.failure() {
            return Err(failure.into());
        }
        closed?;
        anyhow::ensure!(!failed, super::COMPONENT_FAILED);
        Ok(())
    }

    /// Runs a task until the term ends.
    pub(super) fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = anyhow::Result<()>> + Send + 'static,
    ) {
        let stop = self.streams.stop_token();
        let run = async move { stop.run_until_cancelled(task).await.unwrap_or(Ok(())) };
        self.streams.spawn(name, Policy::BestEffort, run);
    }
}

async fn stop_tasks(part: &str, tasks: &Supervisor) {
    if !tasks.shut_down(STEP_TIMEOUT).await {
        tracing::warn!(part, "component did not stop in time");
    }
}
