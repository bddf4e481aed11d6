//! Error responses: `{"message": …, "errors": {key: [text]}}`.

use std::collections::BTreeMap;

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderName, StatusCode};
use serde::Serialize;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::mask_tokens;
use vigilmon_common::text::truncate_after;

use super::hints;
use crate::api::{ApiError, Object};

/// Limits on an error response, which repeats parts of the request.
pub(super) const PROBLEMS_MAX: usize = 1000;
const TEXT_CHARS_MAX: usize = 1000;
/// The usual time for a failover or for a stream to be released.
const RETRY_AFTER_SECONDS: u64 = 2;

#[derive(Debug)]
pub(super) struct Failure {
    status: StatusCode,
    header: Option<Box<(HeaderName, String)>>,
    body: ErrorBody,
}

#[derive(Debug, Serialize)]
struct ErrorBody {
    message: String,
    errors: BTreeMap<String, Vec<String>>,
}

impl Failure {
    pub(super) fn new(status: StatusCode, message: impl AsRef<str>) -> Self {
        Self {
            status,
            header: None,
            body: ErrorBody {
                message: printable(message.as_ref()),
                errors: BTreeMap::new(),
            },
        }
    }

    pub(super) fn field(key: &str, message: &str, remedy: &str) -> Self {
        let mut problems = Problems::none();
        problems.add(key, message, remedy);
        Self::invalid(&problems)
    }

    pub(super) const fn status(&self) -> StatusCode {
        self.status
    }

    pub(super) fn message(&self) -> &str {
        &self.body.message
    }

    /// The body of its response.
    pub(super) fn to_json(&self) -> String {
        serde_json::json!(self.body).to_string()
    }

    pub(super) fn header(self, name: HeaderName, value: String) -> Self {
        let header = Some(Box::new((name, value)));
        Self { header, ..self }
    }

    pub(super) fn retry_after(self, seconds: u64) -> Self {
        self.header(RETRY_AFTER, seconds.to_string())
    }

    fn invalid(problems: &Problems) -> Self {
        let problems = problems.as_slice();
        let mut message = String::new();
        let mut errors = BTreeMap::<_, Vec<_>>::new();
        for problem in problems.iter().take(PROBLEMS_MAX) {
            let key = match problem.field.as_str() {
                "" => "\"\"".to_owned(),
                key => printable(key),
            };
            let text = printable(&with_hint(&problem.message, &problem.remedy));
            if message.is_empty() {
                message = format!("{key}: {text}");
            }
            errors.entry(key).or_default().push(text);
        }
        if problems.len() > 1 {
            let more = pluralize(problems.len() - 1, "more error");
            let cut = if problems.len() < PROBLEMS_MAX {
                ""
            } else {
                "at least "
            };
            message = format!("{message} (and {cut}{more})");
        }
        Self {
            status: StatusCode::UNPROCESSABLE_ENTITY,
            header: None,
            body: ErrorBody { message, errors },
        }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let new = |status, hint: &str| Self::new(status, with_hint(&error.to_string(), hint));
        match &error {
            ApiError::Invalid(problems) => Self::invalid(problems),
            ApiError::Exists { .. } => new(StatusCode::UNPROCESSABLE_ENTITY, ""),
            ApiError::CursorOutOfRange { message, oldest } => {
                let remedy =
                    format!("to continue at the nearest event, resume from cursor {oldest}");
                Self::field("cursor", message, &remedy)
            }
            ApiError::NotFound { .. } | ApiError::Unimplemented(_) => {
                new(StatusCode::NOT_FOUND, "")
            }
            ApiError::Conflict {
                object: Object::Configuration,
                ..
            } => Self::new(
                StatusCode::CONFLICT,
                "the configuration was modified concurrently; if the request has an `etag`, plan \
                 again and use the new one, and otherwise repeat the request",
            ),
            ApiError::Conflict { .. } => Self::new(
                StatusCode::CONFLICT,
                format!("{error} with its current `etag`"),
            ),
            ApiError::Rejected { hint, .. } => new(StatusCode::CONFLICT, hint),
            ApiError::Unauthenticated(_) => new(StatusCode::UNAUTHORIZED, "")
                .header(WWW_AUTHENTICATE, "Bearer realm=\"vigilmon\"".to_owned()),
            ApiError::Denied { hint, .. } => new(StatusCode::FORBIDDEN, hint),
            ApiError::Exhausted(_) => {
                new(StatusCode::TOO_MANY_REQUESTS, "").retry_after(RETRY_AFTER_SECONDS)
            }
            ApiError::Unavailable(_) => {
                new(StatusCode::SERVICE_UNAVAILABLE, "").retry_after(RETRY_AFTER_SECONDS)
            }
            ApiError::Internal(_) => {
                tracing::error!(%error, "request to the REST API failed");
                new(StatusCode::INTERNAL_SERVER_ERROR, "")
            }
        }
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let header = self.header.map(|header| [*header]);
        (self.status, header, Json(self.body)).into_response()
    }
}

fn with_hint(message: &str, hint: &str) -> String {
    match hint {
        "" => hints::message(message),
        hint => format!("{}; {}", hints::message(message), hints::remedy(hint)),
    }
}

/// Masks tokens and limits the length.
fn printable(text: &str) -> String {
    truncate_after(&mask_tokens(text), TEXT_CHARS_MAX).into_owned()
}
