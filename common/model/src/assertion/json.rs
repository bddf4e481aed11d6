//! JSON assertions: `PATH OP VALUE`, such as `$.status == "ok"`.
//!
//! PATH is RFC 9535, OP is the last operator outside brackets and quotes, and VALUE is a JSON
//! literal. `length` before a comparison compares the size of a node instead of its value. An
//! assertion holds when the path selects at least one node and every node satisfies it, except that
//! `missing` holds when the path selects none.

mod compare;
mod diagnosis;
pub(super) mod document;
mod evaluate;
mod functions;
mod number;

use std::fmt;

use serde_json::Value;
use serde_json_path::JsonPath;

use super::path_guard::{self, RejectedPath};
use super::{InvalidPattern, Pattern};
use crate::redact::SentSecrets;

/// Longest assertion, in bytes: a path, an operator and a value.
pub const JSON_ASSERTION_MAX: usize = path_guard::PATH_MAX + 1024;

/// A parsed assertion. Equality compares the path, operator and value.
#[derive(Clone)]
pub struct JsonAssertion {
    text: String,
    /// Where the path ends and where the value starts in `text`.
    path_end: usize,
    literal_start: usize,
    path: JsonPath,
    /// Whether `op` compares the length of a node.
    is_length: bool,
    op: JsonOp,
    value: Value,
    /// The compiled value of `matches`.
    pattern: Option<Pattern>,
}

/// The operator that every selected node must satisfy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum JsonOp {
    /// Equal to the value. A number equals a string that contains the same number.
    Equal,
    /// Comparable with the value, and different from it.
    NotEqual,
    /// Less. Numbers are compared numerically, even inside strings.
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    /// Contains the value as a substring, array element or object key.
    Contains,
    /// Satisfied by any node.
    Exists,
    /// A string that the regular expression matches somewhere.
    Matches,
    /// Equal to an element of the value, which is an array.
    In,
    /// Satisfied by no node, so the path must select nothing.
    Missing,
}

impl JsonOp {
    const fn is_comparison(self) -> bool {
        match self {
            Self::Equal
            | Self::NotEqual
            | Self::Less
            | Self::LessOrEqual
            | Self::Greater
            | Self::GreaterOrEqual => true,
            Self::Contains | Self::Exists | Self::Matches | Self::In | Self::Missing => false,
        }
    }
}

/// The word between a path and a comparison that selects the size of a node.
const LENGTH: &str = "length";

/// The spelling of each operator. Longer ones precede their prefixes.
const OPS: [(&str, JsonOp); 11] = [
    ("==", JsonOp::Equal),
    ("!=", JsonOp::NotEqual),
    ("<=", JsonOp::LessOrEqual),
    (">=", JsonOp::GreaterOrEqual),
    ("<", JsonOp::Less),
    (">", JsonOp::Greater),
    ("contains", JsonOp::Contains),
    ("exists", JsonOp::Exists),
    ("matches", JsonOp::Matches),
    ("in", JsonOp::In),
    ("missing", JsonOp::Missing),
];

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidJsonAssertion {
    #[error("the assertion is longer than {JSON_ASSERTION_MAX} bytes")]
    TooLong,
    #[error(
        "`{0}` has no operator after the path (==, !=, <, <=, >, >=, contains, matches, in, exists or missing)"
    )]
    NoOperator(String),
    /// The path was rejected before parsing.
    #[error(transparent)]
    Rejected(#[from] RejectedPath),
    /// The path is not a valid JSONPath.
    #[error("`{0}` is not a valid JSONPath: {1}")]
    Path(String, String),
    /// The value is not valid JSON.
    #[error("`{0}` is not a valid JSON value; put strings in double quotes")]
    Value(String),
    #[error("unexpected value `{0}` after `exists`")]
    ValueAfterExists(String),
    #[error("unexpected value `{0}` after `missing`")]
    ValueAfterMissing(String),
    /// The value of `matches` is not a string.
    #[error("`matches` requires a regular expression in double quotes, not `{0}`")]
    NotAPattern(String),
    /// The value of `matches` does not compile.
    #[error(transparent)]
    Pattern(#[from] InvalidPattern),
    /// The value of `in` is not an array, or is empty.
    #[error("`in` requires an array with at least one value, not `{0}`")]
    NotAList(String),
    /// `length` is not followed by a comparison with a count.
    #[error("`length` must be followed by ==, !=, <, <=, > or >= and a non-negative integer")]
    Length,
    /// Nothing follows the operator.
    #[error("the value is missing after `{0}`")]
    NoValue(String),
    /// The value is a path.
    #[error("a path cannot be compared with another path (`{0}`), only with a JSON value")]
    PathAsValue(String),
    /// An operator of another language.
    #[error("`{0}` is not a supported operator")]
    Operator(String),
    /// Several comparisons are combined.
    #[error("unexpected `{0}`: one assertion holds one comparison")]
    Logical(String),
}

/// The maximum length of a node quoted in evidence, in characters.
const QUOTE_MAX: usize = 100;

impl JsonAssertion {
    /// Parses an assertion.
    ///
    /// # Errors
    /// The path, operator or value is invalid, or the path is too expensive to evaluate.
    pub fn parse(text: &str) -> Result<Self, InvalidJsonAssertion> {
        Self::parse_exact(text).map_err(|error| diagnosis::diagnose(text, error).0)
    }

    /// How to fix an assertion that [`Self::parse`] rejects. Empty for a valid assertion.
    #[must_use]
    pub fn remedy(text: &str) -> String {
        let error = Self::parse_exact(text).err();
        error.map_or_default(|error| diagnosis::diagnose(text, error).1)
    }

    /// The regular expression that [`Self::parse`] would compile.
    pub(crate) fn pattern_of(text: &str) -> Option<String> {
        let parsed = text
            .contains("matches")
            .then(|| Self::parse_uncompiled(text))?
            .ok()?;
        parsed.pattern_text().map(str::to_owned)
    }

    pub(crate) const fn pattern(&self) -> Option<&Pattern> {
        self.pattern.as_ref()
    }

    fn pattern_text(&self) -> Option<&str> {
        self.value.as_str().filter(|_| self.op == JsonOp::Matches)
    }

    fn parse_exact(text: &str) -> Result<Self, InvalidJsonAssertion> {
        let mut parsed = Self::parse_uncompiled(text)?;
        parsed.pattern = parsed.pattern_text().map(Pattern::parse).transpose()?;
        Ok(parsed)
    }

    /// Leaves out the regular expression, which is slow to compile. The result cannot be evaluated.
    pub(crate) fn parse_uncompiled(text: &str) -> Result<Self, InvalidJsonAssertion> {
        // Earlier versions added the spaces around the operator after they had applied the limit.
        if text.len() > JSON_ASSERTION_MAX + 2 {
            return Err(InvalidJsonAssertion::TooLong);
        }
        let text = text.trim();
        let (at, written, op) =
            last_operator(text).ok_or_else(|| InvalidJsonAssertion::NoOperator(cut(text)))?;
        let subject = text[..at].trim_end();
        let (path, is_length) = match split_last_word(subject) {
            Some((path, LENGTH)) => (path, true),
            Some(_) | None => (subject, false),
        };
        let literal = text[at + written.len()..].trim();
        path_guard::check(path)?;
        let parsed = JsonPath::parse(path).map_err(|error| {
            let valid = &path[..path.floor_char_boundary(error.position())];
            let cause = format!("syntax error at character {}", valid.chars().count() + 1);
            InvalidJsonAssertion::Path(cut(path), cause)
        })?;
        let value = match op {
            JsonOp::Exists | JsonOp::Missing if literal.is_empty() => Value::Null,
            JsonOp::Missing => return Err(InvalidJsonAssertion::ValueAfterMissing(cut(literal))),
            JsonOp::Exists => return Err(InvalidJsonAssertion::ValueAfterExists(cut(literal))),
            _ if literal.is_empty() => return Err(InvalidJsonAssertion::NoValue(written.into())),
            // Older agents reject the extensions that `document` accepts.
            JsonOp::Equal
            | JsonOp::NotEqual
            | JsonOp::Less
            | JsonOp::LessOrEqual
            | JsonOp::Greater
            | JsonOp::GreaterOrEqual
            | JsonOp::Contains
            | JsonOp::Matches
            | JsonOp::In => serde_json::from_str::<Value>(literal)
                .ok()
                .and_then(|_| document::parse(literal).ok())
                .ok_or_else(|| InvalidJsonAssertion::Value(cut(literal)))?,
        };
        if is_length && !(op.is_comparison() && value.is_u64()) {
            return Err(InvalidJsonAssertion::Length);
        }
        if op == JsonOp::In && value.as_array().is_none_or(Vec::is_empty) {
            return Err(InvalidJsonAssertion::NotAList(cut(literal)));
        }
        if op == JsonOp::Matches && !value.is_string() {
            return Err(InvalidJsonAssertion::NotAPattern(cut(literal)));
        }
        let text = match is_length {
            true => format!("{path} {LENGTH} {written} {literal}"),
            false => format!("{path} {written} {literal}").trim_end().to_owned(),
        };
        Ok(Self {
            path_end: path.len(),
            literal_start: text.len() - literal.len(),
            text,
            path: parsed,
            is_length,
            op,
            value,
            pattern: None,
        })
    }

    /// Whether it uses an operator that the first agents cannot parse.
    pub(crate) const fn has_extended_operator(&self) -> bool {
        self.is_length || matches!(self.op, JsonOp::Matches | JsonOp::In | JsonOp::Missing)
    }

    /// Whether evaluating it can take seconds, even on a small document.
    #[must_use]
    pub fn is_costly(&self) -> bool {
        path_guard::compiles_patterns(&self.text[..self.path_end])
    }

    /// The assertion as written, with single spaces around the operator.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// An assertion that only selects the nodes at `path`.
    pub(crate) fn selecting(path: &str) -> Result<Self, InvalidJsonAssertion> {
        Self::parse_exact(&format!("{path} exists"))
    }

    /// Parses a response body as assertions do.
    pub(crate) fn document(body: &str) -> Option<Value> {
        document::parse(body).ok()
    }

    /// The first node that the path selects.
    pub(crate) fn first<'a>(&self, document: &'a Value) -> Option<&'a Value> {
        functions::select(&self.path, document).first().copied()
    }

    pub(crate) const fn op(&self) -> JsonOp {
        self.op
    }

    pub(crate) fn path_text(&self) -> &str {
        &self.text[..self.path_end]
    }

    fn literal_text(&self) -> &str {
        &self.text[self.literal_start..]
    }
}

/// `text` with everything inside quotes and brackets replaced by `_`. Byte offsets are preserved.
fn outline(text: &str) -> String {
    let mut outline = String::with_capacity(text.len());
    let (mut depth, mut quote, mut is_escaped) = (0_usize, None, false);
    for c in text.chars() {
        let was_inside = depth > 0 || quote.is_some();
        match (quote, c) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), '\\') => is_escaped = true,
            (Some(open), _) => quote = (c != open).then_some(open),
            (None, '\'' | '"') => quote = Some(c),
            (None, '[' | '(' | '{') => depth += 1,
            (None, ']' | ')' | '}') => depth = depth.saturating_sub(1),
            (None, _) => {}
        }
        if was_inside && (depth > 0 || quote.is_some()) {
            outline.extend(std::iter::repeat_n('_', c.len_utf8()));
        } else {
            outline.push(c);
        }
    }
    outline
}

/// Splits at the last whitespace. The first part has no trailing whitespace.
fn split_last_word(text: &str) -> Option<(&str, &str)> {
    let (start, word) = text.rsplit_once(|c: char| c.is_ascii_whitespace())?;
    Some((start.trim_end(), word))
}

/// Finds the last operator outside brackets and quotes: its offset, its spelling and its meaning.
fn last_operator(text: &str) -> Option<(usize, &'static str, JsonOp)> {
    let outline = outline(text);
    let (mut found, mut at) = (None, 0);
    while at < outline.len() {
        if let Some((written, op)) = operator_at(outline.as_bytes(), at) {
            found = Some((at, written, op));
            at += written.len() - 1;
        }
        at += 1;
    }
    found
}

fn operator_at(bytes: &[u8], at: usize) -> Option<(&'static str, JsonOp)> {
    let rest = &bytes[at..];
    let (written, op) = OPS
        .into_iter()
        .find(|(written, _)| rest.starts_with(written.as_bytes()))?;
    // A word operator needs delimiters: `$.contains` is a path.
    let is_word = written.as_bytes()[0].is_ascii_alphabetic();
    let space = |byte: Option<&u8>| byte.is_none_or(u8::is_ascii_whitespace);
    let before = at.checked_sub(1).and_then(|before| bytes.get(before));
    let after = rest.get(written.len());
    let alone = at > 0 && space(before) && (space(after) || matches!(after, Some(b'[' | b'"')));
    (!is_word || alone).then_some((written, op))
}

pub(super) fn cut(text: &str) -> String {
    cut_masked(text, &SentSecrets::default())
}

fn cut_masked(text: &str, secrets: &SentSecrets) -> String {
    let mut shown = secrets.quote(text, QUOTE_MAX);
    if text.chars().nth(QUOTE_MAX).is_some() && !shown.ends_with('…') {
        shown.push('…');
    }
    shown
}

impl PartialEq for JsonAssertion {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for JsonAssertion {}

impl fmt::Debug for JsonAssertion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.text, f)
    }
}

#[cfg(test)]
mod tests;
