//! Running the servers: startup, restarts, backups, upgrades and clusters.

mod alive_url;
mod auto_backups;
pub(crate) mod backups;
mod blocked_log;
mod cluster;
mod copied_data;
mod daemons;
mod data_directory;
mod deploy;
mod doctor;
mod hosts;
mod idle_connections;
mod key_files;
mod provisioning;
mod rejected_files;
mod restarts;
mod restores;
pub(crate) mod secrets;
mod service;
mod settings;
mod stalls;
mod startup;
mod stored_data;
mod unattended;
mod unclean_shutdown;
