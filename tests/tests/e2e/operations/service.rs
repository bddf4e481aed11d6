//! The daemons' notifications to the service manager, over a real socket.

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tempfile::TempDir;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::{ports, programs};

use crate::fixture::WAIT_TIMEOUT;

/// The service manager's watchdog timeout.
const WATCHDOG: Duration = Duration::from_secs(8);

struct Manager {
    socket: UnixDatagram,
}

impl Manager {
    fn listen(path: &Path) -> Self {
        let socket = UnixDatagram::bind(path).unwrap();
        socket.set_read_timeout(Some(WATCHDOG)).unwrap();
        Self { socket }
    }

    /// Receives the next message. At least a keepalive must arrive within the watchdog timeout.
    fn receive(&self) -> String {
        let mut buffer = [0; 4096];
        let read = self.socket.recv(&mut buffer);
        let length = read.expect("a systemd notification arrives in time");
        String::from_utf8_lossy(&buffer[..length]).into_owned()
    }

    /// Waits for a message that starts with `prefix`, skipping watchdog keepalives.
    fn wait_for(&self, prefix: &str) -> String {
        let start = Instant::now();
        loop {
            let message = self.receive();
            if message.starts_with(prefix) {
                return message;
            }
            assert_eq!(message.trim(), "WATCHDOG=1", "while waiting for {prefix}");
            assert!(
                start.elapsed() < WAIT_TIMEOUT,
                "timed out waiting for {prefix}"
            );
        }
    }
}

fn start_as_service(program: &str, directory: &Path, arguments: &[&str]) -> (Process, Manager) {
    let socket = directory.join("notify");
    let manager = Manager::listen(&socket);
    let process = ProcessBuilder::new(programs::vigilmon(program))
        .args(arguments)
        .env("NOTIFY_SOCKET", &socket)
        .env("WATCHDOG_USEC", WATCHDOG.as_micros().to_string())
        .directory(directory)
        .start(&directory.join("log"));
    // Startup may take longer than the watchdog timeout.
    manager.socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    assert_eq!(manager.receive().trim(), "READY=1");
    manager.socket.set_read_timeout(Some(WATCHDOG)).unwrap();
    (process, manager)
}

fn assert_lifecycle(mut process: Process, manager: &Manager) {
    // One keepalive arrives immediately, and the next after half of the timeout.
    for _ in 0..2 {
        manager.wait_for("WATCHDOG=1");
    }
    process.signal(Signal::HUP);
    let reloading = manager.wait_for("RELOADING=1");
    assert!(reloading.contains("MONOTONIC_USEC="), "{reloading}");
    manager.wait_for("READY=1");
    process.signal(Signal::TERM);
    manager.wait_for("STOPPING=1");
    assert_eq!(process.wait(WAIT_TIMEOUT).code(), Some(0));
}

#[test]
fn a_coordinator_reports_its_lifecycle_to_the_service_manager() {
    let directory = TempDir::with_prefix("vigilmon-service-").unwrap();
    let [http, grpc] = [ports::free(), ports::free()].map(|port| format!("127.0.0.1:{port}"));
    let arguments = ["--data", "data", "--http", &http, "--grpc", &grpc];
    let (process, manager) = start_as_service("vigilmon-coordinator", directory.path(), &arguments);
    assert_lifecycle(process, &manager);
}

#[test]
fn an_agent_reports_its_lifecycle_to_the_service_manager() {
    let directory = TempDir::with_prefix("vigilmon-service-").unwrap();
    std::fs::write(directory.path().join("token"), "vta_nobody").unwrap();
    let closed_url = format!("https://127.0.0.1:{}", ports::free());
    let arguments = [
        "--coordinator",
        &closed_url,
        "--region",
        "eu-west",
        "--name",
        "p-1",
        "--token-file",
        "token",
    ];
    let (process, manager) = start_as_service("vigilmon-agent", directory.path(), &arguments);
    assert_lifecycle(process, &manager);
}
