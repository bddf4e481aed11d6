//! Parses the daemon's flags, environment variables and config file into [`Options`], and reports
//! all problems together.
//!
//! Flags override environment variables, which override the config file and the defaults.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Parser;
use vigilmon_model::problem::Problems;
use vigilmon_runtime::environment;
use vigilmon_runtime::telemetry::Format;

use crate::options::Options;

mod check;
mod scripts;
mod shared;
mod token;

pub(crate) use scripts::ScriptOptions;
pub use shared::{CheckFlags, CheckOptions};

/// Run checks from one region and send the results to a Vigilmon coordinator.
#[derive(Clone, Debug, Default, Parser)]
#[command(
    name = "vigilmon-agent",
    version,
    about,
    after_help = "To connect, set VIGILMON_AGENT_TOKEN to a join token. No other setting is \
        required.\nCreate the token with `vigilmon agent token add --region REGION --join`."
)]
pub struct Flags {
    /// Config file (TOML); flags and environment variables override it
    #[arg(long, value_name = "FILE", env = "VIGILMON_CONFIG")]
    pub config: Option<PathBuf>,
    /// Coordinator URL, such as https://coordinator.example.org:8441; repeat to try several in turn
    /// [default: from the join token]
    #[arg(
        long,
        env = "VIGILMON_COORDINATOR",
        value_name = "URL",
        value_delimiter = ','
    )]
    pub coordinator: Vec<String>,
    /// Region that this agent runs checks from, such as eu-west [default: from the join token]
    #[arg(long, env = "VIGILMON_REGION")]
    pub region: Option<String>,
    /// Agent name; keep it the same across restarts [default: from the join token, otherwise the
    /// hostname]
    #[arg(long, env = "VIGILMON_NAME")]
    pub name: Option<String>,
    /// CA certificates (PEM) for verifying the coordinator [default: from the join token, otherwise
    /// the system trust store]
    #[arg(long, env = "VIGILMON_CA_FILE", value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// File that contains a join token or an agent token; alternatively, set VIGILMON_AGENT_TOKEN
    /// to the token
    #[arg(long, env = "VIGILMON_AGENT_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Directory for the assigned monitors and undelivered results, so that checks continue after
    /// a restart without a coordinator [default: $STATE_DIRECTORY, otherwise disabled]
    #[arg(long, env = "VIGILMON_AGENT_DATA", value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// HTTP proxy for the connection to the coordinator, such as http://user:password@host:3128;
    /// checks never use it [default: none]
    #[arg(
        long,
        env = "VIGILMON_PROXY",
        value_name = "URL",
        hide_env_values = true
    )]
    pub proxy: Option<String>,
    /// Domains, IP addresses and CIDR ranges that bypass the proxy, or * for all [default: none]
    #[arg(
        long,
        env = "VIGILMON_NO_PROXY",
        value_name = "HOST",
        value_delimiter = ','
    )]
    pub no_proxy: Vec<String>,
    /// Allow checks of these non-public networks: CIDR ranges, or `private` for all private
    /// networks; repeatable [default: none]
    #[arg(
        long,
        env = "VIGILMON_ALLOW_NET",
        value_name = "CIDR",
        value_delimiter = ','
    )]
    pub allow_net: Vec<String>,
    /// Reference targets to test when a monitored target does not respond. If none responds, the
    /// agent is blind and does not vote [default: none]
    #[arg(
        long,
        env = "VIGILMON_REFERENCES",
        value_name = "HOST:PORT",
        value_delimiter = ','
    )]
    pub references: Vec<String>,
    /// Maximum number of concurrent network checks [default: from the open file and memory limits]
    #[arg(long, env = "VIGILMON_CHECKS", value_name = "N")]
    pub checks: Option<String>,
    /// Listen address for /metrics, /health/live and /health/ready [default: disabled]
    #[arg(long, env = "VIGILMON_METRICS", value_name = "ADDR")]
    pub metrics: Option<String>,
    /// Log level, or a list of target=level pairs [default: info]
    #[arg(long, env = "VIGILMON_LOG_FILTER", value_name = "FILTER")]
    pub log_filter: Option<String>,
    /// Log format [default: text]
    #[arg(long, env = "VIGILMON_LOG_FORMAT", value_name = "text|json")]
    pub log_format: Option<String>,
    /// Validate the configuration and exit (status 0 if valid, 2 if not)
    #[arg(long)]
    pub check_config: bool,
    /// Query the liveness endpoint of the agent running with this configuration and exit (status 0
    /// if live, 1 if not)
    #[arg(long, conflicts_with = "check_config")]
    pub health: bool,
    #[command(flatten)]
    shared: CheckFlags,
}

/// The process environment, injected so that tests do not need a separate process.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// `VIGILMON_AGENT_TOKEN`.
    pub token: Option<String>,
    pub host_name: Option<String>,
    /// The first directory in systemd's `STATE_DIRECTORY`.
    pub state_directory: Option<PathBuf>,
}

impl Environment {
    /// Reads the environment of the current process.
    #[must_use]
    pub fn of_process() -> Self {
        let state = environment::var_os("STATE_DIRECTORY");
        Self {
            token: environment::var(token::VARIABLE),
            host_name: environment::host_name().or_else(|| environment::var("HOSTNAME")),
            state_directory: state.and_then(|list| std::env::split_paths(&list).next()),
        }
    }
}

/// The validated configuration.
#[derive(Clone, Debug)]
pub struct Plan {
    pub options: Options,
    pub checks: CheckOptions,
    /// The directory for local storage, if enabled.
    pub data: Option<PathBuf>,
    /// The listen address for metrics and health probes, if enabled.
    pub metrics: Option<SocketAddr>,
    /// A log level, or a list of `target=level` pairs.
    pub log_filter: String,
    pub log_format: Format,
}

impl Flags {
    /// Reads the config file and validates the combined settings.
    ///
    /// # Errors
    /// All settings that are missing, malformed or unreadable.
    pub fn check(&self, env: &Environment) -> Result<Plan, Problems> {
        check::check(self, env)
    }
}

#[cfg(test)]
mod tests;
