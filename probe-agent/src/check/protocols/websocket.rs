//! One WebSocket check: the upgrade, an optional message, the search for the expected text, and the
//! closing handshake.

mod handshake;

use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{SinkExt, StreamExt};
use tokio::task::coop;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};
use vigilmon_model::duration;
use vigilmon_model::monitor::{Escaped, HttpSpec, Options, WsSpec};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::redact::SentSecrets;
use vigilmon_runtime::{clock, random};

use crate::check::driver::{Exchange, Session, Stream, Target};
use crate::check::failure::Failure;
use crate::check::http_client::http1::HEADERS_MAX;
use crate::check::http_client::oauth;
use crate::check::http_client::oauth::Attempt;
use crate::check::transport::connect;
use crate::check::{Checker, driver, protocol};
use crate::probe::CheckOutput;

/// Maximum total size of the messages that are searched, in bytes.
const MESSAGES_MAX: usize = 1024 * 1024;
/// Also covers the response headers, frame headers and control frames.
const READ_LIMIT: usize = MESSAGES_MAX + 4 * HEADERS_MAX;
const READ_BUFFER: usize = 4 * 1024;

pub(crate) fn check<'a>(
    checker: &'a Checker,
    spec: &'a WsSpec,
    timeout: Duration,
) -> BoxFuture<'a, CheckOutput> {
    let send = move |attempt: Attempt| -> BoxFuture<'a, CheckOutput> {
        Box::pin(async move {
            let remaining = attempt
                .deadline
                .saturating_duration_since(clock::tokio_now());
            let conversation = Conversation {
                spec,
                options: spec.options(),
                request: attempt.request,
                secrets: attempt.secrets,
                timeout,
            };
            driver::check(checker, &conversation, remaining).await
        })
    };
    match &spec.request.extras().oauth {
        Some(oauth) => {
            Box::pin(
                async move { oauth::check(checker, &spec.request, oauth, timeout, &send).await },
            )
        }
        None => send(Attempt {
            request: spec.request.clone(),
            secrets: SentSecrets::of(&spec.request),
            deadline: clock::tokio_now() + timeout,
        }),
    }
}

struct Conversation<'a> {
    spec: &'a WsSpec,
    options: Options,
    /// The upgrade request, which may include an access token.
    request: HttpSpec,
    secrets: SentSecrets,
    /// The monitor's timeout, which reasons quote. A token request may have used part of it.
    timeout: Duration,
}

impl Exchange for Conversation<'_> {
    fn target(&self) -> Target<'_> {
        let spec = self.spec;
        Target {
            over_tls: spec.uses_tls(),
            alpn: &[b"http/1.1"],
            read_limit: READ_LIMIT,
            enable_tls_hint: handshake::ENABLE_TLS,
            disable_tls_hint: "if the server does not use TLS on this port, use ws://",
            ..Target::new(&spec.address, &self.options, ReasonCode::WsHandshake)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.timeout = self.timeout;
        session.trace.secrets = self.secrets.clone();
        let (request, checker, deadline) = (&self.request, session.checker, session.deadline);
        let tcp = connect::to_origin(&request.url, request, checker, deadline, &mut session.trace);
        let tcp = tcp.await?;
        session.attach(tcp).await?;
        let early = handshake::upgrade(session, request).await?;
        session.quit_with(&close_frame());

        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .max_frame_size(Some(MESSAGES_MAX))
            .max_message_size(Some(MESSAGES_MAX));
        let stream = session.stream();
        let mut socket =
            WebSocketStream::from_partially_read(stream, early, Role::Client, Some(config)).await;
        let sent = match &self.spec.send {
            Some(send) => socket.send(message(send.as_bytes())).await,
            None => Ok(()),
        };
        match &self.spec.expect {
            // If sending failed, the server's close frame explains why.
            Some(expect) => search(session, &mut socket, expect).await,
            None => sent.map_err(|_| {
                let text = "the connection closed while sending the message";
                Failure::down(ReasonCode::TcpReset, text)
            }),
        }?;
        session.stop_latency();
        close(session, &mut socket).await
    }

    fn hint(&self, code: ReasonCode, session: &Session<'_>) -> Option<&'static str> {
        session
            .was_dropped(code)
            .then(|| match self.spec.uses_tls() {
                true => self.target().disable_tls_hint,
                false => "if the server expects TLS on this port, use wss:// in the URL",
            })
    }
}

/// A text message, or a binary one if escapes made the bytes invalid UTF-8.
fn message(bytes: &[u8]) -> Message {
    match std::str::from_utf8(bytes) {
        Ok(text) => Message::text(text),
        Err(_) => Message::binary(bytes.to_vec()),
    }
}

const NORMAL_CLOSURE: CloseFrame = CloseFrame {
    code: CloseCode::Normal,
    reason: Utf8Bytes::from_static(""),
};

/// The frame that the driver sends if the check ends without its own closing handshake.
fn close_frame() -> Vec<u8> {
    let mut frame = Frame::close(Some(NORMAL_CLOSURE));
    frame.header_mut().mask = Some(random::bytes());
    let mut bytes = Vec::new();
    frame
        .format(&mut bytes)
        .expect("a vector accepts all writes");
    bytes
}

/// Reads messages until one contains `expect`. The library answers pings while reading.
async fn search(
    session: &mut Session<'_>,
    socket: &mut WebSocketStream<Stream>,
    expect: &Escaped,
) -> Result<(), Failure> {
    let expected = protocol::quote_unmasked(expect.as_bytes());
    let mismatch = |end: &str, first: &str| {
        let text = format!("{expected} not found {end}{first}");
        Failure::down(ReasonCode::ReplyMismatch, text)
    };
    let (mut remaining, mut first) = (MESSAGES_MAX, String::new());
    session.waiting_for("a message");
    let end = loop {
        // One read can contain thousands of messages, which must not delay other checks.
        coop::consume_budget().await;
        let payload = match socket.next().await {
            Some(Ok(Message::Text(text))) => text.into(),
            Some(Ok(Message::Binary(bytes))) => bytes,
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => continue,
            Some(Ok(Message::Close(frame))) => break closed(session, frame.as_ref()),
            Some(Err(error)) => break broken(session, &error),
            None => break closed(session, None),
        };
        let searched = &payload[..payload.len().min(remaining)];
        if protocol::contains(searched, expect.as_bytes()) {
            return Ok(());
        }
        if first.is_empty() {
            first = format!("; the first message was {}", session.quote(&payload));
            let within = format!("within {}", duration::format(session.timeout));
            session.on_timeout(mismatch(&within, &first));
        }
        remaining -= searched.len();
        if remaining == 0 {
            break within_limit();
        }
    };
    Err(mismatch(&end, &first))
}

/// Closes the connection, and fails if the server reports an error. The server gets time to close
/// first, because most servers echo the client's close code once they have received it.
async fn close(
    session: &mut Session<'_>,
    socket: &mut WebSocketStream<Stream>,
) -> Result<(), Failure> {
    let grace = session.grace_period();
    if let Ok(ended) = timeout(grace, read_to_close(session, socket)).await {
        return ended;
    }
    session.quit_with(&[]);
    let handshake = async {
        let _ = socket.send(Message::Close(Some(NORMAL_CLOSURE))).await;
        read_to_close(session, socket).await
    };
    timeout(grace, handshake).await.unwrap_or(Ok(()))
}

async fn read_to_close(
    session: &mut Session<'_>,
    socket: &mut WebSocketStream<Stream>,
) -> Result<(), Failure> {
    let text = loop {
        coop::consume_budget().await;
        match socket.next().await {
            Some(Ok(Message::Close(Some(frame)))) if is_error(frame.code) => {
                let detail = close_detail(session, &frame);
                break format!("the server closed the connection{detail}");
            }
            Some(Ok(Message::Close(_)) | Err(Error::Capacity(_))) | None => return Ok(()),
            Some(Ok(_)) => {}
            // Many servers disconnect without a close frame.
            Some(Err(_)) if session.stream_failure().is_some() => return Ok(()),
            Some(Err(_)) => break "the server sent an invalid WebSocket frame".to_owned(),
        }
    };
    Err(Failure::down(ReasonCode::WsHandshake, text))
}

/// Excludes 1008 and application codes, with which healthy servers dismiss anonymous clients.
fn is_error(code: CloseCode) -> bool {
    matches!(u16::from(code), 1002 | 1003 | 1007 | 1009..=1014)
}

fn within_limit() -> String {
    format!("in the first {} MiB", MESSAGES_MAX / (1024 * 1024))
}

fn closed(session: &Session<'_>, frame: Option<&CloseFrame>) -> String {
    let detail = frame.map(|frame| close_detail(session, frame));
    let detail = detail.unwrap_or_default();
    format!("before the server closed the connection{detail}")
}

fn close_detail(session: &Session<'_>, frame: &CloseFrame) -> String {
    let CloseFrame { code, reason } = frame;
    // The library replaces the codes that it does not know, including 1014 (bad gateway).
    if *code == CloseCode::Protocol && reason.as_str() == "Protocol violation" {
        let is_bad_gateway = |bytes: &[u8]| matches!(bytes, [0x88, _, 0x03, 0xf6]);
        return match session.received().windows(4).any(is_bad_gateway) {
            true => " with code 1014".to_owned(),
            false => " with an unknown code".to_owned(),
        };
    }
    match reason.is_empty() {
        true => format!(" with code {code}"),
        false => format!(" with code {code} ({})", session.quote(reason.as_bytes())),
    }
}

fn broken(session: &Session<'_>, error: &Error) -> String {
    match error {
        Error::Capacity(_) => within_limit(),
        _ if session.is_at_read_limit() => within_limit(),
        _ if session.stream_failure().is_some() => closed(session, None),
        _ => "before the server sent an invalid WebSocket frame".to_owned(),
    }
}
