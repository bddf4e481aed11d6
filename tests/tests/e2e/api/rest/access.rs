//! Access control and rate limits of the REST API.

use std::assert_matches;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use serde_json::json;
use vigilmon_tests::background;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};

use super::{heartbeat, text};
use crate::fixture::WAIT_TIMEOUT;

/// Sends the headers of a POST and `body`, and only then reads the status line.
pub(super) fn status_line(up: &Up, headers: &str, body: &[u8]) -> String {
    let mut stream = TcpStream::connect(up.url("").trim_start_matches("http://")).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let head = format!("POST /api/v1/monitors HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n\r\n");
    stream.write_all(head.as_bytes()).unwrap();
    stream.write_all(body).unwrap();
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).unwrap();
    line.trim().to_owned()
}

#[test]
fn access_is_decided_before_the_body_is_read() {
    let public_url = ["--public-url", "http://vigilmon.test/ops/"];
    let up = Up::start(
        &Options::coordinator()
            .args(&public_url)
            .args(&["--api-rate", "20"]),
    );
    let admin = Rest::admin(&up);
    let (viewer, anonymous) = (admin.with_role("viewer"), admin.with_token(""));

    let denied = anonymous.get("/monitors");
    denied.error(401);
    assert!(
        denied.headers["www-authenticate"]
            .as_bytes()
            .starts_with(b"Bearer")
    );
    assert_eq!(denied.headers["cache-control"], "no-store");
    let link = admin.post("/sign-in-links", &json!({})).data(201);
    assert!(text(&link["url"]).starts_with(public_url[1]));
    let form = format!("token={}", admin.token());
    let mut headers = http::HeaderMap::new();
    headers.insert("origin", up.url("").parse().unwrap());
    headers.insert(
        "content-type",
        "application/x-www-form-urlencoded".parse().unwrap(),
    );
    let signed_in = background::post(&up.url("/sign-in"), &headers, form.as_bytes()).unwrap();
    let cookie = signed_in.headers["set-cookie"].to_str().unwrap();
    let cookie = [("cookie", cookie.split(';').next().unwrap())];
    anonymous.send("GET", "/monitors", &cookie, "").error(401);

    for (rest, length, expected) in [
        (&anonymous, 1000, "401 Unauthorized"),
        (&viewer, 1000, "403 Forbidden"),
        (&admin, 1 << 30, "413 Payload Too Large"),
    ] {
        for expect in ["", "\r\nExpect: 100-continue"] {
            let token = rest.token();
            let headers =
                format!("Authorization: Bearer {token}\r\nContent-Length: {length}{expect}");
            assert_eq!(
                status_line(&up, &headers, b""),
                format!("HTTP/1.1 {expected}")
            );
        }
    }
    // More than the socket buffers hold, so the write fails unless the server discards the body.
    let body = vec![b' '; 20 << 20];
    let line = status_line(&up, &format!("Content-Length: {}", body.len()), &body);
    assert_eq!(line, "HTTP/1.1 401 Unauthorized");

    let below_path = Rest::new(&up.url("/ops"), admin.token());
    below_path.post("/heartbeats", &heartbeat("job")).data(201);
    let page = json!({ "name": "p", "title": "P", "monitors": ["job"], "host": "status.test" });
    admin.post("/status-pages", &page).data(201);
    let at = |host| admin.send("GET", "/heartbeats", &[("host", host)], "");
    assert_eq!(at("vigilmon.test").headers["cache-control"], "no-store");
    at("other.test").error(421);
    assert_eq!(at("status.test").status, 404);
    admin.get("/monitors?project=other").error(403);

    let limited = admin.with_role("viewer");
    for _ in 0..20 {
        limited.get("/regions").data(200);
    }
    let rejected = limited.get("/regions");
    rejected.error(429);
    let seconds = rejected.headers["retry-after"].to_str().unwrap().parse();
    assert_matches!(seconds, Ok(1..=60_u8));
    viewer.get("/regions").data(200);
    let bearer = format!("Bearer {}", admin.token());
    let headers = [("authorization", bearer.as_str())];
    let metrics = background::request(http::Method::GET, &up.url("/metrics"), &headers).unwrap();
    assert!(
        metrics
            .body
            .contains("\nvigilmon_api_rate_limited_total 1\n")
    );
}
