//! The queue through which the engine wakes the worker without blocking.
//!
//! An overflow loses nothing. Entries are committed before they are queued, so the worker reloads
//! the outbox from the store.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Notify, mpsc, oneshot};
use vigilmon_common::id::{ChannelId, IncidentId};
use vigilmon_common::notify::delivery::Retries;
use vigilmon_common::notify::outbox::OutboxEntry;

/// The maximum number of queued events.
const MAILBOX_MAX: usize = 1024;
/// The timeout for listing pending entries.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for details that must not keep a page from loading.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(1);

/// Wakes the worker; cheap to clone.
#[derive(Clone, Debug)]
pub struct Sender {
    events: mpsc::Sender<Event>,
    pub(super) overflow: Arc<Overflow>,
}

/// The worker's end of the queue.
#[derive(Debug)]
pub struct Mailbox {
    pub(super) events: mpsc::Receiver<Event>,
    pub(super) overflow: Arc<Overflow>,
}

#[derive(Debug)]
pub(super) enum Event {
    Added(Vec<OutboxEntry>),
    ChannelSaved(ChannelId),
    SilenceEnded,
    HoldsChanged(Vec<IncidentId>),
    /// A request for a channel's pending entries.
    ListPending(ChannelId, oneshot::Sender<Vec<PendingNotification>>),
    /// A request for an incident's escalation steps that have not fired.
    ListSteps(IncidentId, oneshot::Sender<Vec<OutboxEntry>>),
    CountRetries(oneshot::Sender<Retries>),
}

/// A pending outbox entry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingNotification {
    /// The entry as last saved, with the time of its next attempt.
    pub entry: OutboxEntry,
    /// The notification's title.
    pub subject: String,
    /// Whether a delivery attempt is in progress.
    pub in_flight: bool,
}

/// Signals that the queue overflowed.
#[derive(Debug, Default)]
pub(super) struct Overflow {
    is_set: AtomicBool,
    wake: Notify,
}

#[must_use]
pub fn channel() -> (Sender, Mailbox) {
    let (sender, receiver) = mpsc::channel(MAILBOX_MAX);
    let overflow = Arc::new(Overflow::default());
    let mailbox = Mailbox {
        events: receiver,
        overflow: Arc::clone(&overflow),
    };
    let events = sender;
    (Sender { events, overflow }, mailbox)
}

impl Sender {
    /// Queues committed entries. After an overflow, nothing is queued until the worker reloads the
    /// store, so that entries stay in order.
    pub fn added(&self, entries: Vec<OutboxEntry>) {
        if !self.overflow.is_set.load(Ordering::Acquire) {
            self.send(Event::Added(entries));
        }
    }

    /// A silence may have ended early.
    pub fn silence_ended(&self) {
        self.send(Event::SilenceEnded);
    }

    /// Dependencies may no longer hold the pending entries of these incidents.
    pub fn holds_changed(&self, incidents: Vec<IncidentId>) {
        self.send(Event::HoldsChanged(incidents));
    }

    pub fn channel_saved(&self, id: ChannelId) {
        self.send(Event::ChannelSaved(id));
    }

    /// A channel's pending entries, earliest first. `None` if the worker does not respond.
    pub async fn waiting(&self, channel: ChannelId) -> Option<Vec<PendingNotification>> {
        let listed = tokio::time::timeout(QUERY_TIMEOUT, self.list_pending(channel));
        listed.await.ok()?
    }

    /// Like [`Self::waiting`], without a timeout.
    pub(crate) async fn list_pending(
        &self,
        channel: ChannelId,
    ) -> Option<Vec<PendingNotification>> {
        let (reply, response) = oneshot::channel();
        let request = Event::ListPending(channel, reply);
        self.events.send(request).await.ok()?;
        response.await.ok()
    }

    /// An incident's escalation steps that have not fired. `None` if the worker does not respond.
    pub(crate) async fn list_steps(&self, incident: IncidentId) -> Option<Vec<OutboxEntry>> {
        self.details(|reply| Event::ListSteps(incident, reply))
            .await
    }

    /// The retries of all channels. `None` if the worker does not respond.
    pub(crate) async fn count_retries(&self) -> Option<Retries> {
        self.details(Event::CountRetries).await
    }

    async fn details<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> Event) -> Option<T> {
        let (reply, response) = oneshot::channel();
        self.events.try_send(request(reply)).ok()?;
        tokio::time::timeout(DETAILS_TIMEOUT, response)
            .await
            .ok()?
            .ok()
    }

    fn send(&self, event: Event) {
        if self.events.try_send(event).is_err() {
            self.overflow.set();
        }
    }
}

impl Overflow {
    /// Waits for an overflow and clears the flag.
    pub(super) async fn wait(&self) {
        while !self.is_set.swap(false, Ordering::AcqRel) {
            self.wake.notified().await;
        }
    }

    pub(super) fn set(&self) {
        self.is_set.store(true, Ordering::Release);
        self.wake.notify_one();
    }
}
