//! Stored time zone names. A name that only the host's database had is the one value whose
//! readability depends on the host.

use std::fmt::Display;

use vigilmon_common::heartbeat::{Cron, InvalidSchedule};
use vigilmon_common::zones;

use super::Invalid;
use crate::error::UnknownTimeZone;

/// Decodes the cron schedule of a resource.
pub(super) fn cron(expression: &str, zone: &str, resource: impl Display) -> Result<Cron, Invalid> {
    Cron::parse(expression, zone).map_err(|error| match error {
        InvalidSchedule::TimeZone(zone) => Invalid::TimeZone(UnknownTimeZone {
            resource: resource.to_string(),
            zone,
        }),
        InvalidSchedule::Expression { .. } => Invalid::Malformed(format!("{resource}: {error}")),
    })
}

/// For a resource that still loads without its zone. An empty name means UTC.
pub(super) fn warn_if_unknown(zone: &str, resource: impl Display) {
    if !zone.is_empty() && zones::get(zone).is_none() {
        tracing::warn!(%resource, zone, "using UTC instead of an unknown time zone");
    }
}
