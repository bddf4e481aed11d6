//! Hints for a bot challenge or an unexpected HTTP status, derived from the request and the response.

use http::{HeaderMap, header};
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::redact;
use vigilmon_model::redact::SentSecrets;

use super::exchange::HttpResponse;
use super::intermediary;
use super::redirect::{self, Hop};

/// Schemes that need several requests, so that a fixed `Authorization` header cannot satisfy them.
const CHALLENGE_SCHEMES: [&str; 4] = ["digest", "ntlm", "negotiate", "kerberos"];
/// Limits on what a hint quotes from a response.
const SCHEMES_MAX: usize = 5;
const QUOTED_MAX: usize = 60;
const BOT_CHALLENGE: &str = "the response is a bot challenge, so the check did not reach the application; \
                         monitor a health URL that is exempt from the challenge";

/// The hint for the response `page` to the last request `hop`, if there is one that applies.
pub(crate) fn of(
    spec: &HttpSpec,
    hop: &Hop,
    page: &HttpResponse,
    secrets: &SentSecrets,
) -> Option<String> {
    let status = page.status.as_u16();
    let header = |name: header::HeaderName| {
        let value = page.headers.get(name).filter(|value| !value.is_empty())?;
        Some(String::from_utf8_lossy(value.as_bytes()))
    };
    match status {
        _ if intermediary::is_challenge(&page.headers) => Some(BOT_CHALLENGE.to_owned()),
        _ if spec.expect_status.contains(status) => None,
        400 if hop.url.scheme() == "http" && requests_tls(&page.body) => {
            Some("the server expects TLS on this port; use https:// in the URL".to_owned())
        }
        400 | 415 | 422
            if hop.with_body && !spec.headers.iter().any(|own| own.name == "content-type") =>
        {
            Some("the request body has no Content-Type; set it with --header (in an edit, use --add-header)".to_owned())
        }
        401 => {
            Some(unauthorized(spec, hop, &page.headers, secrets)).filter(|hint| !hint.is_empty())
        }
        403 => dropped_credentials(spec, hop),
        405 => header(header::ALLOW).map(|allowed| {
            let allowed = secrets.quote(&allowed, QUOTED_MAX);
            format!(
                "the server allows {allowed}, but the request used {}; set --method",
                hop.method
            )
        }),
        _ if redirect::is_redirect(status) => Some(match header(header::LOCATION) {
            Some(location) => format!(
                "the redirect to {} was not followed; set --follow-redirects, or --expect-status {status}",
                secrets.quote(&secrets.url_like(&location), 2 * QUOTED_MAX)
            ),
            None => "the redirect has no Location header; fix it on the server".to_owned(),
        }),
        _ => spec.misdirected(status),
    }
}

/// Recognizes the error pages of nginx, Apache and Go for plain HTTP on a TLS port.
pub(crate) fn requests_tls(body: &[u8]) -> bool {
    let body = String::from_utf8_lossy(body);
    ["to HTTPS port", "SSL-enabled server", "to an HTTPS server"]
        .iter()
        .any(|text| body.contains(text))
}

fn unauthorized(spec: &HttpSpec, hop: &Hop, headers: &HeaderMap, secrets: &SentSecrets) -> String {
    let schemes = schemes(headers);
    let offers = |name: &str| {
        schemes
            .iter()
            .any(|scheme| scheme.eq_ignore_ascii_case(name))
    };
    let supported = [("Basic", "--basic"), ("Bearer", "--bearer")];
    let usable = supported.into_iter().find(|(name, _)| offers(name));
    let sent = sent_scheme(spec);
    let is_challenge =
        |scheme: &str| CHALLENGE_SCHEMES.contains(&scheme.to_ascii_lowercase().as_str());
    let sent_an_offered_scheme = sent.is_some_and(|sent| offers(sent) && !is_challenge(sent));
    if usable.is_none() && !schemes.is_empty() && !sent_an_offered_scheme {
        let names: Vec<_> = schemes
            .iter()
            .take(SCHEMES_MAX)
            .map(|scheme| secrets.quote(scheme, QUOTED_MAX))
            .collect();
        let alternative = match schemes.iter().all(|scheme| is_challenge(scheme)) {
            true => "",
            false => ", or send the credentials with --header (in an edit, use --add-header)",
        };
        return format!(
            "the server offers only {} authentication, which checks do not support; to check that it responds, use --expect-status 401{alternative}",
            names.join(" and ")
        );
    }
    if let Some(hint) = dropped_credentials(spec, hop) {
        return hint;
    }
    match usable {
        Some((name, flag)) if !sent_an_offered_scheme => {
            format!(
                "the server requires {name} authentication; set {flag}, or use --expect-status 401"
            )
        }
        _ if has_credentials(spec) => {
            "the server rejected the monitor's credentials; check that they are current".to_owned()
        }
        _ => String::new(),
    }
}

fn dropped_credentials(spec: &HttpSpec, hop: &Hop) -> Option<String> {
    let hint = "credentials are not sent after a redirect to another host or port, or from HTTPS to HTTP; monitor the final URL instead";
    let is_dropped = (has_credentials(spec) && !hop.with_credentials)
        || spec.headers.iter().any(|it| hop.withholds(spec, it));
    is_dropped.then(|| hint.to_owned())
}

fn has_credentials(spec: &HttpSpec) -> bool {
    sent_scheme(spec).is_some()
        || spec
            .headers
            .iter()
            .any(|own| redact::is_credential_header(&own.name))
}

fn sent_scheme(spec: &HttpSpec) -> Option<&str> {
    let own = spec.headers.iter().find(|own| own.name == "authorization");
    own.and_then(|own| own.value.split(' ').next())
        .or(spec.basic.as_ref().map(|_| "Basic"))
        .or(spec.bearer.as_ref().map(|_| "Bearer"))
}

/// The distinct schemes in `WWW-Authenticate`. Commas separate both challenges and their
/// parameters (RFC 9110, section 11.6.1).
fn schemes(headers: &HeaderMap) -> Vec<String> {
    /// Enough for any real server, and keeps the search for duplicates cheap.
    const PARSED_MAX: usize = 32;
    let mut schemes: Vec<String> = Vec::new();
    for value in headers.get_all(header::WWW_AUTHENTICATE) {
        let value = String::from_utf8_lossy(value.as_bytes())
            .replace(r"\\", "")
            .replace("\\\"", "");
        let unquoted: String = value.split('"').step_by(2).collect();
        for item in unquoted.split(',') {
            let item = item.trim();
            let (name, rest) = item.split_once([' ', '\t']).unwrap_or((item, ""));
            let is_scheme =
                !name.is_empty() && !name.contains('=') && !rest.trim_start().starts_with('=');
            if is_scheme
                && schemes.len() < PARSED_MAX
                && !schemes.iter().any(|known| known.eq_ignore_ascii_case(name))
            {
                schemes.push(name.to_owned());
            }
        }
    }
    schemes
}
