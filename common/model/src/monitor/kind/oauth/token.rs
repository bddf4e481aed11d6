//! Access tokens: parses the response of a token endpoint, and caches the token of one monitor.

use std::time::Duration;

use parking_lot::Mutex;
use serde_json::Value;

use crate::redact::Secret;

/// Maximum length of a token, in bytes. Servers reject much shorter headers already.
const TOKEN_MAX: usize = 16 * 1024;
/// Maximum length of a response that is parsed, in bytes. Parsed JSON needs many times as much.
const RESPONSE_MAX: usize = 128 * 1024;
/// How long a token without `expires_in` is reused.
const DEFAULT_REUSE: Duration = Duration::from_secs(5 * 60);

/// A token from a successful response.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccessToken {
    /// The bearer token, which is valid in a header.
    pub value: Secret,
    /// How long it may be reused, counted from the start of the request.
    pub reuse_for: Duration,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum TokenError {
    /// An error response (RFC 6749, section 5.2). Both texts come from the server and are unmasked.
    Rejected {
        /// The `error` field, such as `invalid_client`.
        code: String,
        /// The `error_description` field. May be empty.
        description: String,
    },
    /// A status other than 2xx, without an `error` field.
    Status,
    /// What is wrong with a 2xx response. Its body must not be quoted: it may contain a token.
    Invalid(&'static str),
}

impl AccessToken {
    /// Parses the response to a token request. `token_type` is ignored, because providers use
    /// several names for bearer tokens.
    ///
    /// # Errors
    /// The response contains no usable token.
    pub fn parse(status: u16, body: &[u8]) -> Result<Self, TokenError> {
        let body = body.trim_prefix("\u{feff}".as_bytes());
        let body = &body[..body.len().min(RESPONSE_MAX)];
        let json: Value = serde_json::from_slice(body).unwrap_or_default();
        let is_success = (200..300).contains(&status);
        let token = json["access_token"].as_str().filter(|_| is_success);
        let problem = match (token, json["error"].as_str()) {
            (Some(token), _) if token.len() > TOKEN_MAX => "an access token larger than 16 KiB",
            (Some(token), _) if is_header_safe(token) => {
                return Ok(Self {
                    value: token.into(),
                    reuse_for: reuse_for(&json["expires_in"]),
                });
            }
            (Some(_), _) => "an access token that is empty or has invalid characters",
            (None, Some(code)) => {
                let description = json["error_description"].as_str();
                return Err(TokenError::Rejected {
                    code: code.to_owned(),
                    description: description.unwrap_or_default().to_owned(),
                });
            }
            (None, None) if !is_success => return Err(TokenError::Status),
            (None, None) if json.is_object() => "no `access_token`",
            (None, None) => "a body that is too large or not a JSON object",
        };
        Err(TokenError::Invalid(problem))
    }
}

fn is_header_safe(token: &str) -> bool {
    !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic())
}

/// 90% of the lifetime. Some providers send it as a string.
fn reuse_for(expires_in: &Value) -> Duration {
    let parsed = || expires_in.as_str()?.trim().parse().ok();
    match expires_in.as_f64().or_else(parsed) {
        Some(seconds) => {
            let lifetime = Duration::try_from_secs_f64(seconds.max(0.0));
            lifetime.map_or(DEFAULT_REUSE, |lifetime| lifetime - lifetime / 10)
        }
        None => DEFAULT_REUSE,
    }
}

/// The current token of one monitor. Times are readings of a monotonic clock.
///
/// The cache is part of the specification that an agent holds for the monitor, so it ends when the
/// monitor is changed or removed, and no other monitor can reach it. It is not part of the
/// specification's value: clones start empty, and all caches are equal.
#[derive(Debug, Default)]
pub struct TokenCache(Mutex<Option<Cached>>);

#[derive(Debug)]
struct Cached {
    token: Secret,
    until: Duration,
    /// Until when a 403 is not attributed to this token.
    refresh_suppressed_until: Duration,
}

impl TokenCache {
    /// The token, unless it is due for renewal.
    #[must_use]
    pub fn get(&self, now: Duration) -> Option<Secret> {
        let cached = self.0.lock();
        let fresh = cached.as_ref().filter(|cached| now < cached.until);
        fresh.map(|cached| cached.token.clone())
    }

    /// Replaces the token with one that was requested at `requested_at`.
    pub fn store(&self, token: &AccessToken, requested_at: Duration) {
        *self.0.lock() = Some(Cached {
            token: token.value.clone(),
            until: requested_at.saturating_add(token.reuse_for),
            refresh_suppressed_until: Duration::ZERO,
        });
    }

    /// Removes a token that the target rejected, unless a concurrent check has replaced it.
    pub fn discard(&self, rejected: &Secret) {
        self.0.lock().take_if(|cached| cached.token == *rejected);
    }

    /// Prevents a 403 from replacing the token before `until`. See [`Self::is_refresh_suppressed`].
    pub fn suppress_refresh_until(&self, until: Duration) {
        if let Some(cached) = &mut *self.0.lock() {
            cached.refresh_suppressed_until = until;
        }
    }

    #[must_use]
    pub fn is_refresh_suppressed(&self, now: Duration) -> bool {
        self.0
            .lock()
            .as_ref()
            .is_some_and(|it| now < it.refresh_suppressed_until)
    }
}

impl Clone for TokenCache {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for TokenCache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for TokenCache {}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    fn token(value: &str, expires_in: &str) -> AccessToken {
        let body = format!(r#"{{"access_token": "{value}", "expires_in": {expires_in}}}"#);
        AccessToken::parse(200, body.as_bytes()).unwrap()
    }

    #[test]
    fn a_token_is_reused_for_nine_tenths_of_its_lifetime_or_five_minutes() {
        let cases = [
            ("3600", 3240),
            ("100.0", 90),
            ("\"100\"", 90),
            ("0", 0),
            ("-5", 0),
            ("null", 300),
            ("\"soon\"", 300),
            ("1e300", 300),
        ];
        for (expires_in, expected) in cases {
            let reuse_for = token("t", expires_in).reuse_for;
            assert_eq!(reuse_for, seconds(expected), "{expires_in}");
        }
        let with_bom = AccessToken::parse(201, "\u{feff}{\"access_token\":\"t\"}".as_bytes());
        assert_eq!(with_bom.unwrap().reuse_for, seconds(300));
    }

    #[test]
    fn a_response_without_a_usable_token_is_an_error() {
        let parse = |status, body: &str| AccessToken::parse(status, body.as_bytes()).unwrap_err();
        let rejected = TokenError::Rejected {
            code: "invalid_client".to_owned(),
            description: "unknown".to_owned(),
        };
        let body = r#"{"error": "invalid_client", "error_description": "unknown"}"#;
        assert_eq!(parse(401, body), rejected);
        assert_eq!(parse(200, body), rejected);
        assert_eq!(parse(503, r#"{"access_token": "t"}"#), TokenError::Status);
        let oversized = format!(r#"{{"access_token": "{}"}}"#, "t".repeat(TOKEN_MAX + 1));
        let invalid = [
            "<html>",
            "[]",
            "{}",
            r#"{"access_token": 7}"#,
            r#"{"access_token": ""}"#,
            r#"{"access_token": "t\r\nx-injected: 1"}"#,
            &oversized,
        ];
        for body in invalid {
            assert_matches!(parse(200, body), TokenError::Invalid(_), "{body}");
        }
    }

    #[test]
    fn a_cached_token_expires_and_is_not_copied() {
        let cache = TokenCache::default();
        cache.store(&token("first", "100"), seconds(1000));
        assert_eq!(cache.get(seconds(1089)), Some("first".into()));
        assert_eq!(cache.get(seconds(1090)), None);
        assert_eq!(cache.clone().get(seconds(1001)), None);
    }

    #[test]
    fn only_the_rejected_token_is_discarded() {
        let cache = TokenCache::default();
        cache.store(&token("second", "100"), seconds(0));
        cache.discard(&"first".into());
        assert_eq!(cache.get(seconds(1)), Some("second".into()));
        cache.discard(&"second".into());
        assert_eq!(cache.get(seconds(1)), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_response_gives_an_error_or_a_token_that_fits_in_a_header(
            bytes in any::<Vec<u8>>(),
            value in "[!-~]{0,8}\\PC{0,1}",
            expires_in in any::<f64>(),
        ) {
            let json = serde_json::json!({"access_token": value, "expires_in": expires_in});
            for body in [bytes, json.to_string().into_bytes()] {
                if let Ok(token) = AccessToken::parse(200, &body) {
                    prop_assert!(is_header_safe(token.value.expose()));
                    TokenCache::default().store(&token, Duration::MAX);
                }
            }
        }
    }
}
