//! The text form of a join token: the prefix, followed by these bytes in unpadded URL-safe Base64.
//!
//! | Bytes | Contents                                |
//! |-------|-----------------------------------------|
//! | 1     | version                                 |
//! | 2     | payload length, big-endian              |
//! | 3     | SHA-256 of the 3 bytes above, truncated |
//! | any   | payload                                 |
//! | 8     | SHA-256 of all bytes above, truncated   |
//!
//! The header has its own checksum, so that an altered version or length is not reported as a newer
//! or truncated token. Later versions must keep the header. The checksums detect accidents only.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use super::{InvalidJoinToken, PREFIX};
use crate::text::Lookalike;

/// The version that this release writes and reads.
pub(super) const VERSION: u8 = 1;
/// The maximum length of a token, in characters.
pub(super) const TEXT_MAX: usize = 16_384;
const HEADER_BYTES: usize = 6;
const HEADER_CHARS: usize = 8;
const CHECKSUM_BYTES: usize = 8;

/// Encodes a payload.
pub(super) fn wrap(version: u8, payload: &[u8]) -> String {
    let length = u16::try_from(payload.len()).expect("the fields of a token are limited");
    let mut bytes = header(version, length).to_vec();
    bytes.extend(payload);
    let checksum = Sha256::digest(&bytes);
    bytes.extend(&checksum[..CHECKSUM_BYTES]);
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

/// Verifies a token and returns its payload.
pub(super) fn open(text: &str) -> Result<Vec<u8>, InvalidJoinToken> {
    let text = normalize(text);
    if !has_prefix_or_header(&text) {
        return Err(InvalidJoinToken::NotAJoinToken);
    }
    if text.len() > TEXT_MAX {
        return Err(InvalidJoinToken::TooLong);
    }
    let Some(body) = text.strip_prefix(PREFIX.as_bytes()) else {
        let lacks_start = (0..PREFIX.len()).any(|at| has_header_at(&text, at));
        return Err(if lacks_start || text.len() < PREFIX.len() {
            InvalidJoinToken::Truncated
        } else {
            InvalidJoinToken::Altered
        });
    };
    if body.len() < HEADER_CHARS {
        return Err(InvalidJoinToken::Truncated);
    }
    let (version, length) = read_header(body).ok_or(InvalidJoinToken::Altered)?;
    if version > VERSION {
        return Err(InvalidJoinToken::NewerVersion);
    }
    let checked = HEADER_BYTES + usize::from(length);
    if body.len() < ((checked + CHECKSUM_BYTES) * 4).div_ceil(3) {
        return Err(InvalidJoinToken::Truncated);
    }
    let bytes = URL_SAFE_NO_PAD.decode(body);
    let bytes = bytes.map_err(|_| InvalidJoinToken::Altered)?;
    match bytes.split_at_checked(checked) {
        Some((data, checksum)) if *checksum == Sha256::digest(data)[..CHECKSUM_BYTES] => {
            Ok(data[HEADER_BYTES..].to_vec())
        }
        _ => Err(InvalidJoinToken::Altered),
    }
}

pub(super) fn resembles(text: &str) -> bool {
    has_prefix_or_header(&normalize(text))
}

fn has_prefix_or_header(text: &[u8]) -> bool {
    text.starts_with(PREFIX.as_bytes())
        || text == b"vtj"
        || (0..=PREFIX.len() + 1).any(|at| has_header_at(text, at))
}

fn has_header_at(text: &[u8], at: usize) -> bool {
    // Requiring the version keeps the hexadecimal text of other tokens from matching by chance.
    let header = text.get(at..).and_then(read_header);
    header.is_some_and(|(version, _)| version == VERSION)
}

fn header(version: u8, length: u16) -> [u8; HEADER_BYTES] {
    let [high, low] = length.to_be_bytes();
    let checksum = Sha256::digest([version, high, low]);
    [version, high, low, checksum[0], checksum[1], checksum[2]]
}

/// The version and the payload length, if the text starts with an intact header.
fn read_header(text: &[u8]) -> Option<(u8, u16)> {
    let bytes = URL_SAFE_NO_PAD.decode(text.get(..HEADER_CHARS)?).ok()?;
    let &[version, high, low] = bytes.first_chunk()?;
    let length = u16::from_be_bytes([high, low]);
    (bytes == header(version, length)).then_some((version, length))
}

/// Removes what terminals, editors and email clients add around and inside a long word. Returns
/// one byte per remaining character.
fn normalize(text: &str) -> Vec<u8> {
    let is_invisible = |c: char| {
        c.is_whitespace() || Lookalike::of(c).is_some_and(|found| found.replacement.is_none())
    };
    let is_quote = |c: char| matches!(c, '"' | '\'' | '`' | '“' | '”' | '‘' | '’');
    let lines = text.lines().map(|line| {
        line.trim_start_matches(|c| c == '>' || is_invisible(c))
            .trim_end_matches(|c| c == '\\' || is_invisible(c))
    });
    let visible = lines.flat_map(str::chars).filter(|c| !is_invisible(*c));
    let joined: String = visible.collect();
    let chars = joined.trim_matches(is_quote).chars();
    chars.map(|c| u8::try_from(c).unwrap_or(b'?')).collect()
}
