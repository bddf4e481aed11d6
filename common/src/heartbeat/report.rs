//! Parses the ping parameters of other monitoring services, so that existing jobs work unchanged.
//!
//! Parameters can be in the query or the body. Case and surrounding whitespace are ignored, as are
//! unknown parameters.
//!
//! | Parameter | Value | Meaning |
//! |---|---|---|
//! | `status`, `state` | one of [`WORDS`], such as `up`, `down`, `run` | success, failure or start |
//! | `exit_code`, `exit_status`, `status_code`, `s` | an integer | success if 0, else failure |
//! | `success` | `true`, `yes`, `1`; `false`, `no`, `0` | success; failure |
//! | `rid`, `series`, `check_in_id` | a run ID | identifies the run |
//! | `msg`, `message`, `m` | any text | stored like the ping's body |
//!
//! If parameters conflict, a failure overrides a start, which overrides a success.
//!
//! A body is a report if it is a form or a single JSON object with one of these values at the top
//! level, or if it starts with a result's `NAME=`. Any other body is a log. `status_code`, `s` and `m`
//! count only in a query, because in a body they usually mean something else, such as an HTTP status.
//!
//! A *result* is a status, an exit code or `success`. There are too many words for a job that did not
//! succeed to list them, so a result that is neither recognized nor [harmless](HARMLESS_VALUES) becomes
//! [`Report::unrecognized`]. Empty values, which are usually unset shell variables, are ignored with a
//! warning to the sender.

use std::borrow::Cow;
use std::fmt;

use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use url::form_urlencoded;
use vigilmon_model::text::{is_paste_artifact, truncate_chars};
use vigilmon_model::{form_data, scalar};

use super::{BODY_KEPT_MAX, Signal, is_rid, without_ping_secret};

/// The values of `status` and `state`. `running` is omitted as ambiguous: it means healthy for a
/// service, but started for a job.
const WORDS: [(&str, Signal); 32] = [
    ("up", Signal::Success),
    ("ok", Signal::Success),
    ("success", Signal::Success),
    ("successful", Signal::Success),
    ("succeeded", Signal::Success),
    ("complete", Signal::Success),
    ("completed", Signal::Success),
    ("finish", Signal::Success),
    ("finished", Signal::Success),
    ("done", Signal::Success),
    ("passed", Signal::Success),
    ("healthy", Signal::Success),
    ("warn", Signal::Success),
    ("warning", Signal::Success),
    ("true", Signal::Success),
    ("run", Signal::Start),
    ("start", Signal::Start),
    ("started", Signal::Start),
    ("begin", Signal::Start),
    ("in_progress", Signal::Start),
    ("in-progress", Signal::Start),
    ("down", Signal::Fail),
    ("fail", Signal::Fail),
    ("failed", Signal::Fail),
    ("failure", Signal::Fail),
    ("error", Signal::Fail),
    ("errored", Signal::Fail),
    ("critical", Signal::Fail),
    ("unhealthy", Signal::Fail),
    ("timeout", Signal::Fail),
    ("crashed", Signal::Fail),
    ("false", Signal::Fail),
];

/// Unrecognized values that do not indicate a failure. They are not in [`WORDS`], where they would
/// override a failure in the body.
const HARMLESS_VALUES: [&str; 14] = [
    "0", "200", "204", "active", "alive", "online", "pass", "yes", "pending", "queued", "running",
    "skipped", "starting", "tick",
];

/// Values that are harmless only in a body, where Alertmanager, Grafana and Netlify send them.
const HARMLESS_IN_BODY: [&str; 3] = ["firing", "alerting", "ready"];

/// Each parameter's name and type, and whether it also counts in a body.
const PARAMETERS: [(&str, ParameterKind, bool); 14] = [
    ("status", ParameterKind::State, true),
    ("state", ParameterKind::State, true),
    ("exit_code", ParameterKind::ExitCode, true),
    ("exitcode", ParameterKind::ExitCode, true),
    ("exit_status", ParameterKind::ExitCode, true),
    ("status_code", ParameterKind::ExitCode, false),
    ("s", ParameterKind::ExitCode, false),
    ("success", ParameterKind::Success, true),
    ("rid", ParameterKind::Run, true),
    ("series", ParameterKind::Run, true),
    ("check_in_id", ParameterKind::Run, true),
    ("msg", ParameterKind::Message, true),
    ("message", ParameterKind::Message, true),
    ("m", ParameterKind::Message, false),
];

/// How many bytes at each end of an incomplete JSON object are searched for parameters.
const JSON_END_MAX: usize = 2_000;
/// How many characters of an unrecognized result a failure message quotes.
const QUOTED_MAX: usize = 60;
/// An object in which Honeybadger's clients put their parameters.
const WRAPPER_KEY: &str = "check_in";
/// The default message in Uptime Kuma's ping URLs, which adds nothing to `status`.
const KUMA_DEFAULT_MESSAGE: &str = "ok";
/// The exit code parameter of Dead Man's Snitch, where an empty value means success. Its name is so
/// short that any other text probably has another purpose.
const SNITCH_EXIT_CODE: &str = "s";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum ParameterKind {
    /// A status word.
    State,
    ExitCode,
    /// A boolean.
    Success,
    /// A run ID.
    Run,
    /// Free text.
    Message,
}

impl ParameterKind {
    /// Whether the parameter determines the ping's signal.
    const fn is_signal(self) -> bool {
        matches!(self, Self::State | Self::ExitCode | Self::Success)
    }
}

/// Where a parameter is.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Source {
    Query,
    Form,
    Json,
}

/// The parsed parameters of a ping.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Report {
    /// `None` if absent or unrecognized.
    pub signal: Option<Signal>,
    /// The run ID.
    pub rid: Option<Box<str>>,
    pub message: Option<String>,
    /// The first unrecognized result, as `NAME=VALUE`. The ping is a failure if it has one and no signal.
    pub unrecognized: Option<String>,
    /// Warnings about invalid input.
    pub unclear: Vec<IgnoredInput>,
}

/// A warning about an invalid parameter or body.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IgnoredInput(Cause);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Cause {
    /// The run ID in this parameter is invalid.
    Run(&'static str),
    /// A parameter has an invalid value that counts as a failure.
    Failure {
        name: &'static str,
        kind: ParameterKind,
    },
    /// A parameter has no value.
    Empty {
        name: &'static str,
        kind: ParameterKind,
    },
    /// The body is invalid JSON.
    Json,
}

impl IgnoredInput {
    /// Whether the warning is about an invalid run ID.
    #[must_use]
    pub fn is_of_run(&self) -> bool {
        matches!(self.0, Cause::Run(_))
    }
}

impl fmt::Display for IgnoredInput {
    /// The warning with the valid values, which follows `OK; ` in the response.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (problem, kind) = match self.0 {
            Cause::Run(name) => (format!("ignored invalid {name}"), ParameterKind::Run),
            Cause::Failure { name, kind } => {
                (format!("counted unrecognized {name} as a failure"), kind)
            }
            Cause::Empty { name, kind } => {
                let problem = format!("ignored empty {name} (possibly an unset variable)");
                (problem, kind)
            }
            Cause::Json => return f.write_str("ignored the parameters in the body: invalid JSON"),
        };
        let expected = match kind {
            ParameterKind::State => "up, down or start",
            ParameterKind::ExitCode => "an integer",
            ParameterKind::Success => "true or false",
            ParameterKind::Run | ParameterKind::Message => {
                "1 to 64 characters from A-Z a-z 0-9 . _ -"
            }
        };
        write!(f, "{problem}: use {expected}")
    }
}

impl Report {
    /// Parses a query string, without the leading `?`.
    #[must_use]
    pub fn of_query(query: &str) -> Self {
        let mut report = Self::default();
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            // A URL copied from HTML source has `&amp;` between its parameters.
            let name = name.trim_prefix("amp;");
            report.read_parameter(name, &value, Source::Query);
        }
        report
    }

    /// Reads a query as Uptime Kuma does: any `status` other than `up` is a failure, and no other
    /// parameter affects the result.
    #[must_use]
    pub fn of_kuma_query(query: &str) -> Self {
        let is_down = form_urlencoded::parse(query.as_bytes()).any(|(name, value)| {
            name == "status" && !matches!(value.trim_matches(is_paste_artifact), "" | "up")
        });
        Self {
            signal: Some(if is_down {
                Signal::Fail
            } else {
                Signal::Success
            }),
            message: Self::of_query(query).message,
            ..Self::default()
        }
    }

    /// Parses a body. The report is empty if the body is a log.
    #[must_use]
    pub fn of_body(content_type: &str, body: &[u8]) -> Self {
        // A log in another encoding, or one that was cut, must not hide the status next to it.
        let text = String::from_utf8_lossy(body);
        let text = text.trim_start_matches('\u{feff}').trim();
        let content_type = content_type.trim().to_ascii_lowercase();
        let mut report = Self::default();
        // The content type is unreliable: `curl -d` always declares a form, and browsers plain
        // text.
        let is_declared_json = content_type.contains("json");
        let is_object = text.trim_start_matches(is_paste_artifact).starts_with('{');
        if content_type.starts_with("application/x-www-form-urlencoded") && is_form(text) {
            for (name, value) in form_urlencoded::parse(text.as_bytes()) {
                report.read_parameter(&name, &value, Source::Form);
            }
        } else if let Some((name, value)) = leading_result(text) {
            report.read_parameter(&name, &value, Source::Form);
        } else if is_object || is_declared_json {
            let is_read =
                report.read_json(text).is_some() || is_object && report.read_invalid_json(text);
            // The middle of a long body may be missing.
            if !is_read
                && body.len() < BODY_KEPT_MAX
                && is_broken_json(text)
                && (has_status_key(text, ':') || is_declared_json && has_status_key(text, '='))
            {
                report.add_warning(IgnoredInput(Cause::Json));
            }
        } else if content_type.starts_with("multipart/form-data") {
            for (name, value) in form_data::parts(text) {
                report.read_parameter(name, value, Source::Form);
            }
        }
        // A log may contain an unrelated `series` field.
        if report.signal.is_none() {
            report.rid = None;
            report.unclear.retain(|warning| !warning.is_of_run());
        }
        report
    }

    /// Masks the ping's own token or key in the texts that a failure message can quote.
    #[must_use]
    pub fn without_secret(mut self, secret: &str) -> Self {
        for text in self.message.iter_mut().chain(&mut self.unrecognized) {
            *text = String::from_utf8_lossy_owned(without_ping_secret(text.as_bytes(), secret));
        }
        self
    }

    /// Reads the parameters of a JSON object. Returns whether it has a result, or `None` if `text` is not
    /// an object.
    fn read_json(&mut self, text: &str) -> Option<bool> {
        let object = serde_json::from_str::<Map<String, Value>>(text).ok()?;
        let wrapped = object.get(WRAPPER_KEY).and_then(Value::as_object);
        let mut has_result = false;
        for (name, value) in object.iter().chain(wrapped.into_iter().flatten()) {
            let value = match value {
                Value::String(text) => Cow::Borrowed(text),
                Value::Number(_) | Value::Bool(_) => Cow::Owned(value.to_string()),
                Value::Null | Value::Array(_) | Value::Object(_) => continue,
            };
            self.read_parameter(name, &value, Source::Json);
            has_result |= is_result(name);
        }
        Some(has_result)
    }

    /// Reads an object that is malformed or cut. Returns whether it has a result.
    fn read_invalid_json(&mut self, text: &str) -> bool {
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        // A log can have one JSON value per line.
        let is_log = values.next().is_some_and(|first| first.is_ok());
        !is_log && (self.read_json_ends(text) || self.read_loose_results(text))
    }

    /// Reads the valid members at each end of an object. Returns whether they have a result.
    fn read_json_ends(&mut self, text: &str) -> bool {
        // A part that is a valid object once its brace is restored was split at the top level.
        let commas = text.match_indices(',').map(|(at, _)| at);
        let first: Vec<_> = commas.take_while(|at| *at < JSON_END_MAX).collect();
        let mut heads = first.iter().rev().map(|at| format!("{}}}", &text[..*at]));
        let head = heads.find_map(|head| self.read_json(&head));
        let commas = text.rmatch_indices(',').map(|(at, _)| at);
        let last: Vec<_> = commas
            .take_while(|at| text.len() - at < JSON_END_MAX)
            .collect();
        let mut tails = last.iter().rev().map(|at| format!("{{{}", &text[at + 1..]));
        let tail = tails.find_map(|tail| self.read_json(&tail));
        [head, tail].contains(&Some(true))
    }

    /// Reads the results before the first nested value of an object, whatever their quotes. Returns whether
    /// there is one.
    fn read_loose_results(&mut self, text: &str) -> bool {
        let is_quote = |c: char| c == '\\' || (is_paste_artifact(c) && !c.is_whitespace());
        let is_padding = |c: char| is_quote(c) || c.is_whitespace();
        let (_, members) = text.split_once('{').unwrap_or_default();
        let mut heads = members
            .match_indices(['{', '['])
            .map(|(at, _)| &members[..at]);
        let members = heads
            .find(|it| it.trim_end().ends_with(':'))
            .unwrap_or(members);
        let mut has_result = false;
        for (name, rest) in members.split(',').filter_map(|it| it.split_once(':')) {
            let name = name.trim_matches(is_padding);
            let rest = rest.trim_start_matches(is_padding);
            let end = rest.find(|c| is_quote(c) || matches!(c, '}' | '\r' | '\n'));
            let value = rest[..end.unwrap_or(rest.len())].trim_end();
            if is_result(name) && value != "null" {
                self.read_parameter(name, value, Source::Json);
                has_result = true;
            }
        }
        has_result
    }

    fn read_parameter(&mut self, name: &str, value: &str, source: Source) {
        let Some((name, kind)) = parameter(name, source) else {
            return;
        };
        let value = match kind.is_signal() && source != Source::Json {
            true => before_next_field(value),
            false => value,
        };
        let value = value.trim_matches(is_paste_artifact);
        if value.is_empty() {
            if kind.is_signal() && name != SNITCH_EXIT_CODE {
                self.add_warning(IgnoredInput(Cause::Empty { name, kind }));
            }
            return;
        }
        let signal = match kind {
            ParameterKind::State => parse_status(value),
            ParameterKind::ExitCode => exit_code(value),
            ParameterKind::Success => {
                scalar::parse_bool(value)
                    .ok()
                    .map(|succeeded| match succeeded {
                        true => Signal::Success,
                        false => Signal::Fail,
                    })
            }
            ParameterKind::Run => {
                if is_rid(value) {
                    self.rid = Some(value.into());
                    self.unclear.retain(|warning| !warning.is_of_run());
                } else if self.rid.is_none() {
                    self.add_warning(IgnoredInput(Cause::Run(name)));
                }
                return;
            }
            ParameterKind::Message => {
                if self.message.is_none() && !value.eq_ignore_ascii_case(KUMA_DEFAULT_MESSAGE) {
                    self.message = Some(value.to_owned());
                }
                return;
            }
        };
        match signal {
            Some(signal) => self.signal = Some(prevailing_signal(self.signal, signal)),
            None if name == SNITCH_EXIT_CODE || is_harmless(kind, value, source) => {}
            None => {
                self.unrecognized
                    .get_or_insert_with(|| format!("{name}={value}"));
                self.add_warning(IgnoredInput(Cause::Failure { name, kind }));
            }
        }
    }

    fn add_warning(&mut self, warning: IgnoredInput) {
        if !self.unclear.contains(&warning) {
            self.unclear.push(warning);
        }
    }
}

/// The failure message for a [`Report::unrecognized`] result, followed by the job's own message.
#[must_use]
pub fn unrecognized_message(result: &str, message: Option<&str>) -> String {
    let result = truncate_chars(result, QUOTED_MAX);
    let message = message.map_or_default(|it| format!(": {it}"));
    format!("unrecognized `{result}` (ping /0 if this is a success){message}")
}

/// The canonical name and the type of a parameter.
fn parameter(name: &str, source: Source) -> Option<(&'static str, ParameterKind)> {
    let known = PARAMETERS.iter().find(|(known, _, counts_in_body)| {
        known.eq_ignore_ascii_case(name.trim()) && (*counts_in_body || source == Source::Query)
    });
    known.map(|(name, kind, _)| (*name, *kind))
}

/// Whether a parameter of a body is a result.
fn is_result(name: &str) -> bool {
    parameter(name, Source::Form).is_some_and(|(_, kind)| kind.is_signal())
}

/// The `NAME=VALUE` with which a body starts, if that is a result.
fn leading_result(text: &str) -> Option<(Cow<'_, str>, Cow<'_, str>)> {
    let (name, _) = text.split_once('=')?;
    is_result(name).then(|| form_urlencoded::parse(text.as_bytes()).next())?
}

/// The text before a line break, or before the separator that another `NAME=` follows.
fn before_next_field(text: &str) -> &str {
    let line = text.split(['\r', '\n']).next().unwrap_or_default();
    let is_field = |rest: &str| {
        let value = rest.trim_start_matches(is_name_character);
        value.len() < rest.len() && value.starts_with('=')
    };
    let mut spaces = line.match_indices(char::is_whitespace);
    let end = spaces.find(|(at, space)| is_field(&line[at + space.len()..]));
    end.map_or(line, |(at, _)| {
        line[..at].trim_end().trim_end_matches([',', ';'])
    })
}

/// The signal that takes precedence if a ping has two.
fn prevailing_signal(current: Option<Signal>, other: Signal) -> Signal {
    // An exit code is more specific than a word.
    let weight = |signal: Signal| match signal {
        Signal::Log => 0,
        Signal::Success => 1,
        Signal::Exit(0) => 2,
        Signal::Start => 3,
        Signal::Fail => 4,
        Signal::Exit(_) => 5,
    };
    let current = current.filter(|current| weight(*current) >= weight(other));
    current.unwrap_or(other)
}

fn parse_status(text: &str) -> Option<Signal> {
    let mut words = WORDS.into_iter();
    let found = words.find(|(word, _)| word.eq_ignore_ascii_case(text));
    found.map(|(_, signal)| signal)
}

/// Whether a value that is invalid for its parameter still suggests a healthy job.
fn is_harmless(kind: ParameterKind, text: &str, source: Source) -> bool {
    let is_count = kind == ParameterKind::Success && text.parse().is_ok_and(|it: f64| it > 0.0);
    is_among(text, &HARMLESS_VALUES)
        || parse_status(text) == Some(Signal::Success)
        || (source != Source::Query && (is_count || is_among(text, &HARMLESS_IN_BODY)))
}

fn is_among(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// Exit codes can exceed a byte on Windows, and can be negative in Python.
fn exit_code(text: &str) -> Option<Signal> {
    let code: i64 = text.parse().ok()?;
    Some(u8::try_from(code).map_or(Signal::Fail, Signal::Exit))
}

/// Whether `text` is neither JSON nor a sequence of JSON values, as many logs are.
fn is_broken_json(text: &str) -> bool {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.any(|value| value.is_err())
}

/// Whether malformed JSON appears to contain a status parameter, such as `'status':`.
fn has_status_key(text: &str, separator: char) -> bool {
    let mut keys = text.match_indices(separator).filter_map(|(at, _)| {
        let before =
            text[..at].trim_end_matches(|c: char| c.is_whitespace() || is_paste_artifact(c));
        before
            .rsplit(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()
    });
    keys.any(is_result)
}

/// Whether `text` is a URL-encoded form, rather than a log that contains a URL with a query.
fn is_form(text: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(is_name_character);
    let mut pairs = text.split('&').filter(|pair| !pair.is_empty());
    pairs.all(|pair| is_name(pair.split_once('=').map_or(pair, |(name, _)| name)))
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || "_-.%[]+".contains(c)
}

#[cfg(test)]
mod tests;
