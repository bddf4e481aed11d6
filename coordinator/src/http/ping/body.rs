//! Reads ping bodies, keeping the beginning and the end and discarding the middle.
//!
//! A ping counts even if its body is too long, too slow or cut off. Reading therefore never fails,
//! and returns what was received.

use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;

use bytes::{Buf, Bytes};
use futures_util::future::{Either, select};
use http_body_util::BodyExt;
use hyper::body::Body;
use tokio::time::sleep;
use vigilmon_common::heartbeat::{BODY_KEPT_MAX, without_ping_secret};
use vigilmon_common::text;

/// The time allowed for the body after the headers. A ping can delay a heartbeat deadline by this
/// long.
pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(5);
/// The connection is closed after this many bytes. The limit is high, because some clients read the
/// response only after sending everything.
pub(super) const BODY_READ_MAX: u64 = 16 << 20;

/// How much of a body's beginning is held, in bytes. This is more than is stored, so that most
/// reports that contain a log can be parsed completely.
pub(super) const REPORT_MAX: usize = 64 << 10;
/// How much of a body's end is held, in bytes. UTF-16 can shrink to half its size in UTF-8.
const END_MAX: usize = 2 * BODY_KEPT_MAX;

#[derive(Debug, Default, Eq, PartialEq)]
pub(super) struct ReceivedBody {
    /// The first [`REPORT_MAX`] bytes, followed by the last [`END_MAX`] bytes of the rest.
    pub(super) held: Bytes,
    /// The number of bytes read.
    pub(super) size: u64,
    /// Whether the body was read to its end.
    pub(super) is_complete: bool,
}

impl ReceivedBody {
    /// Converts UTF-16 with a BOM, which Windows PowerShell writes. The declared charset is ignored,
    /// because a wrong one could turn a failure into a success.
    pub(super) fn into_utf8(self) -> Self {
        match text::from_utf16(&self.held) {
            Some(text) => self.with_held(text.into()),
            None => self,
        }
    }

    /// Masks the ping's own token or key.
    pub(super) fn without_secret(self, secret: &str) -> Self {
        let masked = without_ping_secret(&self.held, secret);
        self.with_held(masked.into())
    }

    fn with_held(mut self, held: Bytes) -> Self {
        // A size above the limit marks an unread rest, so the change must not cross it.
        if self.size <= BODY_READ_MAX {
            let size = self.size - self.held.len() as u64 + held.len() as u64;
            self.size = size.min(BODY_READ_MAX);
        }
        Self { held, ..self }
    }
}

/// Reads a body until it ends, a limit is reached, or `ended` resolves and no data is ready.
pub(super) async fn read<B>(body: B, ended: impl Future<Output = ()>) -> ReceivedBody
where
    B: Body<Data = Bytes> + Unpin,
{
    let (mut start, mut end) = (Vec::new(), VecDeque::<u8>::new());
    let keep = |data: &[u8]| {
        let (first, rest) = data.split_at(data.len().min(REPORT_MAX - start.len()));
        start.extend_from_slice(first);
        end.extend(&rest[rest.len().saturating_sub(END_MAX)..]);
        end.drain(..end.len().saturating_sub(END_MAX));
    };
    let (size, is_complete) = read_chunks(body, ended, keep).await;
    start.extend(end);
    ReceivedBody {
        held: start.into(),
        size,
        is_complete,
    }
}

/// Discards a body within the same limits. Returns whether its end was reached.
pub(super) async fn drain<B>(body: B, ended: impl Future<Output = ()>) -> bool
where
    B: Body<Data = Bytes> + Unpin,
{
    let (_, is_complete) = read_chunks(body, ended, |_| {}).await;
    is_complete
}

/// Passes each chunk to the callback. Returns the number of bytes and whether the end was reached.
async fn read_chunks<B>(
    mut body: B,
    ended: impl Future<Output = ()>,
    mut hand_on: impl FnMut(&[u8]),
) -> (u64, bool)
where
    B: Body<Data = Bytes> + Unpin,
{
    if body.is_end_stream() {
        return (0, true);
    }
    let (ended, deadline) = (pin!(ended), pin!(sleep(BODY_TIMEOUT)));
    let mut stop = select(ended, deadline);
    let mut size = 0;
    let is_complete = loop {
        let Either::Left((next, _)) = select(body.frame(), &mut stop).await else {
            break false;
        };
        let frame = match next {
            Some(Ok(frame)) => frame,
            Some(Err(_)) => break false,
            None => break true,
        };
        let Ok(data) = frame.into_data() else {
            continue;
        };
        hand_on(&data);
        size += u64::try_from(data.remaining()).unwrap_or(u64::MAX);
        if size > BODY_READ_MAX {
            break false;
        }
    };
    (size, is_complete)
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;
    use futures_util::stream::{self, StreamExt};
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use tokio::time::timeout;

    use super::*;

    fn frame(data: Vec<u8>) -> Result<Frame<Bytes>, &'static str> {
        Ok(Frame::data(data.into()))
    }

    #[tokio::test]
    async fn both_ends_are_held_and_every_byte_is_counted() {
        let empty = http_body_util::Empty::<Bytes>::new();
        let nothing = read(empty, pending()).await;
        assert_eq!((nothing.size, nothing.is_complete), (0, true));
        let parts = stream::iter([
            frame(vec![1; REPORT_MAX - 1]),
            frame(vec![2; 25_000]),
            frame(vec![3; 2]),
        ]);
        let long = read(StreamBody::new(parts), pending()).await;
        assert_eq!(
            (long.held.len(), long.size, long.is_complete),
            (REPORT_MAX + END_MAX, 90_537, true)
        );
        assert_eq!(long.held[REPORT_MAX - 2..REPORT_MAX], [1, 2]);
        assert!(long.held.ends_with(&[2, 3, 3]));
    }

    #[tokio::test]
    async fn an_endless_body_is_abandoned() {
        let parts = stream::repeat_with(|| Ok::<_, !>(Frame::data(vec![0; 1 << 20].into())));
        let endless = read(StreamBody::new(parts.clone()), pending()).await;
        assert!(!endless.is_complete && endless.size <= BODY_READ_MAX + (1 << 20));
        assert!(!drain(StreamBody::new(parts), pending()).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_body_returns_what_was_received() {
        let half = || stream::iter([frame(b"half".to_vec())]);
        let slow = || StreamBody::new(half().chain(stream::pending()));
        let early = timeout(
            BODY_TIMEOUT - Duration::from_millis(1),
            read(slow(), pending()),
        );
        assert!(early.await.is_err(), "the read continues until the timeout");
        let late = timeout(BODY_TIMEOUT * 2, read(slow(), pending())).await;
        let ended = read(slow(), ready(())).now_or_never();
        let cut = StreamBody::new(half().chain(stream::iter([Err("gone")])));
        let cut = read(cut, pending()).await;
        for read in [
            late.expect("the read finishes before the timeout"),
            ended.expect("the read finishes immediately"),
            cut,
        ] {
            assert_eq!(
                (&*read.held, read.size, read.is_complete),
                (&b"half"[..], 4, false)
            );
        }
    }
}
