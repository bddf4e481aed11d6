//! A gRPC server with the health service of `grpcio-health-checking`.

use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, programs, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// A server that initially reports SERVING, overall and for the service `shop.v1.Cart`.
pub struct HealthServer {
    server: Process,
    port: u16,
    _directory: TempDir,
}

impl HealthServer {
    /// Starts a server, with TLS if `identity` has a certificate and key file.
    #[must_use]
    pub fn start(identity: Option<&[PathBuf; 2]>) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-health-").expect("a temporary directory can be created");
        let port = ports::free();
        let server = ProcessBuilder::new(programs::python("python"))
            .args([programs::tests().join("apps/health/server.py")])
            .args([port.to_string()])
            .args(identity.into_iter().flatten())
            .start(&directory.path().join("log"));
        let mut health = Self {
            server,
            port,
            _directory: directory,
        };
        wait::until_true("the gRPC server listens", START_TIMEOUT, || {
            health.server.must_run();
            health.server.log().contains("listening")
        });
        health
    }

    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Sets whether the server reports SERVING.
    pub fn serve(&self, serves: bool) {
        self.server
            .signal(if serves { Signal::USR2 } else { Signal::USR1 });
    }
}
