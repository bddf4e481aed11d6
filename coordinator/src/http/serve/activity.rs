//! Tracks when a connection last started a request or made progress on a response.
//!
//! Bytes are not enough, because an idle or stalled HTTP/2 client may still send keepalives.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body, Frame, SizeHint};
use tokio::time::{Instant, sleep_until};
use vigilmon_runtime::clock::tokio_now;

/// The time of a connection's last request start, response frame or response end.
#[derive(Clone)]
pub(super) struct Activity(Arc<Inner>);

struct Inner {
    accepted: Instant,
    /// Milliseconds since `accepted`. Zero before the first request.
    last: AtomicU64,
}

impl Activity {
    pub(super) fn new() -> Self {
        Self(Arc::new(Inner {
            accepted: tokio_now(),
            last: AtomicU64::new(0),
        }))
    }

    pub(super) fn touch(&self) {
        let after = self.0.accepted.elapsed().as_millis();
        let after = u64::try_from(after).unwrap_or(u64::MAX).max(1);
        self.0.last.store(after, Ordering::Relaxed);
    }

    pub(super) fn accepted(&self) -> Instant {
        self.0.accepted
    }

    pub(super) fn had_request(&self) -> bool {
        self.0.last.load(Ordering::Relaxed) > 0
    }

    /// Waits until there has been no activity for `duration`.
    pub(super) async fn inactive_for(&self, duration: Duration) {
        loop {
            let last = Duration::from_millis(self.0.last.load(Ordering::Relaxed));
            let until = self.0.accepted + last + duration;
            if until <= tokio_now() {
                return;
            }
            sleep_until(until).await;
        }
    }
}

/// A response body that records each frame as activity.
pub(super) struct TrackedBody<B> {
    inner: B,
    activity: Activity,
}

impl<B> TrackedBody<B> {
    pub(super) const fn new(inner: B, activity: Activity) -> Self {
        Self { inner, activity }
    }
}

impl<B: Body + Unpin> Body for TrackedBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(context));
        self.activity.touch();
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl<B> Drop for TrackedBody<B> {
    fn drop(&mut self) {
        self.activity.touch();
    }
}
