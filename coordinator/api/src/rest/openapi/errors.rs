//! The error responses, and the operations that can return each of them.

use serde_json::{Map, Value, json};

use super::document::{json_content, reference};
use crate::rest::routes::Verb;

/// The status, the name of the response, and its description.
#[rustfmt::skip]
const ERRORS: [(u16, &str, &str); 13] = [
    (400, "BadRequest", "The request body is not valid JSON."),
    (401, "Unauthorized", "The API token is missing, unknown, expired or revoked."),
    (403, "Forbidden", "The token's role or project does not permit the request."),
    (404, "NotFound", "The object that the request selects does not exist."),
    (405, "MethodNotAllowed", "The path does not support the method."),
    (408, "RequestTimeout", "The request body did not arrive in time."),
    (409, "Conflict", "The `etag` is stale, or the current state does not permit the request."),
    (413, "ContentTooLarge", "The request body exceeds the size limit."),
    (421, "UnknownHost", "The `Host` header is neither an IP address nor the host of the public URL."),
    (422, "InvalidFields", "Fields or parameters are invalid, or the name is already in use. `errors` lists the problems."),
    (429, "TooManyRequests", "A rate limit is exceeded. Retry after the number of seconds in `Retry-After`."),
    (500, "InternalError", "The coordinator failed to process the request. See its log."),
    (503, "Unavailable", "The coordinator or its store is temporarily unavailable. Check whether a change was made before you repeat it."),
];

/// The error responses of an operation, by status.
pub(super) fn of_operation(verb: Verb) -> Map<String, Value> {
    let applies = |status: u16| verb != Verb::Get || !matches!(status, 400 | 408 | 413);
    let errors = ERRORS.iter().filter(|(status, ..)| applies(*status));
    let response = |name| json!({"$ref": format!("#/components/responses/{name}")});
    errors
        .map(|(status, name, _)| (status.to_string(), response(name)))
        .collect()
}

pub(super) fn responses() -> Map<String, Value> {
    let responses = ERRORS.iter().map(|&(status, name, description)| {
        let mut response = json!({
            "description": description,
            "content": json_content(&reference("Error")),
            "x-status": status.to_string(),
        });
        if status == 429 {
            response["headers"]["Retry-After"] = json!({
                "description": "The number of seconds to wait before the next request.",
                "schema": {"type": "integer"},
            });
        }
        (name.to_owned(), response)
    });
    responses.collect()
}

/// The schema of an error response's body.
pub(super) fn schema() -> Value {
    json!({
        "type": "object",
        "description": "The body of an error response.",
        "required": ["message", "errors"],
        "properties": {
            "message": {"type": "string", "description": "The cause of the error and how to fix it."},
            "errors": {
                "type": "object",
                "title": "FieldErrors",
                "description": "The problems of each invalid field, by its key in the request, \
                                such as `spec.interval_seconds`.",
                "additionalProperties": {"type": "array", "items": {"type": "string"}},
            },
        },
    })
}
