//! Decodes the `deflate` encoding, with or without its zlib header and checksum (RFC 1950).
//!
//! The zlib framing is handled here, because flate2 returns the same error for a wrong checksum and
//! for invalid data.

use adler2::Adler32;
use flate2::{Decompress, FlushDecompress, Status};

use super::{BUFFER_SIZE, DecodeError};

const INVALID: DecodeError = DecodeError::Invalid("deflate");
/// Fewer bytes of compressed data can be printable by coincidence.
const TEXT_MIN: u64 = 8;

#[derive(Debug)]
pub(super) struct Stream {
    data: Decompress,
    part: Part,
    /// The Adler-32 of the output so far. A raw stream has none.
    checksum: Option<Adler32>,
    /// What has arrived of the header or the trailer.
    framing: Vec<u8>,
    /// Whether a raw stream has consisted only of printable ASCII.
    is_text: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Part {
    Header,
    Data,
    Trailer,
}

impl Stream {
    /// `first` is the first byte of the stream.
    pub(super) fn new(first: u8) -> Self {
        // This is zlib's compression method, with which a raw stream never starts.
        let is_zlib = first & 0x0f == 8;
        Self {
            data: Decompress::new(false),
            part: if is_zlib { Part::Header } else { Part::Data },
            checksum: is_zlib.then(Adler32::new),
            framing: Vec::new(),
            is_text: !is_zlib,
        }
    }

    /// The error of a stream that ends early. Short text can be a valid start of a raw stream.
    pub(super) fn early_end(&self) -> DecodeError {
        match self.is_text && self.data.total_in() >= TEXT_MIN {
            true => INVALID,
            false => DecodeError::Damaged,
        }
    }

    /// Decodes until the input ends or the output reaches `limit`. Returns `true` at the end of the
    /// stream.
    pub(super) fn push(
        &mut self,
        mut input: &[u8],
        limit: usize,
    ) -> Result<(Vec<u8>, bool), DecodeError> {
        let mut output = Vec::new();
        let is_text = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        self.is_text = self.is_text && input.iter().all(is_text);
        if self.part == Part::Header
            && let Some(header) = self.take_framing::<2>(&mut input)
        {
            let needs_dictionary = header[1] & 0x20 != 0;
            if needs_dictionary || !u16::from_be_bytes(header).is_multiple_of(31) {
                return Err(INVALID);
            }
            self.part = Part::Data;
        }
        while self.part == Part::Data && output.len() < limit {
            output.reserve(BUFFER_SIZE);
            let before = (self.data.total_in(), output.len());
            let status = self
                .data
                .decompress_vec(input, &mut output, FlushDecompress::None);
            let consumed = usize::try_from(self.data.total_in() - before.0).unwrap_or(input.len());
            input = &input[consumed..];
            if status.map_err(|_| INVALID)? == Status::StreamEnd {
                self.part = Part::Trailer;
            } else if consumed == 0 && output.len() == before.1 {
                break;
            }
        }
        if let Some(adler) = &mut self.checksum {
            adler.write_slice(&output);
        }
        let ended = match (self.part, self.checksum) {
            (Part::Header | Part::Data, _) => false,
            (Part::Trailer, None) => true,
            (Part::Trailer, Some(adler)) => match self.take_framing::<4>(&mut input) {
                None => false,
                Some(trailer) if trailer == adler.checksum().to_be_bytes() => true,
                Some(_) => return Err(DecodeError::Damaged),
            },
        };
        Ok((output, ended))
    }

    /// Consumes input, and returns `N` bytes once they have all arrived.
    fn take_framing<const N: usize>(&mut self, input: &mut &[u8]) -> Option<[u8; N]> {
        let (taken, rest) = input.split_at(input.len().min(N - self.framing.len()));
        self.framing.extend_from_slice(taken);
        *input = rest;
        let complete = *self.framing.first_chunk::<N>()?;
        self.framing.clear();
        Some(complete)
    }
}
