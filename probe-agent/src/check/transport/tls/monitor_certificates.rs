//! Parses and caches the CAs and client certificates of monitors.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_model::monitor::{ClientCertificate, CustomCertificates};
use vigilmon_model::outcome::ReasonCode;

use super::trust::Trust;
use crate::check::failure::Failure;

/// The cache is cleared when it reaches this many entries.
const CACHE_MAX: usize = 256;

/// A monitor's parsed TLS settings.
#[derive(Clone, Default)]
pub(super) struct MonitorTls {
    /// The trust store, if the monitor adds CAs to the agent's.
    pub(super) trust: Option<Arc<Trust>>,
    /// The client certificate and its key.
    pub(super) client: Option<Arc<CertifiedKey>>,
}

/// Parsed settings, keyed by their PEM source.
#[derive(Default)]
pub(super) struct Cache(Mutex<HashMap<CustomCertificates, MonitorTls>>);

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The entries contain private keys.
        f.debug_struct("Cache").finish_non_exhaustive()
    }
}

impl Cache {
    /// Parses a monitor's certificates, unless they are cached. `store` is the agent's trust store.
    pub(super) fn read(
        &self,
        own: &CustomCertificates,
        store: &Trust,
    ) -> Result<MonitorTls, Failure> {
        if own.is_empty() {
            return Ok(MonitorTls::default());
        }
        let mut cache = self.0.lock();
        if let Some(cached) = cache.get(own) {
            return Ok(cached.clone());
        }
        let read = read(own, store).map_err(|problem| {
            // They were validated when the monitor was saved, but this agent may support less.
            let text = format!("the agent cannot use the monitor's certificates: {problem}");
            Failure::inconclusive(ReasonCode::AgentCapability, text)
        })?;
        if cache.len() >= CACHE_MAX {
            cache.clear();
        }
        cache.insert(own.clone(), read.clone());
        Ok(read)
    }
}

fn read(own: &CustomCertificates, store: &Trust) -> Result<MonitorTls, &'static str> {
    let authorities = own.authorities.as_deref().map(certificates).transpose()?;
    let trust = authorities.map(|authorities| Arc::new(store.for_monitor(authorities)));
    let client = own.client.as_ref();
    let client = client.map(|client| client_identity(client, &store.provider));
    Ok(MonitorTls {
        trust,
        client: client.transpose()?,
    })
}

fn client_identity(
    client: &ClientCertificate,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, &'static str> {
    let key = PrivateKeyDer::from_pem_slice(client.key.expose().as_bytes()).map_err(unreadable)?;
    let key = provider.key_provider.load_private_key(key);
    let key = key.map_err(|_| "the type or size of the client key is not supported")?;
    // The coordinator has verified that the key matches. `CertifiedKey::from_der` would reject
    // X.509 version 1.
    let pair = CertifiedKey::new(certificates(&client.certificate)?, key);
    Ok(Arc::new(pair))
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    all.map_err(unreadable)
}

fn unreadable(_: pem::Error) -> &'static str {
    "invalid PEM data"
}
