//! The `depends_on` field of monitors and heartbeats.
//!
//! Older clients never set it, and a repeated field has no presence. So an empty list keeps the stored
//! parents when the whole specification is replaced, and a list with one empty string removes them.

use vigilmon_common::id::MonitorId;

/// The stored parents as references that drafts and messages accept.
#[must_use]
pub fn references(parents: &[MonitorId]) -> Vec<String> {
    parents.iter().map(ToString::to_string).collect()
}

/// The parents after an update. An empty list removes them only if the mask lists the field.
pub(super) fn updated(
    requested: Option<Vec<String>>,
    stored: &[MonitorId],
    mask: &[String],
) -> Option<Vec<String>> {
    let is_listed = mask.iter().any(|path| path == "spec.depends_on");
    requested.or_else(|| (!is_listed && !stored.is_empty()).then(|| references(stored)))
}
