//! The CLI's error type and exit codes, and the conversion from gRPC statuses.

use tonic::{Code, Status};
use tonic_types::{FieldViolation, StatusExt};
use vigilmon_proto::keys;
use vigilmon_proto::proxy::ProxyError;

/// Exit codes; scripts rely on them.
pub(crate) mod exit {
    pub(crate) const DONE: u8 = 0;
    /// The request was rejected or failed.
    pub(crate) const FAILED: u8 = 1;
    /// Invalid command line.
    pub(crate) const USAGE: u8 = 2;
    pub(crate) const NOT_FOUND: u8 = 3;
    /// The coordinator cannot be reached.
    pub(crate) const UNREACHABLE: u8 = 4;
    /// Authentication failed or permission was denied.
    pub(crate) const DENIED: u8 = 5;
}

#[derive(Debug)]
pub(crate) struct Failure {
    /// The exit code.
    pub(crate) code: u8,
    /// One line per error.
    pub(crate) messages: Vec<String>,
    /// The fix for the message with the same index. May be shorter than `messages`.
    pub(crate) remedies: Vec<String>,
    /// A fix for the failure as a whole, or empty.
    pub(crate) hint: String,
}

impl Failure {
    pub(crate) fn new(code: u8, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            code,
            messages: vec![message.into()],
            remedies: Vec::new(),
            hint: hint.into(),
        }
    }

    pub(crate) fn usage(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(exit::USAGE, message, hint)
    }

    /// An invalid field, reported under the flag that sets it.
    pub(crate) fn of_field(field: &str, message: &str, remedy: &str) -> Self {
        Self::new(exit::FAILED, format!("{}: {message}", flag(field)), remedy)
    }

    /// Reports the problems of a request field under `name`, for a field without a flag of its name.
    pub(crate) fn rename_field(mut self, field: &str, name: &str) -> Self {
        let prefix = format!("{}:", flag(field));
        for message in &mut self.messages {
            if let Some(problem) = message.strip_prefix(&prefix) {
                *message = format!("{name}:{problem}");
            }
        }
        self
    }

    /// Appends another failure. A hint that they share is printed once.
    pub(crate) fn and(mut self, next: Self) -> Self {
        self.remedies.resize(self.messages.len(), String::new());
        if self.hint != next.hint
            && let Some(last) = self.remedies.last_mut().filter(|it| it.is_empty())
        {
            *last = self.hint;
        }
        self.messages.extend(next.messages);
        self.remedies.extend(next.remedies);
        self.hint = next.hint;
        self
    }
}

/// Whether the coordinator has an RPC, given its response to a request with an empty name.
pub(crate) fn is_implemented<T>(response: Result<T, Status>) -> Result<bool, Failure> {
    let Err(status) = response else {
        return Ok(true);
    };
    match status.code() {
        Code::NotFound | Code::InvalidArgument => Ok(true),
        Code::Unimplemented => Ok(false),
        _ => Err(status.into()),
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        if let Some(error) = ProxyError::from_status(&status) {
            let code = match error.code() {
                401 | 403 => exit::DENIED,
                413 => exit::FAILED,
                _ => exit::UNREACHABLE,
            };
            return Self::new(code, error.to_string(), error.hint());
        }
        // tonic's response to an unknown RPC has no message.
        if status.code() == Code::Unimplemented && status.message().is_empty() {
            let message = "the coordinator is too old for this command";
            return Self::new(exit::FAILED, message, "upgrade the coordinator");
        }
        let details = status.get_error_details();
        let hint = details
            .error_info()
            .and_then(|info| info.metadata.get("hint").cloned())
            .unwrap_or_default();
        let fields = details.bad_request().map(|bad| &bad.field_violations);
        let (mut messages, remedies): (Vec<_>, Vec<_>) =
            fields.into_iter().flatten().map(split_violation).unzip();
        if messages.is_empty() {
            messages.push(status.message().to_owned());
        }
        let (code, hint) = match status.code() {
            Code::NotFound => (exit::NOT_FOUND, hint),
            Code::Unauthenticated => (
                exit::DENIED,
                "specify a valid token with --token or in the context file".to_owned(),
            ),
            Code::PermissionDenied => (exit::DENIED, hint),
            Code::Unavailable | Code::DeadlineExceeded => (exit::UNREACHABLE, hint),
            _ => (exit::FAILED, hint),
        };
        Self {
            code,
            messages,
            remedies,
            hint,
        }
    }
}

/// Splits a violation into its message and its remedy, which the description repeats at its end.
fn split_violation(field: &FieldViolation) -> (String, String) {
    let remedy = field.localized_message.as_ref();
    let remedy = remedy
        .map(|remedy| remedy.message.as_str())
        .unwrap_or_default();
    let end = format!("; {remedy}");
    let (message, remedy) = match field.description.strip_suffix(&end) {
        Some(message) if !remedy.is_empty() => (message, remedy),
        _ => (field.description.as_str(), ""),
    };
    (
        format!("{}: {message}", flag(&field.field)),
        remedy.to_owned(),
    )
}

/// Converts a field path to the flag that sets the field.
fn flag(field: &str) -> String {
    if field.starts_with("--") || field == "name" || field.is_empty() {
        return field.to_owned();
    }
    let (path, index) = field.split_at(field.find('[').unwrap_or(field.len()));
    let flag = match (path, keys::flag_of(path)) {
        ("http.url", _) => "--http (url)".to_owned(),
        ("page_token", _) => "--cursor".to_owned(),
        (_, Some(flag)) => flag.name().to_owned(),
        (_, None) => format!("--{}", path.replace('_', "-")),
    };
    flag + index
}

#[cfg(test)]
mod tests {
    use std::future::{Ready, ready};
    use std::task::{Context, Poll};

    use tonic::codegen::{Service, http};
    use tonic_types::{ErrorDetails, FieldViolation, LocalizedMessage};
    use vigilmon_proto::v1::GetMonitorRequest;
    use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;

    use super::*;

    /// Returns this HTTP status and body for every request.
    struct Proxy(u16, &'static str);

    impl<B> Service<http::Request<B>> for Proxy {
        type Response = http::Response<String>;
        type Error = !;
        type Future = Ready<Result<Self::Response, !>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, _: http::Request<B>) -> Self::Future {
            let response = http::Response::builder().status(self.0);
            ready(Ok(response.body(self.1.to_owned()).unwrap()))
        }
    }

    /// Uses the real client, so that a change in tonic's messages fails this test.
    #[tokio::test]
    async fn an_http_error_from_a_proxy_is_reported_as_such() {
        for (status, code, hint) in [
            (502, exit::UNREACHABLE, "grpc_ssl_protocols"),
            (404, exit::UNREACHABLE, "forwards gRPC"),
            (413, exit::FAILED, "client_max_body_size"),
            (403, exit::DENIED, "access rules"),
        ] {
            for body in ["<html>error</html>", ""] {
                let mut client = MonitorServiceClient::new(Proxy(status, body));
                let response = client.get_monitor(GetMonitorRequest::default()).await;
                let failure = Failure::from(response.unwrap_err());
                let expected = format!("a proxy or web server returned HTTP {status} ");
                assert!(failure.messages[0].starts_with(&expected), "{failure:?}");
                assert!(failure.hint.contains(hint), "{failure:?}");
                assert_eq!(failure.code, code, "{failure:?}");
            }
        }
    }

    #[test]
    fn every_invalid_field_is_reported_under_its_flag() {
        let mut first = FieldViolation::new("http.expect_status", "`2x` is no status; say 2xx");
        first.localized_message = Some(LocalizedMessage {
            locale: "en".to_owned(),
            message: "say 2xx".to_owned(),
        });
        let fields = vec![
            first,
            FieldViolation::new("timeout", "30s is longer than every 10s"),
        ];
        let details = ErrorDetails::with_bad_request(fields);
        let failure: Failure =
            Status::with_error_details(Code::InvalidArgument, "wrong", details).into();
        assert_eq!(failure.code, exit::FAILED);
        let message = [
            "--expect-status: `2x` is no status",
            "--timeout: 30s is longer than every 10s",
        ];
        assert_eq!(failure.messages, message);
        assert_eq!(failure.remedies, ["say 2xx", ""]);
    }

    #[test]
    fn status_page_entries_are_not_reported_as_a_matcher_flag() {
        let failure = Failure::of_field("monitors", "shows nothing", "");
        assert_eq!(failure.messages, ["--monitors: shows nothing"]);
        let failure = Failure::of_field("monitor", "does not exist", "");
        assert_eq!(failure.messages, ["--monitor: does not exist"]);
    }

    #[test]
    fn an_unknown_rpc_is_reported_as_an_old_coordinator() {
        let failure = Failure::from(Status::unimplemented(""));
        assert!(failure.messages[0].contains("too old"), "{failure:?}");
        assert_eq!(failure.code, exit::FAILED);
        let explained = Failure::from(Status::unimplemented("not in this mode"));
        assert_eq!(explained.messages, ["not in this mode"]);
    }

    #[test]
    fn each_status_has_its_exit_code() {
        let code = |code| Failure::from(Status::new(code, "x")).code;
        assert_eq!(code(Code::NotFound), 3);
        assert_eq!(code(Code::Unavailable), 4);
        assert_eq!(code(Code::Unauthenticated), 5);
        assert_eq!(code(Code::PermissionDenied), 5);
        assert_eq!(code(Code::FailedPrecondition), 1);
        assert_eq!(code(Code::AlreadyExists), 1);
    }
}
