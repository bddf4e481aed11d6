//! Check settings in the public API and the agent protocol, and the conversions that check types share.
//!
//! Incoming settings become drafts, which only `common` validates. Outgoing settings are complete for
//! agents and stores, and have their secrets masked for everyone else. Each type's conversion is next
//! to its key table, in [`crate::keys::check`].

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use vigilmon_common::monitor::http::{Basic, DegradedLatency, Header, IpFamily};
use vigilmon_common::monitor::{CustomCertificates, Kind};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;

use super::{duration, span};
use crate::v1::monitor_spec::Kind as WireKind;
use crate::{store, v1};

mod moved;
pub(crate) mod newer;
pub(super) mod secrets;

pub use crate::keys::check::{kind_draft_from_wire, kind_to_wire};
pub use moved::moved_secrets;
pub use secrets::mask_for_viewer;

/// The placeholder for a secret.
pub const MASK: &str = "…";
/// The spelling of [`MASK`] in configuration files.
pub const KEEP: &str = "keep";

/// Whether a request body or the value of a request header refers to the stored one. A file or a block of
/// YAML adds a newline.
#[must_use]
pub fn is_request_placeholder(text: &str) -> bool {
    matches!(text.trim(), MASK | KEEP)
}

/// Converts the check `oneof` that several messages share: `http`, or `check` for all other types.
macro_rules! carries_kind {
    ($($carrier:ty),*) => {$(
        impl From<WireKind> for $carrier {
            fn from(kind: WireKind) -> Self {
                match kind {
                    WireKind::Http(http) => Self::Http(http),
                    WireKind::Check(check) => Self::Check(check),
                }
            }
        }

        impl From<$carrier> for WireKind {
            fn from(kind: $carrier) -> Self {
                type Carrier = $carrier;
                match kind {
                    Carrier::Http(http) => Self::Http(http),
                    Carrier::Check(check) => Self::Check(check),
                }
            }
        }
    )*};
}

carries_kind!(v1::assignment::Kind, store::v1::spec::Kind);

/// Decodes and validates a check. Returns `None` if this version does not know its type.
pub fn kind_from_wire(wire: &WireKind) -> Result<Option<Kind>, Problems> {
    let mut problems = Problems::none();
    let Some(draft) = kind_draft_from_wire(wire, &mut problems) else {
        return Ok(None);
    };
    match draft.check(None) {
        Ok(kind) => problems.or(Some(kind)),
        Err(more) => {
            problems.extend(more);
            Err(problems)
        }
    }
}

pub(crate) fn client_cert(certificates: &CustomCertificates) -> String {
    let client = certificates.client.as_ref();
    client
        .map(|client| client.certificate.clone())
        .unwrap_or_default()
}

pub(crate) fn client_key(certificates: &CustomCertificates) -> String {
    let client = certificates.client.as_ref();
    client
        .map(|client| client.key.expose().to_owned())
        .unwrap_or_default()
}

pub(crate) fn thresholds_to_wire(degraded: Option<DegradedLatency>) -> Vec<prost_types::Duration> {
    let spans = degraded.into_iter();
    let spans = spans.flat_map(|d| std::iter::once(d.warning).chain(d.critical));
    spans.map(duration).collect()
}

pub(crate) fn spans_to_wire(spans: Vec<Duration>) -> Vec<prost_types::Duration> {
    spans.into_iter().map(duration).collect()
}

pub(crate) fn ip_to_wire(ip: IpFamily) -> i32 {
    match ip {
        IpFamily::Any => v1::IpVersion::Unspecified,
        IpFamily::V4 => v1::IpVersion::IpVersion4,
        IpFamily::V6 => v1::IpVersion::IpVersion6,
    }
    .into()
}

pub(crate) fn ip_from_wire(wire: i32, problems: &mut Problems) -> Option<String> {
    match v1::IpVersion::try_from(wire) {
        Ok(v1::IpVersion::Unspecified) => None,
        Ok(v1::IpVersion::IpVersion4) => Some(IpFamily::V4.as_str().to_owned()),
        Ok(v1::IpVersion::IpVersion6) => Some(IpFamily::V6.as_str().to_owned()),
        Err(_) => {
            let message = format!("this version does not support the value {wire}");
            problems.add("ip", message, "use 4 or 6, or omit it");
            None
        }
    }
}

pub(crate) fn text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

pub(crate) fn list(list: &[String]) -> Option<Vec<String>> {
    (!list.is_empty()).then(|| list.to_vec())
}

pub(crate) fn labels(labels: &HashMap<String, String>) -> Option<BTreeMap<String, String>> {
    (!labels.is_empty()).then(|| labels.clone().into_iter().collect())
}

pub(crate) fn optional_span(
    field: &str,
    wire: Option<&prost_types::Duration>,
    problems: &mut Problems,
) -> Option<Duration> {
    let wire = wire?;
    let parsed = span(wire);
    if parsed.is_none() {
        problems.add(
            field,
            "the duration is negative or has invalid nanoseconds",
            "",
        );
    }
    parsed
}

pub(crate) fn spans(
    field: &str,
    wire: &[prost_types::Duration],
    problems: &mut Problems,
) -> Option<Vec<Duration>> {
    let spans = wire
        .iter()
        .filter_map(|one| optional_span(field, Some(one), problems));
    Some(spans.collect()).filter(|spans: &Vec<Duration>| !spans.is_empty())
}

pub(crate) fn header_to_wire(name: &str, value: &str) -> v1::Header {
    v1::Header {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

pub(crate) fn headers(
    field: &str,
    wire: &[v1::Header],
    problems: &mut Problems,
) -> Option<Vec<String>> {
    if wire.iter().any(|header| header.name.contains(':')) {
        problems.add(
            field,
            "a header name contains `:`",
            "put the header value in the `value` field",
        );
    }
    let lines = wire
        .iter()
        .map(|header| format!("{}: {}", header.name, header.value));
    (!wire.is_empty()).then(|| lines.collect())
}

pub(crate) fn headers_to_wire(headers: &[Header]) -> Vec<v1::Header> {
    let headers = headers.iter();
    headers
        .map(|header| header_to_wire(&header.name, &header.value))
        .collect()
}

/// Credentials in the draft format, `user:password`.
pub(crate) fn basic_from_wire(wire: &v1::BasicAuth) -> Secret {
    format!("{}:{}", wire.user, wire.password).into()
}

pub(crate) fn basic_to_wire(basic: &Basic) -> v1::BasicAuth {
    v1::BasicAuth {
        user: basic.user.clone(),
        password: basic.password.expose().to_owned(),
    }
}
