//! Recognizes HTTP error responses that a reverse proxy sends in place of a gRPC response.

use std::fmt;

use tonic::Status;
use tonic::codegen::http::StatusCode;

/// An HTTP error response without a gRPC status. The coordinator never sends one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ProxyError(StatusCode);

impl ProxyError {
    /// The HTTP error that caused `status`, if any.
    ///
    /// tonic exposes the HTTP status only in its message, which has one form for an error page
    /// (decoded as if it were a gRPC frame) and another for an empty body.
    #[must_use]
    pub fn from_status(status: &Status) -> Option<Self> {
        const PAGE: &str = "protocol error: received message with invalid compression flag";
        const EMPTY: &str = "grpc-status header missing, mapped from HTTP status code ";
        let code = match status.message().strip_prefix(PAGE) {
            Some(rest) => rest.split_once("response with status: ")?.1,
            None => status.message().strip_prefix(EMPTY)?,
        };
        let code: StatusCode = code.get(..3)?.parse().ok()?;
        (!code.is_success()).then_some(Self(code))
    }

    #[must_use]
    pub const fn code(self) -> u16 {
        self.0.as_u16()
    }

    #[must_use]
    pub const fn hint(self) -> &'static str {
        match self.code() {
            401 | 403 => "check the proxy's access rules",
            413 => "remove the proxy's request size limit (nginx: client_max_body_size 0)",
            502..=504 => {
                "check that the coordinator is running and that the proxy connects to its gRPC \
                 port with TLS 1.3 (nginx: grpc_ssl_protocols TLSv1.3)"
            }
            _ => "check that this address forwards gRPC to the coordinator's gRPC port",
        }
    }
}

impl fmt::Display for ProxyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "a proxy or web server returned HTTP {} instead of a gRPC response",
            self.0
        )
    }
}
