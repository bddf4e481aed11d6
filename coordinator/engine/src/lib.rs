//! The tasks that own the coordinator's state (`engine`), and the delivery of their notifications
//! (`notify`, `mailing`).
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
