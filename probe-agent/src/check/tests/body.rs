use std::io::Write;

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::result::EXCERPT_MAX;

use super::support::*;
use crate::check::http_client::exchange::BODY_MAX;

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(body).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test]
async fn encoded_bodies_are_decoded_and_their_header_can_still_be_expected() {
    let mut zlib = ZlibEncoder::new(Vec::new(), Compression::fast());
    zlib.write_all(b"all fine").unwrap();
    for (encoding, body) in [
        ("gzip", gzip(b"all fine")),
        ("deflate", zlib.finish().unwrap()),
    ] {
        let header = format!("content-encoding: {encoding}");
        let (address, _) = serve_response(response("200 OK", &[&header], &body));
        let http = HttpDraft {
            expect_header: list(&[&header]),
            ..contains("all fine")
        };
        let checked = check(&format!("http://{address}/"), http).await;
        assert_eq!(checked.outcome, Outcome::Up, "{encoding}");
    }
}

#[tokio::test]
async fn an_undecodable_body_is_reported() {
    let mut raw = DeflateEncoder::new(Vec::new(), Compression::fast());
    raw.write_all(b"all fine").unwrap();
    let mut broken = gzip(&[b'x'; 500]);
    broken.truncate(20);
    for body in [b"not gzip at all".to_vec(), broken, raw.finish().unwrap()] {
        let (address, _) = serve_response(response("200 OK", &["content-encoding: gzip"], &body));
        let checked = check(&format!("http://{address}/"), contains("all fine")).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpProtocol, "{checked:?}");
    }
}

#[tokio::test]
async fn without_body_assertions_only_invalid_data_in_a_requested_encoding_is_down() {
    let page = gzip(b"<h1>Shop</h1>");
    let warned = [b"Warning: Undefined variable".as_slice(), &page].concat();
    let unverified = [&page[..page.len() - 8], &[0; 20]].concat();
    let gzipped = |body: &[u8]| response("200 OK", &["content-encoding: gzip"], body);
    let range = response(
        "206 Partial Content",
        &["content-encoding: gzip"],
        &page[5..],
    );
    let transfer_coded = response("200 OK", &["transfer-encoding: gzip"], b"plain");
    for (served, accepted, is_up) in [
        (gzipped(&warned), None, false),
        (gzipped(b"plain"), None, false),
        (gzipped(b"plain"), Some("br, GZIP;q=0.5"), false),
        (gzipped(b"plain"), Some("*"), false),
        (gzipped(b"plain"), Some("identity, gzip;q=0"), true),
        (gzipped(b""), None, true),
        (gzipped(&page[..15]), None, true),
        (gzipped(&unverified), None, true),
        (range, None, true),
        (transfer_coded, None, true),
    ] {
        let shown = format!("{accepted:?} {}", served.escape_ascii());
        let (address, _) = serve_response(served);
        for degraded_latency in [None, Some(vec![TEST_TIMEOUT / 2])] {
            let http = HttpDraft {
                header: accepted.map(|it| vec![format!("Accept-Encoding: {it}")]),
                degraded_latency,
                ..HttpDraft::default()
            };
            let checked = check(&format!("http://{address}/"), http).await;
            assert_eq!(checked.outcome == Outcome::Up, is_up, "{shown}");
            if !is_up {
                let text = "cannot decode the body: it does not match `Content-Encoding: gzip`";
                assert_eq!(down(&checked), (ReasonCode::HttpProtocol, text));
            }
        }
    }
}

#[tokio::test]
async fn a_body_in_an_unknown_encoding_is_not_searched() {
    let (address, _) = serve_response(response("200 OK", &["content-encoding: br"], b"all fine"));
    let url = format!("http://{address}/");
    for http in [
        contains("all fine"),
        HttpDraft {
            not_contains: list(&["error"]),
            ..HttpDraft::default()
        },
    ] {
        let checked = check(&url, http).await;
        assert_eq!(
            down(&checked),
            (
                ReasonCode::HttpProtocol,
                "unsupported content encoding `br`"
            )
        );
        let hint = checked.observation.unwrap().hint;
        assert!(hint.contains("Accept-Encoding: gzip,deflate"), "{hint}");
    }
    // Without body assertions, the encoding does not matter.
    let latency = HttpDraft {
        degraded_latency: Some(vec![TEST_TIMEOUT / 2]),
        ..HttpDraft::default()
    };
    for http in [HttpDraft::default(), latency] {
        assert_eq!(check(&url, http).await.outcome, Outcome::Up);
    }
}

#[tokio::test]
async fn bodies_are_read_in_their_charset() {
    let latin1 = ["content-type: text/html; charset=ISO-8859-1"];
    let (page, _) = serve_response(response("200 OK", &latin1, b"<p>St\xf6rung im Caf\xe9</p>"));
    let url = format!("http://{page}/");
    for text in ["Störung", "Sto\u{308}rung", "Café"] {
        assert_eq!(check(&url, contains(text)).await.outcome, Outcome::Up);
        let negated = HttpDraft {
            not_contains: list(&[text]),
            ..HttpDraft::default()
        };
        let checked = check(&url, negated).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpBody, "{text}");
        let excerpt = checked.observation.unwrap().body_excerpt;
        assert_eq!(excerpt, "<p>Störung im Café</p>");
    }
    let matches = HttpDraft {
        matches: list(&["St.rung"]),
        ..HttpDraft::default()
    };
    assert_eq!(check(&url, matches).await.outcome, Outcome::Up);

    let json = || HttpDraft {
        json: list(&["$.name == \"Störung\""]),
        ..HttpDraft::default()
    };
    for (content_type, body) in [
        (
            "application/json",
            &b"\xef\xbb\xbf{\"name\": \"St\xc3\xb6rung\"}"[..],
        ),
        (
            "application/json; charset=latin1",
            b"{\"name\": \"St\xf6rung\"}",
        ),
    ] {
        let header = format!("content-type: {content_type}");
        let (address, _) = serve_response(response("200 OK", &[&header], body));
        let checked = check(&format!("http://{address}/"), json()).await;
        assert_eq!(checked.outcome, Outcome::Up, "{content_type}: {checked:?}");
    }
}

#[tokio::test]
async fn a_decompression_bomb_is_truncated_at_the_limit() {
    let bomb = gzip(&vec![b'a'; 64 * 1024 * 1024]);
    assert!(bomb.len() < BODY_MAX / 8);
    let (address, _) = serve_response(response("200 OK", &["content-encoding: gzip"], &bomb));
    let url = format!("http://{address}/");
    assert_eq!(check(&url, HttpDraft::default()).await.outcome, Outcome::Up);
    let checked = check(&url, contains("b")).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpBodyTruncated);
    assert_eq!(
        checked.observation.unwrap().body_excerpt,
        "a".repeat(EXCERPT_MAX)
    );
}

#[tokio::test]
async fn bodies_are_read_only_up_to_the_limit() {
    let mut exact = vec![b'a'; BODY_MAX];
    exact[BODY_MAX - 3..].copy_from_slice(b"end");
    let longer = [&exact[..], b"x"].concat();
    for (body, code) in [
        (exact, ReasonCode::HttpBody),
        (longer, ReasonCode::HttpBodyTruncated),
    ] {
        let (address, _) = serve_response(response("200 OK", &[], &body));
        let url = format!("http://{address}/");
        assert_eq!(check(&url, contains("end")).await.outcome, Outcome::Up);
        assert_eq!(down(&check(&url, contains("not there")).await).0, code);
    }
}

#[tokio::test]
async fn a_slow_or_broken_body_after_the_first_mebibyte_fails() {
    for (is_slow, code) in [
        (false, ReasonCode::HttpProtocol),
        (true, ReasonCode::Timeout),
    ] {
        let address = serve(move |mut stream| {
            read_request(&mut stream);
            let start = "a".repeat(BODY_MAX + 1000);
            let head = "HTTP/1.1 200 OK\r\ncontent-length: 9000000\r\n\r\n";
            let _ = write!(stream, "{head}{start}");
            if is_slow {
                let _ = std::io::Read::read(&mut stream, &mut [0]);
            }
        });
        let http = HttpDraft {
            not_contains: list(&["Fatal"]),
            ..HttpDraft::default()
        };
        let spec = spec(&format!("http://{address}/"), http);
        let checked = checker().check_once(&spec, TEST_TIMEOUT / 4).await;
        assert_eq!(down(&checked).0, code);
    }
}

#[tokio::test]
async fn chunked_and_close_delimited_bodies_are_read_completely() {
    for raw in [
        "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\nall\r\n5\r\n fine\r\n0\r\n\r\n",
        "HTTP/1.0 200 OK\r\n\r\nall fine",
    ] {
        let (address, _) = serve_response(raw);
        let checked = check(&format!("http://{address}/"), contains("all fine")).await;
        assert_eq!(checked.outcome, Outcome::Up, "{raw}");
    }
}

#[tokio::test]
async fn an_excerpt_is_cut_between_characters() {
    let body = format!("x{}", "ä".repeat(1000));
    let (address, _) = serve_response(response("500 Oops", &[], body.as_bytes()));
    let excerpt = get(address).await.observation.unwrap().body_excerpt;
    assert!(
        body.starts_with(&excerpt) && excerpt.len() > EXCERPT_MAX - 4,
        "{}",
        excerpt.len()
    );
}
