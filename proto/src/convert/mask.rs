//! Applies field masks: copies the listed fields from an update into the stored object's message.
//!
//! A listed field that the update omits is cleared, and so gets its default. Fields are looked up
//! in the protobuf descriptors.

use prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, ReflectMessage, Value};
use vigilmon_common::problem::Problems;

use super::truncate;
use crate::DESCRIPTORS;

/// Whether an update with this mask sets a field of `spec`.
#[must_use]
pub fn updates_spec_field(mask: &[String], field: &str) -> bool {
    let selects = |path: &String| path == "spec" || path.strip_prefix("spec.") == Some(field);
    mask.is_empty() || mask.iter().any(selects)
}

/// The paths of a mask. An empty mask selects whichever of `name` and `spec` are supplied.
pub(super) fn paths<'a>(mask: &'a [String], name: &str, has_spec: bool) -> Vec<&'a str> {
    let supplied = [("name", !name.is_empty()), ("spec", has_spec)];
    match mask {
        [] => supplied.into_iter().filter(|g| g.1).map(|g| g.0).collect(),
        mask => mask.iter().map(String::as_str).collect(),
    }
}

/// Applies a mask to a resource whose settings are top-level fields. `fields` lists them, beginning
/// with `name`. An empty mask replaces all settings, but an empty name keeps the stored one.
pub(super) fn merge_flat<M: Message + Default>(
    (message, fields): (&str, &[&str]),
    stored: &M,
    (name, update): (&str, &M),
    mask: &[String],
) -> Result<M, Problems> {
    let paths = match mask {
        [] => fields[usize::from(name.is_empty())..].to_vec(),
        mask => mask.iter().map(String::as_str).collect(),
    };
    let mut problems = Problems::none();
    let merged = merge((message, fields), stored, update, &paths, &mut problems);
    problems.or(merged)
}

/// Returns `stored` with the fields in `paths` copied from `update`. Both are a `message` of the
/// public API. A path that is not one of the writable `fields`, or below one, is added to
/// `problems`.
pub(super) fn merge<M: Message + Default>(
    (message, fields): (&str, &[&str]),
    stored: &M,
    update: &M,
    paths: &[&str],
    problems: &mut Problems,
) -> M {
    let dynamic = |source: &M| {
        let descriptor = DESCRIPTORS.get_message_by_name(message);
        let mut dynamic =
            DynamicMessage::new(descriptor.expect("callers pass the name of an API message"));
        let read = dynamic.transcode_from(source);
        read.expect("the source has the named message type");
        dynamic
    };
    let (mut merged, update) = (dynamic(stored), dynamic(update));
    for path in paths {
        let is_writable = fields
            .iter()
            .any(|field| path.split('.').next() == Some(field));
        if !is_writable || !copy(path, &update, &mut merged) {
            let path = truncate((*path).to_owned(), 60);
            let object = match message.trim_start_matches("vigilmon.v1.") {
                "StatusPage" => "status page".to_owned(),
                name => name.to_lowercase(),
            };
            let remedy = match fields {
                ["name", "spec"] => "use `name`, `spec` or fields of `spec`".to_owned(),
                _ => format!("use {}", fields.join(", ")),
            };
            problems.add(
                "update_mask",
                format!("unknown {object} field `{path}`"),
                remedy,
            );
        }
    }
    let merged = merged.transcode_to();
    merged.expect("the merged message has the same type")
}

/// Copies one field. Returns false if the path is unknown.
fn copy(path: &str, update: &DynamicMessage, merged: &mut DynamicMessage) -> bool {
    let (name, subpath) = match path.split_once('.') {
        Some((name, subpath)) => (name, Some(subpath)),
        None => (path, None),
    };
    let Some(field) = merged.descriptor().get_field_by_name(name) else {
        return false;
    };
    match subpath {
        None if update.has_field(&field) => {
            merged.set_field(&field, update.get_field(&field).into_owned());
            true
        }
        None => {
            merged.clear_field(&field);
            true
        }
        Some(subpath) if has_maskable_subfields(&field) => {
            let update = update.get_field(&field);
            match (&*update, merged.get_field_mut(&field)) {
                (Value::Message(update), Value::Message(merged)) => copy(subpath, update, merged),
                _ => false,
            }
        }
        Some(_) => false,
    }
}

/// Whether a mask may select subfields, as it may for a specification and its check type or
/// schedule. Other values, such as durations and credentials, are replaced whole.
fn has_maskable_subfields(field: &FieldDescriptor) -> bool {
    let kind = field.kind();
    let is_ours = kind
        .as_message()
        .is_some_and(|message| message.package_name() == "vigilmon.v1");
    is_ours && (field.name() == "spec" || field.containing_oneof().is_some())
}
