//! The flags for recovery, backups and retention. They are a separate group because both
//! `vigilmon up` and `vigilmon-coordinator` list them last.

use clap::Args;
use vigilmon_common::problem::Problems;
use vigilmon_common::storage::retention::{self, Retention};
use vigilmon_runtime::settings::{Settings, Sourced};

// A doc comment would replace the description of the command.
#[derive(Args, Clone, Debug, Default)]
pub struct StorageFlags {
    /// Drop damaged history files, and start with what an incomplete data directory contains, such
    /// as a copy made while it was in use
    #[arg(long, value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_RECOVER")]
    pub(super) recover: bool,
    /// Do not render webhook templates, so that you can fix one that crashes the coordinator
    #[arg(long, value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_NO_TEMPLATES")]
    pub(super) no_templates: bool,
    /// Write a backup to DATA/auto-backups daily and before each upgrade of the data format
    /// (embedded store only) [default: true]
    #[arg(long, value_name = "true|false", value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_AUTO_BACKUPS")]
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

impl StorageFlags {
    pub(super) fn retention(&self, file: &mut Settings, problems: &mut Problems) -> Retention {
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
        Retention {
            audit: period("audit", &self.audit_retention),
            deliveries: period("delivery", &self.delivery_retention),
            incidents: period("incident", &self.incident_retention),
        }
    }

    pub(super) fn auto_backups(&self, file: &mut Settings) -> bool {
        let in_file = file.boolean("store.auto_backups").map(|it| it.value);
        self.auto_backups.or(in_file).unwrap_or(true)
    }
}
