//! Captures: values that are read from a response into variables. Errors never quote the response.

use std::cell::LazyCell;

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::template::has_placeholder;
use super::{Step, Variables};
use crate::assertion::{CheckedResponse, JsonAssertion, Pattern};

/// The maximum size of a captured value, in bytes. Large JWTs and SAML responses fit.
const VALUE_MAX: usize = 16 * 1024;
/// The maximum length of an HTML character reference that is decoded, in bytes.
const REFERENCE_MAX: usize = 16;
/// Axios and Angular percent-decode this cookie before they copy it to a header, so frameworks such
/// as Laravel expect that. A step may need any other cookie unchanged.
const XSRF_COOKIE: &str = "XSRF-TOKEN";

/// A variable and the part of a response that defines it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Capture {
    name: String,
    source: Source,
}

#[derive(Clone, Debug, Eq, PartialEq)]
enum Source {
    Json(Box<JsonAssertion>),
    Header(String),
    Cookie(String),
    Regex(Pattern),
}

impl Capture {
    /// Parses `json PATH`, `header NAME`, `cookie NAME` or `regex PATTERN`.
    pub(super) fn parse(name: &str, text: &str) -> Result<Self, String> {
        let (kind, argument) = split(text);
        let is_token = |c: char| c.is_ascii_graphic() && !"\"(),/:;<=>?@\\{}".contains(c);
        let source = match kind {
            _ if has_placeholder(text) => return Err("a capture cannot contain a variable".into()),
            "json" => {
                let path = JsonAssertion::selecting(argument).map_err(|it| it.to_string())?;
                Source::Json(Box::new(path))
            }
            "header" | "cookie" if !argument.chars().all(is_token) => {
                return Err(format!("invalid {kind} name"));
            }
            "header" => Source::Header(argument.to_ascii_lowercase()),
            "cookie" => Source::Cookie(argument.to_owned()),
            "regex" => match Pattern::parse(argument).map_err(|it| it.to_string())? {
                pattern if pattern.has_group() => Source::Regex(pattern),
                _ => return Err("the regular expression needs a group, such as id=(\\d+)".into()),
            },
            _ => {
                let forms = "`json PATH`, `header NAME`, `cookie NAME` or `regex PATTERN`";
                return Err(format!("expected {forms}"));
            }
        };
        let name = name.to_owned();
        Ok(Self { name, source })
    }

    /// The regular expression that [`Self::parse`] would compile.
    pub(super) fn pattern_of(text: &str) -> Option<&str> {
        let (kind, argument) = split(text);
        (kind == "regex").then_some(argument)
    }

    pub(super) const fn reads_body(&self) -> bool {
        matches!(self.source, Source::Json(_) | Source::Regex(_))
    }
}

/// The type of a source, and its argument.
fn split(text: &str) -> (&str, &str) {
    let (kind, argument) = text.trim().split_once(' ').unwrap_or_default();
    (kind, argument.trim_start())
}

impl Step {
    /// The regular expressions of its assertions and captures.
    pub fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        let captures = self.captures.iter().filter_map(|it| match &it.source {
            Source::Regex(pattern) => Some(pattern),
            Source::Json(_) | Source::Header(_) | Source::Cookie(_) => None,
        });
        self.sample.patterns().chain(captures)
    }

    /// Whether a capture needs the whole response body.
    #[must_use]
    pub fn captures_body(&self) -> bool {
        self.captures.iter().any(Capture::reads_body)
    }

    /// Whether a capture has a [costly](JsonAssertion::is_costly) path.
    #[must_use]
    pub fn has_costly_capture(&self) -> bool {
        let mut captures = self.captures.iter();
        captures.any(|it| matches!(&it.source, Source::Json(path) if path.is_costly()))
    }

    /// Evaluates all captures, and stores those that succeed. `cookie` looks up a name in the jar.
    ///
    /// # Errors
    /// The reason for the first value that is missing, null, empty or too large.
    pub fn capture(
        &self,
        response: &CheckedResponse<'_>,
        cookie: &dyn Fn(&str) -> Option<String>,
        variables: &mut Variables,
    ) -> Result<(), String> {
        let body = LazyCell::new(|| String::from_utf8_lossy(response.body));
        let document = LazyCell::new(|| JsonAssertion::document(&body));
        let header = |name: &str| {
            let (_, value) = response.headers.iter().find(|(other, _)| *other == name)?;
            Some(String::from_utf8_lossy(value).trim().to_owned())
        };
        let is_html = header("content-type").is_some_and(|it| it.to_lowercase().contains("html"));
        let read = |source: &Source| match source {
            Source::Header(name) => header(name).ok_or_else(|| format!("no `{name}` header")),
            Source::Cookie(name) => match cookie(name) {
                Some(value) if name == XSRF_COOKIE => Ok(percent_decoded(&value)),
                Some(value) => Ok(value),
                None => Err(format!("no `{name}` cookie")),
            },
            Source::Json(path) => match (*document).as_ref().map(|it| path.first(it)) {
                None if response.truncated => Err("the body exceeds the read limit".to_owned()),
                None => Err("the body is not JSON".to_owned()),
                Some(None) => Err(format!("`{}` not found", path.path_text())),
                Some(Some(Value::Null)) => Err(format!("`{}` is null", path.path_text())),
                Some(Some(Value::String(text))) => Ok(text.clone()),
                Some(Some(other)) => Ok(other.to_string()),
            },
            // A group that ends where the body was cut off may be incomplete.
            Source::Regex(pattern) => match pattern.first_group(&body) {
                Some(group) if !response.truncated || group.end < body.len() => Ok(match is_html {
                    true => html_decoded(&body[group]),
                    false => body[group].to_owned(),
                }),
                _ if response.truncated => Err("no match within the read limit".to_owned()),
                _ => Err("the regular expression does not match".to_owned()),
            },
        };
        let mut result = Ok(());
        for Capture { name, source } in &self.captures {
            let problem = match read(source) {
                Ok(value) if value.is_empty() => "the value is empty".to_owned(),
                Ok(value) if value.len() > VALUE_MAX => "the value exceeds 16 KiB".to_owned(),
                Ok(value) => {
                    variables.captures.insert(name.clone(), value.into());
                    continue;
                }
                Err(problem) => problem,
            };
            result = result.and(Err(format!("cannot capture `{name}`: {problem}")));
        }
        result
    }
}

/// Decodes percent-encoding. Keeps `+`, and escapes that are malformed or are not UTF-8.
fn percent_decoded(mut text: &str) -> String {
    let mut decoded = String::new();
    while let Some(at) = text.find('%') {
        let (plain, rest) = text.split_at(at);
        let character = (1..=4_usize).find_map(|bytes| {
            let (escapes, after) = rest.split_at_checked(bytes * "%00".len())?;
            let character = percent_decode_str(escapes).decode_utf8().ok()?;
            (character.len() == bytes).then_some((character, after))
        });
        let (character, after) = character.unwrap_or_else(|| ("%".into(), &rest[1..]));
        decoded.push_str(plain);
        decoded.push_str(&character);
        text = after;
    }
    decoded + text
}

/// Decodes numeric character references and the five XML entities.
fn html_decoded(text: &str) -> String {
    let mut parts = text.split('&');
    let mut decoded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference = part
            .split_once(';')
            .filter(|it| it.0.len() <= REFERENCE_MAX);
        let reference = reference.and_then(|(name, rest)| Some((character(name)?, rest)));
        let (first, rest) = reference.unwrap_or(('&', part));
        decoded.push(first);
        decoded.push_str(rest);
    }
    decoded
}

fn character(reference: &str) -> Option<char> {
    match reference {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        _ => {
            let number = reference.strip_prefix('#')?;
            let hexadecimal = number.strip_prefix(['x', 'X']);
            let (digits, radix) = hexadecimal.map_or((number, 10), |digits| (digits, 16));
            char::from_u32(u32::from_str_radix(digits, radix).ok()?)
        }
    }
}
