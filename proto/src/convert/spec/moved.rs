//! Finds the stored secrets that a request would send to a different destination. The API, `apply`
//! and the dashboard all use this check.

use vigilmon_common::monitor::{
    HttpDraft, Kind, KindDraft, MonitorDraft, MonitorSpec, MovedSecrets,
};
use vigilmon_common::redact;

use super::{MASK, WireKind};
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
    let reused = reused_fields(requested.kind.as_ref()?, &stored.kind);
    if reused.is_empty() {
        return None;
    }
    let wanted = match draft.kind.as_ref()? {
        // Ignore errors in unrelated fields, so that all errors are reported together.
        KindDraft::Http(http) => KindDraft::from(HttpDraft {
            url: http.url.clone(),
            connect_to: http.connect_to.clone(),
            header: http.header.clone(),
            ..HttpDraft::default()
        })
        .check(None),
        other @ (KindDraft::Tcp(_)
        | KindDraft::Tls(_)
        | KindDraft::Grpc(_)
        | KindDraft::Ping(_)
        | KindDraft::Dns(_)) => other.check(None),
    };
    MovedSecrets::find(&stored.kind, &wanted.ok()?, reused)
}

fn reused_fields(requested: &WireKind, stored: &Kind) -> Vec<&'static str> {
    let fields = match requested {
        WireKind::Http(http) => {
            let stored_url = stored.http().map(|stored| redact::url(&stored.url));
            let is_reused = |header: &v1::Header| header.value == MASK;
            vec![
                // In any other URL, `…` is rejected because it matches no stored value.
                (
                    "url",
                    http.url.contains(MASK) && stored_url.as_ref() == Some(&http.url),
                ),
                ("header", http.headers.iter().any(is_reused)),
                (
                    "basic",
                    http.basic
                        .as_ref()
                        .is_some_and(|basic| basic.password == MASK),
                ),
                ("bearer", http.bearer == MASK),
                ("client_key", http.client_key == MASK),
            ]
        }
        WireKind::Check(check) => vec![("client_key", check.client_key == MASK)],
    };
    let fields = fields.into_iter();
    fields
        .filter_map(|(field, is_reused)| is_reused.then_some(field))
        .collect()
}

#[cfg(test)]
mod tests;
