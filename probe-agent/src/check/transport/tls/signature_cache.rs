//! Remembers which certificate signatures are valid, so that an unchanged chain needs no public-key
//! operations.
//!
//! An entry states only that a key signed a message, which no clock or trust store can change. Every
//! check still builds its path and verifies dates, constraints and names, so nothing is ever
//! invalidated and all monitors share the cache. Handshake signatures do not pass through it.

use std::collections::BTreeSet;
use std::fmt;

use aws_lc_rs::{digest, rand};
use parking_lot::RwLock;
use rustls::crypto::GetRandomFailed;
use rustls_pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};

/// Two certificates for each of 100,000 hosts, and their CAs. An entry takes about 30 bytes.
const ENTRIES_MAX: usize = 250_000;

pub(super) struct SignatureCache {
    /// Secret, so that a server cannot search for colliding digests or select what is evicted.
    salt: [u8; 32],
    digests: RwLock<BTreeSet<u128>>,
    capacity: usize,
}

/// An algorithm that skips the signatures in the cache, and adds those that it verifies.
#[derive(Debug)]
pub(super) struct Cached<'a> {
    pub(super) algorithm: &'a dyn SignatureVerificationAlgorithm,
    pub(super) cache: &'a SignatureCache,
}

impl SignatureCache {
    pub(super) fn new() -> Result<Self, GetRandomFailed> {
        let mut salt = [0; 32];
        rand::fill(&mut salt).map_err(|_| GetRandomFailed)?;
        Ok(Self {
            salt,
            digests: RwLock::default(),
            capacity: ENTRIES_MAX,
        })
    }

    fn digest(&self, parts: [&[u8]; 5]) -> u128 {
        let mut context = digest::Context::new(&digest::SHA256);
        context.update(&self.salt);
        for part in parts {
            context.update(&part.len().to_le_bytes());
            context.update(part);
        }
        let digest = context.finish();
        u128::from_le_bytes(*digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
    }

    fn contains(&self, digest: u128) -> bool {
        let digests = self.digests.read();
        digests.contains(&digest)
    }

    /// A full cache evicts the next digest, which is a random one. Checks repeat in a cycle, so
    /// evicting the oldest entry would cause a miss on every check.
    fn insert(&self, digest: u128) {
        let mut digests = self.digests.write();
        if digests.len() >= self.capacity
            && let Some(&next) = digests.range(digest..).next().or(digests.first())
        {
            digests.remove(&next);
        }
        digests.insert(digest);
    }
}

impl fmt::Debug for SignatureCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SignatureCache").finish_non_exhaustive()
    }
}

impl SignatureVerificationAlgorithm for Cached<'_> {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let (key_type, signature_type) = (self.public_key_alg_id(), self.signature_alg_id());
        let parts = [&*key_type, &*signature_type, key, message, signature];
        let digest = self.cache.digest(parts);
        if !self.cache.contains(digest) {
            self.algorithm.verify_signature(key, message, signature)?;
            self.cache.insert(digest);
        }
        Ok(())
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use rustls_pki_types::alg_id;

    use super::*;

    /// Counts its calls, and accepts a signature that equals the key.
    #[derive(Debug)]
    struct Counting(AtomicUsize, AlgorithmIdentifier);

    impl SignatureVerificationAlgorithm for Counting {
        fn verify_signature(
            &self,
            key: &[u8],
            _: &[u8],
            signature: &[u8],
        ) -> Result<(), InvalidSignature> {
            self.0.fetch_add(1, Ordering::Relaxed);
            (key == signature).ok_or(InvalidSignature)
        }

        fn public_key_alg_id(&self) -> AlgorithmIdentifier {
            alg_id::ECDSA_P256
        }

        fn signature_alg_id(&self) -> AlgorithmIdentifier {
            self.1
        }
    }

    /// Whether the signature is valid, and whether that was computed.
    fn verify(cache: &SignatureCache, id: AlgorithmIdentifier, parts: [&str; 3]) -> (bool, bool) {
        let algorithm = &Counting(AtomicUsize::new(0), id);
        let [key, message, signature] = parts.map(str::as_bytes);
        let result = Cached { algorithm, cache }.verify_signature(key, message, signature);
        (result.is_ok(), algorithm.0.load(Ordering::Relaxed) > 0)
    }

    #[test]
    fn only_an_identical_valid_signature_is_skipped() {
        let cache = SignatureCache::new().unwrap();
        for (id, parts, expected) in [
            (alg_id::ECDSA_SHA256, ["a", "bc", "a"], (true, true)),
            (alg_id::ECDSA_SHA256, ["a", "bc", "a"], (true, false)),
            (alg_id::ECDSA_SHA384, ["a", "bc", "a"], (true, true)),
            (alg_id::ECDSA_SHA256, ["a", "other", "a"], (true, true)),
            (alg_id::ECDSA_SHA256, ["x", "bc", "a"], (false, true)),
            (alg_id::ECDSA_SHA256, ["a", "bc", "x"], (false, true)),
            (alg_id::ECDSA_SHA256, ["a", "bc", "x"], (false, true)),
            (alg_id::ECDSA_SHA256, ["ab", "c", "a"], (false, true)),
        ] {
            assert_eq!(verify(&cache, id, parts), expected, "{parts:?}");
        }
    }

    #[test]
    fn a_cycle_that_exceeds_the_capacity_is_still_partly_cached() {
        let cache = SignatureCache {
            salt: [0; 32],
            digests: RwLock::default(),
            capacity: 1000,
        };
        let hits_in_a_cycle = || {
            let is_hit = |n: &u32| {
                verify(&cache, alg_id::ECDSA_SHA256, ["a", &n.to_string(), "a"]) == (true, false)
            };
            (0..1250).filter(is_hit).count()
        };
        let hits = [(); 10].map(|()| hits_in_a_cycle());
        assert!(hits[1..].iter().all(|hits| *hits > 500), "{hits:?}");
        assert_eq!(cache.digests.read().len(), 1000);
    }
}
