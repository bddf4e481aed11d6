//! The outcomes of delivery attempts, and retry backoff.

use std::time::Duration;

/// The minimum retry delay, and the base of the backoff.
pub const RETRY_MIN: Duration = Duration::from_secs(5);
/// The maximum backoff.
pub const RETRY_MAX: Duration = Duration::from_secs(3_600);

/// The maximum number of rejected recipients listed in an error.
const LISTED_MAX: usize = 10;

/// The outcome of a delivery attempt.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum DeliveryOutcome {
    Delivered,
    /// The destination rejected the notification or was unreachable.
    Failed(Failure),
    /// Per-recipient outcomes, for a channel with several recipients.
    ByReceiver {
        /// Whether any recipient accepted the notification.
        reached: bool,
        rejected_recipients: Vec<RejectedRecipient>,
    },
    /// Not attempted because the channel is disabled or removed. Contains the reason.
    Withheld(String),
    /// The channel does not handle this event. Contains the reason. This is not a failure, so the
    /// fallback channel gets no copy.
    Skipped(String),
}

/// The outcome of a delivery attempt, with a description.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Attempted {
    pub outcome: DeliveryOutcome,
    /// One human-readable line, without secrets.
    pub detail: String,
}

impl Attempted {
    #[must_use]
    pub fn delivered(detail: impl Into<String>) -> Self {
        Self {
            outcome: DeliveryOutcome::Delivered,
            detail: detail.into(),
        }
    }

    #[must_use]
    pub fn failed(failure: Failure) -> Self {
        Self {
            detail: failure.text.clone(),
            outcome: DeliveryOutcome::Failed(failure),
        }
    }

    /// The channel does not handle this event.
    #[must_use]
    pub fn skipped(reason: String) -> Self {
        Self {
            detail: reason.clone(),
            outcome: DeliveryOutcome::Skipped(reason),
        }
    }

    /// The channel is disabled or removed.
    #[must_use]
    pub fn withheld(reason: String) -> Self {
        Self {
            detail: reason.clone(),
            outcome: DeliveryOutcome::Withheld(reason),
        }
    }
}

/// A rejection for one of several recipients.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RejectedRecipient {
    /// The recipient. Used as a queue key, so its spelling must be consistent.
    pub receiver: String,
    pub failure: Failure,
}

impl RejectedRecipient {
    /// Whether the rejection is permanent.
    #[must_use]
    pub const fn is_final(&self) -> bool {
        matches!(
            self.failure.kind,
            FailureKind::Permanent | FailureKind::Gone
        )
    }

    /// Combines rejections into one failure, of the type that is retried longest.
    pub(super) fn joined(rejected_recipients: &[Self]) -> Failure {
        let retry_rank = |kind: &FailureKind| match kind {
            FailureKind::Permanent | FailureKind::Gone => 0,
            FailureKind::ConfigError => 1,
            FailureKind::Transient
            | FailureKind::ServerError
            | FailureKind::Unreachable
            | FailureKind::Rejected => 2,
        };
        let kinds = rejected_recipients
            .iter()
            .map(|rejection| rejection.failure.kind);
        let kind = kinds.max_by_key(retry_rank);
        Failure::new(
            kind.unwrap_or(FailureKind::Transient),
            Self::summary(rejected_recipients),
        )
    }

    /// A one-line summary of the rejections, permanent ones first.
    #[must_use]
    pub fn summary(rejected_recipients: &[Self]) -> String {
        let mut sorted: Vec<&Self> = rejected_recipients.iter().collect();
        sorted.sort_by_key(|rejection| !rejection.is_final());
        let named = sorted.iter().take(LISTED_MAX);
        let named = named.map(|one| format!("{}: {}", one.receiver, one.failure.text));
        let mut parts: Vec<String> = named.collect();
        if rejected_recipients.len() > LISTED_MAX {
            parts.push(format!(
                "and {} more",
                rejected_recipients.len() - LISTED_MAX
            ));
        }
        parts.join("; ")
    }
}

/// How an attempt failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Failure {
    pub kind: FailureKind,
    /// One human-readable line, without secrets.
    pub text: String,
    /// The pause that the service requested.
    pub retry_after: Option<Duration>,
    /// Whether the service responded with an HTTP 4xx status other than 408 and 425.
    pub is_client_error: bool,
}

/// Determines how long a failure is retried.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FailureKind {
    /// A temporary failure that no other kind covers, such as a timeout or a rate limit.
    Transient,
    /// The service rejects this particular notification. That may be a bug that gets fixed, so it
    /// is retried like a transient failure, but the fallback channel gets a copy immediately.
    Rejected,
    /// A configuration error, such as a wrong SMTP password. Retried for only a few minutes,
    /// because more attempts could lock the account.
    ConfigError,
    /// Not retried: the notification cannot be rendered, or the SMTP server rejects it permanently.
    Permanent,
    /// The endpoint is permanently gone. Disables the channel.
    Gone,
    /// Name resolution or the connection failed. Nothing was sent, so frequent retries cause no
    /// duplicates.
    Unreachable,
    /// HTTP 5xx or SMTP 4xx. The service may have acted on the request, so each retry can cause a
    /// duplicate.
    ServerError,
}

impl Failure {
    #[must_use]
    pub fn transient(text: impl Into<String>) -> Self {
        Self::new(FailureKind::Transient, text)
    }

    #[must_use]
    pub fn unreachable(text: impl Into<String>) -> Self {
        Self::new(FailureKind::Unreachable, text)
    }

    #[must_use]
    pub fn new(kind: FailureKind, text: impl Into<String>) -> Self {
        Self {
            kind,
            text: text.into(),
            retry_after: None,
            is_client_error: false,
        }
    }
}

impl DeliveryOutcome {
    /// Makes a failure disable the channel, like a 410.
    #[must_use]
    pub fn disabling(mut self) -> Self {
        if let Self::Failed(failure) = &mut self {
            failure.kind = FailureKind::Gone;
        }
        self
    }

    /// Appends a fix to the text of a failure.
    #[must_use]
    pub fn with_hint(mut self, hint: &str) -> Self {
        if let Self::Failed(failure) = &mut self {
            failure.text = format!("{}; {hint}", failure.text.trim_end_matches('.'));
        }
        self
    }

    /// Makes a failure pause the channel. `None` keeps the delay of the `Retry-After` header.
    #[must_use]
    pub fn with_retry_after(mut self, wait: Option<Duration>) -> Self {
        if let Self::Failed(failure) = &mut self {
            failure.retry_after = wait.or(failure.retry_after);
        }
        self
    }

    /// Classifies an HTTP status. All failures except 410 are retried. Redirects are not followed,
    /// because one may lead to a sign-in page while the service is being deployed.
    #[must_use]
    pub fn of_status(status: u16, retry_after: Option<Duration>) -> Self {
        let kind = match status {
            200..=299 => return Self::Delivered,
            410 => FailureKind::Gone,
            401 | 403 | 404 | 408 | 425 | 429 => FailureKind::Transient,
            400..=499 => FailureKind::Rejected,
            500..=599 => FailureKind::ServerError,
            _ => FailureKind::Transient,
        };
        let text = match status {
            300..=399 => format!("HTTP {status}; redirects are not followed"),
            410 => format!("HTTP {status}: the endpoint is permanently gone"),
            _ => format!("HTTP {status}"),
        };
        Self::Failed(Failure {
            kind,
            text,
            retry_after,
            // 408 and 425 concern the timing of a request, not its content or credentials.
            is_client_error: matches!(status, 400..=499) && !matches!(status, 408 | 425),
        })
    }
}

/// The delay after `failed` failed attempts: between [`RETRY_MIN`] and a limit that doubles with
/// each failure, up to [`RETRY_MAX`]. `random` provides jitter, which spreads out the retries of
/// simultaneous failures.
#[must_use]
pub fn backoff(failed: u32, random: u64) -> Duration {
    let doublings = failed.min(16);
    let bound = RETRY_MIN.saturating_mul(1 << doublings).min(RETRY_MAX);
    let jitter_range = u64::try_from((bound - RETRY_MIN).as_millis()).unwrap_or(u64::MAX);
    RETRY_MIN + Duration::from_millis(random % (jitter_range + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use vigilmon_model::time::{Time, retry_after};

    fn kind(status: u16) -> Option<FailureKind> {
        match DeliveryOutcome::of_status(status, None) {
            DeliveryOutcome::Failed(failure) => Some(failure.kind),
            DeliveryOutcome::Delivered
            | DeliveryOutcome::ByReceiver { .. }
            | DeliveryOutcome::Skipped(_)
            | DeliveryOutcome::Withheld(_) => None,
        }
    }

    #[test]
    fn every_http_status_is_classified() {
        assert!((200..300).all(|status| kind(status).is_none()));
        for status in [301, 302, 307, 401, 403, 404, 408, 425, 429] {
            assert_eq!(kind(status), Some(FailureKind::Transient), "{status}");
        }
        for status in [500, 502, 503, 599] {
            assert_eq!(kind(status), Some(FailureKind::ServerError), "{status}");
        }
        for status in [400, 405, 413, 422, 451] {
            assert_eq!(kind(status), Some(FailureKind::Rejected), "{status}");
        }
        assert_eq!(kind(410), Some(FailureKind::Gone));
    }

    #[test]
    fn retry_after_accepts_seconds_or_a_date() {
        let now = Time::parse_rfc3339("2026-03-01T10:00:00Z").unwrap();
        let parse_header = |value| retry_after(value, now);
        assert_eq!(parse_header(" 120 "), Some(Duration::from_secs(120)));
        let date = "Sun, 01 Mar 2026 10:01:30 GMT";
        assert_eq!(parse_header(date), Some(Duration::from_secs(90)));
        assert_eq!(
            parse_header("Sun, 01 Mar 2026 09:00:00 GMT"),
            Some(Duration::ZERO)
        );
        for invalid in ["", "soon", "-1", "1.5"] {
            assert_eq!(parse_header(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn the_backoff_grows_from_five_seconds_to_an_hour() {
        for failed in 1..100 {
            for random in [0, 1, 7_919, u64::MAX] {
                let wait = backoff(failed, random);
                assert!((RETRY_MIN..=RETRY_MAX).contains(&wait));
            }
        }
        assert!((0..10_000).all(|random| backoff(1, random) <= Duration::from_secs(10)));
        assert_eq!(backoff(99, 3_595_000), RETRY_MAX);
    }
}
