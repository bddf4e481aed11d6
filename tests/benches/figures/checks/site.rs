//! What is checked: nginx with one short answer, in the clear and over TLS.

use std::fmt;
use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use tempfile::TempDir;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;

/// How many addresses it has.
pub(super) const HOSTS: u8 = 16;

/// How it is asked.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Scheme {
    Http,
    Https,
}

impl Scheme {
    /// Checks a second: what two processors carry, of the exporter too.
    pub(super) const fn pace(self) -> u32 {
        match self {
            Self::Http => 1000,
            Self::Https => 500,
        }
    }
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Http => "http",
            Self::Https => "https",
        })
    }
}

/// A running nginx.
pub(super) struct Site {
    _nginx: Nginx,
    folder: TempDir,
    port: u16,
    tls_port: u16,
}

impl Site {
    pub(super) fn start() -> Self {
        let folder = TempDir::with_prefix("vigilmon-site-").expect("a folder can be made");
        // nginx runs as somebody else, and the key is made for this run alone.
        fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).expect("it is ours");
        certify(&folder);
        let (port, tls_port) = (ports::free(), ports::free());
        let listen = (0..HOSTS).map(|n| {
            let ip = ip(n);
            format!("        listen {ip}:{port};\n        listen {ip}:{tls_port} ssl;\n")
        });
        let files = folder.path().display();
        let server = format!(
            "{}        ssl_certificate {files}/cert.pem;\n        ssl_certificate_key {files}/key.pem;\n\
             \x20       ssl_protocols TLSv1.2 TLSv1.3;\n        location / {{ return 200 'ok'; }}\n",
            listen.collect::<String>(),
        );
        Self {
            _nginx: Nginx::start(port, &server),
            folder,
            port,
            tls_port,
        }
    }

    /// The file of the authority that signed its certificate.
    pub(super) fn authority(&self) -> PathBuf {
        self.folder.path().join("ca.pem")
    }

    /// One of its addresses, in turns.
    pub(super) fn address(&self, scheme: Scheme, n: usize) -> SocketAddr {
        let port = match scheme {
            Scheme::Http => self.port,
            Scheme::Https => self.tls_port,
        };
        let host = u8::try_from(n % usize::from(HOSTS)).expect("there are few");
        SocketAddr::new(ip(host).into(), port)
    }

    /// The URL of one of its addresses.
    pub(super) fn url(&self, scheme: Scheme, n: usize) -> String {
        format!("{scheme}://{}/", self.address(scheme, n))
    }
}

fn ip(host: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 3, 1 + host)
}

/// Writes a certificate for all addresses, its key and the authority that signed it.
fn certify(folder: &TempDir) {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key can be made");
    let signed = authority.self_signed(&key).expect("it can be signed");
    let issuer = Issuer::new(authority, key);
    let names: Vec<String> = (0..HOSTS).map(|n| ip(n).to_string()).collect();
    let own = CertificateParams::new(names).expect("the names are good");
    let own_key = KeyPair::generate().expect("a key can be made");
    let own = own.signed_by(&own_key, &issuer).expect("it can be signed");
    for (name, text) in [
        ("ca.pem", signed.pem()),
        ("cert.pem", own.pem()),
        ("key.pem", own_key.serialize_pem()),
    ] {
        fs::write(folder.path().join(name), text).expect("the folder can be written to");
    }
}
