//! Encrypts the stored files, because monitors can contain credentials.
//!
//! The key is derived from the token and the agent name. A file that is damaged or belongs to another
//! agent therefore fails authentication, and its contents are never parsed.

use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use vigilmon_model::name::Name;
use vigilmon_model::redact::Secret;
use vigilmon_runtime::random;

/// Separates this key from other values derived from the token, such as the coordinator's digest.
const SALT: &[u8] = b"vigilmon agent storage";

/// AES-256-GCM with a random nonce, which follows the ciphertext.
#[derive(Clone)]
pub(super) struct Cipher(Arc<LessSafeKey>);

impl Cipher {
    pub(super) fn new(token: &Secret, name: &Name) -> Self {
        let secret = Salt::new(HKDF_SHA256, SALT).extract(token.expose().as_bytes());
        let info = [name.as_str().as_bytes()];
        let key = secret.expand(&info, &AES_256_GCM);
        let key = key.expect("HKDF-SHA256 can produce 32 bytes");
        Self(Arc::new(LessSafeKey::new(UnboundKey::from(key))))
    }

    /// `label` is authenticated but not stored.
    pub(super) fn encrypt(&self, label: &str, mut data: Vec<u8>) -> Vec<u8> {
        let nonce: [u8; NONCE_LEN] = random::bytes();
        let unique = Nonce::assume_unique_for_key(nonce);
        self.0
            .seal_in_place_append_tag(unique, Aad::from(label), &mut data)
            .expect("AES-GCM accepts up to 64 GiB");
        data.extend(nonce);
        data
    }

    pub(super) fn decrypt<'a>(&self, label: &str, data: &'a mut [u8]) -> Option<&'a [u8]> {
        let (ciphertext, nonce) = data.split_last_chunk_mut::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let plaintext = self.0.open_in_place(nonce, Aad::from(label), ciphertext);
        plaintext.ok().map(|plaintext| &*plaintext)
    }
}
