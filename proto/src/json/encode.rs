//! Writes encoded messages as JSON.
//!
//! Every REST response takes this path, so it writes directly to the output buffer and allocates
//! nothing per field. It expects what prost produces: a singular message field occurs only once.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;
use jiff::fmt::temporal::DateTimePrinter;

use super::selection::Selection;
use super::tables::{Field, Kind, Message};
use super::wire::{Malformed, Wire, WireView, next_field, next_varint};

/// `0001-01-01T00:00:00Z`, the earliest protobuf timestamp.
const EARLIEST_SECOND: i64 = -62_135_596_800;

/// Adds or replaces keys in every message of one type, at any depth.
#[derive(Clone, Copy, Debug)]
pub struct Hook {
    pub message: Message,
    /// The JSON keys that are not written from the message's fields.
    pub replaces: &'static [&'static str],
    /// Writes the additional keys, given the encoded message.
    pub write: fn(WireView<'_>, &mut Members<'_>),
}

/// Appends members to an open JSON object. Keys are not escaped, and `None` is written as null.
#[derive(Debug)]
pub struct Members<'a>(&'a mut Vec<u8>);

impl Members<'_> {
    /// Writes a key. The caller must append exactly one JSON value to the returned buffer.
    pub fn key(&mut self, key: &str) -> &mut Vec<u8> {
        write_key(key, self.0);
        self.0
    }

    pub fn string(&mut self, key: &str, value: &str) {
        write_string(value.as_bytes(), self.key(key));
    }

    pub fn boolean(&mut self, key: &str, value: bool) {
        write_json(&value, self.key(key));
    }

    /// Writes a number, or null if it is not finite.
    pub fn number(&mut self, key: &str, value: Option<f64>) {
        write_json(&value, self.key(key));
    }

    /// Writes an encoded `Duration` as a number of seconds.
    pub fn seconds(&mut self, key: &str, value: Option<WireView<'_>>) {
        match value {
            Some(value) => write_seconds(value, self.key(key)),
            None => self.number(key, None),
        }
    }

    /// Writes an encoded `Timestamp`.
    pub fn timestamp(&mut self, key: &str, value: Option<WireView<'_>>) {
        match value {
            Some(value) => write_timestamp(value, self.key(key)),
            None => self.number(key, None),
        }
    }

    pub fn object(&mut self, key: &str, members: impl FnOnce(&mut Members<'_>)) {
        self.key(key).push(b'{');
        members(self);
        self.0.push(b'}');
    }
}

impl Message {
    /// Appends an encoded message of this type to `out` as a JSON object.
    ///
    /// # Errors
    /// `bytes` is not such a message. `out` then ends with incomplete JSON.
    pub fn write(self, bytes: &[u8], hooks: &[Hook], out: &mut Vec<u8>) -> Result<(), Malformed> {
        self.write_only(Selection::ALL, bytes, hooks, out)
    }

    /// Like [`write`](Self::write), but writes only the selected fields.
    ///
    /// # Errors
    /// As for [`write`](Self::write).
    pub fn write_only(
        self,
        selection: &Selection,
        bytes: &[u8],
        hooks: &[Hook],
        out: &mut Vec<u8>,
    ) -> Result<(), Malformed> {
        let mut encoder = Encoder::new(bytes, hooks, out);
        encoder.selection = selection;
        encoder.object(self, bytes, None)
    }

    /// Like [`write`](Self::write), but omits one field.
    ///
    /// # Errors
    /// As for [`write`](Self::write).
    pub fn write_except(
        self,
        field: &Field,
        bytes: &[u8],
        hooks: &[Hook],
        out: &mut Vec<u8>,
    ) -> Result<(), Malformed> {
        Encoder::new(&[], hooks, out).object(self, bytes, Some(field.number))
    }

    /// Appends the value of `field`, limited to the selected fields, or null if it is absent.
    ///
    /// # Errors
    /// As for [`write`](Self::write).
    pub fn write_selected(
        self,
        field: &Field,
        selection: &Selection,
        bytes: &[u8],
        hooks: &[Hook],
        out: &mut Vec<u8>,
    ) -> Result<(), Malformed> {
        let mut encoder = Encoder::new(bytes, hooks, out);
        encoder.selection = selection;
        encoder.index(self, bytes)?;
        let mut slots = self.fields().iter().zip(&encoder.slots);
        let slot = slots.find(|(other, _)| other.number == field.number);
        match value_to_write(field, slot.and_then(|(_, slot)| *slot)) {
            Some(value) => encoder.field(field, value)?,
            None => encoder.out.extend_from_slice(b"null"),
        }
        Ok(())
    }
}

struct Encoder<'a> {
    hooks: &'a [Hook],
    /// The fields to write of the next message.
    selection: &'a Selection,
    out: &'a mut Vec<u8>,
    /// A stack with one slot per field of each open message. The slot of a list or map holds the
    /// enclosing message from the first element on.
    slots: Vec<Option<Wire<'a>>>,
}

impl<'a> Encoder<'a> {
    fn new(input: &[u8], hooks: &'a [Hook], out: &'a mut Vec<u8>) -> Self {
        // Keys and zero values make JSON about four times as large.
        out.reserve(input.len() * 4);
        let slots = Vec::with_capacity(64);
        Self {
            hooks,
            selection: Selection::ALL,
            out,
            slots,
        }
    }

    /// Pushes the slots of a message.
    fn index(&mut self, message: Message, mut rest: &'a [u8]) -> Result<(), Malformed> {
        let (table, base) = (message.table(), self.slots.len());
        self.slots.resize(base + table.fields.len(), None);
        while !rest.is_empty() {
            let from_here = rest;
            let (number, value) = next_field(&mut rest)?;
            let Some(&Some(position)) = table.positions.get(number as usize) else {
                continue;
            };
            let field = &table.fields[usize::from(position)];
            let slot = &mut self.slots[base + usize::from(position)];
            if field.repeated || field.is_map() {
                slot.get_or_insert(Wire::Bytes(from_here));
            } else {
                *slot = Some(value);
            }
        }
        Ok(())
    }

    fn object(
        &mut self,
        message: Message,
        bytes: &'a [u8],
        except: Option<u32>,
    ) -> Result<(), Malformed> {
        let base = self.slots.len();
        self.index(message, bytes)?;
        let hook = self.hooks.iter().find(|hook| hook.message == message);
        let replaced = hook.map_or(&[][..], |hook| hook.replaces);
        let selection = self.selection;
        self.out.push(b'{');
        for (position, field) in message.fields().iter().enumerate() {
            if let Some(value) = value_to_write(field, self.slots[base + position])
                && except != Some(field.number)
                && !replaced.contains(&field.json_name)
                && let Some(nested) = selection.by_number(field.number)
            {
                self.selection = nested;
                write_key(field.json_name, self.out);
                self.field(field, value)?;
            }
        }
        self.selection = selection;
        if let Some(hook) = hook {
            (hook.write)(WireView::new(bytes), &mut Members(self.out));
        }
        self.out.push(b'}');
        self.slots.truncate(base);
        Ok(())
    }

    fn field(&mut self, field: &Field, value: Wire<'a>) -> Result<(), Malformed> {
        let (true, Wire::Bytes(elements)) = (field.repeated, value) else {
            return self.value(field, value);
        };
        self.out.push(b'[');
        for element in WireView::new(elements).values(field.number) {
            match element {
                Wire::Bytes(mut packed) if is_numeric(field.kind) => {
                    while !packed.is_empty() {
                        self.element(field, Wire::Number(next_varint(&mut packed)?))?;
                    }
                }
                _ => self.element(field, element)?,
            }
        }
        self.out.push(b']');
        Ok(())
    }

    fn element(&mut self, field: &Field, value: Wire<'a>) -> Result<(), Malformed> {
        if !has_json_form(field, value) {
            return Ok(());
        }
        separate(b'[', self.out);
        self.value(field, value)
    }

    fn value(&mut self, field: &Field, value: Wire<'a>) -> Result<(), Malformed> {
        let out = &mut *self.out;
        match (field.kind, value) {
            (Kind::Bool, Wire::Number(number)) => write_json(&(number != 0), out),
            (Kind::Integer { min: 0, .. }, Wire::Number(number)) => write_json(&number, out),
            (Kind::Integer { .. }, Wire::Number(number)) => write_json(&number.cast_signed(), out),
            (Kind::Double, Wire::Number(bits)) => write_json(&f64::from_bits(bits), out),
            (Kind::Enum(_), Wire::Number(number)) => {
                write_string(field.enum_name(number).unwrap_or_default().as_bytes(), out);
            }
            (Kind::String, Wire::Bytes(bytes)) => write_string(bytes, out),
            (Kind::Bytes, Wire::Bytes(bytes)) => write_json(&BASE64_STANDARD.encode(bytes), out),
            (Kind::Duration, Wire::Bytes(bytes)) => write_seconds(WireView::new(bytes), out),
            (Kind::Timestamp, Wire::Bytes(bytes)) => write_timestamp(WireView::new(bytes), out),
            (Kind::Message(message), Wire::Bytes(bytes)) => self.object(message, bytes, None)?,
            (Kind::Map, Wire::Bytes(entries)) => write_map(field, WireView::new(entries), out),
            _ => return Err(Malformed),
        }
        Ok(())
    }
}

/// The value to write for a field, if any.
#[inline]
fn value_to_write<'a>(field: &Field, slot: Option<Wire<'a>>) -> Option<Wire<'a>> {
    match slot {
        Some(value) => has_json_form(field, value).then_some(value),
        None if !field.has_zero => None,
        None if is_numeric(field.kind) && !field.repeated => Some(Wire::Number(0)),
        None => Some(Wire::Bytes(&[])),
    }
}

fn is_numeric(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Bool | Kind::Integer { .. } | Kind::Double | Kind::Enum(_)
    )
}

/// False for values that the schema does not allow, which are omitted.
#[inline]
fn has_json_form(field: &Field, value: Wire<'_>) -> bool {
    match (field.kind, value) {
        (Kind::Enum(_), Wire::Number(number)) => field.enum_name(number).is_some(),
        (Kind::Double, Wire::Number(bits)) => f64::from_bits(bits).is_finite(),
        _ => true,
    }
}

/// Writes a comma, except at the start of an object or array.
#[inline]
fn separate(opening: u8, out: &mut Vec<u8>) {
    if out.last() != Some(&opening) {
        out.push(b',');
    }
}

#[inline]
fn write_key(key: &str, out: &mut Vec<u8>) {
    separate(b'{', out);
    out.push(b'"');
    out.extend_from_slice(key.as_bytes());
    out.extend_from_slice(b"\":");
}

fn write_json(value: &impl serde::Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("writing a scalar to memory cannot fail");
}

fn write_string(bytes: &[u8], out: &mut Vec<u8>) {
    let is_plain = |byte: u8| (b' '..=b'~').contains(&byte) & (byte != b'"') & (byte != b'\\');
    // Counting has no early exit, so the compiler vectorizes it.
    if bytes.iter().filter(|byte| !is_plain(**byte)).count() > 0 {
        return write_json(&String::from_utf8_lossy(bytes), out);
    }
    out.push(b'"');
    out.extend_from_slice(bytes);
    out.push(b'"');
}

/// Sorts by key, because prost encodes a map in a different order each time.
fn write_map(field: &Field, message: WireView<'_>, out: &mut Vec<u8>) {
    let entries = message.all(field.number);
    let mut entries: Vec<_> = entries.map(|entry| (entry.str(1), entry.str(2))).collect();
    entries.sort_unstable();
    out.push(b'{');
    for (key, value) in entries {
        separate(b'{', out);
        write_string(key.as_bytes(), out);
        out.push(b':');
        write_string(value.as_bytes(), out);
    }
    out.push(b'}');
}

/// The seconds and nanoseconds of an encoded `Duration` or `Timestamp`.
fn seconds_and_nanos(value: WireView<'_>) -> (i64, i32) {
    let (mut rest, mut seconds, mut nanos) = (value.bytes(), 0, 0);
    while let Ok((number, Wire::Number(part))) = next_field(&mut rest) {
        match number {
            1 => seconds = part.cast_signed(),
            _ => nanos = part.cast_signed().clamp(-999_999_999, 999_999_999) as i32,
        }
    }
    (seconds, nanos)
}

fn write_seconds(duration: WireView<'_>, out: &mut Vec<u8>) {
    let (seconds, nanos) = seconds_and_nanos(duration);
    if seconds < 0 || nanos < 0 {
        out.push(b'-');
    }
    write_json(&seconds.unsigned_abs(), out);
    if nanos != 0 {
        // The leading 1 preserves leading zeros, and then becomes the decimal point.
        let point = out.len();
        write_json(&(1_000_000_000 + nanos.unsigned_abs()), out);
        out[point] = b'.';
        while out.last() == Some(&b'0') {
            out.pop();
        }
    }
}

fn write_timestamp(timestamp: WireView<'_>, out: &mut Vec<u8>) {
    let (seconds, nanos) = seconds_and_nanos(timestamp);
    let time = Timestamp::new(seconds.max(EARLIEST_SECOND), nanos.max(0));
    let digits = match nanos {
        0 => 0,
        _ if nanos % 1_000_000 == 0 => 3,
        _ => 9,
    };
    out.push(b'"');
    let printer = DateTimePrinter::new().precision(Some(digits));
    let printed = printer.print_timestamp(&time.unwrap_or(Timestamp::MAX), &mut *out);
    printed.expect("writing to memory cannot fail");
    out.push(b'"');
}
