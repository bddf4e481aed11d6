//! Prometheus's blackbox_exporter.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::time::Duration;

use reqwest::Url;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

const PROGRAM: &str = "prometheus-blackbox-exporter";
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// An exporter on a loopback port.
pub struct Exporter {
    // Dropped in this order: the process before its directory.
    process: Process,
    _directory: TempDir,
    port: u16,
}

impl Exporter {
    /// Starts an exporter with this configuration. It trusts the CAs in `ca_file`.
    #[must_use]
    pub fn start(modules: &str, ca_file: &Path) -> Self {
        Self::launch(
            modules,
            ProcessBuilder::system(PROGRAM).env("SSL_CERT_FILE", ca_file),
        )
    }

    /// Starts an exporter in the network namespace that the command `prefix` enters.
    #[must_use]
    pub fn start_within(modules: &str, prefix: &[OsString]) -> Self {
        Self::launch(modules, ProcessBuilder::system(PROGRAM).within(prefix))
    }

    fn launch(modules: &str, builder: ProcessBuilder) -> Self {
        let directory = TempDir::with_prefix("vigilmon-exporter-").expect("a directory is created");
        let file = directory.path().join("blackbox.yml");
        fs::write(&file, modules).expect("the directory is writable");
        let port = ports::free();
        let mut process = builder
            .args([format!("--config.file={}", file.display())])
            .args([format!("--web.listen-address=127.0.0.1:{port}")])
            .start(&directory.path().join("log"));
        wait::until_true("blackbox_exporter listens", START_TIMEOUT, || {
            process.must_run();
            process.log().contains("TLS is disabled")
        });
        Self {
            process,
            _directory: directory,
            port,
        }
    }

    /// The URL that probes a target with a module.
    #[must_use]
    pub fn probe_url(&self, module: &str, target: &str) -> String {
        let endpoint = format!("http://127.0.0.1:{}/probe", self.port);
        let url = Url::parse_with_params(&endpoint, [("module", module), ("target", target)]);
        url.expect("the URL is valid").into()
    }

    /// The process ID.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.process.id()
    }
}

/// Reads `probe_success` from the response to a probe.
#[must_use]
#[track_caller]
pub fn probe_succeeded(metrics: &str) -> bool {
    assert!(
        metrics.contains("\nprobe_success "),
        "unexpected response: {metrics}"
    );
    metrics.contains("\nprobe_success 1\n")
}
