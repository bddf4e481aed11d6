//! Parses and formats byte strings with backslash escapes.
//!
//! All other characters, including line breaks, are literal UTF-8.
//!
//! | Escape | Byte                   |
//! |--------|------------------------|
//! | `\r`   | carriage return        |
//! | `\n`   | line feed              |
//! | `\t`   | tab                    |
//! | `\x1f` | this hexadecimal value |
//! | `\\`   | backslash              |

use std::fmt;
use std::str::FromStr;

use crate::problem::Problems;

/// The longest expected text, in bytes. Matching is quadratic in the worst case.
const EXPECT_MAX: usize = 4096;

/// Bytes that are sent or expected.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Escaped(Vec<u8>);

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("`{0}` is not a valid escape sequence")]
pub struct UnknownEscape(String);

impl UnknownEscape {
    /// Lists the valid escape sequences.
    pub const REMEDY: &'static str = r"use \r, \n, \t, \x00 to \xff, or \\ for a backslash";
}

impl Escaped {
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Wraps raw bytes to display them with escapes.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    /// An optional value as users write it; empty if there is none.
    #[must_use]
    pub fn text(value: Option<&Self>) -> String {
        value.map(ToString::to_string).unwrap_or_default()
    }
}

/// Validates the `send` field of a draft.
pub(super) fn check_send(input: Option<&str>, problems: &mut Problems) -> Option<Escaped> {
    check("send", input, problems)
}

/// Validates the `expect` field of a draft.
pub(super) fn check_expect(input: Option<&str>, problems: &mut Problems) -> Option<Escaped> {
    let expect = check("expect", input, problems)?;
    if expect.0.len() > EXPECT_MAX {
        let message = format!("the text is too long ({} bytes)", expect.0.len());
        problems.add("expect", message, format!("use at most {EXPECT_MAX} bytes"));
    }
    Some(expect)
}

fn check(field: &str, input: Option<&str>, problems: &mut Problems) -> Option<Escaped> {
    let text = input.filter(|text| !text.is_empty())?;
    text.parse()
        .map_err(|error: UnknownEscape| {
            problems.add(field, error.to_string(), UnknownEscape::REMEDY);
        })
        .ok()
}

impl FromStr for Escaped {
    type Err = UnknownEscape;
    fn from_str(text: &str) -> Result<Self, UnknownEscape> {
        let mut bytes = Vec::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('\\') {
            bytes.extend_from_slice(before.as_bytes());
            let mut letters = after.chars();
            let escaped = match letters.next() {
                Some('r') => Some(b'\r'),
                Some('n') => Some(b'\n'),
                Some('t') => Some(b'\t'),
                Some('\\') => Some(b'\\'),
                Some('x') => {
                    let digits = after.get(1..3);
                    // `from_str_radix` would also accept a sign.
                    let digits = digits.filter(|two| two.bytes().all(|b| b.is_ascii_hexdigit()));
                    letters = after.get(3..).unwrap_or_default().chars();
                    digits.and_then(|digits| u8::from_str_radix(digits, 16).ok())
                }
                Some(_) | None => None,
            };
            let Some(byte) = escaped else {
                let length = if after.starts_with('x') { 3 } else { 1 };
                let shown = after.chars().take(length).filter(|c| !c.is_control());
                return Err(UnknownEscape(format!("\\{}", shown.collect::<String>())));
            };
            bytes.push(byte);
            rest = letters.as_str();
        }
        bytes.extend_from_slice(rest.as_bytes());
        Ok(Self(bytes))
    }
}

impl fmt::Display for Escaped {
    /// Writes a single line that round-trips through [`FromStr`].
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for chunk in self.0.utf8_chunks() {
            for letter in chunk.valid().chars() {
                match letter {
                    '\r' => f.write_str("\\r")?,
                    '\n' => f.write_str("\\n")?,
                    '\t' => f.write_str("\\t")?,
                    '\\' => f.write_str("\\\\")?,
                    letter if letter.is_control() => {
                        let mut buffer = [0; 4];
                        for byte in letter.encode_utf8(&mut buffer).bytes() {
                            write!(f, "\\x{byte:02x}")?;
                        }
                    }
                    letter => write!(f, "{letter}")?,
                }
            }
            for byte in chunk.invalid() {
                write!(f, "\\x{byte:02x}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Escaped {
    /// Shows only the length, because the bytes may contain a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn escape_sequences_are_decoded() {
        for (written, bytes) in [
            (r"PING\r\n", &b"PING\r\n"[..]),
            ("PING\r\n", b"PING\r\n"),
            (r"a\tb\\n", b"a\tb\\n"),
            (r"\x00\xFf+", b"\x00\xff+"),
            ("grün", "grün".as_bytes()),
        ] {
            assert_eq!(written.parse::<Escaped>().unwrap().as_bytes(), bytes);
        }
        for (written, sequence) in [
            (r"\d+", r"`\d`"),
            (r"\0", r"`\0`"),
            (r"\x1", r"`\x1`"),
            (r"\x+1a", r"`\x+1`"),
            (r"\xäö", r"`\xäö`"),
            ("a\\", r"`\`"),
        ] {
            let error = written.parse::<Escaped>().unwrap_err().to_string();
            assert_eq!(error, format!("{sequence} is not a valid escape sequence"));
        }
    }

    proptest! {
        #[test]
        fn all_bytes_round_trip(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let written = Escaped::of(&bytes).to_string();
            prop_assert!(!written.contains(char::is_control));
            prop_assert_eq!(written.parse::<Escaped>().unwrap(), Escaped(bytes));
        }
    }
}
