//! Validates and renders user-defined templates for webhook bodies.
//!
//! Values print as JSON, so that no name or reason can corrupt the body. A template is tested with
//! every event type before it is saved, so that errors do not first appear during an outage.

use std::collections::BTreeMap;

use minijinja::value::Serde;
use minijinja::{Environment, ErrorKind, UndefinedBehavior};
use serde::de::IgnoredAny;
use serde_json::json;
use vigilmon_model::id::ChannelId;
use vigilmon_model::problem::Problems;

use super::ack;
use super::body::Body;
use super::message::Message;

mod escape;

pub(super) use escape::xml;
mod names;
pub(super) mod samples;

use escape::Syntax;

/// Maximum sizes of a template and of its output, in bytes.
const SOURCE_MAX: usize = 16 * 1024;
const BODY_MAX: usize = 64 * 1024;
/// A report lists up to 200 monitors, which alone can exceed [`BODY_MAX`].
const REPORT_BODY_MAX: usize = 4 * BODY_MAX;
/// The instruction limit for one rendering. A typical template uses about 100.
const FUEL: u64 = 20_000;
const HEADERS_MAX: usize = 32;
/// Longest header, in bytes.
const HEADER_MAX: usize = 4096;
/// Headers that are derived from the URL, body and signature.
const RESERVED_HEADERS: [&str; 7] = [
    "connection",
    "content-length",
    "host",
    "transfer-encoding",
    "webhook-id",
    "webhook-signature",
    "webhook-timestamp",
];

/// A template error. It never quotes the template, which may contain secrets.
#[derive(Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct TemplateError(String);

impl From<minijinja::Error> for TemplateError {
    fn from(error: minijinja::Error) -> Self {
        let what = match (error.kind(), error.detail()) {
            (ErrorKind::OutOfFuel, _) => format!("rendering takes more than {FUEL} steps"),
            (ErrorKind::SyntaxError | ErrorKind::UnknownFilter, Some(detail)) => detail.to_owned(),
            (kind, _) => kind.to_string(),
        };
        Self(format!("line {}: {what}", error.line().unwrap_or(1)))
    }
}

/// Renders the body of a request with this `Content-Type` header. Returns `None` if the output is
/// blank, which means that nothing is sent.
///
/// # Errors
/// The template fails, or exceeds a limit.
pub fn render(
    content_type: Option<&str>,
    source: &str,
    body: &Body,
    message: &Message,
) -> Result<Option<String>, TemplateError> {
    let limit = match body.data.report {
        Some(_) => REPORT_BODY_MAX,
        None => BODY_MAX,
    };
    let mut buffer = vec![0; limit];
    let mut room = buffer.as_mut_slice();
    environment(Syntax::of(content_type), source)
        .template_from_str(source)?
        .render_captured_to(Serde(values(body, message)), &mut room)
        .map_err(|error| {
            if error.kind() == ErrorKind::WriteFailure {
                return TemplateError(format!("the output is larger than {limit} bytes"));
            }
            TemplateError::from(error)
        })?;
    let written = limit - room.len();
    let text = String::from_utf8_lossy(&buffer[..written]);
    Ok((!text.trim().is_empty()).then(|| text.into_owned()))
}

/// Rejects a template that uses `namespace` or a name that no event has, or fails for any type of event.
/// It must produce JSON unless `content_type` specifies another format.
pub fn check(source: &str, content_type: Option<&str>, problems: &mut Problems) {
    let syntax = Syntax::of(content_type);
    let compiles = source.len() <= SOURCE_MAX
        && environment(syntax, source)
            .template_from_str(source)
            .is_ok();
    if compiles && uses_namespace(source, syntax) {
        let remedy = "use filters such as `map`, `selectattr`, `join` and `sum`";
        return problems.add("webhook.template", "`namespace` is not supported", remedy);
    }
    if compiles && let Err(error) = names::check(source, syntax) {
        let remedy = "correct the name; labels are in data.monitor.labels";
        return problems.add("webhook.template", error.0, remedy);
    }
    check_stored(source, content_type, problems);
}

/// As [`check`], for a template that the channel already has. Unknown fields and `namespace` are
/// accepted, because they may have been stored before they were rejected.
pub fn check_stored(source: &str, content_type: Option<&str>, problems: &mut Problems) {
    if let Err(error) = try_samples(source, content_type) {
        let remedy = if !source.contains('{') {
            "to read the template from a file, use @FILE"
        } else if Syntax::of(content_type) == Syntax::Json {
            "do not quote values, as in {\"text\": {{ title }}}; missing fields render as null; \
                for other formats, set a Content-Type header"
        } else {
            "print values as in {{ title | escape }}; fields that the event lacks render as empty"
        };
        problems.add("webhook.template", error.0, remedy);
    }
}

/// Validates custom headers. Errors do not quote values, which may be secret.
pub fn check_headers(headers: &[(&str, &str)], problems: &mut Problems) {
    const FIELD: &str = "webhook.header";
    if headers.len() > HEADERS_MAX {
        return problems.add(
            FIELD,
            format!("too many headers ({})", headers.len()),
            format!("specify at most {HEADERS_MAX}"),
        );
    }
    let is_token = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    for (at, (name, value)) in headers.iter().enumerate() {
        let is_it = |other: &str| other.eq_ignore_ascii_case(name);
        let (problem, remedy) = if name.is_empty() || !name.chars().all(is_token) {
            ("is not a valid header name", "use `Name: value`")
        } else if RESERVED_HEADERS.into_iter().any(is_it) {
            ("is set by Vigilmon", "remove it")
        } else if headers[..at].iter().any(|(other, _)| is_it(other)) {
            (
                "is specified more than once",
                "join the values with a comma",
            )
        } else if name.len() + value.len() > HEADER_MAX || value.chars().any(char::is_control) {
            ("has an invalid value", "use one line of at most 4 KiB")
        } else {
            continue;
        };
        problems.add(FIELD, format!("`{name:.40}` {problem}"), remedy);
    }
}

/// Only a namespace can contain itself, and printing that cycle overflows the stack. This covers every
/// branch without rendering any. It detects mistakes, not a deliberate alias.
fn uses_namespace(source: &str, syntax: Syntax) -> bool {
    const NAME: &str = "namespace";
    const CALLED: &str = "namespace_function";
    // Calls are renamed, because a variable may have the same name. The parser skips those in text.
    let mut renamed = String::new();
    for (index, rest) in source.split(NAME).enumerate() {
        if index > 0 {
            let is_call = rest.trim_start().starts_with('(');
            renamed.push_str(if is_call { CALLED } else { NAME });
        }
        renamed.push_str(rest);
    }
    let environment = environment(syntax, &renamed);
    let Ok(template) = environment.template_from_str(&renamed) else {
        return false;
    };
    let undeclared = template.undeclared_variables(false);
    // A variable that is set inside an `if` is reported as undeclared after it.
    undeclared.contains(CALLED) || (undeclared.contains(NAME) && !source.contains("set namespace"))
}

fn try_samples(source: &str, content_type: Option<&str>) -> Result<(), TemplateError> {
    if source.len() > SOURCE_MAX {
        return Err(TemplateError(format!("is longer than {SOURCE_MAX} bytes")));
    }
    let syntax = Syntax::of(content_type);
    // A syntax error does not depend on the event.
    environment(syntax, source).template_from_str(source)?;
    for body in samples::all() {
        let failed =
            |why: String| TemplateError(format!("cannot render event {}: {why}", body.event));
        let text = render(content_type, source, &body, &sample_message(&body));
        let text = text.map_err(|error| failed(error.0))?;
        if let Some(text) = text.filter(|_| syntax == Syntax::Json) {
            serde_json::from_str::<IgnoredAny>(&text)
                .map_err(|error| failed(format!("the output is not valid JSON: {error}")))?;
        }
    }
    Ok(())
}

fn sample_message(body: &Body) -> Message {
    Message {
        ack_link: ack::link(body, ChannelId::from_bytes([0; 16]), <[u8]>::to_vec),
        ..Message::render(body, &BTreeMap::new(), None)
    }
}

/// The variables of a template.
fn values(body: &Body, message: &Message) -> serde_json::Value {
    let mut values = json!(body);
    values["title"] = json!(message.title);
    values["text"] = json!(message.text_lines().join("\n"));
    values["link"] = json!(message.link);
    values["ack_link"] = json!(message.ack_link);
    values
}

fn environment<'a>(syntax: Syntax, source: &str) -> Environment<'a> {
    let mut environment = Environment::new();
    environment.set_fuel(Some(FUEL));
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    syntax.install(&mut environment, source);
    environment
}

#[cfg(test)]
mod tests;
