//! The domain core of Vigilmon: all logic that needs no socket, clock, disk or random number.
//!
//! State machines take an input and the time, and return effects: `on(&mut self, input, now)`. The
//! daemons provide the sockets, files and timers. ARCHITECTURE.md lists the directories.
#![deny(clippy::wildcard_enum_match_arm)]

pub mod account;
pub mod address;
pub mod annotations;
pub mod assertion;
pub mod certificate;
pub mod cluster;
pub mod csv;
pub mod decide;
pub mod dependency;
pub mod difference;
pub mod duration;
pub mod exposition;
pub mod fleet;
pub mod form_data;
pub mod heartbeat;
pub mod id;
pub mod identity;
pub mod incident;
pub mod join_token;
pub mod maintenance;
pub mod monitor;
pub mod name;
pub mod notify;
pub mod oidc;
pub mod outcome;
mod percent;
pub mod plural;
pub mod problem;
pub mod project;
pub mod proxy;
pub mod public_url;
pub mod quorum;
pub mod rate_limit;
pub mod rdap;
pub mod recent_history;
pub mod redact;
pub mod references;
pub mod response_times;
pub mod result;
pub mod scalar;
pub mod schedule;
pub mod server_names;
pub mod session;
pub mod shell;
pub mod sign_in;
pub mod silence;
pub mod simulation;
pub mod status_page;
pub mod storage;
pub mod text;
pub mod time;
pub mod time_input;
pub mod trace;
pub mod uptime;
pub mod vote;
pub mod warning;
pub mod web_session;
