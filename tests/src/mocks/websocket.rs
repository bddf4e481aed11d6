//! A real WebSocket server, Python's `websockets`, with a plain port and a TLS port.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::authority::Authority;
use crate::process::{Process, ProcessBuilder};
use crate::{ports, programs, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// A running server. `apps/websocket/server.py` defines its paths.
pub struct WebSocketServer {
    server: Process,
    directory: TempDir,
    port: u16,
    tls_port: u16,
}

impl WebSocketServer {
    /// Starts it. The path `/oauth` validates tokens with a request to `token_check_url`.
    #[must_use]
    pub fn start(token_check_url: Option<&str>) -> Self {
        let directory = TempDir::with_prefix("vigilmon-ws-").expect("a directory can be created");
        let authority = Authority::new();
        let written = fs::write(directory.path().join("ca.pem"), authority.pem());
        written.expect("the directory is writable");
        let (port, tls_port) = (ports::free(), ports::free());
        let mut server = ProcessBuilder::new(programs::python("python"))
            .args([programs::tests().join("apps/websocket/server.py")])
            .args([port.to_string(), tls_port.to_string()])
            .args(authority.issue(directory.path(), |_| {}))
            .args(token_check_url)
            .start(&directory.path().join("log"));
        wait::until_true("the WebSocket server listens", START_TIMEOUT, || {
            server.must_run();
            server.log().contains("listening")
        });
        Self {
            server,
            directory,
            port,
            tls_port,
        }
    }

    /// The `ws://` URL of a path.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("ws://127.0.0.1:{}{path}", self.port)
    }

    /// The `wss://` URL of a path.
    #[must_use]
    pub fn tls_url(&self, path: &str) -> String {
        format!("wss://127.0.0.1:{}{path}", self.tls_port)
    }

    /// The path of the CA certificate that issued the server's certificate.
    #[must_use]
    pub fn ca_file(&self) -> String {
        self.directory.path().join("ca.pem").display().to_string()
    }

    /// Its output, with a line `closed PATH CODE` for each connection.
    #[must_use]
    pub fn log(&self) -> String {
        self.server.log()
    }
}
