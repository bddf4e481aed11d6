//! Domain checks: RDAP requests through the agent's cache. [`vigilmon_model::rdap`] decides when a
//! request is due and evaluates the response.
//!
//! A result reports no unanswered addresses, because a lookup that fails is inconclusive anyway.

use std::time::Duration;

use http::header::RETRY_AFTER;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use url::Url;
use vigilmon_model::certificate::Expiry;
use vigilmon_model::monitor::{DomainSpec, HttpSpec};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::rdap::{
    BOOTSTRAP_URL, Bootstrap, Cached, Current, Entries, LookupError, RateLimit, Registration,
    Resource, Response,
};
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::result::Observation;
use vigilmon_model::time::Time;
use vigilmon_runtime::clock::{self, SystemClock};

use super::http::fetch;
use crate::check::Checker;
use crate::probe::CheckOutput;

/// Maximum number of entries in each of the two caches. An entry takes a few hundred bytes.
const DOMAINS_MAX: usize = 20_000;
/// The delay after a request during which the agent stalled, which says nothing about the server.
const RETRY_AFTER_STALL: Duration = Duration::from_secs(10);

/// The agent's RDAP responses.
#[derive(Debug)]
pub(crate) struct Rdap {
    bootstrap_url: Url,
    trusted: Cache,
    /// Separate, so that a restricted check never sees a response from a private address.
    public_only: Cache,
}

#[derive(Debug)]
struct Cache {
    bootstrap: Entry<Bootstrap>,
    domains: Mutex<Entries<Entry<Registration>>>,
    /// By the origin of each server.
    limits: Mutex<Entries<Mutex<RateLimit>>>,
}

#[derive(Debug)]
struct Entry<T> {
    cached: Mutex<Cached<T>>,
    /// Held during a request. Other checks wait for its response instead of making their own.
    in_flight: tokio::sync::Mutex<()>,
}

/// The context of one check.
struct Lookup<'a> {
    checker: &'a Checker,
    cache: &'a Cache,
    timeout: Duration,
    deadline: Instant,
}

/// Runs one check. `checker` is already restricted if the check is `public_only`.
pub(crate) async fn check(
    checker: &Checker,
    spec: &DomainSpec,
    public_only: bool,
    timeout: Duration,
) -> CheckOutput {
    let cache = match public_only {
        true => &checker.rdap.public_only,
        false => &checker.rdap.trusted,
    };
    let lookup = Lookup {
        checker,
        cache,
        timeout,
        deadline: clock::tokio_now() + timeout,
    };
    match lookup.registration(spec).await {
        Ok(Current { value, stale_note }) => {
            let mut verdict = value.evaluate(&spec.name, now());
            if matches!(verdict.outcome, Outcome::Up | Outcome::Degraded(_))
                && let Some((minimum, expires_at)) = spec.min_validity.zip(value.expires_at())
                && let Some((reason, hint)) = minimum.domain_failure(&spec.name, expires_at, now())
            {
                verdict.outcome = Outcome::Down(reason);
                hint.clone_into(&mut verdict.hint);
            }
            CheckOutput {
                certificate: value.expires_at().map(Expiry::of_domain),
                ..with_hint(verdict.outcome, noted(stale_note, verdict.hint))
            }
        }
        Err(error) => with_hint(Outcome::Inconclusive(error.reason), error.hint),
    }
}

impl Rdap {
    pub(crate) fn new(bootstrap_url: Url) -> Self {
        let cache = || Cache {
            bootstrap: Entry::default(),
            domains: Mutex::new(Entries::new(DOMAINS_MAX)),
            limits: Mutex::new(Entries::new(DOMAINS_MAX)),
        };
        Self {
            bootstrap_url,
            trusted: cache(),
            public_only: cache(),
        }
    }
}

#[cfg(test)]
impl Rdap {
    pub(in crate::check) fn insert_outdated_bootstrap(&self, json: &str) {
        let response = Response {
            status: 200,
            retry_after: None,
            body: json.as_bytes(),
            truncated: false,
        };
        let bootstrap = Bootstrap::parse(&response, Time::EPOCH);
        self.trusted
            .bootstrap
            .cached
            .lock()
            .record(bootstrap, Time::EPOCH);
    }
}

impl Default for Rdap {
    fn default() -> Self {
        Self::new(Url::parse(BOOTSTRAP_URL).expect("a constant URL"))
    }
}

impl<T> Default for Entry<T> {
    fn default() -> Self {
        Self {
            cached: Mutex::default(),
            in_flight: tokio::sync::Mutex::default(),
        }
    }
}

impl<T: Resource> Entry<T> {
    fn has_response(&self) -> bool {
        self.cached.lock().current(now()).is_ok()
    }
}

impl Lookup<'_> {
    async fn registration(&self, spec: &DomainSpec) -> Result<Current<Registration>, LookupError> {
        let cache = self.cache;
        let request = match &spec.rdap_url {
            Some(base) => spec.request(base),
            None => {
                let bootstrap = self.bootstrap().await?.value;
                spec.request(bootstrap.base_url(&spec.name)?)
            }
        };
        let entry = cache
            .domains
            .lock()
            .get(&DomainSpec::cache_key(&request), now());
        let entry = entry.ok_or_else(cache_full)?;
        self.get(&entry, &request).await
    }

    /// An update gets only half of the time, so that the RDAP server can be queried while IANA's
    /// server does not respond.
    async fn bootstrap(&self) -> Result<Current<Bootstrap>, LookupError> {
        let entry = &self.cache.bootstrap;
        let deadline = match entry.has_response() {
            true => self.deadline - self.timeout / 2,
            false => self.deadline,
        };
        let request = HttpSpec::to(self.checker.rdap.bootstrap_url.clone());
        Self { deadline, ..*self }.get(entry, &request).await
    }

    /// Returns the entry's response, after requesting it if that is due. Unless the result comes
    /// from this request, it has a note that it is cached.
    async fn get<T: Resource>(
        &self,
        entry: &Entry<T>,
        request: &HttpSpec,
    ) -> Result<Current<T>, LookupError> {
        let is_due = || entry.cached.lock().is_due(self.timeout, now());
        let mut was_requested = false;
        if is_due()
            && let Ok(_in_flight) = timeout_at(self.deadline, entry.in_flight.lock()).await
            && is_due()
        {
            let server = request.url.origin().ascii_serialization();
            let limit = self.cache.limits.lock().get(&server, now());
            let limit = limit.ok_or_else(cache_full)?;
            let paused = limit.lock().error(T::SERVER, now());
            was_requested = paused.is_none();
            let result = match paused {
                Some(error) => Err(error),
                None => self.request(entry, request).await.inspect_err(|error| {
                    tracing::warn!(url = %request.url, reason = %error.reason, "domain lookup failed");
                    limit.lock().record(error, now());
                }),
            };
            entry.cached.lock().record(result, now());
        }
        let cached = entry.cached.lock();
        match cached.current(now()) {
            Ok(current) if was_requested && current.stale_note.is_none() => Ok(current),
            Ok(current) => Ok(Current {
                stale_note: cached.note(now()),
                ..current
            }),
            Err(error) if was_requested => Err(error),
            Err(error) => Err(LookupError {
                hint: noted(cached.note(now()), error.hint),
                ..error
            }),
        }
    }

    async fn request<T: Resource>(
        &self,
        entry: &Entry<T>,
        request: &HttpSpec,
    ) -> Result<T, LookupError> {
        let left = self.deadline.saturating_duration_since(clock::tokio_now());
        let page = Box::pin(fetch(self.checker, request, SentSecrets::default(), left)).await;
        let page = page.map_err(|checked| {
            // Such a request counts against no rate limit, and checks have no result until the next.
            let is_urgent = !reached_server(&checked) && !entry.has_response();
            let mut error = self.request_failed(T::SERVER, *checked);
            if is_urgent {
                error.retry_after.get_or_insert(Duration::ZERO);
            }
            error
        })?;
        let retry_after = page.headers.get(RETRY_AFTER);
        let response = Response {
            status: page.status.as_u16(),
            retry_after: retry_after.and_then(|value| value.to_str().ok()),
            body: &page.body,
            truncated: page.truncated,
        };
        T::parse(&response, now())
    }

    fn request_failed(&self, server: &str, checked: CheckOutput) -> LookupError {
        let cause = checked.outcome.reason();
        let text = cause.map(Reason::to_string).unwrap_or_default();
        let hint = checked.observation.map(|seen| seen.hint);
        let mut error = LookupError::new(format!("the request to {server} failed: {text}"))
            .with_hint(hint.unwrap_or_default());
        match cause.map(|cause| cause.code) {
            Some(ReasonCode::Timeout | ReasonCode::AgentResolver) => {
                error.timeout = Some(self.timeout);
            }
            Some(ReasonCode::AgentOverload) => {
                error.reason.code = ReasonCode::AgentOverload;
                error.retry_after = Some(RETRY_AFTER_STALL);
            }
            Some(ReasonCode::AddressDenied) => error.reason.code = ReasonCode::AddressDenied,
            _ => {}
        }
        error
    }
}

fn reached_server(checked: &CheckOutput) -> bool {
    let was_redirected = checked.trace.as_ref().is_some_and(|it| it.redirects > 0);
    was_redirected || checked.phases.connect.is_some()
}

fn cache_full() -> LookupError {
    let text = format!("the agent's RDAP cache is full ({DOMAINS_MAX} domains)");
    let mut error = LookupError::new(text).with_hint("add agents to the region");
    error.reason.code = ReasonCode::AgentOverload;
    error
}

/// Puts the note about the cache first, because the user may already have followed the hint.
fn noted(note: Option<String>, hint: String) -> String {
    match note {
        Some(note) if hint.is_empty() => note,
        Some(note) => format!("{note}; {hint}"),
        None => hint,
    }
}

fn with_hint(outcome: Outcome, hint: String) -> CheckOutput {
    let reason = outcome.reason();
    let observation = (reason.is_some() || !hint.is_empty()).then(|| {
        Box::new(Observation {
            status_code: reason.and_then(|reason| reason.status_code),
            hint,
            ..Observation::default()
        })
    });
    CheckOutput {
        observation,
        ..CheckOutput::bare(outcome)
    }
}

fn now() -> Time {
    SystemClock::shared().now()
}
