//! Loads certificates and keys for flags and configuration files, from a path, `env:NAME`, or the
//! inline PEM that `export` writes.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use vigilmon_common::text;
use vigilmon_runtime::files::VALUE_MAX;

/// Returns the PEM, or an empty string for empty input. Relative paths are resolved against
/// `directory`.
///
/// # Errors
/// The source cannot be read or is not PEM. The message never quotes its contents.
pub(crate) fn read(input: &str, directory: &Path) -> Result<String, String> {
    let input = input.trim();
    if input.is_empty() || is_pem(input) {
        return Ok(input.to_owned());
    }
    if let Some(name) = input.strip_prefix("env:") {
        return match std::env::var(name) {
            Ok(text) if is_pem(&text) => Ok(text),
            Ok(_) => Err(format!(
                "the environment variable {name} contains no PEM data (no -----BEGIN line)"
            )),
            Err(_) => Err(format!(
                "the environment variable {name} is not set; export it first"
            )),
        };
    }
    let path = directory.join(input.trim_prefix('@'));
    let shown = path.display();
    // Read once: it may be a pipe.
    let mut bytes = Vec::new();
    File::open(&path)
        .and_then(|file| file.take(VALUE_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot read {shown}: {error}"))?;
    if bytes.len() as u64 > VALUE_MAX {
        return Err(format!("{shown} is larger than {VALUE_MAX} bytes"));
    }
    // The certificates that MySQL generates end with a NUL byte.
    if bytes.ends_with(b"-----\n\0") {
        bytes.pop();
    }
    match text::decode(&bytes) {
        Ok(text) if is_pem(&text) => Ok(text.into_owned()),
        Ok(_) => Err(format!("{shown} contains no PEM data (no -----BEGIN line)")),
        Err(error) if is_pem(&String::from_utf8_lossy(&bytes)) => Err(format!("{shown} {error}")),
        Err(_) => Err(format!("{shown} contains no PEM data; {CONVERSION_HINT}")),
    }
}

/// The hint for a binary file.
const CONVERSION_HINT: &str = "convert DER with `openssl x509 -inform der -in FILE`, or .p12 and .pfx \
                        with `openssl pkcs12 -nodes -in FILE`";

fn is_pem(text: &str) -> bool {
    text.contains("-----BEGIN")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pem_is_a_relative_path_or_inline_text() {
        let directory = tempfile::tempdir().unwrap();
        let pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
        std::fs::write(directory.path().join("ca.pem"), pem).unwrap();
        std::fs::write(directory.path().join("ca.der"), [0x30, 0x82, 0xff, 0xfe]).unwrap();
        std::fs::write(directory.path().join("empty"), "").unwrap();
        let chain = format!("0 s:CN = example.com\n{pem}");
        std::fs::write(directory.path().join("chain"), &chain).unwrap();
        let read = |input: &str| read(input, directory.path());
        for input in ["ca.pem", "@ca.pem", pem] {
            assert_eq!(read(input).as_deref(), Ok(pem), "{input}");
        }
        assert_eq!(
            read("chain"),
            Ok(chain),
            "the output of `openssl s_client -showcerts` is accepted"
        );
        assert_eq!(read(" ").as_deref(), Ok(""));
        for (input, expected) in [
            ("ca.der", "convert DER with `openssl x509"),
            ("ca.der", "ca.der contains no PEM data; convert"),
            ("empty", "PEM"),
            ("gone.pem", "cannot read"),
            ("env:VIGILMON_NO_SUCH_VARIABLE", "is not set"),
        ] {
            let error = read(input).unwrap_err();
            assert!(error.contains(expected), "{input}: {error}");
        }
    }
}
