//! Installs and runs the artifacts that `deploy/release` builds.
//!
//! `tests/run deploy` builds the artifacts and then runs these tests as root, in private network,
//! mount and PID namespaces. They cannot reach any other host or leave a process behind.

mod caddy;
mod chart;
mod images;
mod monitoring;
mod packages;
mod scripts;
