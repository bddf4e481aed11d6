//! Erases the history of removed projects, as part of the hourly housekeeping.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;
use vigilmon_store::{Change, Erasure, StoreError};

use super::context::EngineContext;
use super::directory::Key;

/// The stored erasure records. The fleet owner adds them, and the janitor deletes them.
#[derive(Clone, Default)]
pub(crate) struct Erasures(Arc<Mutex<BTreeMap<ProjectId, Erasure>>>);

impl Erasures {
    pub(super) fn load(stored: &[Erasure]) -> Self {
        let erasures = Self::default();
        stored.iter().cloned().for_each(|it| erasures.add(it));
        erasures
    }

    pub(super) fn add(&self, erasure: Erasure) {
        self.0.lock().insert(erasure.project(), erasure);
    }
}

/// The stores must be settled.
pub(super) async fn run(context: &EngineContext, trusted: Time) -> Result<(), StoreError> {
    let projects = &context.projects;
    let exists = |id| {
        let owner = projects.owner(&Key::Channel(id));
        owner.directory.read().channels().contains_key(&id)
    };
    let erasures: Vec<Erasure> = context.erasures.0.lock().values().cloned().collect();
    for erasure in erasures {
        let project = erasure.project();
        if projects.find(project).is_none() {
            context.stores.history.erase(&erasure, exists).await?;
        }
        if erasure.is_expired(trusted) {
            context
                .stores
                .state
                .commit(vec![Change::RemoveErasure(project)])
                .await?;
            context.erasures.0.lock().remove(&project);
        }
    }
    Ok(())
}
