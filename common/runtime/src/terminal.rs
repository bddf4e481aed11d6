//! What a daemon says on stderr instead of running, before there is a log.

use std::io::Write;
use std::process::ExitCode;

/// What was asked for cannot be done: nothing was started.
const MISUSED: u8 = 2;

/// Says what is wrong with the arguments or settings.
#[must_use]
pub fn misused(text: &str) -> ExitCode {
    complain(text);
    ExitCode::from(MISUSED)
}

/// Writes a text as it is.
pub fn complain(text: &str) {
    // Without stderr there is nobody to tell.
    let _ = std::io::stderr().write_all(text.as_bytes());
}
