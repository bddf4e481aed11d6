//! Lists the request IDs of a failed response, by which a responder finds the request in the logs.

use http::HeaderMap;
use vigilmon_model::redact::SentSecrets;

use crate::probe::CheckOutput;

const SUFFIXES: [&str; 4] = ["request-id", "requestid", "correlation-id", "trace-id"];
/// The IDs of CDNs, which applications rarely log.
const CDN_HEADERS: [&str; 4] = ["cf-ray", "x-amz-cf-id", "x-azure-ref", "x-vercel-id"];
const LISTED_MAX: usize = 2;
/// The limit for a name and its value together, in bytes.
const HEADER_MAX: usize = 160;

/// Sets the hint of a failed check, unless it has one.
pub(crate) fn add_hint(checked: &mut CheckOutput, headers: &HeaderMap, secrets: &SentSecrets) {
    let Some(seen) = checked
        .observation
        .as_mut()
        .filter(|it| checked.outcome.is_down() && it.hint.is_empty())
    else {
        return;
    };
    let own = headers
        .keys()
        .map(|it| it.as_str())
        .filter(|name| SUFFIXES.iter().any(|it| name.ends_with(it)));
    let ids = own.chain(CDN_HEADERS).filter_map(|name| {
        let value = headers.get(name)?.to_str().ok()?;
        let is_plain = !value.is_empty()
            && name.len() + value.len() <= HEADER_MAX
            && value.bytes().all(|it| it.is_ascii_graphic());
        is_plain
            .then(|| format!("{name} {value}"))
            .filter(|it| secrets.mask(it) == *it)
    });
    let ids: Vec<String> = ids.take(LISTED_MAX).collect();
    if !ids.is_empty() {
        seen.hint = format!("search the logs for {}", ids.join(" or "));
    }
}
