//! Generates certificate chains with the keys, extensions and sizes of public ones.

use std::fmt;
use std::net::IpAddr;
use std::sync::LazyLock;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CrlDistributionPoint, CustomExtension,
    DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_RSA_SHA256, RsaKeySize,
};
use vigilmon_tests::ports;

pub(super) const SYSTEM_CA_FILE: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The enterprise number for documentation (RFC 5612).
const PADDING_OID: &[u64] = &[1, 3, 6, 1, 4, 1, 32473, 1];
/// The size of two signed certificate timestamps, a policy and the issuer's URL.
const PADDING_BYTES: usize = 340;

/// Agents look each certificate up, and their one download fails.
static LIST_URL: LazyLock<String> =
    LazyLock::new(|| format!("http://127.0.0.1:{}/ca/1.crl", ports::free()));

/// The keys of a chain of a server certificate, an intermediate CA and a root CA.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Chain {
    Ecdsa,
    Rsa,
}

impl fmt::Display for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Ecdsa => "P-256 under P-384 issuers",
            Self::Rsa => "RSA-2048 under RSA-2048 and RSA-4096",
        })
    }
}

/// A root CA and its intermediate CA.
pub(super) struct Ca {
    root: CertifiedIssuer<'static, KeyPair>,
    intermediate: CertifiedIssuer<'static, KeyPair>,
    /// All server certificates share one key, because RSA keys are slow to generate. No client
    /// caches anything by a server's key.
    server_key: KeyPair,
}

impl Ca {
    pub(super) fn new(chain: Chain) -> Self {
        let p384 = || KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384);
        let rsa = |size| KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, size);
        let keys = match chain {
            Chain::Ecdsa => [
                p384(),
                p384(),
                KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256),
            ],
            Chain::Rsa => [RsaKeySize::_4096, RsaKeySize::_2048, RsaKeySize::_2048].map(rsa),
        };
        let [root_key, intermediate_key, server_key] =
            keys.map(|key| key.expect("the key type is supported"));
        let ca = |name| {
            let mut params = params(name, Vec::new());
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.key_usages.push(KeyUsagePurpose::KeyCertSign);
            let organization = DnType::OrganizationName;
            params.distinguished_name.push(organization, "Example CA");
            params
        };
        let root = CertifiedIssuer::self_signed(ca("Root"), root_key)
            .expect("the certificate can be signed");
        let intermediate = CertifiedIssuer::signed_by(ca("Issuing"), intermediate_key, &root);
        Self {
            intermediate: intermediate.expect("the certificate can be signed"),
            root,
            server_key,
        }
    }

    /// The system's CAs and this root, so that clients search a trust store of the usual size.
    pub(super) fn trust_store(&self) -> String {
        std::fs::read_to_string(SYSTEM_CA_FILE).unwrap_or_default() + &self.root.pem()
    }

    pub(super) fn server_key(&self) -> String {
        self.server_key.serialize_pem()
    }

    /// A server certificate for `host` and `ip`, followed by the intermediate CA.
    pub(super) fn issue(&self, host: &str, ip: IpAddr) -> String {
        let names = vec![host.to_owned(), format!("www.{host}"), ip.to_string()];
        let mut params = params(host, names);
        params.is_ca = IsCa::ExplicitNoCa;
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let padding = CustomExtension::from_oid_content(PADDING_OID, vec![0; PADDING_BYTES]);
        params.custom_extensions.push(padding);
        let leaf = params.signed_by(&self.server_key, &self.intermediate);
        leaf.expect("the certificate can be signed").pem() + &self.intermediate.pem()
    }
}

fn params(common_name: &str, alt_names: Vec<String>) -> CertificateParams {
    let mut params = CertificateParams::new(alt_names).expect("the names are valid");
    params.distinguished_name = DistinguishedName::new();
    let name = &mut params.distinguished_name;
    name.push(DnType::CommonName, common_name);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    params.crl_distribution_points = vec![CrlDistributionPoint {
        uris: vec![LIST_URL.clone()],
    }];
    params
}
