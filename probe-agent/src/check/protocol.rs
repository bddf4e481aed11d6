//! Recognizes the protocol of a server by its first bytes, and quotes them in a reason.

use vigilmon_model::monitor::{Check, Escaped};
use vigilmon_model::plural::pluralize;
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::text::truncate_after;

/// The length of an HTTP/2 frame header, which is the longest signature.
const SIGNATURE_LENGTH: usize = 9;
/// Maximum length of a quotation, in characters before escaping.
const QUOTED_MAX: usize = 40;
/// Maximum length of the expected and of the received text in one reason, in characters.
const COMPARED_MAX: usize = 60;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Protocol {
    Http1,
    Http2,
    Tls,
    Unknown,
}

impl Protocol {
    pub(super) fn of(received: &[u8]) -> Self {
        match received {
            [b'H', b'T', b'T', b'P', b'/', ..] => Self::Http1,
            // A SETTINGS or GOAWAY frame on stream 0.
            [0, _, _, 4 | 7, _, 0, 0, 0, 0, ..] => Self::Http2,
            // An alert or handshake record.
            [0x15 | 0x16, 3, ..] => Self::Tls,
            _ => Self::Unknown,
        }
    }

    /// Whether more bytes are unnecessary to recognize a binary protocol.
    pub(super) fn is_decided(received: &[u8]) -> bool {
        received.len() >= SIGNATURE_LENGTH || !matches!(received, [] | [0, ..] | [0x15 | 0x16])
    }
}

/// A hint if the server's greeting belongs to another check type than `check`.
pub(super) fn other_server_hint(greeting: &[u8], check: &dyn Check) -> Option<&'static str> {
    let (check_type, hint) = match greeting {
        [b'2', b'2', b'0', ..] => ("smtp", "if this port serves SMTP, use --smtp"),
        [b'*', b' ', b'O', b'K', ..] => ("imap", "this port serves IMAP; use --imap"),
        [b'+', b'O', b'K', ..] => ("pop3", "this port serves POP3; use --pop3"),
        [b'S', b'S', b'H', b'-', ..] => ("ssh", "this port serves SSH; use --ssh"),
        // A packet header, the protocol version and the server version.
        [_, 0, 0, 0, 10, b'0'..=b'9', ..] => ("mysql", "this port serves MySQL; use --mysql"),
        _ => return None,
    };
    (check_type != check.as_str()).then_some(hint)
}

/// The start of the first line, masked and escaped. A line without a line feed is incomplete, so
/// its end is omitted if it could be the start of a secret.
pub(super) fn quote(received: &[u8], secrets: &SentSecrets) -> String {
    let text = String::from_utf8_lossy(received);
    let masked = match text.split_once('\n') {
        Some((line, _)) => secrets.excerpt(line.trim_end(), false),
        None => secrets.excerpt(&text, true),
    };
    if masked.is_empty() && !text.trim().is_empty() {
        return pluralize(received.len(), "byte");
    }
    let start = truncate_after(&masked, QUOTED_MAX);
    format!("`{}`", Escaped::of(start.as_bytes()))
}

/// The start of `text`, masked, escaped and in backticks, with at most `limit` characters.
pub(super) fn quote_bytes(text: &[u8], limit: usize, secrets: &SentSecrets) -> String {
    let decoded = String::from_utf8_lossy(text);
    let masked = secrets.quote(&decoded, limit);
    let (bytes, is_complete) = match decoded.starts_with(&masked) {
        // Nothing was masked, so bytes that are not UTF-8 can be shown.
        true => {
            let length = text.len().min(4 * (limit + 1));
            (&text[..length], length == text.len())
        }
        false => (masked.as_bytes(), decoded.chars().nth(limit).is_none()),
    };
    let escaped = Escaped::of(bytes).to_string();
    let start: String = escaped.chars().take(limit).collect();
    match is_complete && start.len() == escaped.len() {
        true => format!("`{start}`"),
        false => format!("`{start}…`"),
    }
}

pub(super) fn contains(received: &[u8], text: &[u8]) -> bool {
    text.is_empty() || received.windows(text.len()).any(|part| part == text)
}

/// The text of a reason for a reply that lacks the text of `--expect`. Nothing is masked.
pub(super) fn not_found(expected: &[u8], within: &str, received: &[u8]) -> String {
    let (expected, received) = (quote_unmasked(expected), quote_unmasked(received));
    format!("{expected} not found {within}; received {received}")
}

/// Quotes text such as a setting of the monitor. Masking that would confirm guesses of a secret.
pub(super) fn quote_unmasked(text: &[u8]) -> String {
    quote_bytes(text, COMPARED_MAX, &SentSecrets::default())
}
