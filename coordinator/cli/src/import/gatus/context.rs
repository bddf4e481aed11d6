//! The context of a suite: rewrites `[CONTEXT]` placeholders as text, captures and secrets.
//!
//! An initial value is inserted as text, because Gatus does not encode it. Steps are readable, so a
//! credential becomes a secret wherever a placeholder can replace it. A `store` entry becomes a
//! capture only once it is used, because a failed capture fails the step, unlike in Gatus.

use std::collections::HashMap;

use vigilmon_common::redact;

use super::condition::{self, Operator, Subject};
use super::raw;
use crate::import::names::Taken;
use crate::import::{Document, Fields, Text, Value, json};

const PLACEHOLDER: &str = "[CONTEXT].";
const RANDOM: &str = "[RANDOM_STRING_";
/// The settings of an endpoint that need no rewriting.
const UNCHANGED: [&str; 5] = ["name", "method", "graphql", "client", "dns"];

pub(super) struct Context<'a> {
    suite: &'a Value,
    stored: HashMap<&'a str, Stored<'a>>,
    /// The index of the step, the variable and its source.
    captures: Vec<(usize, String, String)>,
    pub(super) secrets: Fields,
    names: Taken,
    /// The origin of the first step.
    base: Option<String>,
    /// The warnings about the endpoint that is being rewritten.
    warnings: Vec<String>,
}

/// The latest `store` entry for a key.
struct Stored<'a> {
    step: usize,
    source: &'a str,
    /// Assigned on first use.
    variable: Option<String>,
}

pub(super) struct Rewritten {
    /// Its `url` is the base if the step's URL is a captured value.
    pub(super) endpoint: Value,
    pub(super) url: Text,
    pub(super) warnings: Vec<String>,
    /// The original text of the conditions that are now empty.
    pub(super) unconverted: Vec<String>,
}

/// Where a value is inserted, which determines how a step encodes it.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Place {
    Url,
    Form,
    Json,
    /// A secret header, or a body that is not encoded.
    Private,
    /// Any other header.
    Public,
}

impl Place {
    /// Whether the text that follows `before` is a single value, which a secret can replace.
    fn is_value(self, before: &str) -> bool {
        match self {
            Self::Url => before.contains('?') && before.ends_with('='),
            Self::Form => before.ends_with('='),
            Self::Json => {
                let unescaped = before.replace(r"\\", "").replace(r#"\""#, "");
                unescaped.matches('"').count() % 2 == 1
            }
            Self::Private => true,
            Self::Public => false,
        }
    }

    fn of_body(endpoint: &Value) -> Self {
        let mut headers = endpoint.get("headers").entries().iter();
        let found = headers.rfind(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        let kind = found.and_then(|(_, value)| raw(value)).unwrap_or_default();
        match kind.to_ascii_lowercase() {
            // The whole query becomes one JSON string.
            _ if endpoint.get("graphql").boolean() == Some(true) => Self::Private,
            kind if kind.contains("json") => Self::Json,
            kind if kind.contains("x-www-form-urlencoded") => Self::Form,
            _ => Self::Private,
        }
    }
}

impl<'a> Context<'a> {
    pub(super) fn new(suite: &'a Value) -> Self {
        Self {
            suite,
            stored: HashMap::new(),
            captures: Vec::new(),
            secrets: Fields::default(),
            names: Taken::from_iter(["uuid".to_owned()]),
            base: None,
            warnings: Vec::new(),
        }
    }

    /// Makes the `store` entries of a step available to later steps.
    pub(super) fn store(&mut self, step: usize, entries: &'a Value) {
        for (key, source) in entries.entries() {
            let stored = Stored {
                step,
                source: raw(source).unwrap_or_default(),
                variable: None,
            };
            self.stored.insert(key, stored);
        }
    }

    /// The variables that a step captures, with their sources.
    pub(super) fn captures(&self, step: usize) -> impl Iterator<Item = (&String, &String)> {
        let own = self.captures.iter().filter(move |it| it.0 == step);
        own.map(|(_, variable, source)| (variable, source))
    }

    pub(super) fn base_url(&self) -> Text {
        Text::with_variables(self.base.as_deref().unwrap_or_default())
    }

    /// `Err` is the reason to skip the suite.
    pub(super) fn rewrite(&mut self, endpoint: &Value) -> Result<Rewritten, String> {
        let url = raw(endpoint.get("url")).ok_or("it has no `url`")?;
        let url = self.insert(url, Place::Url)?;
        let target = self.target(&url)?;
        let mut headers = Vec::new();
        for (name, value) in endpoint.get("headers").entries() {
            let value = self.header(name, raw(value).unwrap_or_default())?;
            headers.push((name.clone(), Value::Text(value)));
        }
        let body = endpoint.get("body").text().unwrap_or_default();
        let body = self.insert(body, Place::of_body(endpoint))?;
        let (mut conditions, mut unconverted) = (Vec::new(), Vec::new());
        for entry in endpoint.get("conditions").items() {
            let source = raw(entry).unwrap_or_default();
            let condition = self.condition(source)?;
            unconverted.extend(condition.is_empty().then(|| source.to_owned()));
            conditions.push(Value::Text(condition));
        }
        let endpoint = endpoint
            .select(|key| UNCHANGED.contains(&key))
            .with("group", self.suite.get("group").clone())
            .with("url", Value::Text(target))
            .with("headers", Value::Map(headers))
            .with("body", Value::Text(body))
            .with("conditions", Value::List(conditions));
        Ok(Rewritten {
            endpoint,
            url: Text::with_variables(&url),
            warnings: std::mem::take(&mut self.warnings),
            unconverted,
        })
    }

    /// A URL that determines the check type of the step.
    fn target(&mut self, url: &str) -> Result<String, String> {
        let start = url.find("://").map_or(0, |at| at + "://".len());
        let end = url[start..].find(['/', '?', '#']);
        let origin = end.map_or(url, |end| &url[..start + end]);
        let variable = url.strip_circumfix("{{", "}}");
        if let (Some(base), true) = (self.base.clone(), variable.is_some_and(is_identifier)) {
            self.warn("it fails unless its stored URL has the origin of another step");
            return Ok(base);
        }
        if origin.contains("{{") {
            return Err("a stored value can only be in the path or the query of `url`".to_owned());
        }
        if origin.contains('@') {
            return Err("move the credentials in `url` to an `Authorization` header".to_owned());
        }
        self.base.get_or_insert_with(|| origin.to_owned());
        Ok(url.to_owned())
    }

    fn header(&mut self, name: &str, value: &str) -> Result<String, String> {
        if !redact::is_credential_header(name) {
            return self.insert(value, Place::Public);
        }
        let text = self.insert(value, Place::Public)?;
        match text.contains("{{") {
            true => self.insert(value, Place::Private),
            false if text.is_empty() => Ok(text),
            false => Ok(self.secret(&name.to_ascii_lowercase(), &text)),
        }
    }

    /// Rewrites a part of a request. Both texts are in the syntax of `Text::with_variables`.
    fn insert(&mut self, source: &str, place: Place) -> Result<String, String> {
        let source = canonical(source)?;
        let is_body = place != Place::Url && place != Place::Public;
        let (mut out, mut rest) = (String::new(), source.as_str());
        while let Some(at) = rest.find(['$', '[']) {
            out.push_str(&rest[..at]);
            rest = &rest[at..];
            let (text, after) = if let Some((path, after)) = leading_path(rest) {
                (self.value(path, place, &out)?, after)
            } else if let Some((name, after)) = between(rest, "${", '}') {
                let variable = format!("${{{name}}}");
                match place.is_value(&out) {
                    true => (self.secret(&name.to_ascii_lowercase(), &variable), after),
                    false => (variable, after),
                }
            } else if let Some((_, after)) = between(rest, RANDOM, ']').filter(|_| is_body) {
                self.warn("`[RANDOM_STRING_n]` is now a UUID, which is the same in all steps");
                ("{{uuid}}".to_owned(), after)
            } else {
                let (literal, after) = rest.split_at(if rest.starts_with("$$") { 2 } else { 1 });
                (literal.to_owned(), after)
            };
            out.push_str(&text);
            rest = after;
        }
        Ok(out + rest)
    }

    /// The replacement of `[CONTEXT].path`, which follows `before`.
    fn value(&mut self, path: &str, place: Place, before: &str) -> Result<String, String> {
        if let Some(variable) = self.capture(path)? {
            if matches!(place, Place::Json | Place::Form) && !place.is_value(before) {
                self.warn(&format!(
                    "`{PLACEHOLDER}{path}` is now escaped in its body, so it can be a number but \
                     not a structure"
                ));
            }
            return Ok(variable);
        }
        let text = self.initial(path)?;
        let is_credential = Text::with_variables(&text).has_variables()
            || redact::is_secret_header(&path.replace(['_', '.'], "-"));
        match is_credential && !text.is_empty() && place.is_value(before) {
            true => Ok(self.secret(path, &text)),
            false => Ok(text),
        }
    }

    /// Gatus resolves a placeholder only if it is a whole operand. Returns an empty condition,
    /// which is reported as not checked, if no assertion can use the value.
    fn condition(&mut self, source: &str) -> Result<String, String> {
        canonical(source)?;
        if !source.to_ascii_uppercase().contains("[CONTEXT]") {
            return Ok(source.to_owned());
        }
        let Some((left, operator, right)) = condition::split(source) else {
            return Ok(String::new());
        };
        let whole = |side| leading_path(side).filter(|(_, after)| after.is_empty());
        let (path, other, is_left) = match (whole(left), whole(right)) {
            (Some((path, _)), None) => (path, right, true),
            (None, Some((path, _))) => (path, left, false),
            _ => return Ok(String::new()),
        };
        let value = match self.stored.contains_key(path) {
            true if accepts_placeholder(other, operator) => self.capture(path)?.unwrap_or_default(),
            true => return Ok(String::new()),
            false => self.initial(path)?,
        };
        let symbol = operator.symbol();
        Ok(match is_left {
            true => format!("{value} {symbol} {other}"),
            false => format!("{other} {symbol} {value}"),
        })
    }

    fn initial(&self, path: &str) -> Result<String, String> {
        let value = path.split('.').fold(self.suite.get("context"), Value::get);
        canonical(value.text().ok_or_else(|| {
            format!("`{PLACEHOLDER}{path}` is neither a scalar in `context` nor stored earlier")
        })?)
    }

    /// The placeholder of a stored value, or `None` if no earlier step stores the key.
    fn capture(&mut self, key: &str) -> Result<Option<String>, String> {
        let Some(stored) = self.stored.get_mut(key) else {
            return Ok(None);
        };
        if stored.variable.is_none() {
            let source = capture_source(stored.source).ok_or_else(|| {
                format!("it uses `{key}`, but only `[BODY]` and its paths can be stored")
            })?;
            let variable = reserve(&mut self.names, key);
            self.captures.push((stored.step, variable.clone(), source));
            stored.variable = Some(variable);
        }
        Ok(stored.variable.as_deref().map(placeholder))
    }

    /// The placeholder of a secret. Equal values share one.
    fn secret(&mut self, name: &str, value: &str) -> String {
        let value = Document::from(Text::with_variables(value));
        if let Some((name, _)) = self.secrets.0.iter().find(|(_, it)| *it == value) {
            return placeholder(name);
        }
        let name = reserve(&mut self.names, name);
        self.secrets.set(&name, value);
        placeholder(&name)
    }

    fn warn(&mut self, text: &str) {
        self.warnings.push(text.to_owned());
    }
}

/// The text with only `${NAME}` and `$$`. Fails if a step would read a part of it as a placeholder.
fn canonical(source: &str) -> Result<String, String> {
    let mut braced = source
        .split("{{")
        .skip(1)
        .filter_map(|it| it.split_once("}}"));
    if braced.any(|(name, _)| is_identifier(name.trim())) {
        return Err("it contains a literal `{{name}}`, which a step cannot express".to_owned());
    }
    Ok(Text::with_variables(source).encoded())
}

/// Splits after a leading `[CONTEXT].path`.
fn leading_path(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_prefix(PLACEHOLDER)?;
    let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c));
    Some(rest.split_at(end.unwrap_or(rest.len()))).filter(|(path, _)| !path.is_empty())
}

fn between<'t>(text: &'t str, start: &str, end: char) -> Option<(&'t str, &'t str)> {
    text.strip_prefix(start)?.split_once(end)
}

/// Whether the condition becomes a `json` assertion that has its operand as a string.
fn accepts_placeholder(subject: &str, operator: Operator) -> bool {
    operator.is_equality()
        && matches!(Subject::parse(subject), Some(Subject::Body(path)) if !path.is_empty())
}

fn capture_source(source: &str) -> Option<String> {
    match Subject::parse(Text::with_variables(source).literal()?)? {
        // Gatus trims the body.
        Subject::Body(path) if path.is_empty() => Some(r"regex (?s)^\s*(.*?)\s*$".to_owned()),
        Subject::Body(path) => Some(format!("json {}", json::path(&json::steps(&path)?))),
        _ => None,
    }
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// A variable name that is not yet in use.
fn reserve(names: &mut Taken, key: &str) -> String {
    let mut name = key.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    if !is_identifier(&name) {
        name.insert(0, '_');
    }
    names.reserve(&name, |number| format!("{name}_{number}"))
}

fn placeholder(name: &str) -> String {
    ["{{", name, "}}"].concat()
}
