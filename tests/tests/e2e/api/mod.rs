//! The gRPC and REST APIs.

mod integrators;
mod openapi;
mod rest;
mod watch;
