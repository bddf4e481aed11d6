//! Rewrites the comments of the `.proto` files as Markdown descriptions in the terms of the REST API.

use super::tables::{Field, Message, Rpc, enum_values};

/// The HTTP status for each gRPC status code that comments mention.
const STATUSES: &[(&str, u16)] = &[
    ("UNAUTHENTICATED", 401),
    ("PERMISSION_DENIED", 403),
    ("NOT_FOUND", 404),
    ("ABORTED", 409),
    ("FAILED_PRECONDITION", 409),
    ("ALREADY_EXISTS", 422),
    ("INVALID_ARGUMENT", 422),
    ("OUT_OF_RANGE", 422),
    ("UNAVAILABLE", 503),
];

/// A sentence that contains one of these applies only to gRPC.
const GRPC_ONLY: &[&str] = &["`google.rpc.", "`vigilmon-cursor`"];

/// Rewrites the enum values, field names and status codes in a comment whose paragraphs are separated
/// by tabs. Unqualified field names are looked up in `scope`. Removes the markers "Output only." and
/// "Required.", which schemas express as keywords.
#[must_use]
pub fn describe(comment: &str, scope: Option<Message>) -> String {
    let comment = comment.trim_start_matches("Output only. ");
    let paragraphs = comment.trim_start_matches("Required. ").split('\t');
    let paragraphs = paragraphs.map(|paragraph| {
        let sentences = paragraph.split_inclusive(". ");
        let kept = sentences.filter(|text| !GRPC_ONLY.iter().any(|term| text.contains(term)));
        kept.collect::<String>().trim_end().to_owned()
    });
    let text = paragraphs.collect::<Vec<_>>().join("\n\n");
    let text = text.replace("the call ", "the request ");
    let parts = text.split('`').enumerate();
    let parts = parts.map(|(index, part)| match index % 2 {
        0 => part.to_owned(),
        _ => code_span(part, scope),
    });
    parts.collect()
}

fn code_span(code: &str, scope: Option<Message>) -> String {
    if let Some((_, status)) = STATUSES.iter().find(|(name, _)| *name == code) {
        return format!("status {status}");
    }
    if let Some(value) = enum_values().find(|value| value.name == code) {
        return format!("`{}`", value.json_name);
    }
    if let Some((name, path)) = code.split_once('.')
        && let Some(message) = Message::find(name)
    {
        return format!("`{name}.{}`", message.json_path(path));
    }
    match scope {
        Some(message) => format!("`{}`", message.json_path(code)),
        None => format!("`{code}`"),
    }
}

impl Rpc {
    /// The method's comment, rewritten by [`describe`].
    #[must_use]
    pub fn description(&self) -> String {
        describe(self.comment, Some(self.input))
    }
}

impl Message {
    /// The message's comment, rewritten by [`describe`].
    #[must_use]
    pub fn description(self) -> String {
        describe(self.table().comment, Some(self))
    }
}

impl Field {
    /// The field's comment, rewritten by [`describe`].
    #[must_use]
    pub fn description(&self) -> String {
        describe(self.comment, Some(self.parent))
    }
}
