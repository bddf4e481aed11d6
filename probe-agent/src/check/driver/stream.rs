//! The connection of a check: plain or TLS, with a limit on what is read.
//!
//! A [`Stream`] is a handle, because protocol libraries take ownership of their stream. The session
//! keeps another handle, to find out why the library failed and to close the connection.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use parking_lot::{Mutex, MutexGuard};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_runtime::clock::Stopwatch;

use crate::check::failure::{self, Failure};

/// How many of the first bytes are kept. This exceeds an excerpt, so that a secret at the end of
/// the excerpt is recognized.
pub(super) const RECORDED_MAX: usize = 4 * 1024;

/// A handle to the connection of a check.
pub(in crate::check) struct Stream {
    shared: Arc<Mutex<State>>,
    /// Bytes that the session read but did not consume. They are returned first.
    unread: Bytes,
}

pub(super) enum Transport {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// Why nothing more can be read.
#[derive(Clone)]
pub(super) enum End {
    Closed,
    LimitReached,
    Broken(Failure),
}

pub(super) struct State {
    /// `None` before connecting and during a TLS handshake.
    pub(super) transport: Option<Transport>,
    /// How many more bytes may be read.
    pub(super) remaining: usize,
    /// The first bytes received.
    pub(super) recorded: Vec<u8>,
    /// Runs from when the connection is ready for the exchange.
    pub(super) watch: Stopwatch,
    /// When the first byte arrived, by `watch`.
    pub(super) first_byte: Option<Duration>,
    pub(super) end: Option<End>,
}

trait Duplex: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Duplex for T {}

impl Stream {
    pub(super) fn unconnected(read_limit: usize) -> Self {
        let state = State {
            transport: None,
            remaining: read_limit,
            recorded: Vec::new(),
            watch: Stopwatch::start(),
            first_byte: None,
            end: None,
        };
        Self {
            shared: Arc::new(Mutex::new(state)),
            unread: Bytes::new(),
        }
    }

    /// Another handle, which returns `unread` before it reads from the connection.
    pub(super) fn share(&self, unread: Bytes) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            unread,
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.shared.lock()
    }
}

impl State {
    fn io(&mut self) -> io::Result<Pin<&mut dyn Duplex>> {
        let transport: &mut dyn Duplex = match &mut self.transport {
            Some(Transport::Plain(tcp)) => tcp,
            Some(Transport::Tls(tls)) => tls.as_mut(),
            None => return Err(io::ErrorKind::NotConnected.into()),
        };
        Ok(Pin::new(transport))
    }

    /// Counts and records bytes from the server.
    fn record(&mut self, received: &[u8]) {
        self.first_byte = self.first_byte.or(Some(self.watch.elapsed()));
        self.remaining = self.remaining.saturating_sub(received.len());
        let room = RECORDED_MAX - self.recorded.len();
        self.recorded.extend(received.iter().take(room));
    }

    fn read_failed(&self, error: &io::Error) -> End {
        match (error.kind(), self.first_byte) {
            // Many servers close a TLS connection without close_notify.
            (io::ErrorKind::UnexpectedEof, _) => End::Closed,
            (_, None) => End::Broken(broken(error, "before a response was received")),
            (_, Some(_)) => End::Broken(broken(error, "before the response was complete")),
        }
    }
}

/// Like [`failure::broken`], for a protocol other than HTTP.
pub(super) fn broken(error: &io::Error, doing: &str) -> Failure {
    let failure = failure::broken(error, doing);
    match failure.outcome.reason() {
        Some(reason) if reason.code == ReasonCode::HttpProtocol => {
            Failure::down(ReasonCode::TcpReset, reason.text.as_str())
        }
        Some(_) | None => failure,
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.unread.is_empty() || buffer.remaining() == 0 {
            let length = self.unread.len().min(buffer.remaining());
            buffer.put_slice(&self.unread[..length]);
            self.unread.advance(length);
            return Poll::Ready(Ok(()));
        }
        let mut state = self.state();
        if state.remaining == 0 {
            state.end = Some(End::LimitReached);
            return Poll::Ready(Err(io::Error::other("read limit reached")));
        }
        let room = state.remaining.min(buffer.remaining());
        let mut limited = ReadBuf::new(buffer.initialize_unfilled_to(room));
        if let Err(error) = ready!(state.io()?.poll_read(context, &mut limited)) {
            state.end = Some(state.read_failed(&error));
            return Poll::Ready(Err(error));
        }
        let length = limited.filled().len();
        if length == 0 {
            state.end.get_or_insert(End::Closed);
        } else {
            state.record(limited.filled());
        }
        buffer.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut state = self.state();
        let written = ready!(state.io()?.poll_write(context, bytes));
        if let Err(error) = &written {
            let end = End::Broken(broken(error, "while sending data"));
            state.end.get_or_insert(end);
        }
        Poll::Ready(written)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.state().io()?.poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.state().io()?.poll_shutdown(context)
    }
}
