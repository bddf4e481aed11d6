//! nginx with HTTPS hosts that resemble public sites: each has its own address and certificate,
//! offers HTTP/2, and sends a page after a delay.
//!
//! URLs contain IP addresses, so no client spends time on DNS. The page is not compressed, because
//! blackbox_exporter does not request compression.

use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;

use super::chains::{Ca, Chain};

pub(super) const HOSTS: u32 = 500;
pub(super) const BODY_BYTES: usize = 30_000;
pub(super) const DELAY: Duration = Duration::from_millis(100);
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 4, 1);

pub(crate) struct HttpsSite {
    _nginx: Nginx,
    directory: TempDir,
    port: u16,
}

impl HttpsSite {
    pub(crate) fn start(chain: Chain) -> Self {
        let directory = TempDir::with_prefix("vigilmon-site-").expect("a directory can be created");
        // nginx runs as another user. The key is generated for this run only.
        let set_mode = |name: &str, mode| {
            fs::set_permissions(directory.path().join(name), Permissions::from_mode(mode))
                .expect("this process owns the file");
        };
        let write = |name: &str, text: &str| {
            fs::write(directory.path().join(name), text).expect("the directory is writable");
        };
        let ca = Ca::new(chain);
        write("ca.pem", &ca.trust_store());
        write("key.pem", &ca.server_key());
        write("page.html", &"x".repeat(BODY_BYTES));
        write("access.log", "");
        set_mode("access.log", 0o666);
        set_mode(".", 0o755);
        let (port, files) = (ports::free(), directory.path().display());
        let mut config = format!(
            "root {files}; ssl_certificate_key {files}/key.pem; ssl_protocols TLSv1.2 TLSv1.3;\n\
             log_format negotiated '$server_protocol $ssl_protocol $ssl_curve $ssl_cipher';\n"
        );
        for n in 0..HOSTS as usize {
            let address = address(n, port);
            let host = format!("host-{n}.example");
            write(&format!("{n}.pem"), &ca.issue(&host, address.ip()));
            // nginx without extra modules can delay only a 401 response, which becomes the page.
            config += &format!(
                "server {{ listen {address} ssl http2; ssl_certificate {files}/{n}.pem; gzip off;\n\
                 access_log {files}/access.log negotiated if=$is_first_host;\n\
                 location = / {{ auth_basic delay; auth_basic_user_file /dev/null;\n\
                 auth_delay {}ms; error_page 401 =200 /page.html; }} }}\n",
                DELAY.as_millis(),
            );
        }
        config += &format!("map $server_addr $is_first_host {{ {FIRST_ADDRESS} 1; }}\n");
        Self {
            _nginx: Nginx::start_with(ports::free(), &config, ""),
            directory,
            port,
        }
    }

    /// The trust store for `SSL_CERT_FILE`.
    pub(crate) fn ca_file(&self) -> PathBuf {
        self.directory.path().join("ca.pem")
    }

    /// Selects a host round-robin by `n`.
    pub(crate) fn address(&self, n: usize) -> SocketAddr {
        address(n, self.port)
    }

    /// The HTTP version, TLS version, key exchange and cipher of the first host's last request.
    pub(super) fn last_negotiated(&self) -> String {
        let log = fs::read_to_string(self.directory.path().join("access.log"));
        let log = log.expect("the file was created");
        log.lines().last().unwrap_or_default().to_owned()
    }
}

fn address(n: usize, port: u16) -> SocketAddr {
    let host = u32::try_from(n % HOSTS as usize).expect("the host number is less than HOSTS");
    (Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + host), port).into()
}
