//! State that outlives leadership terms: the data directory, sockets and servers.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use axum::Router;
use futures_util::TryStreamExt;
use prometheus_client::metrics::counter::Counter;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use url::Url;
use vigilmon_api::api::Setup;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::cluster::{ClockReading, Identity, Member};
use vigilmon_common::public_url::{self, BasePath};
use vigilmon_common::storage::disk::MinFree;
use vigilmon_common::time::Time;
use vigilmon_engine::demo::DemoSite;
use vigilmon_engine::demo::inbox::Inbox;
use vigilmon_engine::engine::IntakeStatus;
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_engine::notify::Senders;
use vigilmon_engine::settings::{Configured, Effective};
use vigilmon_engine::smtp::Smtp;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::descriptors::{self, ConnectionBudget};
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store as store;
use vigilmon_store::backup::automatic::AutoBackups;
use vigilmon_store::disk_space::DiskSpace;
use vigilmon_store::keys::Keys;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::tls::ServerTls;
use vigilmon_store::{DataDir, tls};
use vigilmon_web::hosts::Hosts;

use super::certificates::Expiry;
use super::listeners::{Listeners, listen};
use super::{LeaderState, UpOptions, run_marker};
use crate::forward::{Dispatcher, Proof};
use crate::http::{HttpServer, Readiness};
use crate::listener::{ConnectionLimit, LimitedListener, Listener};
use crate::options::Options;
use crate::{context, grpc, http};

/// The demo site's preferred port.
const DEMO_PORT: u16 = 8442;

pub(super) struct Process {
    pub(super) options: Options,
    pub(super) local: UpOptions,
    pub(super) clock: SharedClock,
    pub(super) data_dir: DataDir,
    /// When this process started, if the previous one did not shut down cleanly.
    pub(super) unclean_start: Option<Time>,
    /// Set with the embedded stores, unless automatic backups are disabled.
    pub(super) backups: OnceLock<Arc<AutoBackups>>,
    pub(super) http: SocketAddr,
    pub(super) grpc: SocketAddr,
    /// The public URL without the stored settings. Its path cannot change at runtime.
    public_url: Url,
    pub(super) configured: Arc<Configured>,
    /// The server settings that this coordinator last read or applied.
    pub(super) settings: watch::Sender<Arc<Effective>>,
    pub(super) setup: Setup,
    pub(super) readiness: Readiness,
    pub(super) intake: IntakeStatus,
    pub(super) counters: Arc<HttpMetrics>,
    pub(super) demo_site: Option<(DemoSite, SocketAddr)>,
    pub(super) dispatcher: Dispatcher,
    /// `Some` while this coordinator is the leader.
    pub(super) leading: watch::Sender<Option<LeaderState>>,
    pub(super) servers: Supervisor,
    pub(super) http_expiry: Expiry,
    pub(super) grpc_expiry: Expiry,
    /// `None` if HTTPS is disabled.
    http_tls: Option<ServerTls>,
    /// Set once the keys are loaded.
    grpc_tls: OnceLock<ServerTls>,
}

impl Process {
    /// Opens the data directory and binds the ports, without serving requests yet.
    pub(super) async fn open(
        mut options: Options,
        local: UpOptions,
        clock: SharedClock,
    ) -> anyhow::Result<(Self, Listeners)> {
        let data_dir = DataDir::open(&options.data)?;
        let unclean_start = run_marker::exists_in(data_dir.path()).then(|| clock.now());
        if options.has_default_min_free
            && let Ok(disk) = DiskSpace::measure(data_dir.path())
        {
            options.min_free_space = MinFree::default_for(disk.bytes.total);
        }
        let listeners = listen(&options)?;
        let (http, grpc) = (listeners.http.local_addr()?, listeners.grpc.local_addr()?);
        let from_flags = configured_settings(&options, &local, http)?;
        let settings = from_flags.defaults();
        let public_url = settings.public_url.clone();
        for doubt in public_url::url_warnings(&public_url).as_slice() {
            tracing::warn!(%doubt, "links to the web UI may not work");
        }
        vigilmon_runtime::proxy::log_settings(&options.proxy, "notifications");
        let hosts = Arc::new(Hosts::new(&public_url));
        let counters = Arc::<HttpMetrics>::default();
        let servers = Supervisor::new(CancellationToken::new());
        let configured = options.http_certificate.clone();
        let process = Self {
            dispatcher: Dispatcher::new(
                hosts,
                BasePath::of(&public_url),
                Arc::clone(&counters),
                clock.now(),
            ),
            readiness: Readiness::waiting_for(local.waits_for.iter().cloned()),
            demo_site: if local.demo {
                Some(serve_demo(&servers).await?)
            } else {
                None
            },
            http_expiry: Expiry::of(configured.as_ref()),
            grpc_expiry: Expiry::of(options.grpc_certificate.as_ref()),
            http_tls: configured.map(|configured| ServerTls::new(None, Some(configured))),
            grpc_tls: OnceLock::new(),
            backups: OnceLock::new(),
            intake: IntakeStatus::closed(),
            leading: watch::Sender::new(None),
            options,
            local,
            clock,
            data_dir,
            unclean_start,
            http,
            grpc,
            public_url,
            configured: Arc::new(from_flags),
            settings: watch::Sender::new(Arc::new(settings)),
            setup: Setup::default(),
            counters,
            servers,
        };
        if process.options.no_templates {
            tracing::warn!(
                "webhooks with a template are not notified because --no-templates is set"
            );
        }
        Ok((process, listeners))
    }

    pub(super) fn senders(
        &self,
        settings: &Effective,
        key: &SecretKey,
        inbox: Inbox,
    ) -> anyhow::Result<Senders> {
        let (addresses, smtp) = (settings.addresses.clone(), settings.smtp.clone());
        let senders = Senders::new(key.clone(), addresses, smtp, inbox)?;
        let senders = senders.with_authorities(&self.options.channel_authorities)?;
        let senders = senders.with_templates(!self.options.no_templates);
        Ok(senders.with_proxy(self.options.proxy.clone()))
    }

    /// The senders for notifications that cannot be stored.
    pub(super) fn unstored_senders(&self, key: &SecretKey) -> anyhow::Result<Senders> {
        let settings = Arc::clone(&self.settings.borrow());
        self.senders(&settings, key, Inbox::default())
    }

    /// The address policy of the agents in this process, if there are any. A caller's own policy
    /// applies until the stored settings change the default.
    pub(super) fn probe_addresses(&self, settings: &Effective) -> Option<AddressPolicy> {
        let custom = self.local.probe_addresses.as_ref()?;
        let is_default = settings.addresses == self.configured.defaults().addresses;
        Some(
            if is_default {
                custom
            } else {
                &settings.addresses
            }
            .clone(),
        )
    }

    pub(super) fn moment(&self) -> ClockReading {
        ClockReading {
            wall: self.clock.now(),
            monotonic: self.clock.monotonic(),
        }
    }

    pub(super) fn keys_dir(&self) -> &Path {
        self.options.keys.as_deref().unwrap_or(self.data_dir.path())
    }

    /// This coordinator's membership record. `own` is the address to use if gRPC listens on all
    /// interfaces.
    pub(super) fn member(&self, own: IpAddr) -> Member {
        let options = &self.options;
        let ip = Some(self.grpc.ip())
            .filter(|ip| !ip.is_unspecified())
            .unwrap_or(own);
        let address = SocketAddr::new(ip, self.grpc.port()).to_string();
        let mut allowed: Vec<String> = options.allow_net.iter().map(ToString::to_string).collect();
        allowed.sort();
        let settings = [
            ("public_url", self.public_url.to_string()),
            (
                "mail relay",
                options.smtp.as_ref().map(Smtp::summary).unwrap_or_default(),
            ),
            ("allowed networks", allowed.join(", ")),
        ];
        Member {
            identity: Identity {
                name: tls::host_name(),
                address: options.advertise.clone().unwrap_or(address),
            },
            version: env!("CARGO_PKG_VERSION").to_owned(),
            format: store::FORMAT,
            settings: settings
                .map(|(name, value)| (name.to_owned(), value))
                .into(),
        }
    }

    /// Writes the context file with which the local CLI connects.
    pub(super) fn write_context(&self, keys: &Keys, token: &str) -> anyhow::Result<()> {
        let endpoint = match self.grpc.ip().is_unspecified() {
            true => format!("https://localhost:{}", self.grpc.port()),
            false => format!("https://{}", self.grpc),
        };
        context::write(self.data_dir.path(), endpoint, &keys.directory, token)
    }

    pub(super) fn serve_http(
        &self,
        pages: TcpListener,
        metrics: Option<TcpListener>,
    ) -> anyhow::Result<()> {
        let descriptors = descriptors::raise();
        let budget = ConnectionBudget::of(descriptors);
        let evictions = &self.counters.evicted;
        if let Some(listener) = metrics {
            let dispatcher = self.dispatcher.clone();
            let router = Router::new().fallback(move |request| dispatcher.metrics(request));
            let server = HttpServer {
                places: budget.metrics,
                evictions: Some(evictions.clone()),
                ..HttpServer::new(router, None, descriptors)
            };
            self.spawn_http(listener, server);
        }
        let handler = Arc::new(self.dispatcher.clone());
        let mut server = HttpServer {
            base: BasePath::of(&self.public_url),
            intake: self.intake.clone(),
            counters: Arc::clone(&self.counters),
            ..HttpServer::of(handler, descriptors)
        };
        match &self.http_tls {
            Some(server_tls) => {
                // The TLS listener evicts, because it also sees unfinished handshakes. The HTTP
                // server still counts how often the limit is reached.
                let limit = ConnectionLimit::new(budget.http, self.intake.clone())
                    .evicting(evictions.clone());
                let (config, full) = (server_tls.https()?, Counter::default());
                let listener = LimitedListener::spawn(pages, config, limit, full, &self.servers);
                self.spawn_http(listener, server);
            }
            None => {
                server.evictions = Some(evictions.clone());
                self.spawn_http(pages, server);
            }
        }
        Ok(())
    }

    fn spawn_http(&self, listener: impl Listener, server: HttpServer) {
        let serve = http::serve(listener, server, self.servers.stop_token());
        self.servers.spawn("HTTP server", Policy::Critical, serve);
    }

    pub(super) fn serve_grpc(&self, listener: TcpListener, keys: &Keys) -> anyhow::Result<()> {
        let names = tls::server_names(self.grpc, &self.public_url, &self.options.grpc_names);
        let own = keys
            .authority
            .kept_certificate(self.data_dir.path(), &names)?;
        let server_tls = self
            .grpc_tls
            .get_or_init(|| ServerTls::new(Some(own), self.options.grpc_certificate.clone()));
        let stop = self.servers.stop_token();
        // Forwarded pings use established connections, so none waits for a handshake here.
        let budget = ConnectionBudget::of(descriptors::raise());
        let limit = ConnectionLimit::new(budget.grpc, IntakeStatus::default())
            .evicting(self.counters.grpc_evicted.clone());
        let full = self.counters.grpc_full.clone();
        let listener =
            LimitedListener::spawn(listener, server_tls.grpc()?, limit, full, &self.servers);
        let unused = self.counters.grpc_unused.clone();
        let connections = ReceiverStream::new(listener.connections).map_ok(move |stream| {
            stream.with_first_request_deadline(grpc::FIRST_CALL_TIMEOUT, unused.clone())
        });
        let (dispatcher, proof) = (self.dispatcher.clone(), Proof::of(&keys.secret));
        let handler = move |request| dispatcher.clone().grpc(request, proof.clone());
        let serve = grpc::serve(handler, connections, stop.cancelled_owned());
        self.servers.spawn("gRPC server", Policy::Critical, serve);
        Ok(())
    }

    /// Serves the configured certificates to new connections.
    pub(super) fn reload_certificates(&self, options: &Options) {
        if let Some(server_tls) = self.grpc_tls.get() {
            server_tls.change(options.grpc_certificate.clone());
            self.grpc_expiry.set(options.grpc_certificate.as_ref());
        }
        match (&self.http_tls, &options.http_certificate) {
            (Some(server_tls), Some(_)) => {
                server_tls.change(options.http_certificate.clone());
                self.http_expiry.set(options.http_certificate.as_ref());
            }
            (None, None) => {}
            _ => tracing::warn!("enabling or disabling HTTPS requires a restart"),
        }
    }
}

async fn serve_demo(servers: &Supervisor) -> anyhow::Result<(DemoSite, SocketAddr)> {
    // Prefer a fixed port, so that the monitors' targets survive a restart.
    let listener = match TcpListener::bind(("127.0.0.1", DEMO_PORT)).await {
        Ok(listener) => listener,
        Err(_) => TcpListener::bind(("127.0.0.1", 0)).await?,
    };
    let (site, address) = (DemoSite::default(), listener.local_addr()?);
    let serve = site.clone().serve(listener, servers.stop_token());
    servers.spawn("demo site", Policy::BestEffort, serve);
    Ok((site, address))
}

fn configured_settings(
    options: &Options,
    local: &UpOptions,
    http: SocketAddr,
) -> Result<Configured, url::ParseError> {
    let certificate = options.http_certificate.as_ref();
    let scheme = certificate.map_or("http", |_| "https");
    let host = match http.ip().is_unspecified() {
        true => format!("localhost:{}", http.port()),
        false => http.to_string(),
    };
    let allow_net = Some(options.allow_net.clone()).filter(|nets| !nets.is_empty());
    Ok(Configured {
        public_url: options.public_url.clone(),
        default_url: Url::parse(&format!("{scheme}://{host}"))?,
        smtp: options.smtp.clone(),
        smtp_hello: options.smtp_hello.clone(),
        smtp_authorities: options.smtp_authorities.clone(),
        allow_net: allow_net.map(AddressPolicy::new),
        // No remote user can configure `vigilmon up` while it listens only on loopback.
        private_by_default: local.probe_addresses.is_some() && options.is_local(),
        sign_up: options.locks_sign_up.then_some(options.sign_up),
    })
}
