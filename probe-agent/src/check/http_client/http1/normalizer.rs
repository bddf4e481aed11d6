//! Rewrites the HTTP/1 responses that curl accepts into the strict form that hyper accepts.
//!
//! hyper is strict to prevent response smuggling, which is no risk on a connection that carries one
//! response. This module also enforces the header limits and drops interim responses and trailers.
//! It performs no I/O.

use bytes::BytesMut;

use crate::check::protocol::Protocol;

/// Maximum size of a header section, of the trailers and of a chunk size line, in bytes.
pub(in crate::check) const HEADERS_MAX: usize = 64 * 1024;
/// Maximum number of header lines. hyper fills two arrays of this length for each response.
pub(in crate::check) const HEADER_LINES_MAX: usize = 500;
/// The output can have one more line, because `Transfer-Encoding` may become two headers.
pub(in crate::check) const NORMALIZED_LINES_MAX: usize = HEADER_LINES_MAX + 1;
/// Maximum size of all interim (1xx) responses, in bytes.
const INTERIM_MAX: usize = 4 * HEADERS_MAX;

/// Why a response is rejected. The bytes come from the server and may contain secrets.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(in crate::check) enum Malformed {
    #[error("the response is not HTTP")]
    NotHttp(Vec<u8>),
    #[error("invalid HTTP status line")]
    StatusLine(Vec<u8>),
    #[error("invalid Content-Length header")]
    ContentLength(Vec<u8>),
    #[error("invalid chunked body: expected a chunk size")]
    ChunkSize(Vec<u8>),
    #[error("invalid chunked body: a chunk does not have its declared size")]
    ChunkLength,
    #[error("invalid chunked body: a size line or the trailers exceed {} KiB", HEADERS_MAX / 1024)]
    FramingTooLarge,
    #[error("the response headers are larger than {} KiB", HEADERS_MAX / 1024)]
    HeadersTooLarge,
    #[error("the response headers have more than {HEADER_LINES_MAX} lines")]
    TooManyHeaders,
    #[error("no final response in the first {} KiB, only 1xx responses", INTERIM_MAX / 1024)]
    OnlyInterim,
    #[error("connection closed before the response headers were complete")]
    IncompleteHeaders,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    StatusLine,
    Headers {
        status: u16,
        lines: usize,
    },
    ChunkSize,
    ChunkData {
        remaining: u64,
    },
    ChunkEnd,
    Trailers,
    /// The rest needs no rewriting.
    Transparent,
}

pub(in crate::check) struct Normalizer {
    /// Normalized bytes, which the caller consumes.
    pub(in crate::check) output: BytesMut,
    state: State,
    is_head_request: bool,
    /// The incomplete line.
    line: Vec<u8>,
    /// Unfolded header lines, each preceded by a line feed.
    headers: Vec<u8>,
    /// Bytes of the current header section or chunk framing.
    section_size: usize,
    interim_size: usize,
}

impl Normalizer {
    pub(in crate::check) fn new(is_head_request: bool) -> Self {
        Self {
            output: BytesMut::new(),
            state: State::StatusLine,
            is_head_request,
            line: Vec::new(),
            headers: Vec::new(),
            section_size: 0,
            interim_size: 0,
        }
    }

    /// Whether all further input would be copied unchanged.
    pub(super) fn is_transparent(&self) -> bool {
        self.state == State::Transparent
    }

    pub(in crate::check) fn push(&mut self, mut input: &[u8]) -> Result<(), Malformed> {
        while !input.is_empty() {
            let consumed = match self.state {
                State::Transparent => {
                    self.output.extend_from_slice(input);
                    input.len()
                }
                State::ChunkData { remaining } => {
                    let length = input
                        .len()
                        .min(usize::try_from(remaining).unwrap_or(usize::MAX));
                    self.output.extend_from_slice(&input[..length]);
                    self.state = match remaining - length as u64 {
                        0 => State::ChunkEnd,
                        remaining => State::ChunkData { remaining },
                    };
                    length
                }
                State::StatusLine
                | State::Headers { .. }
                | State::ChunkSize
                | State::ChunkEnd
                | State::Trailers => self.push_line(input)?,
            };
            input = &input[consumed..];
        }
        Ok(())
    }

    /// Handles the end of the connection. hyper detects a missing response or an incomplete body.
    pub(super) fn finish(&mut self) -> Result<(), Malformed> {
        let is_between_lines = self.line.trim_ascii().is_empty();
        match self.state {
            // Minimal servers omit the empty line if there is no body.
            State::Headers { status, .. } if is_between_lines => self.end_headers(status),
            State::StatusLine if is_between_lines => Ok(()),
            State::StatusLine if !may_be_http(&self.line) => {
                Err(Malformed::NotHttp(self.line.clone()))
            }
            State::StatusLine | State::Headers { .. } => Err(Malformed::IncompleteHeaders),
            State::ChunkSize
            | State::ChunkData { .. }
            | State::ChunkEnd
            | State::Trailers
            | State::Transparent => Ok(()),
        }
    }

    /// Consumes input up to the next line feed, and returns its length.
    fn push_line(&mut self, input: &[u8]) -> Result<usize, Malformed> {
        let end = input.iter().position(|&byte| byte == b'\n');
        let length = end.map_or(input.len(), |end| end + 1);
        self.line.extend_from_slice(&input[..length]);
        self.section_size += length;
        self.reject_early(end.is_some())?;
        if end.is_some() {
            let mut line = std::mem::take(&mut self.line);
            while line.pop_if(|byte| matches!(byte, b'\r' | b'\n')).is_some() {}
            self.take_line(&line)?;
            line.clear();
            self.line = line;
        }
        Ok(length)
    }

    /// Rejects a line without waiting for its end, which another protocol may never send.
    fn reject_early(&self, is_complete: bool) -> Result<(), Malformed> {
        let line = &self.line;
        let is_too_large = self.section_size > HEADERS_MAX;
        Err(match self.state {
            State::StatusLine
                if !may_be_http(line) && (is_complete || Protocol::is_decided(line)) =>
            {
                Malformed::NotHttp(line.clone())
            }
            State::StatusLine | State::Headers { .. } if is_too_large => Malformed::HeadersTooLarge,
            State::ChunkSize if !line.first().is_some_and(u8::is_ascii_hexdigit) => {
                Malformed::ChunkSize(line.clone())
            }
            State::ChunkEnd if !line.trim_ascii().is_empty() => Malformed::ChunkLength,
            _ if is_too_large => Malformed::FramingTooLarge,
            _ => return Ok(()),
        })
    }

    fn take_line(&mut self, line: &[u8]) -> Result<(), Malformed> {
        let terminated = || [line, b"\n"].concat();
        match self.state {
            State::StatusLine if line.trim_ascii().is_empty() => {}
            State::StatusLine => {
                let status = status(line).ok_or_else(|| Malformed::StatusLine(terminated()))?;
                self.state = State::Headers { status, lines: 0 };
            }
            State::Headers { status, .. } if line.is_empty() => self.end_headers(status)?,
            State::Headers {
                lines: HEADER_LINES_MAX,
                ..
            } => return Err(Malformed::TooManyHeaders),
            State::Headers { status, lines } => {
                self.add_header(line);
                self.state = State::Headers {
                    status,
                    lines: lines + 1,
                };
            }
            State::ChunkSize => match chunk_size(line) {
                None => return Err(Malformed::ChunkSize(terminated())),
                Some(0) => self.state = State::Trailers,
                Some(remaining) => {
                    self.output
                        .extend_from_slice(format!("{remaining:x}\r\n").as_bytes());
                    self.state = State::ChunkData { remaining };
                }
            },
            State::ChunkEnd => {
                self.output.extend_from_slice(b"\r\n");
                self.section_size = 0;
                self.state = State::ChunkSize;
            }
            State::Trailers if line.is_empty() => {
                self.output.extend_from_slice(b"0\r\n\r\n");
                self.state = State::Transparent;
            }
            State::Trailers | State::ChunkData { .. } | State::Transparent => {}
        }
        Ok(())
    }

    fn add_header(&mut self, line: &[u8]) {
        let is_folded = matches!(line.first(), Some(b' ' | b'\t')) && !self.headers.is_empty();
        self.headers.push(if is_folded { b' ' } else { b'\n' });
        let printable = |&byte: &u8| {
            if byte.is_ascii_control() && byte != b'\t' {
                b' '
            } else {
                byte
            }
        };
        self.headers.extend(line.trim_ascii().iter().map(printable));
    }

    fn end_headers(&mut self, status: u16) -> Result<(), Malformed> {
        let headers = std::mem::take(&mut self.headers);
        let size = std::mem::take(&mut self.section_size);
        if status < 200 && status != 101 {
            self.interim_size += size;
            self.state = State::StatusLine;
            return if self.interim_size > INTERIM_MAX {
                Err(Malformed::OnlyInterim)
            } else {
                Ok(())
            };
        }
        let mut head = Vec::with_capacity(size + 32);
        head.extend_from_slice(format!("HTTP/1.1 {status} \r\n").as_bytes());
        let mut write = |name: &[u8], value: &[u8]| {
            for part in [name, b": ", value, b"\r\n"] {
                head.extend_from_slice(part);
            }
        };
        let (mut length, mut codings) = (None, Vec::new());
        for (name, value) in headers.split(|&byte| byte == b'\n').filter_map(header) {
            if name.eq_ignore_ascii_case(b"content-length") {
                length = Some(value);
            } else if name.eq_ignore_ascii_case(b"transfer-encoding") {
                codings.extend(value.split(|&byte| byte == b',').map(<[u8]>::trim_ascii));
            } else {
                write(name, value);
            }
        }
        let is_chunked = codings
            .iter()
            .any(|coding| coding.eq_ignore_ascii_case(b"chunked"));
        codings.retain(|coding| !coding.eq_ignore_ascii_case(b"chunked"));
        if !codings.is_empty() {
            // Transfer codings are applied after content codings, and are decoded in the same way.
            write(b"content-encoding", &codings.join(&b','));
        }
        if is_chunked {
            write(b"transfer-encoding", b"chunked");
        }
        let has_body = !self.is_head_request && !matches!(status, 101 | 204 | 304);
        match length.map(|value| (value, leading_digits(value))) {
            Some((value, [])) if has_body && !is_chunked => {
                return Err(Malformed::ContentLength([value, b"\n"].concat()));
            }
            // After an overflow, the body is read until the connection closes.
            Some((_, digits)) if number(digits, 10).is_some() => write(b"content-length", digits),
            Some(_) | None => {}
        }
        self.output.extend_from_slice(&head);
        self.output.extend_from_slice(b"\r\n");
        self.state = if is_chunked && has_body {
            State::ChunkSize
        } else {
            State::Transparent
        };
        Ok(())
    }
}

/// Whether these bytes can be the start of a status line, or of an empty line before it.
fn may_be_http(line: &[u8]) -> bool {
    let mut pairs = line.trim_ascii_start().iter().zip(b"HTTP/");
    pairs.all(|(byte, expected)| byte.eq_ignore_ascii_case(expected))
}

fn status(line: &[u8]) -> Option<u16> {
    let mut fields = line
        .split(u8::is_ascii_whitespace)
        .filter(|field| !field.is_empty());
    let version = fields.next()?.get(b"HTTP/".len()..)?;
    let is_known = matches!(version, [b'1', b'.', b'0'..=b'9'] | b"2" | b"2.0");
    let digits = leading_digits(fields.next()?);
    let status = u16::try_from(number(digits, 10)?).ok()?;
    (is_known && digits.len() == 3 && status >= 100).then_some(status)
}

/// The name and value of a header line. hyper ignores names that are not tokens.
fn header(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let colon = line.iter().position(|&byte| byte == b':')?;
    let name = line[..colon].trim_ascii();
    (!name.is_empty()).then(|| (name, line[colon + 1..].trim_ascii()))
}

fn chunk_size(line: &[u8]) -> Option<u64> {
    number(line.split(|byte| !byte.is_ascii_alphanumeric()).next()?, 16)
}

fn leading_digits(text: &[u8]) -> &[u8] {
    let text = text.strip_prefix(b"+").unwrap_or(text);
    text.split(|byte| !byte.is_ascii_digit())
        .next()
        .unwrap_or_default()
}

/// Limited to 63 bits, because hyper reserves the largest lengths.
fn number(digits: &[u8], radix: u32) -> Option<u64> {
    let number = i64::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?;
    u64::try_from(number).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn normalized(input: &[u8], piece: usize) -> Option<BytesMut> {
        let mut normalizer = Normalizer::new(false);
        input
            .chunks(piece)
            .try_for_each(|piece| normalizer.push(piece))
            .ok()?;
        normalizer.finish().ok()?;
        Some(normalizer.output)
    }

    #[test]
    fn a_response_is_normalized_however_it_is_split() {
        let input = b"\r\nHTTP/1.1 103\nLink: a\n\nhttp/1.0\t200\r\nA : b\n\tc\nTransfer-Encoding: Chunked\n\n02;x\nab\n0\nT: 1\n\n";
        let expected =
            b"HTTP/1.1 200 \r\nA: b c\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n";
        for piece in 1..=input.len() {
            assert_eq!(normalized(input, piece).unwrap(), &expected[..], "{piece}");
        }
    }

    #[test]
    fn endless_framing_is_rejected() {
        for (start, repeated) in [("1;", "x"), ("0\r\n", "T: 1\r\n"), ("1\r\na", " ")] {
            let body = repeated.repeat(HEADERS_MAX);
            let input =
                format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{start}{body}");
            assert_eq!(
                Normalizer::new(false).push(input.as_bytes()),
                Err(Malformed::FramingTooLarge)
            );
        }
    }

    proptest! {
        #[test]
        fn the_result_does_not_depend_on_packet_boundaries(
            input in "(HTTP/1.1 [12]00\n)?(Transfer-Encoding:chunked\n|Content-Length:|\n|[\r\n 012a:\\x00]){0,20}",
            piece in 1_usize..8,
        ) {
            prop_assert_eq!(normalized(input.as_bytes(), piece), normalized(input.as_bytes(), 1000));
        }
    }
}
