//! Probe agents and regions.

mod agent_program;
mod agent_storage;
mod built_in;
mod bursts;
mod declining;
mod hanging;
pub(crate) mod join_tokens;
mod machines;
mod outbound_proxy;
mod references;
mod region_changes;
mod remote_agents;
mod short_stalls;
