//! Leader election and the health of the stores.

pub mod cluster;
pub mod storage;
