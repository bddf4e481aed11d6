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
//! level. Any other body is a log. `status_code`, `s` and `m` count only in a query, because in a
//! body they usually mean something else, such as an HTTP status.
//!
//! Empty values (usually unset shell variables) and invalid JSON are ignored, with a warning to the
//! sender. So is an unrecognized value in a body, except for [`UNFINISHED_STATES`]. In a query, it is
//! usually one of the many words for a job that did not succeed, and so becomes [`Report::unrecognized`].

use std::fmt;

use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use url::form_urlencoded;
use vigilmon_model::text::is_paste_artifact;
use vigilmon_model::{form_data, scalar};

use super::{BODY_KEPT_MAX, Signal, is_rid};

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

/// Unrecognized states that indicate a failure even in a body. They are not in [`WORDS`], where they would
/// override `"success": true` or `exit_code=0`.
const UNFINISHED_STATES: [&str; 6] = [
    "cancelled",
    "canceled",
    "aborted",
    "killed",
    "timed_out",
    "exit-code",
];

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

/// The parsed parameters of a ping.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Report {
    /// `None` if absent or unrecognized.
    pub signal: Option<Signal>,
    /// The run ID.
    pub rid: Option<Box<str>>,
    pub message: Option<String>,
    /// A failure message that quotes the first unrecognized result. The ping is a failure
    /// if it has one and no signal.
    pub unrecognized: Option<String>,
    /// Warnings about invalid input.
    pub unclear: Vec<IgnoredInput>,
}

/// A warning about an invalid parameter or body.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IgnoredInput(Cause);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Cause {
    /// A parameter has an invalid value.
    Value {
        name: &'static str,
        kind: ParameterKind,
    },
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
        matches!(
            self.0,
            Cause::Value {
                kind: ParameterKind::Run,
                ..
            }
        )
    }
}

impl fmt::Display for IgnoredInput {
    /// The warning with the valid values, which follows `OK; ` in the response.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (problem, kind) = match self.0 {
            Cause::Value { name, kind } => (format!("ignored invalid {name}"), kind),
            Cause::Failure { name, kind } => (format!("counted invalid {name} as a failure"), kind),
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
            report.read_parameter(name, &value, false);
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
        if text.starts_with('{') || is_declared_json {
            if !report.read_json(text) {
                // The middle of a long body may be missing.
                if body.len() >= BODY_KEPT_MAX {
                    report.read_json_ends(text);
                } else if is_broken_json(text)
                    && (has_status_key(text, ':') || is_declared_json && has_status_key(text, '='))
                {
                    report.add_warning(IgnoredInput(Cause::Json));
                }
            }
        } else if content_type.starts_with("application/x-www-form-urlencoded") && is_form(text) {
            for (name, value) in form_urlencoded::parse(text.as_bytes()) {
                report.read_parameter(&name, &value, true);
            }
        } else if content_type.starts_with("multipart/form-data") {
            for (name, value) in form_data::parts(text) {
                report.read_parameter(name, value, true);
            }
        }
        // A log may contain an unrelated `series` field.
        if report.signal.is_none() {
            report.rid = None;
            report.unclear.retain(|warning| !warning.is_of_run());
        }
        report
    }

    /// Reads the parameters of a JSON object. Returns `false` if `text` is not one.
    fn read_json(&mut self, text: &str) -> bool {
        let Ok(object) = serde_json::from_str::<Map<String, Value>>(text) else {
            return false;
        };
        let wrapped = object.get(WRAPPER_KEY).and_then(Value::as_object);
        for (name, value) in object.iter().chain(wrapped.into_iter().flatten()) {
            match value {
                Value::String(text) => self.read_parameter(name, text, true),
                Value::Number(_) | Value::Bool(_) => {
                    self.read_parameter(name, &value.to_string(), true)
                }
                Value::Null | Value::Array(_) | Value::Object(_) => {}
            }
        }
        true
    }

    /// Reads the first and the last members of a JSON object whose middle is missing.
    fn read_json_ends(&mut self, text: &str) {
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        if values.next().is_some_and(|first| first.is_ok()) {
            // A log with one JSON value per line.
            return;
        }
        // A part that is a valid object once its brace is restored was split at the top level.
        let commas = text.match_indices(',').map(|(at, _)| at);
        let first: Vec<_> = commas.take_while(|at| *at < JSON_END_MAX).collect();
        let mut heads = first.iter().rev().map(|at| format!("{}}}", &text[..*at]));
        heads.any(|head| self.read_json(&head));
        let commas = text.rmatch_indices(',').map(|(at, _)| at);
        let last: Vec<_> = commas
            .take_while(|at| text.len() - at < JSON_END_MAX)
            .collect();
        let mut tails = last.iter().rev().map(|at| format!("{{{}", &text[at + 1..]));
        tails.any(|tail| self.read_json(&tail));
    }

    fn read_parameter(&mut self, name: &str, value: &str, in_body: bool) {
        let (name, value) = (name.trim(), value.trim_matches(is_paste_artifact));
        let known = PARAMETERS.iter().find(|(known, _, counts_in_body)| {
            known.eq_ignore_ascii_case(name) && (*counts_in_body || !in_body)
        });
        let Some(&(name, kind, _)) = known else {
            return;
        };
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
                    self.add_warning(IgnoredInput(Cause::Value { name, kind }));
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
        let may_be_failure = match in_body {
            true => kind == ParameterKind::State && is_among(value, &UNFINISHED_STATES),
            false => name != SNITCH_EXIT_CODE && !is_harmless(value),
        };
        match signal {
            Some(signal) => self.signal = Some(prevailing_signal(self.signal, signal)),
            None if !may_be_failure => {
                self.add_warning(IgnoredInput(Cause::Value { name, kind }));
            }
            None => {
                self.unrecognized
                    .get_or_insert_with(|| format!("unrecognized {name}={value}"));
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
fn is_harmless(text: &str) -> bool {
    is_among(text, &HARMLESS_VALUES) || parse_status(text) == Some(Signal::Success)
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
    keys.any(|key| {
        let mut known = PARAMETERS.iter();
        known.any(|(name, kind, in_body)| {
            *in_body && kind.is_signal() && name.eq_ignore_ascii_case(key)
        })
    })
}

/// Whether `text` is a URL-encoded form, rather than a log that contains a URL with a query.
fn is_form(text: &str) -> bool {
    let is_name = |name: &str| {
        let allowed = |b: u8| b.is_ascii_alphanumeric() || b"_-.%[]+".contains(&b);
        !name.is_empty() && name.bytes().all(allowed)
    };
    let mut pairs = text.split('&').filter(|pair| !pair.is_empty());
    pairs.all(|pair| is_name(pair.split_once('=').map_or(pair, |(name, _)| name)))
}

#[cfg(test)]
mod tests;
