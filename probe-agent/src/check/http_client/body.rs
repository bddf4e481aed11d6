//! Decompresses and buffers response bodies, up to a size limit.
//!
//! `Content-Encoding` may list `gzip` and `deflate` in any case, and may stack them. As in
//! browsers, `deflate` is accepted with or without its zlib header, because servers send both. A
//! body in any other encoding is unreadable, and its compressed bytes are never searched.

mod deflate;
mod gzip;

use bytes::Bytes;
use encoding_rs::Encoding;
use http::header::{CONTENT_ENCODING, HeaderMap};

/// The value of the `Accept-Encoding` header.
pub(crate) const ACCEPTED: &str = "gzip,deflate";
/// The maximum number of stacked encodings. Two occur when a proxy recompresses a body.
const DECODERS_MAX: usize = 3;
/// The initial buffer size for a body with several chunks, and the output increment for `deflate`,
/// in bytes.
const BUFFER_SIZE: usize = 16 * 1024;

/// The decoded body received so far.
#[derive(Debug)]
pub(crate) struct Body {
    /// The only chunk so far. Most responses have just one, which needs no copy.
    first: Bytes,
    buffer: Vec<u8>,
    /// In decoding order.
    decoders: Vec<Decoder>,
    max: usize,
    truncated: bool,
}

/// An unsupported encoding, as written in the response.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct UnknownEncoding(pub(crate) String);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum DecodeError {
    /// The data is not in this encoding, so a browser displays nothing.
    Invalid(&'static str),
    /// The stream ends early, has a wrong checksum, or is corrupt after a complete gzip member.
    /// Browsers usually display what precedes the damage.
    Damaged,
}

impl Body {
    /// An empty body, of which up to `max` decoded bytes will be kept.
    pub(crate) fn new(headers: &HeaderMap, max: usize) -> Result<Self, UnknownEncoding> {
        Ok(Self {
            decoders: decoders(headers, max)?,
            ..Self::identity(max)
        })
    }

    /// Like `new`, without decoding.
    pub(crate) fn identity(max: usize) -> Self {
        Self {
            first: Bytes::new(),
            buffer: Vec::new(),
            decoders: Vec::new(),
            max,
            truncated: false,
        }
    }

    /// Decodes and appends the next chunk.
    pub(crate) fn push(&mut self, chunk: Bytes) -> Result<(), DecodeError> {
        let mut chunk = chunk;
        for decoder in &mut self.decoders {
            chunk = decoder.push(&chunk)?.into();
            self.truncated |= decoder.produced > self.max;
        }
        if self.bytes().is_empty() && chunk.len() <= self.max {
            self.first = chunk;
            return Ok(());
        }
        if self.buffer.is_empty() {
            let first = std::mem::take(&mut self.first);
            self.append(&first);
        }
        self.append(&chunk);
        Ok(())
    }

    fn append(&mut self, chunk: &[u8]) {
        let kept = chunk.len().min(self.max - self.buffer.len());
        self.truncated |= kept < chunk.len();
        let length = self.buffer.len() + kept;
        if length > self.buffer.capacity() {
            // Double the capacity, up to the limit.
            let capacity = length.max(2 * self.buffer.capacity()).max(BUFFER_SIZE);
            let more = capacity.min(self.max) - self.buffer.len();
            self.buffer.reserve_exact(more);
        }
        self.buffer.extend_from_slice(&chunk[..kept]);
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        if self.buffer.is_empty() {
            &self.first
        } else {
            &self.buffer
        }
    }

    /// The maximum number of decoded bytes that are kept.
    pub(crate) const fn limit(&self) -> usize {
        self.max
    }

    /// Whether the body exceeded the limit.
    pub(crate) fn is_truncated(&self) -> bool {
        self.truncated
    }

    /// Marks the end of the body.
    ///
    /// # Errors
    /// The compressed stream is incomplete, or has a wrong checksum.
    pub(crate) fn end(&mut self) -> Result<(), DecodeError> {
        if self.truncated {
            return Ok(());
        }
        self.decoders.iter_mut().try_for_each(Decoder::end)
    }

    /// Returns the body without copying it.
    pub(crate) fn into_bytes(self) -> Bytes {
        if self.buffer.is_empty() {
            self.first
        } else {
            self.buffer.into()
        }
    }
}

fn decoders(headers: &HeaderMap, max: usize) -> Result<Vec<Decoder>, UnknownEncoding> {
    let mut decoders = Vec::new();
    for value in headers.get_all(CONTENT_ENCODING) {
        let names = String::from_utf8_lossy(value.as_bytes());
        for name in names.split(',').map(str::trim) {
            let kind = match name.to_ascii_lowercase().as_str() {
                "" | "identity" | "none" | "binary" | "7bit" | "8bit" => continue,
                // S3-compatible servers repeat the encoding of the upload, but return plain data.
                "aws-chunked" => continue,
                "gzip" | "x-gzip" => Kind::Gzip(None),
                "deflate" => Kind::Deflate(None),
                // Some servers put a charset in this header. The body is not compressed.
                charset if Encoding::for_label(charset.as_bytes()).is_some() => continue,
                _ => return Err(UnknownEncoding(name.to_owned())),
            };
            if decoders.len() == DECODERS_MAX {
                return Err(UnknownEncoding(names.to_string()));
            }
            decoders.push(Decoder {
                kind,
                ended: false,
                produced: 0,
                max,
            });
        }
    }
    // Decode in reverse order of encoding.
    decoders.reverse();
    Ok(decoders)
}

/// Decodes one encoding, and stops once its output exceeds `max`.
#[derive(Debug)]
struct Decoder {
    kind: Kind,
    /// Whether the compressed stream has ended. Trailing bytes are ignored, as in browsers.
    ended: bool,
    produced: usize,
    max: usize,
}

/// Decoder state is large, so it is allocated when the first byte arrives.
#[derive(Debug)]
enum Kind {
    Gzip(Option<Box<gzip::Stream>>),
    Deflate(Option<deflate::Stream>),
}

impl Decoder {
    fn push(&mut self, input: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let Some(&first) = input.first() else {
            return Ok(Vec::new());
        };
        if self.ended || self.produced > self.max {
            return Ok(Vec::new());
        }
        let limit = self.max + 1 - self.produced;
        let (output, ended) = match &mut self.kind {
            // The gzip decoder would accept any text that is shorter than a header.
            Kind::Gzip(None) if first != gzip::FIRST_BYTE => return Err(gzip::INVALID),
            Kind::Gzip(stream) => {
                let stream = stream.get_or_insert_with(|| Box::new(gzip::Stream::new()));
                stream.push(input, limit)?
            }
            Kind::Deflate(stream) => {
                let stream = stream.get_or_insert_with(|| deflate::Stream::new(first));
                stream.push(input, limit)?
            }
        };
        self.ended = ended;
        self.produced += output.len();
        Ok(output)
    }

    fn end(&mut self) -> Result<(), DecodeError> {
        if self.ended {
            return Ok(());
        }
        match &mut self.kind {
            Kind::Gzip(None) | Kind::Deflate(None) => Ok(()),
            Kind::Gzip(Some(stream)) => stream.end(),
            Kind::Deflate(Some(stream)) => Err(stream.early_end()),
        }
    }
}

#[cfg(test)]
mod tests;
