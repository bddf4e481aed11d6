//! Reports: what a job says of itself in the parameters that other monitors define.
//!
//! Jobs that were written for another monitor go on saying what they said, in the query of the ping
//! URL or in a body. Names and words are read without regard to case and surrounding blanks; other
//! parameters mean nothing here.
//!
//! | parameter | value | meaning |
//! |---|---|---|
//! | `status`, `state` | a word of [`WORDS`], such as `up`, `down`, `run` | success, failure, or that a run begins |
//! | `exit_code`, `exit_status`, `status_code`, `s` | a whole number | 0: success; any other: failure |
//! | `success` | `true`, `yes`, `1`; `false`, `no`, `0` | success; failure |
//! | `rid`, `series`, `check_in_id` | a run id | which run is meant |
//! | `msg`, `message`, `m` | any text | kept where the ping's body is |
//!
//! Where several say how the job is, a failure counts before a start, and a start before a success.
//!
//! A body is a report if it is one JSON object, or a form, and a parameter at its top has a value of
//! this table. Everything else is a log. `status_code`, `s` and `m` count only in a query: in a body
//! they are mostly something else, such as the status of an HTTP answer.
//!
//! An empty value is mostly a variable of a shell that was not set, and JSON that cannot be read was
//! mostly put together by hand: both say nothing, and their sender is told.

use std::fmt;

use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use url::form_urlencoded;

use super::{BODY_KEPT_MAX, Signal, is_rid};
use crate::text::is_pasted;
use crate::{form_data, scalar};

/// What `status` and `state` may say. `running` is not among them: a service that says so is well,
/// and a job that does has only begun.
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

/// The parameters, what their values say, and whether they count in a body too.
const PARAMETERS: [(&str, Says, bool); 14] = [
    ("status", Says::State, true),
    ("state", Says::State, true),
    ("exit_code", Says::ExitCode, true),
    ("exitcode", Says::ExitCode, true),
    ("exit_status", Says::ExitCode, true),
    ("status_code", Says::ExitCode, false),
    ("s", Says::ExitCode, false),
    ("success", Says::Success, true),
    ("rid", Says::Run, true),
    ("series", Says::Run, true),
    ("check_in_id", Says::Run, true),
    ("msg", Says::Message, true),
    ("message", Says::Message, true),
    ("m", Says::Message, false),
];

/// How many bytes at each end of an incomplete JSON object are searched for parameters.
const JSON_END_MAX: usize = 2_000;
/// An object in which Honeybadger's clients put their parameters.
const WRAPPED: &str = "check_in";
/// What the ping URLs of Uptime Kuma say by default: nothing that `status` does not.
const NO_MESSAGE: &str = "ok";
/// The exit code of Dead Man's Snitch: there, an empty one is success.
const MAY_BE_EMPTY: &str = "s";

/// What the value of a parameter says.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Says {
    /// How the job is, in a word.
    State,
    /// How the job ended, as a number.
    ExitCode,
    /// Whether the job did well.
    Success,
    /// Which run is meant.
    Run,
    /// Something for people.
    Message,
}

impl Says {
    /// Whether it says how the job is.
    const fn is_how(self) -> bool {
        matches!(self, Self::State | Self::ExitCode | Self::Success)
    }
}

/// What a job says of itself.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Report {
    /// How it is; `None`: not said, or not understood.
    pub signal: Option<Signal>,
    /// Which run is meant.
    pub rid: Option<Box<str>>,
    /// What it says to people.
    pub message: Option<String>,
    /// What was to mean something and does not.
    pub unclear: Vec<Unclear>,
}

/// A parameter or a body that was to say something, and does not.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Unclear(Cause);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Cause {
    /// The value of a parameter is none that it takes.
    Value { name: &'static str, says: Says },
    /// A parameter has no value.
    Empty { name: &'static str, says: Says },
    /// A body was to be JSON.
    Json,
}

impl Unclear {
    /// Whether it was to name a run.
    #[must_use]
    pub fn is_of_run(&self) -> bool {
        matches!(
            self.0,
            Cause::Value {
                says: Says::Run,
                ..
            }
        )
    }
}

impl fmt::Display for Unclear {
    /// What the parameter takes, to stand behind `OK; `.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (problem, says) = match self.0 {
            Cause::Value { name, says } => (format!("ignored invalid {name}"), says),
            Cause::Empty { name, says } => {
                let problem = format!("ignored empty {name} (possibly an unset variable)");
                (problem, says)
            }
            Cause::Json => return f.write_str("ignored the parameters in the body: invalid JSON"),
        };
        let expected = match says {
            Says::State => "up, down or start",
            Says::ExitCode => "an integer",
            Says::Success => "true or false",
            Says::Run | Says::Message => "1 to 64 characters from A-Z a-z 0-9 . _ -",
        };
        write!(f, "{problem}: use {expected}")
    }
}

impl Report {
    /// Reads the query of a URL: what stands behind its question mark.
    #[must_use]
    pub fn of_query(query: &str) -> Self {
        let mut report = Self::default();
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            // What was copied from the source of a page has `&amp;` between its parameters.
            let name = name.strip_prefix("amp;").unwrap_or(&name);
            report.take(name, &value, false);
        }
        report
    }

    /// Reads a query as Uptime Kuma does: any `status` other than `up` is a failure, and no other
    /// parameter affects the result.
    #[must_use]
    pub fn of_kuma_query(query: &str) -> Self {
        let is_down = form_urlencoded::parse(query.as_bytes()).any(|(name, value)| {
            name == "status" && !matches!(value.trim_matches(is_pasted), "" | "up")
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

    /// Reads a body of this content type; empty where it is a log.
    #[must_use]
    pub fn of_body(content_type: &str, body: &[u8]) -> Self {
        // A log in another encoding, or one that was cut, must not hide the status next to it.
        let text = String::from_utf8_lossy(body);
        let text = text.trim_start_matches('\u{feff}').trim();
        let content_type = content_type.trim().to_ascii_lowercase();
        let mut report = Self::default();
        // `curl -d` calls everything a form, and browsers call every text plain.
        let is_called_json = content_type.contains("json");
        if text.starts_with('{') || is_called_json {
            if !report.take_json(text) {
                // The middle of a long body may be missing.
                if body.len() >= BODY_KEPT_MAX {
                    report.take_json_ends(text);
                } else if is_broken_json(text)
                    && (names_a_state(text, ':') || is_called_json && names_a_state(text, '='))
                {
                    report.note(Unclear(Cause::Json));
                }
            }
        } else if content_type.starts_with("application/x-www-form-urlencoded") && is_form(text) {
            for (name, value) in form_urlencoded::parse(text.as_bytes()) {
                report.take(&name, &value, true);
            }
        } else if content_type.starts_with("multipart/form-data") {
            for (name, value) in form_data::parts(text) {
                report.take(name, value, true);
            }
        }
        // A log may well have a `series` of its own.
        if report.signal.is_none() {
            report.rid = None;
            report.unclear.retain(|unclear| !unclear.is_of_run());
        }
        report
    }

    /// Takes the parameters of a JSON object; `false` where the text is none.
    fn take_json(&mut self, text: &str) -> bool {
        let Ok(object) = serde_json::from_str::<Map<String, Value>>(text) else {
            return false;
        };
        let wrapped = object.get(WRAPPED).and_then(Value::as_object);
        for (name, value) in object.iter().chain(wrapped.into_iter().flatten()) {
            match value {
                Value::String(text) => self.take(name, text, true),
                Value::Number(_) | Value::Bool(_) => self.take(name, &value.to_string(), true),
                Value::Null | Value::Array(_) | Value::Object(_) => {}
            }
        }
        true
    }

    /// Reads the first and the last members of a JSON object whose middle is missing.
    fn take_json_ends(&mut self, text: &str) {
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
        if values.next().is_some_and(|first| first.is_ok()) {
            // A log with one JSON value per line.
            return;
        }
        // A part that is a valid object once its brace is restored was split at the top level.
        let commas = text.match_indices(',').map(|(at, _)| at);
        let first: Vec<_> = commas.take_while(|at| *at < JSON_END_MAX).collect();
        let mut heads = first.iter().rev().map(|at| format!("{}}}", &text[..*at]));
        heads.any(|head| self.take_json(&head));
        let commas = text.rmatch_indices(',').map(|(at, _)| at);
        let last: Vec<_> = commas
            .take_while(|at| text.len() - at < JSON_END_MAX)
            .collect();
        let mut tails = last.iter().rev().map(|at| format!("{{{}", &text[at + 1..]));
        tails.any(|tail| self.take_json(&tail));
    }

    /// Takes one parameter.
    fn take(&mut self, name: &str, value: &str, in_body: bool) {
        let (name, value) = (name.trim(), value.trim_matches(is_pasted));
        let known = PARAMETERS.iter().find(|(known, _, counts_in_body)| {
            known.eq_ignore_ascii_case(name) && (*counts_in_body || !in_body)
        });
        let Some(&(name, says, _)) = known else {
            return;
        };
        if value.is_empty() {
            if says.is_how() && name != MAY_BE_EMPTY {
                self.note(Unclear(Cause::Empty { name, says }));
            }
            return;
        }
        let signal = match says {
            Says::State => word(value),
            Says::ExitCode => exit_code(value),
            Says::Success => scalar::truth(value).ok().map(|did_well| match did_well {
                true => Signal::Success,
                false => Signal::Fail,
            }),
            Says::Run => {
                if is_rid(value) {
                    self.rid = Some(value.into());
                    self.unclear.retain(|unclear| !unclear.is_of_run());
                } else if self.rid.is_none() {
                    self.note(Unclear(Cause::Value { name, says }));
                }
                return;
            }
            Says::Message => {
                if self.message.is_none() && !value.eq_ignore_ascii_case(NO_MESSAGE) {
                    self.message = Some(value.to_owned());
                }
                return;
            }
        };
        match signal {
            Some(signal) => self.signal = Some(heavier(self.signal, signal)),
            None => self.note(Unclear(Cause::Value { name, says })),
        }
    }

    fn note(&mut self, unclear: Unclear) {
        if !self.unclear.contains(&unclear) {
            self.unclear.push(unclear);
        }
    }
}

/// Of two signals of one ping the one that counts.
fn heavier(present: Option<Signal>, other: Signal) -> Signal {
    // A number says more than a word.
    let weight = |signal: Signal| match signal {
        Signal::Log => 0,
        Signal::Success => 1,
        Signal::Exit(0) => 2,
        Signal::Start => 3,
        Signal::Fail => 4,
        Signal::Exit(_) => 5,
    };
    let present = present.filter(|present| weight(*present) >= weight(other));
    present.unwrap_or(other)
}

fn word(text: &str) -> Option<Signal> {
    let mut words = WORDS.into_iter();
    let found = words.find(|(word, _)| word.eq_ignore_ascii_case(text));
    found.map(|(_, signal)| signal)
}

/// Exit codes of Windows are longer than a byte, and those of Python may be negative.
fn exit_code(text: &str) -> Option<Signal> {
    let code: i64 = text.parse().ok()?;
    Some(u8::try_from(code).map_or(Signal::Fail, Signal::Exit))
}

/// Whether a text is no JSON, nor several JSON values one after the other, as many logs are.
fn is_broken_json(text: &str) -> bool {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.any(|value| value.is_err())
}

/// Whether something in a text that looks like an object seems to say how the job is: `'status':`.
fn names_a_state(text: &str, separator: char) -> bool {
    let mut keys = text.match_indices(separator).filter_map(|(at, _)| {
        let before = text[..at].trim_end_matches(|c: char| c.is_whitespace() || is_pasted(c));
        before
            .rsplit(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()
    });
    keys.any(|key| {
        let mut known = PARAMETERS.iter();
        known.any(|(name, says, in_body)| {
            *in_body && says.is_how() && name.eq_ignore_ascii_case(key)
        })
    })
}

/// Whether a text is a form: a log that holds a URL with a query is none.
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
