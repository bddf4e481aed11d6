//! The model that agents and coordinators share: monitors, check results, the schedule and the session
//! protocol. It performs no I/O.
#![cfg_attr(all(test, vigilmon_fuzz), no_main)]
#![deny(clippy::wildcard_enum_match_arm)]

pub mod assertion;
mod formats;
pub mod monitor;
mod network;
mod primitives;
mod results;
pub mod schedule;
pub mod session;
mod settings;

pub use formats::sql_dump;
pub use formats::{
    csv, difference, form_data, percent, phrase, plural, redact, scalar, shell, text, time_input,
    zones,
};
pub use network::revocation;
pub use network::{
    address, address_checks, certificate, join_token, network_path, proxy, public_url, rdap,
    server_names,
};
pub use primitives::{duration, id, identity, interner, matcher, name, problem, rate_limit, time};
pub use results::{outcome, result, trace, vote};
pub use settings::{annotations, dependency, quorum};
