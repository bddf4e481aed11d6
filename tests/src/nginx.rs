//! A real nginx in front of a coordinator, as its operator sets it up.

use std::fs;
use std::os::unix::fs::chown;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Plan, Process, unprivileged_account};
use crate::wait;

const START_WITHIN: Duration = Duration::from_secs(10);

/// A server with files of its own, without privileges.
pub struct Nginx {
    // Dropped in this order: the server before its folder.
    _server: Process,
    _folder: TempDir,
}

impl Nginx {
    /// Serves on a port of loopback; `locations` stand in its only `server`, and everything else is as
    /// nginx has it.
    #[must_use]
    pub fn start(port: u16, locations: &str) -> Self {
        Self::start_with(port, "", locations)
    }

    /// The same with lines of their own beside the `server`.
    #[must_use]
    pub fn start_with(port: u16, beside: &str, locations: &str) -> Self {
        let folder = TempDir::with_prefix("vigilmon-nginx-").expect("a folder can be made");
        let account = unprivileged_account();
        chown(folder.path(), account, account).expect("root may do that");
        let file = folder.path().join("nginx.conf");
        fs::write(&file, configuration(port, beside, locations)).expect("the folder is ours");
        let mut server = Plan::system("nginx")
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .args([folder.path()])
            .folder(folder.path())
            .account(account)
            .start(&folder.path().join("log"));
        wait::until_true("nginx answers", START_WITHIN, || {
            server.must_run();
            std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        Self {
            _server: server,
            _folder: folder,
        }
    }
}

/// One process, so that it ends with its test; compressing, as Debian has it.
fn configuration(port: u16, beside: &str, locations: &str) -> String {
    let kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let folders = kinds.map(|kind| format!("    {kind}_temp_path {kind};\n"));
    format!(
        "daemon off;\nmaster_process off;\npid nginx.pid;\nevents {{ worker_connections 4096; }}\n\
         http {{\n{}    access_log off;\n    gzip on;\n{beside}\n    server {{\n        listen 127.0.0.1:{port};\n\
         {locations}\n    }}\n}}\n",
        folders.concat()
    )
}
