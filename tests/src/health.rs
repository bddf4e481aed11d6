//! A gRPC server with the health service of `grpcio-health-checking`.

use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Plan, Process};
use crate::{ports, programs, wait};

const START_WITHIN: Duration = Duration::from_secs(30);

/// A server that serves, with a service `shop.v1.Cart` that does too.
pub struct HealthServer {
    server: Process,
    port: u16,
    _folder: TempDir,
}

impl HealthServer {
    /// Starts one; with the files of a certificate and its key over TLS.
    #[must_use]
    pub fn start(identity: Option<&[PathBuf; 2]>) -> Self {
        let folder = TempDir::with_prefix("vigilmon-health-").expect("a folder can be made");
        let port = ports::free();
        let server = Plan::new(programs::python("python"))
            .args([programs::tests().join("apps/health/server.py")])
            .args([port.to_string()])
            .args(identity.into_iter().flatten())
            .start(&folder.path().join("log"));
        let mut health = Self {
            server,
            port,
            _folder: folder,
        };
        wait::until_true("the gRPC server listens", START_WITHIN, || {
            health.server.must_run();
            health.server.log().contains("listening")
        });
        health
    }

    /// Its port on loopback.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// From now on says whether it serves.
    pub fn serve(&self, serves: bool) {
        self.server
            .signal(if serves { Signal::USR2 } else { Signal::USR1 });
    }
}
