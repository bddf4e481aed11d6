//! The gRPC and REST APIs.

mod integrators;
mod mcp;
mod objectives;
mod openapi;
mod rest;
mod watch;
