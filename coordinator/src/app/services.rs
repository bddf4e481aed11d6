//! Builds the leader's HTTP and gRPC services. They are built again whenever the server settings
//! change, so a request sees one consistent set of settings.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use vigilmon_api::api::access::oidc::OidcAccess;
use vigilmon_api::api::{Gateway, ServerSettings};
use vigilmon_api::web_sessions::WebSessions;
use vigilmon_api::{oidc, rest};
use vigilmon_common::public_url::BasePath;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::settings::Effective;
use vigilmon_runtime::descriptors::{self, ConnectionBudget};
use vigilmon_store::secret::SecretKey;
use vigilmon_web::hosts::Hosts;

use super::process::Process;
use crate::forward::Services;
use crate::grpc::agent::AgentSessions;
use crate::grpc::{self, Api, Coordinators, Enrollment, ServerInfo};
use crate::http::demo::Demo;
use crate::http::{self, Pings, PublicPages, Routes, Site};

/// The parts of the services that last for a whole term.
pub(super) struct ServiceBuilder {
    pub(super) process: Arc<Process>,
    pub(super) engine: Handle,
    pub(super) key: SecretKey,
    pub(super) coordinators: Arc<dyn Coordinators>,
    pub(super) enrollment: Option<Enrollment>,
    pub(super) web_sessions: WebSessions,
    pub(super) agents: AgentSessions,
    pub(super) pings: Pings,
    pub(super) demo: Option<Demo>,
    /// Ends event streams.
    pub(super) stop: CancellationToken,
}

impl ServiceBuilder {
    pub(super) async fn build(&self, settings: &Effective) -> anyhow::Result<Services> {
        let (process, options) = (&self.process, &self.process.options);
        let hosts = Hosts::new(&settings.public_url);
        let hosts = Arc::new(hosts.with_origin(settings.operator_origin.as_ref()));
        let site = self.site(settings, &hosts);
        let gateway = self.gateway(settings, &site);
        let rate_limited = process.counters.rate_limited.clone();
        let rest = rest::router(gateway.clone(), options.api_rate, rate_limited);
        let oidc = self.oidc(settings)?;
        let agents = self.agents.clone();
        Ok(Services {
            forwarded: Default::default(),
            grpc: grpc::router(gateway.clone(), agents, options.reflection).await?,
            metrics: http::metrics_router(site.clone()),
            http: Routes {
                status_pages: Some(site.status_pages.clone()),
                pages: http::router(gateway, site, oidc, self.demo.clone()),
                pings: Some(self.pings.clone()),
                base: BasePath::of(&settings.public_url),
            }
            .with_api(rest, hosts)
            .with_incoming_alerts(rest::incoming_router(self.engine.clone().into())),
        })
    }

    fn site(&self, settings: &Effective, hosts: &Arc<Hosts>) -> Site {
        Site {
            engine: self.engine.clone(),
            readiness: self.process.readiness.clone(),
            hosts: Arc::clone(hosts),
            status_pages: PublicPages::new(
                self.engine.clone().into(),
                self.key.clone(),
                Some(http_connections()),
                settings.link_base(),
                Arc::clone(hosts),
                self.stop.clone(),
            ),
            public_url: Arc::new(settings.public_url.clone()),
            web_sessions: self.web_sessions.clone(),
            key: self.key.clone(),
            channels: Arc::new(Checker {
                key: self.key.clone(),
                addresses: settings.addresses.clone(),
                mail: settings.smtp.clone(),
            }),
        }
    }

    fn gateway(&self, settings: &Effective, site: &Site) -> Gateway {
        let (process, options) = (&self.process, &self.process.options);
        let data = process.data_dir.path();
        let api = Api {
            engine: self.engine.clone(),
            public_url: settings.link_base().into(),
            key: self.key.clone(),
            channels: Arc::clone(&site.channels),
            server_info: ServerInfo {
                smtp: settings.smtp.clone(),
                sign_up: settings.sign_up,
                http_connections: Some(http_connections()),
                data: options.store.is_none().then(|| data.to_owned()),
                min_free_space: options.min_free_space,
                coordinators: Some(Arc::clone(&self.coordinators)),
                enrollment: self.enrollment.clone(),
            },
            stop: self.stop.clone(),
            web_sessions: self.web_sessions.clone(),
            demo: self.demo.as_ref().map(|demo| demo.site.clone()),
        };
        let gateway = Gateway::new(api)
            .with_backups(process.backups.get().cloned())
            .with_unclean_start(process.unclean_start)
            .with_alive_url(process.options.alive.is_some());
        gateway.with_settings(ServerSettings::new(
            self.engine.clone(),
            self.key.clone(),
            Arc::clone(&process.configured),
            process.settings.subscribe(),
            process.setup.clone(),
        ))
    }

    fn oidc(&self, settings: &Effective) -> anyhow::Result<Option<OidcAccess>> {
        let options = &self.process.options;
        let client = options.oidc.clone().map(|provider| {
            let (proxy, authorities) = (options.proxy.clone(), &options.channel_authorities);
            oidc::Client::new(provider, settings.link_base(), proxy, authorities)
        });
        let access = |client| OidcAccess::new(self.engine.clone(), self.key.clone(), client);
        Ok(client.transpose()?.map(access))
    }
}

fn http_connections() -> usize {
    ConnectionBudget::of(descriptors::raise()).http
}
