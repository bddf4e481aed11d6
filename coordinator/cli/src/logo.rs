//! Logos of status pages, as flags and configuration files name them: a file, or the picture itself as the
//! `data:` URL that `export` writes.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use vigilmon_common::status_page::Logo;

/// What to give instead of what is no logo.
pub(crate) const REMEDY: &str = "specify an SVG or PNG file";
/// So much of a file is read, in bytes: enough to say how large a photograph is.
const READ_MAX: u64 = 32_000_000;

/// The picture as a `data:` URL; an empty text is none. Files are named relative to the folder.
///
/// # Errors
/// It cannot be read, or is no logo.
pub(crate) fn read(given: &str, folder: &Path) -> Result<String, String> {
    let given = given.trim();
    if given.is_empty() {
        return Ok(String::new());
    }
    if given.starts_with("data:") {
        return Ok(Logo::parse(given)?.displayable()?.data_url());
    }
    if given.starts_with("https://") || given.starts_with("http://") {
        return Err(format!("{given} is a URL; download the image first"));
    }
    let mut bytes = Vec::new();
    let file = File::open(folder.join(given));
    let read = file.and_then(|file| file.take(READ_MAX).read_to_end(&mut bytes));
    read.map_err(|error| format!("{given} cannot be read: {error}"))?;
    if bytes.len() as u64 == READ_MAX {
        return Err(format!(
            "{given}: the image is too large (over 32 MB; the limit is 100 kB)"
        ));
    }
    let logo = Logo::of(&bytes)
        .and_then(Logo::displayable)
        .map_err(|wrong| format!("{given}: {wrong}"))?;
    Ok(logo.data_url())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SVG: &str = "<svg xmlns=\"http://www.w3.org/2000/svg\"/>";

    #[test]
    fn a_logo_is_a_file_beside_the_one_that_names_it_or_the_picture_itself() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("logo.svg"), SVG).unwrap();
        let read = |given: &str| read(given, folder.path());
        let url = read("logo.svg").unwrap();
        assert!(url.starts_with("data:image/svg+xml;base64,"), "{url}");
        assert_eq!(read(&url).as_deref(), Ok(url.as_str()));
        let absolute = folder.path().join("logo.svg");
        assert_eq!(read(absolute.to_str().unwrap()), Ok(url));
        assert_eq!(read(" ").as_deref(), Ok(""));
    }

    #[test]
    fn what_is_no_logo_is_refused_by_its_name() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("notes.txt"), "no picture").unwrap();
        std::fs::write(folder.path().join("photo.png"), [0; 250_001]).unwrap();
        std::fs::write(folder.path().join("cut.svg"), "<svg><g>").unwrap();
        for (given, said) in [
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
            let refused = read(given, folder.path()).unwrap_err();
            assert!(refused.starts_with(said), "{given}: {refused}");
        }
    }
}
