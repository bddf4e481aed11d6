//! Serves a document from memory, with gzip compression and an `ETag`.

use std::io::Write;

use axum::http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::response::entity_tag;

/// Lets proxies and browsers absorb a traffic spike without serving stale content for long.
pub(super) const CACHING: HeaderValue = HeaderValue::from_static("public, max-age=2");

pub(super) struct Document {
    kind: &'static str,
    text: Bytes,
    gzipped: Bytes,
    tag: HeaderValue,
    /// Additional response headers.
    pub(super) headers: HeaderMap,
}

impl Document {
    pub(super) fn new(kind: &'static str, text: String) -> Self {
        // Weak: the same whether or not it is compressed.
        let tag = format!("W/{}", entity_tag(&text));
        let mut gzipped = GzEncoder::new(Vec::new(), Compression::default());
        let gzipped = gzipped
            .write_all(text.as_bytes())
            .and_then(|()| gzipped.finish());
        Self {
            kind,
            gzipped: gzipped.unwrap_or_default().into(),
            text: text.into(),
            tag: HeaderValue::from_str(&tag).expect("the ETag is a valid header value"),
            headers: HeaderMap::new(),
        }
    }

    /// An XML document. Characters that XML 1.0 forbids cannot be escaped, so they become U+FFFD.
    pub(super) fn xml(kind: &'static str, text: &str) -> Self {
        let is_forbidden = |c| !matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..);
        Self::new(kind, text.replace(is_forbidden, "\u{fffd}"))
    }

    pub(super) fn respond(&self, request_headers: &HeaderMap) -> Response {
        let known = request_headers.get_all(IF_NONE_MATCH).iter();
        let mut known = known
            .filter_map(|tags| tags.to_str().ok())
            .flat_map(|tags| tags.split(','));
        let opaque = |tag: &str| tag.trim().trim_start_matches("W/").to_owned();
        let own = opaque(self.tag.to_str().unwrap_or_default());
        let mut response = match known.any(|tag| opaque(tag) == own) {
            true => StatusCode::NOT_MODIFIED.into_response(),
            false => self.whole(accepts_gzip(request_headers)),
        };
        let headers = response.headers_mut();
        headers.insert(ETAG, self.tag.clone());
        headers.insert(CACHE_CONTROL, CACHING);
        headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
        headers.extend(self.headers.clone());
        response
    }

    fn whole(&self, gzipped: bool) -> Response {
        let kind = [(CONTENT_TYPE, self.kind)];
        match gzipped && !self.gzipped.is_empty() {
            true => (kind, [(CONTENT_ENCODING, "gzip")], self.gzipped.clone()).into_response(),
            false => (kind, self.text.clone()).into_response(),
        }
    }
}

fn accepts_gzip(request_headers: &HeaderMap) -> bool {
    let values = request_headers.get_all(ACCEPT_ENCODING).iter();
    let mut codings = values
        .filter_map(|codings| codings.to_str().ok())
        .flat_map(|codings| codings.split(','));
    codings.any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        let weight = weight.trim().trim_start_matches("q=").parse::<f32>();
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_ok_and(|weight| weight > 0.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers_with(name: axum::http::HeaderName, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn gzip_is_served_if_accepted() {
        let document = Document::new("text/plain", "a".repeat(1000));
        for (values, gzipped) in [
            ("gzip, deflate, br", true),
            ("br;q=1.0, GZIP;q=0.5", true),
            ("gzip;q=0", false),
            ("identity", false),
        ] {
            let response = document.respond(&headers_with(ACCEPT_ENCODING, values));
            let is_packed = response.headers().contains_key(CONTENT_ENCODING);
            assert_eq!(is_packed, gzipped, "{values}");
        }
    }

    #[test]
    fn a_matching_etag_returns_not_modified() {
        let document = Document::new("text/plain", "a".to_owned());
        let tag = document.tag.to_str().unwrap();
        let plain = tag.trim_start_matches("W/");
        for known in [tag, plain, &format!("\"x\", {tag}")] {
            let response = document.respond(&headers_with(IF_NONE_MATCH, known));
            assert_eq!(response.status(), StatusCode::NOT_MODIFIED, "{known}");
            assert_eq!(response.headers()[CACHE_CONTROL], CACHING);
        }
        let response = document.respond(&headers_with(IF_NONE_MATCH, "\"x\""));
        assert_eq!(response.status(), StatusCode::OK);
    }

    #[test]
    fn only_characters_that_xml_forbids_are_replaced() {
        let allowed = "\t\n\r ä\u{d7ff}\u{e000}\u{fffd}\u{10000}\u{10ffff}";
        assert_eq!(Document::xml("text/xml", allowed).text, allowed);
        let forbidden = Document::xml("text/xml", "\0\u{b}\u{1f}\u{fffe}\u{ffff}");
        assert_eq!(forbidden.text, "\u{fffd}".repeat(5));
    }
}
