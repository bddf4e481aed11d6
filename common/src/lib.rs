//! The domain core of Vigilmon: all logic that needs no socket, clock, disk or random number.
//!
//! State machines take an input and the time, and return effects: `on(&mut self, input, now)`. The
//! daemons provide the sockets, files and timers. ARCHITECTURE.md lists the directories.
#![deny(clippy::wildcard_enum_match_arm)]

pub mod account;
pub mod cluster;
pub mod decide;
pub mod fleet;
pub mod heartbeat;
pub mod incident;
pub mod maintenance;
pub mod notify;
pub mod oidc;
pub mod project;
pub mod recent_history;
pub mod references;
pub mod response_times;
pub mod sign_in;
pub mod silence;
pub mod simulation;
pub mod status_page;
pub mod storage;
pub mod uptime;
pub mod warning;
pub mod web_session;

pub use vigilmon_model::{
    address, annotations, assertion, certificate, csv, dependency, difference, duration,
    exposition, form_data, id, identity, join_token, monitor, name, outcome, plural, problem,
    proxy, public_url, quorum, rate_limit, rdap, redact, result, scalar, schedule, server_names,
    session, shell, text, time, time_input, trace, vote,
};
