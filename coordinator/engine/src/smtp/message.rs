//! The headers and encodings that all outgoing emails share.

use std::time::{Duration, SystemTime};

use lettre::address::{Address, Envelope};
use lettre::message::header::{
    ContentTransferEncoding, From as FromHeader, HeaderName, HeaderValue, Headers,
};
use lettre::message::{Body, Mailbox, Mailboxes, Message, MessageBuilder};
use vigilmon_common::text::truncate;
use vigilmon_common::time::Time;

use super::address::parse_mailbox;
use super::one_line;

/// The longest ASCII word in a header, in bytes. lettre folds ASCII text only between words, and
/// servers reject a line of more than 998 bytes.
const WORD_MAX: usize = 200;

/// Starts an automatically generated email. `key` is the unique part of its Message-ID.
pub fn builder(from: &Mailbox, subject: &str, date: Time, key: &str) -> MessageBuilder {
    let millis = u64::try_from(date.as_millis()).unwrap_or(0);
    // Without an envelope, lettre would parse `To`, and reject domains with symbols. This one is a
    // placeholder, because sessions send their own.
    let envelope = Envelope::new(None, vec![from.email.clone()]).expect("there is a recipient");
    Message::builder()
        .envelope(envelope)
        .raw_header(sender(from))
        .subject(literal(subject))
        .date(SystemTime::UNIX_EPOCH + Duration::from_millis(millis))
        .message_id(Some(format!("<{key}@{}>", from.email.domain())))
        .raw_header(header("Auto-Submitted", "auto-generated"))
        .raw_header(header("X-Auto-Response-Suppress", "All"))
}

/// The `From` header. lettre sends the encoded value, but always parses the raw one. The raw value is
/// therefore a placeholder that it accepts.
fn sender(from: &Mailbox) -> HeaderValue {
    let mut headers = Headers::new();
    headers.set(FromHeader::from(Mailboxes::from(from.clone())));
    let line = headers.to_string();
    let encoded = line.trim_prefix("From: ").trim_suffix("\r\n").to_owned();
    let name = HeaderName::new_from_ascii_str("From");
    HeaderValue::dangerous_new_pre_encoded(name, "sender@example.com".to_owned(), encoded)
}

/// The mailbox with another display name, or unchanged if that name is invalid.
pub(crate) fn named(mailbox: &Mailbox, name: &str) -> Mailbox {
    let named = Mailbox::new(Some(literal(name)), mailbox.email.clone());
    match parse_mailbox(&named.to_string()) {
        Some(_) => named,
        None => mailbox.clone(),
    }
}

/// The `To` header, with one address per line. lettre never folds a list of addresses.
pub(crate) fn recipients(addresses: &[Address]) -> HeaderValue {
    let addresses: Vec<&str> = addresses.iter().map(AsRef::as_ref).collect();
    // An `Address` contains no line break.
    let (raw, folded) = (addresses.join(", "), addresses.join(",\r\n "));
    HeaderValue::dangerous_new_pre_encoded(HeaderName::new_from_ascii_str("To"), raw, folded)
}

/// User text for a header, in a form that lettre can fold. Email clients would decode an RFC 2047
/// encoded word in it.
fn literal(text: &str) -> String {
    let text = one_line(text).replace("=?", "= ?");
    let words = text.split(' ').filter(|word| !word.is_empty());
    // Other words are encoded, and then folded anywhere. They can be a whole Japanese sentence.
    let words = words.map(|word| match word.is_ascii() {
        true => truncate(word, WORD_MAX),
        false => word.into(),
    });
    Vec::from_iter(words).join(" ")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_subject_is_folded_within_the_line_limit() {
        let from: Mailbox = "vigilmon@example.org".parse().unwrap();
        for filler in ["a", " ", "=?", "障", "aä"] {
            let subject = format!("DOWN: {} (api)", filler.repeat(2000));
            let mail = builder(&from, &subject, Time::EPOCH, "key").to(from.clone());
            let text = mail.body(String::new()).unwrap().formatted();
            let text = String::from_utf8(text).unwrap();
            assert!(text.lines().all(|line| line.len() <= 998), "{text}");
            assert!(text.contains("(api)"), "{text}");
        }
    }

    #[test]
    fn a_sentence_without_spaces_is_not_shortened() {
        let sentence = "障害".repeat(100);
        assert_eq!(literal(&sentence), sentence);
    }
}
