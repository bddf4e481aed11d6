use std::io::Write;

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};
use http::HeaderValue;

use super::*;

const MAX: usize = 1024 * 1024;

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

fn zlib(text: &[u8]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

fn raw(text: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

fn encoded(encodings: &[&str]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for encoding in encodings {
        headers.append(CONTENT_ENCODING, HeaderValue::from_str(encoding).unwrap());
    }
    headers
}

/// Decodes a body that arrives in chunks of `size` bytes.
fn decode(encodings: &[&str], body: &[u8], size: usize) -> Result<Body, DecodeError> {
    let mut read = Body::new(&encoded(encodings), MAX).unwrap();
    for chunk in body.chunks(size) {
        read.push(Bytes::copy_from_slice(chunk))?;
    }
    read.end()?;
    Ok(read)
}

#[test]
fn every_gzip_and_deflate_variant_is_decoded_at_any_chunk_size() {
    let text: Vec<u8> = (0..50_000_u32)
        .flat_map(|n| (n * n).to_string().into_bytes())
        .collect();
    let twice = [gzip(b"one "), gzip(b"two")].concat();
    let padded = [gzip(b"padded"), vec![0; 20]].concat();
    let cases: [(&[&str], Vec<u8>, &[u8]); 9] = [
        (&["GZIP"], gzip(&text), &text),
        (&["x-gzip"], gzip(&text), &text),
        (&["identity, Gzip"], gzip(&text), &text),
        (&["deflate"], zlib(&text), &text),
        (&["Deflate"], raw(&text), &text),
        (&["deflate, gzip"], gzip(&raw(&text)), &text),
        (&["gzip", "gzip"], gzip(&gzip(&text)), &text),
        (&["gzip"], twice, b"one two"),
        (&["gzip"], padded, b"padded"),
    ];
    for (encodings, body, expected) in cases {
        for size in [1, 7, 4096, usize::MAX] {
            let read = decode(encodings, &body, size).unwrap();
            assert!(!read.is_truncated(), "{encodings:?}");
            assert!(read.into_bytes() == expected, "{encodings:?} by {size}");
        }
    }
}

#[test]
fn a_partial_stream_is_readable() {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(b"still here").unwrap();
    encoder.flush().unwrap();
    let mut read = Body::new(&encoded(&["gzip"]), MAX).unwrap();
    read.push(encoder.get_ref().clone().into()).unwrap();
    assert_eq!(read.bytes(), b"still here");
}

#[test]
fn a_truncated_compressed_body_is_an_error() {
    let text = [b'x'; 500];
    for (encoding, body) in [
        ("gzip", gzip(&text)),
        ("deflate", zlib(&text)),
        ("deflate", raw(&text)),
    ] {
        for end in [1, body.len() / 2, body.len() - 1] {
            let read = decode(&[encoding], &body[..end], 4096);
            assert!(read.is_err(), "{encoding} {end}");
        }
    }
}

#[test]
fn invalid_data_is_distinguished_from_a_damaged_end_at_any_chunk_size() {
    let page = b"<h1>Shop</h1><p>Everything is in stock.</p>";
    let (gzipped, zlibbed) = (gzip(page), zlib(page));
    let joined = |start: &[u8], end: &[u8]| [start, end].concat();
    let (gzip_data, zlib_data) = (&gzipped[..gzipped.len() - 8], &zlibbed[..zlibbed.len() - 4]);
    let corrupt = joined(&gzipped[..10], &[0xff; 20]);
    let invalid = |name| Some(DecodeError::Invalid(name));
    let damaged = Some(DecodeError::Damaged);
    for (encoding, body, expected) in [
        ("gzip", page.to_vec(), invalid("gzip")),
        ("gzip", b"ok".to_vec(), invalid("gzip")),
        ("gzip", joined(b"\n", &gzipped), invalid("gzip")),
        ("gzip", corrupt.clone(), invalid("gzip")),
        ("gzip, gzip", gzipped.clone(), invalid("gzip")),
        ("deflate", page.to_vec(), invalid("deflate")),
        ("deflate", gzipped.clone(), invalid("deflate")),
        ("deflate", br#"{"hello":1}"#.to_vec(), invalid("deflate")),
        ("deflate", b"xylophone".to_vec(), invalid("deflate")),
        (
            "deflate",
            joined(&zlibbed[..2], &[0xff; 20]),
            invalid("deflate"),
        ),
        ("gzip", gzipped[..20].to_vec(), damaged),
        ("gzip", joined(gzip_data, &[0; 8]), damaged),
        ("gzip", joined(gzip_data, &[0; 20]), damaged),
        ("gzip", joined(&gzipped, &corrupt), damaged),
        ("deflate", zlib_data.to_vec(), damaged),
        ("deflate", joined(zlib_data, &[0; 4]), damaged),
        ("gzip", joined(&gzipped, b"\x1f"), None),
        (
            "gzip",
            joined(&gzipped, b"\x1f is not a second member"),
            None,
        ),
        ("deflate", joined(&zlibbed, b"padding"), None),
    ] {
        for size in [1, 7, usize::MAX] {
            let error = decode(&[encoding], &body, size).err();
            assert_eq!(
                error,
                expected,
                "{encoding} by {size}: {}",
                body.escape_ascii()
            );
        }
    }
}

#[test]
fn an_empty_body_needs_no_decoding() {
    assert_eq!(decode(&["gzip"], b"", 1).unwrap().bytes(), b"");
    assert_eq!(decode(&["deflate"], b"", 1).unwrap().bytes(), b"");
}

#[test]
fn identity_encodings_leave_the_body_unchanged() {
    for name in ["none", "UTF-8", "iso-8859-1", "8bit", "aws-chunked", ""] {
        assert_eq!(decode(&[name], b"fine", 1).unwrap().bytes(), b"fine");
    }
}

#[test]
fn unsupported_encodings_are_reported() {
    for (encodings, named) in [
        (&["br"][..], "br"),
        (&["gzip, zstd"], "zstd"),
        (&["gzip", "compress"], "compress"),
        (&["gzip,gzip,gzip,gzip"], "gzip,gzip,gzip,gzip"),
    ] {
        let error = Body::new(&encoded(encodings), MAX).unwrap_err();
        assert_eq!(error, UnknownEncoding(named.to_owned()));
    }
}

#[test]
fn a_decompression_bomb_stops_at_the_limit() {
    let zeros = vec![0; 64 * MAX];
    // Empty blocks after the ten bytes of a header: the inner encoding never yields anything.
    let nothing = [&gzip(b"")[..10], &[0, 0, 0, 0xff, 0xff].repeat(MAX)].concat();
    for (encodings, bomb) in [
        (&["gzip"][..], gzip(&zeros).repeat(16)),
        (&["deflate"], raw(&zeros)),
        (&["gzip, gzip"], gzip(&gzip(&zeros))),
        (&["gzip, gzip"], gzip(&nothing)),
    ] {
        let read = decode(encodings, &bomb, 4096).unwrap();
        assert!(read.is_truncated(), "{encodings:?}");
        assert!(read.bytes().len() <= MAX && read.buffer.capacity() <= MAX);
    }
}

#[test]
fn a_single_chunk_is_not_copied() {
    let chunk = Bytes::from_static(b"small");
    let mut read = Body::new(&HeaderMap::new(), MAX).unwrap();
    read.push(chunk.clone()).unwrap();
    read.end().unwrap();
    assert_eq!(read.into_bytes().as_ptr(), chunk.as_ptr());
}

#[test]
fn a_body_is_truncated_only_above_the_limit() {
    for (length, truncated) in [(MAX, false), (MAX + 1, true)] {
        for (encodings, body) in [
            (&[][..], vec![b'a'; length]),
            (&["gzip"], gzip(&vec![b'a'; length])),
            (&["deflate"], raw(&vec![b'a'; length])),
        ] {
            let read = decode(encodings, &body, 100_000).unwrap();
            assert_eq!(read.is_truncated(), truncated, "{length} {encodings:?}");
            assert_eq!(read.bytes().len(), MAX, "{length} {encodings:?}");
        }
    }
}

fn assert_limited_and_restored(input: &[u8]) {
    const LIMIT: usize = 1024;
    let sizes = [1, 2 + input.len() % 16, usize::MAX];
    for encoding in ["gzip", "deflate", "deflate, gzip"] {
        for size in sizes {
            let mut body = Body::new(&encoded(&[encoding]), LIMIT).unwrap();
            let mut chunks = input.chunks(size).map(Bytes::copy_from_slice);
            let _ = chunks
                .try_for_each(|it| body.push(it))
                .and_then(|()| body.end());
            assert!(body.bytes().len() <= LIMIT, "{encoding} by {size}");
        }
    }
    for (encoding, compressed) in [
        ("gzip", gzip(input)),
        ("deflate", zlib(input)),
        ("deflate", raw(input)),
    ] {
        for size in sizes {
            assert_eq!(
                decode(&[encoding], &compressed, size).unwrap().bytes(),
                input
            );
        }
    }
}

#[cfg(fuzz_target = "body")]
libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_limited_and_restored(input));

#[test]
fn empty_invalid_and_highly_compressed_data_respects_the_limit() {
    for input in [
        Vec::new(),
        b"\x1f\x8b".to_vec(),
        gzip(&[0; 5_000]),
        raw(&[0; 5_000]),
    ] {
        assert_limited_and_restored(&input);
    }
}
