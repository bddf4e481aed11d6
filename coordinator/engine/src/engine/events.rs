//! The event stream, which delivers transitions and warnings to watchers in commit order.
//!
//! An event is committed with the change that it describes, so a crash loses none. Its cursor is
//! the commit number and its index in that commit. Owners commit concurrently and may publish out
//! of order, so an event becomes visible only once all earlier commits are published. A watcher
//! that resumes from a cursor therefore misses nothing.
//!
//! Watchers pull events, so a slow watcher blocks nothing and needs no queue.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use vigilmon_common::id::ProjectId;
use vigilmon_common::notify::body::Body;
use vigilmon_store::{Change, CommitNo, EventRecord, HistoryRecord, PendingId, StoreError, Stores};

/// The number of events kept in memory. Watchers that lag further read from the stores.
const RECENT_MAX: usize = 4096;
/// Maximum number of events per read.
const BATCH_MAX: usize = 256;
/// Maximum number of concurrent watchers.
const WATCHERS_MAX: usize = 256;
/// How many of them are reserved for `default`.
const WATCHERS_RESERVED: usize = 32;

/// The store change for an event. Commit it with the change that the event describes.
pub(crate) fn change(project: ProjectId, body: Body) -> Change {
    Change::Record(HistoryRecord::Event(EventRecord {
        cursor: PendingId::START,
        at: body.timestamp,
        data: body.data.to_json(),
        event: body.event,
        project,
    }))
}

#[derive(Debug)]
struct Recent {
    events: BTreeMap<PendingId, EventRecord>,
    /// `events` contains every event after this cursor.
    since: PendingId,
    /// The newest commit with events.
    newest: CommitNo,
    /// For each in-flight commit, a commit number known to be below it.
    floors: BTreeMap<u64, CommitNo>,
    next: u64,
}

impl Recent {
    /// The cursor up to which all events are published.
    fn published_until(&self) -> PendingId {
        let floor = self.floors.values().copied().min();
        PendingId::end_of(floor.unwrap_or(self.newest).min(self.newest))
    }
}

/// Publishes committed events to watchers.
#[derive(Clone, Debug)]
pub(crate) struct Events {
    recent: Arc<Mutex<Recent>>,
    changed: watch::Sender<u64>,
    watchers: Arc<Semaphore>,
}

/// The events of an in-flight commit. Dropping this without `committed` blocks all later events,
/// which happens only when a store failure ends the process.
pub(crate) struct PendingEvents {
    publisher: Events,
    number: u64,
    events: Vec<EventRecord>,
}

impl Events {
    /// Starts after the state store's newest commit.
    pub(crate) fn new(newest: CommitNo) -> Self {
        let recent = Recent {
            events: BTreeMap::new(),
            since: PendingId::end_of(newest),
            newest,
            floors: BTreeMap::new(),
            next: 0,
        };
        Self {
            recent: Arc::new(Mutex::new(recent)),
            changed: watch::channel(0).0,
            watchers: Arc::new(Semaphore::new(WATCHERS_MAX)),
        }
    }

    /// Registers changes that are about to be committed. `None` if they contain no event.
    pub(crate) fn begin(&self, changes: &[Change]) -> Option<PendingEvents> {
        let mut events = Vec::new();
        for (place, change) in (0..).zip(changes) {
            if let Change::Record(HistoryRecord::Event(event)) = change {
                let mut event = event.clone();
                event.cursor.place = place;
                events.push(event);
            }
        }
        if events.is_empty() {
            return None;
        }
        let mut recent = self.recent.lock();
        let number = recent.next;
        recent.next += 1;
        let below = recent.newest;
        recent.floors.insert(number, below);
        Some(PendingEvents {
            publisher: self.clone(),
            number,
            events,
        })
    }

    /// The cursor after all published events.
    pub(crate) fn now(&self) -> PendingId {
        self.recent.lock().published_until()
    }

    /// The events after `cursor`, oldest first. If it is too old, `Err` has the cursor at which the
    /// in-memory events start.
    fn after(&self, cursor: PendingId) -> Result<Vec<EventRecord>, PendingId> {
        let recent = self.recent.lock();
        if cursor < recent.since {
            return Err(recent.since);
        }
        let published = recent.published_until();
        if cursor >= published {
            return Ok(Vec::new());
        }
        let later = (Bound::Excluded(cursor), Bound::Included(published));
        let later = recent.events.range(later);
        Ok(later.take(BATCH_MAX).map(|(_, e)| e.clone()).collect())
    }
}

impl PendingEvents {
    /// Publishes the events under their commit number.
    pub(crate) fn committed(self, commit: CommitNo) {
        let mut recent = self.publisher.recent.lock();
        recent.floors.remove(&self.number);
        recent.newest = recent.newest.max(commit);
        for mut event in self.events {
            event.cursor.commit = commit;
            recent.events.insert(event.cursor, event);
        }
        while recent.events.len() > RECENT_MAX
            && let Some((oldest, _)) = recent.events.pop_first()
        {
            recent.since = oldest;
        }
        drop(recent);
        self.publisher.changed.send_modify(|n| *n += 1);
    }
}

#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    /// Events after the cursor have expired.
    #[error("the events after this cursor are no longer retained")]
    TooOld {
        /// All events after this cursor are retained.
        oldest: PendingId,
    },
    /// The cursor is ahead of the newest event.
    #[error("no event has this cursor")]
    Unknown {
        /// The newest valid cursor.
        newest: PendingId,
    },
    /// The watcher limit is reached.
    #[error("the limit of {WATCHERS_MAX} event streams has been reached")]
    TooMany,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Returns each of one project's events after a cursor, once and in order.
pub struct Watcher {
    events: Events,
    stores: Stores,
    project: ProjectId,
    cursor: PendingId,
    changed: watch::Receiver<u64>,
    _permit: OwnedSemaphorePermit,
}

impl Watcher {
    /// Starts after `cursor`, or with the next event if `None`.
    pub(crate) async fn from(
        events: &Events,
        stores: &Stores,
        project: ProjectId,
        cursor: Option<PendingId>,
    ) -> Result<Self, WatchError> {
        let permit = Arc::clone(&events.watchers).try_acquire_owned();
        let permit = permit.map_err(|_| WatchError::TooMany)?;
        if !project.is_default() && events.watchers.available_permits() < WATCHERS_RESERVED {
            return Err(WatchError::TooMany);
        }
        let newest = events.now();
        let cursor = cursor.unwrap_or(newest);
        if cursor > newest {
            return Err(WatchError::Unknown { newest });
        }
        let watcher = Self {
            events: events.clone(),
            stores: stores.clone(),
            project,
            cursor,
            changed: events.changed.subscribe(),
            _permit: permit,
        };
        watcher.check_retained().await?;
        Ok(watcher)
    }

    /// The cursor of the last event read.
    #[must_use]
    pub const fn cursor(&self) -> PendingId {
        self.cursor
    }

    /// Waits for the next events. Cancel-safe.
    ///
    /// # Errors
    /// A store failed, or unread events have expired.
    pub async fn next(&mut self) -> Result<Vec<EventRecord>, WatchError> {
        loop {
            self.changed.mark_unchanged();
            let mut found = match self.events.after(self.cursor) {
                Ok(found) => found,
                Err(since) => {
                    self.check_retained().await?;
                    let stored = self.stores.events(self.cursor, BATCH_MAX).await?;
                    if stored.is_empty() {
                        self.cursor = since;
                        continue;
                    }
                    stored
                }
            };
            if let Some(last) = found.last() {
                self.cursor = last.cursor;
                found.retain(|event| event.project == self.project);
                if found.is_empty() {
                    continue;
                }
                return Ok(found);
            }
            // An error means that the engine has stopped, so no more events follow.
            if self.changed.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    async fn check_retained(&self) -> Result<(), WatchError> {
        let oldest = self.stores.history.events_dropped(self.project).await?;
        if self.cursor < oldest {
            return Err(WatchError::TooOld { oldest });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::id::Epoch;
    use vigilmon_common::time::Time;

    use super::*;
    use vigilmon_store::memory;

    fn event(n: i64) -> Change {
        Change::Record(HistoryRecord::Event(EventRecord {
            cursor: PendingId::START,
            at: Time::from_secs(n),
            event: "incident.opened".to_owned(),
            data: "{}".to_owned(),
            project: Default::default(),
        }))
    }

    async fn publish(events: &Events, stores: &Stores, n: i64) {
        let changes = vec![Change::SetRevision(1), event(n)];
        let in_flight = events.begin(&changes).unwrap();
        in_flight.committed(stores.state.commit(changes).await.unwrap());
    }

    fn seconds(events: &[EventRecord]) -> Vec<i64> {
        events.iter().map(|e| e.at.as_millis() / 1000).collect()
    }

    #[tokio::test]
    async fn events_become_visible_in_commit_order() {
        let stores = memory::stores(Epoch::from_bytes([1; 16]));
        let events = Events::new(CommitNo(0));
        let (slow, quick) = (vec![event(1)], vec![event(2)]);
        let first = events.begin(&slow).unwrap();
        let second = events.begin(&quick).unwrap();
        let of_first = stores.state.commit(slow).await.unwrap();
        second.committed(stores.state.commit(quick).await.unwrap());
        assert!(
            events
                .after(PendingId::end_of(CommitNo(0)))
                .unwrap()
                .is_empty()
        );
        first.committed(of_first);
        let both = events.after(PendingId::end_of(CommitNo(0))).unwrap();
        assert_eq!(seconds(&both), [1, 2]);
        assert!(events.begin(&[Change::SetRevision(1)]).is_none());
    }

    #[tokio::test]
    async fn a_watcher_resumes_from_its_cursor_after_a_restart_and_a_move_to_history() {
        let stores = memory::stores(Epoch::from_bytes([1; 16]));
        let events = Events::new(CommitNo(0));
        let mut watcher = Watcher::from(&events, &stores, ProjectId::DEFAULT, None)
            .await
            .unwrap();
        publish(&events, &stores, 1).await;
        publish(&events, &stores, 2).await;
        assert_eq!(seconds(&watcher.next().await.unwrap()), [1, 2]);
        let seen = watcher.cursor();
        publish(&events, &stores, 3).await;
        stores.settle().await.unwrap();
        publish(&events, &stores, 4).await;

        let newest = stores.state.load().await.unwrap().commit;
        let events = Events::new(newest);
        let mut watcher = Watcher::from(&events, &stores, ProjectId::DEFAULT, Some(seen))
            .await
            .unwrap();
        assert_eq!(seconds(&watcher.next().await.unwrap()), [3, 4]);
        publish(&events, &stores, 5).await;
        assert_eq!(seconds(&watcher.next().await.unwrap()), [5]);
        let mut all = Watcher::from(&events, &stores, ProjectId::DEFAULT, Some(PendingId::START))
            .await
            .unwrap();
        let mut found = all.next().await.unwrap();
        while found.len() < 5 {
            found.extend(all.next().await.unwrap());
        }
        assert_eq!(
            seconds(&found),
            [1, 2, 3, 4, 5],
            "each event is delivered once"
        );
    }

    #[tokio::test]
    async fn a_watcher_skips_any_number_of_events_of_other_projects() {
        let stores = memory::stores(Epoch::from_bytes([1; 16]));
        let (live, project) = (Events::new(CommitNo(0)), ProjectId::from_bytes([7; 16]));
        let mut changes = vec![event(1); 2 * BATCH_MAX + 1];
        let Some(Change::Record(HistoryRecord::Event(own))) = changes.last_mut() else {
            unreachable!()
        };
        (own.project, own.at) = (project, Time::from_secs(2));
        let in_flight = live.begin(&changes).unwrap();
        let commit = stores.state.commit(changes).await.unwrap();
        in_flight.committed(commit);
        for events in [live, Events::new(commit)] {
            let watcher = Watcher::from(&events, &stores, project, Some(PendingId::START));
            assert_eq!(seconds(&watcher.await.unwrap().next().await.unwrap()), [2]);
        }
    }

    #[tokio::test]
    async fn other_projects_cannot_use_up_the_streams_of_default() {
        let stores = memory::stores(Epoch::from_bytes([1; 16]));
        let events = Events::new(CommitNo(0));
        let mut open = Vec::new();
        for (project, total) in [
            (
                ProjectId::from_bytes([7; 16]),
                WATCHERS_MAX - WATCHERS_RESERVED,
            ),
            (ProjectId::DEFAULT, WATCHERS_MAX),
        ] {
            while let Ok(watcher) = Watcher::from(&events, &stores, project, None).await {
                open.push(watcher);
            }
            assert_eq!(open.len(), total);
        }
    }

    #[tokio::test]
    async fn an_expired_or_unknown_cursor_is_rejected() {
        let stores = memory::stores(Epoch::from_bytes([1; 16]));
        let events = Events::new(CommitNo(0));
        publish(&events, &stores, 1).await;
        publish(&events, &stores, 100).await;
        stores.settle().await.unwrap();
        stores
            .history
            .drop_before(Time::from_secs(50))
            .await
            .unwrap();
        let old = Watcher::from(&events, &stores, ProjectId::DEFAULT, Some(PendingId::START)).await;
        let Err(WatchError::TooOld { oldest }) = old else {
            panic!("expected `TooOld` for an expired cursor");
        };
        let mut rest = Watcher::from(&events, &stores, ProjectId::DEFAULT, Some(oldest))
            .await
            .unwrap();
        assert_eq!(seconds(&rest.next().await.unwrap()), [100]);
        let ahead = PendingId::end_of(CommitNo(900));
        let ahead = Watcher::from(&events, &stores, ProjectId::DEFAULT, Some(ahead)).await;
        assert!(matches!(ahead, Err(WatchError::Unknown { .. })));
    }
}
