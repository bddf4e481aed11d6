//! Describes a failed HTTP exchange in our own words. The error texts of hyper and h2 refer to
//! their internals, so they are never quoted.

use std::error::Error;
use std::io;

use h2::Reason;
use vigilmon_model::outcome::ReasonCode;

use super::http1::{self, HEADERS_MAX, Malformed};
use crate::check::failure::Failure;
use crate::check::protocol::Protocol;
use crate::check::trace::{Phase, Trace};
use crate::check::{failure, protocol};

const CHECK_LOGS: &str = "check the logs of the server and of any proxy in front of it";

/// The error codes of RFC 9113, section 7, indexed by their value.
const HTTP2_ERRORS: [&str; 14] = [
    "NO_ERROR",
    "PROTOCOL_ERROR",
    "INTERNAL_ERROR",
    "FLOW_CONTROL_ERROR",
    "SETTINGS_TIMEOUT",
    "STREAM_CLOSED",
    "FRAME_SIZE_ERROR",
    "REFUSED_STREAM",
    "CANCEL",
    "COMPRESSION_ERROR",
    "CONNECT_ERROR",
    "ENHANCE_YOUR_CALM",
    "INADEQUATE_SECURITY",
    "HTTP_1_1_REQUIRED",
];

pub(super) fn describe_http1(error: &http1::Error, trace: &Trace) -> Failure {
    match error {
        http1::Error::Io(error) => failure::broken(error, when(trace)),
        http1::Error::Malformed(error) => malformed(error, trace),
    }
}

/// Describes an error of an HTTP/2 exchange.
pub(crate) fn describe(error: &hyper::Error, trace: &Trace) -> Failure {
    let when = when(trace);
    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        if let Some(error) = cause.downcast_ref::<io::Error>() {
            return failure::broken(error, when);
        }
        if let Some(error) = cause.downcast_ref::<h2::Error>() {
            return http2(error, when);
        }
    }
    if error.is_incomplete_message() || error.is_canceled() || error.is_closed() {
        invalid(format!("connection closed {when}"))
    } else if error.is_parse() {
        invalid("invalid HTTP response headers").with_hint(CHECK_LOGS)
    } else {
        invalid(format!("request failed {when}"))
    }
}

/// Whether [`describe_http1`] found that the peer responded in another protocol.
pub(crate) fn is_not_http(failure: &Failure) -> bool {
    let start = Malformed::NotHttp(Vec::new()).to_string();
    let reason = failure.outcome.reason();
    reason.is_some_and(|reason| reason.text.starts_with(&start))
}

fn when(trace: &Trace) -> &'static str {
    match trace.status.is_some() || trace.phase() == Phase::Transfer {
        true => "before the body was complete",
        false => "before a response was received",
    }
}

fn invalid(text: impl Into<String>) -> Failure {
    Failure::down(ReasonCode::HttpProtocol, text)
}

fn malformed(error: &Malformed, trace: &Trace) -> Failure {
    let with_received = |bytes: &[u8]| {
        invalid(format!(
            "{error}; received {}",
            protocol::quote(bytes, &trace.secrets)
        ))
    };
    let is_encrypted = trace.phases.tls.is_some();
    match error {
        Malformed::NotHttp(bytes) => match Protocol::of(bytes) {
            Protocol::Http2 if is_encrypted => invalid(
                "the server supports only HTTP/2, but did not select it in the TLS handshake",
            )
            .with_hint("enable h2 in the server's ALPN settings, or enable HTTP/1.1"),
            Protocol::Http2 => {
                invalid("the server supports only HTTP/2 (h2c), but http:// checks use HTTP/1.1")
                    .with_hint(
                        "enable HTTP/1.1 or TLS on the server, or monitor it with --grpc or --tcp",
                    )
            }
            Protocol::Tls if !is_encrypted => {
                invalid("the server expects TLS on this port").with_hint("use https:// in the URL")
            }
            Protocol::Tls | Protocol::Http1 | Protocol::Unknown => with_received(bytes)
                .with_hint("check the port; to monitor another protocol, use --tcp with --expect"),
        },
        Malformed::StatusLine(bytes)
        | Malformed::ContentLength(bytes)
        | Malformed::ConflictingLengths(bytes)
        | Malformed::ChunkSize(bytes) => with_received(bytes),
        Malformed::HeadersTooLarge | Malformed::TooManyHeaders => {
            Failure::down(ReasonCode::HttpHeadersTooLarge, error.to_string())
        }
        Malformed::IncompleteHeaders => invalid(error.to_string()).with_hint(CHECK_LOGS),
        Malformed::ChunkLength | Malformed::FramingTooLarge | Malformed::OnlyInterim => {
            invalid(error.to_string())
        }
    }
}

fn http2(error: &h2::Error, when: &str) -> Failure {
    if let Some(error) = error.get_io() {
        return failure::broken(error, when);
    }
    let Some(reason) = error.reason().filter(|_| error.is_remote()) else {
        let size = HEADERS_MAX / 1024;
        return invalid(format!(
            "invalid HTTP/2 response, or its headers are larger than {size} KiB"
        ));
    };
    let code = u32::from(reason);
    let name = HTTP2_ERRORS.get(code as usize);
    let name = name.map_or_else(|| format!("error code {code}"), ToString::to_string);
    let scope = if error.is_go_away() {
        "connection"
    } else {
        "request"
    };
    let hint = match reason {
        Reason::ENHANCE_YOUR_CALM => {
            "check the server's rate limits, or increase the check interval"
        }
        _ => CHECK_LOGS,
    };
    invalid(format!(
        "the server aborted the HTTP/2 {scope} {when} ({name})"
    ))
    .with_hint(hint)
}
