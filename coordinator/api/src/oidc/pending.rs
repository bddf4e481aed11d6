//! A sign-in that is waiting for the provider's callback.
//!
//! It is stored only in an encrypted cookie. Anonymous requests therefore use no memory and cannot
//! evict other sign-ins, and a sign-in can be completed after a restart or a failover.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq as _;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::token;

/// Time to sign in at the provider, including its own second factor.
pub const PENDING_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// What the user requested.
#[derive(Deserialize, Serialize)]
pub enum Intent {
    /// Sign in, then open this dashboard path.
    SignIn { to: String },
    /// Accept the invitation with this secret.
    Invitation { secret: String },
    /// Link the identity to the account of the `user reset` link with this secret.
    Reset { secret: String },
    /// Link the identity to this account, if the user is still signed in to it.
    Link { email: String },
}

#[derive(Deserialize, Serialize)]
pub struct Pending {
    pub(crate) intent: Intent,
    pub(super) state: String,
    pub(super) nonce: String,
    /// The PKCE code verifier.
    pub(super) verifier: String,
    started_ms: i64,
}

impl Pending {
    pub(crate) fn new(intent: Intent, now: Time) -> Self {
        let secret = || URL_SAFE_NO_PAD.encode(random::bytes::<32>());
        Self {
            intent,
            state: secret(),
            nonce: secret(),
            verifier: secret(),
            started_ms: now.as_millis(),
        }
    }

    /// The sign-in in a cookie, unless it has expired or has another `state`.
    pub(crate) fn from_cookie(
        cookie: &str,
        key: &SecretKey,
        state: &str,
        now: Time,
    ) -> Option<Self> {
        let encrypted = URL_SAFE_NO_PAD.decode(cookie).ok()?;
        let json = cookie_key(key).unseal(&encrypted).ok()?;
        let pending: Self = serde_json::from_slice(&json).ok()?;
        let is_current = now.since(Time::from_millis(pending.started_ms)) < PENDING_LIFETIME;
        let is_same = bool::from(pending.state.as_bytes().ct_eq(state.as_bytes()));
        (is_current && is_same).then_some(pending)
    }

    pub(crate) fn to_cookie(&self, key: &SecretKey) -> String {
        let json = serde_json::to_vec(self).expect("strings and integers can be serialized");
        URL_SAFE_NO_PAD.encode(cookie_key(key).seal(&json))
    }

    /// The PKCE code challenge for the `S256` method.
    pub(super) fn challenge(&self) -> String {
        URL_SAFE_NO_PAD.encode(token::digest(&self.verifier))
    }
}

/// Anyone can request cookies, so they do not share a key with the stored secrets.
fn cookie_key(key: &SecretKey) -> SecretKey {
    let derived: Result<[u8; 32], _> = key.derive(b"oidc sign-in cookie").try_into();
    SecretKey::from_bytes(&derived.expect("HMAC-SHA256 returns 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_is_valid_only_with_its_key_and_state_until_it_expires() {
        let key = SecretKey::from_bytes(&[1; 32]);
        let start = Time::from_secs(1_800_000_000);
        let pending = Pending::new(Intent::SignIn { to: "/".to_owned() }, start);
        let (cookie, state) = (pending.to_cookie(&key), pending.state.as_str());
        let is_valid = |cookie: &str, key: &SecretKey, state: &str, now| {
            Pending::from_cookie(cookie, key, state, now).is_some()
        };
        let end = start + PENDING_LIFETIME;
        assert!(is_valid(&cookie, &key, state, end.moved(-1)));
        assert!(!is_valid(&cookie, &key, state, end));
        assert!(!is_valid(&cookie, &key, "", start));
        assert!(!is_valid(&cookie[4..], &key, state, start));
        assert!(!is_valid(
            &cookie,
            &SecretKey::from_bytes(&[2; 32]),
            state,
            start
        ));
    }
}
