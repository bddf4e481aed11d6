//! An empty database for one test, on a server that concurrent tests share.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak, mpsc};
use std::thread::{self, JoinHandle};
use std::time::UNIX_EPOCH;

use crate::postgres::{self, Postgres};

/// The variable with the port of the test runner's server. Without it, each process starts its own.
pub const SHARED_PORT: &str = "VIGILMON_TEST_POSTGRES_PORT";

/// Starts a server with enough connections for many tests.
#[must_use]
pub fn start_server() -> Postgres {
    Postgres::start_with(|_| "max_connections = 500".to_owned())
}

/// A database that is dropped with this value.
pub struct Database {
    name: String,
    server: Arc<Server>,
}

/// A process is killed when the thread that started it exits, so the server has its own thread.
struct Server {
    port: u16,
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Database {
    #[must_use]
    pub fn create() -> Self {
        static SHARED: Mutex<Weak<Server>> = Mutex::new(Weak::new());
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        let server = shared
            .upgrade()
            .unwrap_or_else(|| Arc::new(Server::start()));
        *shared = Arc::downgrade(&server);
        let started = UNIX_EPOCH
            .elapsed()
            .expect("the clock is after 1970")
            .as_secs();
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("store_{started}_{}_{number}", std::process::id());
        postgres::sql(&server.url("postgres"), &format!("CREATE DATABASE {name}"));
        Self { name, server }
    }

    #[must_use]
    pub fn url(&self) -> String {
        self.server.url(&self.name)
    }

    /// Runs statements and returns their rows.
    #[track_caller]
    pub fn sql(&self, statements: &str) -> String {
        postgres::sql(&self.url(), statements)
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        if !thread::panicking() {
            postgres::sql(
                &self.server.url("postgres"),
                &format!("DROP DATABASE {} (FORCE)", self.name),
            );
        }
    }
}

impl Server {
    fn start() -> Self {
        let ((started, port), (stop, stopped)) = (mpsc::channel(), mpsc::channel());
        if let Ok(port) = std::env::var(SHARED_PORT) {
            let port = port.parse().expect("the variable contains a port");
            return Self {
                port,
                stop,
                thread: None,
            };
        }
        let thread = thread::spawn(move || {
            let postgres = start_server();
            let _ = started.send(postgres.port());
            let _ = stopped.recv();
        });
        Self {
            port: port.recv().expect("PostgreSQL starts"),
            stop,
            thread: Some(thread),
        }
    }

    fn url(&self, database: &str) -> String {
        format!("postgres://app@127.0.0.1:{}/{database}", self.port)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
