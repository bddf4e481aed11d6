//! The client side of MySQL's authentication plugins. Performs no I/O.
//!
//! The password hashes come from `mysql_common`. Its RSA code panics on a malformed key and accepts
//! keys of any size, so `aws_lc_rs` encrypts the password instead.

use aws_lc_rs::rsa::{OAEP_SHA1_MGF1SHA1, OaepPublicEncryptingKey, PublicEncryptingKey};
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::{SCRAMBLE_LENGTH, scramble_native};
use mysql_common::packets::AuthPlugin;
use rustls_pki_types::SubjectPublicKeyInfoDer;
use rustls_pki_types::pem::PemObject;

const SHA256_REQUEST_KEY: u8 = 1;
const CACHING_SHA2_REQUEST_KEY: u8 = 2;
const CACHE_HIT: u8 = 3;
const CACHE_MISS: u8 = 4;

#[derive(Debug, Eq, PartialEq)]
pub(super) enum AuthError {
    Malformed,
    UnsupportedPlugin(Vec<u8>),
    ClearTextWithoutTls,
    PasswordTooLong,
}

pub(super) struct Authentication<'a> {
    password: &'a [u8],
    uses_tls: bool,
    nonce: [u8; SCRAMBLE_LENGTH],
    awaited: Awaited,
}

/// The data that the current plugin expects from the server.
#[derive(Clone, Copy)]
enum Awaited {
    Nothing,
    CacheStatus,
    PublicKey,
}

impl<'a> Authentication<'a> {
    pub(super) const fn new(password: &'a str, uses_tls: bool) -> Self {
        Self {
            password: password.as_bytes(),
            uses_tls,
            nonce: [0; SCRAMBLE_LENGTH],
            awaited: Awaited::Nothing,
        }
    }

    /// Starts a plugin, and returns its first response.
    pub(super) fn start(&mut self, plugin: &[u8], nonce: &[u8]) -> Result<Vec<u8>, AuthError> {
        let nonce = nonce
            .first_chunk::<SCRAMBLE_LENGTH>()
            .copied()
            .ok_or(AuthError::Malformed);
        self.awaited = Awaited::Nothing;
        // The hash of an empty password is empty.
        match AuthPlugin::from_bytes(plugin) {
            AuthPlugin::MysqlNativePassword => {
                Ok(scramble_native(&nonce?, self.password).map_or_default(Vec::from))
            }
            AuthPlugin::CachingSha2Password => {
                (self.nonce, self.awaited) = (nonce?, Awaited::CacheStatus);
                Ok(scramble_sha256(&self.nonce, self.password).map_or_default(Vec::from))
            }
            AuthPlugin::Sha256Password if self.uses_tls || self.password.is_empty() => {
                Ok(self.clear_text())
            }
            AuthPlugin::Sha256Password => {
                (self.nonce, self.awaited) = (nonce?, Awaited::PublicKey);
                Ok(vec![SHA256_REQUEST_KEY])
            }
            AuthPlugin::MysqlClearPassword if self.uses_tls => Ok(self.clear_text()),
            AuthPlugin::MysqlClearPassword => Err(AuthError::ClearTextWithoutTls),
            _ => Err(AuthError::UnsupportedPlugin(plugin.to_vec())),
        }
    }

    /// Passes further data to the plugin, and returns its response if it has one.
    pub(super) fn proceed(&mut self, data: &[u8]) -> Result<Option<Vec<u8>>, AuthError> {
        match (std::mem::replace(&mut self.awaited, Awaited::Nothing), data) {
            (Awaited::CacheStatus, [CACHE_HIT]) => Ok(None),
            (Awaited::CacheStatus, [CACHE_MISS]) if self.uses_tls => Ok(Some(self.clear_text())),
            (Awaited::CacheStatus, [CACHE_MISS]) => {
                self.awaited = Awaited::PublicKey;
                Ok(Some(vec![CACHING_SHA2_REQUEST_KEY]))
            }
            (Awaited::PublicKey, pem) => self.encrypt(pem).map(Some),
            (Awaited::CacheStatus | Awaited::Nothing, _) => Err(AuthError::Malformed),
        }
    }

    fn clear_text(&self) -> Vec<u8> {
        [self.password, &[0]].concat()
    }

    /// Accepts keys of 2,048 to 8,192 bits.
    fn encrypt(&self, pem: &[u8]) -> Result<Vec<u8>, AuthError> {
        let key = SubjectPublicKeyInfoDer::from_pem_slice(pem)
            .ok()
            .and_then(|der| PublicEncryptingKey::from_der(&der).ok())
            .and_then(|key| OaepPublicEncryptingKey::new(key).ok())
            .ok_or(AuthError::Malformed)?;
        let masked = self.clear_text().into_iter().zip(self.nonce.iter().cycle());
        let masked: Vec<u8> = masked.map(|(byte, mask)| byte ^ mask).collect();
        if masked.len() > key.max_plaintext_size(&OAEP_SHA1_MGF1SHA1) {
            return Err(AuthError::PasswordTooLong);
        }
        let mut output = vec![0; key.ciphertext_size()];
        let encrypted = key.encrypt(&OAEP_SHA1_MGF1SHA1, &masked, &mut output, None);
        Ok(encrypted.map_err(|_| AuthError::Malformed)?.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const PLUGINS: [&str; 6] = [
        "mysql_native_password",
        "caching_sha2_password",
        "sha256_password",
        "mysql_clear_password",
        "mysql_old_password",
        "dialog",
    ];

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_server_data_causes_a_panic_or_reveals_the_password_without_tls(
            plugin in prop::sample::select(&PLUGINS[..]),
            nonce in prop::collection::vec(any::<u8>(), 0..60),
            status in 0..6_u8,
            key in any::<Vec<u8>>(),
        ) {
            let body = STANDARD.encode([&[0x30], key.as_slice()].concat());
            let pem = format!("-----BEGIN PUBLIC KEY-----\n{body}\n-----END PUBLIC KEY-----\n");
            for replies in [[&[status], pem.as_bytes()], [pem.as_bytes(), &key], [&[status], &key]] {
                let mut auth = Authentication::new("hunter2", false);
                let mut sent = auth.start(plugin.as_bytes(), &nonce).unwrap_or_default();
                for reply in replies {
                    sent.extend(auth.proceed(reply).ok().flatten().unwrap_or_default());
                }
                prop_assert!(!String::from_utf8_lossy(&sent).contains("hunter2"));
            }
        }
    }
}
