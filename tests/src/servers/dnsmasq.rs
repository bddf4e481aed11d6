//! A real DNS server, dnsmasq, with records that the test defines.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(10);

/// A loopback server. It forwards no queries unless it has a `server` option.
pub struct Dnsmasq {
    // Drop order: the server before its directory.
    server: Option<Process>,
    directory: TempDir,
    address: SocketAddr,
}

impl Dnsmasq {
    /// Starts a server. Each record is a dnsmasq option such as `txt-record=example.com,text`.
    /// Other names get NXDOMAIN below `example.com`, and REFUSED elsewhere.
    #[must_use]
    pub fn start(records: &[&str]) -> Self {
        Self::start_at(([127, 0, 0, 1], ports::free()).into(), records)
    }

    /// Like [`Dnsmasq::start`], on an address that the test owns, as in a network namespace.
    #[must_use]
    pub fn start_at(address: SocketAddr, records: &[&str]) -> Self {
        let mut dnsmasq = Self {
            server: None,
            directory: TempDir::with_prefix("vigilmon-dnsmasq-")
                .expect("a temporary directory can be created"),
            address,
        };
        dnsmasq.start_again(records);
        dnsmasq
    }

    /// Restarts the server on the same port with new records.
    pub fn start_again(&mut self, records: &[&str]) {
        self.server = None;
        let server = self
            .server
            .insert(start(self.address, records, self.directory.path()));
        wait::until_true("dnsmasq responds", START_TIMEOUT, || {
            server.must_run();
            std::net::TcpStream::connect(self.address).is_ok()
        });
    }

    /// Suspends the server. Its port stays open, but it does not respond.
    pub fn stop_responding(&self) {
        self.running().signal(Signal::STOP);
    }

    /// Resumes the server.
    pub fn resume_responding(&self) {
        self.running().signal(Signal::CONT);
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    fn running(&self) -> &Process {
        self.server.as_ref().expect("the server is running")
    }
}

fn start(address: SocketAddr, records: &[&str], directory: &Path) -> Process {
    ProcessBuilder::system("dnsmasq")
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
        .args(["--user=", "--group=", "--pid-file="])
        .args([
            format!("--listen-address={}", address.ip()),
            format!("--port={}", address.port()),
        ])
        .args(records.iter().map(|record| format!("--{record}")))
        .directory(directory)
        .start(&directory.join("log"))
}
