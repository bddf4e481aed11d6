//! Sends the requests to the provider.
//!
//! Nothing is cached. Each sign-in fetches the discovery document and the keys, so key rotation and
//! configuration changes apply immediately, and an outage is reported before the browser is
//! redirected.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{RequestBuilder, StatusCode, redirect};
use serde_json::Value;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;
use url::{Url, form_urlencoded};
use vigilmon_common::oidc::claims::{Expected, Profile};
use vigilmon_common::oidc::discovery::{ClientAuth, Discovery};
use vigilmon_common::proxy::ProxySettings;
use vigilmon_common::time::Time;
use vigilmon_engine::smtp::CaCertificates;

use super::{Oidc, OidcError, Pending, id_token};
use crate::outbound;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);
/// Limit for all requests of one page. It is below the HTTP server's timeout, so that the user sees
/// the cause.
const STEP_TIMEOUT: Duration = Duration::from_secs(8);
/// Bytes. Large key sets and tokens with many groups have about 30 kB.
const RESPONSE_MAX: usize = 512 * 1024;
/// Concurrent code exchanges. Anyone can start one, with an invented code.
const EXCHANGES_MAX: usize = 16;

const DISCOVERY: &str = "discovery document";
const TOKEN: &str = "token endpoint";
const KEYS: &str = "key set";
const USERINFO: &str = "userinfo endpoint";

pub struct Client {
    pub(crate) settings: Oidc,
    redirect_uri: String,
    http: reqwest::Client,
    exchanges: Semaphore,
    /// The latest result of discovery. It is locked during a request.
    discovery: Mutex<Option<Result<Discovery, OidcError>>>,
    /// The number of completed discovery requests.
    discoveries: AtomicU64,
}

impl Client {
    /// Sends no request, so an unavailable provider does not affect startup.
    pub fn new(
        settings: Oidc,
        public_url: &str,
        proxy: ProxySettings,
        authorities: &CaCertificates,
    ) -> anyhow::Result<Self> {
        // Plain HTTP is only used on loopback, and must not reach the proxy.
        let proxy = reqwest::Proxy::custom(move |url| {
            outbound::proxy_url(&proxy, url).filter(|_| url.scheme() == "https")
        });
        let http = outbound::client(authorities, REQUEST_TIMEOUT)?
            .proxy(proxy)
            .redirect(redirect::Policy::none())
            // Sign-ins are rare, and a code exchange that fails on a stale connection is not retried.
            .pool_max_idle_per_host(0)
            .build()?;
        Ok(Self {
            settings,
            redirect_uri: format!("{public_url}/account/oidc/callback"),
            http,
            exchanges: Semaphore::new(EXCHANGES_MAX),
            discovery: Mutex::new(None),
            discoveries: AtomicU64::new(0),
        })
    }

    /// The URL at which the user signs in.
    pub(crate) async fn authorization_url(&self, pending: &Pending) -> Result<Url, OidcError> {
        let discovery = timeout(STEP_TIMEOUT, self.discover()).await;
        let mut url = discovery
            .map_err(|_| OidcError::Timeout)??
            .authorization_endpoint;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("scope", "openid email")
            .append_pair("client_id", &self.settings.client_id)
            .append_pair("redirect_uri", &self.redirect_uri)
            .append_pair("state", &pending.state)
            .append_pair("nonce", &pending.nonce)
            .append_pair("code_challenge", &pending.challenge())
            .append_pair("code_challenge_method", "S256");
        Ok(url)
    }

    /// Exchanges the callback's code for the user's validated claims. The userinfo endpoint is queried
    /// only if the ID token lacks an address that the caller needs.
    pub(crate) async fn authenticate(
        &self,
        code: &str,
        pending: &Pending,
        needs_email: impl FnOnce(&Profile) -> bool,
        now: Time,
    ) -> Result<Profile, OidcError> {
        let profile = timeout(
            STEP_TIMEOUT,
            Box::pin(self.fetch_profile(code, pending, needs_email, now)),
        )
        .await;
        profile.map_err(|_| OidcError::Timeout)?
    }

    async fn fetch_profile(
        &self,
        code: &str,
        pending: &Pending,
        needs_email: impl FnOnce(&Profile) -> bool,
        now: Time,
    ) -> Result<Profile, OidcError> {
        let discovery = self.discover().await?;
        let _permit = self.exchanges.acquire().await;
        let tokens = self.exchange(&discovery, code, pending).await?;
        let Some(id_token) = tokens["id_token"].as_str() else {
            let cause = "the response has no ID token; allow the `openid` scope for this client";
            return Err(failed(TOKEN, cause));
        };
        let keys = fetch(KEYS, self.http.get(discovery.jwks_uri)).await?;
        let expected = Expected {
            issuer: &self.settings.issuer,
            client_id: &self.settings.client_id,
            nonce: &pending.nonce,
        };
        let profile = Profile::from_id_token(&id_token::verify(id_token, &keys)?, expected, now)?;
        let endpoint = discovery
            .userinfo_endpoint
            .filter(|_| profile.needs_userinfo() && needs_email(&profile));
        let Some((url, access_token)) = endpoint.zip(tokens["access_token"].as_str()) else {
            return Ok(profile);
        };
        match fetch(USERINFO, self.http.get(url).bearer_auth(access_token)).await {
            Ok(claims) => Ok(profile.with_userinfo(&claims)?),
            // Only the verification status is missing, so the rejection can show the address.
            Err(error) if profile.email.is_some() => {
                tracing::warn!(%error, "cannot determine whether an email address is verified");
                Ok(profile)
            }
            Err(error) => Err(error),
        }
    }

    /// Concurrent callers share one request, so a flood of sign-ins does not reach the provider.
    async fn discover(&self) -> Result<Discovery, OidcError> {
        let before = self.discoveries.load(Ordering::SeqCst);
        let mut latest = self.discovery.lock().await;
        if self.discoveries.load(Ordering::SeqCst) != before
            && let Some(result) = &*latest
        {
            return result.clone();
        }
        let issuer = &self.settings.issuer;
        let url = issuer.discovery_url();
        let result = match fetch(DISCOVERY, self.http.get(&url)).await {
            Ok(document) => Discovery::parse(&document, issuer)
                .map_err(|error| failed(DISCOVERY, error.to_string())),
            Err(OidcError::Provider { cause, .. }) => {
                Err(failed(DISCOVERY, format!("{url}: {cause}")))
            }
            Err(error) => Err(error),
        };
        *latest = Some(result.clone());
        self.discoveries.fetch_add(1, Ordering::SeqCst);
        result
    }

    /// Returns the token response. A provider can support both authentication methods but accept only
    /// one from this client, so the second is tried if the first is rejected.
    async fn exchange(
        &self,
        discovery: &Discovery,
        code: &str,
        pending: &Pending,
    ) -> Result<Value, OidcError> {
        for &method in &discovery.client_auth {
            let request = self.token_request(&discovery.token_endpoint, method, code, pending);
            let (status, body) = send(TOKEN, request).await?;
            // The description is not used, because it can repeat the request.
            match body["error"].as_str() {
                Some("invalid_grant") => return Err(OidcError::CodeRejected),
                Some("invalid_client" | "unauthorized_client") => {}
                _ if status == StatusCode::UNAUTHORIZED => {}
                Some(error @ ("invalid_request" | "invalid_scope" | "unsupported_grant_type")) => {
                    let cause = format!("it returned `{error}`; check the client's settings there");
                    return Err(failed(TOKEN, cause));
                }
                _ => return json_object(TOKEN, status, body),
            }
        }
        let cause = "it rejected the client's credentials; check --oidc-client-id and \
                     --oidc-client-secret";
        Err(failed(TOKEN, cause))
    }

    fn token_request(
        &self,
        endpoint: &Url,
        method: ClientAuth,
        code: &str,
        pending: &Pending,
    ) -> RequestBuilder {
        let id = self.settings.client_id.as_str();
        let secret = self.settings.client_secret.expose();
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", code)
            .append_pair("redirect_uri", &self.redirect_uri)
            .append_pair("code_verifier", &pending.verifier);
        let mut request = self.http.post(endpoint.clone());
        match method {
            ClientAuth::Basic => {
                // RFC 6749, section 2.3.1, requires form encoding in addition to Base64.
                let [id, secret]: [String; 2] =
                    [id, secret].map(|it| form_urlencoded::byte_serialize(it.as_bytes()).collect());
                request = request.basic_auth(id, Some(secret));
            }
            ClientAuth::Post => {
                form.append_pair("client_id", id)
                    .append_pair("client_secret", secret);
            }
        }
        request
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form.finish())
    }
}

async fn fetch(endpoint: &'static str, request: RequestBuilder) -> Result<Value, OidcError> {
    let (status, body) = send(endpoint, request).await?;
    json_object(endpoint, status, body)
}

/// Returns the status and the body, which is null unless it is valid JSON.
async fn send(
    endpoint: &'static str,
    request: RequestBuilder,
) -> Result<(StatusCode, Value), OidcError> {
    let unreachable = |error| failed(endpoint, outbound::describe(&error, REQUEST_TIMEOUT));
    let request = request.header(ACCEPT, "application/json");
    let mut response = request.send().await.map_err(unreachable)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(unreachable)? {
        if body.len() + chunk.len() > RESPONSE_MAX {
            let cause = format!("the response is larger than {} KiB", RESPONSE_MAX / 1024);
            return Err(failed(endpoint, cause));
        }
        body.extend_from_slice(&chunk);
    }
    Ok((
        response.status(),
        serde_json::from_slice(&body).unwrap_or_default(),
    ))
}

fn json_object(
    endpoint: &'static str,
    status: StatusCode,
    body: Value,
) -> Result<Value, OidcError> {
    let cause = match status {
        status if status.is_redirection() => {
            format!("the server responded with {status}, and redirects are not followed")
        }
        status if !status.is_success() => format!("the server responded with {status}"),
        _ if !body.is_object() => "the response is not a JSON object".to_owned(),
        _ => return Ok(body),
    };
    let remedy = "check --oidc-issuer and the provider's log";
    Err(failed(endpoint, format!("{cause}; {remedy}")))
}

fn failed(endpoint: &'static str, cause: impl Into<String>) -> OidcError {
    let cause = cause.into();
    OidcError::Provider { endpoint, cause }
}
