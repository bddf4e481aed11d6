//! Lookup tables for the RPCs of the public API and their messages, built on first use.

use std::collections::HashMap;
use std::fmt;
use std::sync::LazyLock;

use prost_reflect::{
    DescriptorPool, EnumDescriptor, FieldDescriptor, Kind as ProtoKind, MessageDescriptor,
};

/// One line per documented element: its full name, a tab, and its comment with tabs between
/// paragraphs. Written by the build script.
const COMMENTS: &str = include_str!(concat!(env!("OUT_DIR"), "/comments.txt"));

/// The agent protocol has no JSON form.
const AGENT_PROTOCOL: &str = "vigilmon/v1/agent.proto";

static TABLES: LazyLock<Tables> = LazyLock::new(Tables::build);

/// An RPC of the public API.
#[derive(Debug)]
pub struct Rpc {
    /// The service and method, such as `MonitorService/ListMonitors`.
    pub name: &'static str,
    pub input: Message,
    pub output: Message,
    /// Whether the response is a stream, for tests.
    pub streaming: bool,
    pub(super) comment: &'static str,
}

impl Rpc {
    /// All RPCs except those of the agent protocol.
    #[must_use]
    pub fn all() -> &'static [Self] {
        &TABLES.rpcs
    }

    #[must_use]
    pub fn find(name: &str) -> Option<&'static Self> {
        Self::all().iter().find(|rpc| rpc.name == name)
    }
}

/// A message type of the public API.
#[derive(Clone, Copy, Eq, Hash, PartialEq)]
pub struct Message(usize);

impl Message {
    /// All messages that the RPCs use, directly or indirectly.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..TABLES.messages.len()).map(Self)
    }

    /// Looks up a message by its name without the package, such as `Monitor`.
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        Self::all().find(|message| message.name() == name)
    }

    /// The name without the package.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.table().name
    }

    /// The fields, in the order of their numbers.
    #[must_use]
    pub fn fields(self) -> &'static [Field] {
        &self.table().fields
    }

    /// Looks up a field by its protobuf name or its JSON name.
    #[must_use]
    pub fn field(self, name: &str) -> Option<&'static Field> {
        let mut fields = self.fields().iter();
        fields.find(|field| field.name == name || field.json_name == name)
    }

    pub(crate) fn field_numbered(self, number: u32) -> Option<&'static Field> {
        let table = self.table();
        let position = (*table.positions.get(number as usize)?)?;
        table.fields.get(usize::from(position))
    }

    pub(super) fn table(self) -> &'static MessageTable {
        &TABLES.messages[self.0]
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[derive(Debug)]
pub struct Field {
    /// The name in the `.proto` file.
    pub name: &'static str,
    pub json_name: &'static str,
    pub number: u32,
    /// Whether the field is a list. False for maps.
    pub repeated: bool,
    pub(super) kind: Kind,
    pub(super) parent: Message,
    /// Whether the field is written even if the encoded message omits it.
    pub(super) has_zero: bool,
    /// The name of the field's `oneof`. An `optional` field has one of its own.
    pub(super) oneof: Option<&'static str>,
    pub(super) comment: &'static str,
}

impl Field {
    /// The type of the field or of its elements, if that is a message written as an object.
    #[must_use]
    pub fn message(&self) -> Option<Message> {
        match self.kind {
            Kind::Message(message) => Some(message),
            _ => None,
        }
    }

    /// Whether the field is a map of strings.
    #[must_use]
    pub fn is_map(&self) -> bool {
        matches!(self.kind, Kind::Map)
    }

    pub(crate) fn is_enum(&self) -> bool {
        matches!(self.kind, Kind::Enum(_))
    }

    /// Whether the comment marks the field as output only.
    #[must_use]
    pub fn is_output_only(&self) -> bool {
        self.comment.starts_with("Output only.")
    }

    /// Whether the comment marks the field as required, always or on creation.
    #[must_use]
    pub fn is_required(&self) -> bool {
        self.comment.starts_with("Required.") || self.comment.contains("Required on creation.")
    }

    /// The JSON name of a value of this enum field. `None` if it is unspecified or unknown.
    #[must_use]
    pub fn enum_name(&self, number: u64) -> Option<&'static str> {
        let Kind::Enum(table) = self.kind else {
            return None;
        };
        let value = table.values.iter().find(|value| value.number == number)?;
        Some(value.json_name)
    }

    /// The other members of the field's `oneof`.
    pub(super) fn alternatives(&self) -> impl Iterator<Item = &'static Self> + use<> {
        let (oneof, number) = (self.oneof, self.number);
        let fields = self.parent.fields().iter();
        fields
            .filter(move |other| oneof.is_some() && other.oneof == oneof && other.number != number)
    }

    /// The field's message type, if an update mask can select its fields individually. That applies
    /// to `spec` and to the `oneof` members below it, but not to a resource's own `oneof`.
    pub(super) fn maskable(&self) -> Option<Message> {
        let is_variant = self.oneof.is_some() && self.parent.field("etag").is_none();
        self.message()
            .filter(|_| matches!(self.name, "spec" | "report") || is_variant)
    }
}

/// The type of a field or of its elements.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    Bool,
    Integer { min: i64, max: u64 },
    Double,
    String,
    Bytes,
    Duration,
    Timestamp,
    Enum(&'static EnumTable),
    Message(Message),
    Map,
}

#[derive(Default)]
pub(super) struct MessageTable {
    pub(super) name: &'static str,
    pub(super) comment: &'static str,
    pub(super) fields: Vec<Field>,
    /// The position in `fields` for each field number.
    pub(super) positions: Vec<Option<u8>>,
    /// The keys that are ignored in input.
    pub(super) ignored: Vec<&'static str>,
}

#[derive(Debug)]
pub(super) struct EnumTable {
    pub(super) name: &'static str,
    pub(super) comment: &'static str,
    /// All values except the unspecified one.
    pub(super) values: Vec<EnumValue>,
}

#[derive(Debug)]
pub(super) struct EnumValue {
    pub(super) name: &'static str,
    pub(super) json_name: &'static str,
    pub(super) number: u64,
    pub(super) comment: &'static str,
}

/// The values of all enums.
pub(super) fn enum_values() -> impl Iterator<Item = &'static EnumValue> {
    TABLES.enums.iter().flat_map(|table| &table.values)
}

type Comments = HashMap<&'static str, &'static str>;

#[derive(Default)]
struct Tables {
    rpcs: Vec<Rpc>,
    messages: Vec<MessageTable>,
    enums: Vec<&'static EnumTable>,
}

impl Tables {
    fn build() -> Self {
        let lines = COMMENTS.lines();
        let comments: Comments = lines.filter_map(|line| line.split_once('\t')).collect();
        let mut tables = Self::default();
        // The descriptors take megabytes, so they are dropped once the tables are built.
        let descriptors = DescriptorPool::decode(crate::FILE_DESCRIPTOR_SET)
            .expect("the build script wrote valid descriptors");
        for service in descriptors.services() {
            if service.parent_file().name() == AGENT_PROTOCOL {
                continue;
            }
            for method in service.methods() {
                let input = tables.message(&method.input(), &comments);
                let output = tables.message(&method.output(), &comments);
                if method.name().starts_with("Create") || method.name().starts_with("Update") {
                    tables.accept_response(input, output);
                }
                tables.rpcs.push(Rpc {
                    name: format!("{}/{}", service.name(), method.name()).leak(),
                    input,
                    output,
                    streaming: method.is_server_streaming(),
                    comment: comment(&comments, method.full_name()),
                });
            }
        }
        tables
    }

    /// Lets a request that lists a resource's fields itself, as for a region, ignore the resource's
    /// output-only keys.
    fn accept_response(&mut self, request: Message, resource: Message) {
        let mut fields = self.messages[request.0].fields.iter();
        if fields.all(|field| field.message() != Some(resource)) {
            let mut ignored = self.messages[resource.0].ignored.clone();
            let request = &mut self.messages[request.0];
            ignored.retain(|key| request.fields.iter().all(|field| field.json_name != *key));
            request.ignored.extend(ignored);
        }
    }

    fn message(&mut self, descriptor: &MessageDescriptor, comments: &Comments) -> Message {
        let name = descriptor.name();
        if let Some(known) = self.messages.iter().position(|table| table.name == name) {
            return Message(known);
        }
        let message = Message(self.messages.len());
        self.messages.push(MessageTable {
            name: leak(name),
            comment: comment(comments, descriptor.full_name()),
            ..MessageTable::default()
        });
        for (position, field) in (0..).zip(descriptor.fields()) {
            let field = self.field(message, &field, comments);
            let table = &mut self.messages[message.0];
            let number = field.number as usize;
            let length = table.positions.len().max(number + 1);
            table.positions.resize(length, None);
            table.positions[number] = Some(position);
            if field.is_output_only() {
                table.ignored.push(field.json_name);
            }
            table.fields.push(field);
        }
        message
    }

    fn field(&mut self, parent: Message, field: &FieldDescriptor, comments: &Comments) -> Field {
        let integer = |min, max| Kind::Integer { min, max };
        let kind = match field.kind() {
            ProtoKind::Bool => Kind::Bool,
            ProtoKind::Int32 => integer(i32::MIN.into(), i32::MAX.unsigned_abs().into()),
            ProtoKind::Int64 => integer(i64::MIN, i64::MAX.unsigned_abs()),
            ProtoKind::Uint32 => integer(0, u32::MAX.into()),
            ProtoKind::Uint64 => integer(0, u64::MAX),
            ProtoKind::Double if !field.is_list() => Kind::Double,
            ProtoKind::String => Kind::String,
            ProtoKind::Bytes => Kind::Bytes,
            ProtoKind::Enum(descriptor) => Kind::Enum(self.enumeration(&descriptor, comments)),
            ProtoKind::Message(descriptor) => match descriptor.full_name() {
                "google.protobuf.Duration" => Kind::Duration,
                "google.protobuf.Timestamp" => Kind::Timestamp,
                _ if field.is_map() => Kind::Map,
                _ => Kind::Message(self.message(&descriptor, comments)),
            },
            // Every test of this module fails if a field of another type is added.
            _ => unreachable!("the type of {} has no JSON form", field.full_name()),
        };
        let name = leak(field.name());
        let is_unspecified = match kind {
            Kind::Enum(table) => table.values.iter().all(|value| value.number != 0),
            _ => false,
        };
        Field {
            name,
            json_name: match kind {
                Kind::Duration => format!("{name}_seconds").leak(),
                _ => name,
            },
            number: field.number(),
            repeated: field.is_list(),
            kind,
            parent,
            has_zero: field.is_list() || !(field.supports_presence() || is_unspecified),
            oneof: field.containing_oneof().map(|oneof| leak(oneof.name())),
            comment: comment(comments, field.full_name()),
        }
    }

    fn enumeration(
        &mut self,
        descriptor: &EnumDescriptor,
        comments: &Comments,
    ) -> &'static EnumTable {
        let name = descriptor.name();
        if let Some(known) = self.enums.iter().find(|table| table.name == name) {
            return known;
        }
        // The values of `MonitorStatus` start with `MONITOR_STATUS_`: one underscore per word.
        let prefix = name.len() + name.chars().filter(char::is_ascii_uppercase).count();
        let values = descriptor.values();
        let values = values.filter(|value| !value.name().ends_with("_UNSPECIFIED"));
        let values = values.map(|value| EnumValue {
            name: leak(value.name()),
            json_name: value.name()[prefix..].to_ascii_lowercase().leak(),
            number: i64::from(value.number()).cast_unsigned(),
            comment: comment(comments, value.full_name()),
        });
        let table: &'static EnumTable = Box::leak(Box::new(EnumTable {
            name: leak(name),
            comment: comment(comments, descriptor.full_name()),
            values: values.collect(),
        }));
        self.enums.push(table);
        table
    }
}

fn comment(comments: &Comments, full_name: &str) -> &'static str {
    comments.get(full_name).copied().unwrap_or_default()
}

/// The tables are built once and live as long as the process.
fn leak(text: &str) -> &'static str {
    text.to_owned().leak()
}
