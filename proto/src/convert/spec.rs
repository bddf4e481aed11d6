//! What is done to check a monitor, on both protocols.
//!
//! Incoming specifications become drafts: `common` alone decides what is valid and says what is
//! not. Outgoing ones are whole for agents, and masked for everybody else: passwords, tokens,
//! values of secret headers and of URL queries are `…`. What was masked is put back when it comes,
//! so that what was read may be sent back changed.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use vigilmon_common::monitor::http::{DegradedLatency, HttpDraft, HttpSpec, IpFamily};
use vigilmon_common::monitor::{Kind, KindDraft, OwnCertificates, OwnCertificatesDraft};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact;

use super::{duration, span};
use crate::v1::monitor_spec::Kind as WireKind;
use crate::{store, v1};

mod check;
mod moved;

pub use check::kind_to_wire;
pub(super) use check::kind_to_wire_masked;
pub use moved::moved_secrets;

/// What stands in place of a secret.
pub const MASK: &str = "…";

/// Messages that carry a kind of check name it alike: `http`, or any other in one message.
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

/// The kind that came, as a draft; `None` where this version does not know it. What has no form in
/// a draft is noted, by the names below the kind.
#[must_use]
pub fn kind_draft_from_wire(wire: &WireKind, problems: &mut Problems) -> Option<KindDraft> {
    match wire {
        WireKind::Http(http) => Some(http_draft_from_wire(http, problems).into()),
        WireKind::Check(check) => check::draft_from_wire(check, problems),
    }
}

/// Puts what is stored in place of each `…` of a draft. Notes a `…` that stands for nothing.
pub(super) fn keep_secrets_of_kind(
    draft: &mut KindDraft,
    stored: Option<&Kind>,
    problems: &mut Problems,
) {
    if let KindDraft::Http(http) = draft {
        keep_secrets(http, stored.and_then(Kind::http), problems);
    }
    let key = draft.own_certificates().and_then(|own| own.key.as_mut());
    if let Some(key) = key.filter(|key| key.expose() == MASK) {
        let own = stored.and_then(|stored| stored.own_certificates());
        match own.and_then(|own| own.client.as_ref()) {
            Some(client) => *key = client.key.clone(),
            None => unknown("client_key", problems),
        }
    }
}

fn http_to_wire(spec: &HttpSpec) -> v1::HttpSpec {
    v1::HttpSpec {
        url: spec.url.to_string(),
        method: spec.method.as_str().to_owned(),
        headers: spec
            .headers
            .iter()
            .map(|h| header(&h.name, &h.value))
            .collect(),
        body: spec.body.clone().unwrap_or_default(),
        expect_status: spec.expect_status.to_string(),
        contains: spec.contains.clone(),
        not_contains: spec.not_contains.clone(),
        matches: spec.matches.iter().map(|p| p.as_str().to_owned()).collect(),
        json: spec.json.iter().map(|j| j.as_str().to_owned()).collect(),
        expect_headers: spec
            .expect_headers
            .iter()
            .map(|h| header(&h.name, &h.value))
            .collect(),
        max_latency: spec.max_latency.map(duration),
        degraded_latency: thresholds_to_wire(spec.degraded_latency),
        follow_redirects: Some(spec.follow_redirects),
        insecure: spec.insecure,
        basic: spec.basic.as_ref().map(|basic| v1::BasicAuth {
            user: basic.user.clone(),
            password: basic.password.expose().to_owned(),
        }),
        bearer: spec
            .bearer
            .as_ref()
            .map(|b| b.expose().to_owned())
            .unwrap_or_default(),
        ip: ip_to_wire(spec.ip),
        connect_to: spec.connect_to.map(|to| to.to_string()).unwrap_or_default(),
        cert_warn: spans_to_wire(spec.cert_warn.given()),
        tls_ca: spec.own.authorities.clone().unwrap_or_default(),
        client_cert: client_cert(&spec.own),
        client_key: client_key(&spec.own),
    }
}

pub(super) fn http_to_wire_masked(spec: &HttpSpec) -> v1::HttpSpec {
    let mut wire = http_to_wire(spec);
    wire.url = redact::url(&spec.url);
    for header in &mut wire.headers {
        if redact::is_secret_header(&header.name) {
            MASK.clone_into(&mut header.value);
        }
    }
    if let Some(basic) = &mut wire.basic {
        MASK.clone_into(&mut basic.password);
    }
    mask(&mut wire.bearer);
    mask(&mut wire.client_key);
    wire
}

/// The kind that came, checked; `None` where this version does not know it.
///
/// # Errors
/// Everything that is wrong with it.
pub(super) fn kind_from_wire(wire: &WireKind) -> Result<Option<Kind>, Problems> {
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

/// The draft that came. What is absent or empty stays open; what has no form in a draft is noted.
pub(super) fn http_draft_from_wire(wire: &v1::HttpSpec, problems: &mut Problems) -> HttpDraft {
    HttpDraft {
        url: text(&wire.url),
        method: text(&wire.method),
        header: headers("header", &wire.headers, problems),
        body: text(&wire.body),
        expect_status: text(&wire.expect_status),
        contains: list(&wire.contains),
        not_contains: list(&wire.not_contains),
        matches: list(&wire.matches),
        json: list(&wire.json),
        expect_header: headers("expect_header", &wire.expect_headers, problems),
        max_latency: optional_span("max_latency", wire.max_latency.as_ref(), problems),
        degraded_latency: spans("degraded_latency", &wire.degraded_latency, problems),
        follow_redirects: wire.follow_redirects,
        insecure: Some(wire.insecure),
        basic: wire.basic.as_ref().map(|basic| {
            if basic.user.contains(':') {
                problems.add(
                    "basic",
                    "the username contains `:`",
                    "use a username without `:`, which HTTP Basic authentication does not allow",
                );
            }
            format!("{}:{}", basic.user, basic.password).into()
        }),
        bearer: text(&wire.bearer).map(Into::into),
        ip: ip_from_wire(wire.ip, problems),
        connect_to: text(&wire.connect_to),
        cert_warn: spans("cert_warn", &wire.cert_warn, problems),
        own: OwnCertificatesDraft {
            authorities: text(&wire.tls_ca),
            certificate: text(&wire.client_cert),
            key: text(&wire.client_key).map(Into::into),
        },
    }
}

pub(super) fn keep_secrets(
    draft: &mut HttpDraft,
    stored: Option<&HttpSpec>,
    problems: &mut Problems,
) {
    if let Some(url) = draft.url.as_mut().filter(|url| url.contains(MASK)) {
        match stored.filter(|stored| redact::url(&stored.url) == *url) {
            Some(stored) => *url = stored.url.to_string(),
            // The rest of it was changed: nobody can say what the hidden part would be then.
            None => problems.add(
                "url",
                "`…` is a placeholder, but no value is stored for this URL",
                "enter the value again",
            ),
        }
    }
    let mut unknown = |field: &str| unknown(field, problems);
    // Of headers with one name, the n-th stands for the n-th stored.
    let mut left: Vec<_> = stored.iter().flat_map(|stored| &stored.headers).collect();
    for text in draft.header.iter_mut().flatten() {
        let Some((name, value)) = text.split_once(": ") else {
            continue;
        };
        let place = left.iter().position(|h| h.name.eq_ignore_ascii_case(name));
        match (place.map(|place| left.remove(place)), value) {
            (Some(kept), MASK) => *text = format!("{}: {}", kept.name, kept.value),
            (None, MASK) => unknown("header"),
            (_, _) => {}
        }
    }
    if let Some(basic) = &mut draft.basic
        && let Some((user, MASK)) = basic.expose().split_once(':')
    {
        let kept = stored
            .and_then(|s| s.basic.as_ref())
            .filter(|kept| kept.user == user);
        match kept {
            Some(kept) => *basic = format!("{user}:{}", kept.password.expose()).into(),
            None => unknown("basic"),
        }
    }
    if let Some(bearer) = draft
        .bearer
        .as_mut()
        .filter(|bearer| bearer.expose() == MASK)
    {
        match stored.and_then(|s| s.bearer.clone()) {
            Some(kept) => *bearer = kept,
            None => unknown("bearer"),
        }
    }
}

fn unknown(field: &str, problems: &mut Problems) {
    let message = "`…` is a placeholder, but no value is stored";
    problems.add(field, message, "enter the actual value");
}

/// Puts `…` in place of a secret, where there is one.
fn mask(secret: &mut String) {
    if !secret.is_empty() {
        MASK.clone_into(secret);
    }
}

fn client_cert(own: &OwnCertificates) -> String {
    let client = own.client.as_ref();
    client
        .map(|client| client.certificate.clone())
        .unwrap_or_default()
}

fn client_key(own: &OwnCertificates) -> String {
    let client = own.client.as_ref();
    client
        .map(|client| client.key.expose().to_owned())
        .unwrap_or_default()
}

fn thresholds_to_wire(degraded: Option<DegradedLatency>) -> Vec<prost_types::Duration> {
    let spans = degraded.into_iter();
    let spans = spans.flat_map(|d| std::iter::once(d.warning).chain(d.critical));
    spans.map(duration).collect()
}

fn spans_to_wire(spans: Vec<Duration>) -> Vec<prost_types::Duration> {
    spans.into_iter().map(duration).collect()
}

fn ip_to_wire(ip: IpFamily) -> i32 {
    match ip {
        IpFamily::Any => v1::IpVersion::Unspecified,
        IpFamily::V4 => v1::IpVersion::IpVersion4,
        IpFamily::V6 => v1::IpVersion::IpVersion6,
    }
    .into()
}

fn ip_from_wire(wire: i32, problems: &mut Problems) -> Option<String> {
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
    let good = span(wire);
    if good.is_none() {
        problems.add(
            field,
            "the duration is negative or has invalid nanoseconds",
            "",
        );
    }
    good
}

fn spans(
    field: &str,
    wire: &[prost_types::Duration],
    problems: &mut Problems,
) -> Option<Vec<Duration>> {
    let spans = wire
        .iter()
        .filter_map(|one| optional_span(field, Some(one), problems));
    Some(spans.collect()).filter(|spans: &Vec<Duration>| !spans.is_empty())
}

fn header(name: &str, value: &str) -> v1::Header {
    v1::Header {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

fn headers(field: &str, wire: &[v1::Header], problems: &mut Problems) -> Option<Vec<String>> {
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
