//! The connection that hyper reads an HTTP/1 response from.
//!
//! It passes the response through the [`Normalizer`], and holds it back until the request has been
//! sent: some devices respond as soon as a client connects, which hyper treats as an error.

mod normalizer;
pub(crate) mod parking;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker, ready};

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(in crate::check) use self::normalizer::{
    HEADER_LINES_MAX, HEADERS_MAX, Malformed, NORMALIZED_LINES_MAX, Normalizer,
};

pub(crate) struct Http1Stream<S> {
    stream: S,
    normalizer: Normalizer,
    /// Returned after the output that precedes it.
    error: Option<Malformed>,
    is_closed: bool,
    is_request_sent: bool,
    /// The reader that waits for the request to be sent.
    reader: Option<Waker>,
    has_received: Arc<AtomicBool>,
}

impl<S> Http1Stream<S> {
    /// `has_received` is set when the first byte arrives.
    pub(crate) fn new(stream: S, is_head_request: bool, has_received: Arc<AtomicBool>) -> Self {
        Self {
            stream,
            normalizer: Normalizer::new(is_head_request),
            error: None,
            is_closed: false,
            is_request_sent: false,
            reader: None,
            has_received,
        }
    }

    fn wrote(&mut self, written: io::Result<usize>) -> Poll<io::Result<usize>> {
        self.is_request_sent = true;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Poll::Ready(written)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Http1Stream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.normalizer.output.is_empty() && this.error.is_none() && !this.is_closed {
            let start = buffer.filled().len();
            match ready!(Pin::new(&mut this.stream).poll_read(context, buffer)) {
                Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                    return Poll::Ready(Err(error));
                }
                // Many servers omit TLS `close_notify`. The framing shows whether the body is complete.
                Ok(()) | Err(_) => {}
            }
            if this.normalizer.is_transparent() {
                return Poll::Ready(Ok(()));
            }
            let received = &buffer.filled()[start..];
            this.is_closed = received.is_empty();
            this.error = if this.is_closed {
                this.normalizer.finish().err()
            } else {
                this.has_received.store(true, Ordering::Relaxed);
                this.normalizer.push(received).err()
            };
            buffer.set_filled(start);
        }
        if !this.is_request_sent {
            this.reader = Some(context.waker().clone());
            return Poll::Pending;
        }
        let output = &mut this.normalizer.output;
        if let Some(error) = this.error.as_ref().filter(|_| output.is_empty()) {
            return Poll::Ready(Err(io::Error::other(error.clone())));
        }
        let length = output.len().min(buffer.remaining());
        buffer.put_slice(&output[..length]);
        output.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Http1Stream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes));
        self.wrote(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(context, pieces));
        self.wrote(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
