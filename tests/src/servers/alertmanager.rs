//! Prometheus's Alertmanager, without clustering.

use std::fs;
use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{background, ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);
const CONFIG: &str = "global: {resolve_timeout: 3s}
route: {receiver: nobody}
receivers: [{name: nobody}]";

/// A server on a loopback port.
pub struct Alertmanager {
    // Dropped in this order: the process before its directory.
    process: Process,
    _directory: TempDir,
    port: u16,
}

impl Alertmanager {
    /// Starts one that sends no notifications, and resolves an alert without `endsAt` after 3 seconds.
    #[must_use]
    pub fn start() -> Self {
        Self::with_config(CONFIG)
    }

    #[must_use]
    pub fn with_config(config: &str) -> Self {
        let directory = directory_with(config);
        let port = ports::free();
        let process = ProcessBuilder::system("prometheus-alertmanager")
            .args([
                "--config.file=config.yml",
                "--storage.path=.",
                "--cluster.listen-address=",
            ])
            .args([format!("--web.listen-address=127.0.0.1:{port}")])
            .directory(directory.path())
            .start(&directory.path().join("log"));
        let mut server = Self {
            process,
            _directory: directory,
            port,
        };
        wait::until_true("Alertmanager responds", START_TIMEOUT, || {
            server.process.must_run();
            background::get(&server.url("/api/v2/alerts")).is_some_and(|it| it.status == 200)
        });
        server
    }

    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    /// Posts JSON that the server must accept.
    #[track_caller]
    pub fn post(&self, path: &str, body: &Value) {
        let (url, body) = (self.url(path), body.to_string());
        let response = background::send(Method::POST, &url, "application/json", body.as_bytes());
        let response = response.expect("Alertmanager responds");
        assert_eq!(response.status, 200, "{}", response.body);
    }

    /// The receivers that `amtool config routes test` selects for labels such as `a=b c=d`,
    /// separated by commas.
    #[must_use]
    #[track_caller]
    pub fn receivers(config: &str, labels: &str) -> String {
        let directory = directory_with(config);
        let output = ProcessBuilder::system("amtool")
            .args(["config", "routes", "test", "--config.file=config.yml"])
            .args(labels.split(' '))
            .directory(directory.path())
            .command()
            .output()
            .expect("amtool can be started");
        assert!(output.status.success(), "{output:?}\n{config}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }
}

fn directory_with(config: &str) -> TempDir {
    let directory =
        TempDir::with_prefix("vigilmon-alertmanager-").expect("a directory can be created");
    fs::write(directory.path().join("config.yml"), config).expect("the directory is writable");
    directory
}
