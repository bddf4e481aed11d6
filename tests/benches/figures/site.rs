//! The target of monitors: nginx with one short response over HTTP, on several loopback addresses.

use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;

use crate::installation;

pub(crate) const MANY_HOSTS: u8 = 100;

/// A running nginx.
pub(crate) struct Site {
    _nginx: Nginx,
    directory: TempDir,
    hosts: u8,
    port: u16,
}

impl Site {
    pub(crate) fn with_many_hosts() -> Self {
        Self::start(MANY_HOSTS)
    }

    pub(crate) fn start(hosts: u8) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-site-").expect("a temporary directory can be created");
        // nginx runs as another user.
        fs::set_permissions(directory.path(), Permissions::from_mode(0o755))
            .expect("the permissions can be set");
        let port = ports::free();
        let listen = (0..hosts).map(|n| format!("        listen {}:{port};\n", ip(n)));
        let files = directory.path().display();
        let server = format!(
            "{}        if (-f {files}/failing-$server_addr) {{ return 503; }}\n\
             \x20       location / {{ return 200 '{{\"status\":\"ok\"}}'; }}\n",
            listen.collect::<String>(),
        );
        Self {
            _nginx: Nginx::start(port, &server),
            directory,
            hosts,
            port,
        }
    }

    /// Selects an address round-robin by `n`.
    pub(crate) fn address(&self, n: usize) -> SocketAddr {
        let host = u8::try_from(n % usize::from(self.hosts)).expect("the host number fits in a u8");
        SocketAddr::new(ip(host).into(), self.port)
    }

    /// The URL of the `n`th address.
    pub(crate) fn url(&self, n: usize) -> String {
        format!("http://{}/", self.address(n))
    }

    /// The monitor `load-N` as a line of YAML, with its own URL on this site.
    pub(crate) fn monitor(&self, n: usize, every: &str) -> String {
        installation::monitor(n, &format!("{}{n}", self.url(n)), every)
    }

    /// Sets whether one of the addresses responds with status 503.
    pub(crate) fn set_failing(&self, host: usize, is_failing: bool) {
        let ip = self.address(host).ip();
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
