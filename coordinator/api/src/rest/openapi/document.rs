//! Generates the OpenAPI 3.1 document from the route table, the method table and the descriptors.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use vigilmon_proto::json::{Direction, Field, Message, Schemas};
use vigilmon_runtime::exposition::Format;

use super::collections::{COLLECTIONS, Collection};
use super::{errors, examples, hosted};
use crate::rest::operation::{Body, Operation};
use crate::rest::routes::{Output, PREFIX, ROUTES, Verb};

/// The extension that holds the role that an operation requires.
pub(super) const ROLE_KEY: &str = "x-required-role";

const INTRODUCTION: &str = "\
Every request requires an API token in the header `Authorization: Bearer vtk_…`. The first \
admin token is in `context.toml` in the coordinator's data directory. Create others with \
`POST /tokens` or `vigilmon token add`. Each operation specifies the role that it requires. An `editor` \
can do everything that a `viewer` can, and an `admin` everything that an `editor` can.

Responses contain the result in `data`. Lists also have `meta`: to request the next page, pass \
`meta.next_page_token` as `page_token`. Durations are numbers of seconds, and timestamps use \
RFC 3339.

`PATCH` changes only the keys that are present, and `null` restores a default. Lists and maps \
are replaced as a whole. Unknown keys are rejected. You can send back the `data` of a response, \
but three rules apply when you edit it:

- Output-only keys are ignored, and so is `paused` in a body with `id`. To pause a monitor or \
heartbeat, send only `paused`, or set `spec.paused`. A `PATCH` with only output-only keys is rejected.
- A monitor's `url`, `method` and `check_interval_seconds` repeat values of `spec`, and are rejected \
if they contradict it. Send only `etag` and `spec`: \
`jq '.data | {etag, spec} | .spec.interval_seconds = 60'`.
- A channel's type, such as `webhook`, is replaced as a whole, so omitted keys such as `headers` are \
removed. Send all of its keys, with `…` for each stored secret that you want to keep.";

pub(super) fn generate(public_url: &str) -> Value {
    let mut schemas = Schemas::default();
    let mut paths = json!({});
    for operation in Operation::all() {
        let method = operation.route.verb.as_str().to_ascii_lowercase();
        paths[operation.route.path][method] = describe(operation, &mut schemas);
    }
    register(&mut schemas, "Error", errors::schema());
    let tags = COLLECTIONS.iter().map(
        |it| json!({"name": it.name, "x-displayName": it.title, "description": it.description}),
    );
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Vigilmon API",
            "version": env!("CARGO_PKG_VERSION"),
            "description": INTRODUCTION,
        },
        "externalDocs": {"description": "API reference", "url": format!("{public_url}/api/docs")},
        "servers": [{"url": format!("{public_url}{PREFIX}")}],
        "security": [{"token": []}],
        "tags": tags.collect::<Value>(),
        "paths": paths,
        "components": {
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer", "description": "An API token."},
            },
            "responses": errors::responses(),
            "schemas": schemas.components,
        },
    });
    hosted::extend(&mut document);
    document["components"]["schemas"]["ConfigProblem"]["properties"]["field"]["description"] =
        "The invalid key, such as `configuration.monitors[3].spec.http.url`.".into();
    rename_rpcs(&mut document, &routes_by_rpc());
    document
}

pub(super) fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// The `content` of a request or response with a JSON body.
pub(super) fn json_content(schema: &Value) -> Value {
    json!({"application/json": {"schema": schema}})
}

fn register(schemas: &mut Schemas, name: &str, schema: Value) -> Value {
    schemas.components.insert(name.to_owned(), schema);
    reference(name)
}

fn describe(operation: &Operation, schemas: &mut Schemas) -> Value {
    let route = operation.route;
    let role = operation.method.role.as_str();
    let mut object = json!({
        "operationId": route.operation_id,
        "summary": summary(route.operation_id),
        "description": format!("{}\n\nRequired role: `{role}`.", description(operation)),
        "tags": [Collection::of(route.path).name],
        ROLE_KEY: role,
        "parameters": parameters(operation, schemas),
        "responses": errors::of_operation(route.verb),
    });
    object["responses"][operation.status.as_str()] = response(operation, schemas);
    if let Some(schema) = body_schema(operation, schemas) {
        let is_required = match &operation.body {
            Body::Fields(_) if route.verb == Verb::Patch => true,
            Body::Fields(fields) => fields.iter().any(|field| field.is_required()),
            _ => route.verb != Verb::Patch,
        };
        let mut content = json_content(&schema);
        if let Some(example) = examples::body(route.operation_id) {
            content["application/json"]["example"] = example;
        }
        object["requestBody"] = json!({"required": is_required, "content": content});
    }
    object
}

/// "Get ping URL" for `getPingUrl`.
fn summary(operation_id: &str) -> String {
    let words = operation_id.chars().flat_map(|letter| {
        let space = letter.is_ascii_uppercase().then_some(' ');
        space.into_iter().chain([letter.to_ascii_lowercase()])
    });
    let words = capitalized(&words.collect::<String>());
    words.replace(" url", " URL").replace("sign in", "sign-in")
}

fn capitalized(text: &str) -> String {
    let (first, rest) = text.split_at_checked(1).unwrap_or_default();
    first.to_ascii_uppercase() + rest
}

/// The RPC's comment, unless the route responds with something other than the RPC.
pub(in crate::rest) fn description(operation: &Operation) -> String {
    let comment = operation.rpc.description();
    let description = match operation.output {
        Output::Metrics => {
            "Returns the status, response time and certificate expiry of each monitor, and the \
             status and last ping of each heartbeat, for Prometheus to scrape."
        }
        Output::Merged => {
            "Returns the entire configuration. Unless `show_secrets` is set, secrets are returned \
             as `…`, which `Plan` and `Apply` interpret as the stored value."
        }
        Output::File => "Returns a consistent backup of the coordinator's state as a file.",
        // The role comes from the method table instead.
        _ => match comment.rsplit_once(" Requires the ") {
            Some((before, role)) if role.ends_with(" role.") => before,
            _ => &comment,
        },
    };
    description.to_owned()
}

pub(in crate::rest) fn parameter_schema(field: &Field, schemas: &mut Schemas) -> Value {
    let mut schema = field.parameter_schema(schemas);
    // The signed parameters are counts, such as `page_size`.
    if schema["minimum"].as_i64().is_some_and(i64::is_negative) {
        schema["minimum"] = 0.into();
    }
    schema
}

fn parameters(operation: &Operation, schemas: &mut Schemas) -> Value {
    let mut parameter = |name: &str, place: &str, field: &Field| {
        let schema = parameter_schema(field, schemas);
        let mut description = field.description();
        if place == "path" {
            description.truncate(description.find(" If empty").unwrap_or(description.len()));
        }
        json!({
            "name": name,
            "in": place,
            "required": place == "path" || field.is_required(),
            "description": description,
            "schema": schema,
        })
    };
    let mut parameters = Vec::new();
    for &(name, field) in &operation.path {
        let mut object = parameter(name, "path", field);
        if let ("ref", Some(example)) = (name, Collection::of(operation.route.path).example) {
            object["example"] = example.into();
        }
        parameters.push(object);
    }
    let query = operation.query.iter();
    parameters.extend(query.map(|field| parameter(field.json_name, "query", field)));
    if operation.output == Output::Events {
        parameters.push(json!({
            "name": "Last-Event-ID",
            "in": "header",
            "description": "The `id` of the last event received. Overrides `cursor`.",
            "schema": {"type": "string"},
        }));
    }
    parameters.into()
}

/// `None` if the operation has no body, or only an empty one.
fn body_schema(operation: &Operation, schemas: &mut Schemas) -> Option<Value> {
    let direction = match operation.route.verb {
        Verb::Patch => Direction::Patch,
        _ => Direction::Input,
    };
    match &operation.body {
        Body::None => None,
        Body::Fields(fields) if fields.is_empty() => None,
        Body::Resource(_, message) => Some(message.schema(direction, schemas)),
        Body::Fields(fields) => {
            let id = operation.route.operation_id;
            let mut schema = object(fields.iter().copied(), direction, operation, schemas);
            schema["description"] = "The request body.".into();
            if direction == Direction::Patch {
                schema["minProperties"] = 1.into();
                // The update mask is derived from the body, so nothing refers to its schema.
                schemas.components.remove("FieldMaskInput");
            }
            let name = format!("{}Request", capitalized(id));
            Some(register(schemas, &name, schema))
        }
    }
}

/// The schema of the RPC's request or response message, reduced to some of its fields.
fn object(
    fields: impl Iterator<Item = &'static Field>,
    direction: Direction,
    operation: &Operation,
    schemas: &mut Schemas,
) -> Value {
    let message = match direction {
        Direction::Output => operation.rpc.output,
        Direction::Input | Direction::Patch => operation.rpc.input,
    };
    let keys: Vec<&str> = fields.map(|field| field.json_name).collect();
    let mut schema = message.object_schema(direction, schemas);
    if let Some(Value::Object(properties)) = schema.get_mut("properties") {
        let is_ignored = |it: &Value| direction != Direction::Output && it["readOnly"] == true;
        properties.retain(|key, it| keys.contains(&key.as_str()) || is_ignored(it));
    }
    if let Some(Value::Array(required)) = schema.get_mut("required") {
        required.retain(|key| keys.iter().any(|kept| key == kept));
    }
    schema
}

/// The successful response.
fn response(operation: &Operation, schemas: &mut Schemas) -> Value {
    const META: &str = "Information about the list as a whole.";
    let output = operation.rpc.output;
    let name = output.name().trim_end_matches("Response");
    let mut envelope = Map::new();
    let name = match (operation.output, operation.list_field()) {
        (Output::File, _) => {
            let schema = json!({"type": "string", "format": "binary"});
            return json!({
                "description": "The backup file. The connection is aborted if the backup fails \
                                after the download has started.",
                "content": {"application/octet-stream": {"schema": schema}},
            });
        }
        (Output::Events, _) => {
            return json!({
                "description": "Server-sent events. `id` is the cursor, `event` is the type, such \
                                as `incident.opened`, and `data` is the same JSON object as in a \
                                webhook payload.",
                "content": {"text/event-stream": {"schema": {"type": "string"}}},
            });
        }
        (Output::Metrics, _) => {
            let formats = [Format::OpenMetrics, Format::Prometheus].map(|format| {
                let media_type = format.content_type().split(';').next().unwrap_or_default();
                (media_type.to_owned(), json!({"schema": {"type": "string"}}))
            });
            return json!({
                "description": "The metrics, in the text format that the `Accept` header selects.",
                "content": Map::from_iter(formats),
            });
        }
        (_, Some(list)) => {
            let others = output.fields().iter().filter(|it| it.number != list.number);
            let meta = described(object(others, Direction::Output, operation, schemas), META);
            let meta = register(schemas, &format!("{name}Meta"), meta);
            envelope.insert("meta".to_owned(), described(meta, META));
            envelope.insert("data".to_owned(), list.schema(Direction::Output, schemas));
            format!("{name}Response")
        }
        (Output::Collected, _) => {
            let data = json!({"type": "array", "items": output.schema(Direction::Output, schemas)});
            envelope.insert("data".to_owned(), described(data, &output.description()));
            format!("{name}ListResponse")
        }
        _ => {
            envelope.insert("data".to_owned(), data_schema(output, schemas));
            format!("{name}Response")
        }
    };
    let required: Vec<_> = envelope.keys().cloned().collect();
    let schema = json!({"type": "object", "required": required, "properties": envelope});
    json!({
        "description": "The request succeeded.",
        "content": json_content(&register(schemas, &name, schema)),
    })
}

/// The schema of `data`. The envelope is called `…Response`, so a message with such a name becomes
/// `…Result`.
fn data_schema(message: Message, schemas: &mut Schemas) -> Value {
    const RESULT: &str = "The result of the operation.";
    if message.fields().is_empty() {
        let schema = json!({"type": "object", "description": "An empty object."});
        return described(register(schemas, "Empty", schema), "An empty object.");
    }
    match message.name().strip_suffix("Response") {
        Some(name) => {
            let schema = described(message.object_schema(Direction::Output, schemas), RESULT);
            described(register(schemas, &format!("{name}Result"), schema), RESULT)
        }
        None => described(
            message.schema(Direction::Output, schemas),
            &message.description(),
        ),
    }
}

fn described(mut schema: Value, description: &str) -> Value {
    schema["description"] = description.into();
    schema
}

/// Replaces the names of RPCs in all descriptions with their routes.
fn rename_rpcs(value: &mut Value, names: &BTreeMap<String, String>) {
    match value {
        Value::String(text) if text.contains('`') => {
            let spans = text.split('`');
            let spans = spans.map(|span| names.get(span).map_or(span, String::as_str));
            *text = spans.collect::<Vec<_>>().join("`");
        }
        Value::Array(items) => items.iter_mut().for_each(|it| rename_rpcs(it, names)),
        Value::Object(members) => members.values_mut().for_each(|it| rename_rpcs(it, names)),
        _ => {}
    }
}

/// Routes by `Method` and `Service.Method`. If a name has several routes, the last one wins.
fn routes_by_rpc() -> BTreeMap<String, String> {
    let names = ROUTES.iter().flat_map(|route| {
        let method = route.rpc.rsplit('/').next().unwrap_or_default();
        let text = format!("{} {}", route.verb.as_str(), route.path);
        [method.to_owned(), route.rpc.replace('/', ".")].map(|name| (name, text.clone()))
    });
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_use_rest_terms_and_defaults() {
        let document = generate("http://localhost");
        let text = document.to_string();
        for term in [
            "_UNSPECIFIED",
            "Request`",
            "Request.",
            "the call ",
            "chunks",
            "\"skip\"",
        ] {
            assert!(!text.contains(term), "{term}");
        }
        let parameters = document["paths"]["/monitors/{ref}/incidents"]["get"].to_string();
        assert!(parameters.contains("Defaults to 30.") && !parameters.contains("all incidents"));
        let region = &document["components"]["schemas"]["UpdateRegionRequest"];
        assert_eq!(region["minProperties"], 1);
    }

    #[test]
    fn every_schema_is_referenced_and_every_reference_resolves() {
        let document = generate("http://localhost");
        let text = document.to_string();
        for name in document["components"]["schemas"]
            .as_object()
            .unwrap()
            .keys()
        {
            let reference = format!("\"#/components/schemas/{name}\"");
            assert!(text.contains(&reference), "{name} is unused");
        }
        for reference in text.split("\"$ref\":\"#").skip(1) {
            let (pointer, _) = reference.split_once('"').unwrap();
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
    }
}
