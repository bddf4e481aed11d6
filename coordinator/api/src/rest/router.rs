//! Finds the operation for the method and path of a request.

use http::header::ALLOW;
use http::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::error::Failure;
use super::operation::{Operation, parameter_name};
use super::routes::PREFIX;

/// The operation, and the decoded values of its path parameters. A trailing slash is ignored, and
/// HEAD is treated as GET.
pub(super) fn find(
    method: &Method,
    path: &str,
) -> Result<(&'static Operation, Vec<String>), Failure> {
    let path = path.trim_prefix(PREFIX);
    let path = path.trim_suffix('/');
    let verb = match *method {
        Method::HEAD => "GET",
        _ => method.as_str(),
    };
    let mut allowed = Vec::new();
    for operation in Operation::all() {
        if !matches(operation.route.path, path) {
            continue;
        }
        if operation.route.verb.as_str() == verb {
            return Ok((operation, parameters(operation.route.path, path)));
        }
        allowed.push(operation.route.verb.as_str());
    }
    if allowed.is_empty() {
        let message = "unknown API path; all paths start with /api/v1, and /api/docs lists them";
        return Err(Failure::new(StatusCode::NOT_FOUND, message));
    }
    let allowed = allowed.join(", ");
    let message = format!("this path does not support {verb:.20}; it supports {allowed}");
    let failure = Failure::new(StatusCode::METHOD_NOT_ALLOWED, message);
    Err(failure.header(ALLOW, allowed))
}

fn matches(pattern: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    let all_match = pattern.split('/').all(|expected| match segments.next() {
        Some(segment) if parameter_name(expected).is_some() => !segment.is_empty(),
        segment => segment == Some(expected),
    });
    all_match && segments.next().is_none()
}

fn parameters(pattern: &str, path: &str) -> Vec<String> {
    let segments = pattern.split('/').zip(path.split('/'));
    segments
        .filter(|(expected, _)| parameter_name(expected).is_some())
        .map(|(_, segment)| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect()
}
