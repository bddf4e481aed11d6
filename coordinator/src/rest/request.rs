//! Builds the protobuf request of an RPC from the path, query and body of an HTTP request.

use std::collections::HashMap;

use bytes::Bytes;
use http::request::Parts;
use prost::Message as _;
use serde_json::{Map, Value};
use url::form_urlencoded;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::mask_tokens;
use vigilmon_proto::json::{Field, Message};

use super::operation::{Body, Operation, UPDATE_MASK};
use super::routes::{Output, Verb};

/// What a client sent.
pub(super) struct Input {
    /// The values of the operation's path parameters.
    pub(super) path: Vec<String>,
    pub(super) query: Vec<(String, String)>,
    pub(super) body: Value,
}

/// The fields of a request that could be converted, and the problems with the others.
pub(super) struct Encoded {
    pub(super) request: Bytes,
    pub(super) problems: Problems,
    /// The request is a PATCH without a key that can be changed.
    pub(super) is_empty_patch: bool,
}

impl Input {
    /// The input of a request whose body has not been read.
    pub(super) fn new(operation: &Operation, path: Vec<String>, head: &Parts) -> Self {
        let query = head.uri.query().unwrap_or_default().as_bytes();
        let mut query: Vec<_> = form_urlencoded::parse(query).into_owned().collect();
        // A client that reconnects repeats its original URL, so the header overrides the parameter.
        if operation.output == Output::Events
            && let Some(id) = head.headers.get("last-event-id")
            && !id.is_empty()
        {
            query.retain(|(key, _)| key != "cursor");
            let id = String::from_utf8_lossy(id.as_bytes());
            query.push(("cursor".to_owned(), id.into_owned()));
        }
        Self {
            path,
            query,
            body: Value::Object(Map::new()),
        }
    }

    pub(super) fn encode(&self, operation: &Operation) -> Encoded {
        let (mut out, mut problems) = (Vec::new(), Problems::none());
        let mut is_empty_patch = false;
        match &operation.body {
            Body::None if operation.route.verb == Verb::Get => {}
            Body::None => self.encode_fields(operation, &[], &mut out, &mut problems),
            Body::Fields(fields) => self.encode_fields(operation, fields, &mut out, &mut problems),
            Body::Inlined(resource) => {
                self.encode_inlined(operation, *resource, &mut out, &mut problems);
            }
            Body::Resource(field, resource) => {
                field.wrap(&resource.read(&self.body, &mut problems), &mut out);
                if let Some(mask) = operation.rpc.input.field(UPDATE_MASK) {
                    let paths = resource.mask(&self.body);
                    is_empty_patch = paths.is_empty();
                    mask.wrap(&prost_types::FieldMask { paths }.encode_to_vec(), &mut out);
                }
            }
        }
        for ((_, field), value) in operation.path.iter().zip(&self.path) {
            field.read_parameter(value, &mut out, &mut problems);
        }
        self.encode_query(&operation.query, &mut out, &mut problems);
        Encoded {
            request: out.into(),
            problems,
            is_empty_patch,
        }
    }

    fn encode_query(&self, fields: &[&Field], out: &mut Vec<u8>, problems: &mut Problems) {
        let mut seen = HashMap::new();
        for (key, value) in &self.query {
            let Some(field) = fields.iter().find(|field| field.json_name == key) else {
                let remedy = expected(fields, "this path has no query parameters");
                problems.add(shortened(key), "unknown query parameter", remedy);
                continue;
            };
            // A second value for the same field, or for the same key of a map, would replace the first.
            let entry = value.split_once('=').filter(|_| field.is_map());
            let slot = (key, entry.map(|(name, _)| name.trim()));
            if !field.repeated && seen.insert(slot, value).is_some_and(|it| it != value) {
                problems.add(key, "has conflicting values", "specify only one of them");
                continue;
            }
            field.read_parameter(value, out, problems);
        }
    }

    /// Encodes a body that consists of `fields` of the request message.
    fn encode_fields(
        &self,
        operation: &Operation,
        fields: &[&Field],
        out: &mut Vec<u8>,
        problems: &mut Problems,
    ) {
        let request = operation.rpc.input;
        let is_misplaced = |key: &&String| {
            let field = request.field(key).filter(|field| field.name != "project");
            field.is_some_and(|field| fields.iter().all(|it| it.number != field.number))
        };
        let keys = self.body.as_object().into_iter().flat_map(Map::keys);
        for key in keys.filter(is_misplaced) {
            let remedy = match operation.query.iter().any(|field| field.json_name == key) {
                true => "pass it as a query parameter".to_owned(),
                false => expected(fields, "remove it"),
            };
            problems.add(key, "is not accepted in the body of this request", remedy);
        }
        out.extend(request.read(&self.body, problems));
    }

    /// Encodes a resource whose fields the request message repeats. There is no field mask, so a PATCH
    /// must contain every field that can be changed.
    fn encode_inlined(
        &self,
        operation: &Operation,
        resource: Message,
        out: &mut Vec<u8>,
        problems: &mut Problems,
    ) {
        resource.read(&self.body, problems);
        let Some(object) = self.body.as_object() else {
            return;
        };
        for field in operation.rpc.input.fields() {
            let key = field.json_name;
            let mut parameters = operation.path.iter().zip(&self.path);
            let in_path = parameters.find(|((_, bound), _)| bound.number == field.number);
            match (object.get(key), in_path) {
                (Some(Value::String(given)), Some((_, current))) if given != current => {
                    problems.add(key, "cannot be changed", "remove it");
                }
                (None, None) if operation.route.verb == Verb::Patch => {
                    problems.add(key, "is required", "use null to restore the default");
                }
                // Reading the resource has reported the problems.
                (Some(value), None) if !value.is_null() => {
                    field.read(value, key, out, &mut Problems::none());
                }
                _ => {}
            }
        }
    }
}

fn expected(fields: &[&Field], otherwise: &str) -> String {
    let names: Vec<_> = fields.iter().map(|field| field.json_name).collect();
    match names.is_empty() {
        true => otherwise.to_owned(),
        false => format!("use {}", names.join(", ")),
    }
}

fn shortened(key: &str) -> String {
    format!("{:.100}", mask_tokens(key))
}
