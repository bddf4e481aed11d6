//! When an agent may repeat a request, and which response it uses in the meantime. Registries limit
//! requests, so these rules do not depend on a monitor's interval.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::{LookupError, Response};
use crate::time::Time;

/// The delay after a failed request, unless the server specifies one.
pub const RETRY_AFTER: Duration = Duration::from_mins(10);
/// The limits on the delay that a server specifies.
const RETRY_AFTER_MIN: Duration = Duration::from_secs(1);
const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);
/// An entry that was used more recently is never evicted. Otherwise, with more domains than
/// entries, every check would evict another domain and make a request.
const EVICT_AFTER: Duration = Duration::from_hours(1);

/// A parsed response that can be cached.
pub trait Resource: Sized {
    /// The server that provides it, as the subject of error messages.
    const SERVER: &'static str;
    /// Up to which age it is used while requests fail.
    const USABLE_FOR: Duration;

    /// Parses a response that arrived at `now`.
    ///
    /// # Errors
    /// The response is an error or is malformed.
    fn parse(response: &Response<'_>, now: Time) -> Result<Self, LookupError>;

    /// The age at which it is requested again.
    fn fresh_for(&self, now: Time) -> Duration;
}

/// The last response for one URL, and the failure that followed it.
#[derive(Debug)]
pub struct Cached<T> {
    response: Option<(Arc<T>, Time)>,
    failure: Option<(LookupError, Time)>,
}

/// The response that a check evaluates.
#[derive(Debug)]
pub struct Current<T> {
    pub value: Arc<T>,
    /// If the last request failed: a note with the time of the response and the error.
    pub stale_note: Option<String>,
}

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self {
            response: None,
            failure: None,
        }
    }
}

impl<T: Resource> Cached<T> {
    /// Whether a check with this timeout should make a request.
    #[must_use]
    pub fn is_due(&self, timeout: Duration, now: Time) -> bool {
        // A time in the future means that the clock was set back, so the age is unknown.
        let has_passed = |delay, since: Time| now < since || now.since(since) >= delay;
        match (&self.failure, &self.response) {
            (Some((error, at)), _) => {
                // One monitor's short timeout must not block the monitors that share the entry.
                error.timeout.is_some_and(|exceeded| exceeded < timeout)
                    || has_passed(retry_delay(error), *at)
            }
            (None, Some((value, at))) => has_passed(value.fresh_for(now), *at),
            (None, None) => true,
        }
    }

    /// Records the result of a request.
    pub fn record(&mut self, result: Result<T, LookupError>, now: Time) {
        match result {
            Ok(value) => {
                self.response = Some((Arc::new(value), now));
                self.failure = None;
            }
            Err(error) => self.failure = Some((error, now)),
        }
    }

    /// The last response, unless it is too old.
    ///
    /// # Errors
    /// The last request failed, or the first one has not finished.
    pub fn current(&self, now: Time) -> Result<Current<T>, LookupError> {
        let error = self.failure.as_ref().map(|(error, _)| error);
        match &self.response {
            Some((value, at)) if now.since(*at) < T::USABLE_FOR => Ok(Current {
                value: Arc::clone(value),
                stale_note: error.map(|error| {
                    let (at, reason) = (minute(*at), &error.reason);
                    format!("this result was cached at {at} and was not updated, because {reason}")
                }),
            }),
            Some(_) | None => Err(error.cloned().unwrap_or_else(|| {
                LookupError::new(format!("timeout waiting for a response from {}", T::SERVER))
            })),
        }
    }

    /// For a check that made no request: when its result was cached, and when the next request is
    /// due. `None` before the first request has finished.
    #[must_use]
    pub fn note(&self, now: Time) -> Option<String> {
        let (at, next) = match (&self.failure, &self.response) {
            (Some((error, at)), _) => (*at, *at + retry_delay(error)),
            (None, Some((value, at))) => (*at, *at + value.fresh_for(now)),
            (None, None) => return None,
        };
        let next = format!("the registry will be queried next at {}", minute(next));
        let stale_note = self.current(now).ok().and_then(|it| it.stale_note);
        let source =
            stale_note.unwrap_or_else(|| format!("this result was cached at {}", minute(at)));
        Some(format!("{source}; {next}"))
    }
}

/// The pause that a server has requested. It applies to all of the client's requests, not only to
/// the rejected one (RFC 7480, section 5.5).
#[derive(Debug, Default)]
pub struct RateLimit(Option<Pause>);

#[derive(Debug)]
struct Pause {
    status: u16,
    since: Time,
    until: Time,
}

impl RateLimit {
    /// Starts a pause if the error is 429, or 503 with `Retry-After`.
    pub fn record(&mut self, error: &LookupError, now: Time) {
        if let (Some(status @ 429), _) | (Some(status @ 503), Some(_)) =
            (error.reason.status_code, error.retry_after)
        {
            self.0 = Some(Pause {
                status,
                since: now,
                until: now + retry_delay(error),
            });
        }
    }

    /// The error that replaces a request during the pause. It does not quote the response, which
    /// may name the domain of another project.
    #[must_use]
    pub fn error(&self, server: &str, now: Time) -> Option<LookupError> {
        let pause = self.0.as_ref()?;
        (pause.since..pause.until).contains(&now).then(|| {
            let status = pause.status;
            let mut error = LookupError::new(format!(
                "{server} requested a pause (rate limit) with HTTP {status}"
            ));
            error.reason = error.reason.with_status(status);
            error.retry_after = Some(pause.until.since(now));
            error
        })
    }
}

fn retry_delay(error: &LookupError) -> Duration {
    let delay = error.retry_after.unwrap_or(RETRY_AFTER);
    delay.clamp(RETRY_AFTER_MIN, RETRY_AFTER_MAX)
}

/// Omits the seconds, so that the notes of all regions are usually equal and are printed once.
fn minute(at: Time) -> String {
    let time: String = at.to_rfc3339().chars().skip(11).take(5).collect();
    format!("{} {time} UTC", at.to_date())
}

/// A bounded map from URLs to shared cache entries.
#[derive(Debug)]
pub struct Entries<V> {
    capacity: usize,
    /// Each entry with the time of its last use.
    by_url: HashMap<Box<str>, (Arc<V>, Time)>,
}

impl<V: Default> Entries<V> {
    /// An empty map for up to `capacity` entries.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self {
            capacity,
            by_url: HashMap::new(),
        }
    }

    /// Returns the entry for a URL, creating it if necessary. A full map evicts its least recently
    /// used entry, and returns `None` if all entries are in use.
    pub fn get(&mut self, url: &str, now: Time) -> Option<Arc<V>> {
        if let Some((entry, used_at)) = self.by_url.get_mut(url) {
            *used_at = now;
            return Some(Arc::clone(entry));
        }
        if self.by_url.len() >= self.capacity {
            let (oldest, (_, used_at)) = self.by_url.iter().min_by_key(|(_, (_, at))| *at)?;
            if now.since(*used_at) < EVICT_AFTER {
                return None;
            }
            let oldest = oldest.clone();
            self.by_url.remove(&oldest);
        }
        let entry = Arc::<V>::default();
        self.by_url.insert(url.into(), (Arc::clone(&entry), now));
        Some(entry)
    }
}
