//! Describes a request that got no response, without its URL, which may be a secret.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use vigilmon_common::address::Denied;
use vigilmon_common::notify::delivery::{Failure, FailureKind};
use vigilmon_common::proxy::Proxy;
use vigilmon_runtime::tls_failure::{TlsFailure, causes};

use super::{CONNECT_TIMEOUT, REQUEST_TIMEOUT};
use crate::channels::PUBLIC_URL_REMEDY;

const NETWORK: &str =
    "check the URL, and that the server is running and reachable from the coordinator";
const TRUST_REMEDY: &str = "to trust it, add the PEM certificate of the CA, or the self-signed \
    certificate, to the file in --channel-ca-file, and restart the coordinator";

/// Why a hostname has no address that a request can use.
#[derive(Debug, thiserror::Error)]
pub(super) enum LookupError {
    #[error("{0}")]
    Denied(Denied),
    #[error("cannot resolve {0}")]
    Unresolved(String),
    #[error("{0} does not resolve to a public address")]
    NotPublic(String),
}

/// The failure of a request, as `what failed: cause; remedy`.
pub fn of_request(error: &(dyn Error + 'static), proxy: Option<&Proxy>) -> Failure {
    match find::<LookupError>(error) {
        Some(LookupError::Denied(denied)) => return denied_failure(denied),
        // The cause may be a DNS outage.
        Some(lookup @ LookupError::NotPublic(_)) => {
            let text = format!("address not allowed: {lookup}; {PUBLIC_URL_REMEDY}");
            return Failure::unreachable(text);
        }
        Some(LookupError::Unresolved(_)) | None => {}
    }
    let request = find::<reqwest::Error>(error);
    let tls = TlsFailure::of(error, TRUST_REMEDY);
    let through = proxy
        .map(|proxy| format!(" (through proxy {proxy})"))
        .unwrap_or_default();
    let is_unsent = request.is_some_and(reqwest::Error::is_connect);
    if request.is_some_and(reqwest::Error::is_timeout) {
        return match is_unsent {
            true => connect_timeout(CONNECT_TIMEOUT),
            false => {
                Failure::transient(format!("no response within {}s", REQUEST_TIMEOUT.as_secs()))
            }
        };
    }
    let what = match tls.is_some() || is_unsent {
        true => "cannot connect",
        false => "request failed",
    };
    let (cause, remedy) = tls.map_or_else(|| describe(error), |tls| (tls.cause, tls.remedy));
    let text = format!("{what}: {cause}{through}; {remedy}");
    match is_unsent {
        true => Failure::unreachable(text),
        false => Failure::transient(text),
    }
}

pub(super) fn connect_timeout(limit: Duration) -> Failure {
    let seconds = limit.as_secs();
    Failure::unreachable(format!("cannot connect within {seconds}s; {NETWORK}"))
}

/// The name may resolve to another address soon, or the operator may allow the address.
pub(super) fn denied_failure(denied: &Denied) -> Failure {
    Failure::new(
        FailureKind::ConfigError,
        format!("address not allowed: {denied}"),
    )
}

/// The cause and the remedy of an error that is not about TLS.
fn describe(error: &(dyn Error + 'static)) -> (String, &'static str) {
    const SCHEME: &str = "check the scheme and the port of the URL, and the server's log";
    if let Some(lookup) = find::<LookupError>(error) {
        return (
            lookup.to_string(),
            "check the hostname of the URL and the coordinator's DNS settings",
        );
    }
    let http = find::<hyper::Error>(error);
    if http.is_some_and(hyper::Error::is_parse) {
        return ("the response is not valid HTTP".to_owned(), SCHEME);
    }
    let io = causes(error)
        .filter_map(|it| it.downcast_ref::<io::Error>())
        .last();
    let is_closed = matches!(
        io.map(io::Error::kind),
        Some(ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe)
    );
    if is_closed || http.is_some() {
        return (
            "the server closed the connection without a complete response".to_owned(),
            SCHEME,
        );
    }
    // The system's text, such as `Connection refused (os error 111)`.
    let text = io.map_or_else(
        || "the request could not be sent".to_owned(),
        ToString::to_string,
    );
    let text = text.split(" (os error").next().unwrap_or_default();
    (text.to_lowercase(), NETWORK)
}

fn find<'a, T: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a T> {
    causes(error).find_map(|it| it.downcast_ref::<T>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_lookup_names_the_host() {
        let error = io::Error::other(LookupError::Unresolved("hooks.test".to_owned()));
        let text = of_request(&error, None).text;
        assert!(
            text.contains(": cannot resolve hooks.test; check"),
            "{text}"
        );
    }
}
