//! Allocates ports for servers that cannot bind to port 0.

use std::net::{Ipv4Addr, TcpListener};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicU16, Ordering};

/// Below the ephemeral range, so that no outgoing connection takes the port of a restarting server.
const FIRST: u16 = 12_000;
const COUNT: u16 = 18_000;

/// An unused port, which no other test gets while this process runs.
#[must_use]
pub fn free() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let process =
        u16::try_from(std::process::id() % u32::from(COUNT)).expect("the remainder fits in a u16");
    for _ in 0..COUNT {
        let step = NEXT.fetch_add(1, Ordering::Relaxed);
        let offset = (u32::from(process) * 61 + u32::from(step)) % u32::from(COUNT);
        let port = FIRST + u16::try_from(offset).expect("the remainder fits in a u16");
        if reserve(port) && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return port;
        }
    }
    panic!("no free port between {FIRST} and {}", FIRST + COUNT);
}

/// Uses an abstract socket as a lock, which the kernel releases when the process exits.
fn reserve(port: u16) -> bool {
    let name = SocketAddr::from_abstract_name(format!("vigilmon-test-port-{port}"));
    let lock = UnixDatagram::bind_addr(&name.expect("the name is short"));
    lock.map(std::mem::forget).is_ok()
}
