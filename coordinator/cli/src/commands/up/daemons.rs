//! Exposes the version and the command lines of the standalone daemons that `up` embeds.

use clap::{Command, CommandFactory};

pub(crate) use vigilmon_coordinator::arguments::version;

/// The command lines of `vigilmon-agent` and `vigilmon-coordinator`.
pub(in crate::commands) fn command_lines() -> [Command; 2] {
    [
        vigilmon_agent::flags::Flags::command(),
        vigilmon_coordinator::arguments::Arguments::command(),
    ]
}
