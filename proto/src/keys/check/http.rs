//! The keys and the message of HTTP checks.

use vigilmon_common::monitor::{CustomCertificatesDraft, HttpDraft, HttpSpec};
use vigilmon_common::problem::Problems;

use super::{ASSERTIONS, Family, REQUEST, SpecKey, SpecTable, check_type, oauth, shared};
use crate::convert::duration;
use crate::convert::spec::newer::unless_cleared;
use crate::convert::spec::{
    basic_from_wire, basic_to_wire, client_cert, client_key, header_to_wire, headers,
    headers_to_wire, ip_from_wire, ip_to_wire, list, optional_span, spans, spans_to_wire, text,
    thresholds_to_wire,
};
use crate::keys::Summary::{Expression, Omitted};
use crate::keys::ValueType::{Body, Count, Joined, ResponseHeaders, Text, Texts};
use crate::keys::{Field, Key, key};
use crate::v1;

macro_rules! http {
    ($name:ident) => {
        field!(v1::MonitorSpec, kind: v1::monitor_spec::Kind::Http, "http", $name)
    };
}

/// Inserts the keys of the body and the assertions at the second `;`. `$field` is the caller's macro for
/// its fields, and the caller imports the other names.
macro_rules! with_body_and_assertions {
    ($field:ident; $($before:expr),+; $($after:expr,)+) => { &[
        $($before,)+
        key("body", Body($field!(body)), "Request body")
            .flag_with_help("--body <TEXT>", "Request body; accepts @FILE").sensitive().request_body()
            .hint("").section(REQUEST),
        key("expect_status", Joined($field!(expect_status)), "Expected HTTP status codes, such as 200, 2xx or 200,400-404")
            .default(|_| "2xx")
            .flag("--expect-status <CODES>").summary(Omitted)
            .label("Expected status").hint("HTTP status codes, such as 200, 2xx or 200,302.")
            .short().section(ASSERTIONS),
        key("contains", Texts($field!(contains)), "Text that the response body must contain")
            .flag("--contains <TEXT>").assertion("contains")
            .label("Body contains").example("All systems operational").hint("Exact text, one string per line.")
            .section(ASSERTIONS),
        key("not_contains", Texts($field!(not_contains)), "Text that the response body must not contain")
            .flag("--not-contains <TEXT>").assertion("does not contain")
            .label("Body does not contain").example("error").hint("One string per line.").section(ASSERTIONS),
        key("matches", Texts($field!(matches)), "Regular expression that the response body must match")
            .flag("--matches <REGEX>").assertion("matches")
            .label("Body matches").hint("One regular expression per line.").section(ASSERTIONS),
        key("not_matches", Texts($field!(not_matches)), "Regular expression that the response body must not match")
            .flag("--not-matches <REGEX>").assertion("does not match")
            .label("Body does not match").hint("One regular expression per line.").section(ASSERTIONS),
        key("json", Texts($field!(json)), "Assertion on the JSON response, such as `$.status == \"ok\"`")
            .flag_with_help("--json <PATH OP VALUE>", "Assertion on the JSON response, such as '$.status == \"ok\"'; \
                OP is a comparison, contains, matches, in, exists, missing, or length with a comparison")
            .summary(Expression("json"))
            .label("JSON assertions").example("$.status == \"ok\"").section(ASSERTIONS)
            .hint("One assertion per line. Whitespace in the body is ignored."),
        key("expect_header", ResponseHeaders($field!(expect_headers)), "Headers that the response must have")
            .flag_with_help("--expect-header <K: V>", "Header that the response must have, as 'Name: value'")
            .summary(Omitted).json_name("expect_headers")
            .label("Expected headers").example("Content-Type: application/json").section(ASSERTIONS)
            .hint("One header per line, as Name: value."),
        $($after,)+
    ] };
}
pub(super) use with_body_and_assertions;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "http",
    "HTTP",
    Family::Web,
    &KEYS,
    case!(v1::MonitorSpec, kind: v1::monitor_spec::Kind::Http),
    "Send an HTTP or HTTPS request",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "an HTTP check",
    keys: with_body_and_assertions![http;
        shared::web_url(http!(url)).help("HTTP or HTTPS URL to check").example("https://example.com/health")
            .flag("--http <URL>"),
        key("method", Text(http!(method)), "Request method")
            .default(|_| "GET")
            .flag("--method <METHOD>")
            .hint("").short().section(REQUEST),
        shared::header(http!(headers)).example("Accept: application/json");
        shared::max_latency(http!(max_latency)).section(ASSERTIONS),
        shared::degraded_latency(http!(degraded_latency)).section(ASSERTIONS),
        follow_redirects(http!(follow_redirects)),
        shared::insecure(http!(insecure)),
        shared::basic(http!(basic)),
        shared::bearer(http!(bearer)),
        oauth::token_url(http!(oauth_token_url)),
        oauth::client(http!(oauth_client)),
        oauth::scope(http!(oauth_scope)),
        oauth::audience(http!(oauth_audience)),
        oauth::auth(http!(oauth_auth)),
        shared::ip(http!(ip)),
        shared::resolver(http!(resolver)),
        shared::proxy(http!(proxy)),
        shared::connect_to(http!(connect_to)).example("10.0.0.5:8080")
            .hint("Connect to this address, but keep the URL's hostname for Host and SNI."),
        shared::cert_warn(http!(cert_warn)),
        shared::cert_min_validity(http!(cert_min_validity)),
        shared::tls_ca(http!(tls_ca)),
        shared::client_cert(http!(client_cert)),
        shared::client_key(http!(client_key)),
    ],
    one_of: None,
};

/// Its default follows from the expected status, so `export` writes it whenever it is set.
pub(super) const fn follow_redirects<M>(field: Field<M, u32>) -> Key<M> {
    let help = "Maximum number of redirects to follow";
    key("follow_redirects", Count(field), help)
        .default_text("10, or 0 if a 3xx status is expected")
        .flag("--follow-redirects <N>")
        .summary(Omitted)
        .label("Maximum redirects")
        .hint("")
        .section(REQUEST)
}

pub(super) fn to_wire(spec: &HttpSpec) -> v1::HttpSpec {
    let extras = spec.extras();
    let oauth = extras.oauth.as_deref().map(oauth::to_wire);
    v1::HttpSpec {
        url: spec.url.to_string(),
        method: spec.method.as_str().to_owned(),
        headers: headers_to_wire(&spec.headers),
        body: spec.body.clone().unwrap_or_default(),
        expect_status: spec.expect_status.to_string(),
        contains: spec.contains.clone(),
        not_contains: spec.not_contains.clone(),
        matches: spec.matches.iter().map(|p| p.as_str().to_owned()).collect(),
        not_matches: extras
            .not_matches
            .iter()
            .map(|p| p.as_str().to_owned())
            .collect(),
        json: spec.json.iter().map(|j| j.as_str().to_owned()).collect(),
        expect_headers: spec
            .expect_headers
            .iter()
            .map(|h| header_to_wire(&h.name, &h.value))
            .collect(),
        max_latency: spec.max_latency.map(duration),
        degraded_latency: thresholds_to_wire(spec.degraded_latency),
        follow_redirects: Some(spec.follow_redirects),
        insecure: spec.insecure,
        basic: spec.basic.as_ref().map(basic_to_wire),
        bearer: spec
            .bearer
            .as_ref()
            .map(|b| b.expose().to_owned())
            .unwrap_or_default(),
        ip: ip_to_wire(spec.ip),
        resolver: extras.resolver.map(|resolver| resolver.to_string()),
        proxy: extras
            .proxy
            .as_ref()
            .map(|proxy| proxy.url().expose().to_owned()),
        connect_to: spec.connect_to.map(|to| to.to_string()).unwrap_or_default(),
        cert_warn: spans_to_wire(spec.cert_warn.configured()),
        cert_min_validity: extras.cert_min_validity.map(|it| duration(it.duration())),
        tls_ca: spec.certificates.authorities.clone().unwrap_or_default(),
        client_cert: client_cert(&spec.certificates),
        client_key: client_key(&spec.certificates),
        ..oauth.unwrap_or_default()
    }
}

pub(super) fn from_wire(wire: &v1::HttpSpec, problems: &mut Problems) -> HttpDraft {
    HttpDraft {
        url: text(&wire.url),
        method: text(&wire.method),
        header: headers("header", &wire.headers, problems),
        body: text(&wire.body),
        expect_status: text(&wire.expect_status),
        contains: list(&wire.contains),
        not_contains: list(&wire.not_contains),
        matches: list(&wire.matches),
        not_matches: list(unless_cleared(&wire.not_matches)),
        json: list(&wire.json),
        expect_header: headers("expect_header", &wire.expect_headers, problems),
        max_latency: optional_span("max_latency", wire.max_latency.as_ref(), problems),
        degraded_latency: spans("degraded_latency", &wire.degraded_latency, problems),
        follow_redirects: wire.follow_redirects,
        insecure: Some(wire.insecure),
        basic: wire.basic.as_ref().map(basic_from_wire),
        bearer: text(&wire.bearer).map(Into::into),
        oauth: oauth::from_wire(wire, problems),
        ip: ip_from_wire(wire.ip, problems),
        connect_to: text(&wire.connect_to),
        resolver: text(wire.resolver()),
        proxy: text(wire.proxy()).map(Into::into),
        cert_warn: spans("cert_warn", &wire.cert_warn, problems),
        cert_min_validity: optional_span(
            "cert_min_validity",
            wire.cert_min_validity.as_ref(),
            problems,
        ),
        certificates: CustomCertificatesDraft {
            authorities: text(&wire.tls_ca),
            certificate: text(&wire.client_cert),
            key: text(&wire.client_key).map(Into::into),
        },
    }
}
