//! Prints startup errors to stderr before logging is initialized.

use std::io::Write;
use std::process::ExitCode;

use vigilmon_model::redact::{contains_token, mask_tokens};

/// The exit code for invalid arguments or settings.
const EXIT_USAGE: u8 = 2;

/// Prints a usage or configuration error, and returns its exit code.
#[must_use]
pub fn misused(text: &str) -> ExitCode {
    complain(text);
    ExitCode::from(EXIT_USAGE)
}

/// Prints to stderr, with tokens masked.
pub fn complain(text: &str) {
    // A failed write to stderr cannot be reported.
    let _ = std::io::stderr().write_all(mask_tokens(text).as_bytes());
}

/// Like [`clap::Error::print`], with tokens masked.
pub fn print_usage_error(error: &clap::Error) {
    let text = error.to_string();
    if error.use_stderr() && contains_token(&text) {
        complain(&text);
    } else {
        let _ = error.print();
    }
}
