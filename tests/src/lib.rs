//! The test harness: runs Vigilmon's binaries, real servers, mock receivers and targets.
//!
//! Tests are blocking functions. In-process servers (webhook receivers, targets) run on a separate
//! runtime. Everything listens on exclusive loopback ports. A process is killed when its handle is
//! dropped, and the end of its log is printed if the test failed. Tests always wait for a
//! condition, with a deadline.
//!
//! The harness fails by panicking with a message that states what was expected.

pub mod authenticator;
pub mod authority;
pub mod background;
pub mod browser;
pub mod disk;
pub mod docs;
mod mocks;
pub mod namespaces;
pub mod network;
pub mod ports;
pub mod process;
mod product;
pub mod programs;
mod servers;
pub mod syncs;
pub mod wait;

pub use mocks::{
    discord, health, rdap, receiver, services, slack, target, tls_server, websocket, workloads,
};
pub use product::{agent, cli, cluster, command_line, ping_load, rest, shared_port, up, visitor};
pub use servers::{
    alertmanager, application, blackbox, database, dnsmasq, dovecot, mail, mariadb, mosquitto,
    nginx, oidc, postgres, proxies, redis, sshd, synapse,
};
