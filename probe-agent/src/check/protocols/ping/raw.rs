//! The raw ICMP socket that all ping checks of one address family share.
//!
//! Every raw socket receives every ICMP message of the host, so one for each check would make the
//! cost quadratic. One task reads this socket, and passes each response to its check.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use socket2::{Domain, Type};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use vigilmon_runtime::descriptors::admit_check_socket;
use vigilmon_runtime::random;

use super::packet::{self, Response};
use super::socket;
use crate::check::failure;

/// More than the packets of a check, so that only duplicates are dropped.
const UNREAD_MAX: usize = 64;

/// A check's target and ICMP identifier.
type Key = (IpAddr, u16);

#[derive(Debug)]
pub(super) struct RawSocket {
    shared: Arc<Shared>,
    domain: Domain,
    /// Aborts the task when it is dropped.
    _reader: JoinSet<()>,
}

#[derive(Debug)]
struct Shared {
    socket: UdpSocket,
    checks: Mutex<HashMap<Key, mpsc::Sender<Response>>>,
}

impl RawSocket {
    pub(super) fn open(domain: Domain) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            socket: UdpSocket::from_std(socket::open(domain, Type::RAW)?)?,
            checks: Mutex::default(),
        });
        let mut reader = JoinSet::new();
        reader.spawn(Arc::clone(&shared).dispatch());
        Ok(Self {
            shared,
            domain,
            _reader: reader,
        })
    }

    /// Reserves a new identifier for `ip`. An agent runs no more checks than there are identifiers.
    pub(super) fn subscribe(&self, ip: IpAddr) -> Subscription<'_> {
        let (sender, responses) = mpsc::channel(UNREAD_MAX);
        loop {
            let key = (ip, u16::from_be_bytes(random::bytes()));
            if let Entry::Vacant(entry) = self.shared.checks.lock().entry(key) {
                entry.insert(sender);
                return Subscription {
                    raw: self,
                    key,
                    responses,
                };
            }
        }
    }
}

impl Shared {
    async fn dispatch(self: Arc<Self>) {
        loop {
            // An error, such as a lack of memory, affects only one packet.
            if let Ok(response) = socket::receive(&self.socket).await
                && let Some(check) = self
                    .checks
                    .lock()
                    .get(&(response.target, response.identifier))
            {
                let _ = check.try_send(response);
            }
        }
    }
}

/// One check's use of the socket.
pub(super) struct Subscription<'a> {
    raw: &'a RawSocket,
    key: Key,
    responses: mpsc::Receiver<Response>,
}

impl Subscription<'_> {
    /// Packets that wait for ARP replies from dead hosts can fill the shared send buffer. The packet
    /// is then sent from a socket that is closed immediately. The shared one still gets the reply.
    pub(super) fn send(&self, sequence: u16) -> io::Result<()> {
        let (ip, identifier) = self.key;
        let request = packet::request(ip, identifier, sequence);
        match socket::send((&self.raw.shared.socket).into(), &request, ip) {
            Err(error) if is_full(&error) => {
                let spare = admit_check_socket(socket::open(self.raw.domain, Type::RAW)?)?;
                socket::send((&spare).into(), &request, ip)
            }
            sent => sent,
        }
    }

    pub(super) async fn receive(&mut self) -> io::Result<Response> {
        let response = self.responses.recv().await;
        response.ok_or_else(|| io::ErrorKind::BrokenPipe.into())
    }
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        self.raw.shared.checks.lock().remove(&self.key);
    }
}

fn is_full(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock || failure::exhausted(error).is_some()
}
