//! The command line of `vigilmon-coordinator`. It is defined in the library so that the man page
//! can be generated from it.

use clap::{Parser, Subcommand};
use vigilmon_store::FORMAT;

use crate::copy::CopyArgs;
use crate::init::InitArgs;
use crate::options::{DaemonFlags, StorageFlags};
use crate::restore::RestoreArgs;

/// What `--version` prints after the binary's name: `VERSION (data format N)`.
#[must_use]
pub fn version() -> String {
    format!("{} (data format {FORMAT})", env!("CARGO_PKG_VERSION"))
}

/// Run the Vigilmon coordinator, which assigns checks to agents, opens incidents by quorum across
/// regions and sends notifications
#[derive(Debug, Parser)]
#[command(
    name = "vigilmon-coordinator",
    version = version(),
    args_conflicts_with_subcommands = true
)]
pub struct Arguments {
    /// The subcommand to run instead of the daemon.
    #[command(subcommand)]
    pub instead: Option<AdminCommand>,
    /// The daemon settings.
    #[command(flatten)]
    pub daemon: DaemonFlags,
    /// Validate the settings and exit (exit code 0 if valid, 2 if not)
    #[arg(long)]
    pub check_config: bool,
    /// Check that the coordinator running with these settings is alive (exit code 0 if so, 1 if not)
    #[arg(long, conflicts_with = "check_config")]
    pub health: bool,
    #[command(flatten)]
    pub storage: StorageFlags,
}

/// Administrative commands that do not start the daemon.
#[derive(Debug, Subcommand)]
pub enum AdminCommand {
    /// Create the keys, an admin token and a join token per region, keeping any that exist
    Init(InitArgs),
    /// Restore a backup into an empty data directory (stop the coordinator first)
    Restore(RestoreArgs),
    /// Move all data to or from PostgreSQL (stop all coordinators first)
    Copy(CopyArgs),
}
