//! The OpenID Connect client: the authorization code flow with PKCE.
//!
//! It authenticates users and knows nothing about accounts. `vigilmon_common::oidc` validates the
//! provider's responses, and `api::access::oidc` maps identities to accounts.

use vigilmon_common::oidc::Issuer;
use vigilmon_common::oidc::claims::InvalidClaims;
use vigilmon_common::oidc::join::JoinRules;
use vigilmon_common::redact::Secret;

mod client;
mod id_token;
mod pending;

pub use client::Client;
pub(crate) use pending::Pending;
pub use pending::{Intent, PENDING_LIFETIME};

/// The provider and the client that is registered there.
#[derive(Clone, Debug)]
pub struct Oidc {
    pub issuer: Issuer,
    pub client_id: String,
    pub client_secret: Secret,
    pub join: JoinRules,
}

/// Why the provider did not authenticate a user. No message contains a token, a code or a secret.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OidcError {
    /// The provider is unreachable or misconfigured.
    #[error("cannot use the provider's {endpoint}: {cause}")]
    Provider {
        endpoint: &'static str,
        cause: String,
    },
    #[error(
        "the provider did not respond in time, or too many sign-ins are in progress; try again in \
         a moment"
    )]
    Timeout,
    #[error("the provider rejected the authorization code, which has expired or was already used")]
    CodeRejected,
    #[error(
        "the ID token is malformed or uses an unsupported algorithm; configure the provider to \
         sign ID tokens with an asymmetric key, such as RS256, and not to encrypt them"
    )]
    Algorithm,
    #[error("the ID token's signature does not match any of the provider's keys")]
    Signature,
    #[error(transparent)]
    Claims(#[from] InvalidClaims),
}
