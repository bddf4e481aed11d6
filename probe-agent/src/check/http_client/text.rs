//! Decodes a response body to text in its declared charset.
//!
//! As in browsers, a byte order mark overrides `Content-Type`, which overrides the page's own
//! declaration. Bodies and expected text are both normalized to Unicode's composed form (NFC), so
//! `ö` matches however it is encoded.

use std::borrow::Cow;
use std::str;

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use http::header::{CONTENT_TYPE, HeaderMap};
use icu_normalizer::ComposingNormalizerBorrowed;
use vigilmon_model::assertion::{JsonAssertion, Pattern};
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::redact::SentSecrets;
use vigilmon_model::result::EXCERPT_MAX;

use super::exchange::HttpResponse;
use super::page_text;

/// How far browsers look into a page for its charset, in bytes.
const DECLARED_WITHIN: usize = 1024;

const NFC: ComposingNormalizerBorrowed<'static> = ComposingNormalizerBorrowed::new_nfc();

/// The body as NFC text. ASCII and normalized UTF-8 bodies are not copied.
pub(crate) fn decode<'a>(headers: &HeaderMap, body: &'a [u8]) -> Cow<'a, str> {
    match decoded(headers, body) {
        Cow::Borrowed(text) => composed(text),
        Cow::Owned(text) => match composed(&text) {
            Cow::Borrowed(_) => Cow::Owned(text),
            Cow::Owned(composed) => Cow::Owned(composed),
        },
    }
}

/// The start of the body, or of the text of a long HTML error page, with secrets masked.
pub(crate) fn excerpt(response: &HttpResponse, secrets: &SentSecrets) -> String {
    /// Limits the work of decoding, but leaves room for a long secret that starts in the excerpt.
    const DECODED_MAX: usize = 64 * 1024;
    let HttpResponse { headers, body, .. } = response;
    let start = &body[..body.len().min(DECODED_MAX)];
    let (source, is_partial) = (
        decoded(headers, start),
        response.truncated || start.len() < body.len(),
    );
    let is_error_page =
        response.status.as_u16() >= 400 && source.len() > EXCERPT_MAX && is_html(headers);
    let text = is_error_page.then(|| page_text::excerpt(&source, is_partial, secrets));
    text.flatten()
        .unwrap_or_else(|| secrets.excerpt(&source, is_partial))
}

pub(super) fn is_html(headers: &HeaderMap) -> bool {
    let content_type = headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
    content_type.is_some_and(|it| it.to_ascii_lowercase().contains("html"))
}

/// The specification with its expected text normalized to NFC, like bodies.
pub(crate) fn composed_spec(spec: &HttpSpec) -> Cow<'_, HttpSpec> {
    if has_composed_assertions(spec) {
        return Cow::Borrowed(spec);
    }
    let mut spec = spec.clone();
    for text in spec.contains.iter_mut().chain(&mut spec.not_contains) {
        *text = composed(text).into_owned();
    }
    // A pattern or assertion that no longer parses after normalization is left unchanged.
    let compose = |pattern: &mut Pattern| {
        if let Ok(composed) = Pattern::parse(&composed(pattern.as_str())) {
            *pattern = composed;
        }
    };
    spec.matches.iter_mut().for_each(compose);
    spec.extras_mut().not_matches.iter_mut().for_each(compose);
    for assertion in &mut spec.json {
        if let Ok(composed) = JsonAssertion::parse(&composed(assertion.as_str())) {
            *assertion = composed;
        }
    }
    Cow::Owned(spec)
}

pub(crate) fn has_composed_assertions(spec: &HttpSpec) -> bool {
    let texts = spec.contains.iter().chain(&spec.not_contains);
    let mut expected = texts
        .map(String::as_str)
        .chain(spec.matches.iter().map(Pattern::as_str))
        .chain(spec.extras().not_matches.iter().map(Pattern::as_str))
        .chain(spec.json.iter().map(JsonAssertion::as_str));
    expected.all(is_composed)
}

fn is_composed(text: &str) -> bool {
    text.is_ascii() || NFC.is_normalized(text)
}

fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        Cow::Borrowed(text)
    } else {
        NFC.normalize(text)
    }
}

/// The body as text, without normalization.
pub(crate) fn decoded<'a>(headers: &HeaderMap, body: &'a [u8]) -> Cow<'a, str> {
    let (encoding, bom_length) = match Encoding::for_bom(body) {
        Some(marked) => marked,
        None => (encoding(headers, body), 0),
    };
    encoding.decode_without_bom_handling(&body[bom_length..]).0
}

/// The charset of a body without a byte order mark.
fn encoding(headers: &HeaderMap, body: &[u8]) -> &'static Encoding {
    let by_header = headers
        .get(CONTENT_TYPE)
        .and_then(|value| charset_parameter(value.as_bytes(), b"charset"));
    match by_header.or_else(|| declared(body)) {
        // Servers often label UTF-8 pages with a default charset, and single-byte text is rarely
        // valid UTF-8 by accident.
        Some(named) if named.is_single_byte() && !is_utf8(body) => named,
        Some(named) if !named.is_single_byte() => named,
        None if !is_utf8(body) && !has_utf8(body) => WINDOWS_1252,
        Some(_) | None => UTF_8,
    }
}

/// Whether the body is UTF-8. The size limit may have cut the last character, but that is accepted
/// only alongside other multibyte characters, because a trailing Latin-1 `é` looks the same.
fn is_utf8(body: &[u8]) -> bool {
    match str::from_utf8(body) {
        Ok(_) => true,
        Err(error) => error.error_len().is_none() && has_utf8(body),
    }
}

/// Whether the body has any valid multibyte character. A page with one bad byte is still UTF-8.
fn has_utf8(body: &[u8]) -> bool {
    body.utf8_chunks().any(|chunk| !chunk.valid().is_ascii())
}

/// The charset declared in `<meta charset>`, `<meta http-equiv>` or `<?xml encoding>`.
fn declared(body: &[u8]) -> Option<&'static Encoding> {
    let mut rest = &body[..body.len().min(DECLARED_WITHIN)];
    while let Some(start) = rest.iter().position(|&byte| byte == b'<') {
        rest = &rest[start..];
        if rest.starts_with(b"<!--") {
            let end = rest.windows(3).position(|end| end == b"-->")?;
            rest = &rest[end..];
            continue;
        }
        let end = rest.iter().position(|&byte| byte == b'>')?;
        let tag = &rest[..end];
        rest = &rest[end..];
        let begins = |with: &[u8]| {
            let beginning = tag.get(..with.len());
            beginning.is_some_and(|beginning| beginning.eq_ignore_ascii_case(with))
        };
        let found = if begins(b"<meta") {
            charset_parameter(tag, b"charset")
        } else if begins(b"<?xml") {
            charset_parameter(tag, b"encoding")
        } else {
            None
        };
        if let Some(found) = found {
            // A page whose tags are readable as ASCII is not UTF-16, whatever it declares.
            return Some(found.output_encoding());
        }
    }
    None
}

/// The charset after `key=` in a header or tag, with or without quotes.
fn charset_parameter(text: &[u8], key: &[u8]) -> Option<&'static Encoding> {
    let mut windows = text.windows(key.len());
    let at = windows.position(|window| window.eq_ignore_ascii_case(key))?;
    let value = text[at + key.len()..].trim_ascii_start();
    let value = value.strip_prefix(b"=")?.trim_ascii_start();
    let value = match value {
        [b'"' | b'\'', quoted @ ..] => quoted,
        bare => bare,
    };
    let ends =
        |byte: &u8| matches!(byte, b'"' | b'\'' | b';' | b'/' | b'>') || byte.is_ascii_whitespace();
    let label = value.split(ends).next()?;
    Encoding::for_label_no_replacement(label)
}

#[cfg(test)]
mod tests;
