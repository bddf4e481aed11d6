//! The consequences that the *Delete* form of a monitor or heartbeat lists.

use vigilmon_api::api::{self, Editor, Viewer};
use vigilmon_common::notify::unrouted::Watched;

/// Empty for a viewer, who has no such form.
pub(crate) fn removal_notes(ctx: &Viewer, watched: Watched<'_>) -> Vec<String> {
    Editor::try_from(ctx).map_or_default(|_| api::removal::notes(ctx, &[watched]))
}
