//! The status and label filters of monitor and heartbeat lists.

use std::collections::{BTreeMap, HashMap};

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::has_labels;
use vigilmon_engine::engine::{Directory, Labeled};

use super::{Result, error};

pub(super) struct Filter {
    statuses: Vec<i32>,
    labels: HashMap<String, String>,
}

impl Filter {
    /// Validates the filters of a request. `S` is the status enum.
    pub(super) fn from_request<S: TryFrom<i32>>(
        statuses: Vec<i32>,
        labels: HashMap<String, String>,
    ) -> Result<Self> {
        // 0 means unspecified in every status enum.
        let is_one = |status: &i32| *status != 0 && S::try_from(*status).is_ok();
        if let Some(index) = statuses.iter().position(|status| !is_one(status)) {
            let message = format!("{} is not a valid status", statuses[index]);
            let remedy = "omit the filter to include every status";
            return Err(error::invalid_field(
                &format!("statuses[{index}]"),
                &message,
                remedy,
            ));
        }
        Ok(Self { statuses, labels })
    }

    /// Counts the matches among `statuses`, which has all monitors or all heartbeats. `labeled_count`
    /// selects the cached count of that type. Returns `None` if the filter is empty.
    pub(super) fn count(
        &self,
        directory: &Directory,
        statuses: impl Iterator<Item = (MonitorId, i32)>,
        labeled_count: fn(&Labeled) -> usize,
    ) -> Option<usize> {
        let labeled = (!self.labels.is_empty()).then(|| directory.labeled(&self.labels));
        if self.statuses.is_empty() {
            return labeled.as_deref().map(labeled_count);
        }
        // Statuses change too often to cache their counts.
        let has_labels = |id| labeled.as_ref().is_none_or(|it| it.ids.contains(&id));
        let matching =
            statuses.filter(|(id, status)| self.statuses.contains(status) && has_labels(*id));
        Some(matching.count())
    }

    /// Whether a monitor or heartbeat matches. `status` is called only if needed.
    pub(super) fn matches(
        &self,
        labels: &BTreeMap<String, String>,
        status: impl FnOnce() -> Option<i32>,
    ) -> bool {
        has_labels(labels, &self.labels)
            && (self.statuses.is_empty()
                || status().is_some_and(|status| self.statuses.contains(&status)))
    }
}
