//! Stored time zone names. A name that this host lacks means UTC, so that the record still loads.

use std::fmt::Display;

use vigilmon_common::heartbeat::Cron;
use vigilmon_common::zones;

use super::Invalid;

/// Decodes the cron schedule of a resource.
pub(super) fn cron(expression: &str, zone: &str, resource: impl Display) -> Result<Cron, Invalid> {
    Cron::from_stored(expression, zone).map_err(|error| Invalid(format!("{resource}: {error}")))
}

/// An empty name means UTC.
pub(super) fn warn_if_unknown(zone: &str, resource: impl Display) {
    if !zone.is_empty() && zones::get(zone).is_none() {
        tracing::warn!(%resource, zone, "using UTC instead of an unknown time zone");
    }
}
