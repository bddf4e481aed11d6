//! The domain core of Vigilmon: all logic that needs no socket, clock, disk or random number.
//!
//! State machines take an input and the time, and return effects: `on(&mut self, input, now)`. The
//! daemons provide the sockets, files and timers.
//!
//! Imports run from notifications (`notify`, `silence`) to decisions (`decide`, `heartbeat`, `fleet`)
//! to the model, whose modules this crate re-exports.
#![cfg_attr(all(test, vigilmon_fuzz), no_main)]
#![deny(clippy::wildcard_enum_match_arm)]

mod access;
pub mod change_id;
pub mod decide;
pub mod fleet;
pub mod heartbeat;
mod history;
pub mod incident;
pub mod incoming;
pub mod maintenance;
pub mod notify;
pub mod objective;
mod operations;
mod pattern_budget;
mod public_text;
pub mod references;
pub mod removal;
pub mod report;
pub mod rotation;
pub mod silence;
pub mod simulation;
pub mod status_page;
pub mod table;
pub mod target_list;
pub mod warning;

pub use access::{account, oidc, project, sign_in, web_session};
pub use history::{recent_history, response_times, uptime};
pub use operations::{cluster, storage};
pub use {access::setup_code, operations::server_settings};

pub use vigilmon_model::{
    address, annotations, assertion, certificate, csv, dependency, difference, duration, form_data,
    id, identity, join_token, keyword_enum, matcher, monitor, name, outcome, plural, problem,
    proxy, public_url, quorum, rate_limit, rdap, redact, result, scalar, schedule, server_names,
    session, shell, text, time, time_input, trace, vote,
};
pub use vigilmon_model::{percent, phrase, sql_dump, zones};
