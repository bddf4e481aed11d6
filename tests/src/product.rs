//! Vigilmon's processes, and clients of its interfaces.

pub mod agent;
pub mod cli;
pub mod cluster;
pub mod command_line;
pub mod ping_load;
pub mod rest;
pub mod shared_port;
pub mod up;
pub mod visitor;
