//! The rules for the text of a ping token. Generating, hashing and storing tokens is the
//! coordinator's job.

use std::ops::RangeInclusive;

use vigilmon_model::problem::Problem;

/// The length of generated ping tokens: 131 bits in letters and digits.
pub const GENERATED_TOKEN_LEN: usize = 22;
/// Uptime Kuma 1.x generates tokens of 10 characters, and users can shorten theirs.
const TOKEN_LEN: RangeInclusive<usize> = 8..=128;

/// Whether a text is a valid ping token. Such a token needs no escaping in a URL.
#[must_use]
pub fn is_ping_token(text: &str) -> bool {
    TOKEN_LEN.contains(&text.len()) && text.bytes().all(is_unreserved)
}

/// Whether a token is a UUID, as those of Healthchecks are.
#[must_use]
pub fn is_uuid(token: &str) -> bool {
    token.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && token.bytes().all(|it| it == b'-' || it.is_ascii_hexdigit())
}

const fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~')
}

/// Validates a ping token that the user chose.
///
/// # Errors
/// Its length or a character is not allowed. The problem does not quote the token.
pub fn check_ping_token(text: &str) -> Result<(), Problem> {
    let (min, max) = (TOKEN_LEN.start(), TOKEN_LEN.end());
    let message = match text.len() {
        _ if is_ping_token(text) => return Ok(()),
        _ if !text.bytes().all(is_unreserved) => "the ping token contains an invalid character",
        length if length < *min => "the ping token is too short",
        _ => "the ping token is too long",
    };
    let remedy = format!("use {min} to {max} characters from A-Z a-z 0-9 - . _ ~");
    Err(ping_token_problem(message, remedy))
}

/// The validation error for a ping token that is in use. It is the same for every heartbeat and
/// project, so that it does not reveal the owner.
#[must_use]
pub fn ping_token_taken() -> Problem {
    ping_token_problem(
        "the ping token is already in use",
        "choose another token, or omit it",
    )
}

/// A problem with the `token` key of a heartbeat.
#[must_use]
pub fn ping_token_problem(message: impl Into<String>, remedy: impl Into<String>) -> Problem {
    Problem {
        field: "token".to_owned(),
        message: message.into(),
        remedy: remedy.into(),
        dangling: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_of_other_monitors_are_valid() {
        let longest = "x".repeat(128);
        for token in ["Ab3dEf7hIj", "db_backup.v2~eu-1", "12345678", &longest] {
            assert_eq!(check_ping_token(token), Ok(()), "{token}");
        }
    }

    #[test]
    fn an_invalid_token_is_rejected_without_being_quoted() {
        let long = "x".repeat(129);
        for (token, cause) in [
            ("s3cret7", "too short"),
            (long.as_str(), "too long"),
            ("s3cret/path", "invalid character"),
            ("s3cret word", "invalid character"),
            ("s3crét", "invalid character"),
        ] {
            let text = check_ping_token(token).unwrap_err().to_string();
            assert!(text.contains(cause) && !text.contains(token), "{text}");
        }
    }
}
