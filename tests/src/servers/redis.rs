//! A real Redis that a test can stop and start again.

use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(20);
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A server on its own port, without persistence.
pub struct Redis {
    server: Option<Process>,
    directory: TempDir,
    port: u16,
    settings: String,
}

impl Redis {
    #[must_use]
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a server with these lines of `redis.conf`.
    #[must_use]
    pub fn start_with(settings: &str) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-redis-").expect("a temporary directory can be created");
        let mut redis = Self {
            directory,
            port: ports::free(),
            server: None,
            settings: settings.to_owned(),
        };
        redis.start_again();
        redis
    }

    /// Starts the server on the same port, and waits until it accepts connections.
    pub fn start_again(&mut self) {
        let file = self.directory.path().join("redis.conf");
        std::fs::write(&file, &self.settings).expect("the directory is writable");
        let server = ProcessBuilder::system("redis-server")
            .args([file])
            .args([
                "--bind",
                "127.0.0.1",
                "--save",
                "",
                "--appendonly",
                "no",
                "--port",
            ])
            .args([self.port.to_string()])
            .args(["--dir".as_ref(), self.directory.path()])
            .start(&self.directory.path().join("log"));
        let server = self.server.insert(server);
        wait::until_true("Redis responds", START_TIMEOUT, || {
            server.must_run();
            std::net::TcpStream::connect(("127.0.0.1", self.port)).is_ok()
        });
    }

    /// Stops the server gracefully.
    pub fn stop(&mut self) {
        let mut server = self.server.take().expect("the process is running");
        server.signal(Signal::TERM);
        server.wait(STOP_TIMEOUT);
    }

    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    #[must_use]
    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}/0", self.port)
    }
}
