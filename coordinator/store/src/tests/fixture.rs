//! A fixture that provides each storage backend as [`Stores`].

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_common::cluster::Member;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::Clock;
use vigilmon_tests::database::Database;

use super::samples::EPOCH;
use crate::postgres::{DatabaseUrl, Membership};
use crate::{DataDir, OpenError, Opened, Plain, State, Stores, memory, open, postgres};

/// The stores of one backend, which can be reopened.
pub(super) struct Fixture {
    pub(super) stores: Stores,
    backend: Backend,
}

enum Backend {
    Memory,
    Disk { data: DataDir, _directory: TempDir },
    Postgres(Database),
}

/// The PostgreSQL stores of one leadership term.
pub(super) struct Leader {
    pub(super) stores: Stores,
    pub(super) membership: Membership,
}

/// A stopped clock, so that a leader never sees its lease expire.
struct FrozenClock;

impl Clock for FrozenClock {
    fn now(&self) -> Time {
        Time::EPOCH
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

impl Leader {
    /// Acquires the lease, which must be free or held under the same name.
    pub(super) async fn start(database: &Database, name: &str) -> Self {
        let url = DatabaseUrl::parse(&database.url(), "").unwrap();
        let membership = Membership::new(url, Arc::new(FrozenClock));
        membership.prepare().await.unwrap();
        let mut member = Member::default();
        member.identity.name = name.to_owned();
        let cluster = membership.read().await.unwrap();
        let lease = membership.take(&member, &cluster).await.unwrap().unwrap();
        let session = membership.session(lease).await.unwrap();
        let stores = postgres::open(session, EPOCH, Arc::new(Plain))
            .await
            .unwrap();
        Self { stores, membership }
    }
}

impl Fixture {
    pub(super) async fn memory() -> Self {
        Self {
            stores: memory::stores(EPOCH),
            backend: Backend::Memory,
        }
    }

    pub(super) async fn disk() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let data = DataDir::open(directory.path()).unwrap();
        Self {
            stores: opened(&data).await.unwrap().stores,
            backend: Backend::Disk {
                data,
                _directory: directory,
            },
        }
    }

    pub(super) async fn postgres() -> Self {
        let database = Database::create();
        let stores = Leader::start(&database, "a").await.stores;
        Self {
            stores,
            backend: Backend::Postgres(database),
        }
    }

    /// Closes and reopens the stores. Does nothing for the in-memory backend.
    pub(super) async fn reopen(&mut self) {
        match &self.backend {
            Backend::Memory => {}
            Backend::Disk { data, .. } => {
                self.stores.close().await.unwrap();
                self.stores = opened(data).await.unwrap().stores;
            }
            Backend::Postgres(database) => {
                self.stores.close().await.unwrap();
                self.stores = Leader::start(database, "a").await.stores;
            }
        }
    }

    /// Summarises all hours that are old enough.
    pub(super) async fn summarize(&self, now: Time) {
        while self.stores.history.summarize(now).await.unwrap() {}
    }

    pub(super) async fn state(&self) -> State {
        self.stores.state.load().await.unwrap()
    }

    /// The state that a backup would contain.
    pub(super) async fn exported(&self) -> State {
        let entries = self.stores.state.export().await.unwrap();
        let state = crate::record::state::read(entries.into_iter(), &Plain);
        state.unwrap().unwrap()
    }
}

pub(super) async fn opened(data: &DataDir) -> Result<Opened, OpenError> {
    open(data, EPOCH, Arc::new(Plain)).await
}

/// Opens an existing data directory after a shutdown or crash.
pub(super) async fn open_directory(directory: &Path) -> (DataDir, Result<Opened, OpenError>) {
    let data = DataDir::open(directory).unwrap();
    let opened = opened(&data).await;
    (data, opened)
}

/// Appends all files under a directory to `files`, recursively.
pub(super) fn files_below(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files_below(&path, files);
        } else {
            files.push(path);
        }
    }
}

/// Copies a directory's contents, keeping files sparse.
pub(super) fn copy(from: &Path, to: &Path) {
    let mut all = from.as_os_str().to_owned();
    all.push("/.");
    let mut cp = Command::new("cp");
    let copied = cp.args(["-a", "--sparse=always"]).arg(all).arg(to).status();
    assert!(copied.unwrap().success());
}
