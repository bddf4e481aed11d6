//! Checks the chunk structure and the checksums of a PNG file.

const SIGNATURE_LEN: usize = 8;
const TRUNCATED: &str = "the file is truncated";
/// The color type of an image that needs a palette.
const INDEXED: u8 = 3;

struct Chunk<'a> {
    kind: &'a [u8; 4],
    data: &'a [u8],
}

pub(super) fn check(file: &[u8]) -> Result<(), &'static str> {
    let mut rest = file.get(SIGNATURE_LEN..).ok_or(TRUNCATED)?;
    let mut needs_palette = color_type(&next_chunk(&mut rest)?)? == INDEXED;
    let mut has_data = false;
    loop {
        let chunk = next_chunk(&mut rest)?;
        match chunk.kind {
            b"PLTE" => needs_palette = false,
            b"IDAT" if needs_palette => return Err("its palette is missing"),
            b"IDAT" => has_data |= !chunk.data.is_empty(),
            b"IEND" if has_data => return Ok(()),
            b"IEND" => return Err("it has no image data"),
            _ => {}
        }
    }
}

fn color_type(header: &Chunk<'_>) -> Result<u8, &'static str> {
    match (header.kind, header.data) {
        (b"IHDR", [0, 0, 0, 0, ..] | [_, _, _, _, 0, 0, 0, 0, ..]) => {
            Err("its width or height is 0")
        }
        (
            b"IHDR",
            &[
                _,
                _,
                _,
                _,
                _,
                _,
                _,
                _,
                1 | 2 | 4 | 8 | 16,
                color @ (0 | 2..=4 | 6),
                0,
                0,
                0 | 1,
            ],
        ) => Ok(color),
        _ => Err("its header is invalid"),
    }
}

fn next_chunk<'a>(rest: &mut &'a [u8]) -> Result<Chunk<'a>, &'static str> {
    let (length, tail) = rest.split_first_chunk::<4>().ok_or(TRUNCATED)?;
    let length = usize::try_from(u32::from_be_bytes(*length)).map_err(|_| TRUNCATED)?;
    let (body, tail) = tail
        .split_at_checked(length.saturating_add(4))
        .ok_or(TRUNCATED)?;
    let (checksum, tail) = tail.split_first_chunk::<4>().ok_or(TRUNCATED)?;
    let (kind, data) = body.split_first_chunk::<4>().ok_or(TRUNCATED)?;
    // Decoders skip a damaged ancillary chunk, whose type starts with a lowercase letter.
    if !kind[0].is_ascii_lowercase()
        && kind != b"IEND"
        && crc32(body) != u32::from_be_bytes(*checksum)
    {
        return Err("a checksum does not match");
    }
    *rest = tail;
    Ok(Chunk { kind, data })
}

/// CRC-32 as defined in section 5.5 of the PNG specification.
pub(super) fn crc32(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(u32::MAX, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| {
            (crc >> 1) ^ ((crc & 1) * 0xedb8_8320)
        })
    })
}
