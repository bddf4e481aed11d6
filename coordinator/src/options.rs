//! The coordinator's startup configuration. Validation reports all errors together.
//!
//! Flags override environment variables, which override the config file and then the defaults.
//! `check` merges and validates these layers, and `parse` parses individual values.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ipnet::IpNet;
use url::Url;
use vigilmon_api::oidc::Oidc;
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::proxy::ProxySettings;
use vigilmon_common::redact::Secret;
use vigilmon_common::storage::disk::MinFree;
use vigilmon_common::storage::retention::Retention;
use vigilmon_engine::smtp::{CaCertificates, Hello, Smtp};
use vigilmon_runtime::settings::Settings;
use vigilmon_runtime::telemetry::Format;
use vigilmon_store::postgres::DatabaseUrl;
use vigilmon_store::tls::Certificate;

mod check;
mod oidc;
pub(crate) mod parse;
mod storage;

pub use oidc::OidcFlags;
pub use storage::StorageFlags;

pub const HTTP_DEFAULT: &str = "127.0.0.1:8440";
pub const GRPC_DEFAULT: &str = "127.0.0.1:8441";

pub(crate) fn default_grpc_port() -> u16 {
    let address: SocketAddr = GRPC_DEFAULT
        .parse()
        .expect("the default is a socket address");
    address.port()
}

const DATA_DEFAULT: &str = "./vigilmon-data";
const FILTER_DEFAULT: &str = "info";

/// The flags that `vigilmon up` and `vigilmon-coordinator` share.
#[derive(Args, Clone, Debug, Default)]
pub struct Flags {
    /// Data directory, created if it does not exist [default: ./vigilmon-data]
    #[arg(long, value_name = "DIR", env = "VIGILMON_DATA")]
    pub data: Option<PathBuf>,
    /// Store all data in PostgreSQL, which several coordinators can share:
    /// postgres://user:password@host/database [default: the embedded store]
    #[arg(
        long,
        value_name = "URL",
        env = "VIGILMON_STORE",
        hide_env_values = true
    )]
    pub store: Option<String>,
    /// Read the PostgreSQL URL from a file
    #[arg(long, value_name = "FILE", env = "VIGILMON_STORE_FILE")]
    pub store_file: Option<PathBuf>,
    /// Directory with secret.key, ca.pem and ca.key [default: the data directory]
    #[arg(long, value_name = "DIR", env = "VIGILMON_KEYS")]
    pub keys: Option<PathBuf>,
    /// Directory with admin.token and REGION.token files to register, as created by
    /// `vigilmon-coordinator init` [default: none]
    #[arg(long, value_name = "DIR", env = "VIGILMON_PROVISION")]
    pub provision: Option<PathBuf>,
    /// If the history store is missing, start with an empty history instead of failing
    #[arg(long, value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_ALLOW_MISSING_HISTORY")]
    pub allow_missing_history: bool,
    /// Open a system incident when the embedded store's disk has less free space than this, such
    /// as 10% or 20GB; 0 disables the check [default: 10%, at most 5GB]
    #[arg(long, value_name = "AMOUNT", env = "VIGILMON_MIN_FREE_SPACE")]
    pub min_free_space: Option<String>,
    /// How long the store must be unavailable or stalled before channels are notified [default: 1m]
    #[arg(long, value_name = "DURATION", env = "VIGILMON_STORE_ALERT_AFTER")]
    pub store_alert_after: Option<String>,
    /// gRPC address that other coordinators use to reach this one [default: the --grpc address;
    /// for 0.0.0.0 or ::, the local IP address of the database connection]
    #[arg(long, value_name = "HOST:PORT", env = "VIGILMON_ADVERTISE")]
    pub advertise: Option<String>,
    /// Listen address for the web UI, REST API, pings and health endpoints [default: 127.0.0.1:8440]
    #[arg(long, value_name = "ADDR", env = "VIGILMON_HTTP")]
    pub http: Option<String>,
    /// Listen address for gRPC over TLS, used by agents, the CLI and integrations
    /// [default: 127.0.0.1:8441]
    #[arg(long, value_name = "ADDR", env = "VIGILMON_GRPC")]
    pub grpc: Option<String>,
    /// Additional hostnames and IP addresses for the gRPC certificate, such as a load balancer's
    #[arg(
        long,
        value_name = "HOST",
        env = "VIGILMON_GRPC_NAMES",
        value_delimiter = ','
    )]
    pub grpc_names: Vec<String>,
    /// External URL of the web UI, used in links; it can include a path
    /// [default: the --http address, with localhost for 0.0.0.0 or ::]
    #[arg(long, value_name = "URL", env = "VIGILMON_PUBLIC_URL")]
    pub public_url: Option<String>,
    /// Allow connections to these non-public networks: CIDR ranges such as 10.0.0.0/8, or `private`
    /// for all private networks
    #[arg(
        long,
        value_name = "CIDR",
        env = "VIGILMON_ALLOW_NET",
        value_delimiter = ','
    )]
    pub allow_net: Vec<String>,
    /// HTTP proxy for the alive URL, the OIDC provider and notifications other than email, such as
    /// http://user:password@host:3128 [default: none]
    #[arg(
        long,
        value_name = "URL",
        env = "VIGILMON_PROXY",
        hide_env_values = true
    )]
    pub proxy: Option<String>,
    /// Domains, IP addresses and CIDR ranges that bypass the proxy, or * for all [default: none]
    #[arg(
        long,
        value_name = "HOST",
        env = "VIGILMON_NO_PROXY",
        value_delimiter = ','
    )]
    pub no_proxy: Vec<String>,
    /// Let the proxy resolve the hostnames of channels; it must then block internal addresses
    /// itself [default: false]
    #[arg(long, value_name = "true|false", value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_PROXY_REMOTE_DNS")]
    pub proxy_remote_dns: Option<bool>,
    /// PEM file with additional CA certificates to trust for HTTP channels, the alive URL and the
    /// OIDC provider
    #[arg(long, value_name = "FILE", env = "VIGILMON_CHANNEL_CA_FILE")]
    pub channel_ca_file: Option<PathBuf>,
    /// SMTP server URL, such as smtp://host:25?tls=none or smtps://user:password@host
    #[arg(
        long,
        value_name = "URL",
        env = "VIGILMON_SMTP_URL",
        hide_env_values = true
    )]
    pub smtp_url: Option<String>,
    /// Sender address for email notifications
    #[arg(long, value_name = "ADDRESS", env = "VIGILMON_SMTP_FROM")]
    pub smtp_from: Option<String>,
    /// Hostname sent in the SMTP EHLO command [default: this host's fully qualified name, or its
    /// IP address]
    #[arg(long, value_name = "NAME", env = "VIGILMON_SMTP_HELLO")]
    pub smtp_hello: Option<String>,
    /// PEM file with additional CA certificates to trust for the SMTP server
    #[arg(long, value_name = "FILE", env = "VIGILMON_SMTP_CA_FILE")]
    pub smtp_ca_file: Option<PathBuf>,
    /// Let anyone create an account and a project on the free plan; requires an SMTP server
    /// [default: false]
    #[arg(
        long,
        value_name = "true|false",
        num_args = 0..=1,
        default_missing_value = "true",
        value_parser = vigilmon_common::scalar::parse_bool,
        env = "VIGILMON_SIGN_UP"
    )]
    pub sign_up: Option<bool>,
    #[command(flatten)]
    pub oidc: OidcFlags,
    /// Dead man's switch: a URL to request periodically while alerting works, such as an external
    /// heartbeat's ping URL
    #[arg(
        long,
        value_name = "URL",
        env = "VIGILMON_ALIVE_URL",
        hide_env_values = true
    )]
    pub alive_url: Option<String>,
    /// Read the alive URL from a file
    #[arg(long, value_name = "FILE", env = "VIGILMON_ALIVE_URL_FILE")]
    pub alive_url_file: Option<PathBuf>,
    /// Interval between requests to the alive URL [default: 1m]
    #[arg(long, value_name = "DURATION", env = "VIGILMON_ALIVE_EVERY")]
    pub alive_every: Option<String>,
    /// How long a flapping monitor or heartbeat must stay up before its incident is resolved; 0s
    /// disables the hold [default: 20m]
    #[arg(
        long,
        value_name = "DURATION",
        env = "VIGILMON_FLAP_HOLD",
        allow_hyphen_values = true
    )]
    pub flap_hold: Option<String>,
    /// REST API requests allowed per token per minute; 0 disables the limit [default: 60]
    #[arg(
        long,
        value_name = "N",
        env = "VIGILMON_API_RATE",
        allow_hyphen_values = true
    )]
    pub api_rate: Option<String>,
    /// Log level, or target=level pairs [default: info]
    #[arg(long, value_name = "FILTER", env = "VIGILMON_LOG_FILTER")]
    pub log_filter: Option<String>,
    /// Log format [default: text]
    #[arg(long, value_name = "text|json", env = "VIGILMON_LOG_FORMAT")]
    pub log_format: Option<String>,
    /// Number of tasks that evaluate results concurrently [default: 1]
    #[arg(long, value_name = "N", env = "VIGILMON_OWNERS", hide = true)]
    pub owners: Option<usize>,
}

/// The flags of `vigilmon-coordinator`.
#[derive(Args, Clone, Debug, Default)]
pub struct DaemonFlags {
    /// TOML config file; flags and environment variables override it
    #[arg(long, value_name = "FILE", env = "VIGILMON_CONFIG")]
    pub config: Option<PathBuf>,
    /// The flags shared with `vigilmon up`.
    #[command(flatten)]
    pub flags: Flags,
    /// Regions to create at startup
    #[arg(
        long,
        value_name = "A,B,C",
        env = "VIGILMON_REGIONS",
        value_delimiter = ','
    )]
    pub regions: Vec<String>,
    /// Listen address for metrics without authentication [default: disabled]
    #[arg(long, value_name = "ADDR", env = "VIGILMON_METRICS")]
    pub metrics: Option<String>,
    /// PEM certificate chain for HTTPS, server certificate first [default: plain HTTP]
    #[arg(long, value_name = "FILE", env = "VIGILMON_HTTP_TLS_CERT_FILE")]
    pub http_tls_cert_file: Option<PathBuf>,
    /// PEM private key for the HTTPS certificate
    #[arg(long, value_name = "FILE", env = "VIGILMON_HTTP_TLS_KEY_FILE")]
    pub http_tls_key_file: Option<PathBuf>,
    /// PEM certificate chain for gRPC, served for the names that it covers; other names use the
    /// coordinator's own certificate
    #[arg(long, value_name = "FILE", env = "VIGILMON_GRPC_TLS_CERT_FILE")]
    pub grpc_tls_cert_file: Option<PathBuf>,
    /// PEM private key for the gRPC certificate
    #[arg(long, value_name = "FILE", env = "VIGILMON_GRPC_TLS_KEY_FILE")]
    pub grpc_tls_key_file: Option<PathBuf>,
    /// Enable gRPC server reflection for authenticated clients [default: true]
    #[arg(long, value_name = "true|false", value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_REFLECTION")]
    pub reflection: Option<bool>,
    /// Read the SMTP server URL from a file
    #[arg(long, value_name = "FILE", env = "VIGILMON_SMTP_URL_FILE")]
    pub smtp_url_file: Option<PathBuf>,
}

/// The validated configuration of a coordinator.
#[derive(Clone, Debug)]
pub struct Options {
    pub data: PathBuf,
    /// The PostgreSQL database. `None` selects the embedded stores.
    pub store: Option<DatabaseUrl>,
    /// The key directory. Defaults to the data directory.
    pub keys: Option<PathBuf>,
    /// The directory with token files that the leader registers.
    pub provision: Option<PathBuf>,
    /// Whether a missing embedded history store is replaced with an empty one.
    pub allow_missing_history: bool,
    /// Whether to drop damaged history files and accept an incomplete data directory.
    pub recover: bool,
    /// Whether the embedded store is backed up daily and before each upgrade of the data format.
    pub auto_backups: bool,
    pub retention: Retention,
    /// The free disk space below which a system incident opens.
    pub min_free_space: MinFree,
    /// Whether `min_free_space` is unset, and therefore depends on the size of the disk.
    pub has_default_min_free: bool,
    /// How long PostgreSQL must be unavailable before channels are notified.
    pub store_alert_after: Duration,
    /// The address at which other coordinators reach this one, if configured.
    pub advertise: Option<String>,
    pub http: SocketAddr,
    pub grpc: SocketAddr,
    /// Additional names for the gRPC certificate.
    pub grpc_names: Vec<String>,
    /// The listen address for unauthenticated metrics.
    pub metrics: Option<SocketAddr>,
    /// The external URL of the dashboard. Defaults to the HTTP listen address.
    pub public_url: Option<Url>,
    /// The HTTPS certificate. `None` serves plain HTTP.
    pub http_certificate: Option<Certificate>,
    /// The gRPC certificate for the names that it covers. Other names use the coordinator's own.
    pub grpc_certificate: Option<Certificate>,
    pub reflection: bool,
    /// The regions to create at startup.
    pub regions: Vec<Region>,
    pub display_names: Vec<(Region, String)>,
    /// The non-public networks that outbound connections may reach.
    pub allow_net: Vec<IpNet>,
    /// The outbound proxy for HTTP channels and the alive URL.
    pub proxy: ProxySettings,
    /// CA certificates that HTTP channels trust in addition to the system's.
    pub channel_authorities: CaCertificates,
    /// Whether webhooks with a template are skipped.
    pub no_templates: bool,
    pub smtp: Option<Smtp>,
    /// The EHLO name, which also applies to a stored SMTP server.
    pub smtp_hello: Option<Hello>,
    /// Additional CA certificates, which also apply to a stored SMTP server.
    pub smtp_authorities: CaCertificates,
    /// Whether self-service sign-up is enabled. If so, `smtp` is set.
    pub sign_up: bool,
    /// Whether `sign_up` is specified, which locks it even if it is false.
    pub locks_sign_up: bool,
    /// The single sign-on provider.
    pub oidc: Option<Oidc>,
    /// The dead man's switch.
    pub alive: Option<DeadMansSwitch>,
    /// How long a flapping monitor must stay up before its incident ends.
    pub flap_hold: Duration,
    /// REST API requests allowed per token per minute. `None` means no limit.
    pub api_rate: Option<NonZeroU32>,
    /// The number of shard owners.
    pub owners: usize,
}

/// A dead man's switch: a URL that is requested periodically while alerting works.
#[derive(Clone, Debug)]
pub struct DeadMansSwitch {
    pub url: Secret,
    pub every: Duration,
}

impl Options {
    /// Whether only this machine can reach the servers.
    #[must_use]
    pub fn is_local(&self) -> bool {
        self.http.ip().is_loopback() && self.grpc.ip().is_loopback()
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Logging {
    /// A log level, or `target=level` pairs.
    pub filter: String,
    pub format: Format,
}

impl DaemonFlags {
    /// Reads the config file and validates all settings.
    ///
    /// Set `is_running` for a health check or a reload. It skips the validation of token files,
    /// because a running coordinator logs and ignores invalid ones.
    ///
    /// # Errors
    /// Some settings are invalid. Each is listed with its flag or its line in the file.
    pub fn check(
        &self,
        storage: &StorageFlags,
        is_running: bool,
    ) -> Result<(Options, Logging), Problems> {
        let file = self.config.as_deref().map(Settings::read);
        check::check(self, storage, file.unwrap_or_default(), is_running)
    }
}

#[cfg(test)]
mod tests;
