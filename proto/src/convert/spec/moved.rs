//! Finds the stored secrets that a request would send to a different destination. The API, `apply`
//! and the dashboard all use this check.

use vigilmon_common::monitor::{
    HttpDraft, Kind, KindDraft, MonitorDraft, MonitorSpec, MovedSecrets,
};
use vigilmon_common::problem::Problems;

use super::{kind_draft_from_wire, kind_to_wire, secrets};
use crate::v1;

/// The secrets of `stored` that a request would move. `requested` has `…` for each secret that the
/// user did not supply, and `draft` is the same request with the stored secrets filled in.
///
/// Returns `None` if the destination is invalid, because validation rejects such a draft.
#[must_use]
pub fn moved_secrets(
    stored: &MonitorSpec,
    requested: &v1::MonitorSpec,
    draft: &MonitorDraft,
) -> Option<MovedSecrets> {
    let (stored, ignored) = (&stored.kind, &mut Problems::none());
    let reused = secrets::restore(&mut requested.clone(), Some(stored), ignored);
    if reused.is_empty() {
        return None;
    }
    let updated = draft.kind.as_ref()?;
    if let Ok(updated) = updated.check(None) {
        let moved = MovedSecrets::find(stored, &updated, reused)?;
        return Some(moved.with_variables(secrets::masked_variables(requested)));
    }
    // The request will be rejected. Compare what is valid, so that all errors are reported together.
    let stored = kind_draft_from_wire(&kind_to_wire(stored), ignored)?;
    MovedSecrets::find(&server_only(&stored)?, &server_only(updated)?, reused)
}

/// The check, for HTTP with only the settings that select the server.
fn server_only(draft: &KindDraft) -> Option<Kind> {
    let KindDraft::Http(http) = draft else {
        return draft.check(None).ok();
    };
    let draft = KindDraft::from(HttpDraft {
        url: http.url.clone(),
        connect_to: http.connect_to.clone(),
        resolver: http.resolver.clone(),
        proxy: http.proxy.clone(),
        header: http.header.clone(),
        ..HttpDraft::default()
    });
    draft.check(None).ok()
}

#[cfg(test)]
mod tests;
