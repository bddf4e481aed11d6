//! A fixture that provides each storage backend through the store traits.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_common::cluster::Member;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::Clock;
use vigilmon_tests::database::Database;

use super::samples::EPOCH;
use crate::postgres;
use crate::postgres::{DatabaseUrl, Membership};
use crate::{DataDir, OpenError, Opened, Plain, State, Stores, memory, open};

/// Stores of one kind, and a way to have them opened again.
pub(super) struct Bed {
    pub(super) stores: Stores,
    place: Place,
}

enum Place {
    Memory,
    Disk { data: DataDir, _folder: TempDir },
    Postgres(Database),
}

/// One term in PostgreSQL.
pub(super) struct Leader {
    pub(super) stores: Stores,
    pub(super) membership: Membership,
}

/// By this clock a lease never runs out for its holder.
struct Frozen;

impl Clock for Frozen {
    fn now(&self) -> Time {
        Time::EPOCH
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

impl Leader {
    /// Takes the lease, which is free or of the same name.
    pub(super) async fn start(database: &Database, name: &str) -> Self {
        let url = DatabaseUrl::parse(&database.url(), "").unwrap();
        let membership = Membership::new(url, Arc::new(Frozen));
        membership.prepare().await.unwrap();
        let mut me = Member::default();
        me.identity.name = name.to_owned();
        let cluster = membership.read().await.unwrap();
        let lease = membership.take(&me, &cluster).await.unwrap().unwrap();
        let session = membership.session(lease).await.unwrap();
        let stores = postgres::open(session, EPOCH, Arc::new(Plain))
            .await
            .unwrap();
        Self { stores, membership }
    }
}

impl Bed {
    pub(super) async fn memory() -> Self {
        Self {
            stores: memory::stores(EPOCH),
            place: Place::Memory,
        }
    }

    pub(super) async fn disk() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = DataDir::open(folder.path()).unwrap();
        Self {
            stores: opened(&data).await.unwrap().stores,
            place: Place::Disk {
                data,
                _folder: folder,
            },
        }
    }

    pub(super) async fn postgres() -> Self {
        let database = Database::create();
        let stores = Leader::start(&database, "a").await.stores;
        Self {
            stores,
            place: Place::Postgres(database),
        }
    }

    /// Closes and opens; in memory nothing happens.
    pub(super) async fn reopen(&mut self) {
        match &self.place {
            Place::Memory => {}
            Place::Disk { data, .. } => {
                self.stores.close().await.unwrap();
                self.stores = opened(data).await.unwrap().stores;
            }
            Place::Postgres(database) => {
                self.stores.close().await.unwrap();
                self.stores = Leader::start(database, "a").await.stores;
            }
        }
    }

    /// Summarises all hours that are old enough.
    pub(super) async fn summarise(&self, now: Time) {
        while self.stores.history.summarise(now).await.unwrap() {}
    }

    pub(super) async fn state(&self) -> State {
        self.stores.state.load().await.unwrap()
    }
}

pub(super) async fn opened(data: &DataDir) -> Result<Opened, OpenError> {
    open(data, EPOCH, Arc::new(Plain)).await
}

/// Opens a folder that was closed, or crashed, before.
pub(super) async fn open_folder(folder: &Path) -> (DataDir, Result<Opened, OpenError>) {
    let data = DataDir::open(folder).unwrap();
    let opened = opened(&data).await;
    (data, opened)
}

/// All files in a folder and in those below it.
pub(super) fn files_below(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files_below(&path, files);
        } else {
            files.push(path);
        }
    }
}
