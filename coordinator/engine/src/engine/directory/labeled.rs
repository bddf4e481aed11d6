//! Finds monitors and heartbeats by their labels.
//!
//! Every page of a filtered list needs the complete set, so the directory caches the latest results
//! until a monitor or heartbeat changes.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use vigilmon_common::id::MonitorId;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::name::has_labels;

use super::Directory;

/// The number of label filters whose results are cached.
const CACHED_MAX: usize = 4;
const SUGGESTIONS_MAX: usize = 200;

/// The monitors and heartbeats that have all labels of a filter.
#[derive(Debug)]
pub struct Labeled {
    labels: HashMap<String, String>,
    pub ids: HashSet<MonitorId>,
    pub monitor_count: usize,
    pub heartbeat_count: usize,
}

#[derive(Debug, Default)]
pub(super) struct LabelCache {
    /// Newest first.
    filters: Mutex<VecDeque<Arc<Labeled>>>,
    suggestions: OnceLock<Vec<String>>,
}

impl Directory {
    /// The first labels in use, sorted, as `key=value`.
    pub fn suggested_labels(&self) -> &[String] {
        self.labeled.suggestions.get_or_init(|| {
            let monitors = self.monitors.values().flat_map(|it| it.spec.labels.iter());
            let heartbeats = self.heartbeats().flat_map(|it| &it.spec.labels);
            let mut first = BTreeSet::new();
            for label in monitors.chain(heartbeats) {
                if first.insert(label) && first.len() > SUGGESTIONS_MAX {
                    first.pop_last();
                }
            }
            label_texts(first)
        })
    }

    /// The monitors and heartbeats that have all of `labels`.
    pub fn labeled(&self, labels: &HashMap<String, String>) -> Arc<Labeled> {
        let mut cache = self.labeled.filters.lock();
        if let Some(cached) = cache.iter().find(|it| it.labels == *labels) {
            return Arc::clone(cached);
        }
        let monitors = self.monitors.values();
        let monitors = monitors.filter(|it| has_labels(&it.spec.labels, labels));
        let mut ids: HashSet<MonitorId> = monitors.map(|it| it.id).collect();
        let monitor_count = ids.len();
        let heartbeats = self.heartbeats();
        let heartbeats = heartbeats.filter(|it| has_labels(&it.spec.labels, labels));
        ids.extend(heartbeats.map(|it| it.id));
        let found = Arc::new(Labeled {
            labels: labels.clone(),
            monitor_count,
            heartbeat_count: ids.len() - monitor_count,
            ids,
        });
        // Filters without matches are not cached, because their labels can be arbitrarily large.
        if !found.ids.is_empty() {
            cache.push_front(Arc::clone(&found));
            cache.truncate(CACHED_MAX);
        }
        found
    }
}
