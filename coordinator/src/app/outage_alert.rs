//! The alert about a store outage. It is sent without the stores, the engine or the disk, because any of
//! them may be what has failed. Its callers decide when an outage begins and ends.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinHandle, JoinSet, spawn_blocking};
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::delivery::EXPIRY;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::outage::{self, AlertState, StoreOutage};
use vigilmon_common::storage::outage_protocol::Alert;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::notify::Senders;

use super::disk::OutageMarker;
use super::process::Process;

/// The channels to notify, and the means to reach them.
#[derive(Clone)]
pub(super) struct Recipients {
    pub(super) routing: Arc<Routing>,
    pub(super) senders: Arc<Senders>,
}

/// Notifies the channels of each outage once. The dispatcher holds the current outage, because it reports
/// that to other coordinators.
pub(super) struct OutageAlert {
    process: Arc<Process>,
    /// What this process has notified, and must resolve unless a leader does.
    unstored: Option<(Incident, Recipients)>,
    /// The outage that an earlier process notified, until it becomes `unstored`.
    restored: Option<StoreOutage>,
    last_ended: Option<IncidentId>,
    sending: JoinSet<()>,
    /// The task in `sending` for the alert. Another one may still be retrying an earlier resolution.
    opening: Option<AbortHandle>,
    is_stopped: watch::Sender<bool>,
    /// Sets the outage marker. It blocks while the disk hangs.
    marking: Option<JoinHandle<()>>,
}

impl OutageAlert {
    pub(super) fn new(process: Arc<Process>) -> Self {
        Self {
            process,
            unstored: None,
            restored: None,
            last_ended: None,
            sending: JoinSet::new(),
            opening: None,
            is_stopped: watch::Sender::new(false),
            marking: None,
        }
    }

    pub(super) fn outage(&self) -> Option<StoreOutage> {
        Some(self.process.dispatcher.outage()?.0)
    }

    pub(super) fn is_notified(&self) -> bool {
        matches!(
            self.process.dispatcher.outage(),
            Some((_, AlertState::Notified))
        )
    }

    pub(super) fn state(&self) -> Alert {
        Alert {
            current: self.process.dispatcher.outage(),
            last_ended: self.last_ended,
        }
    }

    /// Sets the current outage, unless one has been notified.
    pub(super) fn set(&self, outage: StoreOutage, state: AlertState) {
        if !self.is_notified() {
            self.process.dispatcher.set_outage(Some((outage, state)));
        }
    }

    /// The alert is sent only while monitoring is stopped. Otherwise, a retry would page after the repair.
    pub(super) fn set_stopped(&self, is_stopped: bool) {
        self.is_stopped.send_replace(is_stopped);
    }

    /// Sends the notifications of an incident from [`StoreOutage::open`] in the background, for up to `limit`.
    pub(super) fn notify(
        &mut self,
        (incident, entries): (Incident, Vec<OutboxEntry>),
        to: Recipients,
        limit: Duration,
    ) {
        tracing::error!(reason = %incident.reason, "notifying the channels of a store outage");
        let (id, since) = (incident.id, incident.started_at);
        self.set(StoreOutage { id, since }, AlertState::Notified);
        self.set_marker(StoreOutage { id, since });
        self.set_stopped(true);
        self.opening = Some(self.send(entries, to.clone(), self.is_stopped.subscribe(), limit));
        self.unstored = Some((incident, to));
    }

    /// Continues an outage that an earlier process notified, so that a term can resolve it.
    pub(super) fn restore(&mut self) {
        if let Ok(Some(outage)) = OutageMarker(self.process.data_dir.path()).get() {
            // Another leader may have resolved it since, so it must not suppress a notification.
            self.set(outage, AlertState::Known);
            self.set_marker(outage);
            self.restored = Some(outage);
        }
    }

    /// Whether a [restored](Self::restore) outage still lacks its recipients.
    pub(super) const fn needs_recipients(&self) -> bool {
        self.restored.is_some() && self.unstored.is_none()
    }

    /// Lets this process resolve the restored outage if another coordinator leads.
    pub(super) fn adopt_restored(&mut self, to: Recipients) {
        if let Some(outage) = self.restored.take() {
            // The resolution replaces the reason.
            let (incident, _) = outage.open("", &to.routing, self.process.clock.now());
            self.unstored = Some((incident, to));
        }
    }

    fn set_marker(&mut self, outage: StoreOutage) {
        let directory = self.process.data_dir.path().to_owned();
        self.marking = Some(spawn_blocking(move || OutageMarker(&directory).set(outage)));
    }

    /// Returns a future that resets the outage marker. Run it after the incident has been stored.
    pub(super) fn take_marker(&mut self) -> impl Future<Output = ()> + use<> {
        let (marking, directory) = (self.marking.take(), self.process.data_dir.path().to_owned());
        async move {
            if let Some(marking) = marking
                && marking.await.is_ok()
                && let Ok(Err(error)) =
                    spawn_blocking(move || OutageMarker(&directory).reset()).await
            {
                tracing::warn!(%error, "cannot reset the outage marker");
            }
        }
    }

    /// Waits until the notifications have been sent, and the marker has been set.
    pub(super) async fn flush(&mut self) {
        while self.sending.join_next().await.is_some() {}
        if let Some(marking) = self.marking.take() {
            let _ = marking.await;
        }
    }

    /// Call this before the resolution is sent. A late retry would reopen the alert.
    pub(super) fn cancel_retries(&mut self) {
        if let Some(opening) = self.opening.take() {
            opening.abort();
        }
    }

    /// Ends the outage if the engine has resolved its incident, and returns whether it has.
    pub(super) fn end_if_resolved(&mut self, engine: &Handle) -> bool {
        let is_resolved = self.outage().is_some_and(|it| engine.has_resolved(it));
        if is_resolved {
            self.end(true);
        }
        is_resolved
    }

    /// Ends the outage. Unless a leader has stored its incident, this also sends the resolution.
    pub(super) fn end(&mut self, is_stored: bool) {
        self.cancel_retries();
        self.restored = None;
        if let Some((incident, to)) = self.unstored.take().filter(|_| !is_stored) {
            let now = self.process.clock.now();
            let entries = outage::resolve_unstored(incident, &to.routing, now);
            let (_, always) = watch::channel(true);
            self.send(entries, to, always, EXPIRY);
        }
        if self.marking.is_some() {
            let reset_marker = self.take_marker();
            self.sending.spawn(reset_marker);
        }
        self.last_ended = self.outage().map(|it| it.id).or(self.last_ended);
        self.process.dispatcher.set_outage(None);
    }

    fn send(
        &mut self,
        entries: Vec<OutboxEntry>,
        Recipients { routing, senders }: Recipients,
        is_current: watch::Receiver<bool>,
        limit: Duration,
    ) -> AbortHandle {
        while self.sending.try_join_next().is_some() {}
        let clock = Arc::clone(&self.process.clock);
        self.sending.spawn(async move {
            senders
                .send_unstored(&is_current, &entries, &routing, &clock, limit)
                .await;
        })
    }
}
