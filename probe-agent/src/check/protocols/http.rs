//! HTTP checks: sends the request, follows redirects and evaluates the final response.

use std::borrow::Cow;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::{HeaderMap, StatusCode, Version};
use tokio::net::TcpStream;
use tokio::time::Instant;
use vigilmon_model::assertion;
use vigilmon_model::assertion::{BodyRequirement, CheckedResponse, Verdict};
use vigilmon_model::monitor::http::literal_address;
use vigilmon_model::monitor::oauth::OAuth;
use vigilmon_model::monitor::{CheckProxy, CustomCertificates, HttpSpec};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::result::Observation;
use vigilmon_runtime::clock::{self, Stopwatch, SystemClock};

use crate::check::addresses::Server;
use crate::check::evaluator::Evaluator;
use crate::check::failure::Failure;
use crate::check::http_client::cookies::Cookies;
use crate::check::http_client::exchange::{
    BodyMode, Download, ExchangeError, HttpResponse, ReadOptions,
};
use crate::check::http_client::oauth::Attempt;
use crate::check::http_client::redirect::Hop;
use crate::check::http_client::{
    exchange, intermediary, oauth, redirect, request, request_ids, status_hint, text,
};
use crate::check::pause::RunResult;
use crate::check::trace::Trace;
use crate::check::transport::tls::Peer;
use crate::check::transport::{connect, proxy, resolve};
use crate::check::{Checker, pause};
use crate::probe::{CheckOutput, RunContext};

/// Larger bodies are evaluated on the blocking thread pool, so that they do not delay other checks.
pub(super) const INLINE_EVALUATION_MAX: usize = 64 * 1024;
/// The same applies if the target has sent more bytes of cookies than this, which the excerpt must mask.
const INLINE_MASKING_MAX: usize = 4 * 1024;

/// Selects how much of a response body is read.
type BodyPolicy = fn(&HttpSpec, &Hop, StatusCode, &HeaderMap) -> BodyMode;

/// A request, and the settings for each hop of its redirects.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) spec: &'a HttpSpec,
    /// Replaces `spec` on hops that receive no credentials.
    pub(super) anonymous: &'a HttpSpec,
    /// The connection and TLS settings, and the URL that they are bound to.
    pub(super) connection: &'a HttpSpec,
    pub(super) body: BodyPolicy,
    pub(super) download: Option<&'a Download>,
}

impl<'a> Request<'a> {
    fn new(spec: &'a HttpSpec, body: BodyPolicy) -> Self {
        Self {
            spec,
            anonymous: spec,
            connection: spec,
            body,
            download: None,
        }
    }

    const fn spec_for(&self, hop: &Hop) -> &'a HttpSpec {
        match hop.with_credentials {
            true => self.spec,
            false => self.anonymous,
        }
    }
}

pub(crate) async fn check(
    checker: &Checker,
    context: &RunContext,
    spec: &HttpSpec,
    timeout: Duration,
) -> CheckOutput {
    let deadline = clock::tokio_now() + timeout;
    check_until(
        checker,
        context,
        spec,
        SentSecrets::of(spec),
        deadline,
        timeout,
    )
    .await
}

/// Runs one check with an OAuth2 access token.
pub(crate) fn check_with_token<'a>(
    checker: &'a Checker,
    context: &'a RunContext,
    spec: &'a HttpSpec,
    oauth: &'a OAuth,
    timeout: Duration,
) -> BoxFuture<'a, CheckOutput> {
    let attempt = move |it: Attempt| -> BoxFuture<'a, CheckOutput> {
        Box::pin(async move {
            check_until(
                checker,
                context,
                &it.request,
                it.secrets,
                it.deadline,
                timeout,
            )
            .await
        })
    };
    Box::pin(async move { oauth::check(checker, spec, oauth, timeout, &attempt).await })
}

/// `timeout` is only quoted in reasons.
async fn check_until(
    checker: &Checker,
    context: &RunContext,
    spec: &HttpSpec,
    secrets: SentSecrets,
    deadline: Instant,
    timeout: Duration,
) -> CheckOutput {
    let evaluator = &context.evaluator;
    let spec = &*composed(evaluator, spec).await;
    let (watch, deadline) = (Stopwatch::start(), deadline + evaluator.excluded());
    let mut trace = Trace::begin();
    trace.secrets = secrets;
    let (request, mut cookies) = (Request::new(spec, body_mode), Cookies::default());
    let mut ran = send(checker, &request, &mut cookies, deadline, &mut trace).await;
    let (duration, stall) = (watch.elapsed(), ran.take_stall_of_response());
    let checked = match trace.conclude(ran, timeout) {
        Ok((response, hop)) => {
            let hint = intermediary::hint(
                &spec.url,
                &hop.url,
                &response.headers,
                &trace.detour,
                context.is_manual,
                &trace.secrets,
            );
            let mut checked =
                build_result(evaluator, spec, &hop, &response, duration, &trace).await;
            if let (Outcome::Up, Some(hint)) = (&checked.outcome, hint) {
                checked.observation.get_or_insert_default().hint = hint;
            }
            let mut checked = trace.explained(checked);
            request_ids::add_hint(&mut checked, &response.headers, &trace.secrets);
            checked
        }
        Err(checked) => *checked,
    };
    let mut checked = trace.unless_stalled(checked, stall);
    if !trace.servers.is_empty()
        && !checked.outcome.is_down()
        && spec.extras().proxy.is_none()
        && spec.backend_of(&spec.url).is_none()
    {
        context.set_servers(trace.servers);
    }
    redirect::append_redirect_to_reason(&mut checked.outcome, &trace.redirects);
    checked
}

/// Like [`text::composed_spec`], which compiles regular expressions again.
pub(super) async fn composed<'a>(evaluator: &Evaluator, spec: &'a HttpSpec) -> Cow<'a, HttpSpec> {
    if !evaluator.isolates(spec.patterns()) || text::has_composed_assertions(spec) {
        return text::composed_spec(spec);
    }
    let spec = Box::new(spec.clone());
    let composed = evaluator.run(move || text::composed_spec(&spec).into_owned());
    // The runner reports a panic as an internal error.
    Cow::Owned(composed.await.expect("normalizing does not panic"))
}

/// Makes an auxiliary request, such as for an OAuth2 token, and returns the final response
/// whatever its status, with up to 1 MiB of its body. The assertions of `request` are ignored.
pub(crate) async fn fetch(
    checker: &Checker,
    request: &HttpSpec,
    secrets: SentSecrets,
    timeout: Duration,
) -> Result<HttpResponse, Box<CheckOutput>> {
    let deadline = clock::tokio_now() + timeout;
    let mut trace = Trace::begin();
    trace.secrets = secrets;
    let (request, mut cookies) = (Request::new(request, whole_body), Cookies::default());
    let checker = &checker.without_revocation_checks();
    let ran = send(checker, &request, &mut cookies, deadline, &mut trace).await;
    trace.conclude(ran, timeout).map(|(response, _)| response)
}

/// Like [`fetch`], for a large file. Only the body of a response with status 200 is read.
pub(crate) async fn download(
    checker: &Checker,
    request: &HttpSpec,
    download: &Download,
    timeout: Duration,
) -> Result<HttpResponse, Box<CheckOutput>> {
    let body: BodyPolicy = |_, _, status, _| match status {
        StatusCode::OK => BodyMode::Whole,
        _ => BodyMode::Nothing,
    };
    let request = Request {
        download: Some(download),
        ..Request::new(request, body)
    };
    let (deadline, mut trace) = (clock::tokio_now() + timeout, Trace::begin());
    let mut ran = send(
        checker,
        &request,
        &mut Cookies::default(),
        deadline,
        &mut trace,
    )
    .await;
    // Nothing is timed.
    ran.take_stall_of_response();
    trace.conclude(ran, timeout).map(|(response, _)| response)
}

/// Sends a request and follows its redirects until the deadline.
pub(super) fn send(
    checker: &Checker,
    request: &Request<'_>,
    cookies: &mut Cookies,
    deadline: Instant,
    trace: &mut Trace,
) -> impl Future<Output = RunResult<Result<(HttpResponse, Hop), Failure>>> {
    // On the heap, since this future is large and the runner holds many.
    let walk = Box::pin(follow_redirects(checker, request, cookies, deadline, trace));
    pause::until(deadline, checker.limits.stall_threshold, walk)
}

/// Stores the cookies that a response sets, and adds them to the secrets.
pub(super) fn keep_cookies(
    cookies: &mut Cookies,
    hop: &Hop,
    response: &HttpResponse,
    secrets: &mut SentSecrets,
) {
    cookies.store(&hop.url, &response.headers, SystemClock::shared().now());
    for (name, value) in cookies.pairs() {
        let [name, value] = [name, value].map(String::from_utf8_lossy);
        secrets.add_received(&name, &value);
    }
}

/// DNS and TLS errors name the host, which comes from the response if a redirect changed it.
fn mask_host(mut failure: Failure, spec: &HttpSpec, hop: &Hop, secrets: &SentSecrets) -> Failure {
    let host = hop.url.host_str().unwrap_or_default();
    let masked = secrets.mask(host);
    if hop.url.host() != spec.url.host()
        && masked != host
        && let Outcome::Down(reason) | Outcome::Inconclusive(reason) = &mut failure.outcome
    {
        let text = if reason.text.ends_with('…') {
            // The reason may have been truncated within the host.
            format!("cannot connect to {masked}")
        } else {
            reason.text.replace(host, &masked)
        };
        reason.text = Reason::new(reason.code, text).text;
    }
    failure
}

fn is_localhost(hop: &Hop) -> bool {
    hop.url.domain().is_some_and(resolve::is_localhost)
}

/// Whether a hop failed because the address policy denies its loopback address. A proxied check or
/// that of an untrusted project is denied by its URL alone.
fn is_denied_loopback(failure: &Failure, hop: &Hop, checker: &Checker, trace: &Trace) -> bool {
    let code = failure.outcome.reason().map(|reason| reason.code);
    let is_denied = |ip| connect::is_denied_loopback(ip, &checker.addresses);
    code == Some(ReasonCode::AddressDenied)
        && (trace.is_denied_loopback
            || is_localhost(hop)
            || literal_address(&hop.url).is_some_and(is_denied))
}

/// Follows redirects, and returns the final response with its request.
async fn follow_redirects(
    checker: &Checker,
    request: &Request<'_>,
    cookies: &mut Cookies,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<(HttpResponse, Hop), Failure> {
    let spec = request.spec;
    let mut hop = Hop::first(spec);
    // A server on `localhost` may well redirect to another of its own addresses.
    let mut is_from_localhost = false;
    loop {
        let response = match send_hop(checker, request, &hop, cookies, deadline, trace).await {
            // Retry once, offering only HTTP/1.1 from now on.
            Err(ExchangeError::Http1Required) if !trace.http1_only => {
                trace.http1_only = true;
                continue;
            }
            Err(ExchangeError::Http1Required) => {
                let text = "the server requires HTTP/1.1 but responds with HTTP/2";
                return Err(Failure::down(ReasonCode::HttpProtocol, text));
            }
            Err(ExchangeError::Failed(failure)) => {
                return Err(match trace.redirects.last() {
                    Some(url)
                        if !is_from_localhost
                            && is_denied_loopback(&failure, &hop, checker, trace) =>
                    {
                        redirect::to_loopback(url)
                    }
                    Some(_) | None => mask_host(failure, spec, &hop, &trace.secrets),
                });
            }
            Ok(response) => response,
        };
        let host = hop.url.host_str().unwrap_or_default();
        let server = Server::of(
            host,
            || redirect::shown_host(host, &spec.url, &trace.secrets),
            hop.url.scheme() == "https",
            trace,
        );
        trace
            .servers
            .extend(server.filter(|it| !trace.servers.contains(it)));
        let location = redirect::location(&response.headers);
        let status = response.status.as_u16();
        if spec.follow_redirects == 0 || !redirect::is_redirect(status) {
            return Ok((response, hop));
        }
        redirect::require_one_location(&response.headers)?;
        keep_cookies(cookies, &hop, &response, &mut trace.secrets);
        let Some(next) = hop.after(status, location, spec, &trace.secrets)? else {
            return Ok((response, hop));
        };
        trace.secrets.add_redirect(&next.url);
        if trace.redirects.len() >= spec.follow_redirects as usize {
            let next = next.shown(location.unwrap_or_default(), &trace.secrets);
            return Err(redirect::too_many(&trace.redirects, &next));
        }
        trace.hop(next.shown(location.unwrap_or_default(), &trace.secrets));
        trace.detour.follow(&spec.url, status, &hop.url, &next.url);
        is_from_localhost = is_localhost(&hop);
        hop = next;
    }
}

/// Connects, sends the request of one hop, and reads the response.
async fn send_hop(
    checker: &Checker,
    request: &Request<'_>,
    hop: &Hop,
    cookies: &Cookies,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<HttpResponse, ExchangeError> {
    let (spec, connection) = (request.spec_for(hop), request.connection);
    let stream = match forwarding_proxy(connection, hop) {
        Some(proxy) => {
            let open = proxy::open(proxy, &hop.url, connection.ip, checker, deadline, trace);
            Box::pin(open).await?
        }
        None => connect::to_origin(&hop.url, connection, checker, deadline, trace).await?,
    };
    let options = ReadOptions {
        download: request.download,
        body_mode: &|status, headers| (request.body)(spec, hop, status, headers),
        has_keywords: &|headers, body| {
            let text = text::decode(headers, body);
            spec.contains.iter().all(|keyword| text.contains(keyword))
        },
        accepts: &|encoding| request::accepts(spec, encoding),
        // On a shared agent, a compressed response of 1 kB can already cost 16 MB.
        whole_max: match spec.forbids_text() && !checker.addresses.is_public_only() {
            true => exchange::LONG_BODY_MAX,
            false => exchange::BODY_MAX,
        },
        deadline,
        drain_timeout: checker.limits.drain_timeout,
    };
    if hop.url.scheme() != "https" {
        return send_plaintext(checker, request, hop, cookies, stream, &options, trace).await;
    }
    let host = hop.url.host_str().unwrap_or_default();
    let own = certificates_for(host, connection);
    let peer = Peer {
        host,
        port: hop.url.port_or_known_default().unwrap_or_default(),
        insecure: connection.insecure,
        accepts_any_host: false,
        certificates: &own,
        revocations: checker.revocations.as_deref(),
    };
    // Both are large, and would be copied into every future that encloses them.
    let stream = Box::new(Box::pin(checker.tls.handshake(stream, peer, trace)).await?);
    let version = match stream.get_ref().1.alpn_protocol() {
        Some(b"h2") => Version::HTTP_2,
        _ => Version::HTTP_11,
    };
    let request = request::build(spec, hop, cookies, version, &checker.user_agent)?;
    exchange::run(stream, true, request, &options, trace).await
}

/// The monitor's certificates for a hop. They apply by host instead of by origin, because a redirect
/// from HTTP to HTTPS must keep the client certificate.
pub(crate) fn certificates_for<'a>(host: &str, spec: &'a HttpSpec) -> Cow<'a, CustomCertificates> {
    match spec.url.host_str() == Some(host) {
        true => Cow::Borrowed(&spec.certificates),
        false => Cow::Owned(CustomCertificates {
            authorities: spec.certificates.authorities.clone(),
            client: None,
        }),
    }
}

async fn send_plaintext(
    checker: &Checker,
    request: &Request<'_>,
    hop: &Hop,
    cookies: &Cookies,
    stream: TcpStream,
    options: &ReadOptions<'_>,
    trace: &mut Trace,
) -> Result<HttpResponse, ExchangeError> {
    if hop.with_body {
        // The body may be a separate packet, which Nagle's algorithm would delay.
        let _ = stream.set_nodelay(true);
    }
    let spec = request.spec_for(hop);
    let proxy = forwarding_proxy(request.connection, hop);
    let mut request = request::build(spec, hop, cookies, Version::HTTP_11, &checker.user_agent)?;
    if let Some(proxy) = proxy {
        request::address_to_proxy(&mut request, &hop.url, proxy)?;
    }
    let response = exchange::run(stream, false, request, options, trace).await;
    match proxy.and_then(|proxy| proxy::fault(proxy, &hop.url, &response)) {
        Some(failure) => Err(failure.into()),
        None => response,
    }
}

/// The proxy that receives the request of this hop in absolute form, if any.
fn forwarding_proxy<'a>(spec: &'a HttpSpec, hop: &Hop) -> Option<&'a CheckProxy> {
    let proxy = spec.extras().proxy.as_ref();
    proxy.filter(|proxy| proxy::forwards(proxy, &hop.url))
}

/// How much of the response body the assertions need.
pub(super) fn body_mode(
    spec: &HttpSpec,
    hop: &Hop,
    status: StatusCode,
    headers: &HeaderMap,
) -> BodyMode {
    // Skip the body of a followed redirect, and of responses that cannot have one.
    let empty = hop.method == "HEAD" || matches!(status.as_u16(), 204 | 304);
    let redirects = redirect::is_redirect(status.as_u16()) && redirect::location(headers).is_some();
    if empty || (redirects && spec.follow_redirects > 0) {
        return BodyMode::Nothing;
    }
    let head = CheckedResponse {
        status: status.as_u16(),
        phrase: "",
        headers: &expected_headers(spec, headers),
        body: &[],
        truncated: true,
        duration: Duration::ZERO,
    };
    match assertion::needed(spec, &head) {
        BodyRequirement::Failed => BodyMode::Excerpt,
        BodyRequirement::Passed => BodyMode::Integrity,
        BodyRequirement::Keywords => BodyMode::Keywords,
        BodyRequirement::Whole if spec.reads_body() => BodyMode::Whole,
        BodyRequirement::Whole => BodyMode::End,
    }
}

pub(super) fn whole_body(
    spec: &HttpSpec,
    hop: &Hop,
    status: StatusCode,
    headers: &HeaderMap,
) -> BodyMode {
    match body_mode(spec, hop, status, headers) {
        BodyMode::Nothing => BodyMode::Nothing,
        _ => BodyMode::Whole,
    }
}

/// The response headers, if any assertion needs them.
fn expected_headers<'a>(spec: &HttpSpec, headers: &'a HeaderMap) -> Vec<(&'a str, &'a [u8])> {
    if spec.expect_headers.is_empty() {
        return Vec::new();
    }
    let all = headers.iter();
    all.map(|(name, value)| (name.as_str(), value.as_bytes()))
        .collect()
}

pub(super) async fn build_result(
    evaluator: &Evaluator,
    spec: &HttpSpec,
    hop: &Hop,
    response: &HttpResponse,
    duration: Duration,
    trace: &Trace,
) -> CheckOutput {
    let status_hint = status_hint::of(spec, hop, response, &trace.secrets);
    let is_costly = (spec.reads_body() && response.body.len() > INLINE_EVALUATION_MAX)
        || spec.json.iter().any(|it| it.is_costly())
        || evaluator.isolates(spec.patterns())
        || trace.secrets.received_bytes() > INLINE_MASKING_MAX;
    let (verdict, excerpt) = if is_costly {
        let (spec, response, secrets) = (spec.clone(), response.clone(), trace.secrets.clone());
        let evaluation = evaluator.run(move || evaluate(&spec, &response, duration, &secrets));
        evaluation
            .await
            .unwrap_or_else(|_| (evaluation_panicked(), String::new()))
    } else {
        evaluate(spec, response, duration, &trace.secrets)
    };
    let observation = match verdict.outcome {
        Outcome::Up => None,
        Outcome::Degraded(_) | Outcome::Down(_) | Outcome::Inconclusive(_) => {
            Some(Box::new(Observation {
                body_excerpt: excerpt,
                assertions: verdict.assertions,
                ..trace.observation(status_hint.unwrap_or(verdict.hint))
            }))
        }
    };
    CheckOutput {
        phases: trace.phases,
        observation,
        certificate: trace.expiry.clone(),
        trace: Some(trace.summary()),
        unanswered: Vec::new(),
        ..CheckOutput::bare(verdict.outcome)
    }
}

/// Evaluates the assertions. Also returns a body excerpt if the outcome is down.
fn evaluate(
    spec: &HttpSpec,
    response: &HttpResponse,
    duration: Duration,
    secrets: &SentSecrets,
) -> (Verdict, String) {
    let body = if spec.reads_body() {
        text::decode(&response.headers, &response.body)
    } else {
        "".into()
    };
    let checked_response = CheckedResponse {
        status: response.status.as_u16(),
        phrase: response.status.canonical_reason().unwrap_or_default(),
        headers: &expected_headers(spec, &response.headers),
        body: body.as_bytes(),
        truncated: response.truncated,
        duration,
    };
    let mut verdict = assertion::evaluate(spec, &checked_response, secrets);
    if !verdict.outcome.is_down()
        && let Some(reason) = unproven(spec, response)
    {
        verdict = inconclusive(reason);
    }
    let excerpt = if verdict.outcome.is_down() {
        text::excerpt(response, secrets)
    } else {
        String::new()
    };
    (verdict, excerpt)
}

/// Why a response that satisfies the assertions does not prove that the target is up. Older coordinators
/// reject unknown codes, so both reasons use those of failures.
fn unproven(spec: &HttpSpec, response: &HttpResponse) -> Option<Reason> {
    let status = response.status.as_u16();
    let reason = if response.status.is_success() && intermediary::is_challenge(&response.headers) {
        let text =
            format!("bot challenge with status {status}; monitor a URL that is exempt from it");
        Reason::new(ReasonCode::HttpStatus, text)
    } else if response.truncated && spec.forbids_text() {
        let text = format!(
            "the body exceeds {} MiB, so it cannot be checked for forbidden text; remove the assertion, \
             or send a Range header",
            response.body.len().div_ceil(1 << 20)
        );
        Reason::new(ReasonCode::HttpBodyTruncated, text)
    } else {
        return None;
    };
    Some(Reason {
        status_code: Some(status),
        ..reason
    })
}

/// The verdict for an evaluation that panicked.
fn evaluation_panicked() -> Verdict {
    let text = "the response could not be evaluated";
    inconclusive(Reason::new(ReasonCode::AgentCapability, text))
}

fn inconclusive(reason: Reason) -> Verdict {
    Verdict {
        outcome: Outcome::Inconclusive(reason),
        assertions: Vec::new(),
        hint: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_model::monitor::HttpDraft;

    use super::*;
    use crate::check::tests::support;

    #[test]
    fn only_a_host_from_a_redirect_is_masked() {
        let url = "http://canary.example/?key=canary";
        let kind = support::spec(url, HttpDraft::default()).kind;
        let spec = kind.http().unwrap();
        let failure =
            |host| Failure::down(ReasonCode::DnsNxdomain, format!("{host} does not exist"));
        let masked = |host| {
            let mut hop = Hop::first(spec);
            hop.url.set_host(Some(host)).unwrap();
            mask_host(failure(host), spec, &hop, &SentSecrets::of(spec))
        };
        assert_eq!(masked("canary.example"), failure("canary.example"));
        assert_eq!(masked("canary.test"), failure("….test"));
    }
}
