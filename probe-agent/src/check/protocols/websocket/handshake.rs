//! The opening handshake of a WebSocket connection (RFC 6455, section 4).
//!
//! The request and the response go through the code of HTTP checks. tungstenite's own handshake
//! rejects HTTP/1.0 error responses without reporting their status, and valid upgrades that select
//! no subprotocol.

use http::{HeaderMap, HeaderName, StatusCode, Version, header};
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};

use crate::check::driver::Session;
use crate::check::failure::Failure;
use crate::check::http_client::cookies::Cookies;
use crate::check::http_client::http1::{Malformed, Parser};
use crate::check::http_client::redirect::Hop;
use crate::check::http_client::{request, status_hint};
use crate::check::protocol::{self, Protocol};

pub(super) const ENABLE_TLS: &str = "the server expects TLS on this port; use wss:// in the URL";
const CHECK_PROXY: &str =
    "check the path, and that any reverse proxy forwards the Upgrade and Connection headers";

/// The status and headers of a response, and the bytes that arrived with them.
#[derive(Debug)]
struct Response {
    status: u16,
    headers: HeaderMap,
    rest: Vec<u8>,
}

/// Upgrades the session's connection. Returns the bytes that followed the response headers.
pub(super) async fn upgrade(
    session: &mut Session<'_>,
    spec: &HttpSpec,
) -> Result<Vec<u8>, Failure> {
    let key = generate_key();
    let request = encode_request(spec, &key, &session.checker.user_agent)?;
    session.waiting_for("the response to the upgrade request");
    session.write(&request).await?;
    let mut parser = Parser::new(false);
    let response = loop {
        session.fill().await?;
        let parsed = parse(&mut parser, session.buffered());
        session.consume(session.buffered().len());
        if let Some(response) = parsed.map_err(|error| malformed(session, &error))? {
            break response;
        }
    };
    session.trace.status = Some(response.status);
    let (text, hint) = if response.status != StatusCode::SWITCHING_PROTOCOLS {
        rejection(session, &response)
    } else if let Some(defect) = defect(&response.headers, &key, spec) {
        let text = format!("invalid upgrade: status 101, but {defect}");
        (text, CHECK_PROXY.to_owned())
    } else {
        return Ok(response.rest);
    };
    let reason = Reason::new(ReasonCode::WsHandshake, text).with_status(response.status);
    Err(Failure {
        outcome: Outcome::Down(reason),
        hint,
    })
}

fn encode_request(spec: &HttpSpec, key: &str, user_agent: &str) -> Result<Vec<u8>, Failure> {
    let (hop, cookies) = (Hop::first(spec), Cookies::default());
    let request = request::build(spec, &hop, &cookies, Version::HTTP_11, user_agent)?;
    let mut bytes = format!("GET {} HTTP/1.1\r\n", request.uri()).into_bytes();
    let mut headers: Vec<_> = request.headers().iter().collect();
    // `Host` comes first (RFC 9110, section 7.2).
    headers.sort_by_key(|&(name, _)| name != header::HOST);
    for (name, value) in headers {
        if name != header::CONNECTION && name != header::ACCEPT_ENCODING {
            let name = capitalized(name);
            bytes.extend([name.as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
    }
    let upgrade = format!(
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: {key}\r\n\r\n"
    );
    bytes.extend(upgrade.into_bytes());
    Ok(bytes)
}

/// The usual spelling of a header name. Small WebSocket servers often accept no other.
fn capitalized(name: &HeaderName) -> String {
    let words = name.as_str().split('-').map(|word| match word {
        "websocket" => "WebSocket".to_owned(),
        word => {
            let (first, rest) = word.split_at(word.len().min(1));
            first.to_ascii_uppercase() + rest
        }
    });
    words.collect::<Vec<_>>().join("-")
}

/// Consumes `input`, and returns the response once its headers are complete.
fn parse(parser: &mut Parser, input: &[u8]) -> Result<Option<Response>, Malformed> {
    let pushed = parser.push(input);
    // An error after the headers concerns the body, which is only quoted.
    let Some(head) = parser.take_head() else {
        return pushed.map(|()| None);
    };
    Ok(Some(Response {
        status: head.status.as_u16(),
        headers: head.headers,
        rest: parser.rest().to_vec(),
    }))
}

fn malformed(session: &Session<'_>, error: &Malformed) -> Failure {
    let received = session.received();
    let hint = match Protocol::of(&received) {
        Protocol::Tls if !session.is_tls() => ENABLE_TLS,
        Protocol::Http1 => "",
        Protocol::Tls | Protocol::Http2 | Protocol::Unknown => "check the port number",
    };
    let received = protocol::quote(&received, &session.trace.secrets);
    let text = format!("{error}; received {received}");
    Failure::down(ReasonCode::WsHandshake, text).with_hint(hint)
}

/// What makes a 101 response invalid, if anything.
fn defect(headers: &HeaderMap, key: &str, spec: &HttpSpec) -> Option<&'static str> {
    let values = |name: HeaderName| {
        let values = headers.get_all(name).into_iter();
        let values = values.filter_map(|value| value.to_str().ok());
        values.flat_map(tokens)
    };
    let has = |name, token: &str| values(name).any(|it| it.eq_ignore_ascii_case(token));
    let is_offered = |protocol: &str| {
        let offers = spec.headers.iter();
        let mut offers = offers.filter(|it| it.name == header::SEC_WEBSOCKET_PROTOCOL.as_str());
        offers.any(|it| tokens(&it.value).any(|offered| offered == protocol))
    };
    let accept = derive_accept_key(key.as_bytes());
    if !has(header::UPGRADE, "websocket") {
        Some("no `Upgrade: websocket` header")
    } else if !has(header::CONNECTION, "upgrade") {
        Some("no `Connection: Upgrade` header")
    } else if !values(header::SEC_WEBSOCKET_ACCEPT).any(|it| it == accept) {
        Some("`Sec-WebSocket-Accept` is missing or wrong")
    } else if values(header::SEC_WEBSOCKET_EXTENSIONS).next().is_some() {
        Some("the server selected an extension that was not offered")
    } else if !values(header::SEC_WEBSOCKET_PROTOCOL).all(is_offered) {
        Some("the server selected a subprotocol that was not offered")
    } else {
        None
    }
}

fn tokens(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

/// The reason text and the hint for a status other than 101.
fn rejection(session: &Session<'_>, response: &Response) -> (String, String) {
    let status = response.status;
    let phrase = StatusCode::from_u16(status).ok();
    let phrase = phrase.and_then(|status| status.canonical_reason());
    let phrase = phrase.map(|it| format!(" {it}")).unwrap_or_default();
    let body = short_body(response).map(|body| format!(": {}", session.quote(body)));
    let body = body.unwrap_or_default();
    let text = format!("expected status 101, received {status}{phrase}{body}");
    let hint = match (status, response.headers.get(header::LOCATION)) {
        (300..400, Some(location)) => {
            let location = String::from_utf8_lossy(location.as_bytes());
            let location = session.trace.secrets.url_like(&location);
            format!("WebSocket checks do not follow redirects; the server redirects to {location}")
        }
        (400, _) if !session.is_tls() && status_hint::requests_tls(&response.rest) => {
            ENABLE_TLS.to_owned()
        }
        (401, _) => "check the credentials: --basic, --bearer or --header (in an edit, use \
                     --add-header)"
            .to_owned(),
        (403, _) => "check the credentials; some servers also require an Origin header".to_owned(),
        (200..300 | 400 | 404 | 426, _) => CHECK_PROXY.to_owned(),
        _ => String::new(),
    };
    (text, hint)
}

/// The body, if it arrived completely and is not HTML. A partial one could end within a secret.
fn short_body(response: &Response) -> Option<&[u8]> {
    let length = response.headers.get(header::CONTENT_LENGTH)?;
    let length: usize = length.to_str().ok()?.parse().ok()?;
    let body = response.rest.get(..length)?.trim_ascii();
    (!body.is_empty() && !body.starts_with(b"<")).then_some(body)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_bytes_after_a_status_line_are_parsed_without_a_panic(
            start in "(HTTP/1.1 (101|400)\r\n)?([a-z :]{0,8}\r?\n){0,3}",
            bytes in any::<Vec<u8>>(),
        ) {
            let input = [start.as_bytes(), &bytes, b"\r\n\r\n"].concat();
            if let Ok(Some(response)) = parse(&mut Parser::new(false), &input) {
                prop_assert!(matches!(response.status, 101 | 400));
                prop_assert!(response.rest.len() < input.len());
            }
        }

        #[test]
        fn frames_that_arrive_with_the_headers_are_kept(frames in any::<Vec<u8>>()) {
            let input = [b"HTTP/1.1 101 OK\nUpgrade:websocket\n\n", &frames[..]].concat();
            let response = parse(&mut Parser::new(false), &input).unwrap().unwrap();
            prop_assert_eq!(&response.headers[header::UPGRADE], "websocket");
            prop_assert_eq!(response.rest, frames);
        }
    }
}
