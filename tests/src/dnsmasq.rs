//! A real name server, dnsmasq, with records of the test's own.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Plan, Process};
use crate::{ports, wait};

const START_WITHIN: Duration = Duration::from_secs(10);

/// A server on a port of loopback that knows nothing but its own records, and asks nobody.
pub struct Dnsmasq {
    // Dropped in this order: the server before its folder.
    server: Option<Process>,
    folder: TempDir,
    port: u16,
}

impl Dnsmasq {
    /// Starts one with these records, each an option of dnsmasq such as `txt-record=example.com,text`. What else is asked
    /// for below `example.com` does not exist; everything outside is refused.
    #[must_use]
    pub fn start(records: &[&str]) -> Self {
        let mut dnsmasq = Self {
            server: None,
            folder: TempDir::with_prefix("vigilmon-dnsmasq-").expect("a folder can be made"),
            port: ports::free(),
        };
        dnsmasq.start_again(records);
        dnsmasq
    }

    /// Starts it on the port that it had, with other records; it ends before where it still runs.
    pub fn start_again(&mut self, records: &[&str]) {
        self.server = None;
        let server = self
            .server
            .insert(start(self.port, records, self.folder.path()));
        wait::until_true("dnsmasq answers", START_WITHIN, || {
            server.must_run();
            std::net::TcpStream::connect(("127.0.0.1", self.port)).is_ok()
        });
    }

    /// Suspends it: its port stays open, and nothing comes from there.
    pub fn fall_silent(&self) {
        self.running().signal(Signal::STOP);
    }

    /// Lets it go on.
    pub fn speak_again(&self) {
        self.running().signal(Signal::CONT);
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.port).into()
    }

    fn running(&self) -> &Process {
        self.server.as_ref().expect("it runs")
    }
}

fn start(port: u16, records: &[&str], folder: &Path) -> Process {
    Plan::system("dnsmasq")
        .args([
            "--keep-in-foreground",
            "--log-facility=-",
            "--conf-file=/dev/null",
        ])
        .args([
            "--no-resolv",
            "--no-hosts",
            "--bind-interfaces",
            "--local=/example.com/",
        ])
        .args([
            "--listen-address=127.0.0.1",
            "--user=",
            "--group=",
            "--pid-file=",
        ])
        .args([format!("--port={port}")])
        .args(records.iter().map(|record| format!("--{record}")))
        .folder(folder)
        .start(&folder.join("log"))
}
