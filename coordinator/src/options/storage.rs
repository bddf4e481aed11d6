//! Settings in addition to those in `Flags` and `Options`.

use clap::Args;
use vigilmon_common::problem::Problems;
use vigilmon_common::storage::retention::{self, Retention};
use vigilmon_engine::smtp::{Authorities, Hello};
use vigilmon_runtime::settings::{Settings, Sourced};

// A doc comment would replace the description of the command.
#[derive(Args, Clone, Debug, Default)]
pub struct StorageFlags {
    /// Drop damaged history files, and start with what an incomplete data directory contains, such
    /// as a copy made while it was in use
    #[arg(long, value_parser = vigilmon_common::scalar::truth, env = "VIGILMON_RECOVER")]
    recover: bool,
    /// Do not render webhook templates, so that you can fix one that crashes the coordinator
    #[arg(long, value_parser = vigilmon_common::scalar::truth, env = "VIGILMON_NO_TEMPLATES")]
    no_templates: bool,
    /// Write a backup to DATA/auto-backups daily and before each upgrade of the data format
    /// (embedded store only) [default: true]
    #[arg(long, value_name = "true|false", value_parser = vigilmon_common::scalar::truth, env = "VIGILMON_AUTO_BACKUPS")]
    auto_backups: Option<bool>,
    /// How long to keep audit log entries, such as 365d [default: forever]
    #[arg(long, value_name = "DURATION", env = "VIGILMON_AUDIT_RETENTION")]
    audit_retention: Option<String>,
    /// How long to keep delivery log entries, such as 365d [default: forever]
    #[arg(long, value_name = "DURATION", env = "VIGILMON_DELIVERY_RETENTION")]
    delivery_retention: Option<String>,
    /// How long to keep resolved incidents, such as 365d [default: forever]
    #[arg(long, value_name = "DURATION", env = "VIGILMON_INCIDENT_RETENTION")]
    incident_retention: Option<String>,
}

/// The validated [`StorageFlags`], and which values of `Options` are defaults.
#[derive(Clone, Debug, Default)]
pub struct ExtraOptions {
    pub(crate) recover: bool,
    pub(crate) no_templates: bool,
    /// `false` by default, so that a program that embeds the coordinator writes no new files.
    pub(crate) auto_backups: bool,
    pub(crate) retention: Retention,
    /// Whether `min_free_space` is unset, and therefore depends on the size of the disk.
    pub(crate) has_default_min_free: bool,
    /// Whether `sign_up` is specified, which locks it even if it is false.
    pub(crate) locks_sign_up: bool,
    /// Whether the agents of `regions` run in this process.
    pub(crate) has_built_in_agents: bool,
    /// These also apply to a stored SMTP server, which `Options` does not contain.
    pub(crate) smtp_hello: Option<Hello>,
    pub(crate) smtp_authorities: Authorities,
}

impl ExtraOptions {
    /// Declares that the agents of the configured regions run in this process.
    #[must_use]
    pub fn with_built_in_agents(self) -> Self {
        Self {
            has_built_in_agents: true,
            ..self
        }
    }
}

impl StorageFlags {
    pub(super) fn check(
        &self,
        has_default_min_free: bool,
        locks_sign_up: bool,
        file: &mut Settings,
        problems: &mut Problems,
    ) -> ExtraOptions {
        let mut period = |name: &str, setting| {
            let (flag, key) = (
                format!("--{name}-retention"),
                format!("store.{name}_retention"),
            );
            let Sourced { value, place } = file.text_under(&flag, setting, &key)?;
            retention::parse(&value).unwrap_or_else(|error| {
                let message = format!("`{value}` is not a valid retention period");
                problems.add(place, message, error.to_string());
                None
            })
        };
        let retention = Retention {
            audit: period("audit", &self.audit_retention),
            deliveries: period("delivery", &self.delivery_retention),
            incidents: period("incident", &self.incident_retention),
        };
        let auto_backups = file.truth("store.auto_backups").map(|it| it.value);
        ExtraOptions {
            recover: self.recover,
            no_templates: self.no_templates,
            auto_backups: self.auto_backups.or(auto_backups).unwrap_or(true),
            retention,
            has_default_min_free,
            locks_sign_up,
            ..ExtraOptions::default()
        }
    }
}
