//! The TLS provider of the CLI.
//!
//! AWS-LC spends about 50 ms collecting CPU jitter entropy before it returns its first random byte. For a
//! coordinator on loopback, the CLI takes its random bytes from the operating system instead. This works
//! only for X25519, so connections to other hosts keep the default provider and its post-quantum
//! key exchange.

use aws_lc_rs::agreement::{self, PrivateKey, UnparsedPublicKey, X25519};
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, GetRandomFailed, SecureRandom, SharedSecret,
    SupportedKxGroup,
};
use rustls::{Error, NamedGroup, PeerMisbehaved};
use url::Host;
use vigilmon_runtime::{random, tls};

/// Selects the provider for a connection to `host`. It has no effect if the process already has one,
/// as in `vigilmon up`.
pub(super) fn install(host: Option<Host<&str>>) {
    if host.is_some_and(|host| is_loopback(&host)) {
        let _ = loopback_provider().install_default();
    } else {
        tls::install_provider();
    }
}

fn is_loopback(host: &Host<&str>) -> bool {
    match host {
        Host::Domain(name) => *name == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    }
}

fn loopback_provider() -> CryptoProvider {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    provider.secure_random = &SystemRandom;
    // The other classical groups remain for a reverse proxy that does not support X25519. rustls
    // generates a key for a post-quantum group wherever it is listed.
    let groups = &mut provider.kx_groups;
    groups
        .retain(|group| group.name() != NamedGroup::X25519 && !group.name().post_quantum_secure());
    groups.insert(0, &SystemRandom);
    provider
}

/// Random bytes and X25519 keys from the operating system's generator.
#[derive(Debug)]
struct SystemRandom;

impl SecureRandom for SystemRandom {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        for chunk in bytes.chunks_mut(32) {
            chunk.copy_from_slice(&random::bytes::<32>()[..chunk.len()]);
        }
        Ok(())
    }
}

impl SupportedKxGroup for SystemRandom {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let private = PrivateKey::from_private_key(&X25519, &random::bytes::<32>());
        let private = private.map_err(|_| GetRandomFailed)?;
        let public = private.compute_public_key().map_err(|_| GetRandomFailed)?;
        Ok(Box::new(KeyPair { private, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

struct KeyPair {
    private: PrivateKey,
    public: agreement::PublicKey,
}

impl ActiveKeyExchange for KeyPair {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let peer = UnparsedPublicKey::new(&X25519, peer);
        let invalid = PeerMisbehaved::InvalidKeyShare.into();
        agreement::agree(&self.private, peer, invalid, |secret| Ok(secret.into()))
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

#[cfg(test)]
mod tests {
    use rustls::crypto::aws_lc_rs::kx_group;
    use rustls::{ClientConfig, ClientConnection, RootCertStore};
    use url::Url;

    use super::*;

    #[test]
    fn each_key_is_new_and_agrees_with_the_default_provider() {
        let ours = SystemRandom.start().unwrap();
        assert_ne!(ours.pub_key(), SystemRandom.start().unwrap().pub_key());
        let theirs = kx_group::X25519.start_and_complete(ours.pub_key()).unwrap();
        let secret = ours.complete(&theirs.pub_key).unwrap();
        assert_eq!(secret.secret_bytes(), theirs.secret.secret_bytes());
    }

    #[test]
    fn a_handshake_starts_without_a_post_quantum_key() {
        const ML_KEM_KEY_BYTES: usize = 1184;
        let config = ClientConfig::builder_with_provider(loopback_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth();
        let connection = ClientConnection::new(config.into(), "localhost".try_into().unwrap());
        let written = connection.unwrap().write_tls(&mut Vec::new()).unwrap();
        assert!((1..ML_KEM_KEY_BYTES).contains(&written), "{written}");
    }

    #[test]
    fn an_invalid_key_share_is_rejected() {
        for share in [&[0; 32][..], &[9; 31], &[]] {
            assert!(SystemRandom.start().unwrap().complete(share).is_err());
        }
    }

    #[test]
    fn only_loopback_hosts_use_the_faster_provider() {
        for (host, expected) in [
            ("LocalHost", true),
            ("127.0.0.2", true),
            ("[::1]", true),
            ("localhost.example.com", false),
            ("10.0.0.1", false),
            ("[2001:db8::1]", false),
        ] {
            let url = Url::parse(&format!("https://{host}:8441")).unwrap();
            assert_eq!(is_loopback(&url.host().unwrap()), expected, "{host}");
        }
    }
}
