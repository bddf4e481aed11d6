//! Encrypts ("seals") secrets at rest, with a key that is kept outside the stores.
//!
//! `DATA/secret.key` (0600) is created at the first start and is not part of backups, so the stores
//! alone reveal no secret. The cipher is AES-256-GCM with a random nonce. A ciphertext starts with
//! a version and a key ID, which distinguishes a wrong key from corruption.
//!
//! This module does not interpret the plaintext or rotate keys.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, RandomizedNonceKey};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use vigilmon_common::text;
use vigilmon_runtime::{files, random, volume};
use zeroize::Zeroizing;

use crate::{Seal, SealError};

pub const FILE: &str = "secret.key";
/// The key file's prefix. The key follows in hexadecimal.
const HEADER: &str = "vigilmon-secret-key-1 ";
const KEY_LEN: usize = 32;
/// The maximum size of a key file, in bytes.
const FILE_MAX: u64 = 256;

/// The version of the ciphertext format.
const VERSION: u8 = 1;
/// The key ID is this many bytes of the key's SHA-256 digest.
const KEY_ID_LEN: usize = 4;
const NONCE_LEN: usize = 12;
const TAG_LEN: usize = 16;
/// The length of the version, key ID and nonce.
const HEAD_LEN: usize = 1 + KEY_ID_LEN + NONCE_LEN;

/// The key that encrypts and decrypts secrets. Cheap to clone.
#[derive(Clone)]
pub struct SecretKey(Arc<Inner>);

struct Inner {
    cipher: RandomizedNonceKey,
    key_id: [u8; KEY_ID_LEN],
    hmac_key: hmac::Key,
}

/// Why the key cannot be used. Each message names the file and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The file cannot be read or created.
    #[error("cannot use {}: {}", .path.display(), volume::explain_unreadable(.path, .error))]
    File { path: PathBuf, error: io::Error },
    /// The file is accessible to other users, or to a group that this process is not in.
    #[error("{} is accessible to other users (mode {mode:03o}); run `chmod 600 {}`, or in \
         Kubernetes mount the Secret with `defaultMode: 0440` and set securityContext.fsGroup", .path.display(), .path.display())]
    Exposed {
        path: PathBuf,
        /// The permission bits.
        mode: u32,
    },
    /// The file is not a Vigilmon key file.
    #[error("{} is not a Vigilmon key file; restore it from your copy of the keys", .path.display())]
    Foreign { path: PathBuf },
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OpenError {
    /// The ciphertext was encrypted with another key.
    #[error("it was encrypted with a different key; restore the {FILE} that belongs to this data")]
    OtherKey,
    /// The ciphertext was modified or truncated.
    #[error("it is corrupt; restore the data from a backup")]
    Damaged,
    /// The ciphertext has a newer format version.
    #[error("it uses encryption format {0}, which this version does not support; upgrade Vigilmon")]
    UnknownForm(u8),
}

impl SecretKey {
    /// Loads the key from a directory, or creates it if there is none.
    ///
    /// # Errors
    /// The file is inaccessible, exposed to other users, or not a key file.
    pub fn open(data: &Path) -> Result<Self, KeyError> {
        let path = data.join(FILE);
        match read(&path, false) {
            Ok(key) => Ok(Self::from_bytes(&key)),
            Err(KeyError::File { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
                let (key, contents) = generate();
                files::replace(&path, contents.as_bytes(), 0o600)
                    .map_err(|error| KeyError::File { path, error })?;
                Ok(key)
            }
            Err(error) => Err(error),
        }
    }

    #[must_use]
    pub fn from_bytes(key: &[u8; KEY_LEN]) -> Self {
        let cipher = RandomizedNonceKey::new(&AES_256_GCM, key).expect("the key is 32 bytes long");
        let mut key_id = [0; KEY_ID_LEN];
        key_id.copy_from_slice(&digest(&SHA256, key).as_ref()[..KEY_ID_LEN]);
        let hmac_key = hmac::Key::new(hmac::HMAC_SHA256, key);
        Self(Arc::new(Inner {
            cipher,
            key_id,
            hmac_key,
        }))
    }

    /// The HMAC-SHA256 of `purpose` under this key.
    pub fn derive(&self, purpose: &[u8]) -> Vec<u8> {
        hmac::sign(&self.0.hmac_key, purpose).as_ref().to_vec()
    }

    /// Encrypts a secret. Each call returns a different ciphertext.
    #[must_use]
    pub fn seal(&self, plain: &[u8]) -> Vec<u8> {
        let mut sealed = vec![VERSION];
        sealed.extend_from_slice(&self.0.key_id);
        let mut text = Vec::with_capacity(plain.len() + TAG_LEN);
        text.extend_from_slice(plain);
        let nonce = self
            .0
            .cipher
            .seal_in_place_append_tag(Aad::from(&sealed), &mut text)
            .expect("a secret is far below the cipher's limit of 64 GiB");
        sealed.extend_from_slice(nonce.as_ref());
        sealed.append(&mut text);
        sealed
    }

    /// Decrypts a secret.
    ///
    /// # Errors
    /// The ciphertext is corrupt, or uses another key or a newer format.
    pub fn unseal(&self, sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        match sealed.first() {
            Some(&VERSION) => {}
            Some(&other) => return Err(OpenError::UnknownForm(other)),
            None => return Err(OpenError::Damaged),
        }
        let (head, text) = sealed
            .split_at_checked(HEAD_LEN)
            .ok_or(OpenError::Damaged)?;
        let (associated_data, nonce) = head.split_at(1 + KEY_ID_LEN);
        if associated_data[1..] != self.0.key_id {
            return Err(OpenError::OtherKey);
        }
        let nonce: &[u8; NONCE_LEN] = nonce.try_into().map_err(|_| OpenError::Damaged)?;
        let mut text = Zeroizing::new(text.to_vec());
        let decrypted =
            self.0
                .cipher
                .open_in_place(nonce.into(), Aad::from(associated_data), &mut text);
        let length = decrypted.map_err(|_| OpenError::Damaged)?.len();
        text.truncate(length);
        Ok(text)
    }

    /// Decrypts a string.
    ///
    /// # Errors
    /// Like [`Self::unseal`], or the plaintext is not UTF-8.
    pub fn unseal_text(&self, sealed: &[u8]) -> Result<Zeroizing<String>, OpenError> {
        let plain = self.unseal(sealed)?;
        let text = std::str::from_utf8(&plain).map_err(|_| OpenError::Damaged)?;
        Ok(Zeroizing::new(text.to_owned()))
    }
}

impl Seal for SecretKey {
    fn seal(&self, plain: &[u8]) -> Vec<u8> {
        SecretKey::seal(self, plain)
    }

    fn open(&self, sealed: &[u8]) -> Result<Vec<u8>, SealError> {
        let decrypted = self.unseal(sealed);
        let mut plain = decrypted.map_err(|error| SealError(error.to_string()))?;
        Ok(std::mem::take(&mut *plain))
    }
}

impl std::fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SecretKey(…)")
    }
}

/// Loads an existing key file, even if it is exposed. Also returns whether it is.
pub fn load(path: &Path) -> Result<(SecretKey, bool), KeyError> {
    match read(path, false) {
        Err(KeyError::Exposed { .. }) => Ok((SecretKey::from_bytes(&*read(path, true)?), true)),
        key => Ok((SecretKey::from_bytes(&*key?), false)),
    }
}

/// A random key, and the contents of its file.
pub(crate) fn generate() -> (SecretKey, Zeroizing<String>) {
    let key = Zeroizing::new(random::bytes::<KEY_LEN>());
    (SecretKey::from_bytes(&key), encode(&key))
}

fn read(path: &Path, may_be_exposed: bool) -> Result<Zeroizing<[u8; KEY_LEN]>, KeyError> {
    let failed = |error| KeyError::File {
        path: path.to_owned(),
        error,
    };
    let file = File::open(path).map_err(failed)?;
    let metadata = file.metadata().map_err(failed)?;
    let mode = metadata.mode() & 0o777;
    if !may_be_exposed && is_exposed(mode, volume::is_own_group(metadata.gid())) {
        let path = path.to_owned();
        return Err(KeyError::Exposed { path, mode });
    }
    let mut text = Zeroizing::new(Vec::new());
    file.take(FILE_MAX).read_to_end(&mut text).map_err(failed)?;
    parse(&text).ok_or_else(|| KeyError::Foreign {
        path: path.to_owned(),
    })
}

/// Kubernetes grants access to volumes through a group of the process (`fsGroup`).
const fn is_exposed(mode: u32, is_own_group: bool) -> bool {
    let forbidden = if is_own_group { 0o007 } else { 0o077 };
    mode & forbidden != 0
}

pub fn new_key_file() -> Zeroizing<String> {
    generate().1
}

pub fn is_key_file(text: &str) -> bool {
    parse(text.as_bytes()).is_some()
}

fn encode(key: &[u8; KEY_LEN]) -> Zeroizing<String> {
    let digits = Zeroizing::new(HEXLOWER.encode(key));
    Zeroizing::new([HEADER, digits.as_str(), "\n"].concat())
}

fn parse(text: &[u8]) -> Option<Zeroizing<[u8; KEY_LEN]>> {
    let text = text::decode(text).ok()?;
    let digits = text::value(&text).ok()?.strip_prefix(HEADER)?.as_bytes();
    if digits.len() != 2 * KEY_LEN {
        return None;
    }
    let mut key = Zeroizing::new([0; KEY_LEN]);
    HEXLOWER_PERMISSIVE
        .decode_mut(digits, key.as_mut_slice())
        .ok()?;
    Some(key)
}

#[cfg(test)]
mod tests;
