//! What the webhook templates of all importers share.

/// A condition that excludes every update except a widening or relapse. Other tools have no event for
/// updates, so their receivers would treat them as new outages. These two are.
pub(super) const NO_MINOR_UPDATE: &str = r#"(type != "incident.updated"
  or (data.transition.kind in ["widened", "flapping"] and title is not startingwith("FLAPPING")))"#;
