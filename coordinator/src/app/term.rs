//! Starts and stops the components that run only on the leader.
//!
//! The start order is engine, notifier, services. Shutdown is time-limited: it suspends heartbeat
//! deadlines, closes sessions, lets the notifier finish its attempts, drains the engine and closes
//! the stores.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use vigilmon_api::api::Gateway;
use vigilmon_api::api::access::oidc::OidcAccess;
use vigilmon_api::web_sessions::WebSessions;
use vigilmon_api::{oidc, rest};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::decide::Constants;
use vigilmon_common::heartbeat::BODIES_TOTAL_MAX;
use vigilmon_common::name::Region;
use vigilmon_common::public_url::BasePath;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::demo::inbox::Inbox;
use vigilmon_engine::engine::{Actor, Handle};
use vigilmon_engine::mailing::MailingSender;
use vigilmon_engine::metrics::Metrics;
use vigilmon_engine::notify::Senders;
use vigilmon_engine::{engine, notify};
use vigilmon_runtime::descriptors::{self, ConnectionBudget};
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::Lease;
use vigilmon_store::{State, Stores};

use super::LeaderState;
use super::process::Process;
use super::provision::Provisioner;
use crate::forward::{Role, Services};
use crate::grpc::agent::AgentSessions;
use crate::grpc::{self, Api, Coordinators, Surroundings};
use crate::http::demo::{Demo, PAGES_MAX};
use crate::http::{self, Pings, PublicPages, Routes, Site};

/// Timeout for each shutdown step. All steps together take at most ten seconds.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(2);

/// One leadership term. It must be shut down even if it failed to start.
pub(super) struct Term {
    process: Arc<Process>,
    stores: Stores,
    inbox: Inbox,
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
            local,
            clock,
            intake,
            counters,
            ..
        } = &*self.process;
        let metrics = Arc::new(Metrics::with_http(Arc::clone(counters)));
        let (sender, mailbox) = notify::channel();
        let engine = engine::Options {
            stores: self.stores.clone(),
            clock: Arc::clone(clock),
            notifier: Arc::new(sender),
            metrics: Arc::clone(&metrics),
            owners: options.owners,
            public_url: self.link_base(),
            probe_addresses: local.probe_addresses.clone().map(Arc::new),
            intake: intake.clone(),
            bodies_max: BODIES_TOTAL_MAX,
        };
        let constants = Constants {
            flap_hold: options.flap_hold,
            ..Constants::default()
        };
        let retention = self.process.storage.retention;
        let engine = engine::start_from(state, engine, constants, retention, &self.core).await?;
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
        for region in options.regions.iter().filter(|it| is_available(it)) {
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
            senders: senders(&self.process, keys, self.inbox.clone())?,
            clock: Arc::clone(clock),
            metrics,
        });
        let stop = self.notifier.stop_token();
        let run = worker.with_lease(lease.clone()).run(mailbox, stop.clone());
        self.notifier.spawn("notifier", Policy::Critical, run);
        if let Some(smtp) = options.smtp.clone() {
            let sender = MailingSender::new(engine.clone(), smtp, self.link_base())?;
            let run = sender.run(lease, stop);
            self.notifier.spawn("mailing sender", Policy::Critical, run);
        }
        Ok(engine)
    }

    /// Starts serving requests as the leader.
    pub(super) async fn serve(
        &self,
        engine: Handle,
        keys: &Keys,
        coordinators: Arc<dyn Coordinators>,
    ) -> anyhow::Result<()> {
        let process = &self.process;
        let (key, smtp) = (&keys.secret, &process.options.smtp);
        let stop = self.streams.stop_token();
        let web_sessions = WebSessions::default();
        let channels = Arc::new(Checker {
            key: key.clone(),
            addresses: notify_addresses(process),
            mail: smtp.clone(),
        });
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
        let http_connections = Some(ConnectionBudget::of(descriptors::raise()).http);
        let site = Site {
            engine: engine.clone(),
            readiness: process.readiness.clone(),
            hosts: Arc::clone(&process.hosts),
            status_pages: PublicPages::with_key(
                engine.clone().into(),
                key.clone(),
                http_connections,
                &self.link_base(),
                Arc::clone(&process.hosts),
                stop.clone(),
            ),
            public_url: Arc::new(process.public_url.clone()),
            web_sessions: web_sessions.clone(),
            key: key.clone(),
            channels: Arc::clone(&channels),
            stop: stop.clone(),
        };
        let api = Api {
            engine: engine.clone(),
            public_url: self.link_base().into(),
            key: key.clone(),
            channels,
            surroundings: Surroundings {
                smtp: smtp.clone(),
                sign_up: process.options.sign_up,
                http_connections,
                data: process
                    .options
                    .store
                    .is_none()
                    .then(|| process.data_dir.path().to_owned()),
                min_free_space: process.options.min_free_space,
                coordinators: Some(coordinators),
                enrollment: keys.authority.der().map(|ca| grpc::Enrollment {
                    listen: process.grpc,
                    ca,
                }),
            },
            stop,
            web_sessions: web_sessions.clone(),
            demo: demo.as_ref().map(|demo| demo.site.clone()),
        };
        let agents = AgentSessions::new(engine.clone(), self.streams.clone());
        let gateway = Gateway::new(api);
        let rate_limited = process.counters.rate_limited.clone();
        let rest = rest::router(gateway.clone(), process.options.api_rate, rate_limited);
        let oidc = self.oidc_client()?;
        let oidc = oidc.map(|client| OidcAccess::new(engine.clone(), key.clone(), client));
        let services = Services {
            forwarded: Default::default(),
            grpc: grpc::router(gateway.clone(), agents, process.options.reflection).await?,
            metrics: http::metrics_router(site.clone()),
            http: Routes {
                status_pages: Some(site.status_pages.clone()),
                pages: http::router_with_gateway(gateway, site, oidc, demo.clone()),
                pings: Some(Pings::new(engine.clone(), key.clone())),
                base: BasePath::of(&process.public_url),
            }
            .with_api(rest, Arc::clone(&process.hosts)),
        };
        // Start accepting pings. The coordinator downtime until now is applied before them.
        process.intake.open();
        process
            .dispatcher
            .set_role(Role::Leader(Arc::new(services)));
        if let Some(alive) = process.options.alive.clone() {
            let proxy = process.options.proxy.clone();
            let authorities = process.options.channel_authorities.clone();
            let run = super::alive::run(
                alive,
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
        self.spawn("memory release", super::memory::release_periodically());
        let reporter = engine.clone();
        self.spawn(
            "outage report",
            async move { reporter.report_outage().await },
        );
        let ca = keys.authority.pem().to_owned();
        process.leading.send_replace(Some(LeaderState {
            engine,
            web_sessions,
            demo,
            ca,
        }));
        Ok(())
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

    fn oidc_client(&self) -> anyhow::Result<Option<oidc::Client>> {
        let options = &self.process.options;
        let client = options.oidc.clone().map(|settings| {
            let (proxy, authorities) = (options.proxy.clone(), &options.channel_authorities);
            oidc::Client::new(settings, &self.link_base(), proxy, authorities)
        });
        client.transpose()
    }

    /// The public URL without a trailing slash.
    fn link_base(&self) -> String {
        self.process
            .public_url
            .as_str()
            .trim_end_matches('/')
            .to_owned()
    }
}

pub(super) fn senders(process: &Process, keys: &Keys, inbox: Inbox) -> anyhow::Result<Senders> {
    let options = &process.options;
    Senders::new(
        keys.secret.clone(),
        notify_addresses(process),
        options.smtp.clone(),
        inbox,
    )
    .and_then(|senders| senders.with_authorities(&options.channel_authorities))
    .map(|senders| senders.with_proxy(options.proxy.clone()))
}

/// The address policy for notifications. Under `vigilmon up` on loopback, it matches that of the
/// agents. Otherwise it allows public addresses and the configured networks.
fn notify_addresses(process: &Process) -> AddressPolicy {
    let Process { options, local, .. } = process;
    let policy = match local.probe_addresses.is_some() && options.is_local() {
        true => AddressPolicy::local(),
        false => AddressPolicy::new(Vec::new()),
    };
    policy.with(options.allow_net.iter().copied())
}

async fn stop_tasks(part: &str, tasks: &Supervisor) {
    if !tasks.shut_down(STEP_TIMEOUT).await {
        tracing::warn!(part, "component did not stop in time");
    }
}
