//! Parses and formats label text, such as `team=shop, env!~"dev|test"`. It does not evaluate matchers.
//!
//! The syntax is that of [Alertmanager](https://prometheus.io/docs/alerting/latest/configuration/#matcher),
//! except that an unquoted value may contain spaces, quotes and most commas.

use std::fmt;

use crate::text::excerpt;

const QUOTES: [char; 2] = ['"', '\''];
/// Next to an operator, these indicate a mistyped one, such as `==` or `~=`.
const OPERATOR_CHARS: [char; 2] = ['=', '~'];

crate::keyword_enum! {
    /// How a matcher compares the value of a label.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub enum Operator {
        Equal = "=";
        NotEqual = "!=";
        /// A regular expression matches the whole value.
        Regex = "=~";
        NotRegex = "!~";
    }
}

impl Operator {
    #[must_use]
    pub const fn is_regex(self) -> bool {
        matches!(self, Self::Regex | Self::NotRegex)
    }

    /// The operator at the start of `text`, and the text after it.
    fn strip(text: &str) -> Option<(Self, &str)> {
        // `=` is a prefix of `=~`, so it comes last.
        let mut all = [Self::NotEqual, Self::Regex, Self::NotRegex, Self::Equal].into_iter();
        all.find_map(|it| Some((it, text.strip_prefix(it.as_str())?)))
    }
}

/// A condition on one label. [`Self::parse_list`] reads its `Display` form back unchanged.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Matcher {
    pub key: String,
    pub operator: Operator,
    pub value: String,
}

/// An error in label text.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}; {remedy}")]
pub struct InvalidMatcher {
    pub message: String,
    pub remedy: String,
}

impl InvalidMatcher {
    fn new(text: &str, cause: &str, remedy: impl Into<String>) -> Self {
        Self {
            message: format!("`{}` {cause}", excerpt(text)),
            remedy: remedy.into(),
        }
    }
}

impl Matcher {
    /// The matcher `key=value`.
    pub fn equal(key: impl Into<String>, value: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            operator: Operator::Equal,
            value: value.into(),
        }
    }

    /// Parses one or more comma-separated matchers, optionally in braces.
    ///
    /// # Errors
    /// The text is malformed. An empty list is an error too, because it would select everything.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, InvalidMatcher> {
        let text = text.trim();
        let unclosed = || InvalidMatcher::new(text, "has an unclosed brace", "end it with `}`");
        let mut rest = match text.strip_prefix('{') {
            Some(inner) => inner.strip_suffix('}').ok_or_else(unclosed)?.trim(),
            None => text,
        };
        if rest.is_empty() {
            return Err(InvalidMatcher::new(text, "has no label", "use key=value"));
        }
        let mut matchers = Vec::new();
        while !rest.is_empty() {
            let (matcher, after) = Self::parse_first(rest)?;
            matchers.push(matcher);
            rest = after.trim_start();
        }
        Ok(matchers)
    }

    /// The first matcher of trimmed text, and the text after its comma.
    fn parse_first(text: &str) -> Result<(Self, &str), InvalidMatcher> {
        let invalid = |cause: &str, remedy: &str| InvalidMatcher::new(text, cause, remedy);
        let unclosed = || invalid("has an unclosed quote", "add the closing quote");
        let after_quote = || {
            let remedy = "quote the whole key or value, and separate labels with commas";
            invalid("has text after a closing quote", remedy)
        };
        let bad_operator = || {
            let remedy = "use =, !=, =~ or !~, and quote a value that starts with = or ~";
            invalid("has an invalid operator", remedy)
        };
        let no_operator = || invalid("has no `=`", "use key=value");

        let (key, rest) = if text.starts_with(QUOTES) {
            let (key, rest) = unquote(text).ok_or_else(unclosed)?;
            if !rest.is_empty() && Operator::strip(rest).is_none() {
                return Err(after_quote());
            }
            (key, rest)
        } else {
            let (key, rest) = text.split_at(key_end(text).ok_or_else(no_operator)?);
            match key.trim_end() {
                "" => return Err(invalid("has no key", "use key=value")),
                key if key.ends_with(OPERATOR_CHARS) => return Err(bad_operator()),
                key if is_list_syntax(key) => {
                    let remedy = "write only key=value, without a list marker or bracket, and quote a key with spaces";
                    return Err(InvalidMatcher::new(key, "is not a valid label key", remedy));
                }
                key => (key.to_owned(), rest),
            }
        };
        let (operator, rest) = Operator::strip(rest).ok_or_else(no_operator)?;
        let rest = rest.trim_start();
        let (value, rest) = if rest.starts_with(QUOTES) {
            let (value, rest) = unquote(rest).ok_or_else(unclosed)?;
            if !rest.is_empty() && !rest.starts_with(',') {
                return Err(after_quote());
            }
            // In Alertmanager, this matches a missing label.
            if value.is_empty() && operator == Operator::Equal {
                let key = excerpt(&key);
                let remedy = format!(
                    "use `{key}!~.+` in a route to match a missing label, or `{key}=` for an empty value"
                );
                let own = text[..text.len() - rest.len()].trim_end();
                return Err(InvalidMatcher::new(own, "is ambiguous", remedy));
            }
            (value, rest)
        } else if rest.starts_with(OPERATOR_CHARS) {
            return Err(bad_operator());
        } else {
            let (value, rest) = rest.split_at(value_end(rest));
            if is_likely_mistyped(value) {
                let remedy =
                    "separate labels with commas, and enclose a literal value in straight quotes";
                return Err(InvalidMatcher::new(
                    value.trim_end(),
                    "is ambiguous as a value",
                    remedy,
                ));
            }
            (value.trim_end().to_owned(), rest)
        };
        let matcher = Self {
            key,
            operator,
            value,
        };
        Ok((matcher, rest.trim_prefix(',')))
    }
}

/// Parses label text that may contain only equalities.
///
/// # Errors
/// The text is malformed, or has another operator.
pub fn parse_labels(text: &str) -> Result<Vec<(String, String)>, InvalidMatcher> {
    let label = |it: Matcher| match it.operator {
        Operator::Equal => Ok((it.key, it.value)),
        Operator::NotEqual | Operator::Regex | Operator::NotRegex => Err(InvalidMatcher {
            message: format!("only routes support `{}`", it.operator.as_str()),
            remedy: "use key=value, and quote a literal value".to_owned(),
        }),
    };
    Matcher::parse_list(text)?.into_iter().map(label).collect()
}

/// Formats each label as [`parse_labels`] accepts it, sorted by key.
pub fn label_texts<'a>(labels: impl IntoIterator<Item = (&'a String, &'a String)>) -> Vec<String> {
    let mut labels = Vec::from_iter(labels);
    labels.sort();
    let texts = labels.into_iter();
    texts
        .map(|(key, value)| Matcher::equal(key, value).to_string())
        .collect()
}

/// Whether an unquoted key looks like part of a pasted YAML list, such as `- team`.
fn is_list_syntax(key: &str) -> bool {
    key.starts_with('[') || key.contains(char::is_whitespace)
}

/// Whether an unquoted value has typographic quotes, or continues with another matcher after a space.
fn is_likely_mistyped(value: &str) -> bool {
    let mut later_words = value.split_whitespace().skip(1);
    value.starts_with(['“', '‘', '„']) || later_words.any(|it| key_end(it).is_some_and(|at| at > 0))
}

/// The position of the first operator, unless a comma precedes it.
fn key_end(text: &str) -> Option<usize> {
    let chars = text.char_indices().take_while(|(_, c)| *c != ',');
    chars
        .map(|(at, _)| at)
        .find(|at| Operator::strip(&text[*at..]).is_some())
}

/// The length of an unquoted value, which ends at a comma that is last or precedes another matcher.
fn value_end(text: &str) -> usize {
    let is_separator = |at: &usize| {
        let next = text[at + 1..].trim_start();
        next.is_empty()
            || key_end(next).is_some()
            || unquote(next).is_some_and(|(_, rest)| Operator::strip(rest).is_some())
    };
    let mut commas = text.match_indices(',').map(|(at, _)| at);
    commas.find(is_separator).unwrap_or(text.len())
}

/// The quoted string at the start of `text`, and the text after it without leading whitespace.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut chars = text.chars();
    let quote = chars.next().filter(|c| QUOTES.contains(c))?;
    let mut content = String::new();
    loop {
        match chars.next()? {
            '\\' if chars.as_str().starts_with([quote, '\\']) => content.extend(chars.next()),
            c if c == quote => return Some((content, chars.as_str().trim_start())),
            c => content.push(c),
        }
    }
}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, value) = (self.key.as_str(), self.value.as_str());
        let is_plain = |text: &str| text == text.trim() && !text.starts_with(QUOTES);
        let is_plain_key = is_plain(key)
            && !key.is_empty()
            && !key.starts_with('{')
            && !key.contains(',')
            && !is_list_syntax(key)
            && !key.ends_with(['!', '~'])
            && key_end(key).is_none();
        // A later matcher of a list could close a quote that follows a comma.
        let mut after_commas = value.split(',').skip(1);
        let is_plain_value = is_plain(value)
            && !value.starts_with(OPERATOR_CHARS)
            && !is_likely_mistyped(value)
            && value_end(value) == value.len()
            && !after_commas.any(|it| it.trim_start().starts_with(QUOTES));
        let format = |text: &str, is_plain: bool| match is_plain {
            true => text.to_owned(),
            false => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
        };
        let (key, value) = (format(key, is_plain_key), format(value, is_plain_value));
        write!(f, "{key}{}{value}", self.operator.as_str())
    }
}

#[cfg(test)]
mod tests;
