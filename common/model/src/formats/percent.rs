//! Percent-encoding of URL components.

use std::borrow::Cow;

use percent_encoding::{
    AsciiSet, NON_ALPHANUMERIC, PercentEncode, percent_decode_str, utf8_percent_encode,
};
use url::Url;

/// The fix for an error of [`decode`].
pub const DECODE_REMEDY: &str = "write `%` as `%25`, or encode the character as UTF-8";

/// Encodes everything except the unreserved characters of RFC 3986.
pub fn encode(text: &str) -> PercentEncode<'_> {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, ENCODED)
}

/// Decodes a part of a URL. `what` names it, such as `password`.
///
/// # Errors
/// The result is not UTF-8. The message does not quote it.
pub fn decode<'a>(what: &str, encoded: &'a str) -> Result<Cow<'a, str>, String> {
    let decoded = percent_decode_str(encoded).decode_utf8();
    decoded.map_err(|_| format!("the {what} in the URL is not valid UTF-8 after percent-decoding"))
}

/// Validates the username and password of a URL, which could otherwise not be sent as they were written.
///
/// # Errors
/// Those of [`decode`].
pub fn check_login(url: &Url) -> Result<(), String> {
    decode("username", url.username())?;
    decode("password", url.password().unwrap_or_default())?;
    Ok(())
}
