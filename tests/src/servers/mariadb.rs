//! A real MariaDB server with a temporary data directory.

use std::ffi::OsString;
use std::process::Output;
use std::time::Duration;

use rustix::process::getuid;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A server on a free loopback port. It is killed when it is dropped.
pub struct MariaDb {
    _server: Process,
    directory: TempDir,
    port: u16,
}

impl MariaDb {
    /// Starts a server with additional options, and waits until it accepts queries.
    #[must_use]
    pub fn start(options: &[String]) -> Self {
        let directory = TempDir::with_prefix("vigilmon-mariadb-").expect("a directory is created");
        let path = directory.path().display();
        let mut common: Vec<OsString> = vec![
            "--no-defaults".into(),
            format!("--datadir={path}/data").into(),
            format!("--tmpdir={path}").into(),
            "--skip-name-resolve".into(),
            "--innodb-buffer-pool-size=8M".into(),
            "--innodb-log-file-size=4M".into(),
        ];
        common.extend(getuid().is_root().then(|| "--user=root".into()));
        let installed = ProcessBuilder::system("mariadb-install-db")
            .args(&common)
            .args(["--auth-root-authentication-method=normal", "--skip-test-db"])
            .command()
            .output()
            .expect("mariadb-server-core is installed");
        assert!(installed.status.success(), "{installed:?}");
        let port = ports::free();
        let mut server = ProcessBuilder::system("mariadbd")
            .args(&common)
            .args([format!("--port={port}"), format!("--socket={path}/socket")])
            .args(["--bind-address=127.0.0.1"])
            .args(options)
            .start(&directory.path().join("log"));
        wait::until_true("MariaDB accepts queries", START_TIMEOUT, || {
            server.must_run();
            run(&directory, "SELECT 1").status.success()
        });
        Self {
            _server: server,
            directory,
            port,
        }
    }

    /// Runs statements as `root`, and returns their rows.
    #[track_caller]
    pub fn sql(&self, statements: &str) -> String {
        let output = run(&self.directory, statements);
        assert!(output.status.success(), "{statements}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// The output of `mariadb-dump` with these arguments.
    #[must_use]
    pub fn dump(&self, arguments: &[&str]) -> String {
        let socket = format!("--socket={}/socket", self.directory.path().display());
        let builder =
            ProcessBuilder::system("mariadb-dump").args(["--no-defaults", "--user=root", &socket]);
        let output = builder
            .args(arguments)
            .command()
            .output()
            .expect("mariadb-client is installed");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("a dump is UTF-8")
    }

    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }
}

fn run(directory: &TempDir, statements: &str) -> Output {
    let socket = format!("--socket={}/socket", directory.path().display());
    ProcessBuilder::system("mariadb")
        .args(["--no-defaults", "--user=root", &socket, "-NBe", statements])
        .command()
        .output()
        .expect("mariadb-client-core is installed")
}
