//! Prints startup errors and fatal errors to stderr, as plain text.

use std::process::ExitCode;

use vigilmon_model::redact::contains_token;

use crate::telemetry;

/// The exit code for invalid arguments or settings.
const EXIT_USAGE: u8 = 2;

/// Prints a usage or configuration error, and returns its exit code.
pub fn usage_error(text: &str) -> ExitCode {
    print_error(text);
    ExitCode::from(EXIT_USAGE)
}

/// Prints to stderr, with tokens masked.
pub fn print_error(text: &str) {
    // A failed write to stderr cannot be reported.
    let _ = telemetry::write_stderr(text);
    telemetry::flush();
}

/// Like [`clap::Error::print`], with tokens masked.
pub fn print_usage_error(error: &clap::Error) {
    let text = error.to_string();
    if error.use_stderr() && contains_token(&text) {
        print_error(&text);
    } else {
        let _ = error.print();
    }
}
