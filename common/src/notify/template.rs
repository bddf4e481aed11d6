//! Webhook bodies from a user's template.
//!
//! Values print as JSON, so that no name or reason can break the body. A template is tried on every
//! type of event before it is saved: an outage is the wrong time to find its mistakes.

use std::collections::BTreeMap;

use minijinja::value::Serde;
use minijinja::{AutoEscape, Environment, ErrorKind, UndefinedBehavior};
use serde::de::IgnoredAny;
use serde_json::json;

use super::ack;
use super::body::Body;
use super::message::Message;
use crate::id::ChannelId;
use crate::problem::Problems;

pub(super) mod samples;

/// Longest template and longest body, in bytes.
const SOURCE_MAX: usize = 16 * 1024;
const BODY_MAX: usize = 64 * 1024;
/// Instructions for one body; a usual template takes about a hundred.
const FUEL: u64 = 20_000;
/// What a template can name.
const VALUES: [&str; 7] = [
    "type",
    "timestamp",
    "data",
    "title",
    "text",
    "link",
    "ack_link",
];
const HEADERS_MAX: usize = 32;
/// Longest header, in bytes.
const HEADER_MAX: usize = 4096;
/// Headers that follow from URL, body and signature.
const OWN_HEADERS: [&str; 7] = [
    "connection",
    "content-length",
    "host",
    "transfer-encoding",
    "webhook-id",
    "webhook-signature",
    "webhook-timestamp",
];

/// Why a template gives no body. Quotes none of it: it may hold secrets.
#[derive(Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct TemplateError(String);

impl From<minijinja::Error> for TemplateError {
    fn from(error: minijinja::Error) -> Self {
        let what = match (error.kind(), error.detail()) {
            (ErrorKind::WriteFailure, _) => {
                return Self(format!("the output is larger than {BODY_MAX} bytes"));
            }
            (ErrorKind::OutOfFuel, _) => format!("rendering takes more than {FUEL} steps"),
            (ErrorKind::SyntaxError | ErrorKind::UnknownFilter, Some(detail)) => detail.to_owned(),
            (kind, _) => kind.to_string(),
        };
        Self(format!("line {}: {what}", error.line().unwrap_or(1)))
    }
}

/// The body for an event; `None` where the template gives only blanks, and nothing is to be sent.
///
/// # Errors
/// The template fails, or exceeds a bound.
pub fn render(
    source: &str,
    body: &Body,
    message: &Message,
) -> Result<Option<String>, TemplateError> {
    let facts = message.facts_and_labels();
    let facts = facts.iter().map(ToString::to_string);
    let mut values = json!(body);
    values["title"] = json!(message.title);
    values["text"] = json!(facts.collect::<Vec<_>>().join("\n"));
    values["link"] = json!(message.link);
    values["ack_link"] = json!(message.ack_link);
    let mut buffer = vec![0; BODY_MAX];
    let mut room = buffer.as_mut_slice();
    environment()
        .template_from_str(source)?
        .render_captured_to(Serde(values), &mut room)?;
    let written = BODY_MAX - room.len();
    let text = String::from_utf8_lossy(&buffer[..written]);
    Ok((!text.trim().is_empty()).then(|| text.into_owned()))
}

/// Refuses a template that fails for any type of event. It must give JSON unless `content_type`
/// says otherwise.
pub fn check(source: &str, content_type: Option<&str>, problems: &mut Problems) {
    let is_json = content_type.is_none_or(|it| it.to_ascii_lowercase().contains("json"));
    if let Err(error) = try_samples(source, is_json) {
        let remedy = if source.contains('{') {
            "do not quote values, as in {\"text\": {{ title }}}; missing fields render as null"
        } else {
            "to read the template from a file, use @FILE"
        };
        problems.add("webhook.template", error.0, remedy);
    }
}

/// Refuses headers that cannot be sent. Values may be secrets and are not repeated.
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
        let (wrong, remedy) = if name.is_empty() || !name.chars().all(is_token) {
            ("is not a valid header name", "use `Name: value`")
        } else if OWN_HEADERS.into_iter().any(is_it) {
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
        problems.add(FIELD, format!("`{name:.40}` {wrong}"), remedy);
    }
}

fn try_samples(source: &str, is_json: bool) -> Result<(), TemplateError> {
    if source.len() > SOURCE_MAX {
        return Err(TemplateError(format!("is longer than {SOURCE_MAX} bytes")));
    }
    // A misspelt name would print as null for ever.
    let environment = environment();
    let named = environment
        .template_from_str(source)?
        .undeclared_variables(false);
    let is_known = |name: &str| {
        VALUES.contains(&name) || environment.globals().any(|(known, _)| known == name)
    };
    // What is set within an `if` counts as undeclared behind it.
    let is_set = |name: &str| source.contains(&format!("set {name}"));
    if let Some(name) = named
        .iter()
        .filter(|name| !is_known(name) && !is_set(name))
        .min()
    {
        let line = 1 + source
            .lines()
            .take_while(|line| !line.contains(name))
            .count();
        return Err(TemplateError(format!(
            "line {line}: unknown variable `{name:.20}` (available: {})",
            VALUES.join(", ")
        )));
    }
    for body in samples::all() {
        let message = Message {
            ack_link: ack::link(&body, ChannelId::from_bytes([0; 16]), <[u8]>::to_vec),
            ..Message::render(&body, &BTreeMap::new(), None)
        };
        let failed =
            |why: String| TemplateError(format!("cannot render event {}: {why}", body.event));
        let text = render(source, &body, &message).map_err(|error| failed(error.0))?;
        if let Some(text) = text.filter(|_| is_json) {
            serde_json::from_str::<IgnoredAny>(&text)
                .map_err(|error| failed(format!("the output is not valid JSON: {error}")))?;
        }
    }
    Ok(())
}

fn environment<'a>() -> Environment<'a> {
    let mut environment = Environment::new();
    environment.set_fuel(Some(FUEL));
    environment.set_auto_escape_callback(|_| AutoEscape::Json);
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    environment
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(source: &str, event: &str) -> Option<String> {
        let body = samples::all()
            .into_iter()
            .find(|it| it.event == event)
            .unwrap();
        render(
            source,
            &body,
            &Message::render(&body, &BTreeMap::new(), None),
        )
        .unwrap()
    }

    #[test]
    fn values_print_as_json_and_what_is_lacking_as_null() {
        let source = "[{{ data.reason.text }},{{ data.reason.status_code }},{{ data.step.route }}]";
        assert_eq!(
            rendered(source, "incident.opened").unwrap(),
            r#"["no \"ok\"",503,null]"#
        );
        assert_eq!(rendered(source, "test").unwrap(), "[null,null,null]");
        assert_eq!(rendered("{% if link %}1{% endif %}\n ", "test"), None);
    }

    #[test]
    fn a_mistake_is_told_with_its_event_and_line() {
        for (source, said) in [
            ("[\n{{ title ]", "line 2: "),
            (
                "[\n{{ titel }}]",
                "line 2: unknown variable `titel` (available: ",
            ),
            (
                "\n{{ data.incident.duration_seconds / 60 }}",
                "incident.opened: line 2",
            ),
            (
                "{% if type == 'incident.reminder' %}]{% endif %}",
                "incident.reminder: the output is not valid JSON",
            ),
            ("\"{{ title }}\"", "not valid JSON"),
            (
                "{% for n in range(99999) %}{% endfor %}",
                "more than 20000 steps",
            ),
            ("{{ title * 9999 }}", "larger than 65536 bytes"),
            (&" ".repeat(SOURCE_MAX + 1), "longer than"),
        ] {
            let error = try_samples(source, true).unwrap_err().0;
            assert!(error.contains(said), "{source}: {error}");
        }
        assert_eq!(try_samples("{{ title | safe }}", false), Ok(()));
    }

    #[test]
    fn headers_that_cannot_be_sent_are_refused_all_at_once() {
        let mut problems = Problems::none();
        check_headers(
            &[
                ("A", "1"),
                ("a", "2"),
                ("b c", ""),
                ("Webhook-Id", "x"),
                ("D", "1\n2"),
            ],
            &mut problems,
        );
        assert_eq!(problems.as_slice().len(), 4, "{problems}");
    }
}
