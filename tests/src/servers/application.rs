//! Runs real applications backed by PostgreSQL and Redis: Litestar under uvicorn, and Flask under
//! gunicorn.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::background::{self, Response};
use crate::postgres::Postgres;
use crate::process::{Process, ProcessBuilder};
use crate::redis::Redis;
use crate::{ports, programs, wait};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const STOP_TIMEOUT: Duration = Duration::from_secs(20);
/// The file that makes an application's job fail or hang. Absent while the job is healthy.
const JOB_FAULT_FILE: &str = "manner";

/// An application's database and cache.
pub struct Databases {
    pub postgres: Postgres,
    pub redis: Redis,
}

impl Databases {
    #[must_use]
    pub fn start() -> Self {
        Self {
            postgres: Postgres::start(),
            redis: Redis::start(),
        }
    }
}

/// The behavior of an application's job.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Manner {
    /// Succeeds and pings.
    Healthy,
    /// Raises an exception.
    Fails,
    /// Blocks until the behavior is reset.
    Hangs,
}

/// A running application.
pub struct Application {
    server: Process,
    port: u16,
    directory: TempDir,
}

impl Application {
    /// Starts the Litestar application under uvicorn and waits until it is healthy.
    #[must_use]
    pub fn litestar(databases: &Databases) -> Self {
        Self::with_databases(databases, "litestar", uvicorn)
    }

    /// Starts the Flask application under gunicorn with two workers and waits until it is healthy.
    #[must_use]
    pub fn flask(databases: &Databases) -> Self {
        Self::with_databases(databases, "flask", gunicorn)
    }

    /// Starts Flask in debug mode, in which it pretty-prints JSON.
    #[must_use]
    pub fn flask_in_debug(databases: &Databases) -> Self {
        let server = |port| gunicorn(port).env("FLASK_DEBUG", "1");
        Self::with_databases(databases, "flask", server)
    }

    /// Starts the Litestar application without databases. Its job pings this URL twice a second.
    #[must_use]
    pub fn litestar_with_a_job(heartbeat: &str) -> Self {
        Self::with_a_job("litestar", heartbeat, uvicorn)
    }

    /// The same for Flask, whose job runs in gunicorn's master process.
    #[must_use]
    pub fn flask_with_a_job(heartbeat: &str) -> Self {
        Self::with_a_job("flask", heartbeat, gunicorn)
    }

    fn with_a_job(name: &str, heartbeat: &str, serve: fn(u16) -> ProcessBuilder) -> Self {
        let unused_port = ports::free();
        Self::start(name, "/health/live", |port, directory| {
            let database = format!("postgresql://app@127.0.0.1:{unused_port}/postgres");
            serve(port)
                .env("DATABASE_URL", database)
                .env("REDIS_URL", format!("redis://127.0.0.1:{unused_port}/0"))
                .env("HEARTBEAT_URL", heartbeat)
                .env("JOB_SECONDS", "0.5")
                .env("JOB_FAULT_FILE", directory.join(JOB_FAULT_FILE))
        })
    }

    fn with_databases(
        databases: &Databases,
        name: &str,
        serve: impl FnOnce(u16) -> ProcessBuilder,
    ) -> Self {
        Self::start(name, "/health", |port, _| {
            serve(port)
                .env("DATABASE_URL", databases.postgres.url())
                .env("REDIS_URL", databases.redis.url())
        })
    }

    /// Starts an application and waits until `health_path` returns 200.
    fn start(
        name: &str,
        health_path: &str,
        serve: impl FnOnce(u16, &Path) -> ProcessBuilder,
    ) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-app-").expect("a temporary directory can be created");
        let port = ports::free();
        let server = serve(port, directory.path())
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .directory(programs::tests().join("apps").join(name))
            .start(&directory.path().join("log"));
        let mut application = Self {
            server,
            port,
            directory,
        };
        wait::until_true(&format!("{name} is healthy"), START_TIMEOUT, || {
            application.server.must_run();
            application
                .get(health_path)
                .is_some_and(|response| response.status == 200)
        });
        application
    }

    /// Sets the job's behavior.
    pub fn job(&self, behavior: Manner) {
        let file = self.directory.path().join(JOB_FAULT_FILE);
        match behavior {
            Manner::Healthy => fs::remove_file(file).expect("the job was set to fail or hang"),
            // Replace the file atomically, because the job may be reading it.
            Manner::Fails | Manner::Hangs => {
                let word = if behavior == Manner::Fails {
                    "fail"
                } else {
                    "hang"
                };
                let written = file.with_extension("new");
                fs::write(&written, word).expect("the directory is writable");
                fs::rename(written, file).expect("the directory is writable");
            }
        }
    }

    /// The output of the server and its job.
    #[must_use]
    pub fn log(&self) -> String {
        self.server.log()
    }

    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    #[must_use]
    pub fn get(&self, path: &str) -> Option<Response> {
        background::get(&self.url(path))
    }

    /// Sends a signal to the server, or to gunicorn's master process.
    pub fn signal(&self, signal: Signal) {
        self.server.signal(signal);
    }

    /// The PIDs of the server's child processes (gunicorn's workers).
    #[must_use]
    pub fn workers(&self) -> Vec<u32> {
        let master = self.server.id();
        let children = fs::read_to_string(format!("/proc/{master}/task/{master}/children"));
        let children = children.expect("the server runs");
        let pids = children.split_whitespace().map(str::parse);
        pids.map(|id| id.expect("the value is a number")).collect()
    }
}

fn uvicorn(port: u16) -> ProcessBuilder {
    let server = ProcessBuilder::new(programs::python("uvicorn"));
    let server = server.args(["--host", "127.0.0.1", "--no-access-log", "--port"]);
    server.args([&port.to_string(), "app:app"])
}

fn gunicorn(port: u16) -> ProcessBuilder {
    let server = ProcessBuilder::new(programs::python("gunicorn"));
    // Loaded before the workers are forked, so that a reload need not wait for imports.
    let server = server.args(["--workers", "2", "--preload", "--no-control-socket"]);
    let settings = programs::tests().join("apps/gunicorn.conf.py");
    let server = server.args([Path::new("--config"), &settings]);
    server.args(["--bind", &format!("127.0.0.1:{port}"), "app:app"])
}

impl Drop for Application {
    fn drop(&mut self) {
        // A hanging job would block the shutdown.
        let _ = fs::remove_file(self.directory.path().join(JOB_FAULT_FILE));
        // SIGKILL would leave gunicorn's workers running for a while.
        self.server.signal(Signal::TERM);
        self.server.wait(STOP_TIMEOUT);
    }
}
