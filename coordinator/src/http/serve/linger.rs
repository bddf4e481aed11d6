//! Discards the rest of a request body after an early response, such as 401 or 413.
//!
//! Closing an HTTP/1 connection with unread data resets it. A client that sends its whole body before
//! it reads would then see a broken pipe instead of the error response.

use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Frame, SizeHint};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The connection closes if discarding takes longer than this, or if the client pauses for longer.
const TOTAL_MAX: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A request body that passes its unread rest to [`discard`] when it is dropped.
pub(super) struct Lingering {
    pub(super) body: Body,
    pub(super) unread: mpsc::Sender<Body>,
}

impl HttpBody for Lingering {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if !matches!(frame, Some(Ok(_))) {
            self.body = Body::empty();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        if !self.body.is_end_stream() {
            let _ = self.unread.try_send(mem::take(&mut self.body));
        }
    }
}

/// Discards the unread bodies of one connection.
pub(super) async fn discard(mut unread: mpsc::Receiver<Body>) -> ! {
    while let Some(mut body) = unread.recv().await {
        let rest = async { while let Ok(Some(Ok(_))) = timeout(PAUSE_MAX, body.frame()).await {} };
        let _ = timeout(TOTAL_MAX, rest).await;
    }
    std::future::pending().await
}
