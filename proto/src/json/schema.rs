//! JSON Schemas (draft 2020-12, as in OpenAPI 3.1) for messages and fields.
//!
//! Requests and responses have separate schemas. A response always contains its zero values and may
//! gain keys in later versions, whereas a request may omit keys but must not contain unknown ones.

use serde_json::{Value, json};

use super::decode::SECONDS_MAX;
use super::tables::{EnumTable, Field, Kind, Message};
use super::{Object, describe};

/// The use of a message that a schema describes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Direction {
    /// A response. The schema has the message's name.
    Output,
    /// A request. The schema's name ends in `Input`.
    Input,
    /// A partial update, in which no key is required. The schema's name ends in `Patch`.
    Patch,
}

/// Collects the named schemas that other schemas refer to.
#[derive(Debug, Default)]
pub struct Schemas {
    /// The contents of `#/components/schemas`.
    pub components: Object,
}

impl Schemas {
    fn reference(&mut self, name: &str, build: impl FnOnce(&mut Self) -> Value) -> Value {
        if !self.components.contains_key(name) {
            // The placeholder ends the recursion if a message contains itself.
            self.components.insert(name.to_owned(), Value::Null);
            let schema = build(self);
            self.components.insert(name.to_owned(), schema);
        }
        json!({"$ref": format!("#/components/schemas/{name}")})
    }
}

impl Message {
    /// A reference to the message's schema, which is added to `schemas`.
    pub fn schema(self, direction: Direction, schemas: &mut Schemas) -> Value {
        let suffix = match direction {
            Direction::Output => "",
            Direction::Input => "Input",
            Direction::Patch => "Patch",
        };
        let name = format!("{}{suffix}", self.name());
        schemas.reference(&name, |schemas| self.object_schema(direction, schemas))
    }

    /// The message's schema itself. Only the schemas that it refers to are added to `schemas`.
    pub fn object_schema(self, direction: Direction, schemas: &mut Schemas) -> Value {
        let is_output = direction == Direction::Output;
        let (mut properties, mut required) = (Object::new(), Vec::new());
        for field in self.fields() {
            if is_output || !field.is_output_only() {
                properties.insert(field.json_name.into(), field.schema(direction, schemas));
            }
            if field.is_mandatory(direction) {
                required.push(field.json_name);
            }
        }
        let mut schema = json!({"type": "object"});
        if !is_output {
            schema["additionalProperties"] = false.into();
            for key in &self.table().ignored {
                let ignored = json!({"readOnly": true, "description": "Ignored in requests."});
                properties.insert((*key).into(), ignored);
            }
        }
        schema["properties"] = properties.into();
        if !required.is_empty() {
            schema["required"] = required.into();
        }
        described(schema, self.description())
    }
}

impl Field {
    /// The schema of the field's value, with its description.
    pub fn schema(&self, direction: Direction, schemas: &mut Schemas) -> Value {
        let mut schema = self.value_schema(direction, schemas);
        let mut description = self.description();
        if direction == Direction::Output {
            if self.is_output_only() {
                schema["readOnly"] = true.into();
            }
            return described(schema, description);
        }
        if !self.is_mandatory(direction) {
            match schema.get_mut("type") {
                Some(name) => *name = json!([name.take(), "null"]),
                None => schema = json!({"anyOf": [schema, {"type": "null"}]}),
            }
        }
        // Client generators handle plain optional properties better than `oneOf`.
        let others = self.alternatives().filter(|other| !other.is_output_only());
        let others: Vec<_> = others.map(|other| other.json_name).collect();
        if !others.is_empty() {
            description += &format!(" Cannot be combined with `{}`.", others.join("`, `"));
        }
        described(schema, description)
    }

    /// The schema of the field as a path or query parameter, without a description.
    pub fn parameter_schema(&self, schemas: &mut Schemas) -> Value {
        match self.kind {
            Kind::Map => json!({"type": "array", "items": {"type": "string", "pattern": "="}}),
            _ => self.value_schema(Direction::Input, schemas),
        }
    }

    fn is_mandatory(&self, direction: Direction) -> bool {
        match direction {
            Direction::Output => self.has_zero,
            Direction::Input => self.is_required(),
            Direction::Patch => false,
        }
    }

    fn value_schema(&self, direction: Direction, schemas: &mut Schemas) -> Value {
        let is_output = direction == Direction::Output;
        let schema = match self.kind {
            Kind::Bool => json!({"type": "boolean"}),
            Kind::Integer { .. } if is_output => json!({"type": "integer", "format": "int64"}),
            Kind::Integer { min, max } => {
                json!({"type": "integer", "minimum": min, "maximum": max})
            }
            Kind::Duration if !is_output => {
                json!({"type": "number", "minimum": 0, "maximum": SECONDS_MAX})
            }
            Kind::Double | Kind::Duration => json!({"type": "number"}),
            Kind::String => json!({"type": "string"}),
            Kind::Bytes => json!({"type": "string", "contentEncoding": "base64"}),
            Kind::Timestamp => json!({"type": "string", "format": "date-time"}),
            Kind::Enum(table) => schemas.reference(table.name, |_| enum_schema(table)),
            // A message that is replaced as a whole must be complete.
            Kind::Message(message) if !is_output && self.maskable().is_none() => {
                message.schema(Direction::Input, schemas)
            }
            Kind::Message(message) => message.schema(direction, schemas),
            Kind::Map => json!({"type": "object", "additionalProperties": {"type": "string"}}),
        };
        if self.repeated {
            return json!({"type": "array", "items": schema});
        }
        schema
    }
}

fn enum_schema(table: &EnumTable) -> Value {
    let mut description = describe(table.comment, None) + "\n";
    for value in &table.values {
        description += &format!(
            "\n- `{}`: {}",
            value.json_name,
            describe(value.comment, None)
        );
    }
    let names: Vec<_> = table.values.iter().map(|value| value.json_name).collect();
    json!({"type": "string", "enum": names, "description": description})
}

fn described(mut schema: Value, description: String) -> Value {
    if !description.is_empty() {
        schema["description"] = description.into();
    }
    schema
}
