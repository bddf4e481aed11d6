//! Process infrastructure for Vigilmon's daemons: clock, randomness, settings, signals, tasks,
//! logging, metrics and TLS files. These are kept out of `common`, each in a small module, so that tests can
//! replace them.

pub mod capacity;
pub mod clock;
pub mod descriptors;
pub mod environment;
pub mod exposition;
pub mod fault;
pub mod files;
pub mod networks;
pub mod proxy;
pub mod random;
pub mod service;
pub mod settings;
pub mod signals;
pub mod supervisor;
pub mod telemetry;
pub mod terminal;
pub mod tls;
pub mod tls_failure;
pub mod volume;

/// Whether this is the unoptimized `dev` profile. Most crates have no debug assertions in any profile.
pub const IS_DEV_BUILD: bool = cfg!(debug_assertions);
