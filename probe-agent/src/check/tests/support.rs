//! Test servers with scriptable behavior, each on its own thread.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{HttpDraft, KindDraft, MonitorDraft, ValidationContext};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use crate::check::{Checker, Options, TimeLimits};
use crate::probe::{CheckOutput, Probe, RunContext};

impl Checker {
    /// Runs a check in the context of a scheduled run.
    pub(in crate::check) async fn check_once(
        &self,
        spec: &CheckSpec,
        timeout: Duration,
    ) -> CheckOutput {
        self.check(&RunContext::default(), spec, timeout).await
    }
}

/// Passes each connection to `handle`, sequentially, until the test process exits.
pub(in crate::check) fn serve(handle: impl Fn(TcpStream) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            handle(stream.unwrap());
        }
    });
    address
}

/// Responds to every request with the same bytes. The receiver yields the requests.
pub(in crate::check) fn serve_response(
    response: impl Into<Vec<u8>>,
) -> (SocketAddr, Receiver<String>) {
    let response = response.into();
    serve_with(move |_| response.clone())
}

/// Responds to every request with the result of `respond`.
pub(in crate::check) fn serve_with(
    respond: impl Fn(&str) -> Vec<u8> + Send + 'static,
) -> (SocketAddr, Receiver<String>) {
    let (sender, requests) = channel();
    let address = serve(move |mut stream| {
        let request = read_request(&mut stream);
        // The client may already have disconnected.
        let _ = stream.write_all(&respond(&request));
        let _ = sender.send(request);
    });
    (address, requests)
}

/// Reads a request with its body.
pub(in crate::check) fn read_request(stream: &mut impl Read) -> String {
    let mut request = Vec::new();
    let mut byte = [0];
    while !request.ends_with(b"\r\n\r\n") && stream.read(&mut byte).unwrap_or(0) > 0 {
        request.push(byte[0]);
    }
    let mut request = String::from_utf8(request).unwrap();
    let length = header_of(&request, "content-length").and_then(|length| length.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).unwrap();
    request.push_str(&String::from_utf8(body).unwrap());
    request
}

/// The value of a header in a request as it was sent.
pub(in crate::check) fn header_of<'a>(request: &'a str, name: &str) -> Option<&'a str> {
    request.lines().find_map(|line| {
        let (other, value) = line.split_once(": ")?;
        other.eq_ignore_ascii_case(name).then_some(value)
    })
}

pub(in crate::check) fn response(status: &str, headers: &[&str], body: &[u8]) -> Vec<u8> {
    let mut text = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n", body.len());
    for header in headers {
        text.push_str(header);
        text.push_str("\r\n");
    }
    text.push_str("\r\n");
    [text.as_bytes(), body].concat()
}

pub(in crate::check) fn ok(body: &str) -> Vec<u8> {
    response("200 OK", &[], body.as_bytes())
}

/// An HTTP check of this URL.
pub(in crate::check) fn spec(url: &str, http: HttpDraft) -> CheckSpec {
    spec_of(HttpDraft {
        url: Some(url.to_owned()),
        ..http
    })
}

/// A check of any type.
pub(in crate::check) fn spec_of(kind: impl Into<KindDraft>) -> CheckSpec {
    let draft = MonitorDraft {
        name: Some("api".into()),
        kind: Some(kind.into()),
        regions: Some(vec!["us-east".into()]),
        ..MonitorDraft::default()
    };
    let checked = draft.check(&ValidationContext::default()).unwrap();
    CheckSpec {
        kind: checked.kind,
        timeout: checked.timeout,
        public_only: false,
        invert: false,
    }
}

/// A checker that may connect to loopback addresses.
pub(in crate::check) fn checker() -> Checker {
    checker_of(AddressPolicy::local(), Vec::new())
}

pub(in crate::check) fn checker_of(
    addresses: AddressPolicy,
    extra_roots: Vec<rustls_pki_types::CertificateDer<'static>>,
) -> Checker {
    let region = Region::parse("us-east").unwrap();
    let options = Options {
        region,
        addresses,
        extra_roots,
    };
    // On a busy machine, the check or a server thread may not be scheduled for a while.
    let bounds = TimeLimits {
        stall_threshold: TEST_TIMEOUT,
        drain_timeout: TEST_TIMEOUT / 8,
    };
    Checker {
        limits: bounds,
        ..Checker::new(options).unwrap()
    }
}

/// The timeout for checks that are not expected to time out.
pub(in crate::check) const TEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(in crate::check) async fn check(url: &str, http: HttpDraft) -> CheckOutput {
    checker().check_once(&spec(url, http), TEST_TIMEOUT).await
}

pub(in crate::check) async fn get(address: SocketAddr) -> CheckOutput {
    check(&format!("http://{address}/health"), HttpDraft::default()).await
}

/// Code and text of a Down outcome.
pub(in crate::check) fn down(checked: &CheckOutput) -> (ReasonCode, &str) {
    let Outcome::Down(reason) = &checked.outcome else {
        panic!("{checked:?}");
    };
    (reason.code, &reason.text)
}

/// Code and text of an inconclusive outcome.
pub(in crate::check) fn inconclusive(checked: &CheckOutput) -> (ReasonCode, &str) {
    let Outcome::Inconclusive(reason) = &checked.outcome else {
        panic!("{checked:?}");
    };
    (reason.code, &reason.text)
}

/// A draft with the assertion that the body contains `text`.
pub(in crate::check) fn contains(text: &str) -> HttpDraft {
    HttpDraft {
        contains: list(&[text]),
        ..HttpDraft::default()
    }
}

pub(in crate::check) fn list(texts: &[&str]) -> Option<Vec<String>> {
    Some(texts.iter().map(ToString::to_string).collect())
}
