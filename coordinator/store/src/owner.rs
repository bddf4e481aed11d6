//! The single writer thread of a storage engine, with group commit.
//!
//! Requests that arrive while the disk is busy wait in a bounded queue and form the next group,
//! which shares one write and one `fsync`. A panic in the engine fails the store. The thread exits
//! when the store is closed or its last handle is dropped.
//!
//! The in-memory stores have no thread. See [`Owner::inline`].

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Once};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::error::Cause;
use super::{Health, StoreError};

/// The queue capacity. Callers wait when the queue is full.
const QUEUE_MAX: usize = 1024;
/// The maximum number of requests in a group.
const GROUP_MAX: usize = 512;

/// A storage engine driven by an [`Owner`].
pub(super) trait Engine: Send + 'static {
    type Request: Send + 'static;

    /// Handles a group of requests. An error fails the store.
    fn serve(&mut self, group: &mut [Self::Request]) -> Result<(), Cause>;

    /// Fails a request with `error`, unless it already has a reply.
    fn fail_request(request: &mut Self::Request, error: StoreError);

    /// Flushes the engine before it is dropped.
    fn close(&mut self) -> Result<(), Cause>;
}

/// The one-shot reply channel of a request.
pub(super) struct Reply<T>(Option<oneshot::Sender<Result<T, StoreError>>>);

impl<T> Reply<T> {
    /// A reply without a receiver.
    #[cfg(test)]
    pub(super) fn detached() -> Self {
        Self(None)
    }

    /// Sends the reply unless one was already sent. A dropped receiver is ignored.
    pub(super) fn send(&mut self, response: Result<T, StoreError>) {
        if let Some(sender) = self.0.take() {
            let _ = sender.send(response);
        }
    }
}

/// A command for the thread that owns an engine.
enum Message<R> {
    Request(R),
    Close(oneshot::Sender<Result<(), StoreError>>),
}

/// Serializes the access to an engine.
pub(super) struct Owner<E: Engine> {
    mode: Mode<E>,
    failure: Failure,
}

enum Mode<E: Engine> {
    Threaded {
        queue: mpsc::Sender<Message<E::Request>>,
        thread: Mutex<Option<JoinHandle<()>>>,
    },
    /// `None` once the store is closed.
    Inline(Mutex<Option<E>>),
}

/// Records a store's first failure, with the store's name and location.
#[derive(Clone)]
pub(super) struct Failure {
    store: &'static str,
    /// `None` for PostgreSQL.
    directory: Option<String>,
    health: Arc<Health>,
    first_failed_query: Arc<Once>,
}

impl Failure {
    pub(super) fn in_directory(store: &'static str, directory: &Path) -> Self {
        Self {
            store,
            directory: Some(directory.display().to_string()),
            health: Arc::default(),
            first_failed_query: Arc::new(Once::new()),
        }
    }

    pub(super) fn in_database(store: &'static str) -> Self {
        Self {
            store,
            directory: None,
            health: Arc::default(),
            first_failed_query: Arc::new(Once::new()),
        }
    }

    pub(super) fn health(&self) -> &Health {
        &self.health
    }

    /// Records a failure, and returns the first one recorded.
    pub(super) fn record(&self, cause: Cause) -> StoreError {
        // A PostgreSQL failure is logged later, as the reason for the end of the leadership term.
        if let Some(directory) = &self.directory
            && self.health.failure().is_none()
        {
            tracing::error!(store = self.store, folder = %directory, %cause, "store failed");
        }
        self.health.fail(self.error(&cause))
    }

    /// The error of a failed query. An embedded store stays usable, because a query changes nothing.
    /// On PostgreSQL, the cause can be a lost lease, so the store fails.
    pub(super) fn of_query(&self, cause: Cause) -> StoreError {
        if self.directory.is_none() {
            return self.record(cause);
        }
        let error = self.error(&cause);
        // Anybody can repeat a query, for example by loading a status page.
        self.first_failed_query
            .call_once(|| tracing::error!(%error, "cannot read the store"));
        error
    }

    fn error(&self, cause: &Cause) -> StoreError {
        match &self.directory {
            None => StoreError::Database(cause.to_string()),
            Some(directory) => StoreError::Failed {
                store: self.store,
                directory: directory.clone(),
                cause: cause.with_remedy(),
            },
        }
    }

    fn closed(&self) -> StoreError {
        let closed = StoreError::Closed { store: self.store };
        self.health.failure().unwrap_or(closed)
    }
}

impl<E: Engine> Owner<E> {
    pub(super) fn start(name: &str, engine: E, failure: Failure) -> std::io::Result<Self> {
        let (queue, requests) = mpsc::channel(QUEUE_MAX);
        let thread_failure = failure.clone();
        let thread = std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || run(engine, requests, &thread_failure))?;
        let thread = Mutex::new(Some(thread));
        Ok(Self {
            mode: Mode::Threaded { queue, thread },
            failure,
        })
    }

    /// An owner that serves each request as a group of one, on the caller's task.
    ///
    /// It never yields, because the simulator needs a paused clock and a fixed order of events. It
    /// does not use [`catch_panic`], because the simulator detects panics with the panic hook.
    pub(super) fn inline(store: &'static str, engine: E) -> Self {
        Self {
            mode: Mode::Inline(Mutex::new(Some(engine))),
            failure: Failure::in_directory(store, Path::new("memory")),
        }
    }

    /// Whether the store must also do its other blocking work on the caller's task.
    pub(super) fn is_inline(&self) -> bool {
        matches!(self.mode, Mode::Inline(_))
    }

    /// Sends a request to the engine and waits for the reply.
    pub(super) async fn request<T>(
        &self,
        request: impl FnOnce(Reply<T>) -> E::Request,
    ) -> Result<T, StoreError> {
        self.failure.health.check()?;
        let (reply, mut response) = oneshot::channel();
        let request = request(Reply(Some(reply)));
        let response = match &self.mode {
            Mode::Threaded { queue, .. } => {
                let sent = queue.send(Message::Request(request)).await;
                sent.map_err(|_| self.failure.closed())?;
                response.await.ok()
            }
            Mode::Inline(engine) => {
                if let Some(engine) = engine.lock().as_mut() {
                    let served = engine.serve(&mut [request]);
                    served.map_err(|cause| self.failure.record(cause))?;
                }
                // Awaiting the reply would yield once the task has used up its budget.
                response.try_recv().ok()
            }
        };
        response.unwrap_or_else(|| Err(self.failure.closed()))
    }

    pub(super) fn failure(&self) -> &Failure {
        &self.failure
    }

    /// Handles the queued requests, closes the engine and joins the thread.
    pub(super) async fn close(&self) -> Result<(), StoreError> {
        let (queue, thread) = match &self.mode {
            Mode::Threaded { queue, thread } => (queue, thread),
            Mode::Inline(engine) => {
                let Some(mut engine) = engine.lock().take() else {
                    return Ok(());
                };
                engine.close().map_err(|cause| self.failure.record(cause))?;
                return self.failure.health.check();
            }
        };
        let (reply, response) = oneshot::channel();
        if queue.send(Message::Close(reply)).await.is_err() {
            return Ok(());
        }
        let closed = response
            .await
            .unwrap_or_else(|_| Err(self.failure.closed()));
        let thread = thread.lock().take();
        if let Some(thread) = thread {
            // The thread has replied and is about to exit.
            let _ = tokio::task::spawn_blocking(move || thread.join()).await;
        }
        closed
    }
}

fn run<E: Engine>(engine: E, mut requests: mpsc::Receiver<Message<E::Request>>, failure: &Failure) {
    let mut engine = Some(engine);
    let mut group = Vec::new();
    let mut next = requests.blocking_recv();
    while let Some(message) = next.take() {
        let mut closing = None;
        match message {
            Message::Request(request) => group.push(request),
            Message::Close(reply) => closing = Some(reply),
        }
        while group.len() < GROUP_MAX && closing.is_none() {
            match requests.try_recv() {
                Ok(Message::Request(request)) => group.push(request),
                Ok(Message::Close(reply)) => closing = Some(reply),
                Err(_) => break,
            }
        }
        serve(&mut engine, &mut group, failure);
        if let Some(reply) = closing {
            let closed = close(engine, failure);
            let _ = reply.send(closed);
            return;
        }
        next = requests.blocking_recv();
    }
    let _ = close(engine, failure);
}

/// Handles a group. A failed engine is dropped, because its state can no longer be trusted.
fn serve<E: Engine>(engine: &mut Option<E>, group: &mut Vec<E::Request>, failure: &Failure) {
    if let Some(alive) = engine.as_mut().filter(|_| !group.is_empty()) {
        let served = catch_panic(|| alive.serve(group));
        if let Err(cause) = served {
            failure.record(cause);
            if let Some(failed) = engine.take() {
                let _ = catch_panic(move || {
                    drop(failed);
                    Ok(())
                });
            }
        }
    }
    for request in group.iter_mut() {
        E::fail_request(request, failure.closed());
    }
    group.clear();
}

fn close<E: Engine>(engine: Option<E>, failure: &Failure) -> Result<(), StoreError> {
    if let Some(mut engine) = engine {
        let closed = catch_panic(move || engine.close());
        closed.map_err(|cause| failure.record(cause))?;
    }
    failure.health.check()?;
    Ok(())
}

thread_local! {
    /// Whether this thread is inside `catch_panic`, which silences the panic hook.
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

/// Runs storage engine code and converts a panic into an error.
pub(super) fn catch_panic<T>(run: impl FnOnce() -> Result<T, Cause>) -> Result<T, Cause> {
    static QUIET: Once = Once::new();
    QUIET.call_once(|| {
        let loud = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !IS_CAUGHT.get() {
                loud(panic);
            }
        }));
    });
    let before = IS_CAUGHT.replace(true);
    let result = catch_unwind(AssertUnwindSafe(run));
    IS_CAUGHT.set(before);
    result.unwrap_or_else(|panic| Err(panicked(&*panic)))
}

fn panicked(panic: &(dyn Any + Send)) -> Cause {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    let text = text.unwrap_or("no message");
    Cause::new(format!("the storage engine panicked: {text}"))
}
