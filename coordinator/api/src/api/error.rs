//! The errors of the API layer. Each server maps them to its own status codes.

use std::collections::HashSet;

use vigilmon_common::problem::Problems;
use vigilmon_common::project::Suspended;
use vigilmon_common::redact;
use vigilmon_engine::engine;
use vigilmon_engine::engine::{CommandError, Object, Throttled};
use vigilmon_store::StoreError;

use super::etag;

pub type Result<T, E = ApiError> = std::result::Result<T, E>;

#[derive(Clone, Debug, thiserror::Error)]
pub enum ApiError {
    /// Fields are malformed or refer to objects that do not exist.
    #[error("{0}")]
    Invalid(Problems),
    #[error("{message}")]
    NotFound {
        object: Object,
        reference: String,
        message: String,
    },
    /// The name is in use.
    #[error("{} `{name}` already exists", object.as_str())]
    Exists { object: Object, name: String },
    /// The etag is stale.
    #[error("{} `{reference}` was modified concurrently; reload it and try again", object.as_str())]
    Conflict { object: Object, reference: String },
    /// The current state does not allow the request. `hint` may be empty.
    #[error("{message}")]
    Rejected { message: String, hint: String },
    #[error("{0}")]
    Unauthenticated(&'static str),
    /// The caller lacks the role, or selected another project.
    #[error("{message}")]
    Denied { message: String, hint: &'static str },
    /// An event stream cannot resume from the cursor. `oldest` is the nearest valid one.
    #[error("{message}")]
    CursorOutOfRange { message: String, oldest: String },
    /// A rate limit, or a limit on concurrent use, is reached.
    #[error("{0}")]
    Exhausted(String),
    /// The coordinator is stopping, or a store has failed.
    #[error("{0}")]
    Unavailable(String),
    /// The method is not enabled on this coordinator.
    #[error("{0}")]
    Unimplemented(&'static str),
    #[error("{0}")]
    Internal(String),
}

impl ApiError {
    /// Appends a hint to a `NotFound` error. Other errors are returned unchanged.
    pub(super) fn with_hint(mut self, hint: &str) -> Self {
        if let Self::NotFound { message, .. } = &mut self {
            *message = format!("{message}; {hint}");
        }
        self
    }
}

impl From<Suspended> for ApiError {
    fn from(Suspended { message }: Suspended) -> Self {
        Self::Denied {
            message,
            hint: Suspended::HINT,
        }
    }
}

impl From<CommandError> for ApiError {
    fn from(error: CommandError) -> Self {
        let message = error.to_string();
        match error {
            CommandError::Invalid(problems) => Self::Invalid(problems),
            CommandError::NotFound { object, reference } => not_found(object, &reference),
            CommandError::Exists { object, name } => Self::Exists { object, name },
            CommandError::Conflict { object, reference } => Self::Conflict { object, reference },
            CommandError::Rejected { message, hint } => Self::Rejected { message, hint },
            CommandError::Unavailable(_) => Self::Unavailable(message),
        }
    }
}

impl From<Throttled> for ApiError {
    fn from(throttled: Throttled) -> Self {
        Self::Exhausted(throttled.to_string())
    }
}

impl From<Problems> for ApiError {
    fn from(problems: Problems) -> Self {
        Self::Invalid(problems)
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        CommandError::Unavailable(error.to_string()).into()
    }
}

pub(super) fn invalid_field(field: &str, message: &str, remedy: &str) -> ApiError {
    let mut problems = Problems::none();
    problems.add(field, message, remedy);
    problems.into()
}

/// A required field is missing.
pub(super) fn absent(field: &str) -> ApiError {
    invalid_field(field, "must be set", "")
}

pub(super) fn required<T>(value: Option<T>, field: &str) -> Result<T> {
    value.ok_or_else(|| absent(field))
}

pub(super) fn rejected(message: impl Into<String>, hint: &str) -> ApiError {
    ApiError::Rejected {
        message: message.into(),
        hint: hint.to_owned(),
    }
}

/// The object does not exist. A token that was passed as the reference is not echoed.
pub fn not_found(object: Object, reference: &str) -> ApiError {
    const ECHOED_CHARS_MAX: usize = 200;
    let kind = object.as_str();
    let (reference, message) = if redact::contains_token(reference) {
        let message = format!(
            "expected the ID or name of the {kind}, but got a token; use the `list` command to find \
             the ID"
        );
        (String::new(), message)
    } else {
        let reference: String = reference.chars().take(ECHOED_CHARS_MAX).collect();
        let message = format!("{kind} `{reference}` does not exist");
        (reference, message)
    };
    ApiError::NotFound {
        object,
        reference,
        message,
    }
}

/// Fails if the etag is set and is not the current one.
pub(super) fn check_etag(
    expected: &str,
    version: u64,
    object: Object,
    reference: &str,
) -> Result<()> {
    Ok(engine::check_etag(
        etag(expected),
        version,
        object,
        reference,
    )?)
}

/// Adds the problems of a validation to those of the conversion that preceded it. A field that could
/// not be converted was left out, so the validation's problems with that field are dropped.
pub fn merge_problems<T>(
    mut problems: Problems,
    validated: Result<T, impl Into<ApiError>>,
) -> Problems {
    if let Err(ApiError::Invalid(found)) = validated.map_err(Into::into) {
        let known: HashSet<String> = problems
            .as_slice()
            .iter()
            .map(|it| it.field.clone())
            .collect();
        for problem in found
            .as_slice()
            .iter()
            .filter(|it| !known.contains(&it.field))
        {
            problems.extend(problem.clone().into());
        }
    }
    problems
}

/// Fails if the conversion had problems or the validation failed. See [`merge_problems`].
pub fn combine_problems<T>(
    problems: Problems,
    validated: Result<T, impl Into<ApiError>>,
) -> Result<()> {
    if problems.is_empty() {
        return validated.map(drop).map_err(Into::into);
    }
    Err(merge_problems(problems, validated).into())
}
