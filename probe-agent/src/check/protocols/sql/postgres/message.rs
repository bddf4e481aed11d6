//! The messages of the PostgreSQL protocol that a check uses outside the login. Performs no I/O.

use crate::check::protocols::sql::Value;

/// A tag and a 32-bit length.
pub(super) const HEADER_LENGTH: usize = 5;
/// The length 8 and the request code 80877103.
pub(super) const SSL_REQUEST: &[u8] = &[0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
pub(super) const TERMINATE: &[u8] = b"X\0\0\0\x04";
const SYNC: &[u8] = b"S\0\0\0\x04";

/// A simple query.
pub(super) fn query(sql: &str) -> Vec<u8> {
    encode(b'Q', &format!("{sql}\0"))
}

/// A request to parse an unnamed statement without parameters.
pub(super) fn parse(sql: &str) -> Vec<u8> {
    [&encode(b'P', &format!("\0{sql}\0\0\0")), SYNC].concat()
}

fn encode(tag: u8, body: &str) -> Vec<u8> {
    let length = u32::try_from(body.len() + 4).expect("the length of a query is validated");
    [&[tag][..], &length.to_be_bytes(), body.as_bytes()].concat()
}

/// The tag of a message and the length of its body.
pub(super) fn header(bytes: &[u8]) -> Option<(u8, usize)> {
    /// The messages that a server may send in reply to a query or a Parse message.
    const TAGS: &[u8] = b"1ACDEHINSTZcd";
    let (tag, length) = bytes.split_first().filter(|(tag, _)| TAGS.contains(tag))?;
    let length = usize::try_from(i32::from_be_bytes(length.try_into().ok()?)).ok()?;
    Some((*tag, length.checked_sub(4)?))
}

/// A message from the server.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum Message {
    Row(Value),
    Error(ServerError),
    /// The end of the reply to a request.
    Ready,
    Other,
}

impl Message {
    /// Decodes a body, which may be truncated. `None` if it is malformed.
    pub(super) fn decode(tag: u8, body: &[u8]) -> Option<Self> {
        Some(match tag {
            b'D' => Self::Row(first_column(body)?),
            b'E' => Self::Error(ServerError::decode(body)),
            b'Z' => Self::Ready,
            _ => Self::Other,
        })
    }
}

fn first_column(row: &[u8]) -> Option<Value> {
    let (columns, rest) = row.split_first_chunk::<2>()?;
    if *columns == [0, 0] {
        return Some(Value::Null);
    }
    let (length, rest) = rest.split_first_chunk::<4>()?;
    match i32::from_be_bytes(*length) {
        -1 => Some(Value::Null),
        length => Value::text(rest, length.try_into().ok()?),
    }
}

#[derive(Debug, Eq, PartialEq)]
pub(super) struct ServerError {
    /// The SQLSTATE.
    pub(super) code: String,
    pub(super) message: String,
}

impl ServerError {
    fn decode(body: &[u8]) -> Self {
        let field = |tag: u8| {
            let mut fields = body.split(|byte| *byte == 0);
            let value = fields.find_map(|field| field.strip_prefix(&[tag]));
            String::from_utf8_lossy(value.unwrap_or_default()).into_owned()
        };
        Self {
            code: field(b'C'),
            message: field(b'M'),
        }
    }

    pub(super) fn has_valid_code(&self) -> bool {
        let is_valid = |byte: u8| byte.is_ascii_digit() || byte.is_ascii_uppercase();
        self.code.len() == 5 && self.code.bytes().all(is_valid)
    }

    pub(super) fn is_login_rejected(&self) -> bool {
        self.code.starts_with("28")
            || self.is_from_pgbouncer("authentication failed")
            || self.is_from_pgbouncer("no such user")
    }

    /// Whether the server's access rules may accept the login with the other transport.
    pub(super) fn depends_on_transport(&self) -> bool {
        // Translations of the message keep the file name.
        (self.code == "28000" && self.message.contains("pg_hba.conf"))
            || self.is_from_pgbouncer("SSL required")
    }

    /// PgBouncer uses one SQLSTATE for all its errors.
    fn is_from_pgbouncer(&self, text: &str) -> bool {
        self.code == "08P01" && self.message.contains(text)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn a_value_that_ends_early_is_malformed() {
        let row = |body: &[u8]| Message::decode(b'D', body);
        let expected = Message::Row(Value::Text(b"ok".to_vec()));
        assert_eq!(row(b"\0\x02\0\0\0\x02ok\0\0\0\x01x"), Some(expected));
        assert_eq!(row(b"\0\x01\0\0\0\x03ok"), None);
        assert_eq!(row(b"\0\x01\xff\xff\xff\xfe"), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_bytes_are_decoded_or_rejected(
            start in any::<[u8; HEADER_LENGTH]>(),
            body in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..40),
        ) {
            if let Some((_, length)) = header(&start) {
                prop_assert!(length < 1 << 31);
            }
            prop_assert!(Message::decode(b'E', &body).is_some());
            if let Some(Message::Row(Value::Text(text))) = Message::decode(b'D', &body) {
                prop_assert!(body[6..].starts_with(&text));
            }
        }
    }
}
