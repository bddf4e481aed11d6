//! A stream wrapper that lets pings outlive a client's disconnect, and enforces idle timeouts.
//!
//! The server normally cancels a request when its client closes the connection, but a ping must
//! count even then. While pings are in flight, only they are notified of the end of the stream, and
//! stop waiting for their bodies. The server sees it once the responses are ready, so a client that
//! only half-closed still receives them.
//!
//! Reads and writes fail after too long without I/O, which frees the connection slot. Before the
//! first request, trickled bytes do not extend the timeout.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep_until};
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_runtime::clock::tokio_now;

use super::activity::Activity;
use super::{HEADER_TIMEOUT, IDLE_MAX};

/// The in-flight pings of a connection.
#[derive(Clone, Default)]
pub(in crate::http) struct ActivePings(Arc<Inner>);

#[derive(Default)]
struct Inner {
    pings: AtomicUsize,
    ended: Notify,
}

/// A guard that marks one ping as in flight.
pub(in crate::http) struct Ping(ActivePings);

impl ActivePings {
    /// Registers a ping whose headers were read.
    pub(in crate::http) fn begin(&self) -> Ping {
        self.0.pings.fetch_add(1, Ordering::Relaxed);
        Ping(self.clone())
    }

    fn is_any(&self) -> bool {
        self.0.pings.load(Ordering::Relaxed) > 0
    }
}

impl Ping {
    /// Waits until the client stops sending.
    pub(in crate::http) async fn ended(&self) {
        self.0.0.ended.notified().await;
    }
}

impl Drop for Ping {
    fn drop(&mut self) {
        self.0.0.pings.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(super) struct PingConnection<S> {
    inner: S,
    active_pings: ActivePings,
    activity: Activity,
    counters: Arc<HttpMetrics>,
    /// When a byte was last read or written.
    last: Instant,
    /// Fires no later than the current deadline.
    timer: Pin<Box<Sleep>>,
}

impl<S> PingConnection<S> {
    pub(super) fn new(
        inner: S,
        active_pings: ActivePings,
        (activity, counters): (Activity, Arc<HttpMetrics>),
    ) -> Self {
        let accepted = activity.accepted();
        Self {
            inner,
            active_pings,
            activity,
            counters,
            last: accepted,
            timer: Box::pin(sleep_until(accepted + HEADER_TIMEOUT)),
        }
    }

    /// Polls the timeout while the stream is pending.
    fn poll_timeout(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            let (until, counter) = match self.activity.had_request() {
                true => (self.last + IDLE_MAX, &self.counters.silent),
                false => (
                    self.activity.accepted() + HEADER_TIMEOUT,
                    &self.counters.late,
                ),
            };
            if until <= tokio_now() {
                counter.inc();
                return Poll::Ready(io::ErrorKind::TimedOut.into());
            }
            ready!(self.timer.as_mut().poll(context));
            self.timer.as_mut().reset(until);
        }
    }

    /// Returns the result of a write, or a timeout error if it has been pending for too long.
    fn with_timeout<T>(
        &mut self,
        result: Poll<io::Result<T>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if result.is_pending() {
            return self.poll_timeout(context).map(Err);
        }
        result
    }

    /// Like `with_timeout`, but also records written bytes as I/O.
    fn written(
        &mut self,
        result: Poll<io::Result<usize>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if matches!(result, Poll::Ready(Ok(1..))) {
            self.last = tokio_now();
        }
        self.with_timeout(result, context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PingConnection<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        let Poll::Ready(read) = Pin::new(&mut self.inner).poll_read(context, into) else {
            return self.poll_timeout(context).map(Err);
        };
        if into.filled().len() > before {
            self.last = tokio_now();
        }
        let ended = read.is_err() || (into.filled().len() == before && into.remaining() > 0);
        if ended && self.active_pings.is_any() {
            self.active_pings.0.ended.notify_one();
            // The reading task also produces the response. It is woken then, and reads again.
            return Poll::Pending;
        }
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PingConnection<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.inner).poll_write(context, bytes);
        self.written(result, context)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.inner).poll_flush(context);
        self.with_timeout(result, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.inner).poll_shutdown(context);
        self.with_timeout(result, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.inner).poll_write_vectored(context, parts);
        self.written(result, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::poll;
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn eof_is_deferred_until_no_ping_is_in_flight() {
        let active_pings = ActivePings::default();
        let activity = (Activity::new(), Arc::default());
        let mut connection = PingConnection::new(&b"ab"[..], active_pings.clone(), activity);
        let mut two = [0; 2];
        let ping = active_pings.begin();
        connection.read_exact(&mut two).await.unwrap();
        assert_eq!(&two, b"ab", "available data is read immediately");
        let mut rest = Vec::new();
        {
            let mut end = std::pin::pin!(connection.read_to_end(&mut rest));
            assert!(poll!(&mut end).is_pending());
            ping.ended().await;
            drop(ping);
            assert_eq!(end.await.unwrap(), 0);
        }
    }
}
