//! Decodes the `gzip` encoding: one or more members (RFC 1952).

use std::io::Write;

use flate2::write::GzDecoder;

use super::DecodeError;

/// The first byte of every member.
pub(super) const FIRST_BYTE: u8 = 0x1f;
pub(super) const INVALID: DecodeError = DecodeError::Invalid("gzip");

#[derive(Debug)]
pub(super) struct Stream {
    member: GzDecoder<Vec<u8>>,
    /// Whether a complete member precedes the current one.
    has_complete_member: bool,
}

impl Stream {
    pub(super) fn new() -> Self {
        Self {
            member: GzDecoder::new(Vec::new()),
            has_complete_member: false,
        }
    }

    /// Decodes until the input ends or the output reaches `limit`. Returns `true` at the end of the
    /// stream. Each write yields at most a few KiB, so the overshoot is small.
    pub(super) fn push(
        &mut self,
        mut input: &[u8],
        limit: usize,
    ) -> Result<(Vec<u8>, bool), DecodeError> {
        let mut output = Vec::new();
        while let Some(&next) = input.first() {
            let consumed = match self.member.write(input) {
                Ok(consumed) => consumed,
                Err(_) if self.is_in_padding() => return Ok((output, true)),
                Err(_) => return Err(self.corrupt()),
            };
            input = &input[consumed..];
            if output.len() + self.member.get_ref().len() >= limit {
                break;
            }
            if consumed > 0 {
                continue;
            }
            self.end()?;
            output.append(self.member.get_mut());
            // Another member may follow; anything else is padding.
            if next != FIRST_BYTE {
                return Ok((output, true));
            }
            self.member = GzDecoder::new(Vec::new());
            self.has_complete_member = true;
        }
        self.member.flush().map_err(|_| self.corrupt())?;
        output.append(self.member.get_mut());
        Ok((output, false))
    }

    /// Verifies that the current member is complete and matches its checksum.
    pub(super) fn end(&mut self) -> Result<(), DecodeError> {
        if self.is_in_padding() {
            return Ok(());
        }
        self.member.try_finish().map_err(|_| DecodeError::Damaged)
    }

    /// Whether the bytes after the last complete member are not a header, at least so far.
    fn is_in_padding(&self) -> bool {
        self.has_complete_member && self.member.header().is_none()
    }

    /// Browsers decode only the first member.
    const fn corrupt(&self) -> DecodeError {
        match self.has_complete_member {
            true => DecodeError::Damaged,
            false => INVALID,
        }
    }
}
