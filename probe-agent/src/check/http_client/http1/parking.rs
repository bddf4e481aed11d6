//! Lets a check wait for a slow response without a hyper connection, whose buffers take 25 kB.
//!
//! Once the request is sent and nothing has arrived for a while, the check drops the connection and keeps
//! the stream. When the response begins, a new connection reads it, and that one's request is discarded.

use std::io;
use std::pin::Pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

const PARK_AFTER: Duration = Duration::from_secs(1);
/// Enough to quote a response that is not HTTP, and far less than the read buffer of a new connection.
const FIRST_READ: usize = 256;

/// The progress of a stream that a connection has borrowed.
#[derive(Default)]
pub(crate) struct Progress {
    is_flushed: AtomicBool,
    has_input: AtomicBool,
}

impl Progress {
    /// Completes when the connection can be dropped without losing data.
    pub(crate) async fn idle(&self) {
        tokio::time::sleep(PARK_AFTER).await;
        if !self.is_flushed.load(Relaxed) || self.has_input.load(Relaxed) {
            std::future::pending::<()>().await;
        }
    }
}

pub(crate) struct Parkable<'a, S> {
    stream: S,
    progress: &'a Progress,
    was_parked: bool,
    /// The read that ended the wait, which is replayed.
    first_read: Option<io::Result<Vec<u8>>>,
}

impl<'a, S: AsyncRead + Unpin> Parkable<'a, S> {
    pub(crate) const fn new(stream: S, progress: &'a Progress) -> Self {
        Self {
            stream,
            progress,
            was_parked: false,
            first_read: None,
        }
    }

    /// Waits for the response. Later writes are discarded.
    pub(crate) async fn park(&mut self) {
        self.was_parked = true;
        let mut bytes = Vec::with_capacity(FIRST_READ);
        self.first_read = Some(self.stream.read_buf(&mut bytes).await.map(|_| bytes));
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Parkable<'_, S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = match self.first_read.take() {
            Some(read) => read.map(|bytes| buffer.put_slice(&bytes)),
            None => ready!(Pin::new(&mut self.stream).poll_read(context, buffer)),
        };
        self.progress.has_input.store(true, Relaxed);
        Poll::Ready(result)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Parkable<'_, S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.progress.is_flushed.store(false, Relaxed);
        match self.was_parked {
            true => Poll::Ready(Ok(bytes.len())),
            false => Pin::new(&mut self.stream).poll_write(context, bytes),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        self.progress.is_flushed.store(true, Relaxed);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use vigilmon_model::monitor::draft::HttpDraft;
    use vigilmon_model::outcome::Outcome;

    use super::*;
    use crate::check::tests::support::{check, contains, ok, read_request, serve};

    /// The server sends the first `early` bytes of its response immediately, and the rest after `delay`.
    async fn outcome(http: HttpDraft, response: Vec<u8>, early: usize, delay: Duration) -> Outcome {
        let (report, extra) = tokio::sync::watch::channel(None);
        let address = serve(move |mut stream| {
            read_request(&mut stream);
            stream.write_all(&response[..early]).unwrap();
            std::thread::sleep(delay);
            stream.write_all(&response[early..]).unwrap();
            let _ = stream.shutdown(std::net::Shutdown::Write);
            report.send_replace(Some(stream.read(&mut [0]).unwrap_or(0)));
        });
        let checked = check(&format!("http://{address}/"), http).await;
        let extra = *extra.clone().wait_for(Option::is_some).await.unwrap();
        assert_eq!(extra, Some(0), "the request is sent once");
        checked.outcome
    }

    #[tokio::test]
    async fn a_slow_response_has_the_same_outcome_as_a_fast_one() {
        let head = HttpDraft {
            method: Some("HEAD".to_owned()),
            ..HttpDraft::default()
        };
        for (http, response, early, is_up) in [
            (contains("ready"), ok("ready"), 0, true),
            (contains("ready"), ok("ready"), 5, true),
            (
                head,
                b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n".to_vec(),
                0,
                true,
            ),
            (contains("ready"), b"SSH-2.0\r\n".to_vec(), 0, false),
            (contains("ready"), Vec::new(), 0, false),
        ] {
            let fast = outcome(http.clone(), response.clone(), early, Duration::ZERO).await;
            assert_eq!(fast == Outcome::Up, is_up, "{fast:?}");
            assert_eq!(
                outcome(http, response, early, PARK_AFTER * 3 / 2).await,
                fast
            );
        }
    }
}
