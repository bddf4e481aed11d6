//! Converts between YAML text and API messages, as the key tables ([`vigilmon_proto::keys`]) define.
//!
//! This crate is internal, and shared by the CLI and the dashboard. It reads no files and no environment
//! variables: the CLI passes them in.

pub mod check;
mod environment;
pub mod export;
pub mod literal_steps;
pub mod problems;
pub mod tree;
pub mod values;
