//! Vigilmon's coordinator: startup, options, and the gRPC and HTTP servers. The stores, the engine, the
//! API layer and the pages are internal crates in the directories beside `src`.

pub mod agents_file;
pub mod app;
pub mod arguments;
pub mod context;
pub mod copy;
pub mod daemon;
#[cfg(test)]
mod fast_clock;
mod forward;
pub mod grpc;
pub mod health;
pub mod http;
pub mod init;
mod listener;
pub mod options;
pub mod restore;
