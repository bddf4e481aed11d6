//! A real nginx as a reverse proxy for a coordinator.

use std::fs;
use std::os::unix::fs::chown;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder, unprivileged_account};
use crate::wait;

const START_TIMEOUT: Duration = Duration::from_secs(10);

/// An unprivileged server with a temporary directory.
pub struct Nginx {
    // Drop order: the server before its directory.
    _server: Process,
    _directory: TempDir,
}

impl Nginx {
    /// Serves on a loopback port, with `locations` in the only `server` block and otherwise default
    /// settings.
    #[must_use]
    pub fn start(port: u16, locations: &str) -> Self {
        Self::start_with(port, "", locations)
    }

    /// The same, with additional directives in the `http` block.
    #[must_use]
    pub fn start_with(port: u16, http_directives: &str, locations: &str) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-nginx-").expect("a temporary directory can be created");
        let account = unprivileged_account();
        chown(directory.path(), account, account).expect("the directory's owner can be changed");
        let file = directory.path().join("nginx.conf");
        fs::write(&file, configuration(port, http_directives, locations))
            .expect("the directory is writable");
        let mut server = ProcessBuilder::system("nginx")
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .args([directory.path()])
            .directory(directory.path())
            .account(account)
            .start(&directory.path().join("log"));
        wait::until_true("nginx responds", START_TIMEOUT, || {
            server.must_run();
            std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        Self {
            _server: server,
            _directory: directory,
        }
    }
}

/// Uses a single process, so that nginx exits with the test, and enables gzip as Debian does.
fn configuration(port: u16, http_directives: &str, locations: &str) -> String {
    let kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temp_paths = kinds.map(|kind| format!("    {kind}_temp_path {kind};\n"));
    format!(
        "daemon off;\nmaster_process off;\npid nginx.pid;\nevents {{ worker_connections 4096; }}\n\
         http {{\n{}    access_log off;\n    gzip on;\n{http_directives}\n    server {{\n        listen 127.0.0.1:{port};\n\
         {locations}\n    }}\n}}\n",
        temp_paths.concat()
    )
}
