//! The headers and encodings that all outgoing emails share.

use std::time::{Duration, SystemTime};

use lettre::message::header::{ContentTransferEncoding, HeaderName, HeaderValue};
use lettre::message::{Body, Mailbox, Message, MessageBuilder};
use vigilmon_common::time::Time;

use super::one_line;

/// Starts an automatically generated email. `key` is the unique part of its Message-ID.
pub fn builder(from: &Mailbox, subject: &str, date: Time, key: &str) -> MessageBuilder {
    let millis = u64::try_from(date.as_millis()).unwrap_or(0);
    Message::builder()
        .from(from.clone())
        .subject(literal(subject))
        .date(SystemTime::UNIX_EPOCH + Duration::from_millis(millis))
        .message_id(Some(format!("<{key}@{}>", from.email.domain())))
        .raw_header(header("Auto-Submitted", "auto-generated"))
        .raw_header(header("X-Auto-Response-Suppress", "All"))
}

/// The mailbox with another display name, or unchanged if lettre would reject that name.
pub(crate) fn named(mailbox: &Mailbox, name: &str) -> Mailbox {
    let named = Mailbox::new(Some(literal(name)), mailbox.email.clone());
    // lettre parses the header again when it builds the message.
    match named.to_string().parse::<Mailbox>() {
        Ok(_) => named,
        Err(_) => mailbox.clone(),
    }
}

/// User text for a header. Email clients would decode an RFC 2047 encoded word in it.
fn literal(text: &str) -> String {
    one_line(text).replace("=?", "= ?")
}

/// A header that is folded only at spaces, and encoded only if it is not ASCII.
pub(crate) fn header(name: &'static str, value: &str) -> HeaderValue {
    HeaderValue::new(HeaderName::new_from_ascii_str(name), one_line(value))
}

/// A body that keeps links on one line. lettre would use quoted-printable from 76 characters on, but
/// SMTP allows 998.
pub fn unwrapped(text: String) -> Body {
    const LINE_MAX: usize = 998;
    if !text.is_ascii() || text.contains('\r') || text.lines().any(|line| line.len() > LINE_MAX) {
        return Body::new(text);
    }
    let bytes = text.replace('\n', "\r\n").into_bytes();
    Body::dangerous_pre_encoded(bytes, ContentTransferEncoding::SevenBit)
}
