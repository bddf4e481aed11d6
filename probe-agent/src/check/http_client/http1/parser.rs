//! Parses an HTTP/1 response as leniently as curl does.
//!
//! Other parsers are strict to prevent response smuggling, which is no risk on a connection that
//! carries one response. This module also enforces the header limits and drops interim responses and
//! trailers. It performs no I/O.

use bytes::Bytes;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use crate::check::protocol::Protocol;

/// Maximum size of a header section, of the trailers and of a chunk size line, in bytes.
pub(in crate::check) const HEADERS_MAX: usize = 64 * 1024;
/// Maximum number of header lines.
pub(in crate::check) const HEADER_LINES_MAX: usize = 500;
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
    #[error("conflicting Content-Length headers")]
    ConflictingLengths(Vec<u8>),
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
        status: StatusCode,
        lines: usize,
    },
    ChunkSize,
    ChunkData {
        remaining: u64,
    },
    ChunkEnd,
    Trailers,
    /// A body with a `Content-Length`. Anything after it is ignored.
    Sized {
        remaining: u64,
    },
    UntilClosed,
    /// After status 101, the bytes belong to another protocol.
    Upgraded,
}

const COMPLETE: State = State::Sized { remaining: 0 };

/// The status and headers of the final response.
#[derive(Debug, Eq, PartialEq)]
pub(in crate::check) struct Head {
    pub(in crate::check) status: StatusCode,
    pub(in crate::check) headers: HeaderMap,
    /// Whether `Content-Encoding` includes a coding from `Transfer-Encoding`.
    pub(in crate::check) has_transfer_coding: bool,
}

pub(in crate::check) struct Parser {
    head: Option<Head>,
    /// What followed the headers and has not been taken, without chunk framing.
    body: Vec<u8>,
    state: State,
    is_head_request: bool,
    is_http_1_0: bool,
    /// The state to continue in if a chunked body does not start with a chunk size. HTTP/1.0 has no
    /// chunks, so browsers ignore the header there, but curl decodes them. Both forms are accepted.
    fallback: Option<State>,
    /// The incomplete line.
    line: Vec<u8>,
    /// Unfolded header lines, each preceded by a line feed.
    headers: Vec<u8>,
    /// Bytes of the current header section or chunk framing.
    section_size: usize,
    interim_size: usize,
}

impl Parser {
    pub(in crate::check) fn new(is_head_request: bool) -> Self {
        Self {
            head: None,
            body: Vec::new(),
            state: State::StatusLine,
            is_head_request,
            is_http_1_0: false,
            fallback: None,
            line: Vec::new(),
            headers: Vec::new(),
            section_size: 0,
            interim_size: 0,
        }
    }

    /// Returns the headers once, when they are complete.
    pub(in crate::check) const fn take_head(&mut self) -> Option<Head> {
        self.head.take()
    }

    /// Returns the part of the body that has arrived since the last call.
    pub(super) fn take_body(&mut self) -> Bytes {
        match self.state {
            State::Upgraded => Bytes::new(),
            _ => std::mem::take(&mut self.body).into(),
        }
    }

    /// The body so far, or the first bytes of the upgraded protocol.
    pub(in crate::check) fn rest(&self) -> &[u8] {
        &self.body
    }

    /// The size of the body that has not been taken, if it is known.
    pub(super) fn remaining(&self) -> Option<u64> {
        match self.state {
            State::Sized { remaining } => Some(remaining + self.body.len() as u64),
            State::Upgraded => Some(0),
            _ => None,
        }
    }

    pub(in crate::check) fn push(&mut self, mut input: &[u8]) -> Result<(), Malformed> {
        while !input.is_empty() {
            let consumed = match self.state {
                COMPLETE => input.len(),
                State::UntilClosed | State::Upgraded => self.push_body(input, u64::MAX),
                State::Sized { remaining } => {
                    let length = self.push_body(input, remaining);
                    let remaining = remaining - length as u64;
                    self.state = State::Sized { remaining };
                    length
                }
                State::ChunkData { remaining } => {
                    let length = self.push_body(input, remaining);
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

    /// Handles the end of the connection. The caller detects a missing response or an incomplete body.
    pub(super) fn finish(&mut self) -> Result<(), Malformed> {
        let is_between_lines = self.line.trim_ascii().is_empty();
        match self.state {
            // Minimal servers omit the empty line if there is no body.
            State::Headers { status, .. } if is_between_lines => {
                self.end_headers(status)?;
                self.finish()
            }
            State::UntilClosed => {
                self.state = COMPLETE;
                Ok(())
            }
            State::StatusLine if is_between_lines => Ok(()),
            State::StatusLine if !may_be_http(&self.line) => {
                Err(Malformed::NotHttp(self.line.clone()))
            }
            State::StatusLine | State::Headers { .. } => Err(Malformed::IncompleteHeaders),
            State::ChunkSize
            | State::ChunkData { .. }
            | State::ChunkEnd
            | State::Trailers
            | State::Sized { .. }
            | State::Upgraded => Ok(()),
        }
    }

    /// Consumes up to `max` bytes of the body, and returns their number.
    fn push_body(&mut self, input: &[u8], max: u64) -> usize {
        let length = input.len().min(usize::try_from(max).unwrap_or(usize::MAX));
        self.body.extend_from_slice(&input[..length]);
        length
    }

    /// Consumes input up to the next line feed, and returns its length.
    fn push_line(&mut self, input: &[u8]) -> Result<usize, Malformed> {
        let end = input.iter().position(|&byte| byte == b'\n');
        let length = end.map_or(input.len(), |end| end + 1);
        self.line.extend_from_slice(&input[..length]);
        if let Some(state) = self.fallback.take() {
            if chunk_size(&self.line).is_none() {
                self.state = state;
                let start = std::mem::take(&mut self.line);
                return self.push(&start).map(|()| length);
            }
            self.fallback = end.is_none().then_some(state);
        }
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
                let version = line.trim_ascii_start().get(b"HTTP/".len()..);
                self.is_http_1_0 = version.is_some_and(|it| it.starts_with(b"1.0"));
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
                Some(remaining) => self.state = State::ChunkData { remaining },
            },
            State::ChunkEnd => {
                self.section_size = 0;
                self.state = State::ChunkSize;
            }
            State::Trailers if line.is_empty() => self.state = COMPLETE,
            State::Trailers
            | State::ChunkData { .. }
            | State::Sized { .. }
            | State::UntilClosed
            | State::Upgraded => {}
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

    fn end_headers(&mut self, status: StatusCode) -> Result<(), Malformed> {
        let lines = Bytes::from(std::mem::take(&mut self.headers));
        let size = std::mem::take(&mut self.section_size);
        if status.is_informational() && status != 101 {
            self.interim_size += size;
            self.state = State::StatusLine;
            return if self.interim_size > INTERIM_MAX {
                Err(Malformed::OnlyInterim)
            } else {
                Ok(())
            };
        }
        let mut headers = HeaderMap::new();
        let mut add = |name: HeaderName, value: Bytes| {
            if let Ok(value) = HeaderValue::from_maybe_shared(value) {
                headers.append(name, value);
            }
        };
        let (mut length, mut codings) = (None, Vec::new());
        let mut lengths = Lengths::default();
        for (name, value) in lines.split(|&byte| byte == b'\n').filter_map(header) {
            if name == CONTENT_LENGTH {
                length = Some(value);
                lengths.add(value);
            } else if name == TRANSFER_ENCODING {
                codings.extend(value.split(|&byte| byte == b',').map(<[u8]>::trim_ascii));
            } else {
                add(name, lines.slice_ref(value));
            }
        }
        let is_chunked = codings
            .iter()
            .any(|coding| coding.eq_ignore_ascii_case(b"chunked"));
        codings.retain(|coding| !coding.eq_ignore_ascii_case(b"chunked"));
        let is_identity = |coding: &&[u8]| coding.eq_ignore_ascii_case(b"identity");
        let has_transfer_coding = !codings.iter().all(is_identity);
        if !codings.is_empty() {
            // Transfer codings are applied after content codings, and are decoded in the same way.
            add(CONTENT_ENCODING, codings.join(&b',').into());
        }
        if is_chunked {
            add(TRANSFER_ENCODING, Bytes::from_static(b"chunked"));
        }
        let has_body = !self.is_head_request && !matches!(status.as_u16(), 101 | 204 | 304);
        let may_be_plain = self.is_http_1_0 && lengths.conflict.is_none();
        if let Some(values) = lengths.conflict.filter(|_| has_body && !is_chunked) {
            return Err(Malformed::ConflictingLengths(values));
        }
        let digits = leading_digits(length.unwrap_or_default());
        if let Some(value) = length.filter(|_| digits.is_empty() && has_body && !is_chunked) {
            return Err(Malformed::ContentLength([value, b"\n"].concat()));
        }
        // After an overflow, the body is read until the connection closes.
        let length = number(digits, 10);
        if length.is_some() {
            add(CONTENT_LENGTH, lines.slice_ref(digits));
        }
        let plain = length.map_or(State::UntilClosed, |remaining| State::Sized { remaining });
        self.state = if status == 101 {
            State::Upgraded
        } else if !has_body {
            COMPLETE
        } else if is_chunked {
            self.fallback = may_be_plain.then_some(plain);
            State::ChunkSize
        } else {
            plain
        };
        self.head = Some(Head {
            status,
            headers,
            has_transfer_coding,
        });
        Ok(())
    }
}

/// Compares the values of `Content-Length`, which a proxy may have joined with commas.
#[derive(Default)]
struct Lengths<'a> {
    first: Option<&'a [u8]>,
    /// Two different values, as a line to quote.
    conflict: Option<Vec<u8>>,
}

impl<'a> Lengths<'a> {
    fn add(&mut self, list: &'a [u8]) {
        let size = |value: &[u8]| number(leading_digits(value), 10);
        let values = list.split(|&byte| byte == b',').map(<[u8]>::trim_ascii);
        for value in values.filter(|value| !value.is_empty()) {
            match self.first {
                None => self.first = Some(value),
                Some(first) if self.conflict.is_none() && size(first) != size(value) => {
                    self.conflict = Some([first, b", ", value, b"\n"].concat());
                }
                Some(_) => {}
            }
        }
    }
}

/// Whether these bytes can be the start of a status line, or of an empty line before it.
fn may_be_http(line: &[u8]) -> bool {
    let mut pairs = line.trim_ascii_start().iter().zip(b"HTTP/");
    pairs.all(|(byte, expected)| byte.eq_ignore_ascii_case(expected))
}

fn status(line: &[u8]) -> Option<StatusCode> {
    let mut fields = line
        .split(u8::is_ascii_whitespace)
        .filter(|field| !field.is_empty());
    let version = fields.next()?.get(b"HTTP/".len()..)?;
    let is_known = matches!(version, [b'1', b'.', b'0'..=b'9'] | b"2" | b"2.0");
    let status = StatusCode::from_bytes(leading_digits(fields.next()?));
    status.ok().filter(|_| is_known)
}

/// The name and value of a header line. `None` if the name is not a token.
fn header(line: &[u8]) -> Option<(HeaderName, &[u8])> {
    let colon = line.iter().position(|&byte| byte == b':')?;
    let name = HeaderName::from_bytes(line[..colon].trim_ascii()).ok()?;
    Some((name, line[colon + 1..].trim_ascii()))
}

fn chunk_size(line: &[u8]) -> Option<u64> {
    number(line.split(|byte| !byte.is_ascii_alphanumeric()).next()?, 16)
}

fn leading_digits(text: &[u8]) -> &[u8] {
    let text = text.trim_prefix(b"+");
    text.split(|byte| !byte.is_ascii_digit())
        .next()
        .unwrap_or_default()
}

/// Limited to 63 bits, as in curl.
fn number(digits: &[u8], radix: u32) -> Option<u64> {
    let number = i64::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?;
    u64::try_from(number).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The headers, the body, and the size of what is missing at the end of the connection.
    fn parsed(input: &[u8], piece: usize) -> Option<(Head, Bytes, Option<u64>)> {
        let mut parser = Parser::new(false);
        input
            .chunks(piece)
            .try_for_each(|piece| parser.push(piece))
            .ok()?;
        parser.finish().ok()?;
        Some((parser.take_head()?, parser.take_body(), parser.remaining()))
    }

    #[test]
    fn a_response_is_parsed_however_it_is_split() {
        let input = b"\r\nHTTP/1.1 103\nLink: a\n\nhttp/1.0\t200\r\nA : b\n\tc\nd e: f\nTransfer-Encoding: Chunked\n\n02;x\nab\n0\nT: 1\n\n";
        for piece in 1..=input.len() {
            let (head, body, remaining) = parsed(input, piece).unwrap();
            let headers = format!("{:?}", head.headers);
            assert_eq!(headers, r#"{"a": "b c", "transfer-encoding": "chunked"}"#);
            assert_eq!(
                (head.status.as_u16(), &body[..], remaining),
                (200, &b"ab"[..], Some(0))
            );
        }
    }

    #[test]
    fn the_status_and_headers_determine_the_end_of_the_body() {
        for (response, body, remaining) in [
            ("200\n\nabc", "abc", Some(0)),
            ("200\nContent-Length: 2\n\nabc", "ab", Some(0)),
            ("200\nContent-Length: 5\n\nabc", "abc", Some(2)),
            ("200\nTransfer-Encoding: chunked\n\n3\nabc\n", "abc", None),
            ("200\nServer: relay\n", "", Some(0)),
            ("101\n\nabc", "", Some(0)),
            ("204\n\nabc", "", Some(0)),
            ("304\nContent-Length: 5\n\n", "", Some(0)),
            ("304\nContent-Length: 5, 6\n\n", "", Some(0)),
            ("200\nContent-Length: 2, 02\n\nabc", "ab", Some(0)),
        ] {
            let found = parsed(format!("HTTP/1.1 {response}").as_bytes(), 1000).unwrap();
            assert_eq!(
                (&found.1[..], found.2),
                (body.as_bytes(), remaining),
                "{response}"
            );
        }
    }

    #[test]
    fn a_chunked_http_1_0_body_may_be_plain_text() {
        for (rest, expected) in [
            ("\n<p>\nup", Some("<p>\nup")),
            ("\ndatabase up", Some("database up")),
            ("Content-Length: 2\n\nokay", Some("ok")),
            ("\n2\nok\n0\n\n", Some("ok")),
            ("\n2\nok\n<p>", None),
            ("Content-Length: 2, 3\n\nokay", None),
        ] {
            let input = format!("HTTP/1.0 200 OK\nTransfer-Encoding: chunked\n{rest}");
            for piece in 1..=input.len() {
                let found = parsed(input.as_bytes(), piece).map(|it| (it.1, it.2));
                let expected = expected.map(|body| (Bytes::from(body), Some(0)));
                assert_eq!(found, expected, "{rest}");
            }
        }
    }

    #[test]
    fn endless_framing_is_rejected() {
        for (start, repeated) in [("1;", "x"), ("0\r\n", "T: 1\r\n"), ("1\r\na", " ")] {
            let body = repeated.repeat(HEADERS_MAX);
            let input =
                format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{start}{body}");
            assert_eq!(
                Parser::new(false).push(input.as_bytes()),
                Err(Malformed::FramingTooLarge)
            );
        }
    }

    fn assert_independent_of_packet_size(input: &[u8]) {
        let whole = parsed(input, usize::MAX);
        for size in (1..8).chain([input.len() / 2 + 1]) {
            assert_eq!(parsed(input, size), whole, "packets of {size} bytes");
        }
    }

    #[cfg(fuzz_target = "http1")]
    libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_independent_of_packet_size(input));

    proptest! {
        #[test]
        fn the_result_does_not_depend_on_packet_boundaries(
            input in "(HTTP/1.[01] [12]00\n)?(Transfer-Encoding:chunked\n|Content-Length:|\n|[\r\n 012a:\\x00]){0,20}",
        ) {
            assert_independent_of_packet_size(input.as_bytes());
        }
    }
}
