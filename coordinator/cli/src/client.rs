//! The CLI's authenticated gRPC client.

use std::time::Duration;

use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Request, Status};
use url::{Host, Url};
use vigilmon_common::join_token::{AGENT_PREFIX, JoinToken};
use vigilmon_proto::v1;
use vigilmon_runtime::tls::{
    HTTP2_REMEDY, NAME_REMEDY, PLAIN_REMEDY, has_invalid_certificate, is_plain, lacks_http2,
    received_alert, refused_name,
};

use crate::context::Context;
use crate::failure::{Failure, exit};

mod provider;
mod rpc;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The HTTP/2 keepalive interval.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(20);
/// Long enough for a 60-second check in every region.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Adds the bearer token to every request.
#[derive(Clone)]
pub(crate) struct Bearer(MetadataValue<Ascii>);

impl Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        request
            .metadata_mut()
            .insert("authorization", self.0.clone());
        Ok(request)
    }
}

type Authorized = InterceptedService<Channel, Bearer>;

#[derive(Clone)]
pub(crate) struct Client {
    channel: Channel,
    bearer: Bearer,
    /// The selected project.
    pub(crate) project: String,
    /// The URL at which the coordinator was reached.
    pub(crate) endpoint: String,
}

macro_rules! services {
    ($($name:ident: $client:ident,)*) => {
        impl Client {
            $(
                pub(crate) fn $name(&self) -> rpc::$client {
                    rpc::$client(InterceptedService::new(self.channel.clone(), self.bearer.clone()))
                }
            )*
        }
    };
}

services! {
    monitors: MonitorService,
    heartbeats: HeartbeatService,
    results: ResultService,
    incidents: IncidentService,
    channels: ChannelService,
    configuration: ConfigService,
    routes: RouteService,
    objectives: ObjectiveService,
    silences: SilenceService,
    status_pages: StatusPageService,
    projects: ProjectService,
    fleet: FleetService,
    tokens: TokenService,
    members: MemberService,
    users: UserService,
    settings: SettingsService,
    audit: AuditService,
    events: EventService,
    sign_in: SignInService,
    admin: AdminService,
    demo: DemoService,
}

fn reject_agent_token(token: &str) -> Result<(), Failure> {
    let kind = if JoinToken::resembles(token) {
        "a join token"
    } else if token.starts_with(AGENT_PREFIX) {
        "an agent token"
    } else {
        return Ok(());
    };
    Err(Failure::new(
        exit::DENIED,
        format!("the token is {kind}, which only agents can use"),
        "set it as VIGILMON_AGENT_TOKEN for vigilmon-agent; the CLI requires an API token from \
         `vigilmon token add` or the context file",
    ))
}

impl Client {
    pub(crate) async fn connect(context: &Context) -> Result<Self, Failure> {
        let endpoint = &context.endpoint;
        let bad = |reason: String| {
            let hint = "use an https:// URL with a host and port, such as https://localhost:8441";
            Failure::new(
                exit::FAILED,
                format!("endpoint `{endpoint}`: {reason}"),
                hint,
            )
        };
        if !endpoint.starts_with("https://") {
            return Err(bad("the token can only be sent over TLS".to_owned()));
        }
        reject_agent_token(&context.token)?;
        let token = format!("Bearer {}", context.token).parse();
        let token = token
            .map_err(|_| Failure::new(exit::DENIED, "the token contains invalid characters", ""))?;
        let mut tls = match &context.ca {
            Some(pem) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(pem)),
            None => ClientTlsConfig::new().with_native_roots(),
        };
        let url = Url::parse(endpoint).ok();
        provider::install(url.as_ref().and_then(Url::host));
        if let Some(Host::Ipv6(address)) = url.as_ref().and_then(Url::host) {
            // The URI has the address in brackets, but certificates do not.
            tls = tls.domain_name(address.to_string());
        }
        let channel = Endpoint::from_shared(endpoint.clone())
            .and_then(|endpoint| endpoint.tls_config(tls))
            .map_err(|error| bad(cause(&error)))?
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .http2_keep_alive_interval(KEEPALIVE_EVERY)
            .keep_alive_timeout(CONNECT_TIMEOUT)
            .connect()
            .await
            .map_err(|error| connection_failure(&error, context))?;
        Ok(Self {
            channel,
            bearer: Bearer(token),
            project: context.project.clone(),
            endpoint: endpoint.clone(),
        })
    }

    /// Fetches a monitor by name or ID.
    pub(crate) async fn monitor(&self, name: &str) -> Result<v1::Monitor, Failure> {
        let request = v1::GetMonitorRequest {
            project: self.project.clone(),
            r#ref: name.to_owned(),
        };
        Ok(self.monitors().get_monitor(request).await?.into_inner())
    }

    /// Fetches a heartbeat by name or ID.
    pub(crate) async fn heartbeat(&self, name: &str) -> Result<v1::Heartbeat, Failure> {
        let request = v1::GetHeartbeatRequest {
            project: self.project.clone(),
            r#ref: name.to_owned(),
        };
        Ok(self.heartbeats().get_heartbeat(request).await?.into_inner())
    }

    /// Whether text output mentions quorums and scopes, which mean nothing with one region. This
    /// affects only the wording, so a failed query is ignored.
    pub(crate) async fn has_several_regions(&self) -> bool {
        let request = v1::ListRegionsRequest {
            project: self.project.clone(),
        };
        let response = self.fleet().list_regions(request).await;
        response.map_or(true, |it| it.into_inner().regions.len() > 1)
    }
}

fn connection_failure(error: &tonic::transport::Error, context: &Context) -> Failure {
    let (endpoint, start_hint) = (&context.endpoint, context.start_hint);
    let failure = |message: String, hint: &str| Failure::new(exit::UNREACHABLE, message, hint);
    let unreachable = |hint: &str| {
        let why = cause(error);
        failure(
            format!("cannot reach the coordinator at {endpoint} ({why})"),
            hint,
        )
    };
    if let Some(name) = refused_name(error) {
        let message =
            format!("the certificate of the coordinator at {endpoint} is not valid for {name}");
        failure(message, NAME_REMEDY)
    } else if is_plain(error) {
        failure(
            format!("the server at {endpoint} does not use TLS"),
            PLAIN_REMEDY,
        )
    } else if lacks_http2(error) {
        failure(
            format!("the server at {endpoint} does not support HTTP/2"),
            HTTP2_REMEDY,
        )
    } else if has_invalid_certificate(error) {
        unreachable(
            "specify the coordinator's CA certificate (DATA/ca.pem) with --ca, or that of the \
             reverse proxy if there is one",
        )
    } else if received_alert(error).is_some() {
        unreachable(
            "check the TLS settings of the reverse proxy; the CLI needs TLS 1.2 or 1.3 with X25519, \
             P-256 or P-384, and sends no client certificate",
        )
    } else {
        unreachable(&format!(
            "{start_hint}, or specify the coordinator's address with --endpoint"
        ))
    }
}

/// The root cause of an error, usually from the OS or the TLS layer.
pub(crate) fn cause(error: &dyn std::error::Error) -> String {
    let mut current = error;
    while let Some(inner) = current.source() {
        current = inner;
    }
    current.to_string()
}
