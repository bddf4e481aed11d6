//! Maps API errors to gRPC statuses, with the details that clients act on.
//!
//! Statuses travel in headers, which clients limit to a few kilobytes, so lists and texts are truncated.

use std::collections::HashMap;

use tonic::{Code, Status};
use tonic_types::{ErrorDetails, FieldViolation, LocalizedMessage, StatusExt};
use vigilmon_api::api::{ApiError, Object};
use vigilmon_common::problem::Problems;
use vigilmon_common::text::truncate;

/// Maximum number of field violations in one status.
const FIELDS_MAX: usize = 16;
/// Maximum length of a field's text, in bytes.
const FIELD_TEXT_MAX: usize = 300;
/// A few violations share this many bytes instead, so that a remedy can list the valid values.
const SHARED_TEXT_MAX: usize = 1500;
/// Maximum length of a status message, in bytes.
const MESSAGE_MAX: usize = 1000;
const DOMAIN: &str = "vigilmon";

pub(super) fn status(error: impl Into<ApiError>) -> Status {
    to_status(error.into())
}

pub(super) fn unauthenticated(text: &'static str) -> Status {
    status(ApiError::Unauthenticated(text))
}

pub(super) fn denied(message: String, hint: &'static str) -> Status {
    status(ApiError::Denied { message, hint })
}

fn to_status(error: ApiError) -> Status {
    let (code, details) = match &error {
        ApiError::Invalid(problems) => bad_request(problems),
        ApiError::NotFound {
            object, reference, ..
        } => (Code::NotFound, resource(*object, reference)),
        ApiError::Exists { object, name } => (Code::AlreadyExists, resource(*object, name)),
        ApiError::Conflict { object, reference } => (Code::Aborted, resource(*object, reference)),
        ApiError::Rejected { hint, .. } => {
            (Code::FailedPrecondition, info("REFUSED", &[("hint", hint)]))
        }
        ApiError::Denied { hint, .. } => {
            (Code::PermissionDenied, info("DENIED", &[("hint", hint)]))
        }
        ApiError::CursorOutOfRange { oldest, .. } => {
            let hint = format!("resume from cursor {oldest} (the nearest valid one)");
            (
                Code::OutOfRange,
                info("CURSOR", &[("oldest", oldest), ("hint", &hint)]),
            )
        }
        ApiError::Unauthenticated(text) => return Status::unauthenticated(*text),
        ApiError::Unimplemented(text) => return Status::unimplemented(*text),
        ApiError::Exhausted(text) => return Status::resource_exhausted(text),
        ApiError::Unavailable(text) => return Status::unavailable(truncate(text, MESSAGE_MAX)),
        ApiError::Internal(text) => return Status::internal(truncate(text, MESSAGE_MAX)),
    };
    Status::with_error_details(code, truncate(&error.to_string(), MESSAGE_MAX), details)
}

/// The code is `FAILED_PRECONDITION` if every problem is a reference to a missing object.
fn bad_request(problems: &Problems) -> (Code, ErrorDetails) {
    let all = problems.as_slice();
    let dangling = !all.is_empty() && all.iter().all(|problem| problem.dangling);
    let code = if dangling {
        Code::FailedPrecondition
    } else {
        Code::InvalidArgument
    };
    let text_max = FIELD_TEXT_MAX.max(SHARED_TEXT_MAX / all.len().max(1));
    let violations = all.iter().take(FIELDS_MAX).map(|problem| {
        let text = match problem.remedy.as_str() {
            "" => problem.message.clone(),
            remedy => format!("{}; {remedy}", problem.message),
        };
        // The CLI prints the remedy on its own line.
        let remedy = (!problem.remedy.is_empty()).then(|| LocalizedMessage {
            locale: "en".to_owned(),
            message: truncate(&problem.remedy, text_max).into_owned(),
        });
        FieldViolation {
            field: truncate(&problem.field, FIELD_TEXT_MAX).into_owned(),
            description: truncate(&text, text_max).into_owned(),
            reason: String::new(),
            localized_message: remedy,
        }
    });
    let mut details = ErrorDetails::with_bad_request(violations.collect::<Vec<_>>());
    if dangling {
        details.set_error_info("DANGLING_REFERENCE", DOMAIN, HashMap::new());
    }
    (code, details)
}

/// An `ErrorInfo` with the metadata that is not empty.
fn info(reason: &str, metadata: &[(&str, &str)]) -> ErrorDetails {
    let metadata = metadata.iter().filter(|(_, value)| !value.is_empty());
    let metadata: HashMap<_, _> = metadata
        .map(|(key, value)| {
            (
                (*key).to_owned(),
                truncate(value, FIELD_TEXT_MAX).into_owned(),
            )
        })
        .collect();
    ErrorDetails::with_error_info(reason, DOMAIN, metadata)
}

fn resource(object: Object, reference: &str) -> ErrorDetails {
    ErrorDetails::with_resource_info(object.as_str(), truncate(reference, FIELD_TEXT_MAX), "", "")
}
