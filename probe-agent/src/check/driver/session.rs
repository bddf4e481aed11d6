//! The state of one check, and the operations that an exchange is written with.
//!
//! The session lives outside the future of the exchange, so it survives a timeout.

mod finish;

use std::time::Duration;

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_runtime::clock::{self, Stopwatch};

use super::Target;
use super::stream::{self, End, Stream, Transport};
use crate::check::Checker;
use crate::check::failure::Failure;
use crate::check::protocol::{self, Protocol};
use crate::check::trace::{Phase, Trace};
use crate::check::transport::connect;
use crate::check::transport::tls::{Peer, STARTTLS_HINT};

/// The minimum free space in the buffer for one read.
const READ_SIZE: usize = 4 * 1024;
/// The maximum length of quoted server text, in characters.
const QUOTED_MAX: usize = 160;
/// Long enough for a round trip, or for a server to find that its backend refuses connections.
const GRACE_PERIOD: Duration = Duration::from_millis(500);

pub(in crate::check) struct Session<'a> {
    pub(in crate::check) checker: &'a Checker,
    pub(in crate::check) timeout: Duration,
    pub(in crate::check) deadline: Instant,
    pub(in crate::check) trace: Trace,
    target: Target<'a>,
    stream: Stream,
    /// Bytes that were read but not consumed.
    buffer: BytesMut,
    watch: Stopwatch,
    latency: Option<Duration>,
    /// The duration of a TLS handshake after the first byte, which is not transfer time.
    upgrade: Duration,
    awaited: Option<&'static str>,
    timeout_failure: Option<Failure>,
    quit: Vec<u8>,
}

impl<'a> Session<'a> {
    pub(super) fn new(checker: &'a Checker, target: Target<'a>, timeout: Duration) -> Self {
        Self {
            checker,
            timeout,
            deadline: clock::tokio_now() + timeout,
            trace: Trace::begin(),
            target,
            stream: Stream::unconnected(target.read_limit),
            buffer: BytesMut::new(),
            watch: Stopwatch::start(),
            latency: None,
            upgrade: Duration::ZERO,
            awaited: None,
            timeout_failure: None,
            quit: Vec::new(),
        }
    }

    /// Connects to the target within the address policy, over TLS if the target requires it.
    /// An earlier connection is dropped, and the read limit starts again.
    pub(in crate::check) async fn connect(&mut self) -> Result<(), Failure> {
        self.disconnect();
        let (address, options) = (self.target.address, self.target.options);
        let tcp = connect::to_server(
            address,
            options,
            self.checker,
            self.deadline,
            &mut self.trace,
        );
        let tcp = tcp.await?;
        self.attach(tcp).await
    }

    /// Like [`Self::connect`], with an existing connection such as a proxy tunnel.
    pub(in crate::check) async fn attach(&mut self, tcp: TcpStream) -> Result<(), Failure> {
        let _ = tcp.set_nodelay(true);
        self.disconnect();
        self.stream.state().transport = Some(Transport::Plain(tcp));
        match self.target.over_tls {
            true => self.start_tls().await,
            false => Ok(()),
        }
    }

    /// Upgrades the connection to TLS, unless it already uses TLS. Buffered bytes are discarded:
    /// they were not encrypted, so anyone on the path could have injected them.
    pub(in crate::check) async fn start_tls(&mut self) -> Result<(), Failure> {
        let transport = self.stream.state().transport.take();
        let Some(Transport::Plain(tcp)) = transport else {
            self.stream.state().transport = transport;
            return Ok(());
        };
        self.buffer.clear();
        self.record_first_byte();
        let target = self.target;
        let peer = Peer {
            host: target.address.host_str(),
            port: target.address.port(),
            insecure: target.insecure,
            accepts_any_host: target.accepts_any_host,
            certificates: &target.options.certificates,
            revocations: self.checker.revocations.as_deref(),
        };
        let alpn = target.alpn.iter().map(|name| name.to_vec()).collect();
        let checker = self.checker;
        let tls = checker
            .tls
            .handshake_for(alpn, tcp, peer, &mut self.trace)
            .await;
        let tls = tls.map_err(|failure| match failure.hint == STARTTLS_HINT {
            true => failure.with_hint(target.disable_tls_hint),
            false => failure,
        })?;
        let mut state = self.stream.state();
        state.transport = Some(Transport::Tls(Box::new(tls)));
        if state.first_byte.is_some() {
            self.upgrade = self.trace.phases.tls.unwrap_or_default();
            self.trace.enter(Phase::Transfer);
        } else {
            state.watch = Stopwatch::start();
        }
        Ok(())
    }

    pub(in crate::check) fn is_tls(&self) -> bool {
        matches!(self.stream.state().transport, Some(Transport::Tls(_)))
    }

    /// An owned handle to the connection, for a protocol library. It takes over the buffered bytes.
    pub(in crate::check) fn stream(&mut self) -> Stream {
        self.begin_exchange();
        self.stream.share(self.buffer.split().freeze())
    }

    pub(in crate::check) async fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.begin_exchange();
        let written = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        let written = written.await;
        written.map_err(|error| stream::broken(&error, "while sending data"))
    }

    /// Appends at least one byte to [`Self::buffered`].
    pub(in crate::check) async fn fill(&mut self) -> Result<(), Failure> {
        self.begin_exchange();
        self.buffer.reserve(READ_SIZE);
        match self.stream.read_buf(&mut self.buffer).await {
            Ok(1..) => Ok(()),
            Ok(0) | Err(_) => Err(self.stream_failure().unwrap_or_else(|| self.closed())),
        }
    }

    /// The bytes that were read but not consumed.
    pub(in crate::check) fn buffered(&self) -> &[u8] {
        &self.buffer
    }

    pub(in crate::check) fn consume(&mut self, length: usize) {
        self.buffer.advance(length.min(self.buffer.len()));
    }

    /// Reads a line, and returns it without its LF or CRLF.
    pub(in crate::check) async fn read_line(&mut self) -> Result<Vec<u8>, Failure> {
        let mut searched = 0;
        loop {
            if let Some(at) = self.buffer[searched..]
                .iter()
                .position(|&byte| byte == b'\n')
            {
                let line = &self.buffer[..searched + at];
                let line = line.trim_suffix(b"\r").to_vec();
                self.consume(searched + at + 1);
                return Ok(line);
            }
            searched = self.buffer.len();
            self.fill().await?;
        }
    }

    /// Reads `length` bytes. Memory grows only as they arrive, so the server may specify `length`.
    pub(in crate::check) async fn read_exact(&mut self, length: usize) -> Result<Vec<u8>, Failure> {
        while self.buffer.len() < length {
            self.fill().await?;
        }
        Ok(self.buffer.split_to(length).to_vec())
    }

    /// Discards `length` bytes without buffering them all.
    pub(in crate::check) async fn skip(&mut self, mut length: usize) -> Result<(), Failure> {
        while length > self.buffer.len() {
            length -= self.buffer.len();
            self.buffer.clear();
            self.fill().await?;
        }
        self.consume(length);
        Ok(())
    }

    /// The first bytes that the server sent.
    pub(in crate::check) fn received(&self) -> Vec<u8> {
        self.stream.state().recorded.clone()
    }

    /// Sets what the exchange reads next, such as `the greeting`, for the text of a failure.
    pub(in crate::check) const fn waiting_for(&mut self, what: &'static str) {
        self.awaited = Some(what);
    }

    /// Sets the failure that is reported instead of a timeout.
    pub(in crate::check) fn on_timeout(&mut self, failure: Failure) {
        self.timeout_failure = Some(failure);
    }

    /// Sets the command that is sent before the connection is closed.
    pub(in crate::check) fn quit_with(&mut self, command: &[u8]) {
        self.quit = command.to_vec();
    }

    /// The time until the deadline.
    pub(in crate::check) fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(clock::tokio_now())
    }

    /// How long a check that has succeeded waits for an error that the server may still send.
    pub(in crate::check) fn grace_period(&self) -> Duration {
        GRACE_PERIOD.min(self.remaining() / 4)
    }

    /// Excludes everything that follows from the latency.
    pub(in crate::check) fn stop_latency(&mut self) {
        self.latency = Some(self.watch.elapsed());
    }

    /// Server text for a reason: masked, escaped, truncated and in backticks.
    pub(in crate::check) fn quote(&self, text: &[u8]) -> String {
        protocol::quote_bytes(text, QUOTED_MAX, &self.trace.secrets)
    }

    /// The failure for a reply that does not belong to the protocol.
    pub(in crate::check) fn unexpected(&self, expected: &str, received: &[u8]) -> Failure {
        let text = format!("expected {expected}, received {}", self.quote(received));
        self.invalid_reply(text)
    }

    /// A failure with the target's reason code, and a hint if the server uses another protocol.
    pub(in crate::check) fn invalid_reply(&self, text: String) -> Failure {
        let hint = match Protocol::of(&self.received()) {
            Protocol::Tls if !self.is_tls() => self.target.enable_tls_hint,
            Protocol::Http1 | Protocol::Http2 => "this port serves HTTP; check the port number",
            Protocol::Tls | Protocol::Unknown => "",
        };
        Failure::down(self.target.code, text).with_hint(hint)
    }

    /// The failure for a connection that was closed, broke or reached the read limit.
    pub(in crate::check) fn stream_failure(&self) -> Option<Failure> {
        let end = self.stream.state().end.clone()?;
        Some(match end {
            End::Closed => self.closed(),
            End::LimitReached => self.invalid_reply(format!(
                "the server sent {} KiB without completing {}{}",
                self.target.read_limit / 1024,
                self.awaited.unwrap_or("its response"),
                self.quote_buffered()
            )),
            End::Broken(failure) => failure,
        })
    }

    pub(in crate::check) fn is_at_read_limit(&self) -> bool {
        matches!(self.stream.state().end, Some(End::LimitReached))
    }

    /// Whether the check failed because the server ended the connection before sending data or
    /// completing a TLS handshake. Many servers do that if a client uses the wrong transport.
    pub(in crate::check) fn was_dropped(&self, code: ReasonCode) -> bool {
        [self.target.code, ReasonCode::TcpReset].contains(&code)
            && !self.is_tls()
            && self.received().is_empty()
    }

    fn closed(&self) -> Failure {
        let when = match self.awaited {
            Some(what) => format!("before sending {what}"),
            None if self.received().is_empty() => "without a response".to_owned(),
            None => "before the response was complete".to_owned(),
        };
        let received = self.quote_buffered();
        self.invalid_reply(format!("the server closed the connection {when}{received}"))
    }

    /// An incomplete reply of a text protocol, as the end of a reason.
    fn quote_buffered(&self) -> String {
        match self.target.is_text && !self.buffer.is_empty() {
            true => format!("; received {}", self.quote(&self.buffer)),
            false => String::new(),
        }
    }

    fn disconnect(&mut self) {
        self.stream = Stream::unconnected(self.target.read_limit);
        self.buffer.clear();
        self.quit.clear();
        self.upgrade = Duration::ZERO;
    }

    fn begin_exchange(&mut self) {
        if !matches!(self.trace.phase(), Phase::FirstByte | Phase::Transfer) {
            self.trace.enter(Phase::FirstByte);
        }
    }

    /// Ends the first-byte phase if a byte has arrived, possibly through another handle.
    fn record_first_byte(&mut self) {
        let first_byte = self.stream.state().first_byte;
        if self.trace.phase() == Phase::FirstByte && first_byte.is_some() {
            self.trace.phases.first_byte = first_byte;
            self.trace.enter(Phase::Transfer);
        }
    }
}
