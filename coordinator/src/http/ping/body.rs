//! Ping bodies: the beginning and the end are held in memory, and the middle is discarded.
//!
//! A ping counts whatever its body is, and whatever becomes of it: too long, too slow, cut off by a
//! client that went away. So nothing here fails; what was read is what there is.

use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;

use bytes::{Buf, Bytes};
use futures_util::future::{Either, select};
use http_body_util::BodyExt;
use hyper::body::Body;
use tokio::time::sleep;
use vigilmon_common::heartbeat::BODY_KEPT_MAX;

/// How long a body may take from the head of its request: so long a deadline may wait for a ping.
pub(super) const BODY_WITHIN: Duration = Duration::from_secs(5);
/// So much of a body is read, so that clients which send without looking get their answer; then
/// the connection ends.
pub(super) const BODY_READ_MAX: u64 = 16 << 20;

/// How much of a body's beginning is held, in bytes. This is more than is stored, so that most
/// reports that contain a log can be parsed completely.
pub(super) const REPORT_MAX: usize = 64 << 10;

/// What came of a body.
#[derive(Debug, Default, Eq, PartialEq)]
pub(super) struct Read {
    /// The first [`REPORT_MAX`] bytes, followed by the last [`BODY_KEPT_MAX`] bytes of the rest.
    pub(super) held: Bytes,
    /// How much of it was read.
    pub(super) size: u64,
    /// Whether that was all of it.
    pub(super) whole: bool,
}

/// Reads a body until its end or its bounds, or until no more of it is there and `ended` says that
/// none will be.
pub(super) async fn read<B>(body: B, ended: impl Future<Output = ()>) -> Read
where
    B: Body<Data = Bytes> + Unpin,
{
    let (mut start, mut end) = (Vec::new(), VecDeque::<u8>::new());
    let keep = |data: &[u8]| {
        let (first, rest) = data.split_at(data.len().min(REPORT_MAX - start.len()));
        start.extend_from_slice(first);
        end.extend(&rest[rest.len().saturating_sub(BODY_KEPT_MAX)..]);
        end.drain(..end.len().saturating_sub(BODY_KEPT_MAX));
    };
    let (size, whole) = parts(body, ended, keep).await;
    start.extend(end);
    Read {
        held: start.into(),
        size,
        whole,
    }
}

/// Reads a body as far, and keeps nothing; whether that was all of it.
pub(super) async fn let_go<B>(body: B, ended: impl Future<Output = ()>) -> bool
where
    B: Body<Data = Bytes> + Unpin,
{
    let (_, whole) = parts(body, ended, |_| {}).await;
    whole
}

/// Hands on what comes; how much that was, and whether it was all.
async fn parts<B>(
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
    let (ended, too_long) = (pin!(ended), pin!(sleep(BODY_WITHIN)));
    let mut enough = select(ended, too_long);
    let mut size = 0;
    let whole = loop {
        let Either::Left((next, _)) = select(body.frame(), &mut enough).await else {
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
    (size, whole)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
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
        assert_eq!((nothing.size, nothing.whole), (0, true));
        let parts = stream::iter([
            frame(vec![1; REPORT_MAX - 1]),
            frame(vec![2; 25_000]),
            frame(vec![3; 2]),
        ]);
        let long = read(StreamBody::new(parts), pending()).await;
        assert_eq!(
            (long.held.len(), long.size, long.whole),
            (REPORT_MAX + BODY_KEPT_MAX, 90_537, true)
        );
        assert_eq!(long.held[REPORT_MAX - 2..REPORT_MAX], [1, 2]);
        assert!(long.held.ends_with(&[2, 3, 3]));
    }

    #[tokio::test]
    async fn one_without_end_is_let_go() {
        let parts =
            stream::repeat_with(|| Ok::<_, Infallible>(Frame::data(vec![0; 1 << 20].into())));
        let endless = read(StreamBody::new(parts.clone()), pending()).await;
        assert!(!endless.whole && endless.size <= BODY_READ_MAX + (1 << 20));
        assert!(!let_go(StreamBody::new(parts), pending()).await);
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_stops_in_the_middle_is_what_came() {
        let half = || stream::iter([frame(b"half".to_vec())]);
        let slow = || StreamBody::new(half().chain(stream::pending()));
        let early = timeout(
            BODY_WITHIN - Duration::from_millis(1),
            read(slow(), pending()),
        );
        assert!(early.await.is_err(), "more may come");
        let late = timeout(BODY_WITHIN * 2, read(slow(), pending())).await;
        let ended = read(slow(), ready(())).now_or_never();
        let cut = StreamBody::new(half().chain(stream::iter([Err("gone")])));
        let cut = read(cut, pending()).await;
        for read in [late.expect("in time"), ended.expect("at once"), cut] {
            assert_eq!(
                (&*read.held, read.size, read.whole),
                (&b"half"[..], 4, false)
            );
        }
    }
}
