//! What a daemon says on stderr instead of running, before there is a log.

use std::io::Write;
use std::process::ExitCode;

use vigilmon_common::redact::{contains_token, mask_tokens};

/// What was asked for cannot be done: nothing was started.
const MISUSED: u8 = 2;

/// Says what is wrong with the arguments or settings.
#[must_use]
pub fn misused(text: &str) -> ExitCode {
    complain(text);
    ExitCode::from(MISUSED)
}

/// Writes a text to stderr, with tokens masked.
pub fn complain(text: &str) {
    // Without stderr there is nobody to tell.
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
