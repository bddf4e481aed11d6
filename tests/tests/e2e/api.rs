//! The gRPC and REST APIs.

mod integrators;
pub(crate) mod mcp;
mod objectives;
mod openapi;
mod rest;
mod watch;
