//! Runs an HTTP or WebSocket check with an OAuth2 access token, which it requests when needed.
//!
//! The token is sent as the request's bearer token, so redirects treat it like any credential.

use std::sync::LazyLock;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::StatusCode;
use tokio::time::Instant;
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::monitor::oauth::{AccessToken, ClientAuth, OAuth, TokenError};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::redact::{Secret, SentSecrets};
use vigilmon_model::result::Observation;
use vigilmon_runtime::clock::{self, Stopwatch};

use super::exchange::HttpResponse;
use crate::check::{Checker, protocol};
use crate::probe::CheckOutput;

/// Maximum length of a quoted error from the token endpoint, in characters.
const QUOTED_MAX: usize = 120;
/// How long a new token is kept if it follows a 403 or gets one. The cause is usually a firewall or
/// one bad backend, and a token for every check could use up a quota that production shares.
const KEPT_AFTER_403: Duration = Duration::from_mins(5);

/// One request to the target.
pub(crate) struct Attempt {
    /// The monitor's request, with the access token as its bearer token.
    pub(crate) request: HttpSpec,
    /// The monitor's secrets and every token that this check has used.
    pub(crate) secrets: SentSecrets,
    /// The end of the whole check.
    pub(crate) deadline: Instant,
}

/// Calls `send` with the cached token or a new one. If the target rejects a cached token, `send` is
/// called once more with a new one. Only the last call counts as latency.
pub(crate) async fn check<'a>(
    checker: &Checker,
    spec: &HttpSpec,
    oauth: &OAuth,
    timeout: Duration,
    send: &(dyn Fn(Attempt) -> BoxFuture<'a, CheckOutput> + Sync),
) -> CheckOutput {
    let deadline = clock::tokio_now() + timeout;
    let mut secrets = SentSecrets::of(spec);
    let mut cached = oauth.cache.get(monotonic_now());
    // The result of the cached token if it got a 403. That token stays cached until it is replaced.
    let mut forbidden = None;
    loop {
        let is_new = cached.is_none();
        let token = match cached.take() {
            Some(token) => token,
            None => match request_token(checker, spec, oauth, &secrets, deadline).await {
                Ok(token) => token,
                Err(checked) => return forbidden.unwrap_or(*checked),
            },
        };
        if forbidden.is_some() {
            oauth
                .cache
                .suppress_refresh_until(monotonic_now() + KEPT_AFTER_403);
        }
        secrets.add(token.expose());
        let mut request = spec.clone();
        request.bearer = Some(token.clone());
        let watch = Stopwatch::start();
        let mut checked = send(Attempt {
            request,
            secrets: secrets.clone(),
            deadline,
        })
        .await;
        checked.duration.get_or_insert(watch.elapsed());
        let status = checked.trace.as_ref().and_then(|trace| trace.status);
        let is_forbidden = status == Some(StatusCode::FORBIDDEN.as_u16());
        if !checked.outcome.is_down()
            || !status.is_some_and(is_rejection)
            || (is_forbidden && !is_new && oauth.cache.is_refresh_suppressed(monotonic_now()))
        {
            return checked;
        }
        if is_forbidden && is_new {
            oauth
                .cache
                .suppress_refresh_until(monotonic_now() + KEPT_AFTER_403);
            return checked;
        }
        if is_forbidden {
            forbidden = Some(checked);
            continue;
        }
        oauth.cache.discard(&token);
        if is_new {
            return with_rejection_hint(checked);
        }
    }
}

/// Some gateways return 403 for a revoked token. So does a server for a token that was issued before
/// the client was granted a permission.
fn is_rejection(status: u16) -> bool {
    status == StatusCode::UNAUTHORIZED || status == StatusCode::FORBIDDEN
}

fn monotonic_now() -> Duration {
    static ORIGIN: LazyLock<Stopwatch> = LazyLock::new(Stopwatch::start);
    ORIGIN.elapsed()
}

/// After a redirect the token may not have been sent, and the existing hint explains that.
fn with_rejection_hint(mut checked: CheckOutput) -> CheckOutput {
    if let Some(seen) = &mut checked.observation
        && seen.redirects.is_empty()
    {
        "the server rejected a new access token; check --oauth-scope and --oauth-audience"
            .clone_into(&mut seen.hint);
    }
    checked
}

async fn request_token(
    checker: &Checker,
    spec: &HttpSpec,
    oauth: &OAuth,
    secrets: &SentSecrets,
    deadline: Instant,
) -> Result<Secret, Box<CheckOutput>> {
    let request = oauth.token_request(spec);
    let requested_at = monotonic_now();
    // Rounded up, so that a timeout of the first request quotes the monitor's own timeout.
    let remaining =
        deadline.saturating_duration_since(clock::tokio_now()) + Duration::from_micros(999);
    let fetch = crate::check::protocols::http::fetch(checker, &request, secrets.clone(), remaining);
    let page = Box::pin(fetch).await.map_err(unreachable_endpoint)?;
    let token = AccessToken::parse(page.status.as_u16(), &page.body)
        .map_err(|error| unusable_response(&error, &page, oauth, secrets))?;
    oauth.cache.store(&token, requested_at);
    Ok(token.value)
}

/// A fault of the agent, such as a denied address, stays inconclusive and keeps its code.
fn unreachable_endpoint(mut checked: Box<CheckOutput>) -> Box<CheckOutput> {
    let reworded = |code, reason: &Reason| {
        let text = format!("the OAuth2 token request failed: {}", reason.text);
        Reason::new(code, text)
    };
    match &mut checked.outcome {
        Outcome::Down(reason) => *reason = reworded(ReasonCode::OauthToken, reason),
        Outcome::Inconclusive(reason) => *reason = reworded(reason.code, reason),
        Outcome::Up | Outcome::Degraded(_) => {}
    }
    // Expiry warnings are about the target's certificate.
    checked.certificate = None;
    checked
}

fn unusable_response(
    error: &TokenError,
    page: &HttpResponse,
    oauth: &OAuth,
    secrets: &SentSecrets,
) -> Box<CheckOutput> {
    let quote = |text: &[u8]| protocol::quote_bytes(text.trim_ascii(), QUOTED_MAX, secrets);
    let detail = match error {
        TokenError::Rejected { code, description } if description.is_empty() => {
            format!(": {}", quote(code.as_bytes()))
        }
        TokenError::Rejected { code, description } => {
            format!(": {}", quote(format!("{code}: {description}").as_bytes()))
        }
        TokenError::Status if is_quotable(&page.body) => format!(": {}", quote(&page.body)),
        TokenError::Status => String::new(),
        TokenError::Invalid(problem) => format!(" with {problem}"),
    };
    let status = page.status.as_u16();
    let text = format!("the OAuth2 token endpoint returned {status}{detail}");
    let observation = Observation {
        hint: hint(error, status, oauth.auth).to_owned(),
        ..Observation::default()
    };
    Box::new(CheckOutput {
        observation: Some(Box::new(observation)),
        ..CheckOutput::bare(Outcome::Down(Reason::new(ReasonCode::OauthToken, text)))
    })
}

/// Excludes HTML, whose start is not informative, and bodies with a token that we could not mask.
fn is_quotable(body: &[u8]) -> bool {
    let body = String::from_utf8_lossy(body.trim_ascii());
    !body.is_empty() && !body.starts_with('<') && !body.contains("_token")
}

fn hint(error: &TokenError, status: u16, auth: ClientAuth) -> &'static str {
    let code = match error {
        TokenError::Rejected { code, .. } => code.as_str(),
        TokenError::Status | TokenError::Invalid(_) => "",
    };
    match (code, status) {
        ("invalid_scope", _) => "check --oauth-scope",
        ("invalid_target", _) => "check --oauth-audience",
        ("unauthorized_client" | "unsupported_grant_type", _) => {
            "allow the client credentials grant for this client at the provider"
        }
        ("invalid_client", _) | (_, 401) => match auth {
            ClientAuth::Basic => "check --oauth-client, or try --oauth-auth body",
            ClientAuth::Body => "check --oauth-client, or try --oauth-auth basic",
        },
        (_, 300..=399) => "token requests do not follow redirects; use the final URL",
        ("", 200..=299) | (_, 404 | 405) => {
            "check that --oauth-token-url is the provider's token endpoint"
        }
        _ => "",
    }
}
