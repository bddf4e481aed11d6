//! A real SSH server, OpenSSH.

use std::os::unix::fs::chown;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder, unprivileged_account};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// An unprivileged server on loopback that accepts no login.
pub struct Sshd {
    // Dropped in this order: the server before its directory.
    server: Process,
    _directory: TempDir,
    port: u16,
}

impl Sshd {
    /// Starts a server with a new host key.
    #[must_use]
    pub fn start() -> Self {
        let directory = TempDir::with_prefix("vigilmon-sshd-").expect("a directory is created");
        let account = unprivileged_account();
        chown(directory.path(), account, account).expect("root may change the owner");
        let (key, log) = (directory.path().join("key"), directory.path().join("log"));
        let mut keygen = ProcessBuilder::system("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .args([&key])
            .account(account)
            .start(&log);
        assert!(keygen.wait(START_TIMEOUT).success(), "{}", keygen.log());
        let port = ports::free();
        let mut server = ProcessBuilder::system("sshd")
            .args([
                "-D",
                "-e",
                "-f",
                "/dev/null",
                "-o",
                "PidFile=none",
                "-o",
                "DenyUsers=*",
                "-o",
            ])
            .args([format!("ListenAddress=127.0.0.1:{port}")])
            .args(["-h".as_ref(), key.as_path()])
            .account(account)
            .start(&log);
        wait::until_true("sshd listens", START_TIMEOUT, || {
            server.must_run();
            server.log().contains("Server listening")
        });
        Self {
            server,
            _directory: directory,
            port,
        }
    }

    /// Its address, as `HOST:PORT`.
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The server's process.
    pub const fn process(&mut self) -> &mut Process {
        &mut self.server
    }
}
