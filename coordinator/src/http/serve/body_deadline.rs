//! A deadline for request bodies. A client that trickles bytes is never idle, and could otherwise
//! hold its connection indefinitely.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use prometheus_client::metrics::counter::Counter;
use tokio::time::{Instant, Sleep, sleep_until};
use vigilmon_runtime::clock::tokio_now;

use super::BODY_TIMEOUT;

pub(super) struct BodyDeadline {
    inner: Incoming,
    until: Instant,
    /// Created lazily, because most bodies are available immediately.
    timer: Option<Pin<Box<Sleep>>>,
    /// Counts the bodies that timed out.
    timeouts: Counter,
}

impl BodyDeadline {
    /// Starts the deadline. Call this right after reading the headers.
    pub(super) fn new(inner: Incoming, timeouts: Counter) -> Self {
        Self {
            inner,
            until: tokio_now() + BODY_TIMEOUT,
            timer: None,
            timeouts,
        }
    }

    fn cut_off(&self) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        self.timeouts.inc();
        Poll::Ready(Some(Err(io::ErrorKind::TimedOut.into())))
    }
}

impl Body for BodyDeadline {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        if tokio_now() >= self.until {
            return self.cut_off();
        }
        if let Poll::Ready(frame) = Pin::new(&mut self.inner).poll_frame(context) {
            return Poll::Ready(frame.map(|frame| frame.map_err(io::Error::other)));
        }
        let until = self.until;
        let timer = self
            .timer
            .get_or_insert_with(|| Box::pin(sleep_until(until)));
        ready!(timer.as_mut().poll(context));
        self.cut_off()
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
