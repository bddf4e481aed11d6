//! Validation errors, each with a field, a message and a fix.
//!
//! Validation collects all errors, so that the user can fix them in one pass.

use std::fmt;

/// A validation error.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Problem {
    /// The field as the user spells it, such as `http.url` or `timeout`.
    pub field: String,
    /// The value and the error: `"30x" is not a valid duration`.
    pub message: String,
    /// The suggested fix, such as `use 500ms, 5s, 1h30m`. May be empty.
    pub remedy: String,
    /// Whether the value refers to something that does not exist, such as an unknown region, rather
    /// than being malformed. The CLI uses a different exit code for this.
    pub dangling: bool,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message)?;
        if !self.remedy.is_empty() {
            write!(f, "; {}", self.remedy)?;
        }
        Ok(())
    }
}

/// All validation errors of an input. Empty if the input is valid.
#[derive(Clone, Debug, Default, Eq, PartialEq, thiserror::Error)]
#[error("{}", .list.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct Problems {
    list: Vec<Problem>,
}

impl Problems {
    #[must_use]
    pub const fn none() -> Self {
        Self { list: Vec::new() }
    }

    /// Records a malformed value.
    pub fn add(
        &mut self,
        field: impl Into<String>,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        self.list.push(Problem {
            field: field.into(),
            message: message.into(),
            remedy: remedy.into(),
            dangling: false,
        });
    }

    /// Records a reference to something that does not exist.
    pub fn add_dangling(
        &mut self,
        field: impl Into<String>,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        self.add(field, message, remedy);
        if let Some(last) = self.list.last_mut() {
            last.dangling = true;
        }
    }

    /// Appends `other`, nesting its field names under `prefix`.
    pub fn extend_with_prefix(&mut self, prefix: &str, other: Self) {
        self.list.extend(other.list.into_iter().map(|p| Problem {
            field: format!("{prefix}.{}", p.field),
            ..p
        }));
    }

    pub fn extend(&mut self, other: Self) {
        self.list.extend(other.list);
    }

    /// Discards the problems of a field.
    pub fn remove(&mut self, field: &str) {
        self.list.retain(|problem| problem.field != field);
    }

    /// Returns `value` if there are no problems.
    ///
    /// # Errors
    /// At least one problem was recorded.
    pub fn or<T>(self, value: T) -> Result<T, Self> {
        if self.list.is_empty() {
            Ok(value)
        } else {
            Err(self)
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    #[must_use]
    pub fn as_slice(&self) -> &[Problem] {
        &self.list
    }
}

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self {
            list: vec![problem],
        }
    }
}

/// A value that is not one of the allowed keywords.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("invalid value `{value}` (expected {allowed})")]
pub struct InvalidKeyword {
    pub value: String,
    pub allowed: &'static str,
}
