//! Loads a status page logo for a flag or configuration file, from a path or from the `data:` URL
//! that `export` writes.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use vigilmon_common::status_page::Logo;

pub(crate) const REMEDY: &str = "specify an SVG or PNG file";
/// The read limit in bytes. It is high enough to report the size of an oversized photo.
const READ_MAX: u64 = 32_000_000;

/// Returns the image as a `data:` URL, or an empty string for empty input. Relative paths are
/// resolved against `directory`.
///
/// # Errors
/// The file cannot be read or is not a valid logo.
pub(crate) fn read(input: &str, directory: &Path) -> Result<String, String> {
    let input = input.trim();
    if input.is_empty() {
        return Ok(String::new());
    }
    if input.starts_with("data:") {
        return Ok(Logo::parse(input)?.displayable()?.data_url());
    }
    if input.starts_with("https://") || input.starts_with("http://") {
        return Err(format!("{input} is a URL; download the image first"));
    }
    let mut bytes = Vec::new();
    let file = File::open(directory.join(input));
    let read = file.and_then(|file| file.take(READ_MAX).read_to_end(&mut bytes));
    read.map_err(|error| format!("{input} cannot be read: {error}"))?;
    if bytes.len() as u64 == READ_MAX {
        return Err(format!(
            "{input}: the image is too large (over 32 MB; the limit is 100 kB)"
        ));
    }
    let logo = Logo::of(&bytes)
        .and_then(Logo::displayable)
        .map_err(|wrong| format!("{input}: {wrong}"))?;
    Ok(logo.data_url())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SVG: &str = "<svg xmlns=\"http://www.w3.org/2000/svg\"/>";

    #[test]
    fn a_logo_is_a_relative_path_or_a_data_url() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("logo.svg"), SVG).unwrap();
        let read = |input: &str| read(input, directory.path());
        let url = read("logo.svg").unwrap();
        assert!(url.starts_with("data:image/svg+xml;base64,"), "{url}");
        assert_eq!(read(&url).as_deref(), Ok(url.as_str()));
        let absolute = directory.path().join("logo.svg");
        assert_eq!(read(absolute.to_str().unwrap()), Ok(url));
        assert_eq!(read(" ").as_deref(), Ok(""));
    }

    #[test]
    fn an_invalid_logo_is_rejected_with_its_file_name() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("notes.txt"), "no picture").unwrap();
        std::fs::write(directory.path().join("photo.png"), [0; 250_001]).unwrap();
        std::fs::write(directory.path().join("cut.svg"), "<svg><g>").unwrap();
        for (input, expected) in [
            ("cut.svg", "cut.svg: browsers cannot display this SVG"),
            ("missing.png", "missing.png cannot be read: "),
            ("notes.txt", "notes.txt: the image is not a PNG or SVG"),
            ("photo.png", "photo.png: the image is too large (251 kB;"),
            (".", ". cannot be read: "),
            ("/dev/zero", "/dev/zero: the image is too large (over 32 MB"),
            ("data:text/plain,x", "not a base64-encoded data: URL"),
            (
                "https://example.com/a.png",
                "https://example.com/a.png is a URL",
            ),
        ] {
            let error = read(input, directory.path()).unwrap_err();
            assert!(error.starts_with(expected), "{input}: {error}");
        }
    }
}
