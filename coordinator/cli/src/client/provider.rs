//! The TLS provider of the CLI.
//!
//! AWS-LC spends about 50 ms collecting CPU jitter entropy before it returns its first random byte. For a
//! coordinator on loopback, the CLI takes its random bytes from the operating system instead. This works
//! only for classical groups, so connections to other hosts keep the default provider and its
//! post-quantum key exchange.

use aws_lc_rs::agreement::{self, ECDH_P384, PrivateKey, UnparsedPublicKey};
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, GetRandomFailed, SecureRandom, SharedSecret,
    SupportedKxGroup,
};
use rustls::{Error, NamedGroup, PeerMisbehaved};
use url::Host;
use vigilmon_runtime::{random, tls};

/// A rustls server prefers P-384 to X25519 and P-256, and would request a second key.
const GROUP: NamedGroup = NamedGroup::secp384r1;
/// The first byte of the only point format that TLS allows.
const UNCOMPRESSED: u8 = 4;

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
    // The other classical groups remain for a reverse proxy that does not support P-384. rustls
    // generates a key for a post-quantum group wherever it is listed.
    let groups = &mut provider.kx_groups;
    groups.retain(|group| group.name() != GROUP && !group.name().post_quantum_secure());
    groups.insert(0, &SystemRandom);
    provider
}

/// Random bytes and P-384 keys from the operating system's generator.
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
        let private = PrivateKey::from_private_key(&ECDH_P384, &random::bytes::<48>());
        let private = private.map_err(|_| GetRandomFailed)?;
        let public = private.compute_public_key().map_err(|_| GetRandomFailed)?;
        Ok(Box::new(KeyPair { private, public }))
    }

    fn name(&self) -> NamedGroup {
        GROUP
    }
}

struct KeyPair {
    private: PrivateKey,
    public: agreement::PublicKey,
}

impl ActiveKeyExchange for KeyPair {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let invalid = PeerMisbehaved::InvalidKeyShare.into();
        if peer.first() != Some(&UNCOMPRESSED) {
            return Err(invalid);
        }
        let peer = UnparsedPublicKey::new(&ECDH_P384, peer);
        agreement::agree(&self.private, peer, invalid, |secret| Ok(secret.into()))
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        GROUP
    }
}

#[cfg(test)]
mod tests {
    use rustls::crypto::aws_lc_rs::kx_group;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::{
        ClientConfig, ClientConnection, HandshakeKind, RootCertStore, ServerConfig,
        ServerConnection,
    };
    use url::Url;

    use super::*;

    #[test]
    fn each_key_is_new_and_agrees_with_the_default_provider() {
        let ours = SystemRandom.start().unwrap();
        assert_ne!(ours.pub_key(), SystemRandom.start().unwrap().pub_key());
        let theirs = kx_group::SECP384R1
            .start_and_complete(ours.pub_key())
            .unwrap();
        let secret = ours.complete(&theirs.pub_key).unwrap();
        assert_eq!(secret.secret_bytes(), theirs.secret.secret_bytes());
    }

    fn client_hello() -> Vec<u8> {
        let config = ClientConfig::builder_with_provider(loopback_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth();
        let client = ClientConnection::new(config.into(), "localhost".try_into().unwrap());
        let mut hello = Vec::new();
        client.unwrap().write_tls(&mut hello).unwrap();
        hello
    }

    #[test]
    fn a_handshake_starts_without_a_post_quantum_key() {
        const ML_KEM_KEY_BYTES: usize = 1184;
        assert!((1..ML_KEM_KEY_BYTES).contains(&client_hello().len()));
    }

    #[test]
    fn a_coordinator_selects_the_key_from_the_system_generator() {
        let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let config = ServerConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![identity.cert.der().clone()], key);
        let mut server = ServerConnection::new(config.unwrap().into()).unwrap();
        server.read_tls(&mut client_hello().as_slice()).unwrap();
        server.process_new_packets().unwrap();
        assert_eq!(server.handshake_kind(), Some(HandshakeKind::Full));
        let group = server.negotiated_key_exchange_group().unwrap();
        assert_eq!(group.name(), GROUP);
    }

    #[test]
    fn an_invalid_key_share_is_rejected() {
        let valid = SystemRandom.start().unwrap();
        let compressed = [&[2], &valid.pub_key()[1..49]].concat();
        for share in [&compressed[..], &[4; 97], &[4; 96], &[0], &[]] {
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
