//! The test harness: runs Vigilmon's binaries, real servers, mock receivers and targets.
//!
//! Tests are blocking functions. In-process servers (webhook receivers, targets) run on a separate
//! runtime. Everything listens on exclusive loopback ports. A process is killed when its handle is
//! dropped, and the end of its log is printed if the test failed. Tests always wait for a
//! condition, with a deadline.
//!
//! The harness fails by panicking with a message that states what was expected.

pub mod agent;
pub mod application;
pub mod authenticator;
pub mod authority;
pub mod background;
pub mod blackbox;
pub mod browser;
pub mod cli;
pub mod cluster;
pub mod command_line;
pub mod crowd;
pub mod database;
pub mod discord;
pub mod disk;
pub mod dnsmasq;
pub mod docs;
pub mod dovecot;
pub mod health;
pub mod mail;
pub mod mariadb;
pub mod mosquitto;
pub mod namespaces;
pub mod network;
pub mod nginx;
pub mod oidc;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod programs;
pub mod proxies;
pub mod rdap;
pub mod receiver;
pub mod redis;
pub mod rest;
pub mod services;
pub mod slack;
pub mod sshd;
pub mod synapse;
pub mod target;
pub mod tls_server;
pub mod up;
pub mod visitor;
pub mod wait;
pub mod websocket;
