//! The gRPC and REST APIs.

mod integrators;
mod objectives;
mod openapi;
mod rest;
mod watch;
