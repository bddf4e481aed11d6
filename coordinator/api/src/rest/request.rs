//! Builds the protobuf request of an RPC from the path, query and body of an HTTP request.

use std::collections::HashMap;

use bytes::Bytes;
use http::request::Parts;
use prost::Message as _;
use serde_json::{Map, Value};
use url::form_urlencoded;
use vigilmon_common::problem::Problems;
use vigilmon_proto::json::{FIELDS, Field, Selection};

use super::hosted::Paging;
use super::operation::{Body, Operation, UPDATE_MASK};
use super::routes::{Output, Verb};

const PROJECT: &str = "project";
const MISPLACED: &str = "is not accepted in the body of this request";

pub(super) struct Input {
    /// The values of the operation's path parameters.
    pub(super) path: Vec<String>,
    pub(super) query: Vec<(String, String)>,
    pub(super) body: Value,
}

/// The fields of a request that could be converted, and the problems with the others.
pub(super) struct EncodedRequest {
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

    /// The project that the query or the body selects, or `own` if neither does. It is added to
    /// the query, because the `project` of a resource is output-only in the RPC.
    pub(super) fn select_project(
        &mut self,
        operation: &Operation,
        own: &str,
    ) -> Result<String, Problems> {
        if !operation.query.iter().any(|field| field.name == PROJECT) {
            return Ok(own.to_owned());
        }
        let invalid = |message: &str, remedy: &str| {
            let mut problems = Problems::none();
            problems.add(PROJECT, message, remedy);
            problems
        };
        let in_query = self.query.iter().filter(|(key, _)| key == PROJECT);
        let mut names: Vec<_> = in_query.map(|(_, name)| name.as_str()).collect();
        if let Some(value) = self.body.get(PROJECT).filter(|value| !value.is_null()) {
            names.push(value.as_str().unwrap_or_default());
        }
        // An unset shell variable must not select the token's own project.
        if names.iter().any(|name| name.trim().is_empty()) {
            let remedy = "specify one, or omit it to use the token's project";
            return Err(invalid("must be the name of a project", remedy));
        }
        names.dedup();
        let name = match names[..] {
            [] if self.configures_other_than(own) => {
                let remedy = "select the project to change with `?project=NAME`";
                let message = "is required, because the configuration is from another project";
                return Err(invalid(message, remedy));
            }
            [] => own.to_owned(),
            [name] => name.to_owned(),
            _ => {
                let remedy =
                    "specify the same project in the URL and the body, or only one of them";
                return Err(invalid("has conflicting values", remedy));
            }
        };
        self.query.retain(|(key, _)| key != PROJECT);
        self.query.push((PROJECT.to_owned(), name.clone()));
        Ok(name)
    }

    /// The fields of the items that a list request selects.
    pub(super) fn selection(&self, operation: &Operation) -> Result<Selection, Problems> {
        let is_selectable = operation.query.iter().any(|field| field.name == FIELDS);
        let lists = self
            .query
            .iter()
            .filter(|(key, _)| is_selectable && key == FIELDS);
        let lists: Vec<&String> = lists.map(|(_, list)| list).collect();
        let items = operation.list_field().and_then(Field::message);
        let (selection, problems) = Selection::parse(items.map_or("", |it| it.name()), &lists);
        problems.or(selection)
    }

    /// Whether the body has a configuration that was exported from another project. Copying one is
    /// allowed, but only to a project that the request selects.
    fn configures_other_than(&self, project: &str) -> bool {
        let lists = self.body["configuration"].as_object().into_iter().flatten();
        let resources = lists.filter_map(|(_, list)| list.as_array()).flatten();
        let mut names = resources.filter_map(|resource| resource[PROJECT].as_str());
        names.any(|name| !name.is_empty() && name != project)
    }

    pub(super) fn encode(&self, operation: &Operation) -> EncodedRequest {
        let (mut out, mut problems) = (Vec::new(), Problems::none());
        let mut is_empty_patch = false;
        match &operation.body {
            Body::None if operation.route.verb == Verb::Get => {}
            Body::None => self.encode_fields(operation, &[], &mut out, &mut problems),
            Body::Fields(fields) => {
                self.encode_fields(operation, fields, &mut out, &mut problems);
                self.encode_mask(operation, fields, &mut out, &mut problems);
            }
            Body::Resource(field, resource) => {
                field.wrap(&resource.read(&self.body, &mut problems), &mut out);
                if let Some(mask) = operation.rpc.input.field(UPDATE_MASK) {
                    if resource.field("spec").is_some()
                        && self.body.get("spec") == Some(&Value::Null)
                    {
                        let remedy = "omit it, or set the keys that you want to reset to null";
                        problems.add("spec", "cannot be null", remedy);
                    }
                    let paths = resource.mask(&self.body);
                    is_empty_patch = paths.is_empty();
                    mask.wrap(&prost_types::FieldMask { paths }.encode_to_vec(), &mut out);
                }
            }
        }
        for ((_, field), value) in operation.path.iter().zip(&self.path) {
            field.read_parameter(value, &mut out, &mut problems);
        }
        self.encode_query(operation, &mut out, &mut problems);
        EncodedRequest {
            request: out.into(),
            problems,
            is_empty_patch,
        }
    }

    fn encode_query(&self, operation: &Operation, out: &mut Vec<u8>, problems: &mut Problems) {
        let (fields, mut seen) = (&operation.query, HashMap::new());
        for (key, value) in &self.query {
            let Some(field) = fields.iter().find(|field| field.json_name == key) else {
                let page = Paging::default_size(operation.route.operation_id).map(|_| "page");
                let names: Vec<_> = fields.iter().map(|it| it.json_name).chain(page).collect();
                let remedy = match names.is_empty() {
                    true => "this path has no query parameters".to_owned(),
                    false => format!("valid parameters are {}", names.join(", ")),
                };
                problems.add(key, "unknown query parameter", remedy);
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

    /// Sets the request's field mask, if it has one, to those of `fields` that the body contains.
    fn encode_mask(
        &self,
        operation: &Operation,
        fields: &[&Field],
        out: &mut Vec<u8>,
        problems: &mut Problems,
    ) {
        let mask = operation.rpc.input.field(UPDATE_MASK);
        let (Some(mask), Some(body), [first, ..]) = (mask, self.body.as_object(), fields) else {
            return;
        };
        let present = fields.iter().filter(|it| body.contains_key(it.json_name));
        let paths: Vec<String> = present.map(|field| field.name.to_owned()).collect();
        if paths.is_empty() {
            let keys: Vec<&str> = fields.iter().map(|field| field.json_name).collect();
            let remedy = format!("set at least one of {}", keys.join(", "));
            problems.add(
                first.json_name,
                "is required unless another key is set",
                remedy,
            );
        }
        mask.wrap(&prost_types::FieldMask { paths }.encode_to_vec(), out);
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
        let Some(object) = self.body.as_object() else {
            return out.extend(request.read(&self.body, problems));
        };
        for field in request.fields() {
            let key = field.json_name;
            let is_field = |it: &Field| it.number == field.number;
            let mut path = operation.path.iter().zip(&self.path);
            let in_path = path.find(|((_, it), _)| is_field(it)).map(|it| it.1);
            let in_query = self.query.iter().find(|it| it.0 == key).map(|it| &it.1);
            let in_body = fields.iter().any(|it| is_field(it));
            let (message, remedy) = match (object.get(key), in_path.or(in_query)) {
                (None, _) => continue,
                _ if in_body => continue,
                (Some(body_value), Some(in_url)) if body_value == in_url => continue,
                // `select_project` has compared it with the URL.
                _ if key == PROJECT => continue,
                (_, Some(_)) => ("differs from the value in the URL", "remove it"),
                _ if operation.query.iter().any(|it| is_field(it)) => {
                    (MISPLACED, "pass it as a query parameter")
                }
                _ => (MISPLACED, "remove it"),
            };
            problems.add(key, message, remedy);
        }
        out.extend(request.read(&self.body, problems));
    }
}
