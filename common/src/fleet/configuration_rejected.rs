//! The `configuration_rejected` system incident, which reports that `vigilmon up` could not apply its files.

use vigilmon_model::outcome::ReasonCode;

use super::stages::ThresholdStatus;
use crate::storage::disk::Level;

/// It quotes no error, because errors can quote secrets.
const SUMMARY: &str = "the configuration files were not applied at startup, so the previous settings \
                       remain in effect; fix the errors in the log, and restart";

/// The stage after a start. A start without files also resolves the incident.
#[must_use]
pub fn after_start(has_rejected_files: bool) -> ThresholdStatus {
    ThresholdStatus {
        code: ReasonCode::ConfigurationRejected,
        resource: "configuration".to_owned(),
        level: match has_rejected_files {
            true => Level::Low(SUMMARY.to_owned()),
            false => Level::Sufficient,
        },
    }
}
