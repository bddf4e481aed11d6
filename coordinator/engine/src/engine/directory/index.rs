//! Finds the project for a request that names none, such as a ping or a request with a token.
//!
//! Each directory keeps its own entries current. `default` has no entries, so the index of an
//! installation without other projects is empty.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::RwLock;
use vigilmon_common::id::{ChannelId, MonitorId, ProjectId, StatusPageId};
use vigilmon_common::name::Region;

/// Something that is unique across all projects.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Key {
    /// The digest of an API token, agent token, ping key or key for incoming alerts.
    Secret([u8; 32]),
    /// The digest of a ping token. Users can choose these, so they must not collide with other secrets.
    PingToken([u8; 32]),
    Monitor(MonitorId),
    Channel(ChannelId),
    Region(Region),
    StatusPage(StatusPageId),
    Slug(String),
    Host(String),
}

impl Key {
    /// The key of a custom domain, in any case and with or without a trailing dot.
    pub fn host(host: &str) -> Self {
        Self::Host(host.trim_end_matches('.').to_ascii_lowercase())
    }
}

/// The index of all projects. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Index(Arc<RwLock<HashMap<Key, ProjectId>>>);

impl Index {
    pub(crate) fn get(&self, key: &Key) -> ProjectId {
        let all = self.0.read();
        all.get(key).copied().unwrap_or_default()
    }

    pub(crate) fn remove_project(&self, project: ProjectId) {
        let mut all = self.0.write();
        all.retain(|_, owner| *owner != project);
    }
}

/// One project's write access to the index.
#[derive(Clone, Debug, Default)]
pub(super) struct Entries {
    pub(super) project: ProjectId,
    pub(super) index: Index,
}

impl Entries {
    pub(super) fn add(&self, key: Key) {
        if !self.project.is_default() {
            let mut all = self.index.0.write();
            all.insert(key, self.project);
        }
    }

    pub(super) fn remove(&self, key: &Key) {
        if !self.project.is_default() {
            let mut all = self.index.0.write();
            all.remove(key);
        }
    }
}
