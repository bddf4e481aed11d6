//! What `vigilmon-coordinator` takes on its command line. It stands here, and not beside `main`, so
//! that its manual page is made from it.

use clap::{Parser, Subcommand};

use crate::copy::CopyArgs;
use crate::options::DaemonFlags;
use crate::restore::RestoreArgs;

/// Assigns monitors to probe agents, decides by quorum across regions, tells people
#[derive(Debug, Parser)]
#[command(
    name = "vigilmon-coordinator",
    version,
    args_conflicts_with_subcommands = true
)]
pub struct Arguments {
    /// What is done instead of running.
    #[command(subcommand)]
    pub instead: Option<Instead>,
    /// How it runs.
    #[command(flatten)]
    pub daemon: DaemonFlags,
    /// Check the configuration and start nothing; exits 0 when it is good, else 2
    #[arg(long)]
    pub check_config: bool,
    /// Ask the coordinator that runs with this configuration whether it lives; exits 0 or 1
    #[arg(long, conflicts_with = "check_config")]
    pub health: bool,
}

/// What is done instead of running.
#[derive(Debug, Subcommand)]
pub enum Instead {
    /// Make an empty data folder of a backup, while no coordinator runs on it
    Restore(RestoreArgs),
    /// Move all data into PostgreSQL, or out of it, while no coordinator runs
    Copy(CopyArgs),
}
