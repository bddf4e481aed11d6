//! The target of monitors: nginx with one short response over HTTP and HTTPS, on several loopback
//! addresses.

use std::fmt;
use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use tempfile::TempDir;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;

use crate::installation;

pub(crate) const MANY_HOSTS: u8 = 100;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Scheme {
    Http,
    Https,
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
pub(crate) struct Site {
    _nginx: Nginx,
    directory: TempDir,
    hosts: u8,
    port: u16,
    tls_port: u16,
}

impl Site {
    pub(crate) fn with_many_hosts() -> Self {
        Self::start(MANY_HOSTS)
    }

    pub(crate) fn start(hosts: u8) -> Self {
        let directory = TempDir::with_prefix("vigilmon-site-").expect("a folder can be made");
        // nginx runs as another user. The key is generated for this run only.
        fs::set_permissions(directory.path(), Permissions::from_mode(0o755)).expect("it is ours");
        write_certificates(&directory, hosts);
        let (port, tls_port) = (ports::free(), ports::free());
        let listen = (0..hosts).map(|n| {
            let ip = ip(n);
            format!("        listen {ip}:{port};\n        listen {ip}:{tls_port} ssl;\n")
        });
        let files = directory.path().display();
        let server = format!(
            "{}        ssl_certificate {files}/cert.pem;\n        ssl_certificate_key {files}/key.pem;\n\
             \x20       ssl_protocols TLSv1.2 TLSv1.3;\n\
             \x20       if (-f {files}/failing-$server_addr) {{ return 503; }}\n\
             \x20       location / {{ return 200 '{{\"status\":\"ok\"}}'; }}\n",
            listen.collect::<String>(),
        );
        Self {
            _nginx: Nginx::start(port, &server),
            directory,
            hosts,
            port,
            tls_port,
        }
    }

    /// The path of the CA certificate.
    pub(crate) fn ca_file(&self) -> PathBuf {
        self.directory.path().join("ca.pem")
    }

    /// Selects an address round-robin by `n`.
    pub(crate) fn address(&self, scheme: Scheme, n: usize) -> SocketAddr {
        let port = match scheme {
            Scheme::Http => self.port,
            Scheme::Https => self.tls_port,
        };
        let host = u8::try_from(n % usize::from(self.hosts)).expect("there are few");
        SocketAddr::new(ip(host).into(), port)
    }

    /// The URL of the `n`th address.
    pub(crate) fn url(&self, scheme: Scheme, n: usize) -> String {
        format!("{scheme}://{}/", self.address(scheme, n))
    }

    /// The monitor `load-N` as a line of YAML, with its own URL on this site.
    pub(crate) fn monitor(&self, n: usize, every: &str) -> String {
        installation::monitor(n, &format!("{}{n}", self.url(Scheme::Http, n)), every)
    }

    /// Sets whether one of the addresses responds with status 503.
    pub(crate) fn set_failing(&self, host: usize, is_failing: bool) {
        let ip = self.address(Scheme::Http, host).ip();
        let marker = self.directory.path().join(format!("failing-{ip}"));
        if is_failing {
            fs::write(marker, "").expect("the directory is writable");
        } else if marker.exists() {
            fs::remove_file(marker).expect("the directory is writable");
        }
    }
}

fn ip(host: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 3, 1 + host)
}

/// Writes a certificate for all addresses, its key and its CA certificate.
fn write_certificates(directory: &TempDir, hosts: u8) {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key can be made");
    let signed = ca.self_signed(&key).expect("it can be signed");
    let issuer = Issuer::new(ca, key);
    let names: Vec<String> = (0..hosts).map(|n| ip(n).to_string()).collect();
    let leaf = CertificateParams::new(names).expect("the names are good");
    let leaf_key = KeyPair::generate().expect("a key can be made");
    let leaf = leaf
        .signed_by(&leaf_key, &issuer)
        .expect("it can be signed");
    for (name, text) in [
        ("ca.pem", signed.pem()),
        ("cert.pem", leaf.pem()),
        ("key.pem", leaf_key.serialize_pem()),
    ] {
        fs::write(directory.path().join(name), text).expect("the folder can be written to");
    }
}
