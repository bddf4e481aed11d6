//! Parses and formats key values as strings, for flags and forms.
//!
//! Errors do not mention the flag or form field, which only the caller knows.

use std::collections::HashMap;

use vigilmon_common::matcher::{InvalidMatcher, Matcher, label_texts, parse_labels};
use vigilmon_common::text::excerpt;
use vigilmon_common::{duration, rotation, scalar, text};

use super::check::multistep::describe;
use super::{Field, Key, Syntax, ValueType, Words};
use crate::{convert, v1};

/// The default of a boolean that must be specified, so that `false` is not omitted.
pub(super) const NO_DEFAULT: &str = "none";

/// A parse error for a key's value.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Unreadable {
    pub message: String,
    /// How to fix the value. Empty if the message is sufficient.
    pub remedy: String,
}

impl Unreadable {
    fn new(message: impl Into<String>, remedy: &str) -> Self {
        let (message, remedy) = (message.into(), remedy.to_owned());
        Self { message, remedy }
    }
}

impl From<InvalidMatcher> for Unreadable {
    fn from(InvalidMatcher { message, remedy }: InvalidMatcher) -> Self {
        Self { message, remedy }
    }
}

/// Parses an enum value to its number.
///
/// # Errors
/// The value is unknown.
pub fn word(words: &Words, text: &str) -> Result<i32, Unreadable> {
    words.number(text).ok_or_else(|| {
        let message = format!("`{text}` is not a valid {}", words.noun);
        Unreadable::new(message, words.remedy.unwrap_or_default())
    })
}

/// Parses `name=value`. The error does not quote the text, which may be a secret.
///
/// # Errors
/// The `=` is missing.
pub fn pair(text: &str) -> Result<v1::NamedValue, Unreadable> {
    let missing = || Unreadable::new("the value has no `=`", "use NAME=VALUE");
    let (name, value) = text.split_once('=').ok_or_else(missing)?;
    Ok(v1::NamedValue {
        name: name.trim().to_owned(),
        value: value.to_owned(),
    })
}

/// Parses a header of the form `Name: value`, and trims both parts.
///
/// # Errors
/// The `:` is missing.
pub fn header(text: &str) -> Result<v1::Header, Unreadable> {
    match text.split_once(':') {
        Some((name, value)) => Ok(v1::Header {
            name: name.trim().to_owned(),
            value: value.trim().to_owned(),
        }),
        None => {
            // The rest may be a secret.
            let shown: String = text.chars().take(20).collect();
            let message = format!("`{shown}` has no `:`");
            Err(Unreadable::new(message, "use 'Name: value'"))
        }
    }
}

/// Credentials of the form `user:password`.
///
/// # Errors
/// There is no `:`.
pub fn basic(text: &str) -> Result<v1::BasicAuth, Unreadable> {
    match text.split_once(':') {
        Some((user, password)) => Ok(v1::BasicAuth {
            user: user.to_owned(),
            password: password.to_owned(),
        }),
        None => Err(Unreadable::new(
            "the value has no `:`",
            "use user:password, or id:secret for OAuth2",
        )),
    }
}

/// Parses an escalation step of the form `5m=CHANNEL,CHANNEL`.
///
/// # Errors
/// The `=` is missing, or the duration is invalid.
pub fn step(text: &str) -> Result<v1::RouteStep, Unreadable> {
    const WRITE: &str = "use 5m=CHANNEL";
    let (after, to) = text
        .split_once('=')
        .ok_or_else(|| Unreadable::new(format!("`{text}` has no `=`"), WRITE))?;
    let after = duration::parse(after).map_err(|e| Unreadable::new(e.to_string(), WRITE))?;
    let to = to.split(',').map(str::trim).filter(|name| !name.is_empty());
    Ok(v1::RouteStep {
        after: Some(convert::duration(after)),
        to: to.map(str::to_owned).collect(),
    })
}

impl<M: 'static> Key<M> {
    /// Whether its strings are label text. Other maps, such as the parameters of a script, are literal.
    #[must_use]
    pub fn has_label_text(&self) -> bool {
        self.name == "labels"
    }

    /// Parses one string of a [`ValueType::Labels`] into keys and values.
    ///
    /// # Errors
    /// The text is malformed.
    pub fn map_entries(&self, text: &str) -> Result<Vec<(String, String)>, Unreadable> {
        if self.has_label_text() {
            return Ok(parse_labels(text)?);
        }
        let missing = || Unreadable::new(format!("`{text}` has no `=`"), "use key=value");
        let (key, value) = text.split_once('=').ok_or_else(missing)?;
        Ok(vec![(key.to_owned(), value.to_owned())])
    }

    /// Whether exports and forms omit this value of a boolean key.
    #[must_use]
    pub fn omits(&self, boolean: bool, message: &M) -> bool {
        !boolean && (self.default)(message) != NO_DEFAULT
    }

    /// Formats the key's value in `message` as [`Self::read`] accepts it: one string per list
    /// element, and none if the key is unset.
    #[must_use]
    pub fn texts(&self, message: &M) -> Vec<String> {
        let texts: Option<Vec<String>> = match &self.value {
            ValueType::Text(field)
            | ValueType::Image(field)
            | ValueType::Certificates(field)
            | ValueType::PrivateKey(field)
            | ValueType::Body(field)
            | ValueType::SecretBody(field)
            | ValueType::TimeZone(field)
            | ValueType::Secret(field)
            | ValueType::Joined(field) => (field.get)(message).map(|text| vec![text.clone()]),
            ValueType::Basic(field) => {
                let basic = (field.get)(message);
                basic.map(|basic| vec![format!("{}:{}", basic.user, basic.password)])
            }
            ValueType::Word(words, field) => {
                let number = (field.get)(message);
                number.map(|number| vec![words.word(*number).to_owned()])
            }
            ValueType::Words(words, field) => (field.get)(message).map(|numbers| {
                let numbers = numbers.iter();
                numbers.map(|one| words.word(*one).to_owned()).collect()
            }),
            ValueType::Duration(field) => {
                (field.get)(message).map(|one| span(one).into_iter().collect())
            }
            ValueType::Durations(field) => {
                (field.get)(message).map(|all| all.iter().filter_map(span).collect())
            }
            ValueType::Count(field) => (field.get)(message).map(|count| vec![count.to_string()]),
            ValueType::Boolean(field) => (field.get)(message)
                .filter(|boolean| !self.omits(**boolean, message))
                .map(|boolean| vec![boolean.to_string()]),
            ValueType::Texts(field)
            | ValueType::Names(field)
            | ValueType::Regions(field)
            | ValueType::Events(field) => (field.get)(message).cloned(),
            ValueType::Matchers(fields) => Some(fields.texts(message)),
            ValueType::Labels(field) if self.has_label_text() => {
                (field.get)(message).map(label_texts)
            }
            ValueType::Labels(field) => (field.get)(message).map(|labels| {
                let labels = labels.iter().map(|(key, value)| format!("{key}={value}"));
                let mut labels: Vec<String> = labels.collect();
                labels.sort();
                labels
            }),
            ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => {
                let line = |one: &v1::Header| format!("{}: {}", one.name, one.value);
                (field.get)(message).map(|headers| headers.iter().map(line).collect())
            }
            ValueType::Steps(field) => {
                let step = |one: &v1::RouteStep| {
                    let after = one.after.as_ref().and_then(span).unwrap_or_default();
                    format!("{after}={}", one.to.join(", "))
                };
                (field.get)(message).map(|steps| steps.iter().map(step).collect())
            }
            ValueType::Pairs(field) | ValueType::Secrets(field) => {
                let line = |one: &v1::NamedValue| format!("{}={}", one.name, one.value);
                (field.get)(message).map(|pairs| pairs.iter().map(line).collect())
            }
            ValueType::HttpSteps(field) => (field.get)(message).map(|steps| {
                let steps = steps.iter().enumerate();
                steps.map(|(index, step)| describe(index, step)).collect()
            }),
            ValueType::Name | ValueType::Map(_) | ValueType::Kind(..) => None,
        };
        let mut texts = texts.unwrap_or_default();
        texts.retain(|text| !text.is_empty());
        texts
    }

    /// Parses `texts`, one per list element, into `message`. Skips invalid values and returns their
    /// errors. Sets nothing if `texts` is empty.
    pub fn read(&self, texts: &[String], message: &mut M) -> Vec<Unreadable> {
        let Some(first) = texts.first() else {
            return Vec::new();
        };
        let mut parser = ValueParser {
            message,
            errors: Vec::new(),
        };
        match &self.value {
            ValueType::Text(field)
            | ValueType::Image(field)
            | ValueType::Certificates(field)
            | ValueType::PrivateKey(field)
            | ValueType::TimeZone(field) => {
                parser.set(field, Ok(first.trim().to_owned()));
            }
            ValueType::Body(field) | ValueType::SecretBody(field) => {
                parser.set(field, Ok(first.clone()))
            }
            ValueType::Secret(field) if self.syntax == Syntax::Password => {
                parser.set(field, Ok(first.clone()));
            }
            ValueType::Secret(field) => {
                let value = text::value(first);
                parser.set(field, Ok(value.unwrap_or(first).to_owned()));
            }
            ValueType::Joined(field) => parser.set(field, Ok(texts.join(","))),
            ValueType::Basic(field) => parser.set(field, basic(first)),
            ValueType::Word(words, field) => parser.set(field, word(words, first)),
            ValueType::Words(words, field) => parser.each(field, texts, |text| word(words, text)),
            ValueType::Duration(field) if field.path == rotation::SHIFT_PATH => {
                let span = rotation::parse_shift(first).map_err(|it| Unreadable::new(it, ""));
                parser.set(field, span.map(convert::duration));
            }
            ValueType::Duration(field) => parser.set(field, parse_duration(first)),
            ValueType::Durations(field) => parser.each(field, texts, parse_duration),
            ValueType::Count(field) => {
                let count = scalar::count(first).ok_or_else(|| {
                    Unreadable::new(
                        format!("`{}` is not a whole number", excerpt(first)),
                        "use a number such as 3",
                    )
                });
                parser.set(field, count);
            }
            ValueType::Boolean(field) => {
                let boolean = scalar::parse_bool(first);
                parser.set(
                    field,
                    boolean.map_err(|error| Unreadable::new(error.to_string(), "")),
                );
            }
            ValueType::Texts(field) => parser.set(field, Ok(texts.to_vec())),
            ValueType::Names(field) | ValueType::Regions(field) | ValueType::Events(field) => {
                let names = texts.iter().map(|name| name.trim().to_owned());
                parser.set(field, Ok(names.collect()));
            }
            ValueType::Labels(field) => parser.map(field, texts, self),
            ValueType::Matchers(fields) => {
                let lists = parser.parse_each(texts, |text| Ok(Matcher::parse_list(text)?));
                fields.set(parser.message, lists.concat());
            }
            ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => {
                parser.each(field, texts, header);
            }
            ValueType::Steps(field) => parser.each(field, texts, step),
            ValueType::Pairs(field) | ValueType::Secrets(field) => parser.each(field, texts, pair),
            ValueType::Name | ValueType::Map(_) | ValueType::Kind(..) | ValueType::HttpSteps(_) => {
            }
        }
        parser.errors
    }
}

/// A message that is being filled in, and the parse errors so far.
struct ValueParser<'a, M> {
    message: &'a mut M,
    errors: Vec<Unreadable>,
}

impl<M: 'static> ValueParser<'_, M> {
    fn set<T>(&mut self, field: &Field<M, T>, read: Result<T, Unreadable>) {
        match read {
            Ok(value) => (field.set)(self.message, value),
            Err(error) => self.errors.push(error),
        }
    }

    fn each<T>(
        &mut self,
        field: &Field<M, Vec<T>>,
        texts: &[String],
        read: impl Fn(&str) -> Result<T, Unreadable>,
    ) {
        let values = self.parse_each(texts, read);
        (field.set)(self.message, values);
    }

    /// The valid values. The errors of the others are recorded.
    fn parse_each<T>(
        &mut self,
        texts: &[String],
        read: impl Fn(&str) -> Result<T, Unreadable>,
    ) -> Vec<T> {
        let read = texts.iter().filter_map(|text| {
            let one = read(text);
            one.map_err(|error| self.errors.push(error)).ok()
        });
        read.collect()
    }

    fn map(&mut self, field: &Field<M, HashMap<String, String>>, texts: &[String], of: &Key<M>) {
        let mut labels = HashMap::new();
        for (key, value) in self.parse_each(texts, |text| of.map_entries(text)).concat() {
            // Whitespace remains in label text only if it is quoted.
            let key = if of.has_label_text() {
                key.as_str()
            } else {
                key.trim()
            };
            if labels.insert(key.to_owned(), value).is_some() {
                let message = format!("`{}` is specified twice", excerpt(key));
                self.errors
                    .push(Unreadable::new(message, "specify each key only once"));
            }
        }
        (field.set)(self.message, labels);
    }
}

fn span(wire: &prost_types::Duration) -> Option<String> {
    convert::span(wire).map(duration::format)
}

fn parse_duration(text: &str) -> Result<prost_types::Duration, Unreadable> {
    let span = duration::parse(text.trim());
    let span = span.map_err(|error| Unreadable::new(error.to_string(), ""));
    span.map(convert::duration)
}

#[cfg(test)]
mod tests {
    use super::super::{CHANNEL, HEARTBEAT, MONITOR, OBJECTIVE, ROUTE, STATUS_PAGE, Table};
    use super::*;

    /// Returns valid sample values for a key.
    fn sample<M>(key: &Key<M>) -> Vec<&'static str> {
        match &key.value {
            ValueType::Text(_)
            | ValueType::Image(_)
            | ValueType::Certificates(_)
            | ValueType::PrivateKey(_)
            | ValueType::Body(_)
            | ValueType::SecretBody(_)
            | ValueType::TimeZone(_)
            | ValueType::Secret(_)
            | ValueType::Joined(_) => vec!["some text"],
            ValueType::Basic(_) => vec!["ann:a:b"],
            ValueType::Word(words, _) => {
                vec![words.all.last().expect("the word list is not empty").0]
            }
            ValueType::Words(words, _) => words.list(),
            ValueType::Duration(_) => vec!["1h30m"],
            ValueType::Durations(_) => vec!["500ms", "2s"],
            ValueType::Count(_) => vec!["3"],
            ValueType::Boolean(_) => vec!["true"],
            ValueType::Texts(_)
            | ValueType::Names(_)
            | ValueType::Regions(_)
            | ValueType::Events(_) => vec!["one", "another"],
            ValueType::Labels(_) | ValueType::Pairs(_) | ValueType::Secrets(_) => {
                vec!["a=b = c", "team=data"]
            }
            ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => {
                vec!["Accept: */*", "X-A: b: c"]
            }
            ValueType::Matchers(_) => vec!["a=\"b, c=d\"", "env!~dev|test", "team=data"],
            ValueType::Steps(_) => vec!["5m=one, another", "1h=boss"],
            ValueType::Name | ValueType::Map(_) | ValueType::Kind(..) | ValueType::HttpSteps(_) => {
                vec![]
            }
        }
    }

    fn assert_keys_round_trip<M: Default>(table: &Table<M>) -> usize {
        let mut count = 0;
        for key in table.keys {
            if let ValueType::Map(inner) | ValueType::Kind(inner, _) = &key.value {
                count += assert_keys_round_trip(inner);
                continue;
            }
            let mut message = M::default();
            let texts: Vec<String> = sample(key).into_iter().map(str::to_owned).collect();
            assert_eq!(key.read(&texts, &mut message), [], "{}", key.name);
            assert_eq!(key.texts(&message), texts, "{}", key.name);
            assert_eq!(key.texts(&M::default()), [""; 0], "{}", key.name);
            count += 1;
        }
        count
    }

    #[test]
    fn every_key_round_trips_through_strings() {
        let counts = [
            assert_keys_round_trip(&MONITOR),
            assert_keys_round_trip(&HEARTBEAT),
            assert_keys_round_trip(&CHANNEL),
            assert_keys_round_trip(&ROUTE),
            assert_keys_round_trip(&STATUS_PAGE),
        ];
        assert!(counts.into_iter().all(|count| count > 5), "{counts:?}");
        assert_eq!(assert_keys_round_trip(&OBJECTIVE), 5);
    }

    #[test]
    fn invalid_values_are_skipped_and_reported() {
        let read = |key: &str, texts: &[&str]| {
            let key = MONITOR.key(key).unwrap();
            let texts: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
            let mut spec = v1::MonitorSpec::default();
            let error = key.read(&texts, &mut spec);
            let error: Vec<String> = error.into_iter().map(|one| one.message).collect();
            (error, spec)
        };
        let (error, spec) = read("every", &["soon"]);
        assert!(
            error[0].contains("`soon` is not a valid duration"),
            "{error:?}"
        );
        assert_eq!(spec.interval, None);
        let (error, spec) = read("labels", &["team", "a=1", " a = 2"]);
        assert_eq!(error, ["`team` has no `=`", "`a` is specified twice"]);
        assert_eq!(spec.labels["a"], "2");
        assert_eq!(
            read("failures", &["some"]).0,
            ["`some` is not a whole number"]
        );
        assert_eq!(
            read("severity", &["bad"]).0,
            ["`bad` is not a valid severity"]
        );
    }
}
