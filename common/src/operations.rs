//! Leader election, server settings and the health of the stores.

pub mod cluster;
pub mod server_settings;
pub mod storage;
