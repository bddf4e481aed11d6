//! The API reference page. Its content comes from the OpenAPI document, so the two cannot differ.

use askama::Template;
use serde_json::Value;

use super::document::ROLE_KEY;
use crate::rest::operation::Operation;

/// A longer example body is split into lines.
const EXAMPLE_LINE_MAX: usize = 72;

pub(super) fn render(document: &Value) -> askama::Result<String> {
    let server = text(&document["servers"][0]["url"]);
    // JSON objects are sorted by key, so the order comes from the route table.
    let mut operations: Vec<_> = Operation::all()
        .iter()
        .map(|it| Endpoint::new(document, it.route.verb.as_str(), it.route.path))
        .collect();
    let collections = items(&document["tags"]).map(|tag| {
        let id = text(&tag["name"]);
        Collection {
            id,
            title: text(&tag["x-displayName"]),
            description: paragraphs(tag),
            operations: operations.extract_if(.., |it| it.tag == id).collect(),
        }
    });
    let errors = members(&document["components"]["responses"]);
    let errors = errors.map(|(_, response)| (text(&response["x-status"]), paragraphs(response)));
    let mut errors: Vec<_> = errors.collect();
    errors.sort_unstable();
    let schemas = members(&document["components"]["schemas"]).map(|(name, schema)| Schema {
        name,
        description: description(schema),
        fields: properties(schema),
    });
    let page = Page {
        server,
        introduction: paragraphs(&document["info"]),
        errors,
        collections: collections.collect(),
        schemas: schemas.collect(),
    };
    page.render()
}

#[derive(Template)]
#[template(path = "api/reference.html")]
struct Page<'a> {
    server: &'a str,
    introduction: Vec<String>,
    errors: Vec<(&'a str, Vec<String>)>,
    collections: Vec<Collection<'a>>,
    schemas: Vec<Schema<'a>>,
}

struct Collection<'a> {
    id: &'a str,
    title: &'a str,
    description: Vec<String>,
    operations: Vec<Endpoint<'a>>,
}

struct Schema<'a> {
    name: &'a str,
    description: Vec<String>,
    fields: Vec<Property<'a>>,
}

struct Endpoint<'a> {
    id: &'a str,
    tag: &'a str,
    summary: &'a str,
    /// Lowercase.
    method: String,
    path: &'a str,
    role: &'a str,
    description: Vec<String>,
    parameters: Vec<Property<'a>>,
    body: Vec<Property<'a>>,
    status: &'a str,
    media_types: String,
    response_description: Vec<String>,
    response: Vec<Property<'a>>,
    errors: Vec<&'a str>,
    curl: String,
}

impl<'a> Endpoint<'a> {
    fn new(document: &'a Value, method: &str, path: &'a str) -> Self {
        let method = method.to_ascii_lowercase();
        let operation = &document["paths"][path][&method];
        let json_fields = |holder: &'a Value| {
            let schema = &holder["content"]["application/json"]["schema"];
            let target = text(&schema["$ref"]).strip_prefix('#');
            properties(target.and_then(|it| document.pointer(it)).unwrap_or(schema))
        };
        let parameters = items(&operation["parameters"]).map(|parameter| {
            let mut kind = Type::of(&parameter["schema"]);
            kind.suffix = format!(", in {}", text(&parameter["in"]));
            Property {
                name: text(&parameter["name"]),
                kind,
                is_required: parameter["required"] == true,
                description: paragraphs(parameter),
            }
        });
        // The successful status sorts first.
        let mut responses = members(&operation["responses"]);
        let (status, success) = responses.next().unwrap_or(("", &Value::Null));
        let media_types: Vec<_> = members(&success["content"]).map(|(name, _)| name).collect();
        let mut response = json_fields(success);
        for field in &mut response {
            field.is_required = false;
        }
        let mut description = paragraphs(operation);
        // The last paragraph states the role, which the page shows as a label.
        description.pop();
        Self {
            id: text(&operation["operationId"]),
            tag: text(&operation["tags"][0]),
            summary: text(&operation["summary"]),
            role: text(&operation[ROLE_KEY]),
            description,
            parameters: parameters.collect(),
            body: json_fields(&operation["requestBody"]),
            status,
            media_types: media_types.join(", "),
            response_description: match response.is_empty() {
                true => paragraphs(success),
                false => Vec::new(),
            },
            response,
            errors: responses.map(|(status, _)| status).collect(),
            curl: curl(document, &method, path, &media_types),
            method,
            path,
        }
    }
}

/// A field or a parameter.
struct Property<'a> {
    name: &'a str,
    kind: Type<'a>,
    is_required: bool,
    description: Vec<String>,
}

/// A type in words, such as "array of Monitor".
struct Type<'a> {
    prefix: String,
    name: &'a str,
    /// Whether `name` is that of a schema on the page.
    is_schema: bool,
    suffix: String,
}

impl<'a> Type<'a> {
    fn of(schema: &'a Value) -> Self {
        let nested = |prefix: &str, schema| {
            let mut inner = Self::of(schema);
            inner.prefix.insert_str(0, prefix);
            inner
        };
        if let Some(first) = schema["anyOf"].get(0) {
            return Self::of(first);
        }
        if schema["items"].is_object() {
            return nested("array of ", &schema["items"]);
        }
        if schema["additionalProperties"].is_object() {
            return nested("map of ", &schema["additionalProperties"]);
        }
        let reference = text(&schema["$ref"]).rsplit_once('/').map(|(_, name)| name);
        let plain = match text(&schema["format"]) {
            "date-time" => "timestamp",
            _ => text(schema["type"].get(0).unwrap_or(&schema["type"])),
        };
        Self {
            prefix: String::new(),
            name: reference.unwrap_or(plain),
            is_schema: reference.is_some(),
            suffix: String::new(),
        }
    }
}

/// The fields of an object, required ones first. Output-only fields of a request are left out.
fn properties(schema: &Value) -> Vec<Property<'_>> {
    // Only request schemas reject unknown keys. In a response, "required" would be noise.
    let is_request = schema["additionalProperties"] == false;
    let fields = members(&schema["properties"]);
    let fields = fields.filter(|(_, field)| !(is_request && field["readOnly"] == true));
    let fields = fields.map(|(name, field)| {
        let mut kind = Type::of(field);
        if !is_request && items(&field["type"]).any(|name| name == "null") {
            kind.suffix = " or null".to_owned();
        }
        Property {
            name,
            kind,
            is_required: is_request && items(&schema["required"]).any(|key| key == name),
            description: description(field),
        }
    });
    let mut fields: Vec<_> = fields.collect();
    fields.sort_by_key(|field| !field.is_required);
    fields
}

/// The description of a schema, with the values of an enum unless it already lists them.
fn description(schema: &Value) -> Vec<String> {
    let mut description = paragraphs(schema);
    let values = items(&schema["enum"]).filter_map(Value::as_str);
    let values: Vec<_> = values.map(|value| format!("`{value}`")).collect();
    let is_listed = |value: &String| description.iter().any(|line| line.contains(value));
    if !values.iter().all(is_listed) {
        description.push(format!("One of {}.", values.join(", ")));
    }
    description
}

/// A command that calls the operation. A path parameter without an example is a shell variable.
fn curl(document: &Value, method: &str, path: &str, media_types: &[&str]) -> String {
    let operation = &document["paths"][path][method];
    let mut url = format!("{}{path}", text(&document["servers"][0]["url"]));
    for parameter in items(&operation["parameters"]).filter(|it| it["in"] == "path") {
        let name = text(&parameter["name"]);
        let value = match &parameter["example"] {
            Value::Null => format!("${}", name.to_ascii_uppercase()),
            Value::String(example) => example.clone(),
            example => example.to_string(),
        };
        url = url.replace(&format!("{{{name}}}"), &value);
    }
    let options = match (method, media_types) {
        ("get", ["text/event-stream"]) => "-N ".to_owned(),
        ("get", ["application/octet-stream"]) => "-f -o vigilmon.backup ".to_owned(),
        ("get", _) => String::new(),
        _ => format!("-X {} ", method.to_ascii_uppercase()),
    };
    let body = match &operation["requestBody"]["content"]["application/json"]["example"] {
        Value::Null => String::new(),
        example => {
            let json = match example.to_string() {
                line if line.len() <= EXAMPLE_LINE_MAX => line,
                _ => format!("{example:#}").replace('\n', "\n  "),
            };
            format!(" \\\n  -H \"Content-Type: application/json\" \\\n  -d '{json}'")
        }
    };
    format!("curl {options}\"{url}\" \\\n  -H \"Authorization: Bearer $VIGILMON_TOKEN\"{body}")
}

/// The paragraphs and list items of an object's Markdown description.
fn paragraphs(object: &Value) -> Vec<String> {
    let paragraphs = text(&object["description"]).split("\n\n");
    let paragraphs = paragraphs.flat_map(|it| it.trim_start_matches("- ").split("\n- "));
    let paragraphs = paragraphs.filter(|it| !it.is_empty());
    paragraphs.map(str::to_owned).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn members(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let members = value.as_object().into_iter().flatten();
    members.map(|(key, value)| (key.as_str(), value))
}
