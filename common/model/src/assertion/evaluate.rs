//! Evaluates a monitor's assertions against a response.
//!
//! The order is: status, headers, keywords, regular expressions, JSON, latency. The first failure
//! becomes the reason, and the evidence lists every assertion. An assertion that a truncated body
//! does not satisfy fails as truncated, because the rest might have satisfied it. No evidence is
//! built for a passing response.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::fmt;
use std::time::Duration;

use serde_json::Value;

use super::json::document::{self, SyntaxError};
use super::{JsonAssertion, Pattern, white_space};
use crate::duration;
use crate::monitor::http::{DegradedLatency, ExpectHeader};
use crate::monitor::{HttpSpec, Options};
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::redact::{self, SentSecrets};

/// An HTTP response.
#[derive(Clone, Copy, Debug, Default)]
pub struct CheckedResponse<'a> {
    /// The status of the last hop.
    pub status: u16,
    /// The reason phrase, such as `Service Unavailable`. May be empty.
    pub phrase: &'a str,
    /// Names are in lowercase. Required only if the monitor has header assertions.
    pub headers: &'a [(&'a str, &'a [u8])],
    /// The part of the body that was read, in UTF-8.
    pub body: &'a [u8],
    /// Whether part of the body was left unread.
    pub truncated: bool,
    /// The duration of the entire check.
    pub duration: Duration,
}

/// The result of evaluating all assertions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Verdict {
    /// The outcome; its reason is the first failure.
    pub outcome: Outcome,
    /// One line per assertion with its result. Empty if the outcome is `Up`.
    pub assertions: Vec<String>,
    /// A suggested fix, or empty.
    pub hint: String,
}

/// How much of the body is needed to evaluate a response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum BodyRequirement {
    /// None: a status or header assertion has already failed.
    Failed,
    /// None: the status and headers pass, and there are no other assertions.
    Passed,
    /// Enough to find all required keywords.
    Keywords,
    /// The entire body, because an assertion depends on its content or download time.
    Whole,
}

/// Determines from the status and headers how much of the body to read. A body can be slow or
/// endless, such as a radio stream.
#[must_use]
pub fn needed(spec: &HttpSpec, head: &CheckedResponse<'_>) -> BodyRequirement {
    let secrets = SentSecrets::default();
    let parsed = ParsedResponse::of(head, &secrets);
    let (mut keywords, mut whole) = (false, false);
    for assertion in assertions(spec) {
        match assertion {
            Assertion::Status(_) | Assertion::Header(_) => {
                if assertion.evaluate(&parsed).is_some() {
                    return BodyRequirement::Failed;
                }
            }
            Assertion::Contains(_) => keywords = true,
            Assertion::NotContains(_)
            | Assertion::Matches(_)
            | Assertion::NotMatches(_)
            | Assertion::Json(_)
            | Assertion::MaxLatency(_)
            | Assertion::DegradedLatency(_) => whole = true,
        }
    }
    match (whole, keywords) {
        (true, _) => BodyRequirement::Whole,
        (false, true) => BodyRequirement::Keywords,
        (false, false) => BodyRequirement::Passed,
    }
}

/// Evaluates the monitor's assertions against a response, and masks `secrets` in the text that the
/// verdict quotes from it.
#[must_use]
pub fn evaluate(spec: &HttpSpec, response: &CheckedResponse<'_>, secrets: &SentSecrets) -> Verdict {
    verdict(
        || assertions(spec),
        response,
        Some(response.status),
        secrets,
    )
}

/// Evaluates the latency of a successful check, for check types without other assertions.
#[must_use]
pub fn evaluate_latency(options: &Options, elapsed: Duration) -> Verdict {
    let response = CheckedResponse {
        duration: elapsed,
        ..CheckedResponse::default()
    };
    let limits = || latency_assertions(options.max_latency, options.degraded_latency);
    verdict(limits, &response, None, &SentSecrets::default())
}

/// Evaluates `assertions`. The first failure becomes the reason.
fn verdict<'a, A: Iterator<Item = Assertion<'a>>>(
    assertions: impl Fn() -> A,
    response: &CheckedResponse<'_>,
    status: Option<u16>,
    secrets: &SentSecrets,
) -> Verdict {
    let parsed = ParsedResponse::of(response, secrets);
    let Some(first) = assertions().find_map(|assertion| assertion.evaluate(&parsed)) else {
        return Verdict {
            outcome: Outcome::Up,
            assertions: Vec::new(),
            hint: String::new(),
        };
    };
    let line = |assertion: Assertion<'a>| match assertion.evaluate(&parsed) {
        Some(failure) => format!("{assertion}: failed, {}", failure.evidence),
        None => format!("{assertion}: ok"),
    };
    let reason = Reason {
        status_code: status,
        ..Reason::new(first.code, first.text)
    };
    Verdict {
        outcome: if first.degraded {
            Outcome::Degraded(reason)
        } else {
            Outcome::Down(reason)
        },
        assertions: assertions().map(line).collect(),
        hint: first.hint,
    }
}

/// A response with its lazily decoded text and JSON.
struct ParsedResponse<'a> {
    response: &'a CheckedResponse<'a>,
    secrets: &'a SentSecrets,
    text: OnceCell<Cow<'a, str>>,
    json: OnceCell<Result<Value, SyntaxError>>,
}

impl<'a> ParsedResponse<'a> {
    fn of(response: &'a CheckedResponse<'a>, secrets: &'a SentSecrets) -> Self {
        Self {
            response,
            secrets,
            text: OnceCell::new(),
            json: OnceCell::new(),
        }
    }

    fn text(&self) -> &str {
        self.text
            .get_or_init(|| String::from_utf8_lossy(self.response.body))
    }

    fn json(&self) -> Result<&Value, &SyntaxError> {
        self.json
            .get_or_init(|| document::parse(self.text()))
            .as_ref()
    }
}

#[derive(Clone, Copy)]
enum Assertion<'a> {
    Status(&'a HttpSpec),
    Header(&'a ExpectHeader),
    Contains(&'a str),
    NotContains(&'a str),
    Matches(&'a Pattern),
    NotMatches(&'a Pattern),
    Json(&'a JsonAssertion),
    MaxLatency(Duration),
    DegradedLatency(DegradedLatency),
}

/// A monitor's assertions, in evaluation order.
fn assertions(spec: &HttpSpec) -> impl Iterator<Item = Assertion<'_>> {
    std::iter::once(Assertion::Status(spec))
        .chain(spec.expect_headers.iter().map(Assertion::Header))
        .chain(spec.contains.iter().map(|text| Assertion::Contains(text)))
        .chain(
            spec.not_contains
                .iter()
                .map(|text| Assertion::NotContains(text)),
        )
        .chain(spec.matches.iter().map(Assertion::Matches))
        .chain(spec.extras().not_matches.iter().map(Assertion::NotMatches))
        .chain(spec.json.iter().map(Assertion::Json))
        .chain(latency_assertions(spec.max_latency, spec.degraded_latency))
}

fn latency_assertions<'a>(
    max: Option<Duration>,
    degraded: Option<DegradedLatency>,
) -> impl Iterator<Item = Assertion<'a>> {
    let max = max.map(Assertion::MaxLatency).into_iter();
    max.chain(degraded.map(Assertion::DegradedLatency))
}

/// An assertion that failed.
struct Failure {
    code: ReasonCode,
    /// The reason's text.
    text: String,
    /// What follows `failed, ` in the evidence.
    evidence: String,
    hint: String,
    degraded: bool,
}

impl Failure {
    fn new(code: ReasonCode, text: String, evidence: impl Into<String>) -> Self {
        Self {
            code,
            text,
            evidence: evidence.into(),
            hint: String::new(),
            degraded: false,
        }
    }
}

impl Assertion<'_> {
    fn evaluate(&self, parsed: &ParsedResponse<'_>) -> Option<Failure> {
        match self {
            Self::Status(spec) => status(spec, parsed.response),
            Self::Header(expected) => header(expected, parsed.response, parsed.secrets),
            Self::Contains(text) => contains(text, parsed),
            Self::NotContains(text) => parsed.text().contains(text).then(|| {
                let message = format!("body contains `{text}`");
                Failure::new(ReasonCode::HttpBody, message, "found in the body")
            }),
            Self::Matches(pattern) => (!pattern.is_match(parsed.text())).then(|| {
                let message = format!("body does not match `{}`", pattern.as_str());
                body_failure(
                    parsed,
                    ReasonCode::HttpBody,
                    message,
                    "no match in the body",
                )
            }),
            Self::NotMatches(pattern) => pattern.is_match(parsed.text()).then(|| {
                let text = format!("body matches `{}`", pattern.as_str());
                Failure::new(ReasonCode::HttpBody, text, "found in the body")
            }),
            Self::Json(assertion) => json(assertion, parsed),
            Self::MaxLatency(limit) => latency_violation(*limit, parsed.response.duration)
                .map(|message| Failure::new(ReasonCode::Latency, message.clone(), message)),
            Self::DegradedLatency(thresholds) => degraded(thresholds, parsed.response.duration),
        }
    }
}

fn status(spec: &HttpSpec, response: &CheckedResponse<'_>) -> Option<Failure> {
    if spec.expect_status.contains(response.status) {
        return None;
    }
    let message = format!("{} {}", response.status, response.phrase);
    let message = match response.status {
        // "200 OK" alone would read like a false alert.
        200..=299 => format!("{}, expected {}", message.trim_end(), spec.expect_status),
        _ => message.trim_end().to_owned(),
    };
    let evidence = format!("got {}", response.status);
    Some(Failure::new(ReasonCode::HttpStatus, message, evidence))
}

fn header(
    expected: &ExpectHeader,
    response: &CheckedResponse<'_>,
    secrets: &SentSecrets,
) -> Option<Failure> {
    let ExpectHeader { name, value } = expected;
    let values = || {
        let named = response.headers.iter().filter(|(other, _)| other == name);
        named.map(|(_, value)| String::from_utf8_lossy(value))
    };
    let meets = |actual: &str| {
        let bare = actual.split(';').next().unwrap_or_default();
        value.is_empty() || actual.trim() == value || bare.trim() == value
    };
    if values().any(|actual| meets(&actual)) {
        return None;
    }
    let (message, evidence) = match values().next() {
        None => (
            format!("header {name} is missing"),
            "header is missing".to_owned(),
        ),
        Some(_) if redact::is_secret_header(name) => (
            format!("header {name} does not have the expected value"),
            "got a different value".to_owned(),
        ),
        Some(actual) => {
            let actual = secrets.quote(&actual, 100);
            (
                format!("header {name} is `{actual}`, expected `{value}`"),
                format!("got `{actual}`"),
            )
        }
    };
    Some(Failure::new(ReasonCode::HttpHeader, message, evidence))
}

fn contains(keyword: &str, parsed: &ParsedResponse<'_>) -> Option<Failure> {
    if parsed.text().contains(keyword) {
        return None;
    }
    let message = format!("body does not contain `{keyword}`");
    let near_miss = parsed
        .json()
        .ok()
        .filter(|_| white_space::contains_ignoring_whitespace(parsed.text(), keyword));
    let Some(document) = near_miss else {
        return Some(body_failure(
            parsed,
            ReasonCode::HttpBody,
            message,
            "not found in the body",
        ));
    };
    let mut failure = Failure::new(
        ReasonCode::HttpBody,
        format!("{message} (only the whitespace differs)"),
        "only the whitespace differs",
    );
    failure.hint = white_space::hint(document, keyword, parsed.secrets);
    Some(failure)
}

fn json(assertion: &JsonAssertion, parsed: &ParsedResponse<'_>) -> Option<Failure> {
    // A long assertion must leave room for the cause.
    let text = || super::json::cut(assertion.as_str());
    let document = match parsed.json() {
        Ok(document) => document,
        Err(error) => {
            let cause = match parsed.text().trim_start().chars().next() {
                None => "it is empty".to_owned(),
                Some('<') => format!("it looks like HTML or XML: {error}"),
                Some(_) => error.to_string(),
            };
            let reason = format!(
                "body is not JSON ({cause}), so `{}` cannot be evaluated",
                text()
            );
            let evidence = format!("the body is not JSON ({cause})");
            return Some(body_failure(
                parsed,
                ReasonCode::HttpJson,
                reason,
                &evidence,
            ));
        }
    };
    let violation = assertion.violation(document, parsed.secrets)?;
    let reason = format!("`{}` failed: {}", text(), violation.text);
    Some(Failure {
        hint: violation.hint.to_owned(),
        ..Failure::new(ReasonCode::HttpJson, reason, violation.text)
    })
}

/// The failure of a body assertion, reported as truncated if part of the body was unread.
fn body_failure(
    parsed: &ParsedResponse<'_>,
    code: ReasonCode,
    message: String,
    evidence: &str,
) -> Failure {
    if !parsed.response.truncated {
        return Failure::new(code, message, evidence);
    }
    let read = parsed.response.body.len();
    Failure::new(
        ReasonCode::HttpBodyTruncated,
        format!("{message} (only the first {read} bytes were read)"),
        format!("{evidence} (only the first {read} bytes were read)"),
    )
}

fn latency_violation(limit: Duration, elapsed: Duration) -> Option<String> {
    let message = || {
        format!(
            "took {}, exceeding {}",
            duration::rounded(elapsed),
            duration::format(limit)
        )
    };
    (elapsed > limit).then(message)
}

fn degraded(thresholds: &DegradedLatency, elapsed: Duration) -> Option<Failure> {
    let critical = thresholds
        .critical
        .and_then(|limit| latency_violation(limit, elapsed));
    let message = match critical {
        Some(message) => format!("{message} (critical)"),
        None => {
            let message = latency_violation(thresholds.warning, elapsed)?;
            let has_critical = thresholds.critical.is_some();
            if has_critical {
                format!("{message} (warning)")
            } else {
                message
            }
        }
    };
    let mut failure = Failure::new(ReasonCode::Latency, message.clone(), message);
    failure.degraded = true;
    Some(failure)
}

impl fmt::Display for Assertion<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(spec) => write!(f, "status {}", spec.expect_status),
            Self::Header(expected) if redact::is_secret_header(&expected.name) => {
                write!(f, "header {}", expected.name)
            }
            Self::Header(expected) => write!(f, "header {}: {}", expected.name, expected.value),
            Self::Contains(text) => write!(f, "contains {text}"),
            Self::NotContains(text) => write!(f, "not_contains {text}"),
            Self::Matches(pattern) => write!(f, "matches {}", pattern.as_str()),
            Self::NotMatches(pattern) => write!(f, "not_matches {}", pattern.as_str()),
            Self::Json(assertion) => write!(f, "json {}", assertion.as_str()),
            Self::MaxLatency(limit) => write!(f, "max_latency {}", duration::format(*limit)),
            Self::DegradedLatency(thresholds) => {
                write!(
                    f,
                    "degraded_latency {}",
                    duration::format(thresholds.warning)
                )?;
                match thresholds.critical {
                    Some(critical) => write!(f, ",{}", duration::format(critical)),
                    None => Ok(()),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
