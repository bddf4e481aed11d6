//! The tasks that own the coordinator's state (`engine`), and the delivery of their notifications
//! (`notify`, `mailing`).
//!
//! This crate is internal. Its released items are re-exported by `vigilmon_coordinator`.
#![cfg_attr(all(test, vigilmon_fuzz), no_main)]

pub mod channels;
pub mod demo;
pub mod engine;
pub mod mailing;
pub mod markdown;
pub mod metrics;
pub mod notify;
pub mod settings;
pub mod smtp;
pub mod texts;
