//! Targets and notification receivers that the tests control.

pub mod discord;
pub mod health;
pub mod rdap;
pub mod receiver;
pub mod services;
pub mod slack;
pub mod target;
pub mod tls_server;
pub mod websocket;
pub mod workloads;
