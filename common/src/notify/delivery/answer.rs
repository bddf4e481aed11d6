//! What an attempt met, and when the next one is due.

use std::time::Duration;

/// Shortest time between two attempts of a row, and the base of the backoff.
pub const RETRY_MIN: Duration = Duration::from_secs(5);
/// Longest time that the backoff puts between two attempts of a row.
pub const RETRY_MAX: Duration = Duration::from_secs(3_600);

/// Most receivers whose refusals are told in one line.
const NAMED_MAX: usize = 10;

/// What an attempt met.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Answer {
    /// The receiver took it.
    Delivered,
    /// The receiver did not take it, or was not reached.
    Failed(Failure),
    /// The receivers of a channel that has several answered each for itself.
    ByReceiver {
        /// Whether any of them took it.
        reached: bool,
        /// Those that did not.
        refusals: Vec<Refusal>,
    },
    /// Nothing was tried, and why: the channel is switched off or gone.
    Withheld(String),
    /// The receiver has no use for this event, and why. Nothing failed, so no fallback hears of it.
    Skipped(String),
}

/// What an attempt met, and a line about it for people.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Attempted {
    /// What it met.
    pub answer: Answer,
    /// The line; carries no secret.
    pub detail: String,
}

impl Attempted {
    /// The receiver took it.
    #[must_use]
    pub fn delivered(detail: impl Into<String>) -> Self {
        Self {
            answer: Answer::Delivered,
            detail: detail.into(),
        }
    }

    /// The receiver did not take it, or was not reached.
    #[must_use]
    pub fn failed(failure: Failure) -> Self {
        Self {
            detail: failure.text.clone(),
            answer: Answer::Failed(failure),
        }
    }

    /// The receiver has no use for this event.
    #[must_use]
    pub fn skipped(why: String) -> Self {
        Self {
            detail: why.clone(),
            answer: Answer::Skipped(why),
        }
    }

    /// Nothing was tried, and why.
    #[must_use]
    pub fn withheld(why: String) -> Self {
        Self {
            detail: why.clone(),
            answer: Answer::Withheld(why),
        }
    }
}

/// That one receiver of several did not take a message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Refusal {
    /// Who. Rows are kept apart by this text: one receiver is always written in the same way.
    pub receiver: String,
    /// Why, and whether it may take the message later.
    pub failure: Failure,
}

impl Refusal {
    /// Whether this receiver is not to be asked again about the message.
    #[must_use]
    pub const fn is_final(&self) -> bool {
        matches!(
            self.failure.kind,
            FailureKind::Permanent | FailureKind::Gone
        )
    }

    /// One failure of all: it may pass as long as it may for one of them.
    pub(super) fn joined(refusals: &[Self]) -> Failure {
        let patience = |kind: &FailureKind| match kind {
            FailureKind::Permanent | FailureKind::Gone => 0,
            FailureKind::Doubtful => 1,
            FailureKind::Transient | FailureKind::Rejected => 2,
        };
        let kinds = refusals.iter().map(|refusal| refusal.failure.kind);
        let kind = kinds.max_by_key(patience);
        Failure::new(kind.unwrap_or(FailureKind::Transient), Self::told(refusals))
    }

    /// Who refused and why, in one line: those first that are not asked again.
    #[must_use]
    pub fn told(refusals: &[Self]) -> String {
        let mut sorted: Vec<&Self> = refusals.iter().collect();
        sorted.sort_by_key(|refusal| !refusal.is_final());
        let named = sorted.iter().take(NAMED_MAX);
        let named = named.map(|one| format!("{}: {}", one.receiver, one.failure.text));
        let mut told: Vec<String> = named.collect();
        if refusals.len() > NAMED_MAX {
            told.push(format!("and {} more", refusals.len() - NAMED_MAX));
        }
        told.join("; ")
    }
}

/// How an attempt failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Failure {
    /// Whether a further attempt can help.
    pub kind: FailureKind,
    /// One line for people; carries no secret.
    pub text: String,
    /// How long the receiver asked to be left alone.
    pub retry_after: Option<Duration>,
    /// Whether the service responded with an HTTP 4xx status other than 408 and 425.
    pub is_client_error: bool,
}

/// Whether a further attempt can help.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FailureKind {
    /// It may pass: not reached, overloaded, being deployed.
    Transient,
    /// The receiver rejects this very message. Receivers have bugs too, which somebody mends: it is
    /// tried for as long as a transient failure, but the fallback need not wait for that.
    Rejected,
    /// A setting of our own is in the way, such as a wrong password of the relay: tried for some
    /// minutes, since further attempts could lock an account.
    Doubtful,
    /// No attempt can help: the message cannot be made, or a relay refuses it for good.
    Permanent,
    /// The receiver wants nothing any more: the channel is switched off.
    Gone,
}

impl Failure {
    /// A failure that may pass.
    #[must_use]
    pub fn transient(text: impl Into<String>) -> Self {
        Self::new(FailureKind::Transient, text)
    }

    /// A failure of a kind.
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

impl Answer {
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

    /// What an HTTP status means: only 410 ends the attempts. Redirects are not followed; one may
    /// be a sign-in page in front of a receiver that is being deployed.
    #[must_use]
    pub fn of_status(status: u16, retry_after: Option<Duration>) -> Self {
        let kind = match status {
            200..=299 => return Self::Delivered,
            410 => FailureKind::Gone,
            401 | 403 | 404 | 408 | 425 | 429 => FailureKind::Transient,
            400..=499 => FailureKind::Rejected,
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

/// How long to wait after the `failed`th failed attempt: anything from [`RETRY_MIN`] up to a
/// bound that doubles with every failure until [`RETRY_MAX`], picked by `random`, so that many
/// rows that failed together do not come back together.
#[must_use]
pub fn backoff(failed: u32, random: u64) -> Duration {
    let doublings = failed.min(16);
    let bound = RETRY_MIN.saturating_mul(1 << doublings).min(RETRY_MAX);
    let room = u64::try_from((bound - RETRY_MIN).as_millis()).unwrap_or(u64::MAX);
    RETRY_MIN + Duration::from_millis(random % (room + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::{Time, retry_after};

    fn kind(status: u16) -> Option<FailureKind> {
        match Answer::of_status(status, None) {
            Answer::Failed(failure) => Some(failure.kind),
            Answer::Delivered
            | Answer::ByReceiver { .. }
            | Answer::Skipped(_)
            | Answer::Withheld(_) => None,
        }
    }

    #[test]
    fn every_status_has_one_meaning() {
        assert!((200..300).all(|status| kind(status).is_none()));
        for status in [
            301, 302, 307, 401, 403, 404, 408, 425, 429, 500, 502, 503, 599,
        ] {
            assert_eq!(kind(status), Some(FailureKind::Transient), "{status}");
        }
        for status in [400, 405, 413, 422, 451] {
            assert_eq!(kind(status), Some(FailureKind::Rejected), "{status}");
        }
        assert_eq!(kind(410), Some(FailureKind::Gone));
    }

    #[test]
    fn a_receiver_asks_for_time_in_seconds_or_until_a_date() {
        let now = Time::parse_rfc3339("2026-03-01T10:00:00Z").unwrap();
        let asked = |value| retry_after(value, now);
        assert_eq!(asked(" 120 "), Some(Duration::from_secs(120)));
        let date = "Sun, 01 Mar 2026 10:01:30 GMT";
        assert_eq!(asked(date), Some(Duration::from_secs(90)));
        assert_eq!(asked("Sun, 01 Mar 2026 09:00:00 GMT"), Some(Duration::ZERO));
        for odd in ["", "soon", "-1", "1.5"] {
            assert_eq!(asked(odd), None, "{odd}");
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
