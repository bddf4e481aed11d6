//! The event stream.
//!
//! A cursor contains the store epoch, the commit and the position in it. Commits are numbered again
//! after a restore, so the epoch keeps an old cursor from matching a new commit.

use std::collections::VecDeque;
use std::time::Duration;

use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use vigilmon_common::id::Epoch;
use vigilmon_engine::engine::{StreamPermit, WatchError, Watcher};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_store::{CommitNo, EventRecord, PendingId};

use super::{ApiError, Result, Streaming, Viewer};

/// The cursor that starts at the oldest retained event.
const OLDEST: &str = "oldest";
/// How often an idle stream checks that its token is still valid.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn watch(ctx: &Viewer, request: v1::WatchRequest) -> Result<Streaming<v1::Event>> {
    let permit = ctx.open_stream()?;
    let epoch = ctx.epoch();
    let cursor = match (request.cursor.as_str(), read(&request.cursor, epoch)) {
        ("", _) => None,
        (OLDEST, _) => Some(ctx.oldest_cursor().await?),
        (_, Some(cursor)) => Some(cursor),
        (_, None) => {
            return Err(ApiError::CursorOutOfRange {
                message: "the cursor is not valid for this coordinator's events".to_owned(),
                oldest: write(ctx.oldest_cursor().await?, epoch),
            });
        }
    };
    let watcher = ctx
        .watch(cursor)
        .await
        .map_err(|error| api_error(error, epoch))?;
    let cursor = Some(write(watcher.cursor(), epoch));
    let subscription = Subscription {
        ctx: ctx.clone(),
        watcher,
        ready: VecDeque::new(),
        _permit: permit,
    };
    let events = stream::try_unfold(subscription, |mut subscription| async {
        Ok(Some((subscription.next().await?, subscription)))
    });
    let messages = events.boxed();
    Ok(Streaming { messages, cursor })
}

struct Subscription {
    ctx: Viewer,
    watcher: Watcher,
    ready: VecDeque<EventRecord>,
    _permit: StreamPermit,
}

impl Subscription {
    async fn next(&mut self) -> Result<v1::Event> {
        loop {
            self.ctx.reauthenticate()?;
            self.ctx.require_project()?;
            let epoch = self.ctx.epoch();
            if let Some(event) = self.ready.pop_front() {
                return Ok(to_wire(event, epoch));
            }
            tokio::select! {
                () = self.ctx.stop().cancelled_owned() => {
                    return Err(ApiError::Unavailable("the coordinator is stopping".to_owned()));
                }
                found = self.watcher.next() => {
                    self.ready.extend(found.map_err(|error| api_error(error, epoch))?);
                }
                () = tokio::time::sleep(TOKEN_CHECK_INTERVAL) => {}
            }
        }
    }
}

fn api_error(error: WatchError, epoch: Epoch) -> ApiError {
    let message = error.to_string();
    match error {
        WatchError::TooOld { oldest: at } | WatchError::Unknown { newest: at } => {
            let oldest = write(at, epoch);
            ApiError::CursorOutOfRange { message, oldest }
        }
        WatchError::TooMany => ApiError::Exhausted(message),
        WatchError::Store(failed) => failed.into(),
    }
}

fn to_wire(event: EventRecord, epoch: Epoch) -> v1::Event {
    v1::Event {
        cursor: write(event.cursor, epoch),
        r#type: event.event,
        time: Some(timestamp(event.at)),
        data: event.data,
    }
}

fn epoch_prefix(epoch: Epoch) -> String {
    let [.., a, b, c, d] = *epoch.as_bytes();
    HEXLOWER.encode(&[a, b, c, d])
}

fn write(cursor: PendingId, epoch: Epoch) -> String {
    format!(
        "{}-{}-{}",
        epoch_prefix(epoch),
        cursor.commit.0,
        cursor.place
    )
}

fn read(text: &str, epoch: Epoch) -> Option<PendingId> {
    let (commit, place) = text
        .strip_prefix(&epoch_prefix(epoch))?
        .strip_prefix('-')?
        .split_once('-')?;
    Some(PendingId {
        commit: CommitNo(commit.parse().ok()?),
        place: place.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_read_back_in_the_same_epoch_only() {
        let (one, other) = (Epoch::from_bytes([1; 16]), Epoch::from_bytes([2; 16]));
        let cursor = PendingId::end_of(CommitNo(7));
        assert_eq!(read(&write(cursor, one), one), Some(cursor));
        assert_eq!(read(&write(cursor, one), other), None);
        for bad in ["", "x", "01010101", "01010101-7", "01010101-7-x"] {
            assert_eq!(read(bad, one), None, "{bad}");
        }
    }
}
