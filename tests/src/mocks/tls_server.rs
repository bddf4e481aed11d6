//! Runs `openssl s_server`, which echoes each line reversed.

use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(20);

/// A TLS server without HTTP.
pub struct TlsServer {
    server: Process,
    port: u16,
    _directory: TempDir,
}

impl TlsServer {
    /// Starts a server with a certificate and its key.
    #[must_use]
    pub fn start([certificate, key]: &[PathBuf; 2]) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-tls-").expect("a temporary directory can be created");
        let port = ports::free();
        let server = ProcessBuilder::system("openssl")
            .args(["s_server", "-rev", "-accept", &format!("127.0.0.1:{port}")])
            .args(["-cert".as_ref(), certificate.as_path()])
            .args(["-key".as_ref(), key.as_path()])
            .start(&directory.path().join("log"));
        let mut tls = Self {
            server,
            port,
            _directory: directory,
        };
        wait::until_true("openssl listens", START_TIMEOUT, || {
            tls.server.must_run();
            tls.server.log().contains("ACCEPT")
        });
        tls
    }

    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    pub fn stop(&mut self) {
        self.server.kill();
    }
}
