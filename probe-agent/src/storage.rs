//! Local storage: keeps the assignment and the undelivered results across a restart.
//!
//! [`Checkpoints`] decides what to write and when. All file access happens on a separate thread, so
//! a slow or failing disk never delays a check. No storage error is fatal.

mod cipher;
mod directory;
mod format;
mod worker;

use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::mpsc;
use tracing::warn;
use vigilmon_model::name::Name;
use vigilmon_model::redact::Secret;
use vigilmon_model::session::agent::{AgentEnd, Checkpoint, Checkpoints, Saved};
use vigilmon_model::time::Time;

use crate::options::Options;
use crate::time::AgentClock;
use cipher::Cipher;
use worker::Worker;

/// How long the final writes may take. This fits into the agent's 10-second shutdown.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(4);
/// One regular write and the two final ones.
const QUEUE_MAX: usize = 3;

/// An event from the storage thread.
#[derive(Debug)]
pub(crate) enum Event {
    /// The directory has been opened. This is always the first event.
    Loaded(Saved),
    Written {
        succeeded: bool,
    },
}

/// A write for the storage thread.
struct Job {
    checkpoint: Checkpoint,
    cipher: Cipher,
}

/// The runner's handle to the storage thread.
pub(crate) struct Storage {
    name: Name,
    cipher: Cipher,
    /// `None` until the files have been loaded, so that nothing overwrites them before that.
    checkpoints: Option<Checkpoints>,
    jobs: std::sync::mpsc::SyncSender<Job>,
    events: mpsc::Receiver<Event>,
}

impl Storage {
    pub(crate) fn start(path: PathBuf, options: &Options, clock: AgentClock) -> Option<Self> {
        let cipher = Cipher::new(&options.token, &options.name);
        let (jobs, queue) = std::sync::mpsc::sync_channel(QUEUE_MAX);
        let (report, events) = mpsc::channel(QUEUE_MAX);
        let (worker, load_with) = (Worker::new(path, clock), cipher.clone());
        // Not a blocking task, because the runtime would wait for a hung disk before exiting.
        std::thread::Builder::new()
            .name("storage".to_owned())
            .spawn(move || worker.run(&load_with, &queue, &report))
            .inspect_err(|error| warn!(%error, "cannot start the local storage thread"))
            .ok()?;
        Some(Self {
            name: options.name.clone(),
            cipher,
            checkpoints: None,
            jobs,
            events,
        })
    }

    /// Waits for the next event. Cancel-safe.
    pub(crate) async fn event(storage: Option<&mut Self>) -> Option<Event> {
        storage?.events.recv().await
    }

    /// Records an event, and returns the state to restore, if any.
    pub(crate) fn on(&mut self, event: Event, now: Time) -> Option<Saved> {
        match event {
            Event::Loaded(saved) => {
                self.checkpoints = Some(Checkpoints::default());
                Some(saved)
            }
            Event::Written { succeeded } => {
                self.checkpoints.as_mut()?.finished(succeeded, now);
                None
            }
        }
    }

    pub(crate) fn next_wake(&self, session: &AgentEnd, now: Time) -> Option<Time> {
        self.checkpoints.as_ref()?.next_wake(session, now)
    }

    /// Starts the write that is due, if any.
    pub(crate) fn save(&mut self, session: &AgentEnd, now: Time) {
        let checkpoints = self.checkpoints.as_mut();
        if let Some(checkpoint) = checkpoints.and_then(|due| due.next(session, now)) {
            self.submit(checkpoint);
        }
    }

    /// Makes both files due without waiting for their intervals.
    pub(crate) fn expedite(&mut self) {
        if let Some(checkpoints) = &mut self.checkpoints {
            checkpoints.invalidate();
        }
    }

    /// Encrypts the files for a new token.
    pub(crate) fn change_token(&mut self, token: &Secret) {
        self.cipher = Cipher::new(token, &self.name);
        self.expedite();
    }

    /// Writes the final state, and waits until the directory is unlocked.
    pub(crate) async fn close(self, session: &AgentEnd, now: Time) {
        if self.checkpoints.is_some() {
            for checkpoint in Checkpoints::at_shutdown(session, now) {
                self.submit(checkpoint);
            }
        }
        let mut events = self.events;
        drop(self.jobs);
        let finished = async { while events.recv().await.is_some() {} };
        if tokio::time::timeout(CLOSE_TIMEOUT, finished).await.is_err() {
            warn!("local storage did not respond, undelivered results may be lost");
        }
    }

    fn submit(&self, checkpoint: Checkpoint) {
        let cipher = self.cipher.clone();
        // The queue has room for every job, so this fails only if the thread has panicked.
        let _ = self.jobs.try_send(Job { checkpoint, cipher });
    }
}

#[cfg(test)]
mod tests;
