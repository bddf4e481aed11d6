//! Bodies as they come: decoded, and never more of them than a bound.
//!
//! `Content-Encoding` may name `gzip` and `deflate` in any spelling, also one upon the other.
//! `deflate` is read with and without its zlib header, as browsers do, since servers send both. A
//! body in another encoding cannot be read, and nothing is sought in its compressed bytes.

use std::io::{self, Write};

use bytes::Bytes;
use encoding_rs::Encoding;
use flate2::write::GzDecoder;
use flate2::{Decompress, FlushDecompress, Status};
use http::header::{CONTENT_ENCODING, HeaderMap};

/// What a request asks for.
pub(super) const ACCEPTED: &str = "gzip,deflate";
/// Most encodings upon each other. Two happen where a proxy compresses what was compressed.
const DECODERS_MAX: usize = 3;
/// First size of the buffer of a body that comes in more than one piece, in bytes; also how much
/// room `deflate` gets at a time.
const ROOM: usize = 16 * 1024;

/// The part of a body that has come.
#[derive(Debug)]
pub(super) struct Body {
    /// The only piece so far; most answers have one, which needs no copy.
    first: Bytes,
    whole: Vec<u8>,
    /// In the order in which they are undone.
    decoders: Vec<Decoder>,
    max: usize,
    truncated: bool,
}

/// An encoding that is not read, as the answer names it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct UnknownEncoding(pub(super) String);

impl Body {
    /// An empty body, of which up to `max` decoded bytes will be kept.
    pub(super) fn new(headers: &HeaderMap, max: usize) -> Result<Self, UnknownEncoding> {
        Ok(Self {
            decoders: decoders(headers, max)?,
            ..Self::identity(max)
        })
    }

    /// The same for a body that is kept as it comes.
    pub(super) fn identity(max: usize) -> Self {
        Self {
            first: Bytes::new(),
            whole: Vec::new(),
            decoders: Vec::new(),
            max,
            truncated: false,
        }
    }

    /// Takes the next piece.
    ///
    /// # Errors
    /// It cannot be decoded.
    pub(super) fn push(&mut self, piece: Bytes) -> io::Result<()> {
        let mut piece = piece;
        for decoder in &mut self.decoders {
            piece = decoder.push(&piece)?.into();
            self.truncated |= decoder.produced > self.max;
        }
        if self.bytes().is_empty() && piece.len() <= self.max {
            self.first = piece;
            return Ok(());
        }
        if self.whole.is_empty() {
            let first = std::mem::take(&mut self.first);
            self.append(&first);
        }
        self.append(&piece);
        Ok(())
    }

    fn append(&mut self, piece: &[u8]) {
        let kept = piece.len().min(self.max - self.whole.len());
        self.truncated |= kept < piece.len();
        let length = self.whole.len() + kept;
        if length > self.whole.capacity() {
            // Doubled as usual, but never beyond the bound.
            let capacity = length.max(2 * self.whole.capacity()).max(ROOM);
            let more = capacity.min(self.max) - self.whole.len();
            self.whole.reserve_exact(more);
        }
        self.whole.extend_from_slice(&piece[..kept]);
    }

    /// What has come.
    pub(super) fn bytes(&self) -> &[u8] {
        if self.whole.is_empty() {
            &self.first
        } else {
            &self.whole
        }
    }

    /// Whether there was more than is kept.
    pub(super) fn is_truncated(&self) -> bool {
        self.truncated
    }

    /// Says that no more will come.
    ///
    /// # Errors
    /// What came ends in the middle of its encoding.
    pub(super) fn end(&mut self) -> io::Result<()> {
        if self.truncated {
            return Ok(());
        }
        self.decoders.iter_mut().try_for_each(Decoder::end)
    }

    /// What has come, without a copy.
    pub(super) fn into_bytes(self) -> Bytes {
        if self.whole.is_empty() {
            self.first
        } else {
            self.whole.into()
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
                "gzip" | "x-gzip" => Kind::Gzip(None),
                "deflate" => Kind::Deflate(None),
                // A charset in the wrong header, as some servers send it: the text is there.
                charset if Encoding::for_label(charset.as_bytes()).is_some() => continue,
                _ => return Err(UnknownEncoding(name.to_owned())),
            };
            if decoders.len() == DECODERS_MAX {
                return Err(UnknownEncoding(names.to_string()));
            }
            decoders.push(Decoder {
                kind,
                begun: false,
                ended: false,
                produced: 0,
                max,
            });
        }
    }
    // The last that was applied is undone first.
    decoders.reverse();
    Ok(decoders)
}

/// Undoes one encoding, and stops once it has produced more than a bound.
#[derive(Debug)]
struct Decoder {
    kind: Kind,
    /// Whether anything came.
    begun: bool,
    /// Whether the encoding is over; what follows is ignored, as browsers do.
    ended: bool,
    produced: usize,
    max: usize,
}

/// The state of a decoder is large, so it is made when the first byte is there.
#[derive(Debug)]
enum Kind {
    Gzip(Option<Box<GzDecoder<Vec<u8>>>>),
    Deflate(Option<Decompress>),
}

impl Decoder {
    fn push(&mut self, input: &[u8]) -> io::Result<Vec<u8>> {
        let Some(&first) = input.first() else {
            return Ok(Vec::new());
        };
        if self.ended || self.produced > self.max {
            return Ok(Vec::new());
        }
        self.begun = true;
        let room = self.max + 1 - self.produced;
        let (output, ended) = match &mut self.kind {
            Kind::Gzip(state) => gunzip(state.get_or_insert_with(new_member), input, room)?,
            Kind::Deflate(state) => {
                let state = state.get_or_insert_with(|| Decompress::new(has_zlib_header(first)));
                inflate(state, input, room)?
            }
        };
        self.ended = ended;
        self.produced += output.len();
        Ok(output)
    }

    fn end(&mut self) -> io::Result<()> {
        if self.ended || !self.begun {
            return Ok(());
        }
        match &mut self.kind {
            // It knows its end only when told, since a checksum follows the data.
            Kind::Gzip(Some(member)) => member.try_finish(),
            Kind::Gzip(None) | Kind::Deflate(_) => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// Whether `deflate` begins as zlib does: with the number of its method, 8, which no raw stream
/// has there.
fn has_zlib_header(first: u8) -> bool {
    first & 0x0f == 8
}

fn new_member() -> Box<GzDecoder<Vec<u8>>> {
    Box::new(GzDecoder::new(Vec::new()))
}

/// Decodes until the input or the room is used up; `true` at the end of the encoding. Each write
/// yields a few KiB at most, so that little is produced beyond the room.
fn gunzip(
    member: &mut Box<GzDecoder<Vec<u8>>>,
    mut input: &[u8],
    room: usize,
) -> io::Result<(Vec<u8>, bool)> {
    let mut output = Vec::new();
    while let Some(&next) = input.first() {
        let taken = member.write(input)?;
        input = &input[taken..];
        if output.len() + member.get_ref().len() >= room {
            break;
        }
        if taken > 0 {
            continue;
        }
        member.try_finish()?;
        output.append(member.get_mut());
        // Another member may follow; anything else is padding.
        if next != 0x1f {
            return Ok((output, true));
        }
        *member = new_member();
    }
    member.flush()?;
    output.append(member.get_mut());
    Ok((output, false))
}

fn inflate(state: &mut Decompress, mut input: &[u8], room: usize) -> io::Result<(Vec<u8>, bool)> {
    let mut output = Vec::new();
    while output.len() < room {
        output.reserve(ROOM);
        let before = (state.total_in(), output.len());
        let status = state.decompress_vec(input, &mut output, FlushDecompress::None)?;
        let taken = usize::try_from(state.total_in() - before.0).unwrap_or(input.len());
        input = &input[taken..];
        if status == Status::StreamEnd {
            return Ok((output, true));
        }
        if taken == 0 && output.len() == before.1 {
            break;
        }
    }
    Ok((output, false))
}

#[cfg(test)]
mod tests;
