//! Sends the HTTP requests of webhooks and services.
//!
//! The address policy is enforced in the resolver, which drops denied addresses, so DNS rebinding
//! cannot bypass it. IP addresses in the URL are checked beforehand. Redirects and proxy
//! environment variables are ignored, and the response size is limited. Requests through the
//! configured proxy are in `tunnel`.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use reqwest::{Client, Method, Request, Response, StatusCode, Url, redirect};
use rustls_pki_types::CertificateDer;
use tokio::net::TcpStream;
use vigilmon_common::address::{AddressPolicy, Denied};
use vigilmon_common::notify::delivery::{
    Attempted, DeliveryOutcome, Failure, FailureKind, RejectedRecipient, retry_after,
};
use vigilmon_common::notify::service::{self, Header, JSON, Outgoing, Reply, Service, Settings};
use vigilmon_common::proxy::ProxySettings;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::Stopwatch;

pub(super) mod failure;
mod public;
pub(super) mod trust;
mod tunnel;

use failure::{LookupError, denied_failure};

const USER_AGENT: &str = concat!("Vigilmon/", env!("CARGO_PKG_VERSION"));
/// The timeout from DNS lookup to the end of the response. Standard Webhooks recommends 15 to 30
/// seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The part of [`REQUEST_TIMEOUT`] for the DNS lookup and the TCP and TLS handshakes. Until they are
/// complete, nothing has been sent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// How many bytes of a response are read, so that the connection can be reused. The rest is
/// dropped.
const RESPONSE_MAX: usize = 16 * 1024;
/// Idle connections kept per host. All attempts that share a commit are idle during it.
const IDLE_MAX: usize = 64;

/// The HTTP client for notifications.
pub(super) struct NotificationClient {
    client: Client,
    policy: Arc<AddressPolicy>,
    tls: Arc<rustls::ClientConfig>,
    proxy: ProxySettings,
}

impl NotificationClient {
    /// Creates a client that is restricted by `policy`.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub(super) fn new(policy: Arc<AddressPolicy>) -> anyhow::Result<Self> {
        Self::trusting(policy, &[])
    }

    /// Trusts `certificates` in addition to the system's CA certificates.
    pub(super) fn with_certificates(
        self,
        certificates: &[CertificateDer<'static>],
    ) -> anyhow::Result<Self> {
        if certificates.is_empty() {
            return Ok(self);
        }
        Ok(Self::trusting(self.policy, certificates)?.with_proxy(self.proxy))
    }

    fn trusting(
        policy: Arc<AddressPolicy>,
        certificates: &[CertificateDer<'static>],
    ) -> anyhow::Result<Self> {
        let tls = trust::client_config(certificates)?;
        let client = Client::builder()
            .tls_backend_preconfigured(tls.clone())
            .dns_resolver(PolicyResolver(Arc::clone(&policy)))
            .redirect(redirect::Policy::none())
            .no_proxy()
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .pool_max_idle_per_host(IDLE_MAX)
            .user_agent(USER_AGENT)
            .build()?;
        Ok(Self {
            client,
            policy,
            tls: Arc::new(tls),
            proxy: ProxySettings::default(),
        })
    }

    pub(super) fn with_proxy(self, mut proxy: ProxySettings) -> Self {
        // The proxy could resolve a hostname to an internal address.
        proxy.remote_dns &= !self.policy.is_public_only();
        Self { proxy, ..self }
    }

    /// Sends a notification to a service, and retries once if the response reports that the
    /// destination has moved.
    pub(super) async fn send(
        &self,
        service: &Service,
        settings: &Settings,
        outgoing: &Outgoing,
        now: Time,
    ) -> Attempted {
        let (mut attempted, moved) = self.send_once(service, settings, outgoing, now).await;
        if let Some((name, value)) = moved {
            let mut settings = settings.clone();
            settings.set(name, &value);
            (attempted, _) = self.send_once(service, &settings, outgoing, now).await;
            attempted.detail = format!(
                "{}; the {name} has moved: set `{name}` to {value}",
                attempted.detail
            );
        }
        if let (DeliveryOutcome::Delivered, Some(caveat)) = (&attempted.outcome, service.caveat) {
            attempted.detail = format!("{}; {caveat}", attempted.detail);
        }
        attempted
    }

    async fn send_once(
        &self,
        service: &Service,
        settings: &Settings,
        outgoing: &Outgoing,
        now: Time,
    ) -> (Attempted, Option<(&'static str, String)>) {
        let mut attempted =
            Attempted::skipped(format!("this event type is not sent to {}", service.title));
        let mut moved = None;
        let requests = (service.requests)(settings, outgoing);
        let credentials = (service.headers)(settings);
        let headers = match service_headers(service, &credentials) {
            Ok(headers) => headers,
            Err(failure) => return (Attempted::failed(failure), None),
        };
        let method = match service.method {
            service::Method::Post => Method::POST,
            service::Method::Put => Method::PUT,
        };
        for (index, request) in requests.into_iter().enumerate() {
            let classify = |reply: &Reply| {
                moved = (service.moved)(reply);
                let reply = reply.without_link_of(&outgoing.message);
                (service.classify_response)(settings, &reply.without_credentials(&credentials))
            };
            let request = self.request(method.clone(), &request.url, headers.clone(), request.body);
            attempted = self.attempt(request, now, classify).await;
            if index > 0
                && service.opens_alert.is_some()
                && let DeliveryOutcome::Failed(failure) = &mut attempted.outcome
                && let Some(state) = (outgoing.body.as_ref()).and_then(service::partial_alert_state)
            {
                failure.text = format!("{}; {state}", failure.text);
                attempted.detail.clone_from(&failure.text);
            }
            if attempted.outcome != DeliveryOutcome::Delivered {
                return (attempted, moved);
            }
        }
        (attempted, None)
    }

    /// Posts `body` unchanged. `classify` interprets the response. Errors omit the URL, which may be
    /// a secret.
    pub(super) async fn post(
        &self,
        url: &str,
        headers: HeaderMap,
        body: String,
        now: Time,
        classify: impl FnOnce(&Reply) -> DeliveryOutcome,
    ) -> Attempted {
        let request = self.request(Method::POST, url, headers, body);
        self.attempt(request, now, classify).await
    }

    async fn attempt(
        &self,
        request: Result<Request, Failure>,
        now: Time,
        classify: impl FnOnce(&Reply) -> DeliveryOutcome,
    ) -> Attempted {
        let response = match request {
            Ok(request) => self.exchange(request, now).await,
            Err(failure) => Err(failure),
        };
        let (status, reply) = match response {
            Ok(response) => response,
            Err(failure) => return Attempted::failed(failure),
        };
        match classify(&reply) {
            DeliveryOutcome::Failed(failure) => Attempted::failed(failure),
            DeliveryOutcome::ByReceiver {
                reached,
                rejected_recipients,
            } => Attempted {
                detail: format!(
                    "{status}, but not delivered to {}",
                    RejectedRecipient::summary(&rejected_recipients)
                ),
                outcome: DeliveryOutcome::ByReceiver {
                    reached,
                    rejected_recipients,
                },
            },
            outcome => Attempted {
                detail: status.to_string(),
                outcome,
            },
        }
    }

    async fn exchange(&self, request: Request, now: Time) -> Result<(StatusCode, Reply), Failure> {
        let watch = Stopwatch::start();
        // The connection of a tunnel must outlive the reading of the body.
        let (response, _connection) = match self.proxy.proxy_for(request.url()) {
            Some(proxy) => {
                let (response, connection) = Box::pin(self.send_through(proxy, &request)).await?;
                (response, Some(connection))
            }
            None => {
                let response = self.client.execute(request).await;
                (
                    response.map_err(|error| failure::of_request(&error, None))?,
                    None,
                )
            }
        };
        let remaining = REQUEST_TIMEOUT.saturating_sub(watch.elapsed());
        Ok((response.status(), read(response, now, remaining).await))
    }

    fn request(
        &self,
        method: Method,
        url: &str,
        headers: HeaderMap,
        body: String,
    ) -> Result<Request, Failure> {
        let url = Url::parse(url)
            .map_err(|_| Failure::new(FailureKind::Permanent, "the channel's URL is invalid"))?;
        self.check_literal(&url)
            .map_err(|denied| match self.policy.is_public_only() {
                true => public::denied_failure(&denied),
                false => denied_failure(&denied),
            })?;
        let request = self.client.request(method, url).header(CONTENT_TYPE, JSON);
        // These override the default headers.
        let request = request.headers(headers).body(body);
        request
            .build()
            .map_err(|error| failure::of_request(&error, None))
    }

    /// Opens the connection that a request would use, without TLS.
    pub(super) async fn connect(&self, url: &Url) -> Option<TcpStream> {
        if let Some(proxy) = self.proxy.proxy_for(url) {
            return self.open_tunnel(proxy, url).await.ok();
        }
        let port = url.port_or_known_default()?;
        let allowed = self
            .resolve(url)
            .await
            .into_iter()
            .filter(|it| self.policy.check(*it).is_ok());
        let attempts: FuturesUnordered<_> =
            allowed.map(|it| TcpStream::connect((it, port))).collect();
        attempts
            .filter_map(|it| std::future::ready(it.ok()))
            .next()
            .await
    }

    /// Checks an IP address in the URL, which never reaches the resolver.
    fn check_literal(&self, url: &Url) -> Result<(), Denied> {
        let address = match url.host() {
            Some(url::Host::Ipv4(v4)) => IpAddr::V4(v4),
            Some(url::Host::Ipv6(v6)) => IpAddr::V6(v6),
            Some(url::Host::Domain(_)) | None => return Ok(()),
        };
        self.policy.check(address)
    }
}

fn service_headers(service: &Service, credentials: &[Header]) -> Result<HeaderMap, Failure> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(service.content_type));
    for (name, value) in credentials {
        let (Ok(name), Ok(mut value)) = (name.parse::<HeaderName>(), value.parse::<HeaderValue>())
        else {
            let text = format!("the value of the {name} header is malformed");
            return Err(Failure::new(FailureKind::Permanent, text));
        };
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(headers)
}

async fn read(mut response: Response, now: Time, time_limit: Duration) -> Reply {
    let status = response.status().as_u16();
    let wait = response.headers().get(RETRY_AFTER);
    let wait = wait.and_then(|value| retry_after(value.to_str().ok()?, now));
    let mut body = Vec::new();
    let read_body = async {
        while body.len() < RESPONSE_MAX
            && let Ok(Some(chunk)) = response.chunk().await
        {
            let room = RESPONSE_MAX - body.len();
            body.extend_from_slice(&chunk[..chunk.len().min(room)]);
        }
    };
    // The status decides the outcome, even if the body is cut off or never ends.
    let _ = tokio::time::timeout(time_limit, read_body).await;
    Reply {
        status,
        retry_after: wait,
        body,
    }
}

/// A resolver that returns only allowed addresses.
struct PolicyResolver(Arc<AddressPolicy>);

impl Resolve for PolicyResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let policy = Arc::clone(&self.0);
        Box::pin(async move {
            if policy.is_public_only() {
                let found = public::resolve(name.as_str()).await?.into_iter();
                return Ok(Box::new(found.map(|ip| SocketAddr::new(ip, 0))) as Addrs);
            }
            let found = tokio::net::lookup_host((name.as_str(), 0)).await;
            let found = found.map_err(|_| LookupError::Unresolved(name.as_str().to_owned()))?;
            let mut allowed: Vec<SocketAddr> = Vec::new();
            let mut last_denied = None;
            for address in found {
                match policy.check(address.ip()) {
                    Ok(()) => allowed.push(address),
                    Err(denied) => last_denied = Some(denied),
                }
            }
            match last_denied {
                Some(denied) if allowed.is_empty() => Err(LookupError::Denied(denied).into()),
                _ => Ok(Box::new(allowed.into_iter()) as Addrs),
            }
        })
    }
}

#[cfg(test)]
mod tests;
