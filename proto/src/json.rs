//! The JSON form of the public API's messages, derived from the protobuf descriptors.
//!
//! Everything here works on encoded messages, so no code is generated per message type. Both
//! conversions and the JSON Schemas read the same tables and cannot drift apart.
//!
//! | Protobuf | JSON |
//! |---|---|
//! | Field name | The same name. A duration gets the suffix `_seconds`. |
//! | `Duration` | A number of seconds: `60`, `2.5` |
//! | `Timestamp` | An RFC 3339 string |
//! | Enum | The lowercase name without its prefix: `critical` |
//! | 64-bit integer | A number |
//! | `bytes` | A base64 string |
//!
//! Output includes zero values, and omits absent fields and unspecified enum values. In input, null
//! means absent, output-only keys are ignored and unknown keys are rejected. Whether a well-typed
//! value is valid is decided by [`crate::convert`].

mod decode;
mod describe;
mod encode;
mod schema;
mod selection;
mod tables;
mod wire;

pub use describe::describe;
pub use encode::{Hook, Members};
pub use schema::{Direction, Schemas};
pub use selection::{FIELDS, Selection};
pub use tables::{Field, Message, Rpc};
pub use wire::{Malformed, WireView};

pub type Object = serde_json::Map<String, serde_json::Value>;

#[cfg(test)]
mod tests;
