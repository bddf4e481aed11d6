//! Compiles regular expressions for assertions, with linear matching time and bounded memory.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::text::excerpt;

/// Longest expression, in bytes.
pub const PATTERN_MAX: usize = 1024;
/// Largest compiled expression, in bytes; a monitor holds it for as long as it is assigned.
const COMPILED_MAX: usize = 256 * 1024;
/// Largest cache of a matcher, in bytes.
const CACHE_MAX: usize = 512 * 1024;

/// A compiled regular expression. Equality compares the source text. Clones share the matcher's cache.
#[derive(Clone)]
pub struct Pattern(Arc<regex::Regex>);

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidPattern {
    #[error("the regular expression is longer than {PATTERN_MAX} bytes")]
    TooLong,
    #[error(
        "`{0}` requires too much memory; use smaller repetition counts, and `[0-9A-Za-z_]` instead of any `\\w`"
    )]
    TooLarge(String),
    #[error("`{0}` is not a valid regular expression: {1}")]
    Syntax(String, String),
}

impl InvalidPattern {
    pub(super) fn syntax(text: &str, report: &str) -> Self {
        // The last line has the cause. The preceding lines show the position.
        let last = report.lines().last().unwrap_or_default();
        let cause = last.trim().trim_start_matches("error: ").to_owned();
        Self::Syntax(excerpt(text), cause)
    }
}

impl Pattern {
    /// Compiles a regular expression.
    ///
    /// # Errors
    /// The expression is invalid or too large.
    pub fn parse(text: &str) -> Result<Self, InvalidPattern> {
        Self::check_length(text)?;
        Self::compile(text, text)
    }

    pub(super) const fn check_length(text: &str) -> Result<(), InvalidPattern> {
        match text.len() {
            0..=PATTERN_MAX => Ok(()),
            _ => Err(InvalidPattern::TooLong),
        }
    }

    /// Compiles `source`, which contains the user's `text`.
    pub(super) fn compile(text: &str, source: &str) -> Result<Self, InvalidPattern> {
        regex::RegexBuilder::new(source)
            .size_limit(COMPILED_MAX)
            .dfa_size_limit(CACHE_MAX)
            .build()
            .map(|regex| Self(Arc::new(regex)))
            .map_err(|error| {
                if matches!(error, regex::Error::CompiledTooBig(_)) {
                    return InvalidPattern::TooLarge(excerpt(text));
                }
                InvalidPattern::syntax(text, &error.to_string())
            })
    }

    /// The expression as written.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Whether the expression matches anywhere in `text`.
    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text)
    }

    pub(crate) fn has_group(&self) -> bool {
        self.0.captures_len() > 1
    }

    /// The position of group 1 in the first match.
    pub(crate) fn first_group(&self, text: &str) -> Option<Range<usize>> {
        Some(self.0.captures(text)?.get(1)?.range())
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Pattern {}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_expression_over_the_memory_limit_is_rejected() {
        assert_matches!(
            Pattern::parse("(a{1000}){1000}"),
            Err(InvalidPattern::TooLarge(_))
        );
        assert_eq!(
            Pattern::parse(&"a".repeat(2000)),
            Err(InvalidPattern::TooLong)
        );
        assert!(Pattern::parse(&"(".repeat(1000)).is_err());
    }

    /// Stored monitors contain such expressions, so an update of `regex` must not enlarge them.
    #[test]
    fn an_expression_just_below_the_memory_limit_is_accepted() {
        Pattern::parse(r"\w{5}(?s:.){12}").unwrap();
    }

    #[test]
    fn a_syntax_error_is_reported_in_one_line() {
        let error = Pattern::parse("ok(").unwrap_err().to_string();
        assert_eq!(
            error,
            "`ok(` is not a valid regular expression: unclosed group"
        );
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text in ".{0,60}", body in ".{0,60}") {
            if let Ok(pattern) = Pattern::parse(&text) {
                let _ = pattern.is_match(&body);
            }
        }
    }
}
