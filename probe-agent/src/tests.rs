//! Tests the agent against a scripted coordinator, over real TLS and gRPC.

pub(crate) mod fake;
mod sessions;
