//! Reads and writes the protobuf wire format by field number, without knowing the message type.

use prost::encoding::{WireType, encode_key, encode_varint};

/// Bytes that are not an encoded message of the expected type.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("malformed protobuf message")]
pub struct Malformed;

/// One encoded value.
#[derive(Clone, Copy)]
pub(super) enum Wire<'a> {
    /// A varint, or the bits of a double.
    Number(u64),
    Bytes(&'a [u8]),
}

/// A zero-copy reader for an encoded message. It treats malformed data as the end of the message.
#[derive(Clone, Copy, Debug, Default)]
pub struct WireView<'a>(&'a [u8]);

impl<'a> WireView<'a> {
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    #[must_use]
    pub fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// The elements of a repeated message or string field.
    pub fn all(self, number: u32) -> impl Iterator<Item = WireView<'a>> {
        self.values(number).filter_map(|value| match value {
            Wire::Bytes(bytes) => Some(WireView(bytes)),
            Wire::Number(_) => None,
        })
    }

    /// A message field.
    #[must_use]
    pub fn get(self, number: u32) -> Option<Self> {
        self.all(number).last()
    }

    /// A string field. Empty if it is absent.
    #[must_use]
    pub fn str(self, number: u32) -> &'a str {
        str::from_utf8(self.get(number).unwrap_or_default().0).unwrap_or_default()
    }

    /// An integer, boolean or enum field. 0 if it is absent.
    #[must_use]
    pub fn varint(self, number: u32) -> u64 {
        self.number(number).unwrap_or(0)
    }

    /// A `double` field.
    #[must_use]
    pub fn double(self, number: u32) -> Option<f64> {
        self.number(number).map(f64::from_bits)
    }

    fn number(self, number: u32) -> Option<u64> {
        match self.values(number).last()? {
            Wire::Number(value) => Some(value),
            Wire::Bytes(_) => None,
        }
    }

    pub(super) fn values(self, field_number: u32) -> impl Iterator<Item = Wire<'a>> {
        let mut rest = self.0;
        std::iter::from_fn(move || next_field(&mut rest).ok())
            .filter_map(move |(number, value)| (number == field_number).then_some(value))
    }
}

/// Removes the first field from `rest` and returns its number and value.
#[inline]
pub(super) fn next_field<'a>(rest: &mut &'a [u8]) -> Result<(u32, Wire<'a>), Malformed> {
    let key = u32::try_from(next_varint(rest)?).map_err(|_| Malformed)?;
    let value = match key & 7 {
        0 => Wire::Number(next_varint(rest)?),
        1 => {
            let (bits, after) = rest.split_first_chunk().ok_or(Malformed)?;
            *rest = after;
            Wire::Number(u64::from_le_bytes(*bits))
        }
        2 => {
            let length = usize::try_from(next_varint(rest)?).map_err(|_| Malformed)?;
            Wire::Bytes(rest.split_off(..length).ok_or(Malformed)?)
        }
        _ => return Err(Malformed),
    };
    Ok((key >> 3, value))
}

/// Removes the first varint from `rest`.
#[inline]
pub(super) fn next_varint(rest: &mut &[u8]) -> Result<u64, Malformed> {
    match **rest {
        [] => Err(Malformed),
        [byte, ..] if byte < 0x80 => {
            *rest = &rest[1..];
            Ok(byte.into())
        }
        _ => prost::encoding::decode_varint(rest).map_err(|_| Malformed),
    }
}

pub(super) fn put_varint(number: u32, value: u64, out: &mut Vec<u8>) {
    encode_key(number, WireType::Varint, out);
    encode_varint(value, out);
}

pub(super) fn put_bytes(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, out);
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}
