//! Builds the HTTP request for one hop of a check.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::header::{self, HeaderName, HeaderValue};
use http::{HeaderMap, Method, Request, Uri, Version};
use url::{Position, Url};
use vigilmon_model::monitor::{CheckProxy, HttpSpec};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::redact;

use super::body;
use super::cookies::Cookies;
use super::redirect::Hop;
use crate::check::failure::Failure;

/// Builds a hop's request in the form that its HTTP version requires.
pub(crate) fn build(
    spec: &HttpSpec,
    hop: &Hop,
    cookies: &Cookies,
    version: Version,
    user_agent: &str,
) -> Result<Request<Bytes>, Failure> {
    let mut headers = HeaderMap::with_capacity(8 + spec.headers.len());
    headers.insert(header::USER_AGENT, value(user_agent)?);
    headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
    let encodings = HeaderValue::from_static(body::ACCEPTED);
    headers.insert(header::ACCEPT_ENCODING, encodings);
    if hop.with_credentials {
        authorize(spec, &mut headers)?;
    }
    add_custom_headers(spec, hop, &mut headers)?;
    add_cookies(hop, cookies, &mut headers)?;
    let uri = if version == Version::HTTP_2 {
        absolute(&hop.url, headers.remove(header::HOST))?
    } else {
        if !headers.contains_key(header::HOST) {
            headers.insert(header::HOST, value(authority(&hop.url))?);
        }
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        uri(&hop.url[Position::BeforePath..Position::AfterQuery])?
    };
    let body = spec.body.as_ref().filter(|_| hop.with_body);
    if body.is_none() && matches!(hop.method.as_str(), "POST" | "PUT" | "PATCH") {
        // Otherwise some servers respond with 411 Length Required.
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static("0"));
    }
    let body = body.map(|body| Bytes::from(body.clone()));
    let mut request = Request::new(body.unwrap_or_default());
    *request.method_mut() = method(&hop.method)?;
    *request.uri_mut() = uri;
    *request.version_mut() = version;
    *request.headers_mut() = headers;
    Ok(request)
}

/// Converts a plain HTTP request to the absolute form that a proxy expects, with its credentials.
pub(crate) fn address_to_proxy(
    request: &mut Request<Bytes>,
    url: &Url,
    proxy: &CheckProxy,
) -> Result<(), Failure> {
    *request.uri_mut() = absolute(url, None)?;
    // A cached response would hide an outage.
    let cache_control = request.headers_mut().entry(header::CACHE_CONTROL);
    cache_control.or_insert(HeaderValue::from_static("no-cache"));
    if let Some(authorization) = proxy.authorization() {
        let mut authorization = value(authorization.expose())?;
        authorization.set_sensitive(true);
        let headers = request.headers_mut();
        headers.insert(header::PROXY_AUTHORIZATION, authorization);
    }
    Ok(())
}

/// Whether the requests of `spec` accept `encoding`, which is one of [`body::ACCEPTED`].
pub(crate) fn accepts(spec: &HttpSpec, encoding: &str) -> bool {
    let custom = spec
        .headers
        .iter()
        .filter(|it| it.name == "accept-encoding");
    let mut offers = custom.flat_map(|it| it.value.split(',')).peekable();
    offers.peek().is_none()
        || offers.any(|offer| {
            let (name, weight) = offer.split_once(';').unwrap_or((offer, ""));
            let weight = weight
                .split_once('=')
                .and_then(|(_, it)| it.trim().parse::<f32>().ok());
            (name.trim() == "*" || name.trim().eq_ignore_ascii_case(encoding))
                && weight.is_none_or(|weight| weight > 0.0)
        })
}

fn authorize(spec: &HttpSpec, headers: &mut HeaderMap) -> Result<(), Failure> {
    let authorization = if let Some(basic) = &spec.basic {
        let pair = format!("{}:{}", basic.user, basic.password.expose());
        format!("Basic {}", BASE64_STANDARD.encode(pair))
    } else if let Some(bearer) = &spec.bearer {
        format!("Bearer {}", bearer.expose())
    } else {
        return Ok(());
    };
    let mut authorization = value(&authorization)?;
    authorization.set_sensitive(true);
    headers.insert(header::AUTHORIZATION, authorization);
    Ok(())
}

/// Adds the monitor's headers, which override the defaults. A repeated header is sent repeatedly.
fn add_custom_headers(spec: &HttpSpec, hop: &Hop, headers: &mut HeaderMap) -> Result<(), Failure> {
    let mut replaced: Vec<HeaderName> = Vec::new();
    let is_body_dropped =
        hop.method != spec.method.as_str() || (spec.body.is_some() && !hop.with_body);
    for custom in &spec.headers {
        let bound_to_origin = custom.name == "host" || redact::is_credential_header(&custom.name);
        let about_body = custom.name.starts_with("content-");
        let is_omitted =
            (bound_to_origin && !hop.with_credentials) || (about_body && is_body_dropped);
        if is_omitted || hop.withholds(spec, custom) {
            continue;
        }
        let name =
            HeaderName::from_bytes(custom.name.as_bytes()).map_err(|_| unsendable("header"))?;
        if !replaced.contains(&name) {
            headers.remove(&name);
            replaced.push(name.clone());
        }
        headers.append(name, value(&custom.value)?);
    }
    Ok(())
}

/// Appends the cookies from earlier responses to the monitor's own.
fn add_cookies(hop: &Hop, cookies: &Cookies, headers: &mut HeaderMap) -> Result<(), Failure> {
    let custom = headers.get(header::COOKIE).map(HeaderValue::as_bytes);
    if let Some(all) = cookies.header(&hop.url, custom) {
        let mut all = HeaderValue::from_bytes(&all).map_err(|_| unsendable("header"))?;
        all.set_sensitive(true);
        headers.insert(header::COOKIE, all);
    }
    Ok(())
}

fn absolute(url: &Url, host: Option<HeaderValue>) -> Result<Uri, Failure> {
    let host = host.as_ref().and_then(|host| host.to_str().ok());
    let path = &url[Position::BeforePath..Position::AfterQuery];
    let host = host.unwrap_or_else(|| authority(url));
    uri(&format!("{}://{host}{path}", url.scheme()))
}

/// The host, and the port unless it is the scheme's default.
fn authority(url: &Url) -> &str {
    &url[Position::BeforeHost..Position::AfterPort]
}

fn uri(text: &str) -> Result<Uri, Failure> {
    Uri::try_from(text).map_err(|_| unsendable("URL"))
}

fn method(text: &str) -> Result<Method, Failure> {
    match text {
        "GET" => Ok(Method::GET),
        "HEAD" => Ok(Method::HEAD),
        other => Method::from_bytes(other.as_bytes()).map_err(|_| unsendable("method")),
    }
}

fn value(text: &str) -> Result<HeaderValue, Failure> {
    HeaderValue::from_bytes(text.as_bytes()).map_err(|_| unsendable("header"))
}

/// Specifications are validated on creation, so this failure means that validation was too lax.
fn unsendable(what: &str) -> Failure {
    let text = format!("cannot send the request: invalid {what}");
    Failure::inconclusive(ReasonCode::AgentCapability, text)
}
