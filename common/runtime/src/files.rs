//! Files that users write, read whole and within a bound: their encoding is
//! [`vigilmon_common::text`]'s matter.

use std::fs::File;
use std::io::{Error, Read, Result};
use std::path::Path;

use vigilmon_common::text;

/// Longest file that holds one value, such as a token.
pub const VALUE_MAX: u64 = 64 * 1024;

/// The text of a file.
///
/// # Errors
/// It cannot be read, is longer than `most` bytes, or is no text.
pub fn text(path: &Path, most: u64) -> Result<String> {
    let mut bytes = Vec::new();
    // A pipe has no length to ask for.
    File::open(path)?.take(most + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > most {
        return Err(Error::other(format!(
            "the file is larger than {most} bytes"
        )));
    }
    let text = text::decode(&bytes).map_err(|error| Error::other(format!("the file {error}")))?;
    Ok(text.into_owned())
}

/// The one value that a file holds: a token, a URL or a password, without what stands around it.
///
/// # Errors
/// As [`text()`]; and the file is empty, or has several lines.
pub fn value(path: &Path) -> Result<String> {
    let text = text(path, VALUE_MAX)?;
    let value = text::value(&text).map_err(|error| Error::other(format!("the file {error}")))?;
    Ok(value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_however_it_was_saved_and_what_is_wrong_does_not_show_it() {
        let folder = std::env::temp_dir().join(format!("vigilmon-files-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let path = folder.join("token");
        let read = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            value(&path).map_err(|error| error.to_string())
        };
        let utf16: Vec<u8> = "\u{feff}hunter2\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        for bytes in [
            &b"hunter2\n"[..],
            b"\xef\xbb\xbfhunter2\r\n",
            &utf16,
            b"\"hunter2\"",
        ] {
            assert_eq!(read(bytes).as_deref(), Ok("hunter2"));
        }
        let long = vec![b'x'; 70_000];
        for (bytes, said) in [
            (&b" \n"[..], "the file is empty"),
            (b"hunter2\nhunter3", "the file contains multiple lines"),
            (b"hunter2\xe4", "the file is not valid UTF-8"),
            (&long, "the file is larger than 65536 bytes"),
        ] {
            let refused = read(bytes).unwrap_err();
            assert!(refused.starts_with(said), "{refused}");
            assert!(!refused.contains("hunter"), "{refused}");
        }
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
