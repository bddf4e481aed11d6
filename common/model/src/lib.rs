//! The model that agents and coordinators share: monitors, check results, the schedule and the session
//! protocol. It performs no I/O.
//!
//! This crate is internal. Its released items are re-exported by `vigilmon_common`.
#![deny(clippy::wildcard_enum_match_arm)]

pub mod address;
pub mod annotations;
pub mod assertion;
pub mod certificate;
pub mod csv;
pub mod dependency;
pub mod difference;
pub mod duration;
pub mod exposition;
pub mod form_data;
pub mod id;
pub mod identity;
pub mod join_token;
pub mod monitor;
pub mod name;
pub mod outcome;
pub mod percent;
pub mod plural;
pub mod problem;
pub mod proxy;
pub mod public_url;
pub mod quorum;
pub mod rate_limit;
pub mod rdap;
pub mod redact;
pub mod result;
pub mod scalar;
pub mod schedule;
pub mod server_names;
pub mod session;
pub mod shell;
pub mod text;
pub mod time;
pub mod time_input;
pub mod trace;
pub mod vote;
