//! Generates and hashes tokens, which are random strings that are stored and looked up by digest.
//!
//! API and agent tokens have 256 bits and are shown once. Ping tokens are short, because users copy
//! them, and are also stored encrypted so that they can be shown again.

use sha2::{Digest, Sha256};
use vigilmon_common::heartbeat::{GENERATED_TOKEN_LEN, PingToken};
use vigilmon_common::id::ProjectId;
use vigilmon_runtime::random;

use crate::secret::SecretKey;
use crate::{IncomingKey, PingKeyRecord};

pub const API_PREFIX: &str = vigilmon_common::join_token::API_PREFIX;
pub const AGENT_PREFIX: &str = vigilmon_common::join_token::AGENT_PREFIX;

/// The prefix of a project's key in slug-based ping URLs.
pub const PING_KEY_PREFIX: &str = "pk_";

#[must_use]
pub fn for_pings(key: &SecretKey) -> (String, PingToken) {
    let text = random::alphanumeric::<GENERATED_TOKEN_LEN>();
    let stored = seal_ping_token(&text, key);
    (text, stored)
}

/// The stored form of a ping token.
pub fn seal_ping_token(text: &str, key: &SecretKey) -> PingToken {
    PingToken {
        digest: digest(text),
        sealed: key.seal(text.as_bytes()),
        until: None,
    }
}

/// Generates a project's ping key, and returns it with its stored form.
#[must_use]
pub fn project_key(key: &SecretKey) -> (String, PingKeyRecord) {
    let text = format!(
        "{PING_KEY_PREFIX}{}",
        random::alphanumeric::<GENERATED_TOKEN_LEN>()
    );
    let stored = PingKeyRecord {
        digest: digest(&text),
        sealed: key.seal(text.as_bytes()),
        project: ProjectId::DEFAULT,
    };
    (text, stored)
}

/// Generates a key for incoming alerts. The engine sets its project and its predecessor.
#[must_use]
pub fn incoming_key(key: &SecretKey) -> IncomingKey {
    let text = format!("ak_{}", random::alphanumeric::<GENERATED_TOKEN_LEN>());
    IncomingKey {
        project: ProjectId::DEFAULT,
        digest: digest(&text),
        sealed: key.seal(text.as_bytes()),
        previous_digest: None,
    }
}

/// The SHA-256 digest of a token. Lookups by digest are safe from timing attacks, because
/// controlling the digest of a guess requires breaking SHA-256.
#[must_use]
pub fn digest(text: &str) -> [u8; 32] {
    Sha256::digest(text.as_bytes()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ping_token_is_short_and_can_be_decrypted() {
        let key = SecretKey::from_bytes(&[7; 32]);
        let (text, stored) = for_pings(&key);
        assert_eq!((text.len(), stored.until), (GENERATED_TOKEN_LEN, None));
        assert_eq!(stored.digest, digest(&text));
        assert_eq!(*key.unseal_text(&stored.sealed).unwrap(), text);
        assert_ne!(for_pings(&key).0, text);
    }

    #[test]
    fn the_digest_covers_the_whole_token() {
        assert_ne!(digest("vtk_a"), digest("vta_a"));
        assert_eq!(digest("vtk_a"), digest("vtk_a"));
    }
}
